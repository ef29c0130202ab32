/* SPDX-License-Identifier: Apache-2.0 */
/*
 * /metrics in Prometheus' text format: the telemetry, named by the table in deploy/exporter.py, and
 * the figures of /status. Any thread but an lcore.
 */
#ifndef OSKR_LCORE_METRICS_H
#define OSKR_LCORE_METRICS_H

#include <jansson.h>

/* `status` is from status_json(). The caller frees the text. NULL: no memory. */
char *metrics_text(const json_t *status);

#endif
