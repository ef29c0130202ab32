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

#include "engine/base/systime.h"
#include "lcore/host/data_epoch.h"
#include "lcore/node/health.h"
#include "lcore/store/command/console.h"
#include "lcore/store/command/survey.h"
#include "lcore/store/member/member.h"

enum finding { FINDING_READY = 0, FINDING_DEGRADED = 1, FINDING_NO_QUORUM = 3 };

enum { AGAIN_NS = 200000000, CELL_SIZE = 64, MISMATCHES_MAX = 256, FOLLOW_MS_MAX = 1000 };

static const char *const findings[] = {
    [FINDING_READY] = "ready", [FINDING_DEGRADED] = "degraded", [FINDING_NO_QUORUM] = "no-quorum"};

struct inquiry {
	struct bundle bundle;
	struct notary notary;
	struct chain_head head; /* the last epoch that is known */
	struct configuration_options options;
	struct program_state program;
	json_t *terms; /* of that epoch */
	/* Of one round: */
	json_t *mismatches;
	json_t *warnings;	 /* what needs a person, but does not affect the exit status */
	uint32_t versions_count; /* mismatches of the release, as in a rolling upgrade */
	const json_t *reference; /* the first answer from this cluster */
	uint32_t reference_id;
	uint32_t voters_count; /* replicas that are ready */
	uint32_t ready_count;  /* members whose front ends are ready too */
	bool settled;	       /* nothing is left to wait for */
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
options_compare(struct inquiry *q, uint32_t id, const json_t *theirs)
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
			    printable("member %u has %.32s %.32s, this bundle has %.32s", id, name,
				their, our));
	}
	json_decref(both);
}

static void
answer_compare(struct inquiry *q, uint32_t id, const json_t *answer)
{
	const json_t *terms = json_object_get(answer, "bundle");
	if (q->reference == NULL) {
		q->reference = answer;
		q->reference_id = id;
	}
	const char *version = text_at(answer, "version", "?");
	const char *first_version = text_at(q->reference, "version", "?");
	json_int_t first_life = number_at(json_object_get(q->reference, "bundle"), "life");
	if (strcmp(version, first_version) != 0) {
		q->versions_count++;
		json_array_append_new(
		    q->mismatches, printable("member %u has version %.32s, member %u has %.32s", id,
				       version, q->reference_id, first_version));
	}
	if (number_at(terms, "life") != first_life)
		json_array_append_new(
		    q->mismatches, printable("member %u has --life %lld, member %u has %lld", id,
				       number_at(terms, "life"), q->reference_id, first_life));
	options_compare(q, id, json_object_get(terms, "options"));
}

static uint64_t
epoch_of(const json_t *answer)
{
	return (uint64_t)number_at(json_object_get(answer, "epoch"), "number");
}

/* Why the answer is not that member's; or NULL. */
static const char *
answer_refusal(const struct inquiry *q, uint32_t index, const json_t *answer)
{
	const json_t *terms = json_object_get(answer, "bundle");
	const json_t *replica = json_array_get(json_object_get(answer, "replicas"), 0);
	if (terms == NULL)
		return "another program has its TCP port";
	if (epoch_of(answer) != q->head.configuration.epoch)
		return epoch_of(answer) < q->head.configuration.epoch
			   ? "it is still in an earlier epoch"
			   : "it runs an epoch that no member proves: open port + 100 for TCP";
	if (number_at(terms, "cluster") != number_at(q->terms, "cluster"))
		return "it runs the bundle of another cluster";
	return replica != NULL && number_at(replica, "index") != index
		   ? "it runs the bundle of another member"
		   : NULL;
}

static const char *
size_text(json_int_t bytes, char text[CELL_SIZE])
{
	double mib = (double)bytes / (1 << 20);
	(void)snprintf(
	    text, CELL_SIZE, mib < 1024 ? "%.0f MiB" : "%.1f GiB", mib < 1024 ? mib : mib / 1024);
	return text;
}

static void
expiry_warn(struct inquiry *q, uint32_t id, const json_t *tls)
{
	struct tm date;
	char text[2 * CELL_SIZE];
	if (strcmp(text_at(tls, "state", ""), "expiring") == 0 &&
	    gmtime_r(&(time_t){number_at(tls, "expiry")}, &date) != NULL &&
	    strftime(text, sizeof(text), "%F %R UTC", &date) > 0)
		json_array_append_new(q->warnings,
		    printable("member %u: a TLS certificate expires on %s: renew it", id, text));
}

