/* SPDX-License-Identifier: Apache-2.0 */
/* See notes.h. One lcore. */
#include "lcore/runtime/notes.h"

#include <rte_log.h>
#include <stdio.h>

#include "lcore/runtime/trace.h"

enum { TEXT_SIZE = 256 };

int
notes_log_type(void)
{
	return rte_log_register_type_and_pick_level("oskr.view", RTE_LOG_NOTICE);
}

void
notes_init(struct notes *n, const struct notes_config *config)
{
	*n = (struct notes){.config = *config};
}

bool
notes_allow(struct notes *n, uint64_t now_ns)
{
	if (now_ns - n->second_ns >= CLOCK_NS_PER_S) {
		n->second_ns = now_ns;
		n->second_count = 0;
	}
	if (n->second_count == NOTES_PER_SECOND_MAX) {
		n->left_out++;
		return false;
	}
	n->second_count++;
	n->written++;
	return true;
}

static struct notes_kind *
kind_of(struct notes *n, const char *text)
{
	struct notes_kind *oldest = &n->kinds[0];
	for (uint32_t i = 0; i < NOTES_KINDS_MAX; i++) {
		if (n->kinds[i].text == text)
			return &n->kinds[i];
		if (n->kinds[i].since_ns < oldest->since_ns)
			oldest = &n->kinds[i];
	}
	*oldest = (struct notes_kind){.text = text};
	return oldest;
}

bool
notes_allow_like(struct notes *n, const struct note *note, uint64_t now_ns, uint32_t *hidden)
{
	struct notes_kind *kind = kind_of(n, note->text);
	if (kind->count == 0 ||
	    now_ns - kind->since_ns >= NOTES_LIKE_S * (uint64_t)CLOCK_NS_PER_S) {
		kind->since_ns = now_ns;
		kind->count = 0;
	}
	/* Somebody may wait for each of these. */
	if (kind->count == NOTES_LIKE_MAX && note->kind != NOTE_RECOVERED) {
		kind->hidden++;
		n->left_out++;
		return false;
	}
	kind->count += kind->count < NOTES_LIKE_MAX;
	*hidden = kind->hidden;
	kind->hidden = 0;
	return true;
}

void
notes_say(struct notes *n, const char *text)
{
	uint64_t now_ns = clock_ns(n->config.clock, rte_rdtsc());
	uint64_t begin_ns = __atomic_load_n(n->config.begin_ns, __ATOMIC_RELAXED);
	if (!notes_allow(n, now_ns))
		return;
	double ms = begin_ns == 0 || now_ns < begin_ns ? 0 : (double)(now_ns - begin_ns) / 1e6;
	rte_log(RTE_LOG_NOTICE, (uint32_t)n->config.log_type, "oskr: %.3f ms  %s %u: %s\n", ms,
	    n->config.who, n->config.number, text);
}

void
notes_write(struct notes *n, const struct note *note)
{
	char text[TEXT_SIZE];
	trace_note(n->config.who, n->config.number, note);
	uint32_t hidden;
	if (!notes_allow_like(n, note, clock_ns(n->config.clock, rte_rdtsc()), &hidden))
		return;
	int size = snprintf(
	    text, sizeof(text), note->text, note->values[0], note->values[1], note->values[2]);
	if (hidden > 0 && size > 0 && size < TEXT_SIZE)
		snprintf(
		    text + size, sizeof(text) - (size_t)size, " (and %u more like it)", hidden);
	notes_say(n, text);
}
