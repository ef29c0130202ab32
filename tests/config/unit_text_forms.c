/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Cluster files and fault scripts as editors, mail and word processors save them: each form
 * says what the plain one says, and what is ambiguous keeps its line in the message.
 */
#include <errno.h>

#include "config/cluster_file.h"
#include "config/text.h"
#include "tests/support/unit.h"

enum { TEXT_SIZE = 4096 };

static const struct cluster_need need = {3, 1};

static const char quad[] = "# four replicas\n"
			   "f 1\n"
			   "replica 12:34:56:aa:aa:aa%0 ip 192.0.2.1\n"
			   "replica\t12:34:56:bb:bb:bb%0 # second\n"
			   "replica 12:34:56:cc:cc:cc%0\n"
			   "replica 12:34:56:dd:dd:dd%0\n"
			   "multicast 01:00:5e:00:00:01%255\n";

/* Forms of the text: each writes how it is saved, and returns the size of that. */

static size_t
replaced(const char *text, char *saved, char which, const char *by)
{
	size_t size = 0;
	for (; *text != '\0'; text++) {
		size_t count = *text == which ? strlen(by) : 1;
		memcpy(saved + size, *text == which ? by : text, count);
		size += count;
	}
	return size;
}

static size_t
marked(const char *text, char *saved)
{
	saved[0] = (char)0xef;
	saved[1] = (char)0xbb;
	saved[2] = (char)0xbf;
	return 3 + replaced(text, saved + 3, '\n', "\n");
}

static size_t
windows_lines(const char *text, char *saved)
{
	return replaced(text, saved, '\n', "\r\n");
}

static size_t
old_mac_lines(const char *text, char *saved)
{
	return replaced(text, saved, '\n', "\r");
}

static size_t
hard_blanks(const char *text, char *saved)
{
	return replaced(text, saved, ' ', "\xc2\xa0");
}

static size_t
tabs(const char *text, char *saved)
{
	return replaced(text, saved, ' ', "\t");
}

static size_t
wide(const char *text, char *saved, size_t first, bool with_mark)
{
	size_t size = 0;
	if (with_mark) {
		saved[size + first] = (char)0xff;
		saved[size + 1 - first] = (char)0xfe;
		size += 2;
	}
	for (; *text != '\0'; text++, size += 2) {
		saved[size + first] = *text;
		saved[size + 1 - first] = '\0';
	}
	return size;
}

static size_t
utf16_low_first(const char *text, char *saved)
{
	return wide(text, saved, 0, true);
}

static size_t
utf16_high_first(const char *text, char *saved)
{
	return wide(text, saved, 1, true);
}

static size_t
utf16_low_first_unmarked(const char *text, char *saved)
{
	return wide(text, saved, 0, false);
}

static size_t
utf16_high_first_unmarked(const char *text, char *saved)
{
	return wide(text, saved, 1, false);
}

/* "12-34-56-AA-AA-AA", as Windows writes MACs. */
static size_t
dashes(const char *text, char *saved)
{
	return replaced(text, saved, ':', "-");
}

/* A word processor's dash in their place. */
static size_t
long_dashes(const char *text, char *saved)
{
	return replaced(text, saved, ':', "\xe2\x80\x93");
}

static size_t (*const forms[])(const char *text, char *saved) = {marked, windows_lines,
    old_mac_lines, hard_blanks, tabs, utf16_low_first, utf16_high_first, utf16_low_first_unmarked,
    utf16_high_first_unmarked, dashes, long_dashes};

static bool
same_address(const struct cluster_address *a, const struct cluster_address *b)
{
	return memcmp(a->mac, b->mac, sizeof(a->mac)) == 0 && a->id == b->id && a->ip == b->ip &&
	       a->port == b->port;
}

static bool
same_file(const struct cluster_file *a, const struct cluster_file *b)
{
	bool same = a->f == b->f && a->instances == b->instances &&
		    a->replicas_count == b->replicas_count &&
		    a->has_multicast == b->has_multicast &&
		    same_address(&a->multicast, &b->multicast);
	for (uint32_t i = 0; i < a->replicas_count && same; i++)
		same = same_address(&a->replicas[i], &b->replicas[i]);
	return same;
}

static void
cluster_files_are_read_as_meant(void)
{
	struct cluster_file plain;
	struct config_error error;
	CU_ASSERT_EQUAL_FATAL(
	    cluster_file_parse(&plain, "quad", quad, strlen(quad), need, &error), 0);
	CU_ASSERT_EQUAL(plain.replicas_count, 4);
	CU_ASSERT_EQUAL(plain.replicas[0].ip, 0xc0000201);
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		char saved[TEXT_SIZE];
		struct cluster_file file;
		size_t size = forms[i](quad, saved);
		CU_ASSERT_EQUAL(cluster_file_parse(&file, "quad", saved, size, need, &error), 0);
		CU_ASSERT_TRUE(same_file(&file, &plain));
		/* A fault is found in the line where an editor shows it. */
		size = forms[i]("f 1\n\nreplicas 12\n", saved);
		CU_ASSERT_EQUAL(
		    cluster_file_parse(&file, "quad", saved, size, need, &error), -EINVAL);
		CU_ASSERT_EQUAL(error.line, 3);
		CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "unknown word 'replicas'"));
	}
}

static void
texts_become_plain(void)
{
	static const struct {
		const char *text;
		size_t size;
		const char *plain;
	} cases[] = {
	    {"", 0, ""},
	    {"\xef\xbb\xbf", 3, ""},
	    {"\xff\xfe", 2, ""},
	    /* What "->" and "<->" are made into while one types. */
	    {"cut a \xe2\x86\x92 b", 11, "cut a -> b"},
	    {"cut a \xe2\x86\x94 b", 11, "cut a <-> b"},
	    {"\xff\xfe\x94\x21", 4, "<->"},
	    {"\xfe\xff\x21\x92", 4, "->"},
	    /* Others stay: they are in comments, or are told as they are. */
	    {"# gr\xc3\xbc\xc3\x9f", 8, "# gr\xc3\xbc\xc3\x9f"},
	    {"\xff\xfe\xfc\x00", 4, "?"},
	    {"\xe9t\xe9", 3, "\xe9t\xe9"},
	    {"\xe2\x80", 2, "\xe2\x80"},
	    {"\xe2", 1, "\xe2"},
	    /* Half a character at the end, as of a file that was cut. */
	    {"\xff\xfe"
	     "a\0b",
		5, "ab"},
	    /* One \r among lines that end otherwise is no end. */
	    {"a\rb\nc", 5, "a\rb\nc"},
	    {"a\rb\r", 4, "a\nb\n"},
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char plain[64];
		size_t size = text_plain((struct text){cases[i].text, cases[i].size}, plain);
		CU_ASSERT_EQUAL(size, strlen(cases[i].plain));
		CU_ASSERT_EQUAL(memcmp(plain, cases[i].plain, size), 0);
	}
	/* A zero byte in plain text is kept, for the parser to name. */
	char plain[16];
	CU_ASSERT_EQUAL(text_plain((struct text){"f 1\0\n", 5}, plain), 5);
	CU_ASSERT_EQUAL(memcmp(plain, "f 1\0\n", 5), 0);
}

static const struct unit_story stories[] = {
    {"cluster files are read as meant", cluster_files_are_read_as_meant},
    {"texts become plain", texts_become_plain},
};

UNIT_MAIN("text_forms", stories)
