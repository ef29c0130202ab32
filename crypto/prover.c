/* SPDX-License-Identifier: Apache-2.0 */
/* See prover.h. */
#include "crypto/prover.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HEADER = sizeof(struct message_header), VECTORS_BURST = 32 };

/* So few lcores hash signed headers no faster than the lanes of one. */
enum { SHARES_UNHASHED_MAX = 2 };

static int config_refuse(const struct crypto_config *config, char *error);
static void digests_flush(struct crypto *c, struct claims *claims);
static void macs_flush(struct crypto *c, struct claims *claims);
static void merkles_flush(struct crypto *c);
static void signatures_prove(struct crypto *c, struct claims *claims);

int
prover_open(struct crypto *c, const struct crypto_config *config, char *error)
{
	if (config_refuse(config, error) != 0)
		return -EINVAL;
	c->cluster = config->cluster;
	c->replicas_count = config->replicas_count;
	c->sequencers_first = (uint32_t)config->replicas_count + config->clients_count;
	c->nodes_count = c->sequencers_first + config->sequencers_count;
	c->self = config->self;
	c->team = config->team;
	c->slots_count = config->slots_count;
	c->slot_clients = config->slot_clients;
	size_t size = c->nodes_count * sizeof(struct cmac_key);
	c->keys_in = aligned_alloc(alignof(struct cmac_key), size);
	c->keys_out = aligned_alloc(alignof(struct cmac_key), size);
	if (c->keys_in == NULL || c->keys_out == NULL) {
		snprintf(error, 256, "out of memory for the keys of %u nodes", c->nodes_count);
		return -ENOMEM;
	}
	memset(c->keys_in, 0, size);
	memset(c->keys_out, 0, size);
	size = c->replicas_count * sizeof(struct cmac_key);
	c->keys_counter = aligned_alloc(alignof(struct cmac_key), size);
	if (c->keys_counter == NULL) {
		snprintf(
		    error, 256, "out of memory for the keys of %u counters", c->replicas_count);
		return -ENOMEM;
	}
	memset(c->keys_counter, 0, size);
	usig_open(&c->usig, config->counter_cost_ns);
	return 0;
}

static int
config_refuse(const struct crypto_config *config, char *error)
{
	uint32_t nodes =
	    (uint32_t)config->replicas_count + config->clients_count + config->sequencers_count;
	if (config->replicas_count == 0 || config->replicas_count > SET_BITS) {
		snprintf(error, 256, "%u replicas: there must be 1 to %d", config->replicas_count,
		    SET_BITS);
		return -EINVAL;
	}
	if (config->self >= nodes) {
		snprintf(error, 256, "node %u is not below %u, the number of nodes", config->self,
		    nodes);
		return -EINVAL;
	}
	for (uint32_t slot = 0; slot < config->slots_count; slot++) {
		if (config->slot_clients[slot] < config->clients_count)
			continue;
		snprintf(error, 256, "slot %u belongs to client node %u, but there are %u", slot,
		    config->slot_clients[slot], config->clients_count);
		return -EINVAL;
	}
	return 0;
}

int
prover_open_merkle(struct crypto *c, char *error)
{
	c->merkle = merkle_open(&c->backend, c->cluster);
	if (c->merkle != NULL)
		return 0;
	snprintf(error, 256, "out of memory for Merkle trees");
	return -ENOMEM;
}

static void
keys_free(struct cmac_key *keys, uint32_t count)
{
	for (uint32_t i = 0; keys != NULL && i < count; i++)
		crypto_erase(&keys[i], sizeof(keys[i]));
	free(keys);
}

void
prover_close(struct crypto *c)
{
	merkle_close(c->merkle);
	keys_free(c->keys_in, c->nodes_count);
	keys_free(c->keys_out, c->nodes_count);
	keys_free(c->keys_counter, c->replicas_count);
	c->merkle = NULL;
	c->keys_in = NULL;
	c->keys_out = NULL;
	c->keys_counter = NULL;
}

