/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where a step writes what it wants done: messages to send, batches to execute,
 * operations completed. Envelopes are transmit buffers that the engine has set
 * out before the burst, so writing a message is writing the packet. The engine
 * calls step() only when the bounds that the protocol declared fit, so nothing
 * here can fail. Owned by one shard, on one core.
 */
#ifndef OSKR_ENGINE_OUTBOX_H
#define OSKR_ENGINE_OUTBOX_H

#include <string.h>

#include "engine/api/message.h"
#include "engine/base/check.h"

enum {
	OUTBOX_SENDS_MAX = 256,
	OUTBOX_LARGE_MAX = 17, /* one reply for each lane of AVX-512's SHA-256, and a step's own */
	OUTBOX_DELIVERIES_MAX = 64,
	OUTBOX_COMPLETIONS_MAX = 128,
	OUTBOX_NOTES_MAX = 16,
	OUTBOX_KEEPS_MIN = 8,	 /* messages for the journal that a burst may have, about */
	ENVELOPE_SIZE_MIN = 512, /* every envelope holds a message of this many bytes */
};

/* Numbers of journal records; 0 is none. */
enum { OUTBOX_FIRST_RECORD = 1 };
struct keep_progress {
	uint64_t awaited; /* what a message that is sent now waits for */
	uint64_t durable;
};

/* What seal() does beside what the header's kind of proof asks for. */
enum send_flags {
	SEND_SEALED = 1 << 0,	   /* nothing: the message is another's, or an old one of ours */
	SEND_DIGEST = 1 << 1,	   /* the body's digest is written even where there is no proof */
	SEND_DIGEST_ONLY = 1 << 2, /* the same, and then the body is cut off: its digest stands
				      for it */
	SEND_CHAINED = 1 << 3,	   /* first, the digest of the send before becomes the first 32
				      bytes of the body: whose own digest then covers both */
	SEND_FREE = 1 << 4,	   /* a question: it binds nobody, and so waits for no disk */
	SEND_SYNCED = 1 << 5,	   /* to oneself alone: it comes back when all that the journal has
				      been given is on disk */
	SEND_BATCH = 1 << 6,	   /* the body ends with a batch, perhaps outlined (outline.h) */
};

/* Those that ask for the body's digest. */
#define SEND_DIGESTS (SEND_DIGEST | SEND_DIGEST_ONLY | SEND_CHAINED)

/* One message on its way out. */
struct send {
	replica_set to; /* bit i: replica i; the own bit loops back; 0: to `client` */
	union {
		uint16_t client;   /* slot, when to == 0 */
		uint16_t batch_at; /* with SEND_BATCH: the offset in the body */
	};
	uint8_t large;	   /* 0, or 1 + the index of the large buffer that holds the message */
	uint8_t flags;	   /* enum send_flags */
	uint32_t capacity; /* bytes at header */
	struct message_header *header; /* what is sent: write here */
	void *owner;		       /* the envelope: an mbuf, or a test's buffer */
};

enum delivery_kind {
	DELIVERY_BATCH,	   /* execute the batch; EVENT_EXECUTED brings the results */
	DELIVERY_RECALL,   /* bring the cached reply of (client, timestamp) again, or say that there
			      is none */
	DELIVERY_READ,	   /* execute a read-only operation on the present state */
	DELIVERY_STABLE,   /* the checkpoint at seq is stable: older history may go */
	DELIVERY_ROLLBACK, /* undo what was executed after seq; EVENT_STATE follows */
	DELIVERY_TRANSFER, /* fetch the state of checkpoint (seq, digest); EVENT_STATE follows */
	/* Persistent transfers only (engine/state/transfer.h). `client` is a replica. */
	DELIVERY_HOLD,	   /* keep the checkpoint at seq for it, instead of the last one; 0: none */
	DELIVERY_OFFER,	   /* it holds the proven checkpoint (seq, digest) for this replica */
	DELIVERY_FRONTIER, /* sibling instances must deliver up to seq, as after a batch there */
};

