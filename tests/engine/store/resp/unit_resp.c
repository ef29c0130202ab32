/* SPDX-License-Identifier: Apache-2.0 */
/*
 * engine/store/resp/resp.c and resp_answer.c: commands whole, in every two parts, byte for byte,
 * too large, and wrong; and what RESP3's answers are in RESP2.
 */
#include "engine/store/resp/resp.h"

#include "tests/support/unit.h"

enum { SIZE_MAX_HERE = 64, TEXT_SIZE = 4096 };

static struct command_argument words[RESP_WORDS_MAX];

/* Gives the first `size` bytes, from memory of just that size. */
static enum resp_status
part_read(struct resp_reader *r, const char *input, uint32_t size, struct resp_command *command,
    char *joined)
{
	uint8_t *bytes = malloc(size + 1);
	if (bytes == NULL)
		abort();
	memcpy(bytes, input, size);
	enum resp_status status = resp_read(r, bytes, size, SIZE_MAX_HERE, words, command);
	joined[0] = '\0';
	for (uint32_t i = 0; status == RESP_WHOLE && i < command->count; i++)
		snprintf(joined + strlen(joined), TEXT_SIZE - strlen(joined), "[%.*s]",
		    (int)words[i].size, (const char *)words[i].bytes);
	free(bytes);
	return status;
}

static const struct {
	const char *input;
	const char *words; /* each in brackets */
} commands_whole[] = {
    {"*1\r\n$4\r\nPING\r\n", "[PING]"},
    {"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$0\r\n\r\n", "[SET][a][]"},
    {"*2\r\n$3\r\nGET\r\n$4\r\n\r\n$1\r\n", "[GET][\r\n$1]"},
    {"*0\r\n", ""},
    {"*-1\r\n", ""},
    {"\r\n", ""},
    {"PING\r\n", "[PING]"},
    {"  get  a \n", "[get][a]"},
    {"set a \"b c\"\r\n", "[set][a][b c]"},
    {"set a \"\\x41\\n\\\"\"\r\n", "[set][a][A\n\"]"},
    {"set a 'b \\' \\n'\r\n", "[set][a][b ' \\n]"},
    {"set a ''\r\n", "[set][a][]"},
};

static void
commands_are_read_whole(void)
{
	for (size_t i = 0; i < sizeof(commands_whole) / sizeof(commands_whole[0]); i++) {
		const char *input = commands_whole[i].input;
		uint32_t size = (uint32_t)strlen(input);
		struct resp_reader r = {0};
		struct resp_command command;
		char joined[TEXT_SIZE];
		CU_ASSERT_EQUAL(part_read(&r, input, size, &command, joined), RESP_WHOLE);
		CU_ASSERT_EQUAL(command.size, size);
		CU_ASSERT_STRING_EQUAL(joined, commands_whole[i].words);
	}
}

static void
commands_are_read_in_any_parts(void)
{
	for (size_t i = 0; i < sizeof(commands_whole) / sizeof(commands_whole[0]); i++) {
		const char *input = commands_whole[i].input;
		uint32_t size = (uint32_t)strlen(input);
		for (uint32_t step = 1; step < size; step++) {
			struct resp_reader r = {0};
			struct resp_command command;
			char joined[TEXT_SIZE];
			for (uint32_t at = step; at < size; at += step) {
				CU_ASSERT_EQUAL(
				    part_read(&r, input, at, &command, joined), RESP_PART);
				CU_ASSERT_EQUAL(command.size, 0);
			}
			CU_ASSERT_EQUAL(part_read(&r, input, size, &command, joined), RESP_WHOLE);
			CU_ASSERT_STRING_EQUAL(joined, commands_whole[i].words);
		}
	}
}

static void
what_follows_stays(void)
{
	struct resp_reader r = {0};
	struct resp_command command;
	char joined[TEXT_SIZE];
	const char *input = "*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nECHO\r\n";
	CU_ASSERT_EQUAL(
	    part_read(&r, input, (uint32_t)strlen(input), &command, joined), RESP_WHOLE);
	CU_ASSERT_EQUAL(command.size, 14);
	CU_ASSERT_STRING_EQUAL(joined, "[PING]");
}

