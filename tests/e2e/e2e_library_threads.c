/* SPDX-License-Identifier: Apache-2.0 */
/*
 * For e2e_library.py: threads that each have a handle of their own count together, while callbacks
 * begin further operations and try what they may not. Prints what was counted.
 */
#include <oskr.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { THREADS = 4, ROUNDS = 50, CHAINS = 8 };

struct counter {
	struct oskr *store;
	struct oskr_list *list;
	int begun;
	int ended;
	int wrong;
};

static void
counted(void *context, struct oskr_answer *answer)
{
	struct counter *c = context;
	struct oskr_value value = {0};
	const void *data;
	size_t size;
	c->ended++;
	c->wrong += answer->error != OSKR_OK || !oskr_next_value(answer, &value) ||
		    value.type != OSKR_INTEGER || value.integer < 1;
	/* It may not wait here, nor go in circles. */
	c->wrong += oskr_get(c->store, "visits", 6, &data, &size) != OSKR_BUSY;
	c->wrong += oskr_process(c->store) != OSKR_BUSY;
	if (c->begun < ROUNDS) {
		c->begun++;
		c->wrong += oskr_execute_async(c->store, c->list, counted, c) != OSKR_OK;
	}
}

static void *
thread(void *context)
{
	struct counter *c = context;
	const char *words[] = {"INCR", "visits"};
	if (oskr_open(NULL, NULL, &c->store) != OSKR_OK) {
		fprintf(stderr, "%s\n", oskr_message(c->store));
		exit(1);
	}
	c->list = oskr_list_new(c->store);
	c->wrong += oskr_list_add(c->list, 2, words, NULL) != OSKR_OK;
	for (; c->begun < CHAINS; c->begun++)
		c->wrong += oskr_execute_async(c->store, c->list, counted, c) != OSKR_OK;
	while (c->ended < ROUNDS) {
		struct pollfd file = {oskr_fd(c->store), POLLIN, 0};
		if (oskr_process(c->store) != OSKR_OK)
			break;
		if (c->ended < ROUNDS)
			poll(&file, 1, oskr_wait_ms(c->store));
	}
	oskr_list_free(c->list);
	oskr_close(c->store);
	return NULL;
}

int
main(void)
{
	struct counter counters[THREADS] = {{0}};
	pthread_t threads[THREADS];
	int ended = 0;
	int wrong = 0;
	for (int i = 0; i < THREADS; i++)
		pthread_create(&threads[i], NULL, thread, &counters[i]);
	for (int i = 0; i < THREADS; i++) {
		pthread_join(threads[i], NULL);
		ended += counters[i].ended;
		wrong += counters[i].wrong;
	}
	printf("%d counted, %d wrong\n", ended, wrong);
	return 0;
}
