/* SPDX-License-Identifier: Apache-2.0 */
/* What clients are told of who serves them. See listen_cluster.h. */
#include <stdio.h>
#include <strings.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "engine/store/resp/dialog_about.h"
#include "lcore/host/machine.h"
#include "lcore/run/cluster.h"
#include "lcore/run/owner.h"
#include "lcore/store/module/listen_cluster.h"
#include "oskr_version.h"

static const uint64_t NS_PER_SECOND = 1000000000;

/* ---- INFO ---------------------------------------------------------------------------------------
 */

static uint64_t
up_seconds(const struct listen *l)
{
	uint64_t first_ns = l->cluster->control.first_ns;
	return l->now_ns > first_ns ? (l->now_ns - first_ns) / NS_PER_SECOND : 0;
}

static void
server_tell(const struct listen *l, struct resp_text *t)
{
	const struct options *o = l->cluster->options;
	resp_print(t, "redis_version:%s\r\noskr_version:%s\r\nredis_mode:standalone\r\n",
	    DIALOG_REDIS_VERSION, OSKR_VERSION);
	resp_print(t, "process_id:%d\r\ntcp_port:%u\r\nuptime_in_seconds:%lu\r\n", getpid(),
	    l->address.port, up_seconds(l));
	resp_print(t, "protocol:%s\r\n", o->mode->name);
	struct utsname system = {0};
	(void)uname(&system);
	resp_print(t, "os:%s %s %s\r\narch_bits:%zu\r\nmultiplexing_api:epoll\r\n", system.sysname,
	    system.release, system.machine, 8 * sizeof(void *));
	resp_print(t, "run_id:%040lx\r\nuptime_in_days:%lu\r\n", l->directory.own.run_id,
	    up_seconds(l) / 86400);
}

static void
clients_tell(const struct listen *l, struct resp_text *t)
{
	const struct listen_peer *p;
	uint32_t blocked = 0;
	TAILQ_FOREACH(p, &l->blocked, turn_link)
	blocked += p->wait.queued;
	resp_print(t, "connected_clients:%u\r\nmaxclients:%u\r\nblocked_clients:%u\r\n",
	    l->counters.open, l->peers_max, blocked);
	resp_print(t, "subscriptions:%u\r\nmail_collections:%lu\r\n",
	    l->mail.topics.subscriptions_count, l->mail.round);
}

/* Without the buffer in which this very INFO has waited for its figures. */
static uint64_t
buffers_size(const struct listen *l)
{
	return l->blocks.used + l->spools.used - l->served->input.capacity;
}

static void
memory_tell(const struct listen *l, struct resp_text *t)
{
	const struct command_usage *usage = &l->probe.usage;
	int64_t age_ms =
	    l->probe.usage_ns == 0 ? -1 : (int64_t)(l->now_ns - l->probe.usage_ns) / 1000000;
	resp_print(t, "used_memory:%lu\r\nused_memory_human:%.2fM\r\n", usage->used_size,
	    (double)usage->used_size / (1 << 20));
	resp_print(t, "used_memory_peak:%lu\r\nused_memory_peak_human:%.2fM\r\n",
	    l->stats.used_size_max, (double)l->stats.used_size_max / (1 << 20));
	resp_print(t, "maxmemory_human:%.2fM\r\n", (double)usage->memory_size / (1 << 20));
	resp_print(t, "used_memory_rss:%lu\r\nclients_buffers:%lu\r\n",
	    machine_rss_size() + machine_hugetlb_size(), buffers_size(l));
	resp_print(t, "maxmemory:%lu\r\nmaxmemory_policy:noeviction\r\n", usage->memory_size);
	resp_print(t, "reclaiming:%lu\r\nusage_age_ms:%ld\r\n", usage->reclaiming, age_ms);
}

static void
keyspace_tell(const struct listen *l, struct resp_text *t)
{
	const struct command_usage *usage = &l->probe.usage;
	const struct command_keys first = {usage->keys_count, usage->expiring_count};
	for (uint32_t db = 0; db < COMMAND_DATABASES; db++) {
		const struct command_keys *keys = db == 0 ? &first : &usage->others[db - 1];
		if (keys->count > 0)
			resp_print(t, "db%u:keys=%lu,expires=%lu,avg_ttl=0\r\n", db, keys->count,
			    keys->expiring_count);
	}
}

