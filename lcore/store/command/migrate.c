/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr migrate: carries an application's memory over to its next version. Only the old version
 * replays the old journals, which stay as they are. The conversion runs once, here, so all replicas
 * begin with the same bytes whatever it does.
 */
#include <stdlib.h>
#include <sys/mman.h>

#include "lcore/host/data_initial.h"
#include "lcore/store/command/command.h"
#include "lcore/store/dump/offline.h"

static void
modify_ignore(void *context, const void *at, size_t size)
{
	(void)context;
	(void)at;
	(void)size;
}

static bool
modules_load(const struct verb_line *line, struct oskr_app *next)
{
	char error[APP_FILE_ERROR_SIZE];
	const struct oskr_app *old = app_file_module();
	if (app_file_load(line->operands[0], error) != 0 ||
	    app_file_read(line->operands[1], next, error) != 0)
		return dump_fail("%s", error);
	if (strcmp(old->name, next->name) != 0)
		return dump_fail(
		    "'%s' and '%s' are different applications: give two versions of one", old->name,
		    next->name);
	return next->version >= old->version || next->migrate != NULL ||
	       dump_fail(
		   "version %u is older than %u and has no migrate(): name the old file first",
		   next->version, old->version);
}

static bool
memory_convert(
    const struct oskr_app *next, const struct oskr_memory *memory, const struct oskr_memory *old)
{
	uint32_t version = app_file_module()->version;
	const char *fault = NULL;
	if (next->migrate != NULL && next->version != version)
		fault = next->migrate(memory, old->data, old->size, version);
	else if (memory->size >= old->size)
		memcpy(memory->data, old->data, old->size);
	else
		fault = "it has less memory, so it needs migrate() and a new version number";
	if (fault == NULL && next->invariant != NULL)
		fault = next->invariant(memory);
	return fault == NULL || dump_fail("version %u of %s refuses the state: %.200s",
				    next->version, next->name, fault);
}

static bool
state_write(const struct executor *executor, const struct oskr_app *next, const char *folder)
{
	char error[DATA_ERROR_SIZE];
	const struct app_initial *earlier = app_file_initial();
	uint64_t mib = manifest_number(offline_manifest(), "app-memory");
	struct app_initial head = {
	    .version = next->version,
	    .app_memory_mib = (uint32_t)mib,
	    .memory_size = app_file_memory_size(next, mib << 20),
	    .time_us = RTE_MAX(executor->header->time_us, earlier != NULL ? earlier->time_us : 0),
	};
	(void)snprintf(head.name, sizeof(head.name), "%s", next->name);
	size_t size = RTE_MAX(head.memory_size, (uint64_t)1);
	void *data = mmap(
	    NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (data == MAP_FAILED)
		return dump_fail("not enough memory");
	const struct oskr_memory memory = {
	    .data = data, .size = head.memory_size, .modify = modify_ignore};
	bool done = memory_convert(next, &memory, app_file_memory(executor->app_self)) &&
		    (data_initial_write(folder, head, data, error) || dump_fail("%s", error));
	(void)munmap(data, size);
	return done;
}

int
command_migrate(const struct verb_line *line)
{
	struct oskr_app next = {0};
	if (line->operands_count != 3 || line->directories_count == 0)
		return command_fail("give both versions, a new directory and the old ones, as in: "
				    "oskr migrate old.so new.so next --data data");
	if (!modules_load(line, &next))
		return command_fail("%s", dump_error());
	if (line->texts[VERB_UNTIL] != NULL)
		offline_limit(line->numbers[VERB_UNTIL]);
	const struct executor *executor = offline_open(line->directories, line->directories_count);
	bool done = executor != NULL;
	if (done && !offline_is_complete() && line->texts[VERB_PARTIAL] == NULL)
		done = dump_fail(
		    "acknowledged operations may be missing: give --data for all replicas, "
		    "run the old version until they have recovered and stop all at once, "
		    "or give --partial");
	done = done && state_write(executor, &next, line->operands[2]);
	offline_close();
	if (!done)
		return command_fail("%s", dump_error());
	(void)printf(
	    "%s has the state for version %u of %s. Give each replica a copy as its --data, "
	    "and all nodes the next --life; oskr-cluster needs only --data.\n",
	    line->operands[2], next.version, next.name);
	return EXIT_SUCCESS;
}
