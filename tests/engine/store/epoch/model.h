/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A deterministic world around the real agents, administrator and client: a network that loses,
 * delays and replays bulletins, slow disks, and for each epoch an ideal protocol that orders STOP
 * and answers FINAL while a quorum takes part. Liars take no part in it. The first violation of an
 * oracle is kept in `fault`.
 */
#ifndef OSKR_TESTS_EPOCH_MODEL_H
#define OSKR_TESTS_EPOCH_MODEL_H

#include "engine/base/random.h"
#include "engine/store/epoch/admin.h"
#include "engine/store/epoch/agent.h"

enum {
	MODEL_NODES = 24,
	MODEL_EPOCHS = 16,
	MODEL_PACKETS = 4096,
};

/* In ticks. */
#define MODEL_SECOND   (UINT64_C(1000000000) / AGENT_TICK_NS)
#define MODEL_PATIENCE (30 * MODEL_SECOND)

struct model_bytes {
	uint8_t *bytes;
	size_t size;
};

struct model_node {
	bool up, cut, lies;
	bool lags;    /* it takes part, but executes nothing */
	bool stalls;  /* it neither prepares nor stores a state */
	bool removed; /* it has exited as a leaver */
	uint32_t id;
	struct key_pair keys[3];
	struct model_bytes bundle;
	/* Its disk. */
	struct model_bytes file;
	uint64_t stored_epoch;
	bool remembers; /* it takes part in that epoch after a restart */
	/* Its memory. Work ends at these ticks; 0: there is none. */
	struct agent *agent;
	struct agent_facts facts;
	struct model_bytes saving;
	uint64_t saved_at, prepared_at, opened_at, undone_at;
	uint8_t preparing[DIGEST_SIZE];
	uint64_t opening;
	bool fresh;
};

struct model_epoch {
	struct configuration configuration;
	bool stopped;
	uint8_t root[DIGEST_SIZE];
	uint32_t voters, holders; /* masks of the nodes that have ever voted, or stored its state */
};

struct model_packet {
	uint64_t due;
	uint32_t from, to;
	bool is_reply;
	struct model_bytes data;
};

struct model {
	struct random random;
	uint64_t tick;
	const char *fault;
	uint32_t loss_percent, replay_percent, save_ticks_max;
	bool stops_withheld; /* members do not get to submit STOP */
	uint32_t nodes_count;
	struct model_node nodes[MODEL_NODES];
	uint64_t epoch; /* the last: its predecessor's STOP is final */
	struct model_epoch epochs[MODEL_EPOCHS];
	uint32_t signed_count;
	struct configuration signed_ones[4]; /* the last that a STOP was signed for */
	bool admin_up;
	struct admin *admin;
	struct chain_head client;
	uint32_t packets_count;
	struct model_packet packets[MODEL_PACKETS];
	struct model_packet recorded[64];
};

/* With `count` members, which are the first nodes, all started. */
struct model *model_open(const char *mode, uint32_t count, uint64_t seed);
/* Returns the fault, if any. */
const char *model_close(struct model *m);

void model_expect(struct model *m, bool holds, const char *otherwise);
void model_run(struct model *m, uint64_t ticks);

void model_start(struct model *m, uint32_t node);
void model_crash(struct model *m, uint32_t node);
void model_wipe(struct model *m, uint32_t node);
/* Every node that is up, and the administrator, crash; the nodes start again. */
void model_power_cut(struct model *m);
void model_deliver(struct model *m, uint32_t node, const uint8_t *bytes, size_t size);

/* Starts the administrator anew and drafts the successor. False: the survey is refused. */
bool model_survey(struct model *m, struct configuration *next);
/* Adds a newcomer to the draft; model_propose() writes its bundle. Returns its node. */
uint32_t model_add(struct model *m, struct configuration *next);
void model_remove(struct configuration *next, uint32_t node);
/* Begins the change, and starts the newcomers. */
void model_propose(struct model *m, const struct configuration *next, uint64_t rekeyed);
/* Runs until the administrator is in `phase` or beyond, or for so many ticks; returns its phase. */
enum admin_phase model_await(struct model *m, enum admin_phase phase, uint64_t ticks);
/* Proposes the change and expects it to be done. */
void model_change(struct model *m, const struct configuration *next, uint64_t rekeyed);

/* Whether a quorum takes part in the last epoch, which has not stopped. */
bool model_serves(const struct model *m);
/* Expects that soon all members that are up serve in the last epoch, and all leavers have gone. */
void model_settle(struct model *m);

#endif
