/* SPDX-License-Identifier: Apache-2.0 */
/* See app_file.h. */
#include "engine/apps/app_file.h"

#include <ctype.h>
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/limits.h"
#include "engine/base/check.h"

#define MIB (1ull << 20)

enum {
	NAME_SIZE_MAX = 23, /* the executor's page has room for 24 bytes */
	PATH_SIZE = 4096,
};

static struct oskr_app module;
static const struct app_initial *initial;
const struct app_file_watcher *app_file_watcher;

/* What an executor keeps of it: follows from the options, and from what is executed now. */
struct file {
	struct state *state;
	struct oskr_memory memory;
	struct oskr_operation operation;
	uint64_t time_us_min;  /* time must not go back across a migration */
	uint32_t client_slots; /* of each client node */
};

/* ---- Execution ------------------------------------------------------------------ */

/* What other replicas would do after this nobody knows: a line for its author, and the end. */
static void
broken(const char *what)
{
	if (app_file_watcher != NULL)
		app_file_watcher->broken(what);
	fprintf(stderr, "oskr: the application %s %s\n", module.name, what);
	abort();
}

static void
modify(void *context, const void *at, size_t size)
{
	struct file *file = context;
	uint64_t offset = (uint64_t)((const uint8_t *)at - (const uint8_t *)file->memory.data);
	if (offset > file->memory.size || size > file->memory.size - offset)
		broken("calls oskr_modify() with bytes outside its memory");
	if (__builtin_expect(app_file_watcher != NULL, 0))
		app_file_watcher->modified(at, size);
	state_modify(file->state, at, size);
}

uint64_t
app_file_memory_size(const struct oskr_app *app, uint64_t wanted_size)
{
	uint64_t size = wanted_size > app->memory_size ? wanted_size : app->memory_size;
	return (size + STATE_PAGE_SIZE - 1) & ~(uint64_t)(STATE_PAGE_SIZE - 1);
}

static uint64_t
file_region_size(const struct app_options *options)
{
	return app_file_memory_size(&module, options->memory_size);
}

static void
initial_copy(struct file *file)
{
	const struct app_page *pages = app_initial_pages(initial);
	check(initial->memory_size == file->memory.size);
	for (uint64_t i = 0; i < initial->pages_count; i++) {
		uint8_t *at = (uint8_t *)file->memory.data + pages[i].index * STATE_PAGE_SIZE;
		modify(file, at, STATE_PAGE_SIZE);
		memcpy(at, pages[i].bytes, STATE_PAGE_SIZE);
	}
	file->time_us_min = initial->time_us;
}

static int
file_open(void *self, const struct app_options *options, struct state *state)
{
	struct file *file = self;
	uint64_t size = file_region_size(options);
	void *data = state_reserve(state, size, STATE_PAGE_SIZE);
	if (data == NULL)
		return -ENOMEM;
	file->state = state;
	file->memory =
	    (struct oskr_memory){.data = data, .size = size, .modify = modify, .context = file};
	file->client_slots = options->client_slots > 0 ? options->client_slots : 1;
	if (initial != NULL)
		initial_copy(file);
	else if (module.start != NULL)
		module.start(&file->memory);
	return 0;
}

static void
file_caller_set(void *self, uint16_t slot, bool ordered)
{
	struct file *file = self;
	file->operation.client = slot / file->client_slots;
	file->operation.read_only = !ordered;
}

static void
file_time_set(void *self, uint64_t time_us)
{
	struct file *file = self;
	file->operation.time_us = time_us > file->time_us_min ? time_us : file->time_us_min;
}

/* An operation that is larger than the file says is answered with nothing. */
static uint32_t
file_execute(void *self, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity)
{
	struct file *file = self;
	if (op_size > module.operation_size_max)
		return 0;
	file->operation.data = op;
	file->operation.size = op_size;
	size_t size = module.execute(&file->memory, &file->operation, reply);
	if (size > module.reply_size_max || size > capacity)
		broken("returns more than its reply_size_max");
	return (uint32_t)size;
}

static bool
file_is_read_only(const uint8_t *op, uint32_t op_size)
{
	if (op_size > module.operation_size_max)
		return true;
	return module.reads_only != NULL && module.reads_only(op, op_size);
}

struct app app_file = {
    .name = "file",
    .self_size = sizeof(struct file),
    .region_size = file_region_size,
    .open = file_open,
    .execute = file_execute,
    .is_read_only = file_is_read_only,
    .time_set = file_time_set,
    .caller_set = file_caller_set,
};
static_assert(sizeof(struct file) <= APP_SELF_SIZE_MAX, "fits an executor");

