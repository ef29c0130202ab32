/* SPDX-License-Identifier: Apache-2.0 */
/* See chain.h. A link is a struct certificate, its signatures, and the configuration. */
#include "engine/store/epoch/chain.h"

#include "engine/store/epoch/rule.h"

struct certificate {
	uint64_t epoch; /* that it starts: a reader skips the others without decoding them */
	uint64_t count; /* of signatures */
	uint8_t root[DIGEST_SIZE];
};

struct signature {
	uint32_t member;
	uint8_t bytes[NOTARY_SIGNATURE_SIZE];
};

static_assert(STATEMENT_HEADER_SIZE + sizeof(struct certificate) +
		      LIMIT_MEMBERS * sizeof(struct signature) + CONFIGURATION_SIZE_MAX <=
		  CHAIN_LINK_SIZE_MAX,
    "the largest link fits");

static bool
certificate_read(const struct statement *link, struct certificate *certificate)
{
	if (link->kind != STATEMENT_LINK || link->size < sizeof(*certificate))
		return false;
	memcpy(certificate, link->body, sizeof(*certificate));
	return certificate->count <= LIMIT_MEMBERS &&
	       certificate->count * sizeof(struct signature) <= link->size - sizeof(*certificate);
}

/* False unless it is a well-formed link of this epoch. */
static bool
link_decode(
    struct chain_head *h, const struct notary *notary, const struct statement *link, uint64_t epoch)
{
	struct certificate certificate;
	if (!certificate_read(link, &certificate) || certificate.epoch != epoch)
		return false;
	size_t offset = sizeof(certificate) + certificate.count * sizeof(struct signature);
	memcpy(h->root, certificate.root, DIGEST_SIZE);
	return configuration_decode(
		   &h->configuration, notary, link->body + offset, link->size - offset) &&
	       h->configuration.epoch == epoch;
}

static bool
certificate_holds(const struct configuration *c, const struct notary *notary,
    const struct statement *link, const struct configuration *next)
{
	struct statement_vote end = statement_vote(STATEMENT_END, c);
	struct certificate certificate;
	check(certificate_read(link, &certificate));
	if (certificate.count < (RULE(EPOCH_NEEDS_WITNESSES) ? configuration_witnesses(c) : 1))
		return false;
	memcpy(end.hash, next->hash, DIGEST_SIZE);
	memcpy(end.root, certificate.root, DIGEST_SIZE);
	for (size_t i = 0; i < certificate.count; i++) {
		struct signature s;
		memcpy(&s, link->body + sizeof(certificate) + i * sizeof(s), sizeof(s));
		if (i > 0 && configuration_index(c, s.member) <= configuration_index(c, end.member))
			return false;
		end.member = s.member;
		memcpy(end.signature, s.bytes, sizeof(s.bytes));
		if (!statement_vote_holds(&end, notary, c))
			return false;
	}
	return true;
}

static bool
head_start(struct chain_head *h, const struct notary *notary, const struct statement *link)
{
	const struct configuration *c = &h->configuration;
	return link_decode(h, notary, link, 0) && configuration_signed(c, c, notary) &&
	       configuration_fault(c, notary) == NULL;
}

/* Leaves the head as it is unless the link is the next one. */
static bool
head_step(struct chain_head *h, const struct notary *notary, const struct statement *link)
{
	const struct configuration *c = &h->configuration;
	struct chain_head after;
	const struct configuration *next = &after.configuration;
	if (!link_decode(&after, notary, link, c->epoch + 1) ||
	    configuration_step_fault(c, next) != NULL)
		return false;
	if (RULE(EPOCH_LINK_BY_OLD_KEYS) &&
	    (!configuration_signed(next, c, notary) || !certificate_holds(c, notary, link, next)))
		return false;
	if (configuration_fault(next, notary) != NULL)
		return false;
	*h = after;
	return true;
}

bool
chain_head_load(
    struct chain_head *h, const struct notary *notary, const uint8_t *bytes, size_t size)
{
	struct statement_reader r = {bytes, size};
	struct statement_greeting greeting;
	struct statement s;
	if (!statement_greeting(&r, &greeting) || !statement_next(&r, &s) ||
	    !head_start(h, notary, &s))
		return false;
	while (statement_next(&r, &s)) {
		if (s.kind == STATEMENT_LINK && !head_step(h, notary, &s))
			return false;
	}
	return r.size == 0 && greeting.epoch == h->configuration.epoch;
}

void
chain_head_request(const struct chain_head *h, uint8_t *bytes)
{
	struct statement_writer w = {.capacity = CHAIN_REQUEST_SIZE};
	w.bytes = bytes;
	check(statement_put_greeting(&w, &h->configuration, 0));
	check(w.size == CHAIN_REQUEST_SIZE);
}

