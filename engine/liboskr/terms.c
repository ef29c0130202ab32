/* SPDX-License-Identifier: Apache-2.0 */
/* See terms.h. */
#include "engine/liboskr/terms.h"

#include "engine/node/plan.h"
#include "engine/state/executor.h"
#include "protocols/registry.h"

static bool
proofs_fit(const struct enrol_terms *terms, uint16_t replicas_count)
{
	const struct protocol *protocol = registry_at(terms->protocol);
	bool one_checks = protocol->sequencer != NULL
			      ? (protocol->flags & PROTOCOL_SEQUENCER_KEYED) != 0
			      : replicas_count == 1;
	uint8_t macs = one_checks ? PROOF_MAC : PROOF_VECTOR;
	bool request = terms->request_proof == PROOF_NONE || terms->request_proof == macs ||
		       terms->request_proof == PROOF_SIGNATURE;
	return request &&
	       (terms->reply_proof == PROOF_NONE || terms->reply_proof == PROOF_MAC ||
		   terms->reply_proof == PROOF_SIGNATURE || terms->reply_proof == PROOF_MERKLE);
}

bool
terms_fit(const struct enrol_terms *terms, const struct terms_side *side)
{
	if (terms->protocol >= registry_count() || (terms->flags & ENROL_WORKLOAD_ONLY) != 0)
		return false;
	const struct protocol *protocol = registry_at(terms->protocol);
	bool single = (protocol->flags & PROTOCOL_SINGLE) != 0;
	bool speculative = (protocol->flags & PROTOCOL_SPECULATIVE) != 0;
	uint32_t least =
	    (uint32_t)protocol->replicas_per_fault * side->faults + protocol->replicas_base;
	if (side->replicas_count < least || (single && side->replicas_count != 1))
		return false;
	if (protocol->sequencer != NULL && side->sequencers_count == 0)
		return false;
	if (speculative && (terms->instances != 1 || (terms->flags & ENROL_READS) != 0))
		return false;
	return terms->slots >= 1 && terms->slots <= LIMIT_CLIENTS && terms->instances >= 1 &&
	       terms->instances <= LIMIT_INSTANCES && side->client < terms->client_nodes &&
	       terms->client_nodes <= LIMIT_CLIENT_NODES &&
	       (uint64_t)terms->slots * terms->client_nodes <= LIMIT_CLIENTS &&
	       terms->request_size_max <= LIMIT_OPERATION_SIZE &&
	       terms->reply_size_max <= LIMIT_REPLY_SIZE &&
	       proofs_fit(terms, side->replicas_count) &&
	       (terms->mtu == 0 || (terms->mtu >= LIMIT_MTU_MIN && terms->mtu <= LIMIT_MTU));
}

static uint32_t
message_size(uint32_t body_size, uint8_t proof, uint16_t replicas_count)
{
	uint8_t kind = proof == PROOF_MERKLE ? PROOF_MERKLE + MERKLE_DEPTH_MAX : proof;
	return (uint32_t)sizeof(struct message_header) + body_size +
	       proof_size(kind, replicas_count);
}

static uint32_t
slots_wanted(const struct enrol_terms *terms, uint32_t result_size)
{
	uint32_t count = TERMS_RESULTS_SIZE / result_size;
	count = count < TERMS_SLOTS_MAX ? count : TERMS_SLOTS_MAX;
	return count < terms->slots ? count : terms->slots;
}

uint32_t
terms_envelope_size(const struct enrol_terms *terms, const struct terms_side *side)
{
	uint32_t theirs = terms->mtu - (uint32_t)PLAN_IP_UDP_SIZE;
	return terms->mtu != 0 && theirs < side->envelope_size ? theirs : side->envelope_size;
}

void
terms_plan(const struct enrol_terms *terms, const struct terms_side *side,
    struct protocol_config *protocol, struct shard_config *shard)
{
	check(terms_fit(terms, side));
	const struct machine *machine = registry_at(terms->protocol)->client;
	const struct machine *replica = registry_at(terms->protocol)->replica;
	uint16_t n = side->replicas_count;
	uint32_t result_size = terms->reply_size_max > EXECUTOR_RESULT_SIZE_MIN
				   ? terms->reply_size_max
				   : EXECUTOR_RESULT_SIZE_MIN;
	bool lanes = (terms->flags & ENROL_LANES) != 0;
	bool dag = (registry_at(terms->protocol)->flags & PROTOCOL_DAG) != 0;
	*protocol = (struct protocol_config){
	    .cluster = side->cluster,
	    .protocol = terms->protocol,
	    .replicas_count = n,
	    .sequencers_count =
		registry_at(terms->protocol)->sequencer != NULL ? side->sequencers_count : 0,
	    .faults = side->faults,
	    .self = side->client,
	    .instances_count = terms->instances,
	    .slot_first = (uint16_t)(terms->slots * side->client),
	    .slots_count = slots_wanted(terms, result_size),
	    .request_proof = terms->request_proof,
	    .protocol_proof = PROOF_VECTOR,
	    .reply_proof = terms->reply_proof,
	    .request_size_max = message_size(terms->request_size_max, terms->request_proof, n),
	    .result_size_max = result_size,
	    .tentative = (terms->flags & ENROL_TENTATIVE) != 0,
	    .reads = (terms->flags & ENROL_READS) != 0,
	    .lanes = lanes,
	    .retry_ns = TERMS_RETRY_NS + (uint64_t)TERMS_BYTE_NS * side->op_size,
	    .timestamp_first = side->timestamp_first,
	    .timing_rule = {.measures = true,
		.retry_trips = dag || lanes ? TIMING_RETRY_TRIPS_DAG : TIMING_RETRY_TRIPS},
	};
	uint32_t reply =
	    message_size(replica->reply_head_size + result_size, terms->reply_proof, n);
	if (registry_at(terms->protocol)->fault_model == TOLERATES_BYZANTINE &&
	    terms->request_proof == PROOF_VECTOR)
		plan_signing_reserve(protocol);
	uint32_t request = protocol->request_size_max;
	uint32_t largest = reply > request ? reply : request;
	uint32_t envelope_size = terms_envelope_size(terms, side);
	*shard = (struct shard_config){
	    .machine = machine,
	    .protocol = protocol,
	    .machines_count = 1,
	    .envelope_size = envelope_size,
	    .message_size_max = largest > envelope_size ? largest : 0,
	    .large_count = SEGMENTER_LENT_DEFAULT,
	    .assemblies_count = n > 8 ? 2u * n : 16,
	};
}

bool
terms_alike(const struct enrol_terms *a, const struct enrol_terms *b)
{
	const uint8_t must = ENROL_TENTATIVE | ENROL_READS | ENROL_LANES | ENROL_WORKLOAD_ONLY;
	return a->slots == b->slots && a->request_size_max == b->request_size_max &&
	       a->reply_size_max == b->reply_size_max && a->client_nodes == b->client_nodes &&
	       a->instances == b->instances && a->protocol == b->protocol && a->mtu == b->mtu &&
	       a->request_proof == b->request_proof && a->reply_proof == b->reply_proof &&
	       ((a->flags ^ b->flags) & must) == 0;
}