/* The node that holds a claim's key, or PROVER_NODE_NONE: keys come from peers. */
static inline uint32_t
node_of_key(const struct crypto *c, uint32_t key)
{
	if (key < c->replicas_count)
		return key;
	if (key >= KEY_SEQUENCER) {
		uint32_t node = c->sequencers_first + (key - KEY_SEQUENCER);
		return node < c->nodes_count ? node : PROVER_NODE_NONE;
	}
	if (key < KEY_CLIENT || key - KEY_CLIENT >= c->slots_count)
		return PROVER_NODE_NONE;
	return (uint32_t)c->replicas_count + c->slot_clients[key - KEY_CLIENT];
}

static inline bool
equal16(const void *a, const void *b)
{
	uint64_t x[2], y[2];
	memcpy(x, a, sizeof(x));
	memcpy(y, b, sizeof(y));
	return ((x[0] ^ y[0]) | (x[1] ^ y[1])) == 0;
}

/* Replaces the outline's bytes from `at` on by the digests of their stripes; returns its new size.
 */
static uint32_t
stripes_digest(struct crypto *c, uint32_t at, uint32_t size)
{
	struct digest_job jobs[OUTLINE_STRIPES];
	uint8_t digests[OUTLINE_STRIPES][DIGEST_SIZE];
	for (uint32_t i = 0; i < OUTLINE_STRIPES; i++) {
		uint32_t begin = (size - at) * i / OUTLINE_STRIPES;
		uint32_t end = (size - at) * (i + 1) / OUTLINE_STRIPES;
		jobs[i] = (struct digest_job){c->outline + at + begin, end - begin, digests[i]};
	}
	c->backend.digest(c->backend.context, jobs, OUTLINE_STRIPES);
	memcpy(c->outline + at, digests, sizeof(digests));
	return at + (uint32_t)sizeof(digests);
}

/* False: the batch has no outline. */
static bool
outline_digest(struct crypto *c, const void *body, uint32_t at, uint32_t size, uint8_t *digest32)
{
	uint32_t outline_size = outline_write_body(c->outline, body, at, size, c->replicas_count);
	if (outline_size != 0 && outline_is_striped((const uint8_t *)body + at, size - at))
		outline_size = stripes_digest(c, at + BATCH_TIME_SIZE, outline_size);
	c->backend.digest(
	    c->backend.context, &(struct digest_job){c->outline, outline_size, digest32}, 1);
	return outline_size != 0;
}

/* ---- Proving ------------------------------------------------------------ */

static inline void
claim_digest(struct crypto *c, struct claims *claims, uint32_t index)
{
	const struct claim *claim = &claims->list[index];
	uint32_t at = c->digests_count++;
	c->digest_jobs[at] = (struct digest_job){claim->data, claim->size, c->digests[at]};
	c->digest_claims[at] = (uint16_t)index;
	if (c->digests_count == PROVER_BURST)
		digests_flush(c, claims);
}

static bool
outline_holds(struct crypto *c, const struct claim *claim)
{
	uint8_t digest32[DIGEST_SIZE];
	return outline_digest(c, claim->data, claim->key, claim->size, digest32) &&
	       crypto_equal(claim->proof, digest32, DIGEST_SIZE);
}

static inline void
claim_mac(struct crypto *c, struct claims *claims, uint32_t index)
{
	const struct claim *claim = &claims->list[index];
	uint32_t node = node_of_key(c, claim->key);
	if (node == PROVER_NODE_NONE || claim->size > MULTIBUFFER_MAC_SIZE_MAX)
		return;
	if (!prover_linked(c, node))
		return;
	uint32_t at = c->macs_count++;
	c->mac_jobs[at] =
	    (struct mac_job){claim->data, &c->keys_in[node], c->macs[at], claim->size};
	c->mac_claims[at] = (uint16_t)index;
	if (c->macs_count == PROVER_BURST)
		macs_flush(c, claims);
}

