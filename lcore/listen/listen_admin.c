/* SPDX-License-Identifier: Apache-2.0 */
/* CLIENT LIST, CLIENT KILL and CONFIG GET. See listen.h. */
#include <stdio.h>

#include "lcore/listen/listen.h"

enum { LINE_SIZE = 512, NS_PER_SECOND = 1000000000 };

static void
line_tell(const struct listen *l, const struct listen_peer *p, struct resp_text *t)
{
	char line[LINE_SIZE];
	char address[LISTEN_ADDRESS_TEXT_SIZE];
	const struct dialog *d = &p->dialog;
	const uint32_t *counts = d->subscriber.counts;
	int flag = p->state == LISTEN_BLOCKED		? 'b'
		   : subscriber_listens(&d->subscriber) ? 'P'
							: 'N';
	listen_address_text(&p->address, address);
	int size = snprintf(line, sizeof(line),
	    "id=%lu addr=%s fd=%d name=%s age=%lu idle=%lu flags=%c db=%u sub=%u psub=%u ssub=%u "
	    "multi=%d "
	    "qbuf=%u omem=%u cmd=%s user=default resp=%u lib-name=%s lib-ver=%s\n",
	    d->id, address, p->socket, d->name, (l->now_ns - p->opened_ns) / NS_PER_SECOND,
	    (l->now_ns - p->active_ns) / NS_PER_SECOND, flag, d->db, counts[MAIL_CHANNEL],
	    counts[MAIL_PATTERN], counts[MAIL_SHARD], d->multi ? (int)d->queued_count : -1,
	    p->input.size + p->backlog.size, p->output.size, d->command, d->version, d->library,
	    d->library_version);
	if (size > 0 && (size_t)size < sizeof(line))
		resp_write(t, line, (uint32_t)size);
}

static void
list(void *self, const struct dialog *only, struct resp_text *text)
{
	const struct listen *l = self;
	const struct listen_peer *p;
	TAILQ_FOREACH(p, &l->active, activity_link)
	{
		if (only == NULL || only == &p->dialog)
			line_tell(l, p, text);
	}
}

static bool
is_victim(const struct listen_peer *p, const struct dialog_victims *victims)
{
	char address[LISTEN_ADDRESS_TEXT_SIZE];
	listen_address_text(&p->address, address);
	bool listens = subscriber_listens(&p->dialog.subscriber);
	return !(listens ? victims->spare_subscribers : victims->spare_normal) &&
	       (victims->id == 0 || victims->id == p->dialog.id) &&
	       (victims->address == NULL || strcmp(victims->address, address) == 0);
}

static uint32_t
kill_(void *self, const struct dialog_victims *victims, struct dialog *asks)
{
	struct listen *l = self;
	uint32_t killed = 0;
	struct listen_peer *next;
	for (struct listen_peer *p = TAILQ_FIRST(&l->active); p != NULL; p = next) {
		next = TAILQ_NEXT(p, activity_link);
		bool own = &p->dialog == asks;
		if ((own && victims->spare) || !is_victim(p, victims))
			continue;
		killed++;
		/* It hears the answer before it goes. */
		if (own)
			asks->leaving = true;
		else
			listen_peer_close(l, p);
	}
	return killed;
}

/* Returns where its value goes. */
static char *
setting_add(struct listen *l, const char *name)
{
	check(l->server.settings_count < LISTEN_SETTINGS_MAX);
	struct dialog_setting *setting = &l->settings[l->server.settings_count++];
	setting->name = name;
	return setting->value;
}

#define SETTING(l, name, ...) \
	snprintf(setting_add((l), (name)), sizeof((l)->settings[0].value), __VA_ARGS__)

void
listen_admin_open(struct listen *l, const struct options *options)
{
	l->server.self = l;
	l->server.slowlog = &l->slowlog;
	l->server.list = list;
	l->server.kill = kill_;
	l->server.settings = l->settings;
	l->probe.usage.memory_size = (uint64_t)options->app_memory_mib << 20;
	listen_admin_update(l);
}

void
listen_admin_update(struct listen *l)
{
	l->server.settings_count = 0;
	SETTING(l, "save", "%s", "");
	SETTING(l, "appendonly", "no");
	SETTING(l, "databases", "%d", COMMAND_DATABASES);
	SETTING(l, "maxmemory", "%lu", l->probe.usage.memory_size);
	SETTING(l, "maxmemory-policy", "noeviction");
	SETTING(l, "maxclients", "%u", l->peers_max);
	SETTING(l, "timeout", "%lu", l->idle_timeout_ns / NS_PER_SECOND);
	SETTING(l, "tcp-keepalive", "%d", LISTEN_KEEPALIVE_S);
	SETTING(l, "proto-max-bulk-len", "%d", LIMIT_VALUE_SIZE);
	SETTING(l, "port", "%u", l->address.port);
}
