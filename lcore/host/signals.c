/* SPDX-License-Identifier: Apache-2.0 */
/* See signals.h. Everything that the handler does is safe in a signal handler. */
#include "lcore/host/signals.h"

#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <sys/eventfd.h>

static_assert(ATOMIC_BOOL_LOCK_FREE == 2, "usable in a signal handler");
static_assert(ATOMIC_INT_LOCK_FREE == 2, "usable in a signal handler");

static atomic_int received;
static atomic_bool *stop_flag;
static atomic_bool step_down;
static atomic_int hangup_file = -1;

/* SA_RESETHAND has put the default action of this signal back: a second one ends the process. */
static void
on_signal(int number)
{
	int none = 0;
	if (!atomic_compare_exchange_strong(&received, &none, number)) {
		/* The first was the other of the two. */
		raise(number);
		return;
	}
	if (stop_flag != NULL)
		atomic_store(stop_flag, true);
}

static void
on_step_down(int number)
{
	(void)number;
	atomic_store(&step_down, true);
}

static void
on_hangup(int number)
{
	int saved = errno;
	(void)number;
	(void)eventfd_write(hangup_file, 1);
	errno = saved;
}

int
signals_hangup_open(void)
{
	struct sigaction action = {.sa_handler = on_hangup, .sa_flags = SA_RESTART};
	sigemptyset(&action.sa_mask);
	if (hangup_file < 0)
		hangup_file = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	return hangup_file >= 0 && sigaction(SIGHUP, &action, NULL) == 0 ? hangup_file : -1;
}

void
signals_prepare(void)
{
	static atomic_bool prepared;
	if (!atomic_exchange(&prepared, true))
		(void)signal(SIGUSR1, SIG_IGN);
}

int
signals_open(atomic_bool *stop)
{
	struct sigaction action = {.sa_handler = on_signal};
	struct sigaction ignore = {.sa_handler = SIG_IGN};
	struct sigaction user = {.sa_handler = on_step_down, .sa_flags = SA_RESTART};
	/* In the handler the signal is not blocked, so that its default action acts at once. */
	action.sa_flags = (int)(SA_RESTART | SA_RESETHAND | SA_NODEFER);
	sigemptyset(&action.sa_mask);
	sigemptyset(&ignore.sa_mask);
	sigemptyset(&user.sa_mask);
	stop_flag = stop;
	if (sigaction(SIGINT, &action, NULL) != 0 || sigaction(SIGTERM, &action, NULL) != 0 ||
	    sigaction(SIGPIPE, &ignore, NULL) != 0 || sigaction(SIGUSR1, &user, NULL) != 0)
		return -errno;
	return 0;
}

int
signals_received(void)
{
	return atomic_load_explicit(&received, memory_order_relaxed);
}

bool
signals_step_down_take(void)
{
	return atomic_exchange(&step_down, false);
}
