/* SPDX-License-Identifier: Apache-2.0 */
/*
 * engine/store/resp/dialog*.c and turn.c: what a connection is told, with a store that repeats what
 * it was asked. Stories are what a person types, and what must come back.
 */
#include "engine/store/resp/dialog.h"

#include "crypto/notary.h"
#include "engine/base/check.h"
#include "engine/store/resp/slowlog.h"
#include "tests/support/unit.h"

enum { SIZE = 1 << 16, OP_SIZE_MAX = 1 << 14, SCRIPT_SIZE_MAX = 1 << 17, BLOCKS_SIZE = 1 << 20 };

static struct rig {
	struct blocks blocks;
	struct dialog_server server;
	struct dialog dialog;
	struct turn turn;
	char mark;		  /* of every key */
	uint32_t answers_max;	  /* of an operation; 0: all that it asks for */
	uint32_t operations;	  /* so far */
	uint32_t operations_read; /* of these, those that change nothing */
	const char *error;	  /* of the store */
	char told[SIZE];
	uint8_t text[4 * SIZE];
	uint8_t op[OP_SIZE_MAX];
	uint8_t script[SCRIPT_SIZE_MAX];
	struct command_argument words[RESP_WORDS_MAX];
} rig;

static const struct dialog_setting settings[] = {
    {"save", ""}, {"maxmemory", "5"}, {"maxclients", "7"}};

static void
info(void *self, const char *section, struct resp_text *text)
{
	(void)self;
	resp_print(text, "# %s\r\n", section);
}

static void
list(void *self, const struct dialog_victims *whom, struct resp_text *text)
{
	(void)self;
	resp_print(text, "%s\n", whom->id != 0 ? "one" : "all");
}

static uint32_t
kill_(void *self, const struct dialog_victims *victims, struct dialog *asks)
{
	(void)self;
	asks->leaving = !victims->spare;
	return victims->id == 0 ? 1 : (uint32_t)victims->id;
}

static void
rig_open(const char *password)
{
	memset(&rig, 0, sizeof(rig));
	CU_ASSERT_TRUE_FATAL(blocks_open(&rig.blocks, BLOCKS_SIZE));
	rig.mark = 'm';
	rig.server = (struct dialog_server){
	    .blocks = &rig.blocks,
	    .op_size_max = OP_SIZE_MAX,
	    .words = rig.words,
	    .password_size = (uint32_t)strlen(password),
	    .settings = settings,
	    .settings_count = sizeof(settings) / sizeof(settings[0]),
	    .info = info,
	    .list = list,
	    .users.sha256 = notary_sha256,
	    .kill = kill_,
	};
	for (uint32_t i = 0; i < rig.server.password_size; i++)
		rig.server.password[i] = (uint8_t)password[i];
	rig.turn = (struct turn){
	    .op = rig.op,
	    .op_size_max = OP_SIZE_MAX,
	    .script = rig.script,
	    .script_size_max = SCRIPT_SIZE_MAX,
	};
	dialog_open(&rig.dialog, &rig.server, 9);
}

static void
rig_close(void)
{
	dialog_close(&rig.dialog, &rig.server);
	/* Whatever was said, nothing is left. */
	CU_ASSERT_EQUAL(rig.blocks.used, 0);
	blocks_close(&rig.blocks);
}

/* Repeats a command and its arguments. False: nothing after it is executed. */
static bool
command_execute(const uint8_t **at, struct resp_text *answers)
{
	uint16_t head[2];
	char line[256];
	memcpy(head, *at, sizeof(head));
	*at += COMMAND_HEADER_SIZE;
	uint32_t db = head[0] >> COMMAND_DB_SHIFT;
	head[0] = (uint16_t)command_plain(head[0]);
	const char *name = commands[head[0]].name;
	int size = snprintf(line, sizeof(line), "+%.0u%s", db, name != NULL ? name : "");
	bool marked = true;
	for (uint32_t i = 0; i < head[1]; i++) {
		uint32_t argument_size;
		memcpy(&argument_size, *at, 4);
		marked &= i % 2 == 0 || (argument_size == 1 && (*at)[4] == (uint8_t)rig.mark);
		if (size < 100)
			size += snprintf(line + size, sizeof(line) - (size_t)size, " %.*s",
			    (int)(argument_size < 100 ? argument_size : 100),
			    (const char *)*at + 4);
		*at += 4 + argument_size;
	}
	if (head[0] == COMMAND_MARK)
		resp_bulk(answers, &rig.mark, 1);
	else if (head[0] == COMMAND_UNLESS)
		resp_print(answers, "%s", marked ? "+OK\r\n" : "_\r\n");
	else
		resp_line(answers, "%s", line);
	return head[0] != COMMAND_UNLESS || marked;
}

