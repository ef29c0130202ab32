/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr status: makes one report from the members' answers, and prints it as a table or as JSON.
 * Only numbers and printable ASCII pass from an answer into the report.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "crypto/process_keys.h"
#include "lcore/command/command.h"
#include "lcore/command/survey.h"
#include "lcore/node/health.h"

enum finding { FINDING_READY = 0, FINDING_DEGRADED = 1, FINDING_NO_QUORUM = 3 };

enum { AGAIN_NS = 200000000, CELL_SIZE = 64, MISMATCHES_MAX = 256 };

static const char *const findings[] = {
    [FINDING_READY] = "ready", [FINDING_DEGRADED] = "degraded", [FINDING_NO_QUORUM] = "no-quorum"};

struct inquiry {
	struct bundle bundle;
	struct command_node node;
	struct program_state program;
	struct process_keys keys;
	json_t *terms; /* of the bundle at hand */
	/* Of one round: */
	json_t *mismatches;
	const json_t *reference; /* the first answer from this cluster */
	uint32_t reference_index;
	uint32_t voters_count; /* replicas that are ready */
	uint32_t ready_count;  /* members whose front ends are ready too */
};

/* ---- The report ------------------------------------------------------------------------- */

static json_t *printable(const char *format, ...) __attribute__((format(printf, 1, 2)));

static json_t *
printable(const char *format, ...)
{
	struct config_error line;
	char text[sizeof(line.text)];
	va_list arguments;
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	config_error_set(&line, 0, "%s", text);
	return json_string(line.text);
}

static const char *
text_at(const json_t *object, const char *key, const char *otherwise)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text != NULL ? text : otherwise;
}

