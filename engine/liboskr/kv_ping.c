/* SPDX-License-Identifier: Apache-2.0 */
/* oskr-kv ping: how long an ordered operation takes, one at a time. */
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "engine/base/systime.h"
#include "engine/liboskr/kv_tool.h"

enum { SAMPLES_MAX = 4096 }; /* the last ones, for the summary */

struct samples {
	uint64_t asked;
	uint64_t answered;
	double least_ms;
	double sum_ms;
	double most_ms;
	double last_ms[SAMPLES_MAX];
};

static volatile sig_atomic_t interrupted;

static void
interrupt(int signal)
{
	(void)signal;
	interrupted = 1;
}

static double
now_ms(void)
{
	return (double)systime_ns(CLOCK_MONOTONIC) / SYSTIME_NS_PER_MS;
}

static void
sample_add(struct samples *s, double ms)
{
	s->last_ms[s->answered++ % SAMPLES_MAX] = ms;
	s->sum_ms += ms;
	s->least_ms = s->answered == 1 ? ms : fmin(ms, s->least_ms);
	s->most_ms = fmax(ms, s->most_ms);
}

static int
earlier(const void *a, const void *b)
{
	double x = *(const double *)a;
	double y = *(const double *)b;
	return (x > y) - (x < y);
}

static void
summary_print(struct samples *s)
{
	uint64_t count = s->answered < SAMPLES_MAX ? s->answered : SAMPLES_MAX;
	printf("%lu asked, %lu answered", s->asked, s->answered);
	if (count > 0) {
		qsort(s->last_ms, count, sizeof(*s->last_ms), earlier);
		printf("; least %.3f, median %.3f, mean %.3f, most %.3f ms", s->least_ms,
		    s->last_ms[count / 2], s->sum_ms / (double)s->answered, s->most_ms);
	}
	(void)putchar('\n');
}

static void
pause_ms(unsigned int ms)
{
	const struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};
	(void)nanosleep(&time, NULL);
}

/* One question. False: it is of no use to go on. */
static bool
ask(const struct tool *t, struct samples *s)
{
	static const char key[] = "\0oskr-kv ping"; /* nobody's */
	const void *value;
	size_t size;
	double begin_ms = now_ms();
	s->asked++;
	int error = oskr_get(t->store, key, sizeof(key) - 1, &value, &size);
	double ms = now_ms() - begin_ms;
	if (error == OSKR_OK || error == OSKR_NOT_FOUND) {
		sample_add(s, ms);
		printf("%lu: %.3f ms\n", s->asked, ms);
	} else {
		printf("%lu: %s\n", s->asked, oskr_message(t->store));
	}
	(void)fflush(stdout);
	return error == OSKR_OK || error == OSKR_NOT_FOUND || error == OSKR_TIMEOUT;
}

int
tool_ping(struct tool *t)
{
	static struct samples samples;
	const struct sigaction action = {.sa_handler = interrupt};
	(void)sigaction(SIGINT, &action, NULL);
	(void)sigaction(SIGTERM, &action, NULL);
	while (!interrupted && ask(t, &samples) && (t->count == 0 || samples.asked < t->count) &&
	       !interrupted)
		pause_ms(t->interval_ms);
	summary_print(&samples);
	return samples.answered > 0 ? TOOL_DONE : TOOL_NO_ANSWER;
}
