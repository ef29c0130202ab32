/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A shard runs bursts to completion: parse, screen, prove, step, seal, send.
 * The same code serves a replica's machines and a client's, on an lcore or in
 * the simulator: what differs stands behind the io and crypto tables. One core
 * owns a shard; it allocates nothing after shard_open().
 *
 *     datagrams -> [parse -> assemble -> screen -> prove -> step*] -> [seal -> transmit]
 *
 * What a step asks for beyond messages (deliveries, completions) is handed to
 * the owner, a replica or a client, through `drain`, which may step again.
 *
 * A paced shard drops no message for lack of room: the message waits in a
 * backlog. It also hands all segments of a large message to the io before it takes the next
 * message or timer, so that receivers do not mistake reordering for loss.
 */
#ifndef OSKR_ENGINE_SHARD_H
#define OSKR_ENGINE_SHARD_H

#include "config/limits.h"
#include "crypto/crypto.h"
#include "engine/api/protocol.h"
#include "engine/net/assembler.h"
#include "engine/net/backlog.h"
#include "engine/net/coalesce.h"
#include "engine/net/distance.h"
#include "engine/net/segmenter.h"

enum {
	SHARD_BURST_MAX = 64,
	SHARD_LOOPS_MAX = 16,		/* large messages to oneself, waiting for the next burst */
	SHARD_TIMEOUTS_MAX = 32,	/* steps on EVENT_TIMEOUT that a machine gets in a burst */
	SHARD_LATE_BURSTS = 8,		/* if those did not suffice in so many bursts in a row, */
	SHARD_TIMEOUTS_LATE_MAX = 4096, /* a replica gets so many in the next one */
	SHARD_SEGMENTS_MAX = 32,	/* segments sent in a burst */
	SHARD_SEGMENTS_EARLY_MAX = 256, /* more, to free a large buffer for a step */
	SHARD_OWNER_CLAIMS_MAX = 2,	/* of one of the owner's messages */
	SHARD_BACKLOG_MESSAGES = 32,	/* the backlog holds so many of the largest messages, */
	SHARD_BACKLOG_SPARE = 1 << 20,	/* and so many bytes more */
	SHARD_BACKLOG_STEPS = 96,	/* per burst: more than can arrive in one */
};

/* What came in: a message or a segment, without the network's headers. */
struct datagram {
	const uint8_t *data; /* aligned to 8; valid until shard_run() returns */
	uint32_t size;	     /* bytes */
	/*
	 * The io looped it inside the process, and the shard had sealed it itself (no
	 * SEND_SEALED): authentic without proof. Never set by what comes from the network.
	 */
	bool own;
	bool reliable; /* it came by the transport, which repairs losses */
};

/* Where envelopes come from and go to. Full or empty below: counted there. */
struct shard_io {
	void *self;
	/* Fills in header, capacity and owner of up to `count` sends; returns how many. */
	uint32_t (*refill)(void *self, struct send *sends, uint32_t count);
	/*
	 * Takes ownership of every envelope; the own bit of `to` comes back in the next burst.
	 * One with `large` set is empty, and is not sent.
	 */
	void (*transmit)(void *self, struct send *sends, uint32_t count);
	/* Optional: something rare for people to read. */
	void (*note)(void *self, const struct note *note);
	/* Optional: outbox_keep(), of a replica with a journal (engine/disk/durable.h). */
	uint32_t (*keep)(
	    void *self, const struct message_header *header, const uint8_t *rest, bool awaited);
	struct keep_progress (*progress)(const void *self);
	const struct peers *peers;    /* optional: the transport's table */
	const uint16_t *slot_clients; /* optional, with `peers`: slot -> client node, to coalesce */
	uint32_t segment_size;	      /* optional: bytes, if a segment must not fill its envelope */
};

/* Why what came in went no further. Each is a counter in the telemetry. */
enum shard_drop {
	SHARD_DROP_PARSE, /* to + enum parse_error */
	SHARD_DROP_INSTANCE = SHARD_DROP_PARSE + PARSE_ERRORS_COUNT,
	SHARD_DROP_SEGMENT, /* refused by the assembler */
	SHARD_DROP_SCREEN,  /* useless or not allowed: by the protocol */
	SHARD_DROP_PROOF,   /* a claim did not hold */
	SHARD_DROP_ROOM,    /* no envelopes for what the step may send */
	SHARD_DROP_LOOP,    /* more large messages to oneself than have a place */
	SHARD_DROPS_COUNT,
};

/* Written by the owner's core alone; others read single words for display. */
struct shard_counters {
	uint64_t bursts;
	uint64_t datagrams;
	uint64_t messages; /* stepped */
	uint64_t sends;
	uint64_t timeouts;
	uint64_t claims;
	uint64_t deferred; /* messages that waited in the backlog */
	uint64_t drops[SHARD_DROPS_COUNT];
};