bool
chain_is_next(const struct chain_head *h, const struct statement *link)
{
	struct certificate certificate;
	return certificate_read(link, &certificate) &&
	       certificate.epoch == h->configuration.epoch + 1;
}

bool
chain_head_follow(
    struct chain_head *h, const struct notary *notary, const uint8_t *bytes, size_t size)
{
	struct statement_reader r = {bytes, size};
	uint64_t epoch = h->configuration.epoch;
	for (struct statement s; statement_next(&r, &s);) {
		if (chain_is_next(h, &s) && !head_step(h, notary, &s))
			break;
	}
	return h->configuration.epoch != epoch;
}

bool
chain_append(struct chain *c, const struct notary *notary, const struct statement *link)
{
	struct statement_writer w = {c->bytes, sizeof(c->bytes), c->size};
	if (!chain_has_room(c) || !(c->size == 0 ? head_start(&c->head, notary, link)
						 : head_step(&c->head, notary, link)))
		return false;
	check(statement_put(&w, STATEMENT_LINK, link->body, link->size));
	c->size = w.size;
	return true;
}

bool
chain_extend(struct chain *c, const struct notary *notary, const struct configuration *next,
    const struct statement_vote *ends, uint32_t count)
{
	uint8_t bytes[CHAIN_LINK_SIZE_MAX];
	struct statement_writer w = {bytes, sizeof(bytes), 0};
	struct statement link;
	check(chain_link_put(&w, next, ends, count));
	check(statement_next(&(struct statement_reader){bytes, w.size}, &link));
	return chain_append(c, notary, &link);
}

bool
chain_append_all(struct chain *c, const struct notary *notary, const uint8_t *bytes, size_t size)
{
	struct statement_reader r = {bytes, size};
	size_t before = c->size;
	for (struct statement s; statement_next(&r, &s);) {
		if (chain_is_next(&c->head, &s) && !chain_append(c, notary, &s))
			break;
	}
	return c->size != before;
}

bool
chain_load(struct chain *c, const struct notary *notary, const uint8_t *bytes, size_t size)
{
	struct statement_reader r = {bytes, size};
	struct statement_greeting greeting;
	check(c->size == 0);
	if (!statement_greeting(&r, &greeting))
		return false;
	for (struct statement s; statement_next(&r, &s);) {
		if (s.kind == STATEMENT_LINK && !chain_append(c, notary, &s))
			return false;
	}
	return r.size == 0 && c->size > 0 && greeting.epoch == c->head.configuration.epoch;
}

bool
chain_has_room(const struct chain *c)
{
	return c->size + CHAIN_LINK_SIZE_MAX <= sizeof(c->bytes);
}

/* A reader that stands before the link of this epoch, or at the end. */
static struct statement_reader
chain_seek(const struct chain *c, uint64_t epoch)
{
	struct statement_reader r = {c->bytes, c->size};
	struct statement s;
	for (uint64_t i = 0; i < epoch && statement_next(&r, &s);)
		i++;
	return r;
}

bool
chain_recall(
    const struct chain *c, const struct notary *notary, uint64_t epoch, struct chain_head *h)
{
	struct statement_reader r = chain_seek(c, epoch);
	struct statement s;
	return statement_next(&r, &s) && link_decode(h, notary, &s, epoch);
}

void
chain_put(const struct chain *c, struct statement_writer *w, uint64_t epoch)
{
	struct statement_reader r = chain_seek(c, epoch == STATEMENT_NO_EPOCH ? 0 : epoch + 1);
	for (struct statement s; statement_next(&r, &s);) {
		if (!statement_put(w, STATEMENT_LINK, s.body, s.size))
			return;
	}
}

bool
chain_link_put(struct statement_writer *w, const struct configuration *next,
    const struct statement_vote *ends, uint32_t count)
{
	struct certificate certificate = {.epoch = next->epoch, .count = count};
	uint8_t body[CHAIN_LINK_SIZE_MAX];
	size_t size = sizeof(certificate);
	check(count <= LIMIT_MEMBERS);
	for (uint32_t i = 0; i < count; i++) {
		struct signature s = {.member = ends[i].member};
		memcpy(s.bytes, ends[i].signature, sizeof(s.bytes));
		memcpy(certificate.root, ends[i].root, DIGEST_SIZE);
		memcpy(body + size, &s, sizeof(s));
		size += sizeof(s);
	}
	memcpy(body, &certificate, sizeof(certificate));
	size += configuration_encode(next, body + size);
	return statement_put(w, STATEMENT_LINK, body, size);
}
