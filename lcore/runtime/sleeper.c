/* SPDX-License-Identifier: Apache-2.0 */
/* See sleeper.h. */
#include "lcore/runtime/sleeper.h"

#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/check.h"

enum {
	ASLEEP = 1 << 30,
	SLEEP_NS_MIN = 3000, /* a shorter sleep costs more than it saves */
	SLACK_NS = 10000,    /* by which the kernel may lengthen a sleep */
	REST_US = 100,	     /* for which a busy lcore takes a drained descriptor to be empty */
	SECOND_NS = 1000000000,
};

bool
sleeper_open(struct sleeper *s)
{
	int bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	*s = (struct sleeper){0};
	if (bell >= 0)
		sleeper_watch(s, bell, NULL);
	return bell >= 0;
}

void
sleeper_close(struct sleeper *s)
{
	if (s->files_count > 0)
		close(s->files[0].fd);
	s->files_count = 0;
}

void
sleeper_watch(struct sleeper *s, int file, struct readiness *readiness)
{
	check(s->files_count < SLEEPER_FILES_MAX);
	s->readiness[s->files_count] = readiness;
	s->files[s->files_count++] = (struct pollfd){.fd = file, .events = POLLIN};
}

void
sleeper_watch_once(struct sleeper *s, int file)
{
	check(s->once_count < LIMIT_REPLICAS);
	if (file >= 0)
		s->files[s->files_count + s->once_count++] =
		    (struct pollfd){.fd = file, .events = POLLIN};
}

void
sleeper_spin(struct sleeper *s)
{
	for (uint32_t i = 0; i < s->files_count; i++) {
		if (s->readiness[i] != NULL)
			*s->readiness[i] = (struct readiness){0};
	}
}

static void
events_take(struct sleeper *s)
{
	eventfd_t rings;
	for (uint32_t i = 0; i < s->files_count; i++) {
		if (s->readiness[i] == NULL)
			continue;
		*s->readiness[i] =
		    (struct readiness){.rest_cycles = rte_get_tsc_hz() / US_PER_S * REST_US};
		if (s->files[i].revents == 0)
			readiness_drained(s->readiness[i]);
	}
	if (s->files[0].revents != 0)
		(void)eventfd_read(s->files[0].fd, &rings);
}

uint32_t
sleeper_sleep(struct sleeper *s, uint64_t duration_ns)
{
	const struct timespec duration = {
	    (time_t)(duration_ns / SECOND_NS), (long)(duration_ns % SECOND_NS)};
	uint32_t quiet = 0;
	if (!s->slept)
		(void)prctl(PR_SET_TIMERSLACK, (unsigned long)SLACK_NS);
	s->slept = true;
	if (duration_ns >= SLEEP_NS_MIN &&
	    atomic_compare_exchange_strong(&s->state, &quiet, ASLEEP) &&
	    ppoll(s->files, s->files_count + s->once_count, &duration, NULL) >= 0)
		events_take(s);
	s->once_count = 0;
	return atomic_exchange(&s->state, 0) & ~(uint32_t)ASLEEP;
}

void
sleeper_ring(struct sleeper *s, enum sleeper_reason reason)
{
	if (atomic_fetch_or(&s->state, reason) == ASLEEP)
		(void)eventfd_write(s->files[0].fd, 1);
}