/* Executes as many commands as it will, and says how many. */
static struct turn_answers
list_execute(const uint8_t *op, uint32_t size)
{
	static uint8_t bytes[SIZE];
	struct resp_text text = {bytes, 0, sizeof(bytes), 3, false};
	uint32_t asked;
	uint32_t done = 0;
	const uint8_t *at = op + COMMANDS_HEADER_SIZE;
	bool whole = (op[1] & COMMANDS_WHOLE) != 0;
	memcpy(&asked, op + 4, 4);
	CU_ASSERT_EQUAL_FATAL(op[0], KV_COMMANDS);
	CU_ASSERT(asked > 0);
	rig.operations++;
	for (bool on = true; on && done < asked; done++) {
		if (!whole && rig.answers_max > 0 && done == rig.answers_max)
			break;
		on = command_execute(&at, &text);
	}
	CU_ASSERT(done < asked || at == op + size);
	if (rig.error != NULL)
		return (struct turn_answers){.error = rig.error};
	return (struct turn_answers){.at = bytes, .end = bytes + text.size, .count = done};
}

/* Asks the store as often as the turn needs, and tells the client. */
static void
turn_finish(void)
{
	struct turn *t = &rig.turn;
	struct turn_script script = {t->script, t->script + t->script_size};
	struct turn_answers answers = {0};
	struct resp_text text = {rig.text, 0, sizeof(rig.text), rig.dialog.version, false};
	uint8_t *op = t->op;
	uint32_t left = t->commands_count;
	uint32_t size = t->op_size;
	rig.operations_read += size > 0 && t->reads;
	for (;;) {
		if (size > 0)
			answers = list_execute(op, size);
		uint32_t count = answers.count;
		bool played = dialog_play(&rig.dialog, &rig.server, &script, &answers, &text);
		left -= count;
		if (played)
			break;
		CU_ASSERT_FATAL(size > 0 && left > 0);
		uint32_t done = turn_op_rest(op, count, left);
		op += done;
		size -= done;
	}
	CU_ASSERT_FALSE(text.cut);
	CU_ASSERT_FATAL(strlen(rig.told) + text.size < sizeof(rig.told));
	strncat(rig.told, (const char *)text.bytes, text.size);
}

/* What is told to a client that sends this at once; ends are shown as "|". */
static const char *
talk(const char *said)
{
	static uint8_t bytes[SIZE];
	uint32_t size = (uint32_t)strlen(said);
	uint32_t at = 0;
	bool part = false;
	memcpy(bytes, said, size + 1);
	rig.told[0] = '\0';
	while (at < size && !part && !rig.dialog.leaving) {
		turn_begin(&rig.turn);
		at +=
		    dialog_hear(&rig.dialog, &rig.server, &rig.turn, bytes + at, size - at, &part);
		turn_finish();
	}
	char *to = rig.told;
	for (const char *from = rig.told; *from != '\0'; from++) {
		if (*from != '\r')
			*to++ = *from == '\n' ? '|' : *from;
	}
	*to = '\0';
	return rig.told;
}

#define TELLS(said, told) CU_ASSERT_STRING_EQUAL(talk(said), told)

/* As programs send it, so that several are one turn. */
#define GET_A "*2\r\n$3\r\nGET\r\n$1\r\na\r\n"
#define PING  "*1\r\n$4\r\nPING\r\n"
#define MULTI "*1\r\n$5\r\nMULTI\r\n"
#define EXEC  "*1\r\n$4\r\nEXEC\r\n"

