/* SPDX-License-Identifier: Apache-2.0 */
/* Turns lists back into Redis commands, for the files of lcore/node/rollback.h. */
#include "engine/store/mail/mail.h"
#include "engine/store/store_decode.h"
#include "lcore/node/rollback.h"
#include "lcore/node/store_ops.h"

static void
command_write(FILE *out, const struct decoded *c)
{
	const uint8_t *at = c->arguments.at;
	(void)fprintf(out, "*2\r\n$6\r\nSELECT\r\n$%d\r\n%u\r\n*%u\r\n", c->db < 10 ? 1 : 2, c->db,
	    c->arguments.left + 1);
	rollback_bulk_write(out, commands[c->id].name, strlen(commands[c->id].name));
	for (uint32_t i = 0; i < c->arguments.left; i++) {
		uint32_t size;
		memcpy(&size, at, sizeof(size));
		rollback_bulk_write(out, at + sizeof(size), size);
		at += sizeof(size) + size;
	}
}

/* Replaces a COMMAND_WAIT by the blocking command inside it. */
static void
wait_unwrap(struct decoded *c)
{
	struct mail_wait wait;
	const uint8_t *end = c->arguments.at;
	uint32_t size = 0;
	for (uint32_t i = 0; i < c->arguments.left; i++) {
		memcpy(&size, end, sizeof(size));
		end += sizeof(size) + size;
	}
	if (size < sizeof(wait))
		return;
	memcpy(&wait, end - size, sizeof(wait));
	c->id = wait.command;
	c->arguments.left--;
}

/*
 * A request is one transaction, in which nothing blocks. One that depended on WATCH may have been
 * aborted, so it ends in DISCARD.
 */
static bool
list_write(FILE *out, const uint8_t *op, uint32_t op_size)
{
	struct cursor cursor;
	struct decoded c;
	uint32_t count = 0;
	uint32_t written = 0;
	bool watches = false;
	if (!list_begin(op, op_size, &count, &cursor))
		return false;
	for (; count > 0 && list_next(&cursor, &c); count--) {
		watches |= c.id == COMMAND_UNLESS;
		if (c.id == COMMAND_WAIT)
			wait_unwrap(&c);
		if (c.id >= COMMANDS_COUNT || commands[c.id].name == NULL ||
		    (commands[c.id].flags & COMMAND_READS))
			continue;
		if (written++ == 0)
			(void)fputs("MULTI\r\n", out);
		command_write(out, &c);
	}
	if (written > 0)
		(void)fputs(watches ? "DISCARD\r\n" : "EXEC\r\n", out);
	return true;
}

const struct rollback_ops rollback_ops = {.write = list_write};