static void
nonsense_is_wrong(void)
{
	static const char *const inputs[] = {"*a\r\n", "*1a\r\n", "*1\r\n:1\r\n", "*1\r\n$-1\r\n",
	    "*1\r\n$a\r\n", "*1\r\n$3\r\nabcde", "*1\r\n$99999999999\r\n", "*99999999999\r\n",
	    "*\r\n", "*1\r\n$\r\n", "*1\r\nPING\r\n", "get \"a\r\n", "get 'a\r\n", "get \"a\"b\r\n",
	    "*1\r\n$536870913\r\n", "*1\rx"};
	for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++) {
		struct resp_reader r = {0};
		struct resp_command command;
		char joined[TEXT_SIZE];
		CU_ASSERT_EQUAL(
		    part_read(&r, inputs[i], (uint32_t)strlen(inputs[i]), &command, joined),
		    RESP_WRONG);
		CU_ASSERT_EQUAL(strncmp(command.error, "Protocol error: ", 16), 0);
	}
}

/* Feeds it all by steps, dropping what is done with. Returns how many were too large. */
static uint32_t
stream_read(const char *input, uint32_t size, uint32_t step, char *joined_last)
{
	struct resp_reader r = {0};
	uint32_t from = 0;
	uint32_t large = 0;
	uint32_t held_most = 0;
	for (uint32_t to = step < size ? step : size; from < size;) {
		struct resp_command command;
		enum resp_status status =
		    part_read(&r, input + from, to - from, &command, joined_last);
		CU_ASSERT_NOT_EQUAL_FATAL(status, RESP_WRONG);
		from += command.size;
		large += status == RESP_LARGE;
		held_most = to - from > held_most ? to - from : held_most;
		if (status == RESP_PART) {
			CU_ASSERT_FATAL(to < size);
			to = to + step < size ? to + step : size;
		}
	}
	/* What is passed over is not kept. */
	CU_ASSERT(held_most <= SIZE_MAX_HERE + step);
	return large;
}

static void
what_is_too_large_is_passed_over(void)
{
	char input[1024];
	char value[301];
	char joined[TEXT_SIZE];
	memset(value, 'x', sizeof(value) - 1);
	value[300] = '\0';
	int size = snprintf(input, sizeof(input),
	    "*3\r\n$3\r\nSET\r\n$300\r\n%s\r\n$300\r\n%s\r\n*1\r\n$4\r\nPING\r\n", value, value);
	for (uint32_t step = 1; step < (uint32_t)size; step++) {
		CU_ASSERT_EQUAL(stream_read(input, (uint32_t)size, step, joined), 1);
		CU_ASSERT_STRING_EQUAL(joined, "[PING]");
	}
}

static void
too_many_words_are_passed_over(void)
{
	enum { WORDS = RESP_WORDS_MAX + 1, WORD_SIZE = 7 };
	uint32_t size = 0;
	char *input = malloc(WORDS * WORD_SIZE + 64);
	struct resp_reader r = {0};
	struct resp_command command;
	CU_ASSERT_PTR_NOT_NULL_FATAL(input);
	size += (uint32_t)sprintf(input, "*%d\r\n", WORDS);
	for (uint32_t i = 0; i < WORDS; i++)
		size += (uint32_t)sprintf(input + size, "$1\r\na\r\n");
	CU_ASSERT_EQUAL(
	    resp_read(&r, (uint8_t *)input, size, UINT32_MAX, words, &command), RESP_LARGE);
	CU_ASSERT_EQUAL(command.size, size);
	CU_ASSERT(command.skipped.size == 1 && command.skipped.bytes[0] == 'a');
	free(input);
}

/* ---- Answers ----------------------------------------------------------------- */

