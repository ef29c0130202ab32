/* SPDX-License-Identifier: Apache-2.0 */
/* See shrink.h. One thread. */
#include "shrink.h"

#include <stdlib.h>
#include <string.h>

enum {
	EVENTS_MAX = 50000000,	/* in all, so long failures get fewer tries */
	RANGES_COUNT_MIN = 24,	/* faults; a shorter schedule is left to items_shrink() */
	RANGES_SIZES = 3,	/* at least a half, a quarter and an eighth of the schedule */
	RANGES_MISSES_MAX = 64, /* in a row, for each size */
	FIRST_MISSES_MAX = 16,	/* then halving a search's schedule gives way to random ranges */
	STREAM_RANGES = 33,
};

struct shrinker {
	struct sim_config config;
	uint32_t runs_left;
	uint64_t events;
	uint32_t runs;
	struct schedule trial;
	const char *violation; /* a shorter schedule must break the same promise; empty: any */
};

static bool
fails(struct shrinker *s, const struct schedule *schedule)
{
	struct sim_report report;
	if (s->runs_left == 0)
		return false;
	s->runs_left--;
	s->runs++;
	s->config.schedule = schedule;
	sim_run(&s->config, &report);
	s->events += report.events;
	if (s->events > EVENTS_MAX)
		s->runs_left = 0;
	/* Each assertion is a promise of its own. */
	const char *end = strncmp(s->violation, "check failed", 12) == 0 ? "" : ":";
	return report.failed &&
	       strncmp(report.violation, s->violation, strcspn(s->violation, end)) == 0;
}

/* The schedule without items [first, end). */
static void
without(struct schedule *to, const struct schedule *from, uint32_t first, uint32_t end)
{
	to->count = 0;
	for (uint32_t i = 0; i < from->count; i++) {
		if (i < first || i >= end)
			schedule_add(to, &from->list[i]);
	}
}

/* Leaves out all faults of a kind. */
static void
kinds_shrink(struct shrinker *s, struct schedule *best)
{
	for (uint32_t kind = 0; kind < FAULT_KINDS_COUNT; kind++) {
		s->trial.count = 0;
		for (uint32_t i = 0; i < best->count; i++) {
			if (best->list[i].kind != kind)
				schedule_add(&s->trial, &best->list[i]);
		}
		if (s->trial.count < best->count && fails(s, &s->trial))
			schedule_copy(best, &s->trial);
	}
}

/*
 * Leaves out long ranges at random places. Any omission shifts the timing of all later steps, so a
 * deep failure survives a large one about as often as a small one, and the short run costs less.
 */
static void
ranges_shrink(struct shrinker *s, struct schedule *best)
{
	struct random r;
	random_init(&r, s->config.seed, STREAM_RANGES);
	for (uint32_t misses = 0; misses < RANGES_SIZES * RANGES_MISSES_MAX &&
				  best->count >= RANGES_COUNT_MIN && s->runs_left > 0;) {
		uint32_t least = best->count >> (1 + misses / RANGES_MISSES_MAX);
		uint32_t length = least + (uint32_t)random_below(&r, least);
		uint32_t first = (uint32_t)random_below(&r, best->count - length + 1);
		without(&s->trial, best, first, first + length);
		misses = fails(s, &s->trial) ? 0 : misses + 1;
		if (misses == 0)
			schedule_copy(best, &s->trial);
	}
}

/* Leaves out chunks, ever smaller ones, as long as it still fails, or until so many tries in a row
   have missed the failure. */
static void
items_shrink(struct shrinker *s, struct schedule *best, uint32_t misses_max)
{
	uint32_t misses = 0;
	if (best->count > 0) {
		without(&s->trial, best, 0, best->count);
		if (fails(s, &s->trial))
			schedule_copy(best, &s->trial);
	}
	for (uint32_t chunk = (best->count + 1) / 2; best->count > 0 && chunk > 0;) {
		bool any = false;
		for (uint32_t at = 0; at < best->count && s->runs_left > 0;) {
			without(&s->trial, best, at, at + chunk);
			if (fails(s, &s->trial)) {
				schedule_copy(best, &s->trial);
				any = true;
				misses = 0;
			} else if (++misses == misses_max) {
				return;
			} else {
				at += chunk;
			}
		}
		if (chunk == 1 && !any)
			break;
		chunk = chunk > 1 ? chunk / 2 : 1;
		if (s->runs_left == 0)
			break;
	}
}

