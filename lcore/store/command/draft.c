/* SPDX-License-Identifier: Apache-2.0 */
/* See draft.h. */
#include "lcore/store/command/draft.h"

#include <arpa/inet.h>
#include <string.h>

#include "config/cluster_host.h"
#include "config/settings.h"
#include "engine/node/plan.h"
#include "lcore/run/process.h"

static struct program_state program;

int
draft_mode(struct configuration *c, const char *word)
{
	struct options options = {.mode_name = word};
	struct config_error error;
	program_describe(&program, PROGRAM_REPLICA, "oskr", "");
	if (options_resolve_mode(&options, &program.description, &error) != 0) {
		(void)fprintf(stderr, "%s\n", error.text);
		return PROGRAM_BAD_START;
	}
	(void)snprintf(c->mode, sizeof(c->mode), "%s", options.mode->name);
	return 0;
}

/* ---- Members ---------------------------------------------------------------------------- */

int
draft_address(struct configuration_member *m, const char *word)
{
	char bracketed[COMMAND_ADDRESS_SIZE];
	struct cluster_address address;
	struct in6_addr ip;
	bool bare = inet_pton(AF_INET6, word, &ip) == 1;
	(void)snprintf(bracketed, sizeof(bracketed), "[%.64s]", word);
	const char *remedy = cluster_host_parse(text_of(bare ? bracketed : word), &address);
	if (remedy != NULL)
		return command_fail("bad host '%.100s': %s", word, remedy);
	memcpy(m->host, address.host, sizeof(m->host));
	m->port = address.port;
	return 0;
}

void
draft_address_text(const struct configuration_member *m, char text[COMMAND_ADDRESS_SIZE])
{
	struct cluster_address address = {.port = m->port};
	memcpy(address.host, m->host, sizeof(address.host));
	command_address(&address, text);
}

uint32_t
draft_member_at(const struct configuration *c, const struct configuration_member *m)
{
	for (uint32_t i = 0; i < c->members_count; i++) {
		if (c->members[i].port == m->port && strcmp(c->members[i].host, m->host) == 0)
			return i;
	}
	return CONFIGURATION_NOBODY;
}

int
draft_keys(
    struct configuration *c, struct configuration_member *m, struct key_pair pairs[DRAFT_KEYS])
{
	uint8_t *places[DRAFT_KEYS] = {m->key, c->seats[m->seat], m->sequencer_key};
	for (uint32_t i = 0; i < DRAFT_KEYS; i++) {
		if (keys_generate(&pairs[i]) != 0)
			return command_fail("the system gives no random bytes");
		memcpy(places[i], pairs[i].public33, CRYPTO_PUBLIC_SIZE);
	}
	return 0;
}

/* ---- The shape -------------------------------------------------------------------------- */

static uint32_t
faults_most(const struct configuration *c)
{
	const struct protocol *p = configuration_protocol(c);
	return p->replicas_per_fault == 0 || c->members_count < p->replicas_base
		   ? 0
		   : (c->members_count - p->replicas_base) / p->replicas_per_fault;
}

static uint32_t
sequencers_default(const struct configuration *c)
{
	return RTE_MIN(c->f + 1, (uint32_t)LIMIT_SEQUENCERS);
}

static int
faults_set(
    struct configuration *c, const struct configuration *before, const struct verb_line *line)
{
	const struct protocol *p = configuration_protocol(c);
	bool single = (p->flags & PROTOCOL_SINGLE) != 0;
	bool given = line->texts[VERB_FAULTS] != NULL;
	bool chosen = before != NULL && before->f < faults_most(before);
	bool had_none = before != NULL && before->f == 0 && strcmp(before->mode, c->mode) == 0;
	uint32_t most = faults_most(c);
	if (single && c->members_count > 1)
		return command_fail(
		    "mode %s is not replicated: give one host, or a mode such as vr", c->mode);
	c->f = chosen ? RTE_MIN(before->f, most) : most;
	c->f = given ? (uint32_t)line->numbers[VERB_FAULTS] : c->f;
	if (c->f > most)
		return command_fail(
		    "--faults %u is too many for %u hosts in mode %s: give at most %u", c->f,
		    c->members_count, c->mode, most);
	if (most == 0 && !given && !single && !had_none)
		return command_fail("mode %s needs %u hosts to tolerate a fault: %s more, or give "
				    "--faults 0",
		    c->mode, p->replicas_per_fault + p->replicas_base,
		    before != NULL ? "have" : "name");
	return 0;
}

