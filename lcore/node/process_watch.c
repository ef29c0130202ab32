/* SPDX-License-Identifier: Apache-2.0 */
/* See process_watch.h. */
#include "lcore/node/process_watch.h"

#include <pthread.h>
#include <rte_telemetry.h>
#include <stdatomic.h>
#include <stdio.h>

#include "config/auth.h"
#include "config/options.h"
#include "engine/api/quorum.h"
#include "engine/apps/app_file.h"
#include "lcore/node/health.h"
#include "lcore/runtime/telemetry.h"
#include "protocols/registry.h"

enum { VALUE_SIZE = 80, NAMES_SIZE = 300 };

/* ---- Words ------------------------------------------------------------------ */

/* "replica 3", "replicas 0, 1, 2". */
static const char *
names_write(replica_set set, char text[NAMES_SIZE])
{
	int size = snprintf(text, NAMES_SIZE, "replica%s", quorum_count(set) > 1 ? "s" : "");
	const char *between = " ";
	for (; set != 0 && size < NAMES_SIZE; set &= set - 1) {
		size += snprintf(
		    text + size, (size_t)(NAMES_SIZE - size), "%s%d", between, set_first(set));
		between = ", ";
	}
	return text;
}

static const char *
auth_text(uint32_t auth)
{
	const char *name = auth_name((enum auth)auth);
	return name != NULL ? name : "?";
}

/* Of one out of a file others tell a number alone: is it that of this replica's? */
static void
app_text(uint32_t value, char text[VALUE_SIZE])
{
	const struct oskr_app *own = app_file_module();
	if (value < APP_FILE)
		snprintf(text, VALUE_SIZE, "--app %s", options_app_name((enum app_kind)value));
	else if (own->name != NULL && value == app_file_identity())
		snprintf(text, VALUE_SIZE, "--app %s, version %u", own->name, own->version);
	else if (app_file_initial() != NULL)
		snprintf(text, VALUE_SIZE, "another --app, version or initial-state");
	else
		snprintf(text, VALUE_SIZE, "--app FILE.so of another name or version");
}

/* The option as one would write it. A value comes from outside, and may be anything. */
static const char *
value_write(enum enrol_value which, uint32_t value, char text[VALUE_SIZE])
{
	static const char *const numbers[ENROL_VALUES_COUNT] = {
	    [ENROL_VALUE_CHECKPOINT_INTERVAL] = "--checkpoint-interval %u",
	    [ENROL_VALUE_SLOTS] = "--slots %u",
	    [ENROL_VALUE_CLIENT_NODES] = "the public keys of %u client nodes",
	    [ENROL_VALUE_APP_MEMORY] = "--app-memory %u",
	    [ENROL_VALUE_REQUEST_SIZE] = "a --workload of operations up to %u bytes",
	    [ENROL_VALUE_REPLY_SIZE] = "a --workload of answers up to %u bytes",
	    [ENROL_VALUE_SEED] = "a --seed of mark %u",
	    [ENROL_VALUE_MTU] = "--mtu %u",
	    [ENROL_VALUE_SETTINGS] = "--set values with hash %u",
	};
	static const char *const switches[ENROL_VALUES_COUNT] = {
	    [ENROL_VALUE_TENTATIVE] = "--tentative",
	    [ENROL_VALUE_READ_ONLY] = "--read-only",
	    [ENROL_VALUE_LANES] = "--lanes",
	    [ENROL_VALUE_STABLE_LEADER] = "--stable-leader",
	    [ENROL_VALUE_LEADER_OFFSET] = "--leader-offset",
	};
	if (switches[which] != NULL) {
		snprintf(text, VALUE_SIZE, "%s %s", value != 0 ? "" : "no", switches[which]);
		return text + (value != 0);
	}
	switch (which) {
	case ENROL_VALUE_MODE:
		snprintf(text, VALUE_SIZE, "--mode %s",
		    value < registry_count() ? registry_at(value)->name : "?");
		break;
	case ENROL_VALUE_AUTH:
		snprintf(text, VALUE_SIZE, "--auth %s", auth_text(value));
		break;
	case ENROL_VALUE_REQUEST_AUTH:
		snprintf(text, VALUE_SIZE, "--request-auth %s", auth_text(value));
		break;
	case ENROL_VALUE_REPLY_AUTH:
		snprintf(text, VALUE_SIZE, "--reply-auth %s", auth_text(value));
		break;
	case ENROL_VALUE_APP:
		app_text(value, text);
		break;
	case ENROL_VALUE_BATCH:
		if (value <= UINT16_MAX)
			snprintf(text, VALUE_SIZE, "--batch %u", value);
		else
			snprintf(text, VALUE_SIZE, "--batch %u --batch-mib %u", value & UINT16_MAX,
			    (value >> 16) + 1);
		break;
	case ENROL_VALUE_STAMP_BATCH:
		snprintf(text, VALUE_SIZE, "--stamp-batch %u", value > 0 ? value : 1);
		break;
	case ENROL_VALUE_STRIPES:
		return value != 0 ? "no --data" : "--data (or an earlier release)";
	default:
		check(numbers[which] != NULL);
		snprintf(text, VALUE_SIZE, numbers[which], value);
	}
	return text;
}

