/* SPDX-License-Identifier: Apache-2.0 */
/* See udp.h. */
#include "engine/io/udp/udp.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "engine/base/check.h"

enum {
	PACKETS_MAX = 32,	  /* of one recvmmsg() */
	PACKET_SIZE = 65536 + 64, /* holds any packet; the rest spreads them over cache sets */
	MERGED_SIZE_MAX = 65000,  /* with its headers, a merged packet stays below 64 KiB */
	BUFFER_SIZE = 4 << 20,	  /* asked for; net.core.rmem_max and wmem_max may grant less */
	CONTROL_SIZE = 96,
};
static_assert(CMSG_SPACE(sizeof(struct in6_pktinfo)) + CMSG_SPACE(sizeof(int)) <= CONTROL_SIZE,
    "a local address and a segment size");

union name {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* What a message header points to, except for the payload. */
struct label {
	union name name;
	alignas(struct cmsghdr) uint8_t control[CONTROL_SIZE];
};

struct udp {
	int fd;
	int family;
	uint16_t port;
	bool merges;
	uint32_t receive_size; /* bytes of the kernel's buffers */
	uint32_t send_size;
	struct udp_counters counters;
	uint32_t packets_count; /* of the fetched batch */
	uint32_t packet;	/* the one being read */
	uint32_t offset;	/* of its next datagram */
	uint32_t segment_size;	/* of its datagrams, except for the last */
	struct udp_route route; /* on which it came */
	uint8_t *bytes;
	struct mmsghdr packets[PACKETS_MAX];
	struct iovec parts[PACKETS_MAX];
	struct label labels[PACKETS_MAX];
};

/* The packets of one sendmmsg(). */
struct batch {
	uint32_t count;
	uint32_t parts_count;
	struct mmsghdr packets[UDP_SENDS_MAX];
	struct iovec parts[UDP_SENDS_MAX];
	struct label labels[UDP_SENDS_MAX];
};

static socklen_t
name_write(const struct udp *u, const struct udp_route *route, union name *name)
{
	uint16_t port = htons((uint16_t)route->port);
	if (u->family == AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&route->peer)) {
		name->v6 = (struct sockaddr_in6){.sin6_family = AF_INET6,
		    .sin6_port = port,
		    .sin6_addr = route->peer,
		    .sin6_scope_id = route->scope};
		return sizeof(name->v6);
	}
	name->v4 = (struct sockaddr_in){
	    .sin_family = AF_INET, .sin_port = port, .sin_addr.s_addr = route->peer.s6_addr32[3]};
	return sizeof(name->v4);
}

/* ---- Opening ----------------------------------------------------------------------- */

static bool
option_set(const struct udp *u, int level, int name, int value)
{
	return setsockopt(u->fd, level, name, &value, sizeof(value)) == 0;
}

/* `forced` passes the system's limit, where the process may do so. Returns what was granted. */
static uint32_t
buffer_enlarge(const struct udp *u, int name, int forced)
{
	int granted = 0;
	socklen_t size = sizeof(granted);
	if (!option_set(u, SOL_SOCKET, forced, BUFFER_SIZE))
		(void)option_set(u, SOL_SOCKET, name, BUFFER_SIZE);
	(void)getsockopt(u->fd, SOL_SOCKET, name, &granted, &size);
	return (uint32_t)granted;
}

