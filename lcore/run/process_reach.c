/* SPDX-License-Identifier: Apache-2.0 */
/* See process_reach.h. */
#include "lcore/run/process_reach.h"

#include <stdio.h>

#include "engine/api/quorum.h"
#include "lcore/run/process.h"

enum { WINDOW_S = 5, MULTICAST_S = 3, LINE_SIZE = 640 };

#define READ(word) __atomic_load_n(&(word), __ATOMIC_RELAXED)

struct frame_address
process_group(const struct cluster_file *file)
{
	struct frame_address group = {.port = CLUSTER_PORT, .ip = file->multicast.ip};
	memcpy(group.mac.addr_bytes, file->multicast.mac, sizeof(group.mac.addr_bytes));
	return group;
}

/* What has been counted since the last call. */
static void
counts_take(struct process *p, uint64_t counts[REACH_COUNTS])
{
	const struct device_status *status = device_status(p->device);
	uint64_t now[REACH_COUNTS] = {
	    [REACH_SENT] = READ(status->sent),
	    [REACH_DAMAGED] = READ(status->rx_errors),
	    [REACH_MISSED] = READ(status->missed) + READ(status->no_buffer),
	};
	if (p->watch.peers != NULL) {
		const struct enrol_counters *peers = enrol_peers_counters(p->watch.peers);
		now[REACH_REFUSED] = peers->malformed + peers->unproven;
	}
	for (uint32_t i = 0; i < p->queues_count; i++) {
		const struct device_counters *q = device_queue_counters(p->device, i);
		now[REACH_OFFERED] += READ(q->tx_frames) + READ(q->tx_full);
		now[REACH_RECEIVED] += READ(q->rx_frames);
		now[REACH_GROUP] += READ(q->rx_group);
		now[REACH_FOREIGN] += READ(q->rx_foreign);
		now[REACH_DAMAGED] += READ(q->rx_pieces) + READ(q->rx_checksum);
	}
	/* A driver that keeps no statistics is taken to send what it accepts. */
	if (!status->counted)
		now[REACH_SENT] = now[REACH_OFFERED];
	for (uint32_t i = 0; i < REACH_COUNTS; i++) {
		counts[i] = now[i] - RTE_MIN(now[i], p->reach.counts[i]);
		p->reach.counts[i] = now[i];
	}
}

static const char *
cause_of(const struct process *p, const uint64_t counts[REACH_COUNTS])
{
	bool unicast = counts[REACH_RECEIVED] > counts[REACH_GROUP] + counts[REACH_FOREIGN];
	if (!device_status(p->device)->link_up)
		return "the link is down: check the cable and the switch";
	if (counts[REACH_SENT] == 0 && counts[REACH_OFFERED] > 0)
		return "nothing was sent: look for DMA faults in dmesg";
	if (p->router.gateway.ip != 0 && p->router.mac == 0)
		return "the gateway does not answer ARP: check the 'gateway' line and this node's "
		       "IP";
	if (counts[REACH_REFUSED] > 0)
		return "messages arrive, but with other keys, another cluster file or another "
		       "--life";
	if (counts[REACH_DAMAGED] > 0)
		return "frames arrive too long or damaged: give all nodes the same --mtu";
	if (unicast)
		return "the port works: check that the replica runs, with the same cluster file";
	if (counts[REACH_MISSED] > 0)
		return "the NIC drops what arrives: look for DMA faults in dmesg";
	if (counts[REACH_GROUP] > 0)
		return "only multicast and broadcast arrive: check that the replica runs, and the "
		       "MAC and IP addresses";
	if (counts[REACH_FOREIGN] > 0)
		return "only frames for other hosts arrive: check that the replica runs, and the "
		       "MAC addresses";
	return "nothing was received: check that the replica runs, the addresses, the VLAN and the "
	       "firewall";
}

/* Ends the window. Returns the likely cause of any silence in it. */
static const char *
diagnose(struct process *p)
{
	uint64_t counts[REACH_COUNTS];
	counts_take(p, counts);
	const char *cause = cause_of(p, counts);
	(void)snprintf(p->reach.text, sizeof(p->reach.text),
	    " (port %.32s sent %lu frames and received %lu; %s)", device_name(p->device),
	    counts[REACH_SENT], counts[REACH_RECEIVED], cause);
	return cause;
}

static replica_set
others_of(const struct process *p)
{
	replica_set own = p->cluster.nodes[0].is_replica ? replica_bit(p->options.index) : 0;
	check(p->options.replicas > 0);
	return quorum_everybody(p->options.replicas) & ~own;
}

