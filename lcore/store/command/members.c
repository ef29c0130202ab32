/* SPDX-License-Identifier: Apache-2.0 */
/* oskr member, oskr protocol and oskr upgrade: who the members are, and what they run. */
#include <string.h>
#include <unistd.h>

#include "lcore/store/command/console.h"

enum { NAMES_MAX = 1000 }; /* that bundles of one address may have: NAME, NAME.2, ... */

struct newcomer {
	struct configuration_member member; /* its id is 0 until it has one */
	char path[BUNDLE_PATH_SIZE];
	bool written; /* an earlier run wrote its bundle */
	uint8_t seat_key[CRYPTO_PUBLIC_SIZE];
	struct key_pair keys[DRAFT_KEYS];
};

/* The change of members that the line asks for. */
static struct {
	uint64_t leavers; /* a mask of indexes in the head */
	uint32_t count;
	struct newcomer newcomers[LIMIT_MEMBERS];
} plan;

/* ---- Newcomers -------------------------------------------------------------------------- */

static void
plan_clear(void)
{
	crypto_erase(&plan, sizeof(plan));
}

static int
newcomer_add(const struct configuration_member *address)
{
	struct newcomer *n = &plan.newcomers[plan.count];
	for (const struct newcomer *other = plan.newcomers; other < n; other++) {
		if (other->member.port == address->port &&
		    strcmp(other->member.host, address->host) == 0)
			return command_fail("host '%.100s' is given twice", address->host);
	}
	check(plan.count++ < LIMIT_MEMBERS);
	memcpy(n->member.host, address->host, sizeof(address->host));
	n->member.port = address->port;
	return 0;
}

/* Takes the id and keys from the bundle at n->path, if they can still join. */
static bool
bundle_reuse(struct console *c, struct newcomer *n)
{
	static struct configuration draft;
	static struct bundle bundle;
	const struct configuration *head = console_head(c);
	if (bundle_load(&bundle, n->path, NULL) != 0 || bundle.member < head->id_next ||
	    !folder_draft_read(&draft, &c->notary, n->path) ||
	    memcmp(draft.cluster, head->cluster, sizeof(draft.cluster)) != 0)
		return false;
	uint32_t index = draft_member_at(&draft, &n->member);
	if (index == CONFIGURATION_NOBODY || draft.members[index].id != bundle.member)
		return false;
	for (const struct newcomer *other = plan.newcomers; other < n; other++) {
		if (other->member.id == bundle.member)
			return false;
	}
	n->member = draft.members[index];
	memcpy(n->seat_key, draft.seats[n->member.seat], CRYPTO_PUBLIC_SIZE);
	c->next.id_next = RTE_MAX(c->next.id_next, bundle.member + 1);
	return true;
}

/* A bundle is never overwritten: it may hold the keys of a member that still runs. */
static int
bundle_place(struct console *c, struct newcomer *n)
{
	char name[COMMAND_ADDRESS_SIZE];
	folder_name(&n->member, name);
	for (uint32_t number = 1; number <= NAMES_MAX; number++) {
		(void)snprintf(n->path, sizeof(n->path), "%s%s", c->beside, name);
		if (number > 1)
			(void)snprintf(
			    n->path, sizeof(n->path), "%s%s.%u", c->beside, name, number);
		if (access(n->path, F_OK) != 0 || (n->written = bundle_reuse(c, n)))
			return 0;
	}
	return command_fail("%.300s exists: delete the bundles of former members", n->path);
}

static int
newcomer_insert(struct console *c, struct newcomer *n)
{
	struct configuration *next = &c->next;
	uint32_t seat = console_seat(c);
	if (seat == CONFIGURATION_NOBODY)
		return PROGRAM_BAD_START;
	if (next->members_count == LIMIT_MEMBERS)
		return command_fail("a cluster has at most %d members", LIMIT_MEMBERS);
	n->member.seat = (uint16_t)seat;
	memcpy(next->seats[seat], n->seat_key, CRYPTO_PUBLIC_SIZE);
	if (!n->written) {
		n->member.id = next->id_next++;
		if (draft_keys(next, &n->member, n->keys) != 0)
			return PROGRAM_BAD_START;
	}
	uint32_t index = next->members_count++;
	for (; index > 0 && next->members[index - 1].id > n->member.id; index--)
		next->members[index] = next->members[index - 1];
	next->members[index] = n->member;
	return 0;
}

