/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The Sentinel protocol (docs/redis/failover.md). Every front end serves the whole store, so each
 * names itself as the master, as long as the replicas answer it. No election is needed: a client
 * fails over by asking the next one. See listen_shared.h.
 */
#include "engine/store/resp/dialog_about.h"
#include "lcore/store/listen/listen.h"

enum { NUMBER_SIZE = 24, RUN_ID_SIZE = 41, ADDRESS_SIZE = DIRECTORY_HOST_SIZE_MAX + 8 };

static const uint64_t LOOK_NS = 100000000;
static const char channel[] = "+switch-master";

/* A front end as clients are told of it. */
struct instance {
	char host[DIRECTORY_HOST_SIZE_MAX + 1];
	char port[NUMBER_SIZE];
	char run_id[RUN_ID_SIZE];
};

static struct instance
instance_of(const struct directory_entry *e, const void *host, size_t host_size)
{
	struct instance i = {0};
	memcpy(i.host, host, host_size);
	(void)snprintf(i.port, sizeof(i.port), "%u", e->port);
	(void)snprintf(i.run_id, sizeof(i.run_id), "%040lx", e->run_id);
	return i;
}

/* Without a name of its own, it is at the address that this client has reached. */
static struct instance
self_of(struct listen *l)
{
	struct listen_directory *d = &l->directory;
	struct instance self = instance_of(&d->own, d->host, strlen(d->host));
	struct sockaddr_storage local;
	socklen_t size = sizeof(local);
	bool certified = d->inherited && l->tls.certificates != NULL;
	if (!d->advertised && !certified &&
	    getsockname(l->served->socket, (struct sockaddr *)&local, &size) == 0)
		(void)snprintf(
		    self.port, sizeof(self.port), "%u", listen_address_host(&local, self.host));
	d->changed |= d->host[0] == '\0' || !l->sentinel.used;
	if (d->host[0] == '\0')
		memcpy(d->host, self.host, sizeof(d->host));
	return self;
}

/* The next front end with another address than this one's. */
static bool
other_next(const struct listen *l, struct command_argument *rest, struct directory_item *item)
{
	const struct listen_directory *d = &l->directory;
	while (listen_directory_next(l, rest, item)) {
		size_t size = item->entry.host_size;
		if (size > 0 && (item->entry.port != d->own.port || size != strlen(d->host) ||
				    memcmp(item->host, d->host, size) != 0))
			return true;
	}
	return false;
}

static uint32_t
others_count(const struct listen *l)
{
	struct command_argument rest = l->directory.entries;
	uint32_t count = 0;
	for (struct directory_item item; other_next(l, &rest, &item);)
		count++;
	return count;
}

static void
fields_tell(struct resp_text *text, const char *const *fields, size_t count)
{
	resp_map(text, (uint32_t)count / 2);
	for (size_t i = 0; i < count; i++)
		resp_string(text, fields[i]);
}

static void
master_tell(const struct listen *l, const struct instance *self, struct resp_text *text)
{
	char others[NUMBER_SIZE];
	char epoch[NUMBER_SIZE];
	(void)snprintf(others, sizeof(others), "%u", others_count(l));
	(void)snprintf(epoch, sizeof(epoch), "%lu", l->directory.own.epoch);
	const char *const fields[] = {"name", l->sentinel.name, "ip", self->host, "port",
	    self->port, "runid", self->run_id, "flags",
	    listen_probe_stalled(l) ? "s_down,o_down,master" : "master", "role-reported", "master",
	    "config-epoch", epoch, "num-slaves", "0", "num-other-sentinels", others, "quorum", "1"};
	fields_tell(text, fields, sizeof(fields) / sizeof(fields[0]));
}

static bool
is_among(const struct directory_entry *e, replica_set replicas)
{
	return e->replica < LIMIT_REPLICAS && set_has(replicas, e->replica);
}

static void
others_tell(const struct listen *l, struct resp_text *text)
{
	struct command_argument rest = l->directory.entries;
	replica_set absent = ~l->voters(l);
	resp_array(text, others_count(l));
	for (struct directory_item item; other_next(l, &rest, &item);) {
		struct instance other = instance_of(&item.entry, item.host, item.entry.host_size);
		const char *const fields[] = {"name", other.run_id, "ip", other.host, "port",
		    other.port, "runid", other.run_id, "flags",
		    is_among(&item.entry, absent) ? "s_down,sentinel" : "sentinel"};
		fields_tell(text, fields, sizeof(fields) / sizeof(fields[0]));
	}
}