static void
leftovers_warn(struct inquiry *q, uint32_t id, const json_t *disk)
{
	char size[CELL_SIZE];
	if (number_at(disk, "kept_copies") > 0)
		json_array_append_new(q->warnings,
		    printable("member %u has %s of former data in kept-*: delete that, after `oskr "
			      "diff` if a disk was restored from an image",
			id, size_text(number_at(disk, "kept_bytes"), size)));
	if (number_at(disk, "rollback_files") > 0)
		json_array_append_new(q->warnings,
		    printable("member %u has dropped writes in rollback-*.resp: delete that, after "
			      "a review if a disk was restored from an image",
			id));
}

static void
memory_warn(struct inquiry *q, uint32_t id, const json_t *store)
{
	char size[CELL_SIZE];
	json_int_t safe = number_at(store, "capacity_safe_bytes");
	/* An older release does not say. */
	if (safe > 0 && number_at(store, "capacity_bytes") > safe)
		json_array_append_new(q->warnings,
		    printable(
			"member %u has memory for a store of only %s under heavy writes: give "
			"it more memory, or keep the data below that",
			id, size_text(safe, size)));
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
	uint32_t id = q->head.configuration.members[index].id;
	if (json_object_get(answer->status, "bundle") != NULL &&
	    epoch_of(answer->status) < q->head.configuration.epoch)
		state = "behind";
	const char *reason = text_at(status, "reason", failure != NULL ? failure : "");
	if (status != NULL) {
		answer_compare(q, id, status);
		state = ready ? "ready" : reason;
	}
	/* Such a member stays in its epoch. */
	if (strcmp(state, "behind") == 0 &&
	    json_is_true(json_object_get(answer->status, "diverged")))
		state = reason = text_at(answer->status, "reason", reason);
	if (ready && strcmp(text_at(json_object_get(replica, "disk"), "state", ""), "full") == 0) {
		ready = false;
		state = reason =
		    "disk_full: it takes reads and deletes: delete keys or free disk space";
	}
	const json_t *tls = json_object_get(status, "tls");
	if (ready && strcmp(text_at(tls, "state", ""), "expired") == 0) {
		ready = false;
		state = reason =
		    "tls_expired: Redis clients cannot connect: renew its certificates";
	}
	q->ready_count += ready;
	q->voters_count += json_is_true(json_object_get(replica, "ready")) &&
			   json_is_true(json_object_get(status, "live"));
	command_address(&q->program.file.replicas[index], address);
	/* A reason begins with the state's name. */
	json_t *member = json_pack("{si sI ss sb so so}", "index", (int)index, "id", (json_int_t)id,
	    "address", address, "ready", ready, "state",
	    printable("%.*s", (int)RTE_MIN(strcspn(state, ":"), (size_t)COMMAND_NAME_SIZE), state),
	    "reason", printable("%.320s", reason));
	fields_copy(member, status, KEYS("version"));
	fields_copy(member, replica, KEYS("role", "view", "position", "lag"));
	json_object_set_new(member, "tls", part_copy(tls, KEYS("state", "expiry")));
	json_object_set_new(member, "store",
	    part_copy(json_object_get(replica, "store"),
		KEYS("used_bytes", "capacity_bytes", "capacity_max_bytes", "capacity_safe_bytes")));
	json_object_set_new(member, "disk",
	    part_copy(json_object_get(replica, "disk"),
		KEYS("state", "used_bytes", "free_bytes", "kept_copies", "kept_bytes",
		    "rollback_files")));
	expiry_warn(q, id, tls);
	memory_warn(q, id, json_object_get(replica, "store"));
	leftovers_warn(q, id, json_object_get(replica, "disk"));
	return member;
}

/*
 * Replicas that have left the others' view alone. A leader of an older release does not bring
 * them back, so nobody waits for that. They vote again as soon as the others need them, and change
 * views too.
 */