/* What was heard of a replica: of messages that were stepped. Read as the counters are. */
struct shard_peer {
	uint64_t messages;
	uint64_t heard_ns; /* when the last one came; 0: never */
};

struct shard_config {
	const struct machine *machine;
	const struct protocol_config *protocol; /* instance 0's; copied */
	uint32_t machines_count;		/* instances here; 0: the owner alone */
	uint16_t instance_first;		/* the first machine's, ... */
	uint16_t instance_stride;		/* ... and from one to the next; 0: 1 */
	const struct shard *lender; /* optional: has these instances' machines; outlives this */
	replica_set own_mask;	    /* the own replica's bit; 0: a client node */
	uint32_t envelope_size;	    /* bytes of a message in an envelope */
	uint32_t message_size_max;  /* bytes; 0: no segmentation */
	uint32_t large_count;	    /* outgoing large buffers */
	uint64_t id_seed;	    /* secret bits, for the ids of large messages without a proof */
	uint32_t assemblies_count;  /* incoming */
	uint32_t loops_max;	    /* optional: fewer than SHARD_LOOPS_MAX */
	bool paced;		    /* needs segmentation */
	bool forwards; /* paced: a sequencer, whose requests wait while its paths are full */
	const struct crypto_ops *crypto_ops;
	struct crypto *crypto; /* the caller's */
	struct shard_io io;
	void (*drain)(void *owner); /* takes deliveries and completions out of the outbox */
	/*
	 * Optional, both or none: the owner's own messages, which no machine sees: a replica's
	 * MESSAGE_FETCH and MESSAGE_BLOCKS, a client's MESSAGE_NOTICE.
	 * As the machine's functions, but screen() adds no more than
	 * SHARD_OWNER_CLAIMS_MAX claims and step() neither sends nor delivers: drain() does.
	 */
	enum verdict (*screen)(const void *owner, const struct message *m, struct claims *claims);
	void (*step)(void *owner, const struct event *event);
	void *owner;
};

struct shard {
	uint64_t now_ns;
	uint64_t wall_us;   /* a replica's owner sets it before shard_run(): see struct event */
	uint32_t held_ms;   /* likewise */
	uint64_t paused_ns; /* likewise */
	uint64_t frontier;
	const uint64_t *transferred; /* optional: see struct event. Another core may write it */
	uint64_t distance_due_ns;    /* its next update */
	struct shard_config config;
	struct message_scope scope;
	struct stamp stamp;
	void **machines;
	const struct peers **tables; /* of each machine: that of the shard that runs it */
	uint32_t lent_count;	     /* of `machines`, which other shards run: see shard_lend() */
	bool lent_paused;	     /* the owner's: those shards have paused */
	struct segmenter *segmenter; /* NULL without segmentation */
	struct assembler *assembler;
	struct backlog backlog;	 /* of a paced shard */
	uint64_t timers_from_ns; /* paced: the owner postpones all machines' timers until then */
	uint64_t timer_sent_ns;	 /* paced: when a timer last sent a message; 0: never */
	uint32_t late_bursts;	 /* in a row, with SHARD_TIMEOUTS_MAX timer steps or more */
	uint32_t slots_count;
	uint64_t *timestamps; /* with a journal: each slot's highest timestamp in it, at start */
	struct claims *claims;
	struct shard_counters counters;
	struct shard_peer peers[LIMIT_REPLICAS];
	bool urgent;	     /* the last burst wrote something that others wait for */
	bool byzantine;	     /* as in its protocol's configuration */
	uint8_t reply_proof; /* likewise */
	bool remembering;    /* the owner's, at start: nothing that machines say leaves */
	bool overdrawn;	     /* a step has exceeded machine.large_per_step: simulations fail */
	uint32_t messages_count;
	uint32_t claims_per_message; /* at most */
	uint32_t result_inline_max;  /* bytes of the largest result that fits an envelope */
	uint32_t loops_count;
	uint32_t loops_bank;		    /* 0 or 1: the one that steps fill now */
	uint32_t segments_early;	    /* of this burst's SHARD_SEGMENTS_EARLY_MAX */
	uint8_t *loops;			    /* SHARD_LOOPS_MAX large messages to oneself, whole */
	bool loops_own[2][SHARD_LOOPS_MAX]; /* sealed here, not another's that was relayed */
	struct message messages[SHARD_BURST_MAX + SHARD_LOOPS_MAX];
	struct outbox outbox;
	struct distance distance;
	/* Bodies out of a MESSAGE_REPLIES, by the index of the completion that may point to each.
	 */
	uint64_t bodies[OUTBOX_COMPLETIONS_MAX][COALESCE_BODY_SIZE_MAX / sizeof(uint64_t)];
};

