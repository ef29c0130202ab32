/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What reads backups and the answers of a Redis server. The input is a whole file; the commands of
 * a file with right checksums; and all that a server answers the copier.
 */
#include <sys/mman.h>
#include <unistd.h>

#include "engine/base/crc32c.h"
#include "lcore/store/dump/file.h"
#include "lcore/store/dump/reply.h"
#include "tests/fuzz/fuzz.h"

static struct reply unsaid;
static uint32_t asked_count;

static enum dump_outcome
sink_put(struct dump_sink *sink, const struct dump_command *command)
{
	(void)sink;
	check(command->count > 0 && command->db < COMMAND_DATABASES);
	for (uint32_t i = 0; i < command->count; i++)
		fuzz_touch(command->words[i].bytes, command->words[i].size);
	return DUMP_TAKEN;
}

static struct dump_sink sink = {sink_put};

static void
file_try(const uint8_t *bytes, size_t size)
{
	static struct file f;
	char path[DUMP_QUOTE_SIZE];
	int file = memfd_create("backup", 0);
	check(file >= 0 && write(file, bytes, size) == (ssize_t)size);
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", file);
	(void)(file_open(&f, path) && file_read(&f, &sink));
	file_close(&f);
	close(file);
}

static void
commands_try(const uint8_t *bytes, size_t size)
{
	struct dump_buffer b = {0};
	uint32_t sum = UINT32_MAX;
	dump_append(&b, "oskr-backup 1\n", strlen("oskr-backup 1\n"));
	for (uint32_t type = 1, summed = 0; type <= 3; type++, summed = (uint32_t)b.size) {
		const uint32_t head[2] = {type, (uint32_t)size};
		dump_append(&b, head, sizeof(head));
		dump_append(&b, bytes, size);
		sum = crc32c_add(sum, b.bytes + summed, b.size - summed);
		dump_append(&b, &(uint32_t){~sum}, sizeof(sum));
	}
	file_try(b.bytes, b.size);
	dump_free(&b);
}

static void
server_send(struct dump_store *s, const struct dump_command *command)
{
	(void)s;
	(void)sink_put(NULL, command);
	asked_count++;
}

static bool
server_receive(struct dump_store *s, struct dump_buffer *answers)
{
	(void)s;
	for (answers->size = 0; asked_count > 0; asked_count--) {
		struct reply value = reply_take(&unsaid);
		if (!reply_has_more(value))
			return dump_fail("the connection is closed");
		dump_append(answers, value.at, (size_t)(value.end - value.at));
	}
	return true;
}

static bool
server_survey(struct dump_store *s, struct dump_survey *survey)
{
	(void)s;
	*survey = (struct dump_survey){.keys = {1}};
	return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct dump_store server = {.send = server_send,
	    .receive = server_receive,
	    .survey = server_survey,
	    .name = "server",
	    .live = true};
	struct copier_counts counts;
	if (size == 0)
		return 0;
	file_try(bytes, size);
	commands_try(bytes, size);
	unsaid = (struct reply){bytes, bytes + size};
	asked_count = 0;
	(void)copier_run(&server, &sink, "keys", &counts);
	return 0;
}