static void
a_pipeline_is_one_operation(void)
{
	rig_open("");
	TELLS(GET_A PING GET_A GET_A PING, "+GET a|+PONG|+GET a|+GET a|+PONG|");
	CU_ASSERT_EQUAL(rig.operations, 1);
	CU_ASSERT_EQUAL(rig.operations_read, 1);
	TELLS("set a b\r\n", "+SET a b|");
	CU_ASSERT_EQUAL(rig.operations_read, 1);
	/* Answers that have no room are asked for anew. */
	rig.answers_max = 2;
	rig.operations = 0;
	TELLS(GET_A GET_A PING GET_A GET_A GET_A, "+GET a|+GET a|+PONG|+GET a|+GET a|+GET a|");
	CU_ASSERT_EQUAL(rig.operations, 3);
	rig_close();
}

#define SELECT_2 "*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n"

static void
commands_carry_their_database(void)
{
	rig_open("");
	TELLS(GET_A SELECT_2 GET_A, "+GET a|+OK|+2GET a|");
	CU_ASSERT_EQUAL(rig.operations, 1);
	TELLS("select -1\r\nget a\r\nreset\r\nget a\r\n",
	    "-ERR DB index is out of range|+2GET a|+RESET|+GET a|");
	TELLS(MULTI SELECT_2 "discard\r\n" GET_A, "+OK|+QUEUED|+OK|+GET a|");
	TELLS("watch a\r\n" MULTI SELECT_2, "+OK|+OK|+QUEUED|");
	rig.mark = 'n';
	TELLS(EXEC GET_A, "*-1|+GET a|");
	TELLS(MULTI GET_A SELECT_2 "select 16\r\n" GET_A, "+OK|+QUEUED|+QUEUED|+QUEUED|+QUEUED|");
	TELLS(EXEC GET_A, "*4|+GET a|+OK|-ERR DB index is out of range|+2GET a|+2GET a|");
	TELLS(MULTI GET_A EXEC, "+OK|+QUEUED|*1|+2GET a|");
	rig_close();
}

static void
a_transaction_is_one_operation(void)
{
	rig_open("");
	rig.answers_max = 1;
	TELLS("multi\r\nset a 1\r\nping\r\nget a\r\nexec\r\n",
	    "+OK|+QUEUED|+QUEUED|+QUEUED|*3|+SET a 1|+PONG|+GET a|");
	CU_ASSERT_EQUAL(rig.operations, 1);
	CU_ASSERT_EQUAL(rig.operations_read, 0);
	TELLS(MULTI GET_A EXEC, "+OK|+QUEUED|*1|+GET a|");
	TELLS("multi\r\nexec\r\n", "+OK|*0|");
	TELLS("multi\r\nping\r\nexec\r\n", "+OK|+QUEUED|*1|+PONG|");
	CU_ASSERT_EQUAL(rig.operations, 2);
	TELLS(
	    "multi\r\nset a 1\r\ndiscard\r\nexec\r\n", "+OK|+QUEUED|+OK|-ERR EXEC without MULTI|");
	TELLS("discard\r\n", "-ERR DISCARD without MULTI|");
	TELLS("multi\r\nmulti\r\nexec\r\n", "+OK|-ERR MULTI calls can not be nested|*0|");
	rig_close();
}

static void
a_wrong_command_spoils_a_transaction(void)
{
	static const char refused[] =
	    "-EXECABORT Transaction discarded because of previous errors.|";
	char told[512];
	rig_open("");
	snprintf(told, sizeof(told),
	    "+OK|+QUEUED|-ERR wrong number of arguments for 'get' command|+QUEUED|%s", refused);
	TELLS("multi\r\nset a 1\r\nget\r\nget a\r\nexec\r\n", told);
	snprintf(told, sizeof(told),
	    "+OK|-ERR unknown command 'foo', with args beginning with: 'a' 'b' |%s", refused);
	TELLS("multi\r\nfoo a b\r\nexec\r\n", told);
	CU_ASSERT_EQUAL(rig.operations, 0);
	TELLS("exec\r\n", "-ERR EXEC without MULTI|");
	rig_close();
}