/* ---- What is so ---------------------------------------------------------------- */

/*
 * Those that have lost their memory, where the rest is no quorum: nothing can be decided
 * any more, so nobody recovers either.
 */
static replica_set
lost_for_good(const struct process_watch *w, uint64_t now_ns)
{
	replica_set lost = enrol_peers_lost(w->peers, now_ns);
	uint32_t left = w->replicas_count - quorum_count(lost);
	return left < w->quorum ? lost : 0;
}

static replica_set
differing(const struct process_watch *w, uint64_t now_ns)
{
	replica_set set = 0;
	replica_set others = enrol_peers_alive(w->peers, now_ns) & ~replica_bit(w->self);
	for (; others != 0; others &= others - 1) {
		uint16_t i = set_first(others);
		if (enrol_peers_differ(w->peers, i) != ENROL_VALUES_COUNT)
			set |= replica_bit(i);
	}
	return set;
}

static replica_set
never_heard(const struct process_watch *w)
{
	replica_set set = 0;
	for (uint16_t i = 0; i < w->replicas_count; i++) {
		if (i != w->self && enrol_peers_at(w->peers, i)->heard_ns == 0)
			set |= replica_bit(i);
	}
	return set;
}

static replica_set
set_now(const struct process_watch *w, enum watch_kind kind, uint64_t now_ns)
{
	switch (kind) {
	case WATCH_LOST:
		return lost_for_good(w, now_ns);
	case WATCH_TWICE:
		return enrol_peers_twice(w->peers, now_ns);
	case WATCH_CUT:
		return enrol_peers_cut(w->peers, now_ns);
	case WATCH_DIFFER:
		return differing(w, now_ns);
	default:
		return never_heard(w);
	}
}

/* How long it has to last, before it is said. */
static uint64_t
patience_ns(const struct process_watch *w, enum watch_kind kind, replica_set set)
{
	check(w->replicas_count > 0);
	bool all = set == quorum_everybody(w->replicas_count);
	if (kind == WATCH_LOST)
		return all ? WATCH_LOOK_NS : WATCH_SOME_LOST_NS;
	return kind == WATCH_SILENT ? WATCH_SILENT_NS : WATCH_LASTS_NS;
}

/* ---- Lines ----------------------------------------------------------------------- */

static void
lost_write(const struct process_watch *w, replica_set set, char *line)
{
	char names[NAMES_SIZE];
	if (w->durable) {
		snprintf(line, WATCH_LINE_SIZE,
		    "%s have lost their data, more than the %u that the others can help at a time: "
		    "mount their volumes, restore all "
		    "directories from one stop of the whole cluster, or begin anew with empty ones "
		    "and --life %u",
		    names_write(set, names), w->faults, w->life + 1);
		return;
	}
	if (set == quorum_everybody(w->replicas_count)) {
		snprintf(line, WATCH_LINE_SIZE,
		    "all replicas have restarted in life %u without their memory: what was stored "
		    "is lost; end them, and start all replicas and clients with --life %u",
		    w->life, w->life + 1);
		return;
	}
	snprintf(line, WATCH_LINE_SIZE,
	    "%s have lost their memory, more than the %u that the others can help at a time: "
	    "nothing can be decided any more; end all, and start all replicas and clients with "
	    "--life %u, without what was stored",
	    names_write(set, names), w->faults, w->life + 1);
}