int
draft_shape(
    struct configuration *c, const struct configuration *before, const struct verb_line *line)
{
	const struct protocol *p = configuration_protocol(c);
	bool given = line->texts[VERB_SEQUENCERS] != NULL;
	if (faults_set(c, before, line) != 0)
		return PROGRAM_BAD_START;
	if (line->texts[VERB_INSTANCES] != NULL || before == NULL ||
	    (p->accepts & ACCEPTS_INSTANCES) == 0)
		c->instances = (uint32_t)line->numbers[VERB_INSTANCES];
	c->sequencers_count = 0;
	if ((p->flags & PROTOCOL_SEQUENCED) == 0)
		return given ? command_fail(
				   "mode %s has no sequencers: leave --sequencers out", c->mode)
			     : 0;
	c->sequencers_count = sequencers_default(c);
	if (given)
		c->sequencers_count = (uint32_t)line->numbers[VERB_SEQUENCERS];
	else if (before != NULL && before->sequencers_count > 0 &&
		 before->sequencers_count != sequencers_default(before))
		c->sequencers_count = RTE_MIN(before->sequencers_count, c->members_count);
	if (c->sequencers_count > c->members_count)
		return command_fail(
		    "a host runs one sequencer: give --sequencers %u or fewer", c->members_count);
	return 0;
}

/* ---- Options ---------------------------------------------------------------------------- */

int
draft_resolve(struct program_state *p, const struct configuration *c)
{
	static struct configuration_options options;
	static struct cluster_file file;
	struct config_error error;
	if (!configuration_options_get(c, &options))
		return command_fail(
		    "the cluster has an option that this release lacks: use a later one");
	/* Members always have --data, and some options depend on that. This one holds nothing. */
	const struct program_node node = {
	    .words = &options.list, .file = &file, .file_name = "the cluster", .data = "/dev/null"};
	configuration_cluster_file(c, &file);
	program_describe(p, PROGRAM_REPLICA, "oskr", "");
	if (program_resolve(p, &node, &error) == 0)
		return 0;
	(void)fprintf(stderr, "%s\n", error.text);
	return PROGRAM_BAD_START;
}

static int
options_store(struct configuration *c, const struct option_list *list)
{
	return configuration_options_set(c, list)
		   ? 0
		   : command_fail("the options' values are too long: write them shorter");
}

/* Adds the settings that the feature version brings, and refuses those that it does not. */
static int
settings_pin(
    const struct configuration *c, struct option_list *list, char text[CONFIGURATION_OPTIONS_SIZE])
{
	const char *given = program.options.settings;
	(void)snprintf(text, CONFIGURATION_OPTIONS_SIZE, "%s", given != NULL ? given : "");
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const struct protocol_setting *s = &configuration_protocol(c)->settings[i];
		uint32_t since = configuration_protocol(c)->settings_since[i];
		size_t size = strlen(text);
		if (since > c->features && settings_has(s, given))
			return command_fail(
			    "--set %s needs feature version %u: run oskr upgrade first", s->name,
			    since);
		if (since == 0 || since > c->features || settings_has(s, given))
			continue;
		(void)snprintf(text + size, CONFIGURATION_OPTIONS_SIZE - size, "%s%s=%u",
		    size > 0 ? "," : "", s->name, s->max);
		option_list_set(list, OPTION_SET, text);
	}
	return 0;
}