/* Applies the plan to c->next, whose mode is set. */
static int
plan_apply(struct console *c)
{
	const struct configuration *head = console_head(c);
	struct configuration *next = &c->next;
	int status = 0;
	next->members_count = 0;
	for (uint32_t i = 0; i < head->members_count; i++) {
		if ((plan.leavers >> i & 1) == 0)
			next->members[next->members_count++] = head->members[i];
		else
			memset(next->seats[head->members[i].seat], 0, CRYPTO_PUBLIC_SIZE);
	}
	for (uint32_t i = 0; status == 0 && i < plan.count; i++)
		status = bundle_place(c, &plan.newcomers[i]);
	for (uint32_t i = 0; status == 0 && i < plan.count; i++)
		status = newcomer_insert(c, &plan.newcomers[i]);
	if (status == 0 && next->members_count == 0)
		return command_fail("a cluster needs a member: to end it, stop its members");
	return status == 0 && draft_shape(next, head, c->line) == 0 ? CONSOLE_CHANGE
								    : PROGRAM_BAD_START;
}

static int
bundles_write(struct console *c)
{
	if (plan.count > 0)
		(void)printf(
		    "Copy each new bundle to its host alone, and start it there on empty data:\n");
	for (struct newcomer *n = plan.newcomers; n < plan.newcomers + plan.count; n++) {
		const struct folder f = {
		    &c->admin.chain, &c->next, n->member.id, n->keys, DRAFT_KEYS};
		int status = n->written ? 0 : folder_write(&f, n->path);
		uint32_t holder = draft_member_at(console_head(c), &n->member);
		crypto_erase(n->keys, sizeof(n->keys));
		if (status != 0)
			return status;
		(void)printf("  oskr start %s --data data-%u --listen 127.0.0.1:6379 "
			     "--bootstrap never\n",
		    n->path, n->member.id);
		if (holder != CONFIGURATION_NOBODY && c->admin.members[holder].kind != 0)
			(void)printf(
			    "    after you have stopped member %u, which has that address\n",
			    console_head(c)->members[holder].id);
	}
	if (plan.count > 0 && plan.leavers == 0 && console_head(c)->members_count == 1)
		(void)printf("Afterwards copy %s/chain into the bundle on the host of member %u, "
			     "so that it never starts alone again.\n",
		    c->folder, console_head(c)->members[0].id);
	return 0;
}

static int
leavers_print(struct console *c)
{
	static struct chain_head before;
	const struct configuration *head = console_head(c);
	char address[COMMAND_ADDRESS_SIZE];
	check(chain_recall(&c->admin.chain, &c->notary, head->epoch - 1, &before));
	for (uint32_t i = 0; i < before.configuration.members_count; i++) {
		const struct configuration_member *m = &before.configuration.members[i];
		draft_address_text(m, address);
		if (configuration_index(head, m->id) == CONFIGURATION_NOBODY)
			(void)printf(
			    "member %u (%s) has left and exits by itself; delete its bundle "
			    "and its data\n",
			    m->id, address);
	}
	return 0;
}

/* ---- oskr member ------------------------------------------------------------------------ */

static int
nothing_to_do(const struct console *c)
{
	(void)printf("nothing to change: epoch %lu is already so\n", console_head(c)->epoch);
	return 0;
}

static int
add_plan(struct console *c)
{
	plan_clear();
	for (uint32_t i = 0; i < c->words_count; i++) {
		struct configuration_member m = {0};
		if (draft_address(&m, c->words[i]) != 0 ||
		    (draft_member_at(console_head(c), &m) == CONFIGURATION_NOBODY &&
			newcomer_add(&m) != 0))
			return PROGRAM_BAD_START;
	}
	return plan.count > 0 ? plan_apply(c) : nothing_to_do(c);
}

/* Returns its index, or CONFIGURATION_NOBODY as console_member() does. */
static uint32_t
leaver_add(const struct console *c, const char *word)
{
	uint32_t index = console_member(c, word);
	if (index == CONFIGURATION_NOBODY)
		return index;
	if ((plan.leavers >> index & 1) != 0) {
		(void)command_fail("member '%.100s' is given twice", word);
		return CONFIGURATION_NOBODY;
	}
	plan.leavers |= UINT64_C(1) << index;
	return index;
}

static int
remove_plan(struct console *c)
{
	plan_clear();
	for (uint32_t i = 0; i < c->words_count; i++) {
		if (leaver_add(c, c->words[i]) == CONFIGURATION_NOBODY)
			return PROGRAM_BAD_START;
	}
	return plan_apply(c);
}

