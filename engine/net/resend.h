/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Congestion control for long messages that one replica sends to one other, as repair does.
 * Protocols resend dozens of batches at once, and again on a timer. On a slow and lossy link each
 * would be overwritten in the segmenter before its first NACK arrives, and none would complete.
 *
 * A NACK for an overwritten message marks its sender as congested. Messages to a congested peer
 * then take one of a few places, and keep their buffers until its NACKs stop. Without a place a
 * message is dropped, as a full queue would drop it, and the protocol sends it again later. So the
 * first messages of a burst get through, and nothing changes on a link that loses nothing.
 *
 * Pure. A zeroed struct is ready for use. Owned by one segmenter.
 */
#ifndef OSKR_ENGINE_RESEND_H
#define OSKR_ENGINE_RESEND_H

#include "engine/net/segment.h"

enum {
	RESEND_SEGMENTS_MIN = 64, /* shorter messages mostly arrive without a NACK */
	RESEND_PLACES = 4,	  /* for all peers; the other buffers stay available to steps */
	RESEND_RECORDS = 256,	  /* several bursts, which may all leave within one round trip */
};

#define RESEND_CONGESTED_NS 1000000000ull /* after the peer's last NACK */
#define RESEND_QUIET_NS	    32000000ull	  /* twice the longest pause between a peer's NACKs */
#define RESEND_DELAY_NS_MAX 200000000ull  /* by then a receiver has given the message up */

/* A message that was sent in full. */
struct resend_record {
	uint64_t id;
	uint64_t sent_ns;
	uint32_t peer;
	bool nacked;
};

struct resend_peer {
	uint64_t congested_until_ns;
	uint64_t delay_ns; /* from a message's last segment to its first NACK; a decaying maximum */
};

struct resend {
	uint64_t round_trip_ns; /* the longest to a peer; 0: a local network */
	uint32_t record_next;
	struct resend_record records[RESEND_RECORDS];
	struct resend_peer peers[SEGMENT_REPLICAS_MAX];
};

static inline bool
resend_is_congested(const struct resend *r, uint32_t peer, uint64_t now_ns)
{
	return now_ns < r->peers[peer].congested_until_ns;
}

/* How long after one NACK the next may still come. */
static inline uint64_t
resend_quiet_ns(const struct resend *r)
{
	return RESEND_QUIET_NS + r->round_trip_ns * 3 / 2;
}

/* How long after a message's last segment its first NACK may still come. */
static inline uint64_t
resend_hold_ns(const struct resend *r, uint32_t peer)
{
	return r->peers[peer].delay_ns + resend_quiet_ns(r);
}

static inline void
resend_record(struct resend *r, struct resend_record record)
{
	r->records[r->record_next] = record;
	r->record_next = (r->record_next + 1) % RESEND_RECORDS;
}

/* Takes any NACK; one without the secret id of a message to its sender changes nothing. */
static inline void
resend_nack(struct resend *r, const struct message_header *nack, bool overwritten, uint64_t now_ns)
{
	for (uint32_t i = 0; i < RESEND_RECORDS && nack->seq != 0; i++) {
		struct resend_record *record = &r->records[i];
		if (record->id != nack->seq || record->peer != nack->sender)
			continue;
		struct resend_peer *p = &r->peers[record->peer];
		if (!record->nacked) {
			uint64_t delay_ns = now_ns - record->sent_ns;
			uint64_t decayed_ns = p->delay_ns - p->delay_ns / 4;
			delay_ns = delay_ns < RESEND_DELAY_NS_MAX ? delay_ns : RESEND_DELAY_NS_MAX;
			p->delay_ns = delay_ns > decayed_ns ? delay_ns : decayed_ns;
		}
		record->nacked = true;
		if (overwritten || now_ns < p->congested_until_ns)
			p->congested_until_ns = now_ns + RESEND_CONGESTED_NS + 4 * r->round_trip_ns;
		return;
	}
}

#endif