static void
a_watched_key_that_changes_stops_exec(void)
{
	rig_open("");
	TELLS("watch a b\r\nmulti\r\nget a\r\nexec\r\n", "+OK|+OK|+QUEUED|*1|+GET a|");
	TELLS("watch a b\r\n", "+OK|");
	rig.mark = 'n';
	TELLS("multi\r\nget a\r\nping\r\nexec\r\n", "+OK|+QUEUED|+QUEUED|*-1|");
	/* That was all: the next one watches nothing. */
	rig.mark = 'o';
	TELLS("multi\r\nget a\r\nexec\r\n", "+OK|+QUEUED|*1|+GET a|");
	TELLS("watch a\r\nunwatch\r\n", "+OK|+OK|");
	rig.mark = 'p';
	TELLS("multi\r\nget a\r\nexec\r\n", "+OK|+QUEUED|*1|+GET a|");
	/* Too late: it has no effect. */
	TELLS("watch a\r\n", "+OK|");
	rig.mark = 'q';
	TELLS("multi\r\nunwatch\r\nexec\r\n", "+OK|+QUEUED|*-1|");
	TELLS("multi\r\nwatch a\r\nexec\r\n", "+OK|-ERR WATCH inside MULTI is not allowed|*0|");
	TELLS("hello 3\r\nwatch a\r\n",
	    "%7|$6|server|$4|oskr|$7|version|$5|7.0.0|$5|proto|:3|$2|id|:9|"
	    "$4|mode|$10|standalone|$4|role|$6|master|$7|modules|*0|+OK|");
	rig.mark = 'r';
	TELLS("multi\r\nget a\r\nexec\r\n", "+OK|+QUEUED|_|");
	rig_close();
}

static void
the_stores_errors_are_told(void)
{
	rig_open("");
	rig.error = "ERR no";
	TELLS(GET_A PING GET_A, "-ERR no|+PONG|-ERR no|");
	TELLS("multi\r\nget a\r\nget b\r\nexec\r\n", "+OK|+QUEUED|+QUEUED|-ERR no|");
	TELLS("watch a\r\n", "-ERR no|");
	rig.error = NULL;
	TELLS("multi\r\nexec\r\n", "+OK|-EXECABORT Transaction discarded because WATCH failed.|");
	TELLS("multi\r\nget a\r\nexec\r\n", "+OK|+QUEUED|*1|+GET a|");
	rig_close();
}

static void
an_oversized_watch_aborts_exec(void)
{
	static char said[SIZE];
	rig_open("");
	for (int watch = 0; watch < 2; watch++) {
		snprintf(said, sizeof(said), "*2\r\n$5\r\n%s\r\n$%d\r\n%0*d\r\n",
		    watch ? "WATCH" : "TOUCH", 2 * OP_SIZE_MAX, 2 * OP_SIZE_MAX, 0);
		CU_ASSERT_PTR_NOT_NULL(strstr(talk(said), "-ERR a command exceeds"));
		CU_ASSERT_EQUAL(strstr(talk(MULTI GET_A EXEC), "-EXECABORT") != NULL, watch);
	}
	rig_close();
}

static void
strangers_are_asked_for_the_password(void)
{
	rig_open("secret");
	TELLS("get a\r\n", "-NOAUTH Authentication required.|");
	TELLS("ping\r\nmulti\r\n",
	    "-NOAUTH Authentication required.|-NOAUTH Authentication required.|");
	TELLS("auth secre\r\n", "-WRONGPASS invalid username-password pair or user is disabled.|");
	TELLS(
	    "auth secrets\r\n", "-WRONGPASS invalid username-password pair or user is disabled.|");
	TELLS("auth root secret\r\n",
	    "-WRONGPASS invalid username-password pair or user is disabled.|");
	TELLS("hello 3 auth default wrong\r\n",
	    "-WRONGPASS invalid username-password pair or user is disabled.|");
	TELLS("get a\r\n", "-NOAUTH Authentication required.|");
	CU_ASSERT_EQUAL(rig.operations, 0);
	TELLS("auth secret\r\nget a\r\n", "+OK|+GET a|");
	TELLS("reset\r\nget a\r\n", "+RESET|-NOAUTH Authentication required.|");
	TELLS("auth default secret\r\nget a\r\n", "+OK|+GET a|");
	rig_close();
}