static uint32_t
alone_count(const struct options *o, const json_t *members, const struct survey_answer *answers)
{
	json_int_t view = -1;
	uint32_t count = 0;
	for (uint32_t i = 0; i < o->replicas; i++) {
		const json_t *member = json_array_get(members, i);
		if (json_is_true(json_object_get(member, "ready")))
			view = RTE_MAX(view, number_at(member, "view"));
	}
	for (uint32_t i = 0; i < o->replicas && !options_mode_honest(o->mode); i++) {
		const json_t *member = json_array_get(members, i);
		const json_t *status = answers[i].status;
		const json_t *replica = json_array_get(json_object_get(status, "replicas"), 0);
		const json_t *client = json_array_get(json_object_get(status, "clients"), 0);
		count += strcmp(text_at(member, "state", ""), health_name(HEALTH_NO_LEADER)) == 0 &&
			 number_at(member, "view") > view &&
			 number_at(replica, "peers_voting") >= health_quorum(o) &&
			 !json_is_false(json_object_get(client, "ready"));
	}
	return count;
}

static json_t *
report_make(struct inquiry *q, uint64_t timeout_ms, enum finding *finding)
{
	const struct options *o = &q->program.options;
	struct survey_answer answers[LIMIT_REPLICAS];
	json_t *members = json_array();
	q->mismatches = json_array();
	q->warnings = json_array();
	q->reference = NULL;
	q->voters_count = q->ready_count = q->versions_count = 0;
	survey_take(&q->program.file, timeout_ms, answers);
	for (uint32_t i = 0; i < o->replicas; i++)
		json_array_append_new(members, member_make(q, i, &answers[i]));
	uint32_t alone = q->ready_count >= health_quorum(o) ? alone_count(o, members, answers) : 0;
	q->settled = q->ready_count + alone == o->replicas &&
		     json_array_size(q->mismatches) == q->versions_count;
	for (uint32_t i = 0; i < q->program.file.replicas_count; i++)
		json_decref(answers[i].status);
	*finding = q->voters_count >= health_quorum(o) ? FINDING_DEGRADED : FINDING_NO_QUORUM;
	if (q->ready_count == o->replicas && json_array_size(q->mismatches) == 0)
		*finding = FINDING_READY;
	return json_pack("{ss sI sI ss si si si si so so so}", "state", findings[*finding], "epoch",
	    (json_int_t)q->head.configuration.epoch, "features",
	    (json_int_t)q->head.configuration.features, "mode", o->mode->name, "faults",
	    (int)o->faults, "quorum", (int)health_quorum(o), "ready", (int)q->ready_count, "alone",
	    (int)alone, "members", members, "mismatches", q->mismatches, "warnings", q->warnings);
}

/* ---- The table -------------------------------------------------------------------------- */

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
	(void)printf("%-2lld %-*s  %-11s  %-8s  %4s  %-15s  %-19s  %s\n", number_at(member, "id"),
	    width, text_at(member, "address", ""), text_at(member, "state", ""),
	    text_at(member, "role", "-"), lag, fill, space, text_at(member, "version", "-"));
}

/* Leaves out the replica's number, which need not be the member's. */
static void
reason_print(const json_t *member)
{
	char place[CELL_SIZE];
	const char *reason = text_at(member, "reason", "");
	(void)snprintf(place, sizeof(place), "replica %lld: ", number_at(member, "index"));
	const char *at = strstr(reason, place);
	(void)printf("member %lld: %.*s%s\n", number_at(member, "id"),
	    at != NULL ? (int)(at - reason) : 0, reason, at != NULL ? at + strlen(place) : reason);
}

static void
table_print(const json_t *report)
{
	const json_t *members = json_object_get(report, "members");
	const json_t *item;
	size_t i;
	bool answered = false;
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
		answered |= strcmp(text_at(item, "state", ""), "unreachable") != 0;
	}
	json_array_foreach(members, i, item)
	{
		if (!json_is_true(json_object_get(item, "ready")))
			reason_print(item);
	}
	json_array_foreach(json_object_get(report, "mismatches"), i, item)
	{
		(void)printf("mismatch: %s\n", json_string_value(item));
	}
	json_array_foreach(json_object_get(report, "warnings"), i, item)
	{
		(void)printf("warning: %s\n", json_string_value(item));
	}
	if (number_at(report, "alone") > 0)
		(void)printf("a replica that has left its view alone votes again when needed\n");
	if (!answered)
		(void)printf(
		    "if all these members have been replaced, copy admin/chain into the bundle\n");
	(void)printf("epoch %lld, feature version %lld\n", number_at(report, "epoch"),
	    number_at(report, "features"));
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
	/* The administrator's has the longest chain. */
	for (uint32_t i = 0; i < 2 && result == -ENOENT; i++) {
		(void)snprintf(inner, sizeof(inner), "%s/%s", folder, i == 0 ? "admin" : "clients");
		result = bundle_load(b, inner, &cause);
		if (result != -ENOENT)
			*error = cause;
	}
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