static const struct {
	const char *three;
	const char *two;
} answers[] = {
    {"+OK\r\n", "+OK\r\n"},
    {"-ERR no\r\n", "-ERR no\r\n"},
    {":-12\r\n", ":-12\r\n"},
    {"$3\r\na\rb\r\n", "$3\r\na\rb\r\n"},
    {"_\r\n", "$-1\r\n"},
    {"#t\r\n", ":1\r\n"},
    {"#f\r\n", ":0\r\n"},
    {",1.25\r\n", "$4\r\n1.25\r\n"},
    {"(12345678901234567890\r\n", "$20\r\n12345678901234567890\r\n"},
    {"!5\r\nERR x\r\n", "-ERR x\r\n"},
    {"=7\r\ntxt:abc\r\n", "$3\r\nabc\r\n"},
    {"*2\r\n_\r\n$1\r\na\r\n", "*2\r\n$-1\r\n$1\r\na\r\n"},
    {"%1\r\n+a\r\n~2\r\n:1\r\n#t\r\n", "*2\r\n+a\r\n*2\r\n:1\r\n:1\r\n"},
    {"*0\r\n", "*0\r\n"},
    {"*2\r\n*2\r\n$1\r\na\r\n,1\r\n*2\r\n$1\r\nb\r\n,2.5\r\n",
	"*4\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n$3\r\n2.5\r\n"},
    {"*2\r\n$1\r\n0\r\n*2\r\n+a\r\n+b\r\n", "*2\r\n$1\r\n0\r\n*2\r\n+a\r\n+b\r\n"},
};

static void
answers_are_told_in_both_versions(void)
{
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		const uint8_t *at = (const uint8_t *)answers[i].three;
		const uint8_t *end = at + strlen(answers[i].three);
		CU_ASSERT_PTR_EQUAL_FATAL(resp_answer_end(at, end), end);
		for (uint8_t version = 2; version <= 3; version++) {
			uint8_t bytes[TEXT_SIZE] = {0};
			struct resp_text t = {bytes, 0, sizeof(bytes) - 1, version, false};
			resp_answer(&t, at, end);
			CU_ASSERT_STRING_EQUAL(
			    (const char *)bytes, version == 2 ? answers[i].two : answers[i].three);
		}
		/* Cut anywhere, it is no answer. */
		for (const uint8_t *cut = at; cut < end; cut++)
			CU_ASSERT_PTR_NULL(resp_answer_end(at, cut));
	}
}

static void
text_that_is_full_says_so(void)
{
	uint8_t bytes[8];
	struct resp_text t = {bytes, 0, sizeof(bytes), 2, false};
	resp_line(&t, "+12345");
	CU_ASSERT_EQUAL(t.size, 8);
	CU_ASSERT_FALSE(t.cut);
	resp_write(&t, "x", 1);
	CU_ASSERT_TRUE(t.cut);
	CU_ASSERT_EQUAL(t.size, 8);
}

static void
lines_stay_lines(void)
{
	uint8_t bytes[TEXT_SIZE] = {0};
	struct resp_text t = {bytes, 0, sizeof(bytes) - 1, 2, false};
	resp_line(&t, "-ERR unknown command '%s'", "a\r\n+OK");
	CU_ASSERT_STRING_EQUAL((const char *)bytes, "-ERR unknown command 'a  +OK'\r\n");
	t.size = 0;
	resp_number(&t, INT64_MIN);
	CU_ASSERT_EQUAL(memcmp(bytes, ":-9223372036854775808\r\n", t.size), 0);
}

static const struct unit_story stories[] = {
    {"commands are read whole", commands_are_read_whole},
    {"commands are read in any parts", commands_are_read_in_any_parts},
    {"what follows stays", what_follows_stays},
    {"nonsense is wrong", nonsense_is_wrong},
    {"what is too large is passed over", what_is_too_large_is_passed_over},
    {"too many words are passed over", too_many_words_are_passed_over},
    {"answers are told in both versions", answers_are_told_in_both_versions},
    {"text that is full says so", text_that_is_full_says_so},
    {"lines stay lines", lines_stay_lines},
};

UNIT_MAIN("resp", stories)