static void
limits_are_named(void)
{
	static char said[SIZE];
	static char value[OP_SIZE_MAX + 1];
	memset(value, 'x', sizeof(value) - 1);
	rig_open("");
	snprintf(said, sizeof(said), "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s\r\n" PING,
	    OP_SIZE_MAX, value);
	TELLS(said, "-ERR a command exceeds the limit of 16384 bytes|+PONG|");
	CU_ASSERT_EQUAL(rig.operations, 0);
	/* A transaction grows up to that, and no further. */
	snprintf(said, sizeof(said), "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$9000\r\n%.9000s\r\n", value);
	TELLS("multi\r\n", "+OK|");
	TELLS(said, "+QUEUED|");
	TELLS(said, "-ERR a transaction exceeds the limit of 16384 bytes|");
	TELLS("exec\r\n", "-EXECABORT Transaction discarded because of previous errors.|");
	rig_close();
}

static void
a_long_pipeline_is_cut(void)
{
	static char said[SIZE];
	enum { COUNT = 1100 };
	rig_open("");
	char *end = said;
	for (int i = 0; i < COUNT; i++)
		end = stpcpy(end, GET_A);
	const char *told = talk(said);
	uint32_t answers = 0;
	for (const char *at = told; (at = strstr(at, "+GET a|")) != NULL; at++)
		answers++;
	CU_ASSERT_EQUAL(answers, COUNT);
	CU_ASSERT_EQUAL(rig.operations, (COUNT + TURN_COMMANDS_MAX - 1) / TURN_COMMANDS_MAX);
	/* Beside other busy connections its turns are shorter, down to a floor. */
	rig.operations = 0;
	rig.turn.commands_max = turn_share(162, 0);
	(void)talk(said);
	CU_ASSERT_EQUAL(rig.operations, COUNT / 100);
	CU_ASSERT_EQUAL(turn_share(31, 0), TURN_COMMANDS_MAX);
	CU_ASSERT_EQUAL(turn_share(10000, 0), TURN_SHARE_MIN);
	CU_ASSERT_EQUAL(turn_share(10000, 5), 1);
	rig_close();
}

static void
connections_are_asked_about(void)
{
	rig_open("");
	TELLS("client id\r\nclient getname\r\nclient setname joe\r\nclient getname\r\n",
	    ":9|$-1|+OK|$3|joe|");
	TELLS(
	    "client setinfo lib-name x\r\nclient setinfo lib-foo x\r\n", "+OK|-ERR syntax error|");
	TELLS("client no-evict on\r\nclient no-touch maybe\r\n", "+OK|-ERR syntax error|");
	TELLS("client list\r\nclient info\r\ninfo memory\r\n", "$4|all||$4|one||$10|# memory||");
	TELLS("client foo\r\n", "-ERR unknown subcommand 'foo'. Try CLIENT HELP.|");
	TELLS("client kill id 3\r\nclient kill id x\r\n", ":3|-ERR syntax error|");
	TELLS("config get max* save\r\nconfig get nothing\r\n",
	    "*6|$4|save|$0||$9|maxmemory|$1|5|$10|maxclients|$1|7|*0|");
	TELLS("select 0\r\nselect 16\r\nselect x\r\n",
	    "+OK|-ERR DB index is out of range|-ERR value is not an integer or out of range|");
	TELLS("echo hi\r\nping hi\r\nping a b\r\n",
	    "$2|hi|$2|hi|-ERR wrong number of arguments for 'ping' command|");
	TELLS("command info get nope\r\n",
	    "*2|*10|$3|get|:2|*2|+readonly|+fast|:1|:1|:1|*3|+@read|+@string|+@fast|*0|*0|*0|$-1|");
	TELLS("client kill 1.2.3.4:5\r\nping\r\n", "+OK|");
	CU_ASSERT_TRUE(rig.dialog.leaving);
	rig_close();
}