static void
persistence_tell(const struct listen *l, struct resp_text *t)
{
	/* Whatever has been acknowledged is on disk, so the last save is always now. */
	bool durable = l->durable(l);
	resp_print(t, "loading:0\r\naof_enabled:%d\r\nrdb_bgsave_in_progress:0\r\n", durable);
	resp_print(t, "rdb_last_save_time:%lu\r\naof_rewrite_in_progress:0\r\n",
	    (uint64_t)time(NULL) - (durable ? 0 : up_seconds(l)));
	if (durable)
		resp_print(t, "rdb_changes_since_last_save:0\r\naof_last_write_status:%s\r\n",
		    l->disks_full ? "err" : "ok");
}

static void
cpu_tell(const struct listen *l, struct resp_text *t)
{
	struct rusage used = {0};
	(void)l;
	(void)getrusage(RUSAGE_SELF, &used);
	resp_print(t, "used_cpu_sys:%ld.%06ld\r\nused_cpu_user:%ld.%06ld\r\n", used.ru_stime.tv_sec,
	    used.ru_stime.tv_usec, used.ru_utime.tv_sec, used.ru_utime.tv_usec);
}

static void
cluster_tell(const struct listen *l, struct resp_text *t)
{
	(void)l;
	resp_print(t, "cluster_enabled:0\r\n");
}

static void
commands_tell(const struct listen *l, struct resp_text *t)
{
	for (uint32_t i = 0; i < RTE_DIM(l->stats.calls.counts); i++) {
		uint64_t count = l->stats.calls.counts[i];
		if (count == 0)
			continue;
		const char *name =
		    i < COMMANDS_COUNT ? commands[i].name : local_commands[i - COMMANDS_COUNT].name;
		const struct command_argument word = {
		    (const uint8_t *)name, (uint32_t)strlen(name)};
		uint64_t time_us = i < COMMANDS_COUNT ? l->stats.times_ns[i] / 1000 : 0;
		resp_print(t, "cmdstat_%s:calls=%lu,usec=%lu,usec_per_call=%.2f\r\n",
		    facts_find(&word)->name, count, time_us, (double)time_us / (double)count);
	}
}

static void
stats_tell(const struct listen *l, struct resp_text *t)
{
	const struct histogram *h = &l->client->latency;
	const struct listen_stats *s = &l->stats;
	resp_print(t, "total_connections_received:%lu\r\ntotal_commands_processed:%lu\r\n",
	    l->counters.opened - s->base.opened, l->counters.commands - s->base.commands);
	resp_print(t, "instantaneous_ops_per_sec:%lu\r\n", s->rate);
	resp_print(t, "total_net_input_bytes:%lu\r\ntotal_net_output_bytes:%lu\r\n", s->input_size,
	    s->output_size);
	resp_print(t, "expired_keys:%lu\r\n", l->probe.usage.expired_count - s->expired_base);
	resp_print(t, "keyspace_hits:%lu\r\nkeyspace_misses:%lu\r\nevicted_keys:0\r\n", s->hits,
	    s->misses);
	resp_print(t,
	    "rejected_connections:%lu\r\nevicted_connections:%lu\r\nidle_connections_closed:%"
	    "lu\r\n",
	    l->counters.refused - s->base.refused, l->counters.evicted, l->counters.timeouts);
	resp_print(t, "noquorum_commands:%lu\r\nuncertain_commands:%lu\r\n",
	    l->counters.not_executed, l->counters.uncertain);
	resp_print(t, "tls_handshakes_failed:%lu\r\n", l->counters.handshakes_failed);
	resp_print(t, "answers_lost:%lu\r\nlatency_p50_us:%.1f\r\nlatency_p99_us:%.1f\r\n",
	    l->client->counters.lost, (double)histogram_percentile(h, 50) / 1e3,
	    (double)histogram_percentile(h, 99) / 1e3);
}