/*
 * How long a paced node waits for a silent peer. It must not cost a view; a client process does
 * not know the replicas' view timeout, and goes by its own timer.
 */
static inline uint64_t
shard_patience_ns(const struct protocol_config *protocol, bool is_client)
{
	return is_client ? 3 * protocol->retry_ns : protocol->view_timeout_ns / 2;
}

/* Bytes that shard_open() will take, for the memory plan. */
size_t shard_memory(const struct shard_config *config);

/* NULL only when memory is short. shard_close() frees. */
struct shard *shard_open(const struct shard_config *config);
void shard_close(struct shard *s);

/*
 * One burst, run to completion, then whatever timer is due. count is at most
 * SHARD_BURST_MAX. Returns how many steps were made: 0 means idle.
 */
uint32_t shard_run(struct shard *s, uint64_t now_ns, const struct datagram *list, uint32_t count);

/*
 * EVENT_REMEMBERED to the machine whose message it is: `size` bytes out of the journal, aligned
 * to 8. Before the first burst. False: it is not of this cluster, or no machine's.
 */
bool shard_remember(struct shard *s, const uint8_t *bytes, uint32_t size);

/* That was all: from now on outbox_keep() gives to the journal. */
void shard_remembered(struct shard *s);

/* From now on other shards run all the machines (config.lender). This one still frees them. */
static inline void
shard_lend(struct shard *s)
{
	s->lent_count = s->config.machines_count;
	s->config.machines_count = 0;
}

/* How many of s->machines this shard's core may read now. */
static inline uint32_t
shard_machines_held(const struct shard *s)
{
	return s->config.machines_count + (s->lent_paused ? s->lent_count : 0);
}

/* After a step: what it delivered, from number `delivered` on, and what it noted. */
void shard_stepped(struct shard *s, uint32_t machine, uint32_t delivered);

/* Steps one machine on an event; the owner's way to feed results and submissions. */
static inline void
shard_step(struct shard *s, uint32_t machine, const struct event *event)
{
	struct outbox *out = &s->outbox;
	uint32_t delivered = out->deliveries_count;
	debug_check(machine < s->config.machines_count);
	uint32_t large = out->large_count + s->config.machine->large_per_step;
	s->config.machine->step(s->machines[machine], event, out);
	/* Else there is no buffer one day. Each answer with a large result has one of its own. */
	if (__builtin_expect(out->large_count > large, 0) && event->type != EVENT_EXECUTED)
		s->overdrawn = true;
	debug_check(!s->overdrawn);
	if (out->deliveries_count > delivered || out->notes_count > 0)
		shard_stepped(s, machine, delivered);
}

/* Is there room for `steps` steps, whatever they do, that send `extra` messages more? */
static inline bool
shard_has_room(const struct shard *s, uint32_t steps, uint32_t extra)
{
	const struct outbox *out = &s->outbox;
	const struct machine *m = s->config.machine;
	bool large = s->segmenter == NULL ||
		     out->large_ready - out->large_count >= steps * m->large_per_step;
	bool kept = s->outbox.keep == NULL || out->keeps_ready >= steps * m->keeps_per_step;
	return large && kept &&
	       out->sends_ready - out->sends_count >= steps * m->sends_per_step + extra &&
	       OUTBOX_DELIVERIES_MAX - out->deliveries_count >= steps * m->deliveries_per_step &&
	       OUTBOX_COMPLETIONS_MAX - out->completions_count >= steps * m->completions_per_step;
}

/* Seals, transmits, sets out new envelopes. */
void shard_flush(struct shard *s);

/*
 * Makes room for a step that sends `extra` messages more than the machine's
 * bound: seals and sends what is there. False: the io has no envelopes.
 */
static inline bool
shard_room(struct shard *s, uint32_t extra)
{
	if (__builtin_expect(shard_has_room(s, 1, extra), 1))
		return true;
	shard_flush(s);
	return shard_has_room(s, 1, extra);
}

/*
 * Makes room for a step like shard_room(). Unless the shard is paced, it also frees large buffers
 * by sending their segments now: a bounded number in a burst, so as not to overrun a receiver.
 */
bool shard_room_early(struct shard *s);

/* The earliest time at which shard_run() has something to do unasked. */
uint64_t shard_deadline(const struct shard *s);

/* Is any machine still recovering from a loss of memory? */
bool shard_recovering(const struct shard *s);

/* The counter's name, for people and for telemetry. */
const char *shard_drop_name(uint32_t drop);

#endif