static void
who_leaves_is_told_so(void)
{
	rig_open("");
	TELLS("get a\r\nquit\r\nget a\r\n", "+GET a|+OK|");
	CU_ASSERT_TRUE(rig.dialog.leaving);
	rig_close();
	rig_open("");
	TELLS(GET_A "*1\r\n:5\r\n" GET_A, "+GET a|-ERR Protocol error: expected '$', got ':'|");
	CU_ASSERT_TRUE(rig.dialog.leaving);
	CU_ASSERT_EQUAL(rig.server.errors, 1);
	rig_close();
}

static void
replies_can_be_switched_off(void)
{
	rig_open("");
	TELLS("get a\r\nclient reply skip\r\nget b\r\nget c\r\n", "+GET a|+GET c|");
	TELLS("client reply off\r\nget a\r\nnonsense\r\nclient reply skip\r\nping\r\nping\r\n", "");
	TELLS("client reply on\r\nget d\r\n", "+OK|+GET d|");
	CU_ASSERT_EQUAL(rig.operations, 5);
	rig_close();
}

static void
keys_of_commands_are_named(void)
{
	rig_open("");
	TELLS("command getkeys mset a 1 b 2\r\n", "*2|$1|a|$1|b|");
	TELLS("command getkeys zunionstore d 2 a b weights 1 2\r\n", "*3|$1|d|$1|a|$1|b|");
	TELLS("command getkeys sort a by store store d\r\n", "*2|$1|a|$1|d|");
	TELLS("command getkeys xread count 1 streams a b 0 0\r\n", "*2|$1|a|$1|b|");
	TELLS(
	    "command getkeys lmpop 3 a left\r\n", "-ERR Invalid arguments specified for command|");
	TELLS("command getkeys object help\r\n", "-ERR Invalid arguments specified for command|");
	TELLS("command getkeys ping a\r\n", "-ERR The command has no key arguments|");
	TELLS("command getkeys get a b\r\n",
	    "-ERR Invalid number of arguments specified for command|");
	rig.server.copies_count = 2;
	TELLS("wait 1 0\r\n", ":2|");
	rig_close();
}

static void
the_slow_log_keeps_the_latest(void)
{
	static struct slowlog log;
	rig_open("");
	rig.server.slowlog = &log;
	const struct command_argument key = {(const uint8_t *)"a", 1};
	uint32_t size = commands_begin(rig.op, 0);
	for (uint32_t i = 0; i < 2; i++)
		size = commands_append(rig.op, size, OP_SIZE_MAX, COMMAND_GET, &key, 1);
	for (uint32_t i = 0; i < 200; i++)
		slowlog_add(&log, rig.op)->duration_us = i + 1000;
	TELLS("slowlog len\r\n", ":128|");
	TELLS("slowlog get 1\r\n",
	    "*1|*6|:199|:0|:1199|*3|$3|GET|$1|a|$21|... (1 more commands)|$0||$0||");
	TELLS("slowlog reset\r\nslowlog get\r\n", "+OK|*0|");
	rig_close();
}

static const struct unit_story stories[] = {
    {"a pipeline is one operation", a_pipeline_is_one_operation},
    {"commands carry their database", commands_carry_their_database},
    {"a transaction is one operation", a_transaction_is_one_operation},
    {"a wrong command spoils a transaction", a_wrong_command_spoils_a_transaction},
    {"a watched key that changes stops EXEC", a_watched_key_that_changes_stops_exec},
    {"the store's errors are told", the_stores_errors_are_told},
    {"an oversized WATCH aborts EXEC", an_oversized_watch_aborts_exec},
    {"strangers are asked for the password", strangers_are_asked_for_the_password},
    {"limits are named", limits_are_named},
    {"a long pipeline is cut", a_long_pipeline_is_cut},
    {"connections are asked about", connections_are_asked_about},
    {"replies can be switched off", replies_can_be_switched_off},
    {"keys of commands are named", keys_of_commands_are_named},
    {"the slow log keeps the latest", the_slow_log_keeps_the_latest},
    {"who leaves is told so", who_leaves_is_told_so},
};

UNIT_MAIN("dialog", stories)