static replica_set
silent_since(const struct process *p, uint64_t since_ns)
{
	replica_set silent = 0;
	for (uint32_t i = 0; i < p->options.replicas; i++)
		silent |= (replica_set)(p->enrolment.heard_ns[i] <= since_ns) << i;
	return silent & others_of(p);
}

static void
silence_follow(struct process *p, uint64_t now_ns)
{
	struct process_reach *r = &p->reach;
	char line[LINE_SIZE];
	char names[LAUNCH_NAMES_SIZE];
	uint16_t numbers[LIMIT_REPLICAS];
	uint32_t count = 0;
	replica_set silent = silent_since(p, r->window_ns);
	const char *cause = diagnose(p);
	bool news = (silent & ~r->silent) != 0 || cause != r->cause;
	r->window_ns = now_ns;
	r->silent = silent;
	r->cause = cause;
	if (silent == 0 || !news)
		return;
	for (; silent != 0; silent &= silent - 1)
		numbers[count++] = set_first(silent);
	(void)launch_list_write(numbers, count, names, sizeof(names));
	(void)snprintf(
	    line, sizeof(line), "silence from replica %s for %d s%s", names, WINDOW_S, r->text);
	notes_say(&p->cluster.nodes[0].notes, line);
}

static void
multicast_follow(struct process *p)
{
	static const char *const lines[] = {
	    [MULTICAST_USED] = "multicast reaches all replicas",
	    [MULTICAST_LOST] =
		"multicast does not reach all replicas: sends a copy to each that it misses",
	    [MULTICAST_UNFIT] = "multicast needs replicas with UDP port 7000 and equal queues and "
				"pillars: sends a copy to each",
	};
	struct process_reach *r = &p->reach;
	enum endpoint_multicast state = endpoint_multicast(p->cluster.nodes[0].endpoint);
	r->multicast_seconds = state == r->multicast ? 0 : r->multicast_seconds + 1;
	if (r->multicast_seconds < MULTICAST_S)
		return;
	r->multicast = state;
	notes_say(&p->cluster.nodes[0].notes, lines[state]);
}

static void
completion_follow(struct process *p)
{
	for (replica_set left = others_of(p); left != 0; left &= left - 1) {
		const struct enrol_peer *peer = enrol_peers_at(p->watch.peers, set_first(left));
		if (peer->full_ns == 0 || (peer->about.flags & ENROL_ABOUT_FULL) == 0)
			return;
	}
	p->reach.complete = true;
	notes_say(&p->cluster.nodes[0].notes, "all replicas answer, and full-sized frames pass");
}

static uint32_t
reach_poll(void *self, uint64_t now_ns)
{
	struct process *p = self;
	struct process_reach *r = &p->reach;
	if (now_ns < r->next_ns)
		return 0;
	if (r->next_ns == 0)
		r->window_ns = now_ns;
	r->next_ns = now_ns + CLOCK_NS_PER_S;
	if (r->group.ip != 0)
		neighbour_join(&p->neighbour, &r->group);
	if (p->watch.peers != NULL && !r->complete)
		completion_follow(p);
	/* While replicas are still starting, nothing is wrong with multicast. */
	if (silent_since(p, 0) == 0)
		multicast_follow(p);
	if (p->device != NULL && now_ns - r->window_ns >= (uint64_t)WINDOW_S * CLOCK_NS_PER_S)
		silence_follow(p, now_ns);
	return 0;
}

void
process_reach_start(struct process *p, const struct cluster_file *file)
{
	struct cluster *c = &p->cluster;
	if (file->has_multicast && p->watch.peers != NULL)
		p->reach.group = process_group(file);
	loop_add(&c->loops[p->lcore_first], reach_poll, p);
	for (uint32_t k = 0; k < c->nodes_count; k++)
		loop_add(&c->loops[c->nodes[k].lcore], endpoint_discover, c->nodes[k].endpoint);
	for (uint32_t k = 0; k < c->nodes[0].pillars_count; k++)
		loop_add(&c->loops[1 + k], endpoint_discover, c->pillars[k].endpoint);
}

const char *
process_reach_end(struct process *p)
{
	if (p->device == NULL)
		return "";
	device_settle(p->device);
	if (p->reach.silent == 0 && silent_since(p, 0) == 0)
		return "";
	if (p->reach.silent == 0)
		(void)diagnose(p);
	return p->reach.text;
}
