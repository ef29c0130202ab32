/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where --listen listens: ADDR:PORT, an IPv4 address or an IPv6 one in brackets. The
 * main thread, at start.
 */
#ifndef OSKR_LCORE_LISTEN_ADDRESS_H
#define OSKR_LCORE_LISTEN_ADDRESS_H

#include <stdint.h>
#include <sys/socket.h>

enum { LISTEN_ADDRESS_TEXT_SIZE = 64 };

struct listen_address {
	struct sockaddr_storage bytes;
	socklen_t size;
	uint16_t port;
};

/* False: it is none. Pure. */
bool listen_address_parse(struct listen_address *address, const char *text);

/* Only programs on this machine can reach it. */
bool listen_address_loopback(const struct listen_address *address);

/* "127.0.0.1:6379", "[::1]:6379"; `text` has LISTEN_ADDRESS_TEXT_SIZE. */
void listen_address_text(const struct sockaddr_storage *bytes, char *text);

/* Likewise, the host alone and without brackets. Returns the port. */
uint16_t listen_address_host(const struct sockaddr_storage *bytes, char *text);

/* The kernel spreads connections over the sockets that share an address. LISTEN_DUAL is
 * alone, and takes IPv4 connections at [::] too. */
enum listen_sharing { LISTEN_ALONE, LISTEN_FIRST, LISTEN_JOINS, LISTEN_DUAL };

/* A socket that listens there and never blocks, or a negative errno. */
int listen_address_open(const struct listen_address *address, enum listen_sharing sharing);

#endif
