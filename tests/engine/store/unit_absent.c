/* SPDX-License-Identifier: Apache-2.0 */
/* A replica without the store either answers exactly as one with it, or exits. */
#include <sys/wait.h>

#include "engine/base/random.h"
#include "store_rig.h"
#include "tests/support/unit.h"

/* Renames the table but not its type, so that both tables are in this program. */
/* NOLINTNEXTLINE(readability-redundant-declaration) */
extern const struct kv_commands kv_commands __asm__("no_store_commands");
#include "engine/apps/no_store.c" /* NOLINT(bugprone-suspicious-include) */

enum { OP_SIZE_MAX = 24, REPLY_SIZE = 32 };

static struct store_rig rig;

static void
compare(const uint8_t *op, uint32_t size, uint32_t capacity)
{
	uint8_t with[REPLY_SIZE];
	uint8_t without[REPLY_SIZE];
	memset(with, 0xee, sizeof(with));
	memset(without, 0xee, sizeof(without));
	CU_ASSERT_FATAL(store_execute(rig_store(&rig), op, size, with, capacity) ==
			execute(rig_store(&rig), op, size, without, capacity));
	CU_ASSERT_FATAL(memcmp(with, without, sizeof(with)) == 0);
	CU_ASSERT_FATAL(store_is_read_only(op, size) == is_read_only(op, size));
	CU_ASSERT_FATAL(store_reuses_reply(op, size) == reuses_reply(op, size));
}

static void
malformed_operations_get_the_same_replies(void)
{
	static const uint8_t bytes[] = {0, 0, 0, 0, 1, COMMANDS_FETCHES, COMMANDS_VERSION,
	    COMMANDS_VERSION + 1, KV_COMMANDS, COMMANDS_GUARDED, 0xff};
	struct random r;
	random_init(&r, 1, 0);
	rig_open(&rig, 1 << 20);
	for (uint32_t i = 0; i < 100000; i++) {
		uint8_t op[OP_SIZE_MAX];
		uint32_t size = (uint32_t)random_below(&r, OP_SIZE_MAX + 1);
		for (uint32_t j = 0; j < OP_SIZE_MAX; j++)
			op[j] = bytes[random_below(&r, sizeof(bytes))];
		rig_store(&rig)->header->users.generation = i % 2;
		if (!is_list(op, size))
			compare(op, size, KV_REPLY_HEADER_SIZE + i % 13);
	}
	rig_close(&rig);
}

static void
list_execute(void)
{
	(void)execute(rig_store(&rig), rig.op, rig.op_size, rig.reply, rig.reply_capacity);
}

static void
key_expire(void)
{
	(void)tell(rig_store(&rig), "x expired", NULL);
}

static int
exit_status_of(void (*action)(void))
{
	int status;
	(void)fflush(NULL);
	pid_t child = fork();
	if (child == 0) {
		action();
		_exit(0);
	}
	check(waitpid(child, &status, 0) == child);
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void
work_of_the_store_ends_the_process(void)
{
	rig_open(&rig, 1 << 20);
	for (uint32_t version = COMMANDS_V0; version <= COMMANDS_VERSION; version++) {
		commands_version_set(rig.op, (uint8_t)version);
		CU_ASSERT_EQUAL(exit_status_of(list_execute), 2);
	}
	rig_store(&rig)->header->events.flags = 1;
	CU_ASSERT_EQUAL(exit_status_of(key_expire), 0);
	rig_store(&rig)->header->mail.topics.count = 1;
	CU_ASSERT_EQUAL(exit_status_of(key_expire), 2);
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"malformed operations get the same replies", malformed_operations_get_the_same_replies},
    {"work of the store ends the process", work_of_the_store_ends_the_process},
};

UNIT_MAIN("absent", stories)
