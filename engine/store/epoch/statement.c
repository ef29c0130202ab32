/* SPDX-License-Identifier: Apache-2.0 */
/* See statement.h. What is signed begins with its kind, so no signature serves as another. */
#include "engine/store/epoch/statement.h"

struct header {
	uint32_t kind;
	uint32_t size; /* of the body */
};

static_assert(sizeof(struct header) == STATEMENT_HEADER_SIZE, "no padding");
static_assert(sizeof(struct statement_greeting) == 32, "no padding");
static_assert(sizeof(struct statement_vote) == 168, "no padding");
static_assert(sizeof(struct statement_report) == 544, "no padding");

bool
statement_next(struct statement_reader *r, struct statement *s)
{
	struct header header;
	if (r->size < sizeof(header))
		return false;
	memcpy(&header, r->bytes, sizeof(header));
	if (header.size > r->size - sizeof(header))
		return false;
	*s = (struct statement){header.kind, header.size, r->bytes + sizeof(header)};
	r->bytes = s->body + s->size;
	r->size -= sizeof(header) + s->size;
	return true;
}

bool
statement_copy(const struct statement *s, enum statement_kind kind, void *body, size_t size)
{
	if (s->kind != (uint32_t)kind || s->size != size)
		return false;
	memcpy(body, s->body, size);
	return true;
}

bool
statement_copy_vote(const struct statement *s, struct statement_vote *v)
{
	return s->kind >= STATEMENT_PROPOSE && s->kind <= STATEMENT_STARTED &&
	       statement_copy(s, s->kind, v, sizeof(*v)) && v->kind == s->kind;
}

bool
statement_put(struct statement_writer *w, enum statement_kind kind, const void *body, size_t size)
{
	const struct header header = {kind, (uint32_t)size};
	check(w->size <= w->capacity);
	if (sizeof(header) + size > w->capacity - w->size)
		return false;
	memcpy(w->bytes + w->size, &header, sizeof(header));
	memcpy(w->bytes + w->size + sizeof(header), body, size);
	w->size += sizeof(header) + size;
	return true;
}

bool
statement_put_configuration(
    struct statement_writer *w, enum statement_kind kind, const struct configuration *c)
{
	uint8_t bytes[CONFIGURATION_SIZE_MAX];
	return statement_put(w, kind, bytes, configuration_encode(c, bytes));
}

bool
statement_put_greeting(struct statement_writer *w, const struct configuration *last, uint64_t nonce)
{
	struct statement_greeting greeting = {.epoch = last->epoch, .nonce = nonce};
	memcpy(greeting.cluster, last->cluster, sizeof(greeting.cluster));
	return statement_put(w, STATEMENT_GREETING, &greeting, sizeof(greeting));
}

bool
statement_greeting(struct statement_reader *r, struct statement_greeting *greeting)
{
	struct statement s;
	return statement_next(r, &s) &&
	       statement_copy(&s, STATEMENT_GREETING, greeting, sizeof(*greeting));
}

struct statement_vote
statement_vote(enum statement_kind kind, const struct configuration *c)
{
	struct statement_vote v = {.kind = kind, .epoch = c->epoch};
	memcpy(v.cluster, c->cluster, sizeof(v.cluster));
	return v;
}

static void
vote_digest(const struct statement_vote *v, const struct notary *notary, uint8_t *digest32)
{
	notary->digest(notary->self, v, offsetof(struct statement_vote, signature), digest32);
}

void
statement_vote_sign(
    struct statement_vote *v, const struct notary *notary, const struct key_pair *key)
{
	uint8_t digest32[DIGEST_SIZE];
	vote_digest(v, notary, digest32);
	notary->sign(notary->self, key->secret, digest32, v->signature);
}

bool
statement_vote_holds(
    const struct statement_vote *v, const struct notary *notary, const struct configuration *c)
{
	const uint8_t *key = c->administrator;
	uint8_t digest32[DIGEST_SIZE];
	if (v->epoch != c->epoch || memcmp(v->cluster, c->cluster, sizeof(v->cluster)) != 0)
		return false;
	if (v->kind == STATEMENT_END || v->kind == STATEMENT_STARTED ||
	    v->kind == STATEMENT_UNCHECKED) {
		uint32_t index = configuration_index(c, v->member);
		/* A certificate has no room for a serial, so such an END would spoil it. */
		if (index == CONFIGURATION_NOBODY || v->serial != 0)
			return false;
		key = c->members[index].key;
	}
	vote_digest(v, notary, digest32);
	return notary->verify(notary->self, key, digest32, v->signature);
}

bool
statement_vote_replaces(const struct statement_vote *v, const struct statement_vote *other)
{
	return v->serial != other->serial ? v->serial > other->serial
					  : memcmp(v->hash, other->hash, DIGEST_SIZE) > 0;
}

struct epoch_op
statement_stop_op(const struct statement_vote *stop)
{
	struct epoch_op op = {.kind = EPOCH_OP_STOP, .epoch = stop->epoch};
	check(stop->kind == STATEMENT_STOP);
	memcpy(op.next32, stop->hash, DIGEST_SIZE);
	memcpy(op.sig64, stop->signature, sizeof(op.sig64));
	return op;
}

bool
statement_stop_holds(
    const struct epoch_op *op, const struct notary *notary, const struct configuration *c)
{
	struct statement_vote stop = statement_vote(STATEMENT_STOP, c);
	stop.epoch = op->epoch;
	memcpy(stop.hash, op->next32, DIGEST_SIZE);
	memcpy(stop.signature, op->sig64, sizeof(stop.signature));
	return statement_vote_holds(&stop, notary, c);
}

void
statement_report_sign(
    struct statement_report *r, const struct notary *notary, const struct key_pair *key)
{
	uint8_t digest32[DIGEST_SIZE];
	r->kind = STATEMENT_REPORT;
	memcpy(r->key, key->public33, sizeof(r->key));
	notary->digest(notary->self, r, offsetof(struct statement_report, signature), digest32);
	notary->sign(notary->self, key->secret, digest32, r->signature);
}

bool
statement_report_holds(const struct statement_report *r, const struct notary *notary)
{
	uint8_t digest32[DIGEST_SIZE];
	notary->digest(notary->self, r, offsetof(struct statement_report, signature), digest32);
	return r->kind == STATEMENT_REPORT && r->text[sizeof(r->text) - 1] == '\0' &&
	       notary->verify(notary->self, r->key, digest32, r->signature);
}