/* "verifyUI": the receiver's own trusted module is asked, which knows the key of all of them. */
static void
claim_counter(struct crypto *c, struct claims *claims, uint32_t index)
{
	const struct claim *claim = &claims->list[index];
	if (claim->key >= c->replicas_count || claim->size != HEADER)
		return;
	usig_take_time(&c->usig);
	uint32_t at = c->macs_count++;
	c->mac_jobs[at] =
	    (struct mac_job){claim->data, &c->keys_counter[claim->key], c->macs[at], HEADER};
	c->mac_claims[at] = (uint16_t)index;
	if (c->macs_count == PROVER_BURST)
		macs_flush(c, claims);
}

static void
claim_merkle(struct crypto *c, struct claims *claims, uint32_t index)
{
	const struct claim *claim = &claims->list[index];
	uint32_t node = node_of_key(c, claim->key);
	if (node == PROVER_NODE_NONE)
		return;
	c->merkle_claims[c->merkles_count++] =
	    (struct merkle_claim){claim, node, &claims->holds[index]};
	if (c->merkles_count == PROVER_BURST)
		merkles_flush(c);
}

/* Digests and MACs first: what they refuse costs little. Signatures and trees after. */
void
prover_prove(struct crypto *c, struct claims *claims)
{
	uint32_t merkles_seen = 0;
	check(claims->count <= CLAIMS_MAX);
	c->digests_count = 0;
	c->macs_count = 0;
	c->signatures_count = 0;
	c->merkles_count = 0;
	for (uint32_t i = 0; i < claims->count; i++) {
		claims->holds[i] = false;
		switch (claims->list[i].kind) {
		case CLAIM_DIGEST:
			claim_digest(c, claims, i);
			break;
		case CLAIM_MAC:
			claim_mac(c, claims, i);
			break;
		case CLAIM_SIGNATURE:
			c->signature_claims[c->signatures_count++] = (uint16_t)i;
			break;
		case CLAIM_MERKLE:
			merkles_seen++;
			break;
		case CLAIM_COUNTER:
			claim_counter(c, claims, i);
			break;
		case CLAIM_PROVEN:
			claims->holds[i] = true;
			break;
		case CLAIM_OUTLINE:
			claims->holds[i] = outline_holds(c, &claims->list[i]);
			break;
		default:
			break;
		}
	}
	digests_flush(c, claims);
	macs_flush(c, claims);
	signatures_prove(c, claims);
	for (uint32_t i = 0; merkles_seen > 0; i++) {
		if (claims->list[i].kind == CLAIM_MERKLE) {
			claim_merkle(c, claims, i);
			merkles_seen--;
		}
	}
	merkles_flush(c);
}

static void
digests_flush(struct crypto *c, struct claims *claims)
{
	uint32_t count = c->digests_count;
	if (count == 0)
		return;
	c->digests_count = 0;
	c->backend.digest(c->backend.context, c->digest_jobs, count);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t index = c->digest_claims[i];
		claims->holds[index] =
		    crypto_equal(claims->list[index].proof, c->digests[i], DIGEST_SIZE);
	}
}

static void
macs_flush(struct crypto *c, struct claims *claims)
{
	uint32_t count = c->macs_count;
	if (count == 0)
		return;
	c->macs_count = 0;
	c->backend.mac(c->backend.context, c->mac_jobs, count);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t index = c->mac_claims[i];
		claims->holds[index] = equal16(claims->list[index].proof, c->macs[i]);
	}
}

static void
merkles_flush(struct crypto *c)
{
	if (c->merkles_count > 0)
		merkle_prove(c->merkle, c->merkle_claims, c->merkles_count);
	c->merkles_count = 0;
}

/* Where a verified signature is remembered. Others may collide: they displace it. */
static struct prover_kept *
kept_at(struct crypto *c, const uint8_t sig64[64])
{
	uint64_t word;
	memcpy(&word, sig64, sizeof(word));
	return &c->kept[word & (PROVER_SIGNATURES_KEPT - 1)];
}

