/* SPDX-License-Identifier: Apache-2.0 */
/* oskr start: runs the member of a bundle, or a further front end. Never writes to the bundle. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lcore/command/command.h"
#include "lcore/host/process_state.h"
#include "lcore/report/http.h"
#include "lcore/report/report.h"
#include "lcore/run/member.h"

struct start {
	struct http http;
	struct member member;
	const struct verb_line *line;
	struct bundle bundle;
	struct command_node replica;
	struct command_node front;
	char http_address[COMMAND_ADDRESS_SIZE];
};

/* ---- Options ---------------------------------------------------------------------------- */

static bool
is_same_folder(const char *one, const char *other)
{
	struct stat a;
	struct stat b;
	return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev &&
	       a.st_ino == b.st_ino;
}

static int
member_check(const struct verb_line *line)
{
	const char *data = line->texts[VERB_DATA];
	if (data == NULL)
		return command_fail("--data is missing: give the directory for this member's data, "
				    "as --data /var/lib/oskr/data");
	if (is_same_folder(data, line->operands[0]))
		return command_fail("--data %.200s is the bundle: give another directory", data);
	if (line->texts[VERB_INDEX] != NULL)
		return command_fail("the bundle says which member this is: leave --index out");
	for (uint32_t i = 0; i < line->own.count; i++) {
		const struct option_word *word = &line->own.words[i];
		if (!option_word_is_for(word, PROGRAM_REPLICA) &&
		    option_list_find(&line->own, OPTION_LISTEN) == NULL)
			return command_fail(
			    "--%s needs --listen ADDR:PORT", option_word_name(word));
	}
	return 0;
}

static int
front_check(const struct verb_line *line)
{
	const char *name = line->texts[VERB_DATA] != NULL ? "data" : NULL;
	if (line->texts[VERB_STATE] != NULL)
		name = "state";
	for (uint32_t i = 0; i < line->own.count; i++) {
		if (!option_word_is_for(&line->own.words[i], PROGRAM_CLIENT))
			name = option_word_name(&line->own.words[i]);
	}
	if (name != NULL)
		return command_fail(
		    "%.200s has client keys and no replica: leave --%s out, or name a "
		    "host's bundle",
		    line->operands[0], name);
	if (option_list_find(&line->own, OPTION_LISTEN) == NULL)
		return command_fail(
		    "%.200s has client keys and no replica: give --listen ADDR:PORT "
		    "to run a front end",
		    line->operands[0]);
	return 0;
}

static int
agreement_check(const struct start *s)
{
	const struct option_list *given = &s->line->shared;
	for (uint32_t i = 0; i < given->count; i++) {
		const struct option_word *word = &given->words[i];
		if (!option_word_holds(word, &s->member.replica.program.options))
			return command_fail(
			    "--%s%s%.64s contradicts %.200s/bundle, and all members must "
			    "agree on it: leave it out, or give it to `oskr init` "
			    "for a new cluster",
			    option_word_name(word), word->text != NULL ? " " : "",
			    word->text != NULL ? word->text : "", s->line->operands[0]);
	}
	return 0;
}

/* The member's port on all addresses, unless its address is a loopback one. */
static const char *
http_default(struct start *s, const struct cluster_address *own)
{
	struct cluster_address address = *own;
	const char *host = NULL;
	uint32_t ip;
	if (text_parse_ip(text_of(own->host), &ip) == 0) {
		host = ip >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET ? own->host : "0.0.0.0";
	} else if (strcmp(own->host, "localhost") == 0 || strcmp(own->host, "::1") == 0) {
		host = own->host;
	} else {
		int probe = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
		host = probe >= 0 ? "::" : "0.0.0.0";
		if (probe >= 0)
			close(probe);
	}
	(void)snprintf(address.host, sizeof(address.host), "%s", host);
	command_address(&address, s->http_address);
	return s->http_address;
}

