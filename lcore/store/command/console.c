/* SPDX-License-Identifier: Apache-2.0 */
/* See console.h. */
#include "lcore/store/command/console.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/systime.h"
#include "engine/store/peer/chain_follower.h"

enum { MS_NS = 1000 * 1000, ROUND_MS = 50, PROGRESS_NS = 1000 * MS_NS };

static_assert((int)STATEMENT_BULLETIN_SIZE_MAX <= (int)PEER_STATEMENT_SIZE_MAX, "a bulletin fits");

static const char NOTE[] = "unfinished-";

static struct peer_statement received;
static uint8_t record[CHAIN_LINK_SIZE_MAX]; /* of a note */

static uint64_t
now_ns(void)
{
	return systime_ns(CLOCK_MONOTONIC) + 1;
}

static void
member_send(
    struct peer_service *s, const struct configuration_member *m, const void *bytes, size_t size)
{
	const struct peer_address to = peer_address_of(m);
	/* If the queue is full, the next round repeats it. */
	(void)peer_service_send(s, &to, bytes, (uint32_t)size);
}

/* Into `received`. False: none has come by then. */
static bool
reply_await(struct peer_service *s, uint64_t until_ns)
{
	for (uint64_t now = now_ns(); now < until_ns; now = now_ns()) {
		if (peer_service_receive(s, &received))
			return true;
		peer_service_step(s, (int)((until_ns - now) / MS_NS) + 1);
	}
	return false;
}

bool
console_follow(struct chain_head *head, const struct notary *notary, uint64_t timeout_ms)
{
	const struct configuration *c = &head->configuration;
	char error[PEER_ERROR_SIZE];
	struct peer_service *s =
	    peer_service_open(&(struct peer_service_config){.statements = true}, error);
	uint64_t first = c->epoch;
	for (bool moved = s != NULL; moved;) {
		uint64_t until_ns = now_ns() + timeout_ms * MS_NS;
		chain_follower_ask(s, head);
		moved = false;
		/* Only replies from this epoch count: late ones to an earlier request may come,
		 * too. */
		for (uint32_t heard = 0;
		     !moved && heard < configuration_quorum(c) && reply_await(s, until_ns);) {
			struct statement_reader r = {received.bytes, received.size};
			struct statement_greeting greeting;
			struct statement link;
			moved = chain_head_follow(head, notary, received.bytes, received.size);
			heard += statement_greeting(&r, &greeting) && greeting.epoch == c->epoch &&
				 !(statement_next(&r, &link) && link.kind == STATEMENT_LINK);
		}
	}
	peer_service_close(s);
	return c->epoch != first;
}

/* ---- For jobs --------------------------------------------------------------------------- */

static void
key_path(const struct console *c, char path[BUNDLE_PATH_SIZE])
{
	(void)snprintf(path, BUNDLE_PATH_SIZE, "%.3000s.pem", c->note);
}

const struct key_pair *
console_key(struct console *c)
{
	char path[BUNDLE_PATH_SIZE];
	char error[KEYS_ERROR_SIZE] = "the system gives no random bytes";
	key_path(c, path);
	if (!c->has_key)
		c->has_key = (access(path, F_OK) == 0 ? keys_load_secret(path, &c->key, error)
						      : keys_generate(&c->key)) == 0;
	if (!c->has_key)
		(void)command_fail("%s", error);
	return c->has_key ? &c->key : NULL;
}

uint32_t
console_member(const struct console *c, const char *word)
{
	struct configuration_member m = {0};
	uint64_t id;
	bool numeric = text_parse_count(text_of(word), UINT32_MAX, &id) == 0;
	if (!numeric && draft_address(&m, word) != 0)
		return CONFIGURATION_NOBODY;
	uint32_t index = numeric ? configuration_index(console_head(c), (uint32_t)id)
				 : draft_member_at(console_head(c), &m);
	if (index == CONFIGURATION_NOBODY)
		(void)command_fail(
		    "'%.100s' is not a member in epoch %lu: give an id or an address "
		    "from `oskr member list`",
		    word, console_head(c)->epoch);
	return index;
}