/* Work for the executor, in the order given; batches in the order of `seq`. */
struct delivery {
	enum delivery_kind kind;
	uint16_t instance;  /* set by the shard: the machine that delivers */
	uint16_t client;    /* RECALL, READ, HOLD, OFFER */
	bool checkpoint;    /* BATCH: take the state's digest right after it */
	bool mark;	    /* BATCH: a later ROLLBACK may name its seq */
	bool filler;	    /* BATCH: empty, and sibling instances need not follow it */
	bool supersedes;    /* TRANSFER: states fetched earlier, at seq or above, are abandoned */
	bool diverged;	    /* TRANSFER: see outbox_diverged() */
	bool at_least;	    /* TRANSFER: a sibling's transfer to a later state goes on instead */
	bool forward;	    /* TRANSFER: the newest checkpoint here stands in for any older one */
	bool reached;	    /* accepted(): the running replica has checked where this log leads */
	uint64_t timestamp; /* RECALL, READ */
	uint64_t seq;	    /* BATCH: instance-local, gapless, from 1; STABLE, ROLLBACK, TRANSFER */
	const uint8_t *batch;  /* BATCH: batch_size bytes in the log, aligned to 8, kept until
				  its EVENT_EXECUTED with `last` set has been stepped, or until
				  the EVENT_STATE after a ROLLBACK or TRANSFER; READ: the
				  operation, valid until the burst ends */
	const uint64_t *valid; /* BATCH: bit i: request i is authentic; NULL: all are */
	uint32_t batch_size;   /* bytes; 0 is the empty batch */
	uint32_t before; /* BATCH: it has a request for each of so many slots before seq, too, and
			    one for seq. Only where there is one instance */
	union {
		uint8_t digest[32]; /* TRANSFER: what the checkpoint's state must have */
		/* BATCH with `checkpoint`: NULL, or bookmark_size() bytes, kept like `batch`. */
		const void *bookmark;
	};
};

/* A client's operation has its answer. */
struct completion {
	uint16_t slot;
	bool lost;	     /* it was executed, but nobody has the result any more */
	uint32_t size;	     /* bytes of the result */
	uint64_t timestamp;  /* the operation's */
	const uint8_t *data; /* valid until the burst ends */
};

/* What a note means to programs. They never read its text. */
enum note_kind {
	NOTE_PLAIN,
	NOTE_RECOVERED, /* the instance votes again after a restart */
};

/*
 * Something rare that people want to know of: a line in the log, with the time
 * and the replica before it. `text` is static and takes up to three %lu.
 */
struct note {
	const char *text;
	uint64_t values[3];
	enum note_kind kind;
	uint16_t instance; /* NOTE_RECOVERED */
};

struct outbox {
	struct send sends[OUTBOX_SENDS_MAX];
	struct delivery deliveries[OUTBOX_DELIVERIES_MAX];
	struct completion completions[OUTBOX_COMPLETIONS_MAX];
	struct note notes[OUTBOX_NOTES_MAX];
	struct send large[OUTBOX_LARGE_MAX]; /* buffers for messages above an envelope */
	uint32_t sends_count;
	uint32_t sends_ready; /* envelopes set out */
	uint32_t deliveries_count;
	uint32_t completions_count;
	uint32_t notes_count;
	uint32_t large_count;
	uint32_t large_ready;
	bool urgent; /* others wait for what was written: it goes out before anything is executed */
	/* The replica's journal (engine/disk/durable.h); NULL: there is none. */
	uint32_t (*keep)(
	    void *keeper, const struct message_header *header, const uint8_t *rest, bool awaited);
	struct keep_progress (*progress)(const void *keeper); /* optional beside `keep` */
	void *keeper;
	uint32_t keeps_ready; /* messages that it takes now, however large */
};

/*
 * After a state was fetched: is its snapshot on disk? Until then nothing binding leaves, but
 * records are written. A power cut would replay them over the old state, where they may have no
 * room.
 */
static inline bool
outbox_state_is_saved(const struct outbox *out)
{
	return out->progress == NULL || out->progress(out->keeper).durable != 0;
}

/* The next envelope, to the replicas in mask `to` (not 0). */
static inline struct send *
outbox_send(struct outbox *out, replica_set to)
{
	check(out->sends_count < out->sends_ready);
	struct send *s = &out->sends[out->sends_count++];
	s->to = to;
	s->client = 0;
	s->large = 0;
	s->flags = 0;
	return s;
}

static inline struct send *
outbox_send_client(struct outbox *out, uint16_t slot)
{
	struct send *s = outbox_send(out, 0);
	s->client = slot;
	return s;
}

/*
 * Makes room for a message of `size` bytes: the envelope itself where it holds
 * that many, else a large buffer, whose message travels in segments.
 */
static inline void
outbox_grow(struct outbox *out, struct send *s, uint32_t size)
{
	if (size <= s->capacity)
		return;
	check(out->large_count < out->large_ready);
	const struct send *large = &out->large[out->large_count++];
	check(size <= large->capacity);
	s->large = large->large;
	s->header = large->header;
	s->capacity = large->capacity;
}

static inline struct delivery *
outbox_deliver(struct outbox *out)
{
	check(out->deliveries_count < OUTBOX_DELIVERIES_MAX);
	struct delivery *d = &out->deliveries[out->deliveries_count++];
	*d = (struct delivery){.kind = DELIVERY_BATCH};
	return d;
}

/* After a TRANSFER: its cause is that the same committed history has led to another state here. */
static inline void
outbox_diverged(struct outbox *out)
{
	if (out->deliveries_count > 0)
		out->deliveries[out->deliveries_count - 1].diverged = true;
}

static inline struct completion *
outbox_complete(struct outbox *out)
{
	check(out->completions_count < OUTBOX_COMPLETIONS_MAX);
	return &out->completions[out->completions_count++];
}

