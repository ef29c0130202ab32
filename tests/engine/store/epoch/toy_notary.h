/* SPDX-License-Identifier: Apache-2.0 */
/* A fast notary without any security, and configurations to test with. One thread. */
#ifndef OSKR_TESTS_TOY_NOTARY_H
#define OSKR_TESTS_TOY_NOTARY_H

#include "engine/base/random.h"
#include "engine/store/epoch/configuration.h"

extern uint64_t toy_keys_count; /* the program defines it */

static inline void
toy_digest(void *self, const void *data, size_t size, uint8_t *digest32)
{
	uint64_t sum = size;
	(void)self;
	for (size_t at = 0; at < size; at += sizeof(sum)) {
		uint64_t word = 0;
		memcpy(&word, (const uint8_t *)data + at, size - at < 8 ? size - at : 8);
		sum = random_mix(sum ^ word) + at;
	}
	for (size_t at = 0; at < DIGEST_SIZE; at += sizeof(sum)) {
		sum = random_mix(sum + 1);
		memcpy(digest32 + at, &sum, sizeof(sum));
	}
}

static inline void
toy_sign(void *self, const uint8_t *secret32, const uint8_t *digest32, uint8_t *sig64)
{
	(void)self;
	memcpy(sig64, secret32, CRYPTO_SECRET_SIZE);
	memcpy(sig64 + CRYPTO_SECRET_SIZE, digest32, DIGEST_SIZE);
}

static inline bool
toy_verify(void *self, const uint8_t *public33, const uint8_t *digest32, const uint8_t *sig64)
{
	(void)self;
	return memcmp(sig64, public33 + 1, CRYPTO_SECRET_SIZE) == 0 &&
	       memcmp(sig64 + CRYPTO_SECRET_SIZE, digest32, DIGEST_SIZE) == 0;
}

static inline bool
toy_is_key(void *self, const uint8_t *public33)
{
	(void)self;
	return public33[0] == 2;
}

static inline struct key_pair
toy_key_of(const uint8_t *public33)
{
	struct key_pair pair;
	memcpy(pair.public33, public33, CRYPTO_PUBLIC_SIZE);
	memcpy(pair.secret, public33 + 1, CRYPTO_SECRET_SIZE);
	return pair;
}

static inline void
toy_key_make(uint8_t *public33)
{
	toy_keys_count++;
	public33[0] = 2;
	toy_digest(NULL, &toy_keys_count, sizeof(toy_keys_count), public33 + 1);
}

static inline bool
toy_generate(void *self, struct key_pair *pair)
{
	uint8_t public33[CRYPTO_PUBLIC_SIZE];
	(void)self;
	toy_key_make(public33);
	*pair = toy_key_of(public33);
	return true;
}

static const struct notary toy = {NULL, toy_digest, toy_sign, toy_verify, toy_is_key, toy_generate};

/* Adds a member whose port is 1 + `place`, in a new seat. */
static inline struct configuration_member *
toy_member_add(struct configuration *c, uint32_t place)
{
	struct configuration_member *m = &c->members[c->members_count++];
	*m = (struct configuration_member){.id = c->id_next++,
	    .seat = (uint16_t)c->seats_count++,
	    .port = (uint16_t)(1 + place),
	    .host = "a.example"};
	toy_key_make(m->key);
	toy_key_make(m->sequencer_key);
	toy_key_make(c->seats[m->seat]);
	return m;
}

static inline void
toy_member_remove(struct configuration *c, uint32_t index)
{
	memset(c->seats[c->members[index].seat], 0, CRYPTO_PUBLIC_SIZE);
	memmove(&c->members[index], &c->members[index + 1],
	    (--c->members_count - index) * sizeof(c->members[0]));
}

/* Sets the mode, and the largest f. */
static inline void
toy_mode_set(struct configuration *c, const char *mode)
{
	(void)snprintf(c->mode, sizeof(c->mode), "%s", mode);
	c->f = (c->members_count - 1) / configuration_protocol(c)->replicas_per_fault;
}

static inline void
toy_configuration_sign(struct configuration *c, const struct configuration *before)
{
	const struct key_pair key = toy_key_of(before->administrator);
	configuration_sign(c, &toy, &key);
}

static inline void
toy_genesis(struct configuration *c, const char *mode, uint32_t count)
{
	*c = (struct configuration){
	    .cluster = {7}, .features = 1, .instances = 1, .options = "slots 16\n"};
	toy_keys_count = 0;
	toy_key_make(c->administrator);
	for (uint32_t i = 0; i < count; i++)
		toy_member_add(c, i);
	toy_mode_set(c, mode);
	toy_configuration_sign(c, c);
}

#endif