static bool
kept_is(const struct prover_kept *kept, uint32_t node, const void *header, const uint8_t sig64[64])
{
	return kept->known != PROVER_NOTHING && kept->node == node &&
	       memcmp(&kept->header, header, HEADER) == 0 &&
	       memcmp(kept->sig64, sig64, sizeof(kept->sig64)) == 0;
}

static void
kept_set(struct prover_kept *kept, enum prover_known known, uint32_t node, const void *header,
    const uint8_t sig64[64])
{
	kept->known = known;
	kept->node = node;
	memcpy(&kept->header, header, HEADER);
	memcpy(kept->sig64, sig64, sizeof(kept->sig64));
}

/* ---- Signatures, which several lcores may share ---------------------------- */

/* The jobs of share i: how many, and from which on. */
static uint32_t
share_of(const struct crypto *c, uint32_t i, uint32_t *first)
{
	uint32_t each = c->share_jobs;
	*first = i * each;
	return c->jobs_count - *first < each ? c->jobs_count - *first : each;
}

static void
share_verify(void *context, uint32_t i)
{
	struct crypto *c = context;
	uint32_t first;
	uint32_t count = share_of(c, i, &first);
	uint64_t begin = cpu_cycles();
	if (c->shares_hash)
		c->backend.digest_shared(c->backend.context, c->digest_jobs + first, count);
	c->backend.verify(c->backend.context, c->verify_jobs + first, count);
	c->share_cycles[i] = cpu_cycles() - begin;
}

static void
share_sign(void *context, uint32_t i)
{
	struct crypto *c = context;
	uint32_t first;
	uint32_t count = share_of(c, i, &first);
	uint64_t begin = cpu_cycles();
	c->backend.sign(c->backend.context, c->sign_jobs + first, count);
	c->share_cycles[i] = cpu_cycles() - begin;
}

/* Jobs are cheaper in large shares, as long as every lcore of the team can get one. */
static uint32_t
share_jobs_of(const struct crypto *c)
{
	if (c->team == NULL)
		return PROVER_BURST;
	uint32_t each = c->backend.share;
	while (each < c->backend.share_max && each * c->team->lcores_count < c->jobs_count)
		each += c->backend.share;
	return each;
}

/* Returns the cycles that all of them took. */
static uint64_t
jobs_run(struct crypto *c, void (*share)(void *context, uint32_t i))
{
	c->share_jobs = share_jobs_of(c);
	uint32_t shares = (c->jobs_count + c->share_jobs - 1) / c->share_jobs;
	uint64_t cycles = 0;
	if (c->team != NULL && shares > 1) {
		struct crypto_help help = c->team->share(c->team->self, share, c, shares);
		c->counters.helped_jobs += (uint64_t)c->jobs_count * help.jobs / shares;
		c->counters.waited_cycles += help.waited_cycles;
	} else {
		for (uint32_t i = 0; i < shares; i++)
			share(c, i);
	}
	for (uint32_t i = 0; i < shares; i++)
		cycles += c->share_cycles[i];
	return cycles;
}

/* The job that decides this claim; PROVER_BURST: it is known to hold. */
static uint32_t
job_add(struct crypto *c, uint32_t node, const void *header, const uint8_t sig64[64])
{
	struct prover_kept *kept = kept_at(c, sig64);
	if (kept_is(kept, node, header, sig64))
		return kept->known == PROVER_HOLDS ? PROVER_BURST : kept->job;
	kept_set(kept, PROVER_ASKED, node, header, sig64);
	kept->job = c->jobs_count;
	uint8_t *digest32 = c->digests[c->jobs_count];
	c->digest_jobs[c->jobs_count] = (struct digest_job){header, HEADER, digest32};
	c->verify_jobs[c->jobs_count] = (struct verify_job){digest32, sig64, node, false};
	c->verify_kept[c->jobs_count] = kept;
	return c->jobs_count++;
}

/* What was asked is known now; another signature may have taken its place meanwhile. */
static void
jobs_keep(struct crypto *c)
{
	for (uint32_t i = 0; i < c->jobs_count; i++) {
		struct prover_kept *kept = c->verify_kept[i];
		if (kept->known == PROVER_ASKED && kept->job == i)
			kept->known = c->verify_jobs[i].holds ? PROVER_HOLDS : PROVER_NOTHING;
	}
}

