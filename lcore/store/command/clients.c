/* SPDX-License-Identifier: Apache-2.0 */
/* oskr client and oskr key: which keys the cluster accepts. */
#include <string.h>
#include <unistd.h>

#include "lcore/store/command/console.h"

enum { NAME_SIZE_MAX = 64 };

/* ---- A client's bundle, named by the last operand --------------------------------------- */

static void
bundle_path(const struct console *c, char path[BUNDLE_PATH_SIZE])
{
	(void)snprintf(path, BUNDLE_PATH_SIZE, "%s%.64s", c->beside, c->words[c->words_count - 1]);
}

static bool
bundle_has(const char *folder, uint32_t seat, const uint8_t *public33)
{
	struct key_pair pair;
	char path[BUNDLE_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	(void)snprintf(path, sizeof(path), "%.3000s/cluster-client-%u.pem", folder, seat);
	bool has = keys_load_secret(path, &pair, error) == 0 &&
		   memcmp(pair.public33, public33, CRYPTO_PUBLIC_SIZE) == 0;
	crypto_erase(&pair, sizeof(pair));
	return has;
}

/* Only once the key is in force, so that a bundle that exists works. */
static int
bundle_finish(struct console *c)
{
	const struct key_pair *key = console_key(c);
	char path[BUNDLE_PATH_SIZE];
	if (key == NULL)
		return PROGRAM_BAD_START;
	uint32_t seat = configuration_seat_of_key(console_head(c), key->public33);
	const struct folder f = {&c->admin.chain, NULL, BUNDLE_CLIENTS, key, 1};
	bundle_path(c, path);
	if (seat == CONFIGURATION_NOBODY)
		return command_fail(
		    "%.300s.pem, the new key, is lost: revoke the newest client key "
		    "and delete the file without .pem",
		    c->note);
	if (!bundle_has(path, seat, key->public33) && folder_write(&f, path) != 0)
		return PROGRAM_BAD_START;
	(void)printf("%s has client key %u. Copy it to one host, for a liboskr program or for:\n"
		     "  oskr start %s --listen 127.0.0.1:6379\n",
	    path, seat, path);
	return 0;
}

/* Puts this command's key in the seat; CONFIGURATION_NOBODY: in a vacant one. */
static int
seat_fill(struct console *c, uint32_t seat)
{
	const char *name = c->words[c->words_count - 1];
	size_t size =
	    strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
	const struct key_pair *key = console_key(c);
	char path[BUNDLE_PATH_SIZE];
	bundle_path(c, path);
	if (name[size] != '\0' || size > NAME_SIZE_MAX || strspn(name, "0123456789.") == size)
		return command_fail(
		    "bad name '%.100s': give one of letters, digits and '-', as in web-1", name);
	if (key == NULL)
		return PROGRAM_BAD_START;
	/* An interrupted run has brought the key in, and other changes have followed. */
	if (configuration_seat_of_key(console_head(c), key->public33) != CONFIGURATION_NOBODY)
		return CONSOLE_FINISH;
	if (access(path, F_OK) == 0)
		return command_fail("%.300s exists, and may hold a key: give another name", path);
	if (access(c->beside[0] != '\0' ? c->beside : ".", W_OK) != 0)
		return command_fail(
		    "cannot make %.300s: keep the bundle `admin` in a directory that "
		    "you can write to",
		    path);
	seat = seat != CONFIGURATION_NOBODY ? seat : console_seat(c);
	if (seat == CONFIGURATION_NOBODY)
		return PROGRAM_BAD_START;
	memcpy(c->next.seats[seat], key->public33, CRYPTO_PUBLIC_SIZE);
	return CONSOLE_CHANGE;
}

static uint32_t
seat_owner(const struct configuration *c, uint32_t seat)
{
	for (uint32_t i = 0; i < c->members_count; i++) {
		if (c->members[i].seat == seat)
			return c->members[i].id;
	}
	return CONFIGURATION_NOBODY;
}

/* The seats that a number or a bundle's name stands for, as a mask. 0: it has said why not. */
static uint64_t
seats_find(const struct console *c, const char *word)
{
	const struct configuration *head = console_head(c);
	char path[BUNDLE_PATH_SIZE];
	uint64_t number;
	uint64_t seats = 0;
	bool numeric = text_parse_count(text_of(word), UINT32_MAX, &number) == 0;
	(void)snprintf(
	    path, sizeof(path), "%s%.1000s", strchr(word, '/') != NULL ? "" : c->beside, word);
	for (uint32_t seat = 0; seat < head->seats_count; seat++) {
		if (configuration_seat_vacant(head, seat) ||
		    !(numeric ? seat == number : bundle_has(path, seat, head->seats[seat])))
			continue;
		if (seat_owner(head, seat) != CONFIGURATION_NOBODY) {
			(void)command_fail(
			    "client key %u belongs to member %u: use `oskr key rotate "
			    "member %u`, or remove that member",
			    seat, seat_owner(head, seat), seat_owner(head, seat));
			return 0;
		}
		seats |= UINT64_C(1) << seat;
	}
	if (seats == 0)
		(void)command_fail(
		    "'%.100s' names no client key of epoch %lu: give a bundle's name, "
		    "or a number from `oskr client list`",
		    word, head->epoch);
	return seats;
}

/* ---- oskr client ------------------------------------------------------------------------ */

static int
add_plan(struct console *c)
{
	return seat_fill(c, CONFIGURATION_NOBODY);
}

static int
revoke_plan(struct console *c)
{
	for (uint32_t i = 0; i < c->words_count; i++) {
		uint64_t seats = seats_find(c, c->words[i]);
		if (seats == 0)
			return PROGRAM_BAD_START;
		for (; seats != 0; seats &= seats - 1)
			memset(c->next.seats[__builtin_ctzll(seats)], 0, CRYPTO_PUBLIC_SIZE);
	}
	return CONSOLE_CHANGE;
}

static int
list_plan(struct console *c)
{
	const struct configuration *head = console_head(c);
	(void)printf("CLIENT  KEY               USE\n");
	for (uint32_t seat = 0; seat < head->seats_count; seat++) {
		if (configuration_seat_vacant(head, seat))
			continue;
		(void)printf("%-6u  ", seat);
		for (size_t i = 1; i <= sizeof(uint64_t); i++)
			(void)printf("%02x", head->seats[seat][i]);
		if (seat_owner(head, seat) != CONFIGURATION_NOBODY)
			(void)printf("  member %u\n", seat_owner(head, seat));
		else
			(void)printf("  front end or program\n");
	}
	return 0;
}

int
command_client(const struct verb_line *line)
{
	static const struct console_job jobs[] = {
	    {"list", "client list", 0, 0, true, list_plan, NULL, NULL},
	    {"add", "client add NAME", 1, 1, false, add_plan, NULL, bundle_finish},
	    {"revoke", "client revoke CLIENT...", 1, LIMIT_CLIENT_NODES, false, revoke_plan, NULL,
		NULL},
	};
	return console_run(line, jobs, RTE_DIM(jobs));
}

/* ---- oskr key rotate -------------------------------------------------------------------- */

static int
member_plan(struct console *c)
{
	for (uint32_t i = 0; i < c->words_count; i++) {
		uint32_t index = console_member(c, c->words[i]);
		if (index == CONFIGURATION_NOBODY)
			return PROGRAM_BAD_START;
		c->rekeyed |= UINT64_C(1) << index;
	}
	return CONSOLE_CHANGE;
}

static int
member_finish(struct console *c)
{
	(void)c;
	(void)printf(
	    "The new keys are in each member's data directory alone. If that is lost, use\n"
	    "`oskr member replace`. Delete the *.pem files in all copies of its bundle.\n");
	return 0;
}

static int
client_plan(struct console *c)
{
	const struct key_pair *key = console_key(c);
	if (key == NULL)
		return PROGRAM_BAD_START;
	/* The first operand no longer names a key then. */
	if (configuration_seat_of_key(console_head(c), key->public33) != CONFIGURATION_NOBODY)
		return CONSOLE_FINISH;
	uint64_t seats = seats_find(c, c->words[0]);
	if (quorum_count(seats) > 1)
		return command_fail("'%.100s' has several keys: give one's number", c->words[0]);
	return seats != 0 ? seat_fill(c, (uint32_t)__builtin_ctzll(seats)) : PROGRAM_BAD_START;
}

static int
admin_plan(struct console *c)
{
	const struct key_pair *key = console_key(c);
	if (key == NULL)
		return PROGRAM_BAD_START;
	memcpy(c->next.administrator, key->public33, CRYPTO_PUBLIC_SIZE);
	return CONSOLE_CHANGE;
}

static int
admin_finish(struct console *c)
{
	(void)printf("%s has the new key, and older copies of it are useless: back it up again.\n",
	    c->folder);
	return 0;
}

int
command_key(const struct verb_line *line)
{
	static const struct console_job jobs[] = {
	    {"member", "key rotate member MEMBER...", 1, LIMIT_MEMBERS, false, member_plan, NULL,
		member_finish},
	    {"client", "key rotate client CLIENT NAME", 2, 2, false, client_plan, NULL,
		bundle_finish},
	    {"admin", "key rotate admin", 0, 0, false, admin_plan, NULL, admin_finish},
	};
	static struct verb_line rest;
	if (line->operands_count == 0 || strcmp(line->operands[0], "rotate") != 0)
		return command_fail("give a subcommand: rotate; try --help");
	rest = *line;
	rest.operands++;
	rest.operands_count--;
	return console_run(&rest, jobs, RTE_DIM(jobs));
}