/* Names the messages that were struck in place of the chances that struck them. */
static void
messages_name(struct shrinker *s, struct schedule *best)
{
	struct schedule happened;
	struct sim_report report;
	schedule_init(&happened);
	s->config.schedule = best;
	s->config.happened = &happened;
	s->runs++;
	sim_run(&s->config, &report);
	s->config.happened = NULL;
	if (happened.count > 0) {
		s->trial.count = 0;
		for (uint32_t i = 0; i < best->count; i++) {
			if (best->list[i].kind > FAULT_CORRUPT)
				schedule_add(&s->trial, &best->list[i]);
		}
		for (uint32_t i = 0; i < happened.count; i++)
			schedule_add(&s->trial, &happened.list[i]);
		if (fails(s, &s->trial))
			schedule_copy(best, &s->trial);
	}
	schedule_free(&happened);
}

/* Halves what a fault lasts, from either end. */
static void
spans_shrink(struct shrinker *s, struct schedule *best)
{
	for (uint32_t i = 0; i < best->count; i++) {
		for (uint32_t round = 0; round < 8 && s->runs_left > 0; round++) {
			struct fault f = best->list[i];
			/* That of a step says how long it lasts. */
			uint64_t start_ns = f.step != 0 ? 0 : f.start_ns;
			if (f.end_ns == FAULT_NEVER || f.end_ns - start_ns < 1000 ||
			    fault_is_message(f.kind))
				break;
			schedule_copy(&s->trial, best);
			s->trial.list[i].end_ns = start_ns + (f.end_ns - start_ns) / 2;
			if (!fails(s, &s->trial))
				break;
			schedule_copy(best, &s->trial);
		}
	}
}

/* Lets steps begin at once, and halves loads and outages. */
static void
waits_shrink(struct shrinker *s, struct schedule *best)
{
	for (uint32_t i = 0; i < best->count; i++) {
		const struct fault f = best->list[i];
		bool first = i == 0 || best->list[i - 1].step != f.step;
		schedule_copy(&s->trial, best);
		for (uint32_t j = i; j < best->count && best->list[j].step == f.step; j++) {
			s->trial.list[j].cue = CUE_TIME;
			s->trial.list[j].lag_ns = 0;
		}
		if (first && (f.cue != CUE_TIME || f.lag_ns != 0) && fails(s, &s->trial))
			schedule_copy(best, &s->trial);
		while (
		    (f.kind == FAULT_LEAPS || f.kind == FAULT_LOAD) && best->list[i].amount > 1) {
			schedule_copy(&s->trial, best);
			s->trial.list[i].amount /= 2;
			if (!fails(s, &s->trial))
				break;
			schedule_copy(best, &s->trial);
		}
	}
}

/* For a search's schedule. Shorter waits and loads can make more faults needless. */
static void
steps_shrink(struct shrinker *s, struct schedule *best)
{
	uint32_t before = 0;
	do {
		ranges_shrink(s, best);
		kinds_shrink(s, best);
		waits_shrink(s, best);
		before = best->count;
		items_shrink(s, best, UINT32_MAX);
	} while (best->count < before && s->runs_left > 0);
}

uint32_t
shrink(const struct sim_config *config, struct schedule *shortest, uint32_t runs_max)
{
	struct shrinker s = {.config = *config, .runs_left = runs_max, .violation = ""};
	struct sim_report report;
	s.config.trace = NULL;
	s.config.happened = NULL;
	schedule_init(&s.trial);
	s.config.planned = shortest;
	sim_run(&s.config, &report);
	s.violation = report.violation;
	s.config.planned = NULL;
	/* Without the fault that slows the network down, a run at full load would take minutes. */
	if (strncmp(report.violation, "progress", 8) != 0)
		s.config.load_steps_max = 2 * report.events;
	items_shrink(&s, shortest, config->search ? FIRST_MISSES_MAX : UINT32_MAX);
	if (config->search) {
		steps_shrink(&s, shortest);
	} else if (!preset_is_swarm(config->preset)) {
		messages_name(&s, shortest);
		items_shrink(&s, shortest, UINT32_MAX);
		spans_shrink(&s, shortest);
	}
	schedule_free(&s.trial);
	return s.runs;
}
