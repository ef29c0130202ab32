/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Bounds what HTTP clients can hold, none of which is authenticated. libmicrohttpd has only an idle
 * timeout, which a trickle of bytes defeats, and at its limit it refuses the newest connection,
 * which may be a liveness probe. Here a request has a deadline, and the oldest unfinished one
 * makes room. Any thread.
 */
#ifndef OSKR_LCORE_HTTP_GUARD_H
#define OSKR_LCORE_HTTP_GUARD_H

enum {
	HTTP_GUARD_WAITING_MAX = 48, /* connections without a whole request */
	HTTP_GUARD_PER_ADDRESS = 16, /* of those, so that one host displaces only its own */
	HTTP_GUARD_SECONDS = 5,
};

/* Starts the thread that enforces deadlines, once for the process. False: it cannot. */
bool http_guard_open(void);

/* For a new connection. The guard may shut it down from now on, but never closes it. */
void http_guard_add(int socket);

/* When its request is whole, and in any case before it is closed. */
void http_guard_remove(int socket);

#endif
