/* SPDX-License-Identifier: Apache-2.0 */
/* COMMAND_WAIT (mail.h): runs a blocking command for a waiter. The executor's core. */
#include "engine/store/mail/store_mail.h"

/* False, with an error as the answer: it is not queued. */
static bool
waiter_queue(struct store_call *c, const struct store_wanted *wanted)
{
	const struct store_wait *wait = c->wait;
	struct store_words keys = wanted->keys;
	if (c->store->header->mail.waits.count + keys.left >= KV_WAITS_MAX) {
		static_assert(KV_WAITS_MAX == 131072, "the error names it");
		store_limit_error(c, "-ERR blocked clients and their keys exceed 131072\r\n");
		return false;
	}
	uint32_t waiter = kv_waits_add(c->store, wait->box, wait->head.waiter);
	bool queued = waiter != 0;
	for (uint32_t i = 0; queued && keys.left > 0; i++) {
		struct command_argument key = store_word(&keys);
		struct kv_queue queue = {store_find(c, &key).hash, wanted->type, wanted->group};
		queued = kv_waits_join(c->store, waiter, &queue, wait->head.ticket, i);
		c->work -= STORE_WORK_WRITE;
	}
	if (!queued && waiter != 0)
		kv_waits_remove(c->store, waiter, false);
	if (!queued)
		store_space_error(c);
	return queued;
}

uint8_t *
wait_block(struct store_call *c, const struct store_wanted *wanted)
{
	struct store_wait *wait = c->wait;
	if (wait == NULL) {
		answer_null(&c->answer);
		return NULL;
	}
	uint32_t begin = c->answer.size;
	uint32_t size = (uint32_t)sizeof(wait->head) + wait->rest.size;
	answer_number(&c->answer, '=', size);
	uint8_t *at = answer_take(&c->answer, size);
	answer_text(&c->answer, "\r\n");
	if (c->answer.full)
		return NULL;
	if (wait->waiter != 0) {
		kv_waits_sleep(c->store, wait->waiter);
	} else if (wait->box != 0) {
		uint32_t end = c->answer.size;
		if (!waiter_queue(c, wanted)) {
			memmove(
			    c->answer.bytes + begin, c->answer.bytes + end, c->answer.size - end);
			c->answer.size -= end - begin;
			return NULL;
		}
	}
	wait->blocked = true;
	wait->head.queued = wait->box != 0;
	wait->head.timeout_ms = wanted->timeout_ms;
	memcpy(at, &wait->head, sizeof(wait->head));
	memcpy(at + sizeof(wait->head), wait->rest.bytes, wait->rest.size);
	return at + sizeof(wait->head);
}

void
store_wait(struct store_call *c)
{
	struct store_words last = store_words_from(c, c->count - 1);
	struct command_argument word = store_word(&last);
	struct store_wait wait = {0};
	if (word.size >= sizeof(wait.head))
		memcpy(&wait.head, word.bytes, sizeof(wait.head));
	if (wait.head.command >= COMMANDS_COUNT ||
	    (commands[wait.head.command].flags & COMMAND_BLOCKS) == 0) {
		store_syntax_error(c);
		return;
	}
	wait.rest = (struct command_argument){
	    word.bytes + sizeof(wait.head), word.size - (uint32_t)sizeof(wait.head)};
	wait.again = wait.head.ticket != 0;
	if (!wait.again)
		wait.head.ticket = kv_mail_serial(c->store);
	wait.box = kv_mail_find(c->store, wait.head.mailbox);
	if (wait.box != 0)
		kv_mail_heard(c->store, wait.box);
	mailbox_expire(c);
	if (wait.box != 0)
		wait.waiter = kv_waits_find(c->store, wait.box, wait.head.waiter);
	c->wait = &wait;
	store_command_run(
	    c, (enum command_id)wait.head.command, (struct store_words){c->words.at, c->count - 1});
	c->wait = NULL;
	if (wait.waiter != 0 && !wait.blocked && !c->answer.full && c->limit == KV_OK)
		kv_waits_remove(c->store, wait.waiter, true);
}
