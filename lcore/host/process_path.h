/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the network right beside a port of the kernel's (af_packet, AF_XDP) carries. An
 * interface may say MTU 1500 where its other end takes less, as a veth pair's, and then
 * the kernel keeps the first frame that is too long at the head of af_packet's ring, and
 * sends nothing more. So it is asked before the first message, by a socket that can be told
 * of it: frames to the port itself, which nobody passes on. What is further away shows by
 * whole frames between nodes (engine/net/enrol.h). Start only, main lcore.
 */
#ifndef OSKR_LCORE_PROCESS_PATH_H
#define OSKR_LCORE_PROCESS_PATH_H

#include <stdint.h>

/*
 * Bytes of the largest frame, as an MTU, that leaves the interface, where those of `mtu` do
 * not; 0: they do, or nobody can tell.
 */
uint32_t process_path_mtu(uint32_t interface_index, uint32_t mtu);

/* The same of DPDK's port of this name. */
uint32_t process_path_port_mtu(const char *name, uint32_t mtu);

#endif
