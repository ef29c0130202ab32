/* SPDX-License-Identifier: Apache-2.0 */
/* See process_path.h. */
#include "lcore/host/process_path.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <rte_ethdev.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "config/limits.h"

enum {
	ETHERTYPE_EXPERIMENT = 0x88b5, /* IEEE 802: for local use */
	TRIES = 3,		       /* a queue that is full for a moment looks the same */
	TAG_SIZE = 4, /* of a VLAN: the kernel lets so many bytes pass beyond an MTU */
};

/* Does a frame with so many bytes behind its Ethernet header leave? */
static bool
leaves(int link, uint32_t mtu)
{
	static struct {
		struct ether_header header;
		uint8_t bytes[LIMIT_MTU];
	} frame;
	struct sockaddr_ll self;
	socklen_t size = sizeof(self);
	if (getsockname(link, (struct sockaddr *)&self, &size) != 0)
		return true;
	memcpy(frame.header.ether_dhost, self.sll_addr, ETH_ALEN);
	memcpy(frame.header.ether_shost, self.sll_addr, ETH_ALEN);
	frame.header.ether_type = htons(ETHERTYPE_EXPERIMENT);
	for (int i = 0; i < TRIES; i++) {
		ssize_t sent = send(link, &frame, sizeof(frame.header) + mtu, 0);
		if (sent >= 0 || (errno != ENOBUFS && errno != EMSGSIZE))
			return true;
	}
	return false;
}

uint32_t
process_path_mtu(uint32_t interface_index, uint32_t mtu)
{
	const struct sockaddr_ll address = {
	    .sll_family = AF_PACKET,
	    .sll_ifindex = (int)interface_index,
	};
	/* Protocol 0: it receives nothing. */
	int link = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	if (link < 0)
		return 0;
	uint32_t least = LIMIT_MTU_MIN + TAG_SIZE;
	uint32_t most = mtu;
	bool whole = bind(link, (const struct sockaddr *)&address, sizeof(address)) != 0 ||
		     mtu <= least || leaves(link, mtu) || !leaves(link, least);
	/* `least` leaves, `most` does not. */
	while (!whole && most - least > 1) {
		uint32_t middle = least + (most - least) / 2;
		if (leaves(link, middle))
			least = middle;
		else
			most = middle;
	}
	close(link);
	return whole ? 0 : least - TAG_SIZE;
}

uint32_t
process_path_port_mtu(const char *name, uint32_t mtu)
{
	struct rte_eth_dev_info info;
	uint16_t port;
	if (rte_eth_dev_get_port_by_name(name, &port) != 0 ||
	    rte_eth_dev_info_get(port, &info) != 0)
		return 0;
	/* A TAP's frames would come to this process itself. */
	bool kernels = strcmp(info.driver_name, "net_af_packet") == 0 ||
		       strcmp(info.driver_name, "net_af_xdp") == 0;
	return kernels && info.if_index != 0 ? process_path_mtu(info.if_index, mtu) : 0;
}
