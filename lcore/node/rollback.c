/* SPDX-License-Identifier: Apache-2.0 */
/* See rollback.h. */
#include "lcore/node/rollback.h"

#include <stdio.h>
#include <stdlib.h>

#include "engine/api/batch.h"
#include "engine/node/replica.h"
#include "lcore/host/data_epoch.h"
#include "lcore/node/store_ops.h"
#include "lcore/runtime/wall.h"

enum { RETRY_US = 1000000 };

struct rollback_batch {
	struct roster_point point;
	size_t offset; /* of its first command */
};

void
rollback_bulk_write(FILE *out, const void *bytes, size_t size)
{
	(void)fprintf(out, "$%zu\r\n", size);
	(void)fwrite(bytes, 1, size, out);
	(void)fputs("\r\n", out);
}

static void
log_write(FILE *out, FILE *index, const struct replica *r, uint64_t position)
{
	const struct machine *machine = r->shard->config.machine;
	uint32_t instances = r->merge.instances_count;
	uint64_t executed = executor_position(&r->executor);
	uint64_t time_us = 0;
	for (;; position++) {
		struct delivery d = {.seq = position / instances + 1};
		if (!machine->accepted(r->shard->machines[position % instances], &d)) {
			if (position >= executed)
				return;
			continue;
		}
		const struct batch_time *time = batch_time(d.batch, d.batch_size);
		time_us = time != NULL && time->us > time_us ? time->us : time_us;
		const struct rollback_batch batch = {{position + 1, time_us}, (size_t)ftell(out)};
		struct batch_cursor cursor = batch_cursor(d.batch, d.batch_size);
		for (struct message m;
		     time != NULL && batch_next(&cursor, &r->executor.scope, &m);) {
			if (!(m.header->view & REQUEST_SYSTEM) &&
			    !rollback_ops.write(out, m.body, m.body_size))
				rollback_bulk_write(out, m.body, m.body_size);
		}
		if ((size_t)ftell(out) != batch.offset)
			(void)fwrite(&batch, sizeof(batch), 1, index);
	}
}

void
rollback_take(struct rollback *b, const struct replica *r, uint64_t position)
{
	char *batches = NULL;
	size_t size = 0;
	rollback_free(b);
	FILE *out = open_memstream(&b->commands, &b->size);
	FILE *index = open_memstream(&batches, &size);
	if (out != NULL && index != NULL && r->shard->config.machine->accepted != NULL)
		log_write(out, index, r, position);
	bool whole = out != NULL && fclose(out) == 0;
	whole &= index != NULL && fclose(index) == 0;
	b->batches = (void *)batches;
	b->count = whole ? size / sizeof(*b->batches) : 0;
}

void
rollback_free(struct rollback *b)
{
	free(b->commands);
	free(b->batches);
	*b = (struct rollback){0};
}

static bool
lacks(struct roster_point history, struct roster_point batch)
{
	if (history.position == 0)
		return history.time_us != 0 && batch.time_us > history.time_us;
	return roster_excludes(history, batch, wall_read_us());
}

enum rollback_outcome
rollback_save(struct rollback *b, struct roster_point resumed, const char *folder,
    char text[ROLLBACK_TEXT_SIZE])
{
	char name[sizeof("rollback-18446744073709551615.resp")];
	char error[DATA_ERROR_SIZE];
	size_t first = b->count;
	text[0] = '\0';
	while (first > 0 && lacks(resumed, b->batches[first - 1].point))
		first--;
	if (first == b->count)
		return ROLLBACK_NONE;
	if (wall_read_us() - b->failed_us < RETRY_US)
		return ROLLBACK_FAILED;
	const struct rollback_batch *batch = &b->batches[first];
	(void)snprintf(name, sizeof(name), "rollback-%lu.resp", batch->point.time_us);
	bool saved = data_file_write(
	    folder, name, b->commands + batch->offset, b->size - batch->offset, error);
	if (saved || b->failed_us == 0)
		(void)snprintf(text, ROLLBACK_TEXT_SIZE,
		    "the others went on without its last writes, which were not acknowledged "
		    "unless a disk "
		    "was restored from an image: %s%.200s",
		    saved ? "they are in --data, as " : "it waits until it can save them: ",
		    saved ? name : error);
	b->failed_us = saved ? 0 : wall_read_us();
	if (!saved)
		return ROLLBACK_FAILED;
	b->size = batch->offset;
	b->count = first;
	return ROLLBACK_SAVED;
}