/* Defaults that members must share are written down, since another release may change them. */
static int
defaults_pin(struct configuration *c, struct option_list *list)
{
	const struct options *o = &program.options;
	const struct {
		enum option_id id;
		uint32_t value;
	} pins[] = {{OPTION_APP_MEMORY, o->app_memory_mib}, {OPTION_SLOTS, o->slots},
	    {OPTION_BATCH, o->batch}, {OPTION_MTU, o->mtu},
	    {OPTION_CHECKPOINT_INTERVAL, o->checkpoint_interval}};
	char texts[RTE_DIM(pins)][COMMAND_NAME_SIZE];
	char settings[CONFIGURATION_OPTIONS_SIZE];
	struct option_list all = *list;
	if (settings_pin(c, &all, settings) != 0)
		return PROGRAM_BAD_START;
	for (size_t i = 0; i < RTE_DIM(pins); i++) {
		(void)snprintf(texts[i], sizeof(texts[i]), "%u", pins[i].value);
		if (pins[i].id != OPTION_CHECKPOINT_INTERVAL || !options_mode_single(o->mode))
			option_list_set(&all, pins[i].id, texts[i]);
	}
	if (!options_given(o, OPTION_PROFILE)) {
		option_list_set(&all, OPTION_AUTH, auth_name(o->auth));
		option_list_set(&all, OPTION_REQUEST_AUTH, auth_name(o->request_auth));
		option_list_set(&all, OPTION_REPLY_AUTH, auth_name(o->reply_auth));
	}
	return options_store(c, &all);
}

/* Whether an option of the line takes the place of this one. */
static bool
is_replaced(enum option_id id, const struct verb_line *line)
{
	const struct option_list *given = &line->shared;
	if (id == OPTION_AUTH || id == OPTION_REQUEST_AUTH || id == OPTION_REPLY_AUTH)
		return option_list_find(given, OPTION_PROFILE) != NULL;
	return id == OPTION_READ_ONLY && line->texts[VERB_ORDERED_READS] != NULL;
}

int
draft_options(struct configuration *c, const struct option_list *kept, const struct verb_line *line)
{
	struct option_list list = {0};
	bool ordered = line->texts[VERB_ORDERED_READS] != NULL;
	if (ordered && option_list_find(&line->shared, OPTION_READ_ONLY) != NULL)
		return command_fail("--ordered-reads contradicts --read-only: leave one out");
	for (uint32_t i = 0; i < kept->count; i++) {
		if (!is_replaced(kept->words[i].id, line))
			option_list_set(&list, kept->words[i].id, kept->words[i].text);
	}
	for (uint32_t i = 0; i < line->shared.count; i++)
		option_list_set(&list, line->shared.words[i].id, line->shared.words[i].text);
	option_list_set(&list, OPTION_MODE, c->mode);
	if (!ordered && option_list_find(kept, OPTION_MODE) == NULL &&
	    (configuration_protocol(c)->flags & PROTOCOL_READS_DEFAULT) != 0)
		option_list_set(&list, OPTION_READ_ONLY, NULL);
	if (options_store(c, &list) != 0 || draft_resolve(&program, c) != 0)
		return PROGRAM_BAD_START;
	return defaults_pin(c, &list);
}

int
draft_check(const struct configuration *c, const struct notary *notary)
{
	char error[PROGRAM_ERROR_SIZE];
	const char *fault = configuration_fault(c, notary);
	if (fault != NULL)
		return command_fail("%s", fault);
	if (draft_resolve(&program, c) != 0)
		return PROGRAM_BAD_START;
	uint32_t slots = program.options.slots;
	if (slots < 2)
		return command_fail("a member keeps one slot for itself: give --slots 2 or more");
	if (c->seats_count > plan_seats_max(slots))
		return c->epoch == 0
			   ? command_fail(
				 "--slots %u is too many for %u client keys: give at most %u",
				 slots, c->seats_count, LIMIT_CLIENTS / c->seats_count)
			   : command_fail("--slots %u leaves room for %u client keys, those of "
					  "members included: revoke one first",
				 slots, plan_seats_max(slots));
	return process_journal_suffices(&program, c->seats_count, error)
		   ? 0
		   : command_fail("%s", error);
}