void
listen_sentinel_answer(void *self, const struct local_words *words, struct resp_text *text)
{
	struct listen *l = self;
	const struct command_argument *what = &words->list[1];
	const struct command_argument name = {
	    (const uint8_t *)l->sentinel.name, (uint32_t)strlen(l->sentinel.name)};
	struct instance own = self_of(l);
	bool named = words->count == 3 && acl_equal(words->list[2], name);
	bool locates = local_is(what, "get-master-addr-by-name");
	l->sentinel.used = true;
	l->mail.redelivers |= l->sentinel.redelivers;
	if (local_is(what, "masters")) {
		resp_array(text, 1);
		master_tell(l, &own, text);
	} else if (local_is(what, "myid")) {
		resp_string(text, own.run_id);
	} else if (local_is(what, "help") || !facts_is_subcommand(about_facts(words))) {
		about_other(words, text);
	} else if (locates && (!named || listen_probe_stalled(l))) {
		resp_null_array(text);
	} else if (locates) {
		resp_array(text, 2);
		resp_string(text, own.host);
		resp_string(text, own.port);
	} else if (!named) {
		resp_line(text, "-ERR No such master with that name");
	} else if (local_is(what, "master")) {
		master_tell(l, &own, text);
	} else if (local_is(what, "sentinels")) {
		others_tell(l, text);
	} else if (local_is(what, "ckquorum")) {
		resp_line(text, "%s",
		    listen_probe_stalled(l) ? "-NOQUORUM the replicas do not answer"
					    : "+OK the replicas answer");
	} else {
		resp_array(text, 0);
	}
}

/* Some libraries move only when told to. The message goes to this front end's subscribers alone. */
static void
switch_announce(struct listen *l, replica_set lost)
{
	const struct listen_directory *d = &l->directory;
	struct command_argument rest = d->entries;
	struct instance old = instance_of(&d->own, d->host, strlen(d->host));
	char bytes[4 * ADDRESS_SIZE];
	for (struct directory_item item; other_next(l, &rest, &item);) {
		if (is_among(&item.entry, lost))
			old = instance_of(&item.entry, item.host, item.entry.host_size);
	}
	int size = snprintf(bytes, sizeof(bytes), "%s%.255s %s %s %s %u", channel, l->sentinel.name,
	    old.host, old.port, d->host, d->own.port);
	listen_pubsub_deliver(l,
	    &(struct kv_mail_entry){(uint32_t)size, KV_MAIL_CHANNEL, sizeof(channel) - 1},
	    (const uint8_t *)bytes);
	listen_pubsub_flush(l);
}

/* Blocked clients and subscribers would not notice otherwise. */
static void
clients_dismiss(struct listen *l)
{
	notes_say(
	    l->notes, "has no quorum: it closes all connections, so that Sentinel clients move on");
	while (!TAILQ_EMPTY(&l->active))
		listen_peer_close(l, TAILQ_FIRST(&l->active));
}

void
listen_sentinel_run(struct listen *l)
{
	struct listen_sentinel *s = &l->sentinel;
	if (l->now_ns < s->look_ns || l->now_ns < l->quorum.grace_ns)
		return;
	s->look_ns = l->now_ns + LOOK_NS;
	/* Clients subscribe at all Sentinels, but ask only one. */
	const struct command_argument name = {(const uint8_t *)channel, sizeof(channel) - 1};
	s->used |= topics_find(&l->mail.topics, MAIL_CHANNEL, &name) != NULL;
	/* A proxy may have dropped connections meanwhile, whose waiters would take jobs. */
	if (!s->used && !l->mail.redelivers)
		return;
	replica_set voters = l->voters(l);
	bool few = l->quorum.begun && set_count(voters) < l->quorum.size;
	if (listen_probe_stalled(l)) {
		if (!s->cut_off && (few || l->quorum.down)) {
			s->cut_off = true;
			clients_dismiss(l);
		}
		return;
	}
	s->cut_off = false;
	if (few)
		l->probe.wanted = l->probe.asked + 1;
	if (few || !l->quorum.begun)
		return;
	if ((s->voters & ~voters) != 0 || (s->voters != 0 && s->epoch != l->directory.own.epoch))
		switch_announce(l, s->voters & ~voters);
	s->voters = voters;
	s->epoch = l->directory.own.epoch;
}