static void
twice_write(const struct process_watch *w, replica_set set, char *line)
{
	char names[NAMES_SIZE];
	if (set_has(set, w->self))
		snprintf(line, WATCH_LINE_SIZE,
		    "another process runs as this replica, with its key: end one of the two");
	else
		snprintf(line, WATCH_LINE_SIZE,
		    "two processes run as %s, with one key: end one of them",
		    names_write(set, names));
}

static void
cut_write(const struct process_watch *w, replica_set set, char *line)
{
	char names[NAMES_SIZE];
	snprintf(line, WATCH_LINE_SIZE,
	    "frames of --mtu %u do not get to %s, shorter ones do: give all nodes an --mtu that "
	    "the "
	    "network carries, as 1400, or have it carry more",
	    enrol_peers_values(w->peers)[ENROL_VALUE_MTU], names_write(set, names));
}

static void
silent_write(replica_set set, char *line)
{
	char names[NAMES_SIZE];
	snprintf(line, WATCH_LINE_SIZE,
	    "has heard nothing of %s yet: is each running and reachable, with the same cluster "
	    "file, keys and --life?",
	    names_write(set, names));
}

static uint64_t
difference_key(const struct process_watch *w, uint16_t replica)
{
	enum enrol_value which = enrol_peers_differ(w->peers, replica);
	return (uint64_t)(which + 1u) << 32 |
	       enrol_peers_at(w->peers, replica)->about.values[which];
}

/* One that has not been told: with it all that differ in the same way. */
static bool
difference_write(struct process_watch *w, replica_set set, uint64_t now_ns, char *line)
{
	char names[NAMES_SIZE], theirs[VALUE_SIZE], ours[VALUE_SIZE];
	replica_set alike = 0;
	uint64_t key = 0;
	for (replica_set left = set; left != 0; left &= left - 1) {
		uint16_t i = set_first(left);
		struct watch_difference *d = &w->differences[i];
		uint64_t its = difference_key(w, i);
		bool due = d->key != its && (d->key == 0 || now_ns - d->said_ns >= WATCH_AGAIN_NS);
		if (key == 0 && due)
			key = its;
		if (its != key || !due)
			continue;
		*d = (struct watch_difference){its, now_ns};
		alike |= replica_bit(i);
	}
	if (alike == 0)
		return false;
	enum enrol_value which = (enum enrol_value)((key >> 32) - 1);
	uint32_t own = enrol_peers_values(w->peers)[which];
	uint32_t with_us = 1;
	replica_set others = enrol_peers_alive(w->peers, now_ns) & ~replica_bit(w->self);
	for (; others != 0; others &= others - 1) {
		uint16_t i = set_first(others);
		with_us += enrol_peers_at(w->peers, i)->about.values[which] == own;
	}
	bool odd = quorum_count(alike) > with_us;
	snprintf(line, WATCH_LINE_SIZE, "%s %s %s, %s %s: %s", names_write(alike, names),
	    quorum_count(alike) > 1 ? "have" : "has", value_write(which, (uint32_t)key, theirs),
	    "this one has", value_write(which, own, ours),
	    odd ? "it takes no part until it is started as they are"
		: "all must be started alike to work together");
	return true;
}

/* More than f of them must agree, so that one is correct. */
static void
first_size_look(struct process_watch *w, replica_set set)
{
	const uint64_t own = (uint64_t)(ENROL_VALUE_APP_MEMORY + 1) << 32 |
			     enrol_peers_values(w->peers)[ENROL_VALUE_APP_MEMORY];
	for (replica_set left = set; left != 0; left &= left - 1) {
		uint64_t key = difference_key(w, set_first(left));
		uint32_t alike = 0;
		for (replica_set rest = left; rest != 0; rest &= rest - 1)
			alike += difference_key(w, set_first(rest)) == key;
		if (key >> 32 != own >> 32 || key >= own || (uint32_t)key == 0 ||
		    alike <= w->faults)
			continue;
		w->first_mib = (uint32_t)key;
		atomic_store(w->stop, true);
	}
}

