/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --http: /livez, /readyz, /metrics and /status, served by libmicrohttpd on threads of its own,
 * one per connection, so that a slow answer delays no probe. Opened and closed by the main thread.
 */
#ifndef OSKR_LCORE_HTTP_H
#define OSKR_LCORE_HTTP_H

#include "lcore/report/status.h"
#include "lcore/run/program.h"

/* Zero at first; static storage. */
struct http {
	struct MHD_Daemon *daemon; /* NULL: there is no --http */
	struct status status;
};

/*
 * Answers from now on, with "starting" at first. Call it before program_start(), which binds the
 * main thread to a CPU. False: it has printed why.
 */
bool http_open(struct http *h, const struct program_state *program);

/* Before cluster_run(). *c and its clock must stay until http_close(). */
void http_attach(struct http *h, struct cluster *c);

void http_close(struct http *h);

#endif