/* Claims number start .. start + count - 1 of those of signatures; at most PROVER_BURST. */
static void
signatures_prove_chunk(struct crypto *c, struct claims *claims, uint32_t start, uint32_t count)
{
	c->jobs_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct claim *claim = &claims->list[c->signature_claims[start + i]];
		uint32_t node = node_of_key(c, claim->key);
		c->job_claims[i] = PROVER_BURST + 1;
		if (node != PROVER_NODE_NONE && claim->size == HEADER)
			c->job_claims[i] = job_add(c, node, claim->data, claim->proof);
	}
	c->shares_hash = c->team != NULL &&
			 c->jobs_count > SHARES_UNHASHED_MAX * share_jobs_of(c) &&
			 c->team->lcores_count > SHARES_UNHASHED_MAX;
	if (c->shares_hash) {
		c->counters.digests += c->jobs_count;
		c->counters.hashed_bytes += (uint64_t)c->jobs_count * HEADER;
	} else if (c->jobs_count > 0) {
		c->backend.digest(c->backend.context, c->digest_jobs, c->jobs_count);
	}
	c->counters.verify_cycles += jobs_run(c, share_verify);
	c->counters.verifications += c->jobs_count;
	jobs_keep(c);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t job = c->job_claims[i];
		claims->holds[c->signature_claims[start + i]] =
		    job == PROVER_BURST || (job < PROVER_BURST && c->verify_jobs[job].holds);
	}
}

/* Digests of what was signed in bursts, then the signatures. */
static void
signatures_prove(struct crypto *c, struct claims *claims)
{
	uint32_t chunk;
	for (uint32_t start = 0; start < c->signatures_count; start += chunk) {
		chunk = c->signatures_count - start;
		chunk = chunk < PROVER_BURST ? chunk : PROVER_BURST;
		signatures_prove_chunk(c, claims, start, chunk);
	}
}

/* ---- Sealing ------------------------------------------------------------ */

/* PROOF_MERKLE is written with room for the deepest tree: see outbox_write(). */
static inline uint32_t
send_proof_size(const struct crypto *c, const struct message_header *header)
{
	uint8_t kind = header->proof;
	if (__builtin_expect(kind <= PROOF_MAC, 1))
		return kind == PROOF_MAC ? MAC_SIZE : 0;
	if (kind == PROOF_MERKLE)
		kind = PROOF_MERKLE + MERKLE_DEPTH_MAX;
	return proof_size(kind, c->replicas_count);
}

static inline uint8_t *
send_proof(const struct crypto *c, const struct message_header *header)
{
	return (uint8_t *)(uintptr_t)header + header->size - send_proof_size(c, header);
}

static void
seal_digests_flush(struct crypto *c)
{
	if (c->digests_count > 0)
		c->backend.digest(c->backend.context, c->digest_jobs, c->digests_count);
	c->digests_count = 0;
}

static void
seal_macs_flush(struct crypto *c)
{
	if (c->macs_count > 0)
		c->backend.mac(c->backend.context, c->mac_jobs, c->macs_count);
	c->macs_count = 0;
}

/* The digest stands for the body: what follows covers the header alone. */
static void
seal_bodies_cut(const struct crypto *c, struct send *sends, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct message_header *header = sends[i].header;
		if (sends[i].flags & SEND_DIGEST_ONLY)
			header->size = HEADER + send_proof_size(c, header);
	}
}

/* One chained to another waits for that one's digest: a chain fills no lanes. */
static void
seal_chain(struct crypto *c, const struct send *sends, uint32_t at)
{
	check(at > 0 && (sends[at].flags & SEND_SEALED) == 0);
	seal_digests_flush(c);
	memcpy(sends[at].header + 1, sends[at - 1].header->digest, 32);
}

