/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Operations that a program has begun: those that wait for a slot, and those that replicas were
 * asked for. Each list is in the order of deadlines. An operation whose time is over is told so,
 * but stays until it is answered, for it cannot be taken back. Bounded in number and bytes.
 */
#ifndef OSKR_CLIENT_REQUESTS_H
#define OSKR_CLIENT_REQUESTS_H

#include <stdint.h>

#include "engine/liboskr/oskr.h"

enum {
	REQUESTS_MAX = 65536,
	REQUESTS_SIZE_MAX = 256 << 20, /* bytes of all operations */
};

struct request {
	struct request *next;
	struct request *previous;
	uint64_t timeout_ns;  /* of each of its operations; 0: none */
	uint64_t deadline_ns; /* UINT64_MAX: none */
	oskr_done *done;      /* NULL: it was told that its time is over */
	void *context;
	bool raw; /* the answer is a service's own */
	bool read_only;
	bool large; /* it takes several operations: see large.h */
	uint32_t size;
	uint8_t op[]; /* `size` bytes */
};

struct requests_list {
	struct request *first;
	struct request *last;
};

struct requests {
	struct requests_list waiting; /* for a slot */
	struct requests_list asked;
	struct requests_list parked; /* large ones, while another large one runs */
	uint32_t count;
	uint64_t size;
};

/* A request of so many bytes, which the caller fills in. NULL with an enum oskr_error. */
struct request *requests_make(struct requests *all, uint64_t size, int *error);
void requests_free(struct requests *all, struct request *r);

void requests_add(struct requests_list *list, struct request *r);
void requests_remove(struct requests_list *list, struct request *r);

/* The earliest deadline of those that have not been told; UINT64_MAX: none. */
uint64_t requests_deadline(const struct requests *all);

#endif
