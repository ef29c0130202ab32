/* SPDX-License-Identifier: Apache-2.0 */
/* See workload_own.h. One lcore owns each workload. */
#include "engine/load/workload_own.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/apps/app_file.h"
#include "engine/base/check.h"
#include "engine/base/random.h"

enum { BYTES_SIZE_MAX = 128 }; /* of an operation of random bytes */

/* An operation follows from its slot and its number, so none is kept to be judged. */
struct own {
	struct workload base;
	uint64_t seed;
	uint8_t *scratch;    /* room for the largest operation */
	uint64_t counters[]; /* of each slot: its operations so far */
};

static const char *fault;

const char *
workload_own_fault(void)
{
	return __atomic_load_n(&fault, __ATOMIC_ACQUIRE);
}

static uint32_t
bytes_write(uint64_t seed, uint8_t *data)
{
	uint32_t most = app_file_module()->operation_size_max;
	struct random random = {seed};
	uint32_t size =
	    (uint32_t)random_below(&random, 1 + (most < BYTES_SIZE_MAX ? most : BYTES_SIZE_MAX));
	for (uint32_t i = 0; i < size; i++)
		data[i] = (uint8_t)random_next(&random);
	return size;
}

/* The slot's present operation. */
static uint32_t
own_write(const struct own *o, uint32_t slot, uint8_t *data)
{
	const struct oskr_app *app = app_file_module();
	uint64_t number = o->counters[slot - o->base.slot_first];
	uint64_t seed = random_mix(random_mix(o->seed ^ (uint64_t)slot << 32) + number);
	if (app->generate == NULL)
		return bytes_write(seed, data);
	size_t size = app->generate(seed, data);
	check(size <= app->operation_size_max);
	return (uint32_t)size;
}

static void
own_next(struct workload *w, uint32_t slot, struct workload_op *op)
{
	const struct oskr_app *app = app_file_module();
	struct own *o = (struct own *)w;
	check(op->capacity >= w->op_size_max && slot - w->slot_first < w->slots_count);
	o->counters[slot - w->slot_first]++;
	op->size = own_write(o, slot, op->data);
	op->read_only = app->reads_only != NULL && app->reads_only(op->data, op->size);
}

static enum workload_verdict
own_judge(struct workload *w, uint32_t slot, const uint8_t *result, uint32_t size)
{
	const struct oskr_app *app = app_file_module();
	const struct own *o = (const struct own *)w;
	check(slot - w->slot_first < w->slots_count);
	if (app->judge == NULL)
		return WORKLOAD_RIGHT;
	uint32_t op_size = own_write(o, slot, o->scratch);
	const char *wrong = app->judge(o->scratch, op_size, result, size);
	if (wrong == NULL)
		return WORKLOAD_RIGHT;
	const char *none = NULL;
	__atomic_compare_exchange_n(
	    &fault, &none, wrong, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED);
	return WORKLOAD_WRONG;
}

static bool
own_load_next(struct workload *w, uint32_t slot, struct workload_op *op)
{
	(void)w;
	(void)slot;
	op->size = 0;
	return false;
}

static void
own_describe(struct workload *w, uint32_t slot, struct workload_record *record)
{
	const struct own *o = (const struct own *)w;
	memset(record, 0, sizeof(*record));
	record->kind = WORKLOAD_OP_ECHO;
	record->value_size = own_write(o, slot, o->scratch);
	record->value = o->scratch;
}

static void
own_close(struct workload *w)
{
	free(w);
}

struct workload *
workload_own_open(const struct workload_config *config, char *error)
{
	const struct oskr_app *app = app_file_module();
	if (app->execute == NULL) {
		snprintf(error, WORKLOAD_ERROR_SIZE, "own: no application is loaded");
		return NULL;
	}
	uint64_t counters_size = config->slots_count * sizeof(uint64_t);
	uint64_t size = sizeof(struct own) + counters_size + app->operation_size_max;
	struct own *o = calloc(1, size);
	if (o == NULL) {
		snprintf(error, WORKLOAD_ERROR_SIZE, "workload: out of memory");
		return NULL;
	}
	o->base = (struct workload){
	    .next = own_next,
	    .judge = own_judge,
	    .load_next = own_load_next,
	    .describe = own_describe,
	    .close = own_close,
	    .memory_size = size,
	    .slot_first = config->slot_first,
	    .slots_count = config->slots_count,
	    .op_size_max = app->operation_size_max,
	    .result_size_max = app->reply_size_max,
	};
	o->seed = random_mix(config->seed);
	__atomic_store_n(&fault, NULL, __ATOMIC_RELAXED);
	o->scratch = (uint8_t *)(o->counters + config->slots_count);
	return &o->base;
}