/* The bodies' digests go into the headers; returns a set of the kinds of proof met. */
static uint32_t
seal_digests(struct crypto *c, struct send *sends, uint32_t count)
{
	uint32_t kinds = 0;
	uint8_t flags_met = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct message_header *header = sends[i].header;
		uint8_t flags = sends[i].flags;
		flags_met |= flags;
		if (flags & SEND_SEALED)
			continue;
		check(header->proof <= PROOF_MERKLE);
		uint32_t proof = send_proof_size(c, header);
		check(proof != UINT32_MAX);
		check(header->size <= sends[i].capacity && header->size >= HEADER + proof);
		uint32_t body_size = header->size - HEADER - proof;
		kinds |= 1u << header->proof;
		if (body_size == 0 || (proof == 0 && (flags & SEND_DIGESTS) == 0))
			continue;
		if (__builtin_expect((flags & SEND_CHAINED) != 0, 0)) {
			check(body_size >= 32);
			seal_chain(c, sends, i);
		}
		uint32_t at = sends[i].batch_at;
		if ((flags & SEND_BATCH) && at < body_size &&
		    outline_applies((const uint8_t *)(header + 1) + at, body_size - at)) {
			(void)outline_digest(c, header + 1, at, body_size, header->digest);
			continue;
		}
		c->digest_jobs[c->digests_count++] =
		    (struct digest_job){header + 1, body_size, header->digest};
		if (c->digests_count == PROVER_BURST)
			seal_digests_flush(c);
	}
	seal_digests_flush(c);
	if (flags_met & SEND_DIGEST_ONLY)
		seal_bodies_cut(c, sends, count);
	return kinds;
}

/* The one receiver of a MAC. Replicas may be listed beside a sequencer, to relay the message. */
static inline uint32_t
send_node(const struct crypto *c, const struct send *send)
{
	if (send->to == 0) {
		check(send->client < c->slots_count);
		return (uint32_t)c->replicas_count + c->slot_clients[send->client];
	}
	uint32_t node = set_last(send->to);
	check(node >= c->replicas_count || send->to == replica_bit(node));
	if (node >= c->replicas_count)
		node += c->sequencers_first - c->replicas_count;
	check(node < c->nodes_count);
	return node;
}

static inline void
seal_mac(struct crypto *c, const struct message_header *header, uint32_t node, uint8_t *mac16)
{
	debug_check(prover_linked(c, node));
	c->mac_jobs[c->macs_count++] = (struct mac_job){header, &c->keys_out[node], mac16, HEADER};
	if (c->macs_count == PROVER_BURST)
		seal_macs_flush(c);
}

/* The second vectors, which are over the first. */
static void
seal_covers(struct crypto *c, struct send *sends, uint32_t count)
{
	uint32_t size = c->replicas_count * MAC_SIZE;
	for (uint32_t i = 0; i < count; i++) {
		const struct message_header *header = sends[i].header;
		if (header->proof != PROOF_COVERED || (sends[i].flags & SEND_SEALED) != 0)
			continue;
		uint8_t *macs = send_proof(c, header);
		for (uint32_t node = 0; node < c->replicas_count; node++) {
			c->mac_jobs[c->macs_count++] = (struct mac_job){
			    macs, &c->keys_out[node], macs + size + (size_t)node * MAC_SIZE, size};
			if (c->macs_count == PROVER_BURST)
				seal_macs_flush(c);
		}
	}
	seal_macs_flush(c);
}

/* Receiver by receiver, since MACs in a row under one key are cheaper. */
static void
seal_vectors(struct crypto *c, struct mac_job *firsts, uint32_t count)
{
	for (uint32_t node = 0; count > 0 && node < c->replicas_count; node++) {
		if (c->macs_count + count >= PROVER_BURST)
			seal_macs_flush(c);
		struct mac_job *jobs = c->mac_jobs + c->macs_count;
		const struct cmac_key *key = &c->keys_out[node];
		c->macs_count += count;
		for (uint32_t i = 0; i < count; i++)
			jobs[i] = (struct mac_job){
			    firsts[i].data, key, firsts[i].mac16 + (size_t)node * MAC_SIZE, HEADER};
	}
}