uint32_t
console_seat(struct console *c)
{
	for (uint32_t seat = 0; seat < LIMIT_CLIENT_NODES; seat++) {
		if (configuration_seat_vacant(console_head(c), seat) &&
		    configuration_seat_vacant(&c->next, seat)) {
			c->next.seats_count = RTE_MAX(c->next.seats_count, seat + 1);
			return seat;
		}
	}
	(void)command_fail("all %d client keys are in use, those of members included: revoke one "
			   "with `oskr client revoke`",
	    LIMIT_CLIENT_NODES);
	return CONFIGURATION_NOBODY;
}

/* ---- The administrator's bundle --------------------------------------------------------- */

static int
folder_find(struct console *c)
{
	static const char *const places[] = {"bundles/admin", "admin", "."};
	const char *named = c->line->texts[VERB_ADMIN];
	char path[BUNDLE_PATH_SIZE];
	named = named != NULL ? named : getenv("OSKR_ADMIN");
	named = named != NULL && named[0] != '\0' ? named : NULL;
	for (size_t i = 0; named == NULL && i < RTE_DIM(places); i++) {
		(void)snprintf(path, sizeof(path), "%s/" FOLDER_ADMINISTRATOR_KEY, places[i]);
		named = access(path, F_OK) == 0 ? places[i] : NULL;
	}
	if (named == NULL)
		return command_fail("found no bundle `admin` here: name it, as in --admin "
				    "bundles/admin, or set OSKR_ADMIN");
	size_t size = strlen(named);
	if (size >= sizeof(c->folder))
		return command_fail("the bundle's path is too long: give a shorter one");
	while (size > 1 && named[size - 1] == '/')
		size--;
	memcpy(c->folder, named, size);
	const char *slash = strrchr(c->folder, '/');
	const char *last = slash != NULL ? slash + 1 : c->folder;
	if (strcmp(last, ".") == 0 || strcmp(last, "..") == 0)
		(void)snprintf(c->beside, sizeof(c->beside), "%s/../", c->folder);
	else
		memcpy(c->beside, c->folder, (size_t)(last - c->folder));
	return folder_chain_read(&c->admin.chain, &c->notary, c->folder);
}