const struct oskr_memory *
app_file_memory(const void *self)
{
	return &((const struct file *)self)->memory;
}

/* ---- Loading -------------------------------------------------------------------- */

const struct oskr_app *
app_file_module(void)
{
	return &module;
}

bool
app_file_initial_set(const struct app_initial *head, const struct app_options *options)
{
	initial = head;
	return head == NULL || (module.name != NULL && strcmp(head->name, module.name) == 0 &&
				   head->version == module.version &&
				   head->memory_size == file_region_size(options));
}

const struct app_initial *
app_file_initial(void)
{
	return initial;
}

uint32_t
app_file_identity(void)
{
	/* FNV-1a */
	uint32_t hash = 2166136261u;
	for (const char *c = module.name; *c != '\0'; c++)
		hash = (hash ^ (uint8_t)*c) * 16777619u;
	hash = (hash ^ module.version) * 16777619u;
	if (initial != NULL)
		hash = (hash ^ initial->sum) * 16777619u;
	return hash | 1u << 31;
}

static bool
name_fits(const char *name)
{
	size_t size = 0;
	if (name == NULL)
		return false;
	while (size <= NAME_SIZE_MAX && isgraph((unsigned char)name[size]))
		size++;
	return size > 0 && size <= NAME_SIZE_MAX && name[size] == '\0';
}

/* What is wrong with what the file says of itself, or NULL. */
static const char *
module_fault(const struct oskr_app *app)
{
	if (!name_fits(app->name))
		return "name is not of 1 to 23 printable characters";
	if (app->execute == NULL)
		return "execute is missing";
	if (app->operation_size_max > LIMIT_VALUE_SIZE)
		return "operation_size_max is above 1 MiB";
	if (app->reply_size_max > LIMIT_VALUE_SIZE)
		return "reply_size_max is above 1 MiB";
	if (app->memory_size > LIMIT_APP_MEMORY_MIB * MIB)
		return "memory_size is above 64 GiB";
	return NULL;
}

/* Of a handle that stays open for as long as the process lives. */
static int
module_take(void *handle, const char *path, struct oskr_app *app, char *error)
{
	const struct oskr_app *found = dlsym(handle, "oskr_app");
	if (found == NULL) {
		snprintf(error, APP_FILE_ERROR_SIZE,
		    "--app %.200s: it defines no oskr_app: see oskr/app.h", path);
		return -EINVAL;
	}
	if (found->abi != OSKR_APP_ABI) {
		snprintf(error, APP_FILE_ERROR_SIZE,
		    "--app %.200s: it is for version %u of oskr/app.h, this program for %u: build "
		    "it with this program's header",
		    path, found->abi, OSKR_APP_ABI);
		return -EINVAL;
	}
	/* What a later header has added means nothing here; what an earlier one lacks is left out.
	 */
	size_t size = found->struct_size;
	struct oskr_app known = {0};
	memcpy(&known, found, size < sizeof(known) ? size : sizeof(known));
	const char *fault = module_fault(&known);
	if (fault == NULL) {
		*app = known;
		return 0;
	}
	snprintf(error, APP_FILE_ERROR_SIZE, "--app %.200s: its oskr_app: %s", path, fault);
	return -EINVAL;
}

int
app_file_load(const char *path, char *error)
{
	check(module.execute == NULL);
	int status = app_file_read(path, &module, error);
	if (status == 0)
		app_file.name = module.name;
	return status;
}

int
app_file_read(const char *path, struct oskr_app *app, char *error)
{
	char here[PATH_SIZE];
	/* A name without a slash is a file here, not one of the system's libraries. */
	snprintf(here, sizeof(here), "%s%s", strchr(path, '/') == NULL ? "./" : "", path);
	/* Despite RTLD_LOCAL, two versions would share libraries and C++'s inline variables. */
	void *handle = app == &module ? dlopen(here, RTLD_NOW | RTLD_LOCAL)
				      : dlmopen(LM_ID_NEWLM, here, RTLD_NOW | RTLD_LOCAL);
	if (handle != NULL)
		return module_take(handle, path, app, error);
	/* "PATH: what is wrong" */
	const char *reason = dlerror();
	size_t size = strlen(here);
	if (strncmp(reason, here, size) == 0 && strncmp(reason + size, ": ", 2) == 0)
		reason += size + 2;
	snprintf(error, APP_FILE_ERROR_SIZE, "--app %.200s: %.150s", path, reason);
	return -EINVAL;
}
