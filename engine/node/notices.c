/* SPDX-License-Identifier: Apache-2.0 */
/* See notices.h. */
#include "engine/node/notices.h"

static const uint64_t MS_NS = 1000000;
static const uint64_t GAP_NS_MIN = 10000000;
static const uint64_t GAP_NS_MAX = 1000000000;

static void
notice_write(struct shard *shard, uint8_t proof, const struct app_notice *notice)
{
	struct send *send = outbox_send_client(&shard->outbox, notice->slot);
	const struct letter letter = {
	    .type = MESSAGE_NOTICE,
	    .proof = proof,
	    .instance = notice->slot,
	    .view = notice->id,
	    .seq = notice->number,
	};
	(void)outbox_write(&shard->outbox, send, &shard->stamp, &letter);
	send->flags = SEND_FREE;
}

void
notices_send(struct notices *n, const struct app *app, const void *self, struct shard *shard)
{
	struct app_notice list[APP_NOTICES_MAX];
	uint32_t count = app->notices(self, list);
	uint64_t now_ns = shard->now_ns;
	n->due_ns = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct notices_timer *t = &n->timers[i];
		if (i >= n->count || t->notice.id != list[i].id ||
		    t->notice.number != list[i].number)
			*t = (struct notices_timer){
			    list[i], now_ns + list[i].delay_ms * MS_NS, GAP_NS_MIN};
		if (list[i].number == 0 || list[i].slot >= shard->slots_count)
			continue;
		/* One that finds no envelope is lost, as in the network. */
		if (t->due_ns <= now_ns) {
			if (shard_room(shard, 1))
				notice_write(shard, n->proof, &list[i]);
			t->due_ns = now_ns + t->gap_ns;
			t->gap_ns = 2 * t->gap_ns < GAP_NS_MAX ? 2 * t->gap_ns : GAP_NS_MAX;
		}
		n->due_ns = notices_deadline(n, t->due_ns);
	}
	n->count = count;
}

void
notices_listen(struct notices_heard *heard, const struct protocol_config *config)
{
	*heard = (struct notices_heard){
	    .id = heard->id,
	    .replicas_count = config->replicas_count,
	    .quorum = (uint16_t)(config->byzantine ? quorum_weak(config->faults) : 1),
	    .slot = config->slot_first,
	    .proof = config->reply_proof,
	};
}

enum verdict
notices_screen(const struct notices_heard *heard, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	uint8_t proof = h->proof > PROOF_MERKLE ? (uint8_t)PROOF_MERKLE : h->proof;
	if (m->body_size != 0 || h->sender >= heard->replicas_count || h->instance != heard->slot ||
	    proof != heard->proof)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, 0);
	return VERDICT_STEP;
}

void
notices_take(struct notices_heard *heard, const struct message_header *header)
{
	check(header->sender < LIMIT_REPLICAS);
	if (header->view != heard->id || header->seq <= heard->numbers[header->sender])
		return;
	heard->numbers[header->sender] = header->seq;
	heard->number_max = header->seq > heard->number_max ? header->seq : heard->number_max;
}

bool
notices_call(const struct notices_heard *heard, uint64_t done)
{
	uint32_t count = 0;
	if (heard->number_max <= done)
		return false;
	for (uint32_t i = 0; i < heard->replicas_count; i++)
		count += heard->numbers[i] > done;
	return count >= heard->quorum;
}

void
notices_clear(struct notices_heard *heard)
{
	heard->number_max = 0;
	memset(heard->numbers, 0, heard->replicas_count * sizeof(heard->numbers[0]));
}