/* Replicas of this process are looked at; of others it is known what they said. */
static void
replication_tell(const struct listen *l, struct resp_text *t)
{
	const struct cluster *c = l->cluster;
	const struct options *o = c->options;
	const struct shard *s = l->client->shard;
	uint64_t view = s->config.machine->view(s->machines[0]);
	resp_print(t, "role:master\r\nconnected_slaves:0\r\nreplicas:%u\r\nfaults_tolerated:%u\r\n",
	    o->replicas, o->faults);
	for (uint32_t i = 0; i < c->nodes_count; i++) {
		const struct node *node = &c->nodes[i];
		if (!node->is_replica)
			continue;
		const struct shard *own = node_shard(node);
		uint64_t its = own->config.machine->view(node_machine(node, 0));
		view = its > view ? its : view;
		resp_print(t, "replica%u:state=%s,view=%lu,executed=%lu\r\n", i,
		    health_name(owner_health(c, node->index, l->now_ns)), its,
		    node_replica(node)->executor.statistics.executed);
	}
	for (uint16_t i = 0; c->process != NULL && i < c->replicas_count; i++)
		resp_print(
		    t, "replica%u:state=%s\r\n", i, health_name(owner_health(c, i, l->now_ns)));
	resp_print(t, "view:%lu\r\nwrite_slowdown:%u\r\n", view, 1u << l->throttle.level);
	resp_print(t, "quorum_status:%s\r\nquorum_wait_ms:%lu\r\n",
	    listen_probe_stalled(l) ? "down" : "up", (l->now_ns - l->progress_ns) / 1000000);
	resp_print(t, "quorum_timeout_ms:%lu\r\nquorum_refusing:%d\r\nundecided_requests:%u\r\n",
	    l->quorum.refuses ? l->quorum.timeout_ns / 1000000 : 0, listen_quorum_refuses(l),
	    l->quorum.abandoned_count);
}

static const struct {
	const char *name;
	void (*tell)(const struct listen *l, struct resp_text *t);
} sections[] = {
    {"Server", server_tell},
    {"Clients", clients_tell},
    {"Memory", memory_tell},
    {"Persistence", persistence_tell},
    {"Stats", stats_tell},
    {"Replication", replication_tell},
    {"CPU", cpu_tell},
    {"Commandstats", commands_tell},
    {"Cluster", cluster_tell},
    {"Keyspace", keyspace_tell},
};

void
listen_info(void *self, const char *section, struct resp_text *text)
{
	const struct listen *l = self;
	bool all = strcasecmp(section, "default") == 0;
	for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
		if (all ? sections[i].tell == commands_tell
			: strcasecmp(section, sections[i].name) != 0)
			continue;
		resp_print(text, "%s# %s\r\n", text->size > 0 ? "\r\n" : "", sections[i].name);
		sections[i].tell(l, text);
	}
}

/* ---- The first lines
 * ----------------------------------------------------------------------------------- */

void
listen_welcome(const struct listen *l, FILE *file)
{
	char address[LISTEN_ADDRESS_TEXT_SIZE];
	const struct options *o = l->cluster->options;
	listen_address_text(&l->address.bytes, address);
	fprintf(file, "%s: %s for %s%s%s; Ctrl-C ends it\n", o->mode->name,
	    o->app_file != NULL ? plan_app(o)->name : "a store",
	    o->listen != NULL ? "Redis clients on " : "programs of this machine",
	    l->sockets_count > 1 ? l->addresses
	    : o->listen != NULL	 ? address
				 : "",
	    o->listen != NULL && o->serve != NULL ? ", and programs of this machine" : "");
	if (options_mode_single(o->mode))
		fprintf(file, "  one server, not replicated: it survives %s\n",
		    o->data != NULL		  ? "its own restart"
		    : l->cluster->process != NULL ? "its own restart, if it has --data"
						  : "nothing");
	else
		fprintf(file, "  %u replicas: it survives %u that %s%s\n", o->replicas, o->faults,
		    o->faults == 1 ? "fails" : "fail",
		    options_mode_honest(o->mode) ? " by stopping" : " arbitrarily");
	if (o->data != NULL)
		fprintf(file, "  an answer means that the data is on disk, in %s\n", o->data);
	else if (l->cluster->process != NULL)
		fprintf(file,
		    "  the data is in the replicas' memory, and on disk if they have --data\n");
	else
		fprintf(file, "  all data is in memory, and gone with this process\n");
	if (o->listen != NULL)
		fprintf(file, "  try: redis-cli %s%s-p %u set greeting hello\n",
		    o->tls_cert != NULL ? "--tls --cacert FILE " : "",
		    o->tls_ca != NULL ? "--cert FILE --key FILE " : "", l->address.port);
	if (o->app_file != NULL)
		fprintf(file, "  programs ask it by oskr_call(), with OSKR_CLUSTER=%s/cluster\n",
		    o->serve);
	else if (o->serve != NULL)
		fprintf(file, "  try: oskr-kv -c %s/cluster put greeting hello\n", o->serve);
	fflush(file);
}