/* Also for a front end alone: what it is told must agree with the replicas' options. */
static int
replica_resolve(struct start *s)
{
	const struct verb_line *line = s->line;
	struct member_part *part = &s->member.replica;
	part->present = s->bundle.member != BUNDLE_CLIENTS;
	s->replica.program = PROGRAM_REPLICA;
	if (part->present) {
		s->replica.index = s->bundle.member;
		s->replica.lcores = line->texts[VERB_LCORES];
		s->replica.own = line->own;
		option_list_set(&s->replica.own, OPTION_DATA, line->texts[VERB_DATA]);
	}
	if (!command_resolve(&part->program, &s->replica, &s->bundle))
		return PROGRAM_BAD_START;
	if (s->replica.index >= part->program.options.replicas)
		return command_fail("%.200s: has no member %u; copy the bundle again",
		    s->bundle.cluster, s->replica.index);
	const char *http = line->texts[VERB_HTTP];
	part->program.options.http =
	    http != NULL ? http : http_default(s, &part->program.file.replicas[s->replica.index]);
	return agreement_check(s);
}

/* The first spare key in the bundle. If there is none, loading it will say which is missing. */
static uint32_t
spare_first(const struct start *s)
{
	uint32_t first = s->member.replica.program.options.replicas;
	char path[BUNDLE_PATH_SIZE + COMMAND_NAME_SIZE];
	for (uint32_t i = first; i < s->bundle.clients_count; i++) {
		(void)snprintf(path, sizeof(path), "%s-client-%u.pem", s->bundle.cluster, i);
		if (access(path, F_OK) == 0)
			return i;
	}
	return first;
}

static int
front_resolve(struct start *s)
{
	const struct verb_line *line = s->line;
	const struct options *replica = &s->member.replica.program.options;
	struct member_part *part = &s->member.front;
	static char slots[COMMAND_NAME_SIZE];
	part->present = option_list_find(&line->own, OPTION_LISTEN) != NULL;
	if (!part->present)
		return 0;
	s->front = (struct command_node){
	    .program = PROGRAM_CLIENT, .index = s->bundle.member, .own = line->own};
	if (!s->member.replica.present) {
		bool chosen = line->texts[VERB_INDEX] != NULL;
		s->front.index = chosen ? (uint32_t)line->numbers[VERB_INDEX] : spare_first(s);
		s->front.lcores = line->texts[VERB_LCORES];
	}
	(void)snprintf(slots, sizeof(slots), "%u", replica->slots);
	option_list_set(&s->front.own, OPTION_CLIENTS, slots);
	if (!command_resolve(&part->program, &s->front, &s->bundle))
		return PROGRAM_BAD_START;
	part->program.options.app_memory_mib = replica->app_memory_mib;
	part->program.options.http = line->texts[VERB_HTTP];
	if (s->member.replica.present)
		part->program.options.helpers = 0;
	return 0;
}

/* ---- Running ---------------------------------------------------------------------------- */

static struct process_life
life_of(const struct member_part *replica)
{
	return (struct process_life){replica->program.options.life, replica->keys.cluster};
}

static void
welcome_print(struct start *s)
{
	const struct member *m = &s->member;
	const struct options *o = &member_first(&s->member)->program.options;
	if (m->replica.present)
		(void)printf("member %u of %u (%s) starts, its data in %s\n  replica: %s\n",
		    o->index, o->replicas, o->mode->name, o->data,
		    process_port_text(&m->replica.process));
	else
		(void)printf("front end %u (%s) starts\n", o->index, o->mode->name);
	if (m->sequencers.sockets != NULL)
		(void)printf("  sequencer: %s\n", sockets_text(m->sequencers.sockets));
	if (m->front.present)
		(void)printf("  Redis clients: %s%s\n", m->front.program.options.listen,
		    m->front.program.options.tls_cert != NULL ? ", TLS" : "");
	if (o->http != NULL)
		(void)printf("  health: http://%s/status\n", o->http);
	(void)fflush(stdout);
}