static void
seal_macs(struct crypto *c, struct send *sends, uint32_t count)
{
	struct mac_job vectors[VECTORS_BURST];
	uint32_t vectors_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct message_header *header = sends[i].header;
		if (sends[i].flags & SEND_SEALED)
			continue;
		if (header->proof == PROOF_MAC) {
			uint32_t node = send_node(c, &sends[i]);
			check(prover_linked(c, node));
			seal_mac(c, header, node, send_proof(c, header));
		} else if (header->proof == PROOF_VECTOR || header->proof == PROOF_COVERED) {
			vectors[vectors_count].data = header;
			vectors[vectors_count++].mac16 = send_proof(c, header);
		}
		if (vectors_count == VECTORS_BURST) {
			seal_vectors(c, vectors, vectors_count);
			vectors_count = 0;
		}
	}
	seal_vectors(c, vectors, vectors_count);
	seal_macs_flush(c);
}

/* In the order of the sends: the counter gives no value twice, and leaves none out. */
static void
seal_counters(struct crypto *c, struct send *sends, uint32_t count)
{
	check(c->self < c->replicas_count);
	for (uint32_t i = 0; i < count; i++) {
		const struct message_header *header = sends[i].header;
		if (header->proof != PROOF_COUNTER || (sends[i].flags & SEND_SEALED) != 0)
			continue;
		uint8_t *mac16 = send_proof(c, header);
		if (!usig_create(&c->usig, header)) {
			memset(mac16, 0, MAC_SIZE);
			continue;
		}
		c->mac_jobs[c->macs_count++] =
		    (struct mac_job){header, &c->keys_counter[c->self], mac16, HEADER};
		if (c->macs_count == PROVER_BURST)
			seal_macs_flush(c);
	}
	seal_macs_flush(c);
}

static inline bool
seals_signature(const struct send *send)
{
	return send->header->proof == PROOF_SIGNATURE && !(send->flags & SEND_SEALED);
}

static struct prover_made *
made_at(struct crypto *c, const uint8_t digest32[32])
{
	uint64_t word;
	memcpy(&word, digest32, sizeof(word));
	return &c->made[word & (PROVER_MADE_KEPT - 1)];
}

/* Asks for the signature, unless it was made before: then it is written at once. */
static void
seal_signature(struct crypto *c, const uint8_t digest32[32], uint8_t *sig64)
{
	const struct prover_made *made = made_at(c, digest32);
	if (made->made && memcmp(made->digest32, digest32, sizeof(made->digest32)) == 0) {
		memcpy(sig64, made->sig64, SIGNATURE_SIZE);
		return;
	}
	c->sign_jobs[c->jobs_count++] = (struct sign_job){digest32, sig64};
}

static void
made_keep(struct crypto *c)
{
	for (uint32_t i = 0; i < c->jobs_count; i++) {
		const struct sign_job *job = &c->sign_jobs[i];
		struct prover_made *made = made_at(c, job->digest32);
		made->made = true;
		memcpy(made->digest32, job->digest32, sizeof(made->digest32));
		memcpy(made->sig64, job->sig64, sizeof(made->sig64));
	}
}

/* A signed message that comes back to this node is known to be its own. */
static void
seal_own_keep(struct crypto *c, const struct send *sends, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!seals_signature(&sends[i]))
			continue;
		const uint8_t *sig64 = send_proof(c, sends[i].header);
		if (c->self < c->replicas_count && set_has(sends[i].to, c->self))
			kept_set(kept_at(c, sig64), PROVER_HOLDS, c->self, sends[i].header, sig64);
	}
}