static bool
options_set(struct udp *u, const struct udp_config *config)
{
	const char *offload = secure_getenv("OSKR_UDP_OFFLOAD");
	if (!config->plain && (offload == NULL || strcmp(offload, "0") != 0)) {
		u->merges = option_set(u, SOL_UDP, UDP_SEGMENT, 0);
		(void)option_set(u, SOL_UDP, UDP_GRO, 1);
	}
	u->receive_size = buffer_enlarge(u, SO_RCVBUF, SO_RCVBUFFORCE);
	u->send_size = buffer_enlarge(u, SO_SNDBUF, SO_SNDBUFFORCE);
	/* A router with a smaller MTU may fragment IPv4, so nothing depends on its ICMP. */
	(void)option_set(u, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_DONT);
	if (config->shared && !option_set(u, SOL_SOCKET, SO_REUSEPORT, 1))
		return false;
	if (u->family == AF_INET)
		return option_set(u, IPPROTO_IP, IP_PKTINFO, 1);
	return option_set(u, IPPROTO_IPV6, IPV6_V6ONLY, 0) &&
	       option_set(u, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
}

static bool
socket_open(struct udp *u, const struct udp_config *config)
{
	const int type = SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
	struct udp_route own = {.peer = config->address, .port = config->port};
	union name name;
	u->family = IN6_IS_ADDR_V4MAPPED(&own.peer) ? AF_INET : AF_INET6;
	u->fd = socket(u->family, type, 0);
	if (u->fd < 0 && IN6_IS_ADDR_UNSPECIFIED(&own.peer)) {
		/* A kernel without IPv6. */
		own.peer = udp_mapped(INADDR_ANY);
		u->family = AF_INET;
		u->fd = socket(u->family, type, 0);
	}
	socklen_t size = name_write(u, &own, &name);
	if (u->fd < 0 || !options_set(u, config) || bind(u->fd, &name.any, size) != 0 ||
	    getsockname(u->fd, &name.any, &size) != 0)
		return false;
	u->port = ntohs(u->family == AF_INET ? name.v4.sin_port : name.v6.sin6_port);
	return true;
}

static void
packet_reset(struct udp *u, uint32_t i)
{
	u->parts[i] = (struct iovec){u->bytes + (size_t)i * PACKET_SIZE, PACKET_SIZE};
	u->packets[i].msg_hdr = (struct msghdr){
	    .msg_name = &u->labels[i].name,
	    .msg_namelen = sizeof(u->labels[i].name),
	    .msg_iov = &u->parts[i],
	    .msg_iovlen = 1,
	    .msg_control = u->labels[i].control,
	    .msg_controllen = CONTROL_SIZE,
	};
}

struct udp *
udp_open(const struct udp_config *config)
{
	struct udp *u = calloc(1, sizeof(*u));
	if (u == NULL)
		return NULL;
	u->fd = -1;
	u->bytes = malloc((size_t)PACKETS_MAX * PACKET_SIZE);
	if (u->bytes == NULL || !socket_open(u, config)) {
		int error = errno;
		udp_close(u);
		errno = error;
		return NULL;
	}
	for (uint32_t i = 0; i < PACKETS_MAX; i++)
		packet_reset(u, i);
	return u;
}

void
udp_close(struct udp *u)
{
	if (u == NULL)
		return;
	if (u->fd >= 0)
		close(u->fd);
	free(u->bytes);
	free(u);
}

/* ---- Sending ----------------------------------------------------------------------- */

static void
control_add(struct msghdr *header, int level, int type, const void *value, size_t size)
{
	uint8_t *at = (uint8_t *)header->msg_control + header->msg_controllen;
	const struct cmsghdr kind = {
	    .cmsg_len = CMSG_LEN(size), .cmsg_level = level, .cmsg_type = type};
	memset(at, 0, CMSG_SPACE(size));
	memcpy(at, &kind, sizeof(kind));
	memcpy(at + CMSG_LEN(0), value, size);
	header->msg_controllen += CMSG_SPACE(size);
}

static void
source_add(const struct udp *u, struct msghdr *header, const struct in6_addr *local)
{
	const struct in6_pktinfo v6 = {.ipi6_addr = *local};
	const struct in_pktinfo v4 = {.ipi_spec_dst.s_addr = local->s6_addr32[3]};
	if (u->family == AF_INET6)
		control_add(header, IPPROTO_IPV6, IPV6_PKTINFO, &v6, sizeof(v6));
	else
		control_add(header, IPPROTO_IP, IP_PKTINFO, &v4, sizeof(v4));
}

/*
 * Makes a packet of the first datagram in the mask `left`, and of its flow's next ones as far as
 * GSO allows: all of one size, but the last may be shorter. Returns those still left.
 */
static uint64_t
packet_add(const struct udp *u, struct batch *b, const struct udp_datagram *list, uint64_t left)
{
	const struct udp_datagram *first = &list[__builtin_ctzll(left)];
	struct label *label = &b->labels[b->count];
	struct msghdr *header = &b->packets[b->count++].msg_hdr;
	*header = (struct msghdr){
	    .msg_name = &label->name,
	    .msg_namelen = name_write(u, first->route, &label->name),
	    .msg_iov = &b->parts[b->parts_count],
	    .msg_control = label->control,
	};
	uint32_t size = 0;
	for (uint64_t rest = left; rest != 0; rest &= rest - 1) {
		const struct udp_datagram *d = &list[__builtin_ctzll(rest)];
		if (d->flow != first->flow)
			continue;
		if (d != first && (d->size > first->size || size + d->size > MERGED_SIZE_MAX))
			break;
		b->parts[b->parts_count++] = (struct iovec){(void *)d->data, d->size};
		header->msg_iovlen++;
		size += d->size;
		left &= ~(rest & -rest);
		if (!u->merges || d->size < first->size)
			break;
	}
	if (!IN6_IS_ADDR_UNSPECIFIED(&first->route->local))
		source_add(u, header, &first->route->local);
	/* Last, so that packet_split() can take it off. */
	const uint16_t segment_size = (uint16_t)first->size;
	if (header->msg_iovlen > 1)
		control_add(header, SOL_UDP, UDP_SEGMENT, &segment_size, sizeof(segment_size));
	return left;
}

static void
failure_count(struct udp *u, size_t count)
{
	if (errno == EAGAIN || errno == ENOBUFS)
		u->counters.tx_full += count;
	else
		u->counters.tx_refused += count;
}

/* Sends a merged packet's datagrams one by one. */
static void
packet_split(struct udp *u, const struct msghdr *merged)
{
	struct msghdr single = *merged;
	single.msg_controllen -= CMSG_SPACE(sizeof(uint16_t));
	single.msg_iovlen = 1;
	for (size_t i = 0; i < merged->msg_iovlen; i++) {
		single.msg_iov = &merged->msg_iov[i];
		if (sendmsg(u->fd, &single, 0) < 0)
			failure_count(u, 1);
	}
}

void
udp_send(struct udp *u, const struct udp_datagram *list, uint32_t count)
{
	struct batch b;
	check(count <= UDP_SENDS_MAX);
	b.count = b.parts_count = 0;
	for (uint64_t left = count > 0 ? ~0ull >> (64 - count) : 0; left != 0;)
		left = packet_add(u, &b, list, left);
	for (uint32_t done = 0; done < b.count;) {
		int sent = sendmmsg(u->fd, b.packets + done, b.count - done, 0);
		for (int i = 0; i < sent; i++) {
			size_t parts_count = b.packets[done++].msg_hdr.msg_iovlen;
			u->counters.tx_merged += parts_count > 1 ? parts_count : 0;
		}
		if (sent > 0)
			continue;
		/* GSO depends on the route: on its MTU, and on its device's checksum offload. */
		const struct msghdr *failed = &b.packets[done++].msg_hdr;
		if (failed->msg_iovlen > 1 &&
		    (errno == EIO || errno == EINVAL || errno == EMSGSIZE))
			packet_split(u, failed);
		else
			failure_count(u, failed->msg_iovlen);
	}
}

bool
udp_backlogged(const struct udp *u)
{
	int size = 0;
	return ioctl(u->fd, SIOCOUTQ, &size) == 0 && (uint32_t)size > u->send_size / 4;
}

/* ---- Receiving --------------------------------------------------------------------- */

bool
udp_fetch(struct udp *u)
{
	if (udp_pending(u))
		return true;
	for (uint32_t i = 0; i < u->packets_count; i++)
		packet_reset(u, i);
	int got = recvmmsg(u->fd, u->packets, PACKETS_MAX, 0, NULL);
	u->packets_count = got > 0 ? (uint32_t)got : 0;
	u->packet = 0;
	return got > 0;
}

/* Reads the route and the segment size of the packet that is next. */
static void
packet_begin(struct udp *u)
{
	struct msghdr *header = &u->packets[u->packet].msg_hdr;
	const union name *name = &u->labels[u->packet].name;
	if (u->family == AF_INET6)
		u->route = (struct udp_route){.peer = name->v6.sin6_addr,
		    .scope = name->v6.sin6_scope_id,
		    .port = ntohs(name->v6.sin6_port)};
	else
		u->route = (struct udp_route){.peer = udp_mapped(ntohl(name->v4.sin_addr.s_addr)),
		    .port = ntohs(name->v4.sin_port)};
	u->segment_size = 0;
	for (struct cmsghdr *c = CMSG_FIRSTHDR(header); c != NULL; c = CMSG_NXTHDR(header, c)) {
		struct in_pktinfo v4;
		if (c->cmsg_level == SOL_UDP && c->cmsg_type == UDP_GRO) {
			memcpy(&u->segment_size, CMSG_DATA(c), sizeof(u->segment_size));
		} else if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO) {
			memcpy(&u->route.local, CMSG_DATA(c), sizeof(u->route.local));
		} else if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO) {
			memcpy(&v4, CMSG_DATA(c), sizeof(v4));
			u->route.local = udp_mapped(ntohl(v4.ipi_spec_dst.s_addr));
		}
	}
}