static json_int_t
number_at(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

/* Copies the fields `keys`; one that is neither text nor a whole number becomes null. */
static void
fields_copy(json_t *to, const json_t *from, const char *const *keys)
{
	for (; *keys != NULL; keys++) {
		const json_t *value = json_object_get(from, *keys);
		json_t *copy = json_null();
		if (json_is_string(value))
			copy = printable("%.32s", json_string_value(value));
		else if (json_is_integer(value))
			copy = json_integer(json_integer_value(value));
		json_object_set_new(to, *keys, copy);
	}
}

#define KEYS(...) ((const char *const[]){__VA_ARGS__, NULL})

static json_t *
part_copy(const json_t *from, const char *const *keys)
{
	if (!json_is_object(from))
		return json_null();
	json_t *part = json_object();
	fields_copy(part, from, keys);
	return part;
}

static void
options_compare(struct inquiry *q, uint32_t index, const json_t *theirs)
{
	const json_t *ours = json_object_get(q->terms, "options");
	json_t *both = json_deep_copy(ours);
	const char *name;
	const json_t *value;
	json_object_update_missing(both, (json_t *)theirs);
	json_object_foreach(both, name, value)
	{
		const char *their = text_at(theirs, name, "unset");
		const char *our = text_at(ours, name, "unset");
		if (strcmp(their, our) != 0 && json_array_size(q->mismatches) < MISMATCHES_MAX)
			json_array_append_new(q->mismatches,
			    printable("member %u has %.32s %.32s, this bundle has %.32s", index,
				name, their, our));
	}
	json_decref(both);
}

static void
answer_compare(struct inquiry *q, uint32_t index, const json_t *answer)
{
	const json_t *terms = json_object_get(answer, "bundle");
	if (q->reference == NULL) {
		q->reference = answer;
		q->reference_index = index;
	}
	const char *version = text_at(answer, "version", "?");
	const char *first_version = text_at(q->reference, "version", "?");
	json_int_t first_life = number_at(json_object_get(q->reference, "bundle"), "life");
	if (strcmp(version, first_version) != 0)
		json_array_append_new(
		    q->mismatches, printable("member %u has version %.32s, member %u has %.32s",
				       index, version, q->reference_index, first_version));
	if (number_at(terms, "life") != first_life)
		json_array_append_new(
		    q->mismatches, printable("member %u has --life %lld, member %u has %lld", index,
				       number_at(terms, "life"), q->reference_index, first_life));
	options_compare(q, index, json_object_get(terms, "options"));
}

/* Why the answer is not that member's; or NULL. */
static const char *
answer_refusal(const struct inquiry *q, uint32_t index, const json_t *answer)
{
	const json_t *terms = json_object_get(answer, "bundle");
	const json_t *replica = json_array_get(json_object_get(answer, "replicas"), 0);
	if (terms == NULL)
		return "another program has its TCP port";
	if (number_at(terms, "cluster") != number_at(q->terms, "cluster"))
		return "it runs the bundle of another cluster";
	return replica != NULL && number_at(replica, "index") != index
		   ? "it runs the bundle of another member"
		   : NULL;
}

static json_t *
member_make(struct inquiry *q, uint32_t index, const struct survey_answer *answer)
{
	char address[COMMAND_ADDRESS_SIZE];
	const char *failure =
	    answer->status != NULL ? answer_refusal(q, index, answer->status) : answer->failure;
	const json_t *status = failure == NULL ? answer->status : NULL;
	const json_t *replica = json_array_get(json_object_get(status, "replicas"), 0);
	bool ready = replica != NULL && json_is_true(json_object_get(status, "ready"));
	const char *state = answer->status != NULL ? "foreign" : "unreachable";
	const char *reason = text_at(status, "reason", failure != NULL ? failure : "");
	if (status != NULL) {
		answer_compare(q, index, status);
		state = ready ? "ready" : reason;
	}
	q->ready_count += ready;
	q->voters_count += json_is_true(json_object_get(replica, "ready")) &&
			   json_is_true(json_object_get(status, "live"));
	command_address(&q->program.file.replicas[index], address);
	/* A reason begins with the state's name. */
	json_t *member = json_pack("{si ss sb so so}", "index", (int)index, "address", address,
	    "ready", ready, "state",
	    printable("%.*s", (int)RTE_MIN(strcspn(state, ":"), (size_t)COMMAND_NAME_SIZE), state),
	    "reason", printable("%.320s", reason));
	fields_copy(member, status, KEYS("version"));
	fields_copy(member, replica, KEYS("role", "view", "position", "lag"));
	json_object_set_new(member, "store",
	    part_copy(json_object_get(replica, "store"), KEYS("used_bytes", "capacity_bytes")));
	json_object_set_new(member, "disk",
	    part_copy(json_object_get(replica, "disk"), KEYS("state", "used_bytes", "free_bytes")));
	return member;
}

static json_t *
report_make(struct inquiry *q, uint64_t timeout_ms, enum finding *finding)
{
	const struct options *o = &q->program.options;
	struct survey_answer answers[LIMIT_REPLICAS];
	json_t *members = json_array();
	q->mismatches = json_array();
	q->reference = NULL;
	q->voters_count = q->ready_count = 0;
	survey_take(&q->program.file, timeout_ms, answers);
	for (uint32_t i = 0; i < o->replicas; i++)
		json_array_append_new(members, member_make(q, i, &answers[i]));
	for (uint32_t i = 0; i < q->program.file.replicas_count; i++)
		json_decref(answers[i].status);
	*finding = q->voters_count >= health_quorum(o) ? FINDING_DEGRADED : FINDING_NO_QUORUM;
	if (q->ready_count == o->replicas && json_array_size(q->mismatches) == 0)
		*finding = FINDING_READY;
	return json_pack("{ss ss si si si so so}", "state", findings[*finding], "mode",
	    o->mode->name, "faults", (int)o->faults, "quorum", (int)health_quorum(o), "ready",
	    (int)q->ready_count, "members", members, "mismatches", q->mismatches);
}

/* ---- The table -------------------------------------------------------------------------- */

static const char *
size_text(json_int_t bytes, char text[CELL_SIZE])
{
	double mib = (double)bytes / (1 << 20);
	(void)snprintf(
	    text, CELL_SIZE, mib < 1024 ? "%.0f MiB" : "%.1f GiB", mib < 1024 ? mib : mib / 1024);
	return text;
}

static void
row_print(const json_t *member, int width)
{
	const json_t *store = json_object_get(member, "store");
	const json_t *disk = json_object_get(member, "disk");
	json_int_t capacity = number_at(store, "capacity_bytes");
	char size[CELL_SIZE];
	char lag[CELL_SIZE] = "-";
	char fill[2 * CELL_SIZE] = "-";
	char space[2 * CELL_SIZE] = "-";
	if (json_is_integer(json_object_get(member, "lag")))
		(void)snprintf(lag, sizeof(lag), "%lld", number_at(member, "lag"));
	if (capacity > 0)
		(void)snprintf(fill, sizeof(fill), "%.0f%% of %s",
		    100 * (double)number_at(store, "used_bytes") / (double)capacity,
		    size_text(capacity, size));
	if (json_is_object(disk))
		(void)snprintf(space, sizeof(space), "%s, %s free", text_at(disk, "state", "?"),
		    size_text(number_at(disk, "free_bytes"), size));
	(void)printf("%-2lld %-*s  %-11s  %-8s  %4s  %-15s  %-19s  %s\n",
	    number_at(member, "index"), width, text_at(member, "address", ""),
	    text_at(member, "state", ""), text_at(member, "role", "-"), lag, fill, space,
	    text_at(member, "version", "-"));
}

static void
table_print(const json_t *report)
{
	const json_t *members = json_object_get(report, "members");
	const json_t *item;
	size_t i;
	int width = (int)strlen("MEMBER");
	json_array_foreach(members, i, item)
	{
		width = RTE_MAX(width, (int)strlen(text_at(item, "address", "")));
	}
	(void)printf("#  %-*s  %-11s  %-8s  %4s  %-15s  %-19s  VERSION\n", width, "MEMBER", "STATE",
	    "ROLE", "LAG", "FILL", "DISK");
	json_array_foreach(members, i, item)
	{
		row_print(item, width);
	}
	json_array_foreach(members, i, item)
	{
		if (!json_is_true(json_object_get(item, "ready")))
			(void)printf("member %zu: %s\n", i, text_at(item, "reason", ""));
	}
	json_array_foreach(json_object_get(report, "mismatches"), i, item)
	{
		(void)printf("mismatch: %s\n", json_string_value(item));
	}
	(void)printf("%s: %lld of %zu members are ready, and %s needs %lld\n",
	    text_at(report, "state", ""), number_at(report, "ready"), json_array_size(members),
	    text_at(report, "mode", ""), number_at(report, "quorum"));
}

/* ---- The command ------------------------------------------------------------------------ */

/* `folder` is a bundle, or the directory that `oskr init` wrote. */
static int
bundle_try(struct bundle *b, const char *folder, struct config_error *error)
{
	char inner[BUNDLE_PATH_SIZE];
	struct config_error cause;
	int result = bundle_load(b, folder, error);
	if (result != -ENOENT)
		return result;
	(void)snprintf(inner, sizeof(inner), "%s/clients", folder);
	result = bundle_load(b, inner, &cause);
	if (result != -ENOENT)
		*error = cause;
	return result;
}

static int
bundle_find(struct bundle *b, const struct verb_line *line)
{
	static const char *const places[] = {".", "bundles", "/etc/oskr/bundle"};
	const char *named = line->operands_count > 0 ? line->operands[0] : getenv("OSKR_BUNDLE");
	struct config_error error;
	if (line->operands_count > 1)
		return command_fail("give one bundle at most: it names all members");
	if (named != NULL && named[0] != '\0')
		return bundle_try(b, named, &error) == 0 ? 0 : command_fail("%s", error.text);
	for (size_t i = 0; i < RTE_DIM(places); i++) {
		int result = bundle_try(b, places[i], &error);
		if (result != -ENOENT)
			return result == 0 ? 0 : command_fail("%s", error.text);
	}
	return command_fail("found no bundle here or in /etc/oskr/bundle: name one, as in: oskr "
			    "status bundles/clients");
}

static uint64_t
now_ms(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

int
command_status(const struct verb_line *line)
{
	static struct inquiry inquiry;
	struct inquiry *q = &inquiry;
	const struct options *o = &q->program.options;
	char error[KEYS_ERROR_SIZE];
	q->node.program = PROGRAM_REPLICA;
	if (bundle_find(&q->bundle, line) != 0 ||
	    !command_resolve(&q->program, &q->node, &q->bundle))
		return PROGRAM_BAD_START;
	q->keys.replicas_count = (uint16_t)o->replicas;
	if (!process_keys_replicas(&q->keys, o->cluster, error))
		return command_fail("%.*s; copy the bundle again", (int)strcspn(error, ";"), error);
	q->terms = command_terms(
	    &q->bundle, &q->program, process_keys_cluster(&q->keys, &q->program.file, o->life));
	uint64_t until_ms = now_ms() + line->numbers[VERB_WAIT];
	enum finding finding;
	json_t *report = report_make(q, line->numbers[VERB_TIMEOUT], &finding);
	while (finding != FINDING_READY && now_ms() < until_ms) {
		json_decref(report);
		nanosleep(&(struct timespec){.tv_nsec = AGAIN_NS}, NULL);
		report = report_make(q, line->numbers[VERB_TIMEOUT], &finding);
	}
	if (line->texts[VERB_JSON] == NULL)
		table_print(report);
	else if (json_dumpf(report, stdout, JSON_INDENT(1)) == 0)
		(void)putchar('\n');
	json_decref(report);
	json_decref(q->terms);
	return (int)finding;
}
