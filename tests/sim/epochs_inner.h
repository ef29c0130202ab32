/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a run with epochs share. See epochs.h. One thread, one run at a time. */
#ifndef OSKR_TESTS_SIM_EPOCHS_INNER_H
#define OSKR_TESTS_SIM_EPOCHS_INNER_H

#include "mix.h"
#include "sim.h"

enum {
	EPOCHS_MAX = EPOCHS_CHANGES_MAX + 1,
	HOSTS_MAX = EPOCHS_MAX * SIM_DRAWN_REPLICAS_MAX,
	SEAT_SLOTS_MAX = 8,
	STOPS_VALID = 2, /* proposals that the administrator signs in an epoch; others are bad */
};

struct epoch {
	struct sim_config config;
	struct sim_script script;
	struct epoch_opening opening;
	struct host *members[SIM_DRAWN_REPLICAS_MAX];
	bool open;	   /* `sim` is; it closes when nobody can come back to it */
	bool started;	   /* a quorum has stored the opening state */
	bool stop_asked;   /* clients have been told to submit STOP */
	bool stop_seen;	   /* a replica has executed one */
	uint64_t stop_ns;  /* STOP is asked for from then on; FAULT_NEVER: in the last epoch */
	uint64_t next_ns;  /* when the next epoch begins, once this one has its certificate */
	uint64_t heal_ns;  /* when all its faults end, once it has a successor */
	uint64_t isolated; /* a mask of nodes that are cut off from the others ... */
	uint64_t isolated_until_ns;
	uint64_t frozen;	/* a mask of the replicas that were last seen frozen */
	struct epoch_reply end; /* its certificate; verdict 0: none yet */
	struct sim sim;
};

enum host_phase {
	HOST_NEW,     /* has no directory yet */
	HOST_RUNNING, /* is a node of `epoch` */
	HOST_STORING, /* a newcomer at rest, which writes a checkpoint ahead */
	HOST_WAITING, /* at rest, and needs the opening state */
	HOST_SAVING,  /* writes the opening snapshot of `target` */
	HOST_LEAVING, /* serves the opening state of `target` */
	HOST_GONE,
};

/* A member, in all its epochs. */
struct host {
	enum host_phase phase;
	struct epoch *epoch;  /* the last in which it had machines; NULL: none */
	struct epoch *target; /* the one that it is turning to */
	uint64_t due_ns;      /* of its next step */
	uint64_t stored;      /* the last epoch whose opening state it had on disk, plus 1 */
	uint32_t writes;      /* that it has begun in this change */
	uint32_t polls;	      /* of a disk that had nothing to do, in all changes */
	bool cut;	      /* its power has been cut in this change */
	/* At rest; a node has them otherwise. */
	struct replica *replica;
	struct disk_fake *disk;
};

/* One operation at a time. */
struct thread {
	struct workload_op op;
	bool prepared; /* drawn, and not yet taken by the caller */
	bool waits;
	uint32_t record; /* its place in the history */
};

struct client_host {
	struct caller caller;
	struct workload *workload;
	struct epoch *epoch;
	uint64_t move_ns;   /* when it learns of the newest epoch */
	uint32_t allowance; /* operations that it may still ask for */
	bool stirred;	    /* it has something new to ask */
	/* System operations: a mask of the proposals that it has yet to submit, and FINAL. */
	uint32_t stops;
	uint32_t stop_asked; /* the outstanding one, plus 1; 0: FINAL */
	uint64_t final_ns;
	struct thread threads[SEAT_SLOTS_MAX];
};

/* The writes of one seat. */
struct tally {
	uint64_t count;
	uint64_t sum; /* of their hashes */
};

/* Masks of replicas in the last epoch: epoch_stranding.c. */
struct stranding {
	replica_set stateless; /* begins without a state */
	replica_set starved;   /* its FETCHes for blocks are lost */
	bool opening_passes;   /* but not those for the opening state */
	replica_set cut_off;
	const struct snapshots *held_back; /* are not written, like those of a large state */
};

struct world {
	struct sim *root;
	struct random random;
	uint64_t now_ns;
	uint16_t seats_count;
	uint32_t seat_slots;
	uint32_t epochs_count;
	struct epoch *epochs[EPOCHS_MAX];
	uint32_t hosts_count;
	struct host hosts[HOSTS_MAX];
	uint64_t hosts_due_ns; /* no host's step is earlier */
	struct client_host clients[SIM_CLIENT_NODES_MAX];
	uint64_t asked;
	uint64_t answered;
	struct tally tallies[SIM_CLIENT_NODES_MAX]; /* of what was asked for */
	struct recorded *records;
	uint32_t records_count;
	uint32_t records_capacity;
	struct stranding stranding;
};

extern struct world world;

static inline struct epoch *
epoch_newest(void)
{
	return world.epochs[world.epochs_count - 1];
}

static inline bool
world_chance(uint64_t one_in)
{
	return random_below(&world.random, one_in) == 0;
}

static inline void
world_count(enum epochs_count count, uint64_t amount)
{
	world.root->report->epochs[count] += amount;
}

/* ---- epochs.c ---- */

/* A client has completed this reply, which says EPOCH_STOPPED. */
void epoch_certify(struct epoch *e, const struct epoch_reply *reply);
/* When somebody hears of a new epoch: mostly at once, sometimes after further ones. */
uint64_t epoch_news_ns(const struct epoch *e);

/* Runs until `end_ns`, or until `done` says so. */
bool world_run(uint64_t end_ns, bool (*done)(void));
/* Fails with the positions of the newest epoch's replicas. */
void epochs_stuck_fail(const char *what);

/* ---- epoch_host.c ---- */

/* The members of the first epoch start; those of a later one are chosen, and will hear of it. */
void hosts_choose(struct epoch *e);
void hosts_run(void);
/* The host's index in the epoch, or SIM_DRAWN_REPLICAS_MAX. */
uint16_t host_index(const struct host *h, const struct epoch *e);
void hosts_close(void);

/* ---- epoch_client.c ---- */

void clients_open(void);
void clients_close(void);
/* Moves those whose time has come to the newest epoch; returns the next such time. */
uint64_t clients_move(void);
/* Lets each client node, or one of them, ask for so many more operations. */
void clients_allow(uint32_t count, bool each);
/* Has some of them submit STOPs, good and bad ones. */
void clients_stop(void);
/* Has those in the epoch ask FINAL until they hear that it has stopped. */
void clients_ask_final(const struct epoch *e);
bool clients_are_quiet(void);
bool stop_is_signed(void *context, const struct epoch_op *op);

/* ---- epoch_oracle.c ---- */

/* The key-value application, which also tallies writes, and fails in a frozen state. */
const struct app *tally_app(void);
/* Does the state have exactly the writes that were asked for? Fails if it has more. */
bool tally_is_complete(const struct sim_node *node);
uint32_t record_asked(uint16_t seat, uint32_t thread, const struct workload_op *op);
void record_answered(uint32_t record, const struct caller_answer *answer);
void records_judge(void);
struct executor_observer epoch_observer(struct sim_node *node);

#endif