bool
udp_next(struct udp *u, struct udp_datagram *datagram)
{
	if (!udp_pending(u))
		return false;
	if (u->offset == 0)
		packet_begin(u);
	uint32_t rest = u->packets[u->packet].msg_len - u->offset;
	uint32_t size = u->segment_size != 0 && u->segment_size < rest ? u->segment_size : rest;
	*datagram = (struct udp_datagram){
	    .data = u->bytes + (size_t)u->packet * PACKET_SIZE + u->offset,
	    .route = &u->route,
	    .size = size,
	};
	u->counters.rx_merged += u->offset > 0 || size < rest;
	u->offset = size < rest ? u->offset + size : 0;
	u->packet += u->offset == 0;
	return true;
}

bool
udp_pending(const struct udp *u)
{
	return u->packet < u->packets_count;
}

bool
udp_drained(const struct udp *u)
{
	return u->packets_count < PACKETS_MAX;
}

int
udp_fd(const struct udp *u)
{
	return u->fd;
}

uint16_t
udp_port(const struct udp *u)
{
	return u->port;
}

bool
udp_offloads(const struct udp *u)
{
	return u->merges;
}

uint32_t
udp_buffer_size(const struct udp *u)
{
	return u->receive_size;
}

uint64_t
udp_missed(const struct udp *u)
{
	uint32_t values[SK_MEMINFO_VARS] = {0};
	socklen_t size = sizeof(values);
	(void)getsockopt(u->fd, SOL_SOCKET, SO_MEMINFO, values, &size);
	return values[SK_MEMINFO_DROPS];
}

const struct udp_counters *
udp_counters(const struct udp *u)
{
	return &u->counters;
}
