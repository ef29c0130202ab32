/* SPDX-License-Identifier: Apache-2.0 */
/* See terms.h. */
#include "config/terms.h"

#include "engine/api/outline.h"

bool
terms_benchmark(const struct options *o, bool service)
{
	return !service && o->data == NULL && (o->app_file == NULL || o->cluster == NULL);
}

/* A service's values may be large, and n copies of each would fill its front end's link. */
bool
terms_requests_to_all(const struct options *o, const struct protocol *p, bool service)
{
	if (o->routing != ROUTING_AUTO)
		return o->routing == ROUTING_ALL;
	return (p->accepts & ACCEPTS_ROUTING) != 0 && !o->stable_leader && !o->lanes && !service;
}

static bool
hashes_batches(const struct options *o, const struct protocol *p)
{
	if (p->fault_model == TOLERATES_BYZANTINE)
		return true;
	return o->auth != AUTH_NONE && (p->flags & (PROTOCOL_SINGLE | PROTOCOL_SEQUENCED)) == 0;
}

/* Digests name stored batches, and members of an earlier release must compute the same ones. */
enum batch_digest
terms_batch_digest(const struct options *o, const struct protocol *p, bool service)
{
	if ((p->flags & PROTOCOL_OUTLINES) == 0 || !hashes_batches(o, p))
		return BATCH_DIGEST_WHOLE;
	if (terms_benchmark(o, service))
		return BATCH_DIGEST_STRIPED;
	bool stored = (p->flags & PROTOCOL_OUTLINES_STORED) != 0;
	return stored ? BATCH_DIGEST_OUTLINE : BATCH_DIGEST_WHOLE;
}

static const char *
routing_name(const struct options *o, bool service)
{
	if (o->mode->sequenced)
		return "sequencer";
	if (options_all_propose(o))
		return "proposer";
	return terms_requests_to_all(o, o->mode->protocol, service) ? "all" : "leader";
}

/* A batch of over 1 MiB can have more MAC vectors than an outline holds, and is then hashed whole.
 */
static bool
full_batch_has_outline(const struct options *o)
{
	uint16_t macs_count = o->request_auth == AUTH_MAC ? (uint16_t)o->replicas : 0;
	uint32_t size = o->batch_mib << 20;
	uint32_t fit = size / ((uint32_t)sizeof(struct message_header) +
				  proof_size(PROOF_VECTOR, macs_count) + o->pack * o->request_size);
	return o->batch_mib <= 1 || outline_pays(fit < o->batch ? fit : o->batch, size, macs_count);
}

/* An outline needs the requests' digests. A stored one also needs a batch with the time. */
static const char *
batch_digest_name(const struct options *o, bool service)
{
	enum batch_digest digest = terms_batch_digest(o, o->mode->protocol, service);
	if (!hashes_batches(o, o->mode->protocol))
		return "none";
	if (digest == BATCH_DIGEST_WHOLE || o->request_auth == AUTH_NONE)
		return "whole";
	if (digest == BATCH_DIGEST_STRIPED)
		return full_batch_has_outline(o) ? "striped" : "mixed";
	return service || o->app == APP_FILE ? "outline" : "whole";
}

static const char *
request_verifiers_name(const struct options *o)
{
	if (o->request_auth == AUTH_NONE)
		return "none";
	if (o->mode->sequenced)
		return o->mode->sequencer_keyed ? "sequencer" : "all";
	return o->mode->protocol->fault_model == TOLERATES_BYZANTINE ? "all" : "leader";
}

static const char *
leadership_name(const struct options *o)
{
	const struct protocol *p = o->mode->protocol;
	if ((p->traits.rotates && !o->stable_leader) || o->mode->dag)
		return "rotating";
	if (o->instances > 1 && o->replicas > 1 && o->leader_offset != 0)
		return "spread";
	return p->traits.leader != NULL || options_mode_single(o->mode) ? "fixed" : "elected";
}

static const char *
replies_name(const struct options *o)
{
	if (o->mode->protocol->reply_quorum == QUORUM_OF_ONE || o->replies == REPLIES_ONE)
		return "one";
	return o->replies == REPLIES_QUORUM ? "quorum" : "all";
}

struct terms
terms_name(const struct options *o)
{
	bool service = options_service(o) || o->workload == WORKLOAD_STORE;
	return (struct terms){
	    .routing = routing_name(o, service),
	    .batch_digest = batch_digest_name(o, service),
	    .request_verifiers = request_verifiers_name(o),
	    .leadership = leadership_name(o),
	    .replies = replies_name(o),
	};
}

bool
terms_lanes_fit(const struct options *o, struct config_error *error)
{
	const struct {
		bool used;
		const char *name;
	} others[] = {
	    {o->mode->protocol->traits.lanes_type == 0, "this mode"},
	    {o->reads, "--read-only"},
	    {o->stable_leader, "--stable-leader"},
	    {o->routing != ROUTING_AUTO, "--routing"},
	    {o->instances > 1, "--instances"},
	    {o->pillars > 0, "--pillars"},
	};
	for (size_t i = 0; o->lanes && i < sizeof(others) / sizeof(others[0]); i++) {
		if (!others[i].used)
			continue;
		config_error_set(error, 0, "--lanes does not fit %s: leave it out", others[i].name);
		return false;
	}
	return true;
}