static void
seal_signatures_chunk(struct crypto *c, struct send *sends, uint32_t count)
{
	uint32_t signed_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (seals_signature(&sends[i])) {
			c->digest_jobs[signed_count] =
			    (struct digest_job){sends[i].header, HEADER, c->digests[signed_count]};
			signed_count++;
		}
	}
	if (signed_count == 0)
		return;
	c->backend.digest(c->backend.context, c->digest_jobs, signed_count);
	c->jobs_count = 0;
	signed_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (seals_signature(&sends[i]))
			seal_signature(
			    c, c->digests[signed_count++], send_proof(c, sends[i].header));
	}
	c->counters.sign_cycles += jobs_run(c, share_sign);
	c->counters.signatures += c->jobs_count;
	made_keep(c);
	seal_own_keep(c, sends, count);
}

static void
seal_signatures(struct crypto *c, struct send *sends, uint32_t count)
{
	for (uint32_t start = 0; start < count; start += PROVER_BURST) {
		uint32_t chunk = count - start < PROVER_BURST ? count - start : PROVER_BURST;
		seal_signatures_chunk(c, sends + start, chunk);
	}
}

static void
seal_merkle(struct crypto *c, struct send *sends, uint32_t count)
{
	uint32_t leaves = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (sends[i].header->proof == PROOF_MERKLE && !(sends[i].flags & SEND_SEALED))
			c->merkle_headers[leaves++] = sends[i].header;
		if (leaves == MERKLE_LEAVES_MAX) {
			merkle_seal(c->merkle, c->merkle_headers, leaves);
			leaves = 0;
		}
	}
	if (leaves > 0)
		merkle_seal(c->merkle, c->merkle_headers, leaves);
}

void
prover_seal(struct crypto *c, struct send *sends, uint32_t count)
{
	c->digests_count = 0;
	c->macs_count = 0;
	uint32_t kinds = seal_digests(c, sends, count);
	if (kinds & (1u << PROOF_MAC | 1u << PROOF_VECTOR | 1u << PROOF_COVERED))
		seal_macs(c, sends, count);
	if (kinds & 1u << PROOF_COVERED)
		seal_covers(c, sends, count);
	if (kinds & 1u << PROOF_COUNTER)
		seal_counters(c, sends, count);
	if (kinds & 1u << PROOF_SIGNATURE)
		seal_signatures(c, sends, count);
	if (kinds & 1u << PROOF_MERKLE)
		seal_merkle(c, sends, count);
}

void
prover_count_on(struct crypto *c, uint64_t value)
{
	usig_resume(&c->usig, value);
}

struct usig *
crypto_usig(struct crypto *c)
{
	return &c->usig;
}

void
crypto_count(const struct crypto *c, struct crypto_counters *counters)
{
	const struct crypto_counters *roots = merkle_counters(c->merkle);
	counters->signatures = __atomic_load_n(&c->counters.signatures, __ATOMIC_RELAXED) +
			       __atomic_load_n(&roots->signatures, __ATOMIC_RELAXED);
	counters->verifications = __atomic_load_n(&c->counters.verifications, __ATOMIC_RELAXED) +
				  __atomic_load_n(&roots->verifications, __ATOMIC_RELAXED);
	counters->sign_cycles = __atomic_load_n(&c->counters.sign_cycles, __ATOMIC_RELAXED) +
				__atomic_load_n(&roots->sign_cycles, __ATOMIC_RELAXED);
	counters->verify_cycles = __atomic_load_n(&c->counters.verify_cycles, __ATOMIC_RELAXED) +
				  __atomic_load_n(&roots->verify_cycles, __ATOMIC_RELAXED);
	counters->macs = __atomic_load_n(&c->counters.macs, __ATOMIC_RELAXED);
	counters->digests = __atomic_load_n(&c->counters.digests, __ATOMIC_RELAXED);
	counters->hashed_bytes = __atomic_load_n(&c->counters.hashed_bytes, __ATOMIC_RELAXED);
	counters->helped_jobs = __atomic_load_n(&c->counters.helped_jobs, __ATOMIC_RELAXED);
	counters->waited_cycles = __atomic_load_n(&c->counters.waited_cycles, __ATOMIC_RELAXED);
}

void
prover_digest(struct crypto *c, const struct digest_job *jobs, uint32_t count)
{
	c->backend.digest(c->backend.context, jobs, count);
}