/* The lock lasts until the process ends. */
static int
folder_lock(const struct console *c)
{
	int folder = open(c->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (folder < 0 || access(c->folder, W_OK) != 0)
		return command_fail("%.300s: %s; a change needs to write to this bundle", c->folder,
		    strerror(errno));
	if (flock(folder, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
		return command_fail(
		    "another command is using %.300s: let it finish, or interrupt it", c->folder);
	return 0;
}

/* After a rotation, the head's key is the one that was noted; it then replaces the retired one. */
static int
administrator_load(struct console *c)
{
	const uint8_t *wanted = console_head(c)->administrator;
	char own[BUNDLE_PATH_SIZE];
	char path[BUNDLE_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	char ignored[KEYS_ERROR_SIZE];
	(void)snprintf(own, sizeof(own), "%s/" FOLDER_ADMINISTRATOR_KEY, c->folder);
	int status = keys_load_secret(own, &c->administrator, error);
	if (status == 0 && memcmp(c->administrator.public33, wanted, CRYPTO_PUBLIC_SIZE) == 0)
		return 0;
	DIR *folder = opendir(c->folder);
	bool found = false;
	for (struct dirent *e; !found && folder != NULL && (e = readdir(folder)) != NULL;) {
		(void)snprintf(path, sizeof(path), "%s/%s", c->folder, e->d_name);
		found = strstr(e->d_name, ".pem") != NULL &&
			keys_load_secret(path, &c->administrator, ignored) == 0 &&
			memcmp(c->administrator.public33, wanted, CRYPTO_PUBLIC_SIZE) == 0;
	}
	if (folder != NULL)
		closedir(folder);
	if (found)
		return folder_rename(path, own);
	if (access(own, F_OK) != 0)
		return command_fail("%.300s is missing: name the bundle `admin`", own);
	return status != 0 ? command_fail("%s", error)
			   : command_fail("%.300s is not the administrator's key in epoch %lu: use "
					  "the bundle in which it was last rotated",
				 own, console_head(c)->epoch);
}

/* ---- The note of an unfinished command -------------------------------------------------- */

static void
word_absorb(const struct console *c, uint8_t digest32[DIGEST_SIZE], const char *word)
{
	uint8_t both[2 * DIGEST_SIZE] = {0};
	memcpy(both, digest32, DIGEST_SIZE);
	if (word != NULL)
		c->notary.digest(c->notary.self, word, strlen(word), both + DIGEST_SIZE);
	c->notary.digest(c->notary.self, both, sizeof(both), digest32);
}

/* Its name stands for all of the line that affects the change. */
static void
note_name(struct console *c, const struct console_job *job)
{
	static const enum verb_option own[] = {
	    VERB_FAULTS, VERB_INSTANCES, VERB_SEQUENCERS, VERB_ORDERED_READS};
	uint8_t digest32[DIGEST_SIZE] = {0};
	uint64_t number;
	word_absorb(c, digest32, job->usage);
	for (uint32_t i = 0; i < c->words_count; i++)
		word_absorb(c, digest32, c->words[i]);
	for (size_t i = 0; i < RTE_DIM(own); i++)
		word_absorb(c, digest32, c->line->texts[own[i]]);
	for (uint32_t i = 0; i < c->line->shared.count; i++) {
		word_absorb(c, digest32, option_word_name(&c->line->shared.words[i]));
		word_absorb(c, digest32, c->line->shared.words[i].text);
	}
	memcpy(&number, digest32, sizeof(number));
	(void)snprintf(c->note, sizeof(c->note), "%s/%s%016lx", c->folder, NOTE, number);
}

/* Appends: the STOP of an earlier attempt may still take effect. */
static int
note_write(struct console *c)
{
	struct statement_writer w = {record, sizeof(record), 0};
	char path[BUNDLE_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	key_path(c, path);
	if (c->has_key && keys_save_secret(path, &c->key, error) != 0)
		return command_fail("%s", error);
	/* A record of fixed size, so that one that a crash has cut short harms no later one. */
	memset(record, 0, sizeof(record));
	check(statement_put_configuration(&w, STATEMENT_CONFIGURATION, &c->admin.next));
	int file = open(c->note, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	off_t end = file >= 0 ? lseek(file, 0, SEEK_END) : -1;
	bool written = end >= 0 &&
		       pwrite(file, record, sizeof(record), end - end % (off_t)sizeof(record)) ==
			   (ssize_t)sizeof(record) &&
		       fsync(file) == 0;
	int status = written ? folder_sync(c->folder)
			     : command_fail("%.300s: %s; a change needs to write to this bundle",
				   c->note, strerror(errno));
	if (file >= 0)
		close(file);
	memcpy(c->noted, c->admin.next.hash, DIGEST_SIZE);
	return status;
}

/* The next configuration in a note, in static memory; or NULL. */
static const struct configuration *
note_read(const struct console *c, FILE *file)
{
	static struct configuration noted;
	while (file != NULL && fread(record, sizeof(record), 1, file) == 1) {
		struct statement s;
		if (statement_next(&(struct statement_reader){record, sizeof(record)}, &s) &&
		    configuration_decode(&noted, &c->notary, s.body, s.size))
			return &noted;
	}
	return NULL;
}

static bool
note_has(const struct console *c, const uint8_t *hash32)
{
	const struct configuration *noted;
	bool found = false;
	FILE *file = fopen(c->note, "re");
	while (!found && (noted = note_read(c, file)) != NULL)
		found = memcmp(noted->hash, hash32, DIGEST_SIZE) == 0;
	if (file != NULL)
		(void)fclose(file);
	return found;
}

/* An interrupted change may have replaced every member that the chain knows. */
static void
noted_send(const struct console *c, const uint8_t *request, size_t size)
{
	DIR *folder = opendir(c->folder);
	for (struct dirent *e; folder != NULL && (e = readdir(folder)) != NULL;) {
		const struct configuration *noted;
		char path[BUNDLE_PATH_SIZE];
		(void)snprintf(path, sizeof(path), "%s/%s", c->folder, e->d_name);
		FILE *file = strncmp(e->d_name, NOTE, strlen(NOTE)) == 0 ? fopen(path, "re") : NULL;
		while ((noted = note_read(c, file)) != NULL) {
			for (uint32_t i = 0; i < noted->members_count; i++) {
				if (noted->epoch > console_head(c)->epoch)
					member_send(c->service, &noted->members[i], request, size);
			}
		}
		if (file != NULL)
			(void)fclose(file);
	}
	if (folder != NULL)
		closedir(folder);
}

/* ---- Driving the change ----------------------------------------------------------------- */

static void
progress_print(struct console *c)
{
	const struct admin *a = &c->admin;
	if (a->now_ns - RTE_MAX(c->told_ns, a->since_ns) < PROGRESS_NS || a->since_ns == 0)
		return;
	c->told_ns = a->now_ns;
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		const struct statement_report *r = admin_report(a, i);
		char address[COMMAND_ADDRESS_SIZE];
		struct config_error printable;
		const char *text = r != NULL && r->text[0] != '\0' ? r->text : "it prepares";
		if (a->phase == ADMIN_GATHERING)
			text = r == NULL ? "start it" : "it makes new keys";
		bool gone = a->phase == ADMIN_PREPARING && r != NULL && admin_is_silent(a, i);
		if (gone)
			text =
			    "it has stopped answering; start it, or repeat this command without it";
		if ((!gone && !admin_awaits(a, i)) || strcmp(text, c->told[i]) == 0)
			continue;
		(void)snprintf(c->told[i], sizeof(c->told[i]), "%s", text);
		config_error_set(&printable, 0, "%s", text);
		draft_address_text(&a->next.members[i], address);
		(void)printf("waiting for member %u (%s): %s\n", a->next.members[i].id, address,
		    printable.text);
	}
}

static void
phase_print(const struct console *c)
{
	const struct admin *a = &c->admin;
	if (a->phase == ADMIN_PREPARING)
		(void)printf(
		    "proposed epoch %lu; the members prepare while they serve\n", a->next.epoch);
	if (a->phase == ADMIN_STOPPING)
		(void)printf("ready; ending epoch %lu\n", console_head(c)->epoch);
}

static bool
is_waiting(enum admin_phase phase)
{
	return phase != ADMIN_SURVEYED && phase < ADMIN_DONE;
}

static int
time_out(const struct console *c)
{
	(void)command_fail("out of time; %s: repeat the command to go on",
	    c->admin.phase >= ADMIN_STOPPING ? "the change may already be in effect"
					     : "this run has changed nothing");
	return CONSOLE_UNFINISHED;
}

/* Until the machine needs a decision. Returns 0 or an exit status. */
static int
drive(struct console *c)
{
	static uint8_t request[STATEMENT_BULLETIN_SIZE_MAX];
	struct admin *a = &c->admin;
	for (enum admin_phase told = ADMIN_SURVEYING; is_waiting(admin_step(a, now_ns()));) {
		if (a->phase == ADMIN_PREPARING &&
		    memcmp(c->noted, a->next.hash, DIGEST_SIZE) != 0 && note_write(c) != 0)
			return PROGRAM_BAD_START;
		if (a->now_ns >= c->deadline_ns)
			return time_out(c);
		if (a->phase != told)
			phase_print(c);
		told = a->phase;
		progress_print(c);
		(void)fflush(stdout);
		size_t size = admin_request(a, request);
		const struct configuration_member *m;
		for (uint32_t i = 0; (m = admin_peer(a, i)) != NULL; i++)
			member_send(c->service, m, request, size);
		if (a->phase == ADMIN_SURVEYING)
			noted_send(c, request, size);
		/* A long wait needs no haste. */
		bool long_wait = a->since_ns != 0 && a->now_ns - a->since_ns > PROGRESS_NS;
		uint64_t round_ns = RTE_MIN(
		    (uint64_t)(long_wait ? 4 : 1) * ROUND_MS * MS_NS, a->grace_ns / 4 + MS_NS);
		for (uint64_t until_ns = now_ns() + round_ns; reply_await(c->service, until_ns);)
			admin_hear(a, received.bytes, received.size);
	}
	return 0;
}

static int
refusal(const struct console *c, int status)
{
	(void)command_fail("%s", c->admin.text);
	return status;
}

static int
head_adopt(struct console *c)
{
	return folder_chain_write(&c->admin.chain, NULL, c->folder) == 0 ? administrator_load(c)
									 : PROGRAM_BAD_START;
}

static int
survey(struct console *c)
{
	admin_survey(&c->admin);
	int status = drive(c);
	if (status != 0)
		return status;
	return c->admin.phase == ADMIN_REFUSED ? refusal(c, CONSOLE_NO_QUORUM) : head_adopt(c);
}

/*
 * A proposal may be that of a command which is running elsewhere. If each superseded the other at
 * once, neither would finish. So it gets the time of one answer to end its epoch.
 */
static int
rival_await(struct console *c)
{
	const struct admin *a = &c->admin;
	int status = survey(c);
	uint64_t until_ns = now_ns() + a->grace_ns;
	while (status == 0 && a->latest.kind != 0 && !note_has(c, a->latest.hash) &&
	       now_ns() < until_ns)
		status = survey(c);
	return status;
}

static int
finish(struct console *c, const struct console_job *job)
{
	const struct configuration *head = console_head(c);
	uint64_t serving = admin_serving(&c->admin);
	char path[BUNDLE_PATH_SIZE];
	int status = head_adopt(c);
	if (status != 0)
		return status;
	(void)printf("epoch %lu: %s, %u member%s, %u of which may fail\n", head->epoch, head->mode,
	    head->members_count, head->members_count == 1 ? "" : "s", head->f);
	for (uint32_t i = 0; i < head->members_count; i++) {
		if ((serving >> i & 1) == 0)
			(void)printf("member %u does not serve yet: see `oskr status`\n",
			    head->members[i].id);
	}
	status = job->finish != NULL ? job->finish(c) : 0;
	if (status == 0) {
		key_path(c, path);
		(void)unlink(c->note);
		(void)unlink(path);
	}
	return status;
}

/* One attempt, from a surveyed cluster. CONSOLE_CHANGE: it needs another. */
static int
attempt(struct console *c, const struct console_job *job)
{
	struct admin *a = &c->admin;
	if (note_has(c, console_head(c)->hash))
		return finish(c, job);
	configuration_succeed(&c->next, console_head(c));
	c->rekeyed = 0;
	int status = job->plan(c);
	if (status != CONSOLE_CHANGE)
		return status == CONSOLE_FINISH ? finish(c, job) : status;
	if (draft_check(&c->next, &c->notary) != 0)
		return PROGRAM_BAD_START;
	admin_change(a, &c->next, &c->administrator, c->rekeyed);
	memset(c->told, 0, sizeof(c->told));
	status = a->phase != ADMIN_REFUSED && job->begin != NULL ? job->begin(c) : 0;
	if (status != 0 || (status = drive(c)) != 0)
		return status;
	if (a->phase == ADMIN_REFUSED)
		return refusal(c, PROGRAM_BAD_START);
	if (a->phase == ADMIN_SUPERSEDED) {
		(void)command_fail(
		    "another command has proposed a change: let it finish, and repeat "
		    "this one");
		return CONSOLE_UNFINISHED;
	}
	return a->phase == ADMIN_DONE ? finish(c, job) : CONSOLE_CHANGE;
}

/* An epoch that changes nothing lets the members forget the abandoned proposals. */
static int
renew(struct console *c)
{
	int status = survey(c);
	if (status != 0)
		return status;
	(void)printf("too many changes were abandoned; an epoch without a change comes first\n");
	admin_renew(&c->admin, &c->administrator);
	/* That epoch is not this command's change, so it is not noted. */
	memcpy(c->noted, c->admin.next.hash, DIGEST_SIZE);
	return drive(c);
}

static int
change(struct console *c, const struct console_job *job)
{
	bool renewed = false;
	int status = folder_lock(c) == 0 ? CONSOLE_CHANGE : PROGRAM_BAD_START;
	note_name(c, job);
	while (status == CONSOLE_CHANGE) {
		if (c->admin.phase == ADMIN_CROWDED) {
			if (renewed)
				return command_fail(
				    "a member claims to keep too many proposals: see "
				    "the members' logs, and remove it");
			renewed = true;
			if ((status = renew(c)) != 0)
				return status;
		}
		status = rival_await(c);
		status = status == 0 ? attempt(c, job) : status;
	}
	return status;
}

static int
list(struct console *c, const struct console_job *job)
{
	int status = drive(c);
	if (status == 0)
		status = job->plan(c);
	return status == 0 && c->admin.phase == ADMIN_REFUSED ? refusal(c, CONSOLE_NO_QUORUM)
							      : status;
}

static int
job_run(struct console *c, const struct console_job *job)
{
	const struct verb_line *line = c->line;
	char error[PEER_ERROR_SIZE];
	uint64_t nonce;
	if (getrandom(&nonce, sizeof(nonce), 0) != (ssize_t)sizeof(nonce) ||
	    notary_open(&c->notary) != 0)
		return command_fail("the system gives no random bytes");
	if (folder_find(c) != 0)
		return PROGRAM_BAD_START;
	c->service = peer_service_open(&(struct peer_service_config){.statements = true}, error);
	if (c->service == NULL)
		return command_fail("%s", error);
	admin_open(&c->admin, &c->notary, nonce | 1, line->numbers[VERB_TIMEOUT] * MS_NS);
	c->deadline_ns = line->numbers[VERB_WAIT] != 0 ? now_ns() + line->numbers[VERB_WAIT] * MS_NS
						       : UINT64_MAX;
	return job->lists ? list(c, job) : change(c, job);
}

static int
job_missing(const struct console_job *jobs, size_t count)
{
	char names[COMMAND_ADDRESS_SIZE] = "";
	for (size_t i = 0, size = 0; i < count; i++)
		size += (size_t)snprintf(
		    names + size, sizeof(names) - size, "%s%s", i > 0 ? ", " : "", jobs[i].name);
	return command_fail("give a subcommand: %s; try --help", names);
}

int
console_run(const struct verb_line *line, const struct console_job *jobs, size_t count)
{
	static struct console console;
	struct console *c = &console;
	const char *first = line->operands_count > 0 ? line->operands[0] : "";
	const struct console_job *job = jobs;
	while (job < jobs + count && job->name != NULL && strcmp(job->name, first) != 0)
		job++;
	if (job == jobs + count)
		return job_missing(jobs, count);
	c->line = line;
	c->words = line->operands + (job->name != NULL);
	c->words_count = line->operands_count - (job->name != NULL);
	if (c->words_count < job->words_min || c->words_count > job->words_max)
		return command_fail("write: oskr %s", job->usage);
	int status = job_run(c, job);
	peer_service_close(c->service);
	notary_close(&c->notary);
	crypto_erase(&c->administrator, sizeof(c->administrator));
	crypto_erase(&c->key, sizeof(c->key));
	crypto_erase(&c->admin.key, sizeof(c->admin.key));
	return status;
}