/* One that finds no place is lost: notes are for people. */
static inline void
outbox_note(struct outbox *out, const char *text, uint64_t a, uint64_t b, uint64_t c)
{
	if (out->notes_count == OUTBOX_NOTES_MAX)
		return;
	out->notes[out->notes_count++] = (struct note){.text = text, .values = {a, b, c}};
}

/*
 * Reports that this instance votes again. Operators wait for the words "has recovered", so the text
 * should contain them. In a full outbox it replaces a plain note.
 */
static inline void
outbox_recovered(
    struct outbox *out, uint16_t instance, const char *text, uint64_t a, uint64_t b, uint64_t c)
{
	uint32_t index = 0;
	if (out->notes_count < OUTBOX_NOTES_MAX)
		index = out->notes_count++;
	else
		while (index < OUTBOX_NOTES_MAX - 1 && out->notes[index].kind != NOTE_PLAIN)
			index++;
	out->notes[index] = (struct note){text, {a, b, c}, NOTE_RECOVERED, instance};
}

/*
 * Gives the journal a message that this replica stands by from now on: header->size bytes, of
 * which those behind the header lie at `rest`. Copied at once. What is written in this step and
 * later leaves when it is on disk. Does nothing without a journal.
 */
static inline void
outbox_keep(struct outbox *out, const struct message_header *header, const uint8_t *rest)
{
	if (__builtin_expect(out->keep == NULL, 1))
		return;
	check(out->keeps_ready > 0);
	out->keeps_ready = out->keep(out->keeper, header, rest, true);
}

/*
 * The same, for what binds nobody and saves work after a crash: nothing that is sent waits for it.
 * It is on disk before anything that is kept later.
 */
static inline void
outbox_keep_lazily(struct outbox *out, const struct message_header *header, const uint8_t *rest)
{
	if (__builtin_expect(out->keep == NULL, 1))
		return;
	check(out->keeps_ready > 0);
	out->keeps_ready = out->keep(out->keeper, header, rest, false);
}

/* Is the journal nearly full? The engine may then hold back all input, while timers still fire. */
static inline bool
outbox_journal_is_behind(const struct outbox *out)
{
	return out->keep != NULL && out->keeps_ready < OUTBOX_KEEPS_MIN;
}

/* Names all that outbox_keep() has been given so far. */
static inline uint64_t
outbox_awaited(const struct outbox *out)
{
	return out->progress != NULL ? out->progress(out->keeper).awaited : 0;
}

/*
 * The sends from index `first` on rest only on an earlier outbox_awaited(). If that is on disk,
 * they do not wait for the records of later batches.
 */
static inline void
outbox_rest_on(struct outbox *out, uint32_t first, uint64_t awaited)
{
	if (out->progress == NULL || out->progress(out->keeper).durable < awaited || awaited == 0)
		return;
	for (uint32_t i = first; i < out->sends_count; i++)
		out->sends[i].flags |= SEND_FREE;
}

/* What is the same in every message of one sender. */
struct stamp {
	uint32_t cluster;
	uint16_t sender;
	uint16_t replicas_count;
	uint8_t protocol;
};

/* What differs from message to message. */
struct letter {
	uint8_t type;
	uint8_t proof;	    /* PROOF_MERKLE: the engine sets the depth when it seals */
	uint16_t instance;  /* in what goes to a client: its slot */
	uint32_t body_size; /* bytes */
	uint64_t view;
	uint64_t seq;
};

/*
 * Writes the header into an envelope (grown where needed) and returns where
 * the body goes: body_size bytes, all of which the caller must write. The
 * digest of a message without body is zero until the caller sets it.
 */
static inline uint8_t *
outbox_write(
    struct outbox *out, struct send *s, const struct stamp *stamp, const struct letter *letter)
{
	uint8_t kind =
	    letter->proof == PROOF_MERKLE ? PROOF_MERKLE + MERKLE_DEPTH_MAX : letter->proof;
	uint32_t proof = proof_size(kind, stamp->replicas_count);
	uint32_t size = (uint32_t)sizeof(struct message_header) + letter->body_size + proof;
	outbox_grow(out, s, size);
	*s->header = (struct message_header){
	    .size = size,
	    .cluster = stamp->cluster,
	    .instance = letter->instance,
	    .sender = stamp->sender,
	    .protocol = stamp->protocol,
	    .type = letter->type,
	    .proof = letter->proof,
	    .version = MESSAGE_VERSION,
	    .view = letter->view,
	    .seq = letter->seq,
	};
	return (uint8_t *)(s->header + 1);
}

/*
 * Puts a whole message of somebody (or an old one of ours) into an envelope as
 * it is: its proof stays that of its sender. The bytes must be aligned to 8.
 */
static inline void
outbox_relay(struct outbox *out, struct send *s, const struct message_header *message)
{
	outbox_grow(out, s, message->size);
	memcpy(s->header, message, message->size);
	s->flags = SEND_SEALED;
}

#endif