static int
terms_update(struct inquiry *q)
{
	const struct configuration *c = &q->head.configuration;
	if (draft_resolve(&q->program, c) != 0)
		return PROGRAM_BAD_START;
	check(configuration_options_get(c, &q->options));
	q->bundle.options = q->options.list;
	json_decref(q->terms);
	q->terms = command_terms(&q->bundle, &q->program, configuration_number(c));
	return 0;
}

static int
inquiry_open(struct inquiry *q, const struct verb_line *line)
{
	static struct chain chain;
	char folder[BUNDLE_PATH_SIZE];
	if (bundle_find(&q->bundle, line) != 0)
		return PROGRAM_BAD_START;
	if (notary_open(&q->notary) != 0)
		return command_fail("the system gives no random bytes");
	(void)snprintf(folder, sizeof(folder), "%.*s",
	    (int)(strrchr(q->bundle.cluster, '/') - q->bundle.cluster), q->bundle.cluster);
	if (folder_chain_read(&chain, &q->notary, folder) != 0)
		return PROGRAM_BAD_START;
	q->head = chain.head;
	ssize_t size =
	    data_file_read(folder, MEMBER_LATEST_CHAIN, chain.bytes, sizeof(chain.bytes));
	(void)chain_head_follow(&q->head, &q->notary, chain.bytes, size > 0 ? (size_t)size : 0);
	return terms_update(q);
}

/* Anything but a ready cluster may mean that its epoch has ended. NULL: it has said why not. */
static json_t *
report_take(struct inquiry *q, uint64_t timeout_ms, enum finding *finding)
{
	json_t *report = report_make(q, timeout_ms, finding);
	if (*finding == FINDING_READY ||
	    !console_follow(&q->head, &q->notary, RTE_MIN(timeout_ms, (uint64_t)FOLLOW_MS_MAX)))
		return report;
	json_decref(report);
	return terms_update(q) == 0 ? report_make(q, timeout_ms, finding) : NULL;
}

json_t *
command_report(const struct verb_line *line, const struct bundle **bundle)
{
	static struct inquiry inquiry;
	enum finding finding;
	if (inquiry_open(&inquiry, line) != 0)
		return NULL;
	json_t *report = report_take(&inquiry, line->numbers[VERB_TIMEOUT], &finding);
	json_decref(inquiry.terms);
	notary_close(&inquiry.notary);
	*bundle = &inquiry.bundle;
	return report;
}

int
command_status(const struct verb_line *line)
{
	static struct inquiry inquiry;
	struct inquiry *q = &inquiry;
	if (inquiry_open(q, line) != 0)
		return PROGRAM_BAD_START;
	uint64_t until_ms = systime_ms(CLOCK_MONOTONIC) + line->numbers[VERB_WAIT];
	enum finding finding;
	json_t *report = report_take(q, line->numbers[VERB_TIMEOUT], &finding);
	while (report != NULL && !q->settled && systime_ms(CLOCK_MONOTONIC) < until_ms) {
		json_decref(report);
		nanosleep(&(struct timespec){.tv_nsec = AGAIN_NS}, NULL);
		report = report_take(q, line->numbers[VERB_TIMEOUT], &finding);
	}
	if (report == NULL)
		return PROGRAM_BAD_START;
	if (line->texts[VERB_JSON] == NULL)
		table_print(report);
	else if (json_dumpf(report, stdout, JSON_INDENT(1)) == 0)
		(void)putchar('\n');
	json_decref(report);
	json_decref(q->terms);
	notary_close(&q->notary);
	return q->settled && line->numbers[VERB_WAIT] > 0 ? FINDING_READY : (int)finding;
}