bool
process_watch_line(struct process_watch *w, enum watch_kind kind, uint64_t now_ns, char *line)
{
	struct watch_state *state = &w->states[kind];
	replica_set set = set_now(w, kind, now_ns);
	if (set != state->set) {
		set_store(&state->set, set);
		state->since_ns = now_ns;
	}
	bool lasts = set != 0 && now_ns - state->since_ns >= patience_ns(w, kind, set);
	if (kind == WATCH_LOST)
		w->forgotten = lasts;
	if (kind == WATCH_DIFFER && w->stop != NULL)
		first_size_look(w, set);
	if (kind == WATCH_DIFFER)
		return lasts && difference_write(w, set, now_ns, line);
	if (!lasts || set == state->said ||
	    (state->said != 0 && now_ns - state->said_ns < WATCH_AGAIN_NS))
		return false;
	/* Who starts late is no news. */
	if (kind == WATCH_SILENT && state->said != 0)
		return false;
	state->said = set;
	state->said_ns = now_ns;
	switch (kind) {
	case WATCH_LOST:
		lost_write(w, set, line);
		break;
	case WATCH_TWICE:
		twice_write(w, set, line);
		break;
	case WATCH_CUT:
		cut_write(w, set, line);
		break;
	default:
		silent_write(set, line);
	}
	return true;
}

void
process_watch_look(struct process_watch *w, uint64_t now_ns)
{
	char line[WATCH_LINE_SIZE];
	if (now_ns < w->look_ns)
		return;
	w->look_ns = now_ns + WATCH_LOOK_NS;
	set_store(&w->alive, enrol_peers_alive(w->peers, now_ns));
	set_store(&w->lost, enrol_peers_lost(w->peers, now_ns));
	for (uint16_t i = 0; i < w->replicas_count; i++)
		__atomic_store_n(&w->health[i], enrol_peers_at(w->peers, i)->about.word.health,
		    __ATOMIC_RELAXED);
	for (uint32_t kind = 0; kind < WATCH_KINDS; kind++) {
		if (process_watch_line(w, (enum watch_kind)kind, now_ns, line))
			notes_say(w->notes, line);
	}
}

/* ---- Telemetry ------------------------------------------------------------------- */

static pthread_mutex_t watched_lock = PTHREAD_MUTEX_INITIALIZER;
static const struct process_watch *watched;

/* On DPDK's thread: reads single words. The rows that are always there come first. */
static void
others_fill(void *self, struct telemetry_rows *rows)
{
	static const char *const names[WATCH_KINDS] = {"lost", "twice", "cut", "differs", "silent"};
	(void)self;
	if (watched == NULL)
		return;
	replica_set alive = set_load(&watched->alive);
	for (uint32_t i = 0; i < watched->replicas_count; i++)
		telemetry_number(rows, set_has(alive, i), "replica_%u/heard", i);
	for (uint32_t i = 0; i < watched->replicas_count; i++) {
		uint16_t health = __atomic_load_n(&watched->health[i], __ATOMIC_RELAXED);
		if (set_has(alive, i) && health != HEALTH_UP)
			telemetry_number(rows, 1, "replica_%u/%s", i, health_name(health));
		for (uint32_t kind = 0; kind < WATCH_KINDS; kind++) {
			const replica_set *from =
			    kind == WATCH_LOST ? &watched->lost : &watched->states[kind].set;
			if (set_has(set_load(from), i))
				telemetry_number(rows, 1, "replica_%u/%s", i, names[kind]);
		}
	}
}

static int
others_answer(const char *command, const char *parameters, struct rte_tel_data *answer)
{
	(void)command;
	pthread_mutex_lock(&watched_lock);
	int result = telemetry_part_write(answer, parameters, others_fill, NULL);
	pthread_mutex_unlock(&watched_lock);
	return result;
}

int
process_watch_telemetry(const struct process_watch *w)
{
	static bool registered;
	pthread_mutex_lock(&watched_lock);
	watched = w;
	pthread_mutex_unlock(&watched_lock);
	if (registered || w == NULL)
		return 0;
	registered = true;
	return rte_telemetry_register_cmd("/oskr/others", others_answer,
	    "Of each replica: whether it is heard, and what is wrong with it.");
}
