/* SPDX-License-Identifier: Apache-2.0 */
/* Plain text, and strict numbers and addresses from it. Pure; any core. */
#include "config/text.h"

#include "engine/base/check.h"

/* ---- Forms of text --------------------------------------------------------- */

enum encoding { ENCODING_BYTES, ENCODING_UTF16_LOW_FIRST, ENCODING_UTF16_HIGH_FIRST };

enum { PAIRS_LOOKED_AT = 8 }; /* of a UTF-16 text without a mark */

/* By its mark; else by a zero in each pair of the first bytes, as ASCII has in UTF-16. */
static enum encoding
encoding_of(struct text text)
{
	const uint8_t *at = (const uint8_t *)text.data;
	uint32_t low_first = 0;
	uint32_t high_first = 0;
	if (text.size >= 2 && at[0] == 0xff && at[1] == 0xfe)
		return ENCODING_UTF16_LOW_FIRST;
	if (text.size >= 2 && at[0] == 0xfe && at[1] == 0xff)
		return ENCODING_UTF16_HIGH_FIRST;
	for (size_t i = 0; i < PAIRS_LOOKED_AT && 2 * i + 1 < text.size; i++) {
		low_first += at[2 * i] != 0 && at[2 * i + 1] == 0;
		high_first += at[2 * i] == 0 && at[2 * i + 1] != 0;
	}
	if (low_first == PAIRS_LOOKED_AT)
		return ENCODING_UTF16_LOW_FIRST;
	return high_first == PAIRS_LOOKED_AT ? ENCODING_UTF16_HIGH_FIRST : ENCODING_BYTES;
}

/* What a parser here reads in place of a character beyond ASCII; NULL: it has none. */
static const char *
plain_of(uint32_t character)
{
	if (character == 0xfeff || character == 0x200b) /* a mark; a space without width */
		return "";
	if (character == 0xa0 || (character >= 0x2000 && character <= 0x200a) ||
	    character == 0x202f || character == 0x205f || character == 0x3000)
		return " ";
	if ((character >= 0x2010 && character <= 0x2015) || character == 0x2212)
		return "-";
	if (character == 0x2192)
		return "->";
	return character == 0x2194 ? "<->" : NULL;
}

/* The character at data, of two or three bytes of UTF-8, and its size; 0: neither. */
static uint32_t
utf8_read(struct text text, size_t at, size_t *size)
{
	const uint8_t *data = (const uint8_t *)text.data + at;
	size_t left = text.size - at;
	if (left >= 2 && (data[0] & 0xe0) == 0xc0 && (data[1] & 0xc0) == 0x80) {
		*size = 2;
		return (uint32_t)(data[0] & 0x1f) << 6 | (data[1] & 0x3f);
	}
	if (left >= 3 && (data[0] & 0xf0) == 0xe0 && (data[1] & 0xc0) == 0x80 &&
	    (data[2] & 0xc0) == 0x80) {
		*size = 3;
		return (uint32_t)(data[0] & 0x0f) << 12 | (uint32_t)(data[1] & 0x3f) << 6 |
		       (data[2] & 0x3f);
	}
	return 0;
}

size_t
text_plain(struct text text, char *plain)
{
	enum encoding encoding = encoding_of(text);
	size_t wrote = 0;
	for (size_t at = 0, size; at < text.size; at += size) {
		uint32_t character = (uint8_t)text.data[at];
		size = 1;
		if (encoding != ENCODING_BYTES && at + 1 < text.size) {
			uint32_t next = (uint8_t)text.data[at + 1];
			character = encoding == ENCODING_UTF16_LOW_FIRST ? next << 8 | character
									 : character << 8 | next;
			size = 2;
		} else if (encoding == ENCODING_BYTES && character >= 0x80) {
			character = utf8_read(text, at, &size);
		}
		const char *instead = character >= 0x80 ? plain_of(character) : NULL;
		if (instead != NULL) {
			while (*instead != '\0')
				plain[wrote++] = *instead++;
		} else if (encoding != ENCODING_BYTES) {
			plain[wrote++] = character < 0x80 ? (char)character : '?';
		} else {
			memcpy(plain + wrote, text.data + at, size);
			wrote += size;
		}
	}
	if (wrote > 0 && memchr(plain, '\n', wrote) == NULL) {
		for (char *end; (end = memchr(plain, '\r', wrote)) != NULL;)
			*end = '\n';
	}
	return wrote;
}

/* ---- Values ------------------------------------------------------------------ */

static bool
is_digit(char c)
{
	return c >= '0' && c <= '9';
}

/* Appends one decimal digit to *value unless that would pass `max`. */
static int
append_digit(uint64_t *value, char digit, uint64_t max)
{
	uint64_t units = (uint64_t)(digit - '0');
	if (units > max || *value > (max - units) / 10)
		return -1;
	*value = *value * 10 + units;
	return 0;
}

int
text_parse_count(struct text text, uint64_t max, uint64_t *value)
{
	if (text.size > 0 && memchr(text.data, '.', text.size) != NULL)
		return -1;
	return text_parse_decimal(text, 1, max, value);
}

int
text_parse_decimal(struct text text, uint64_t scale, uint64_t max, uint64_t *value)
{
	check(scale >= 1);
	uint64_t sum = 0;
	size_t i = 0;
	for (; i < text.size && is_digit(text.data[i]); i++) {
		if (append_digit(&sum, text.data[i], max) != 0)
			return -1;
	}
	if (i == 0)
		return -1;
	if (i < text.size && text.data[i] == '.') {
		if (++i == text.size)
			return -1;
		for (; i < text.size && is_digit(text.data[i]); i++) {
			if (scale == 1 && text.data[i] != '0')
				return -1;
			if (scale > 1 && append_digit(&sum, text.data[i], max) != 0)
				return -1;
			scale = scale > 1 ? scale / 10 : 1;
		}
	}
	if (i != text.size)
		return -1;
	for (; scale > 1; scale /= 10) {
		if (append_digit(&sum, '0', max) != 0)
			return -1;
	}
	*value = sum;
	return 0;
}

static int
hex_digit(char c)
{
	if (is_digit(c))
		return c - '0';
	if (c >= 'a' && c <= 'f')
		return c - 'a' + 10;
	if (c >= 'A' && c <= 'F')
		return c - 'A' + 10;
	return -1;
}

int
text_parse_mac(struct text text, uint8_t mac[6])
{
	if (text.size != 17 || (text.data[2] != ':' && text.data[2] != '-'))
		return -1;
	for (size_t i = 0; i < 6; i++) {
		int high = hex_digit(text.data[3 * i]);
		int low = hex_digit(text.data[3 * i + 1]);
		if (high < 0 || low < 0 || (i < 5 && text.data[3 * i + 2] != text.data[2]))
			return -1;
		mac[i] = (uint8_t)(high * 16 + low);
	}
	return 0;
}

int
text_parse_ip(struct text text, uint32_t *ip)
{
	uint32_t sum = 0;
	size_t at = 0;
	for (int i = 0; i < 4; i++) {
		size_t start = at;
		while (at < text.size && is_digit(text.data[at]))
			at++;
		uint64_t byte;
		struct text digits = {text.data + start, at - start};
		if (text_parse_count(digits, 255, &byte) != 0)
			return -1;
		if (digits.size > 1 && digits.data[0] == '0')
			return -1;
		if (i < 3 && (at == text.size || text.data[at++] != '.'))
			return -1;
		sum = sum << 8 | (uint32_t)byte;
	}
	if (at != text.size)
		return -1;
	*ip = sum;
	return 0;
}
