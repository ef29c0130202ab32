/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on the time that keys have. The executor's core. */
#include <stdckdint.h>
#include <stdio.h>

#include "engine/state/agreed_time.h"
#include "engine/store/mail/store_mail.h"
#include "engine/store/store_call.h"
#include "engine/store/store_commands.h"

/* False: the moment is beyond what 63 bits of milliseconds can say. */
static bool
moment(const struct store_call *c, int64_t number, const struct store_time *time, int64_t *ms)
{
	int64_t base = time->absolute ? 0 : (int64_t)c->store->now_ms;
	return !ckd_mul(ms, number, time->seconds ? 1000 : 1) && !ckd_add(ms, *ms, base);
}

static void
time_error(struct store_call *c)
{
	char text[80];
	char name[24];
	store_command_name(c, name, sizeof(name));
	(void)snprintf(text, sizeof(text), "-ERR invalid expire time in '%s' command\r\n", name);
	answer_text(&c->answer, text);
}

bool
store_deadline(struct store_call *c, const struct command_argument *argument,
    const struct store_time *time, uint64_t *deadline_ms)
{
	int64_t number;
	int64_t ms;
	if (!store_integer_of(c, argument, &number))
		return false;
	if (number <= 0 || !moment(c, number, time, &ms)) {
		time_error(c);
		return false;
	}
	*deadline_ms = (uint64_t)ms;
	return true;
}

enum conditions {
	CONDITION_NX = 1 << 0,
	CONDITION_XX = 1 << 1,
	CONDITION_GT = 1 << 2,
	CONDITION_LT = 1 << 3,
};

static bool
conditions_read(struct store_call *c, uint32_t *conditions)
{
	static const char words_known[][3] = {"NX", "XX", "GT", "LT"};
	struct store_words words = store_words_from(c, 2);
	*conditions = 0;
	while (words.left > 0) {
		struct command_argument word = store_word(&words);
		uint32_t i = 0;
		while (i < 4 && !store_is(&word, words_known[i]))
			i++;
		if (i == 4) {
			char text[80];
			(void)snprintf(text, sizeof(text), "-ERR Unsupported option %.*s",
			    word.size < 40 ? (int)word.size : 40, (const char *)word.bytes);
			/* Whatever the word has in it, an error is one line. */
			for (char *at = text; (at = strpbrk(at, "\r\n")) != NULL;)
				*at = ' ';
			answer_text(&c->answer, text);
			answer_text(&c->answer, "\r\n");
			return false;
		}
		*conditions |= 1u << i;
	}
	if ((*conditions & CONDITION_NX) && *conditions != CONDITION_NX) {
		answer_text(&c->answer, "-ERR NX and XX, GT or LT options at the same time are "
					"not compatible\r\n");
		return false;
	}
	if ((*conditions & CONDITION_GT) && (*conditions & CONDITION_LT)) {
		answer_text(
		    &c->answer, "-ERR GT and LT options at the same time are not compatible\r\n");
		return false;
	}
	return true;
}

/* A key without a deadline has an infinite one. */
static bool
conditions_hold(uint32_t conditions, uint64_t now, int64_t then)
{
	if ((conditions & CONDITION_NX) && now != 0)
		return false;
	if ((conditions & CONDITION_XX) && now == 0)
		return false;
	if ((conditions & CONDITION_GT) && (now == 0 || then <= (int64_t)now))
		return false;
	return !(conditions & CONDITION_LT) || now == 0 || then < (int64_t)now;
}

void
store_expire(struct store_call *c)
{
	struct store_time time = {
	    .seconds = c->id == COMMAND_EXPIRE || c->id == COMMAND_EXPIREAT,
	    .absolute = c->id == COMMAND_EXPIREAT || c->id == COMMAND_PEXPIREAT,
	};
	uint32_t conditions;
	int64_t number;
	int64_t then;
	if (!conditions_read(c, &conditions) || !store_integer_of(c, &c->arguments[1], &number))
		return;
	if (!moment(c, number, &time, &then)) {
		time_error(c);
		return;
	}
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (place.record == 0 ||
	    !conditions_hold(conditions, kv_store_deadline(c->store, &place), then)) {
		answer_integer(&c->answer, 0);
		return;
	}
	if (then <= (int64_t)c->store->now_ms) {
		store_delete(c, &place);
	} else if (!kv_store_expire(c->store, &place, (uint64_t)then)) {
		store_space_error(c);
		return;
	}
	if (place.record != 0)
		store_notify(c, "g expire", &place);
	answer_integer(&c->answer, 1);
}

void
store_ttl(struct store_call *c)
{
	bool seconds = c->id == COMMAND_TTL || c->id == COMMAND_EXPIRETIME;
	bool absolute = c->id == COMMAND_EXPIRETIME || c->id == COMMAND_PEXPIRETIME;
	struct kv_place place = store_find(c, &c->arguments[0]);
	if (place.record == 0) {
		answer_integer(&c->answer, -2);
		return;
	}
	uint64_t deadline = kv_store_deadline(c->store, &place);
	if (deadline == 0) {
		answer_integer(&c->answer, -1);
		return;
	}
	uint64_t ms = absolute ? deadline : deadline - c->store->now_ms;
	answer_integer(&c->answer, (int64_t)(seconds ? (ms + 500) / 1000 : ms));
}

void
store_persist(struct store_call *c)
{
	struct kv_place place = store_claim(c, &c->arguments[0]);
	bool expires = place.record != 0 && kv_store_deadline(c->store, &place) != 0;
	if (expires) {
		(void)kv_store_expire(c->store, &place, 0); /* takes no space */
		store_notify(c, "g persist", &place);
	}
	answer_integer(&c->answer, expires ? 1 : 0);
}

void
store_time(struct store_call *c)
{
	char text[24];
	uint64_t now = c->store->now_us;
	answer_text(&c->answer, "*2\r\n");
	int size = snprintf(text, sizeof(text), "%llu", (unsigned long long)(now / 1000000));
	answer_bulk(&c->answer, (const uint8_t *)text, (uint32_t)size);
	size = snprintf(text, sizeof(text), "%llu", (unsigned long long)(now % 1000000));
	answer_bulk(&c->answer, (const uint8_t *)text, (uint32_t)size);
}

/* Sets the agreed time back to the replicas' clocks, and answers by how many milliseconds. */
void
store_resettime(struct store_call *c)
{
	struct kv_store *store = c->store;
	/* Keys that have expired would come back with an earlier time. */
	while (kv_database_expired(store) < KV_DATABASES) {
		if (c->work <= 0) {
			answer_text(&c->answer, "-TRYAGAIN expired keys are still being removed: "
						"repeat the command\r\n");
			return;
		}
		store_reclaim(c);
	}
	uint64_t time_us = store->time == NULL ? 0 : agreed_time_reset(store->time);
	if (time_us == 0) {
		answer_text(&c->answer, "-ERR the request was ordered without a clock reading\r\n");
		return;
	}
	answer_integer(&c->answer, (int64_t)(store->now_ms - time_us / 1000));
	store->now_us = time_us;
	store->now_ms = time_us / 1000;
	(void)mailbox_expire(c); /* their leases begin anew */
}