static int
outcome(const struct member *m)
{
	const struct process *front = &m->front.process;
	char text[ENROLMENT_TEXT_SIZE];
	if (!front->cluster.control.unserved && !front->enrolment.given_up)
		return m->replica.process.failed ? EXIT_FAILURE : EXIT_SUCCESS;
	enrolment_explain(&front->enrolment, &front->terms, text);
	command_fail("the front end is refused: %s", text);
	return EXIT_FAILURE;
}

static int
serve(struct start *s)
{
	struct member *m = &s->member;
	struct process *first = &member_first(m)->process;
	const struct process_life life = life_of(&m->replica);
	const char *state = s->line->texts[VERB_STATE];
	char error[PROGRAM_ERROR_SIZE];
	if (!member_open(m, error) || (state != NULL && !process_state_note(state, &life, error)))
		return command_fail("%s", error);
	program_show_memory(&first->cluster.memory);
	struct telemetry_source source = report_telemetry(&first->cluster);
	(void)telemetry_open(&source);
	if (first->watch.peers != NULL)
		(void)process_watch_telemetry(&first->watch);
	welcome_print(s);
	http_attach(&s->http, &first->cluster);
	cluster_run(&first->cluster);
	telemetry_close();
	return outcome(m);
}

/* The advice of key errors is for loose files: a member has no other key or index. */
static int
prepare(struct start *s)
{
	struct member *m = &s->member;
	const char *state = s->line->texts[VERB_STATE];
	char error[PROGRAM_ERROR_SIZE];
	if (!member_prepare(m, error)) {
		char *index =
		    m->replica.present ? strstr(error, ", or give another --index") : NULL;
		if (index != NULL)
			*index = '\0';
		char *advice = strstr(error, "keygen") != NULL ? strchr(error, ';') : NULL;
		if (advice != NULL)
			*advice = '\0';
		return command_fail("%s%s", error, advice != NULL ? "; copy the bundle again" : "");
	}
	uint32_t found = member_first(m)->keys.clients_count;
	if (found != s->bundle.clients_count)
		return command_fail("%.200s-client-%u.pub: is %s; copy the bundle again",
		    s->bundle.cluster, RTE_MIN(found, s->bundle.clients_count),
		    found < s->bundle.clients_count ? "missing" : "not a key of this cluster");
	const struct process_life life = life_of(&m->replica);
	if (state != NULL && !process_state_look(state, &life, &m->restarted, error))
		return command_fail("%s", error);
	return 0;
}

static int
run(struct start *s)
{
	struct member_part *first = member_first(&s->member);
	json_t *terms = command_terms(&s->bundle, &first->program, first->keys.cluster);
	s->http.status.bundle = terms;
	int status =
	    http_open(&s->http, &first->program) ? member_launch(&s->member) : PROGRAM_BAD_START;
	bool launched = status == PROGRAM_GOES_ON;
	if (launched)
		status = serve(s);
	http_close(&s->http);
	json_decref(terms);
	uint32_t missing = member_close(&s->member);
	if (launched)
		launch_end();
	if (missing == 0 || status != EXIT_SUCCESS)
		return status;
	command_fail("%u packet buffers leaked", missing);
	return EXIT_FAILURE;
}

int
command_start(const struct verb_line *line)
{
	static struct start start;
	struct start *s = &start;
	struct config_error error;
	s->line = line;
	if (line->operands_count != 1)
		return command_fail(
		    "give one bundle, as in: oskr start bundles/a.example --data DIR");
	if (bundle_load(&s->bundle, line->operands[0], &error) != 0)
		return command_fail("%s", error.text);
	int status = s->bundle.member == BUNDLE_CLIENTS ? front_check(line) : member_check(line);
	if (status == 0)
		status = replica_resolve(s);
	if (status == 0)
		status = front_resolve(s);
	if (status == 0)
		status = prepare(s);
	return status == 0 ? run(s) : status;
}