static int
replace_plan(struct console *c)
{
	plan_clear();
	if (c->words_count > 1 && c->words_count % 2 != 0)
		return command_fail("give pairs: each member, then the host that replaces it");
	for (uint32_t i = 0; i < c->words_count; i += 2) {
		uint32_t index = leaver_add(c, c->words[i]);
		if (index == CONFIGURATION_NOBODY)
			return PROGRAM_BAD_START;
		struct configuration_member m = console_head(c)->members[index];
		if ((c->words_count > 1 && draft_address(&m, c->words[i + 1]) != 0) ||
		    newcomer_add(&m) != 0)
			return PROGRAM_BAD_START;
	}
	return plan_apply(c);
}

/* Nothing proves the new address beforehand, so the others must be able to do without it. */
static int
move_plan(struct console *c)
{
	const struct configuration *head = console_head(c);
	uint32_t index = console_member(c, c->words[0]);
	if (index == CONFIGURATION_NOBODY ||
	    draft_address(&c->next.members[index], c->words[1]) != 0)
		return PROGRAM_BAD_START;
	if (c->next.members[index].port != head->members[index].port)
		return command_fail(
		    "a member keeps its port, %u: give that, or use `oskr member replace`",
		    head->members[index].port);
	if (draft_member_at(head, &c->next.members[index]) == index)
		return nothing_to_do(c);
	uint64_t others = admin_serving(&c->admin) & ~(UINT64_C(1) << index);
	if (quorum_count(others) < configuration_quorum(head) ||
	    (head->sequencers_count > 0 &&
		(others & set_lower(quorum_everybody(head->sequencers_count))) == 0))
		return command_fail("this could lose the quorum: the others cannot serve without "
				    "member %u; start them, or use `oskr member replace`",
		    head->members[index].id);
	return CONSOLE_CHANGE;
}

static int
list_plan(struct console *c)
{
	const struct configuration *head = console_head(c);
	char address[COMMAND_ADDRESS_SIZE];
	int width = (int)strlen("MEMBER");
	for (uint32_t i = 0; i < head->members_count; i++) {
		draft_address_text(&head->members[i], address);
		width = RTE_MAX(width, (int)strlen(address));
	}
	(void)printf("ID  %-*s  STATE     CLIENT  FEATURES\n", width, "MEMBER");
	for (uint32_t i = 0; i < head->members_count; i++) {
		const struct statement_report *r = &c->admin.members[i];
		const char *state =
		    (admin_serving(&c->admin) >> i & 1) != 0 ? "serving" : "joining";
		char features[COMMAND_NAME_SIZE] = "-";
		if (r->kind != 0)
			(void)snprintf(features, sizeof(features), "%u", r->features);
		if (r->kind == 0 || r->stopped)
			state = r->kind == 0 ? "down" : "changing";
		draft_address_text(&head->members[i], address);
		(void)printf("%-3u %-*s  %-8s  %-6u  %s\n", head->members[i].id, width, address,
		    state, head->members[i].seat, features);
	}
	(void)printf("epoch %lu: %s, f = %u, feature version %u\n", head->epoch, head->mode,
	    head->f, head->features);
	return 0;
}

int
command_member(const struct verb_line *line)
{
	static const struct console_job jobs[] = {
	    {"list", "member list", 0, 0, true, list_plan, NULL, NULL},
	    {"add", "member add HOST[:PORT]...", 1, LIMIT_MEMBERS, false, add_plan, bundles_write,
		NULL},
	    {"remove", "member remove MEMBER...", 1, LIMIT_MEMBERS, false, remove_plan, NULL,
		leavers_print},
	    {"replace", "member replace MEMBER [HOST[:PORT] [MEMBER HOST[:PORT]]...]", 1,
		2 * LIMIT_MEMBERS, false, replace_plan, bundles_write, leavers_print},
	    {"move", "member move MEMBER HOST[:PORT]", 2, 2, false, move_plan, NULL, NULL},
	};
	const char *first = line->operands_count > 0 ? line->operands[0] : "";
	if ((strcmp(first, "list") == 0 || strcmp(first, "move") == 0) &&
	    (line->texts[VERB_FAULTS] != NULL || line->texts[VERB_SEQUENCERS] != NULL))
		return command_fail(
		    "`member %s` keeps --faults and --sequencers: leave them out", first);
	int status = console_run(line, jobs, RTE_DIM(jobs));
	plan_clear();
	return status;
}

/* ---- oskr protocol ---------------------------------------------------------------------- */

static int
hosts_take(struct console *c)
{
	const struct configuration *head = console_head(c);
	plan.leavers = c->words_count > 1 ? set_lower(quorum_everybody(head->members_count)) : 0;
	for (uint32_t i = 1; i < c->words_count; i++) {
		struct configuration_member m = {0};
		if (draft_address(&m, c->words[i]) != 0)
			return PROGRAM_BAD_START;
		uint32_t index = draft_member_at(head, &m);
		if (index != CONFIGURATION_NOBODY)
			plan.leavers &= ~(UINT64_C(1) << index);
		else if (newcomer_add(&m) != 0)
			return PROGRAM_BAD_START;
	}
	return 0;
}

/* Naming a mode resets the options whose defaults or meaning depend on the mode. */
static int
options_take(struct console *c)
{
	static const enum option_id lasting[] = {OPTION_SLOTS, OPTION_APP_MEMORY, OPTION_MTU,
	    OPTION_ROUND_TRIP, OPTION_BATCH, OPTION_BATCH_TIMEOUT, OPTION_VIEW_TIMEOUT};
	static struct configuration_options present;
	struct option_list kept = {0};
	if (!configuration_options_get(console_head(c), &present))
		return command_fail(
		    "the cluster has an option that this release lacks: use a later one");
	for (size_t i = 0; i < RTE_DIM(lasting); i++) {
		const struct option_word *word = option_list_find(&present.list, lasting[i]);
		if (word != NULL)
			option_list_set(&kept, word->id, word->text);
	}
	return draft_options(&c->next, c->words_count > 0 ? &kept : &present.list, c->line);
}

static int
protocol_plan(struct console *c)
{
	const struct configuration *head = console_head(c);
	const struct configuration *next = &c->next;
	plan_clear();
	if ((c->words_count > 0 && draft_mode(&c->next, c->words[0]) != 0) || hosts_take(c) != 0 ||
	    plan_apply(c) != CONSOLE_CHANGE || options_take(c) != 0)
		return PROGRAM_BAD_START;
	if (plan.count == 0 && plan.leavers == 0 && strcmp(next->mode, head->mode) == 0 &&
	    strcmp(next->options, head->options) == 0 && next->f == head->f &&
	    next->instances == head->instances && next->sequencers_count == head->sequencers_count)
		return nothing_to_do(c);
	return CONSOLE_CHANGE;
}

int
command_protocol(const struct verb_line *line)
{
	static const struct console_job job = {NULL, "protocol [MODE [HOST[:PORT]...]] [OPTION...]",
	    0, 1 + LIMIT_MEMBERS, false, protocol_plan, bundles_write, leavers_print};
	int status = console_run(line, &job, 1);
	plan_clear();
	return status;
}

/* ---- oskr upgrade ----------------------------------------------------------------------- */

static int
upgrade_plan(struct console *c)
{
	const struct configuration *head = console_head(c);
	const struct statement_report *reports = c->admin.members;
	uint32_t oldest = 0;
	uint32_t newest = 0;
	for (uint32_t i = 0; i < head->members_count; i++) {
		if (reports[i].kind == 0)
			return command_fail("member %u is down, so its release is unknown: start, "
					    "replace or remove it",
			    head->members[i].id);
		oldest = reports[i].features < reports[oldest].features ? i : oldest;
		newest = reports[i].features > reports[newest].features ? i : newest;
	}
	c->next.features = reports[oldest].features;
	/* An earlier release may have raised the version without the settings that it brings. */
	if (c->next.features >= features_newest() && options_take(c) != 0)
		return PROGRAM_BAD_START;
	if (c->next.features > head->features || strcmp(c->next.options, head->options) != 0)
		return CONSOLE_CHANGE;
	if (reports[newest].features > head->features)
		return command_fail("member %u can only run feature version %u: install the new "
				    "release there and restart it",
		    head->members[oldest].id, reports[oldest].features);
	(void)printf("nothing to change: feature version %u is the highest that the members have\n",
	    head->features);
	return 0;
}

static int
upgrade_finish(struct console *c)
{
	(void)printf("feature version %u is enabled\n", console_head(c)->features);
	return 0;
}

int
command_upgrade(const struct verb_line *line)
{
	static const struct console_job job = {
	    NULL, "upgrade", 0, 0, false, upgrade_plan, NULL, upgrade_finish};
	return console_run(line, &job, 1);
}
