/* SPDX-License-Identifier: Apache-2.0 */
/* See contact.h. */
#include "lcore/store/listen/contact.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>

enum { IPV4_OFFSET = 12, FILTER_HASHES = 3 };

static_assert(sizeof(struct contact_head) == 4, "no padding");
static_assert(sizeof(struct contact_address) == 20, "no padding");

uint16_t
contact_encode(const struct contact *c, uint8_t bytes[DIRECTORY_HOST_SIZE_MAX])
{
	const uint8_t *end = bytes + DIRECTORY_HOST_SIZE_MAX;
	struct contact_head head = c->head;
	uint8_t *at = mempcpy(bytes, c->host, strlen(c->host));
	if (at == bytes || (size_t)(end - at) <= sizeof(head))
		return (uint16_t)(at - bytes);
	*at++ = '\0';
	size_t count_max = ((size_t)(end - at) - sizeof(head)) / sizeof(c->addresses[0]);
	if (head.addresses_count > count_max)
		head.addresses_count = (uint8_t)count_max;
	at = mempcpy(at, &head, sizeof(head));
	at = mempcpy(at, c->addresses, head.addresses_count * sizeof(c->addresses[0]));
	if (end - at >= CONTACT_FILTER_SIZE)
		at = mempcpy(at, c->clients, CONTACT_FILTER_SIZE);
	return (uint16_t)(at - bytes);
}

void
contact_decode(struct contact *c, const struct directory_item *item)
{
	struct contact_head head;
	size_t size = item->entry.host_size;
	size_t at = strnlen((const char *)item->host, size);
	*c = (struct contact){.entry = item->entry, .head.flags = CONTACT_NAMED};
	memset(c->clients, 0xff, sizeof(c->clients));
	memcpy(c->host, item->host, at++);
	if (at + sizeof(head) > size)
		return;
	memcpy(&head, item->host + at, sizeof(head));
	at += sizeof(head);
	size_t addresses_size = head.addresses_count * sizeof(c->addresses[0]);
	if (addresses_size > sizeof(c->addresses) || at + addresses_size > size)
		return;
	c->head = head;
	memcpy(c->addresses, item->host + at, addresses_size);
	if (at + addresses_size + CONTACT_FILTER_SIZE <= size)
		memcpy(c->clients, item->host + at + addresses_size, CONTACT_FILTER_SIZE);
}

static struct contact_address
address_of(const void *socket_address)
{
	struct sockaddr_in four;
	struct sockaddr_in6 six;
	memcpy(&four, socket_address, sizeof(four));
	struct contact_address a = {.port = ntohs(four.sin_port)};
	if (four.sin_family == AF_INET6) {
		memcpy(&six, socket_address, sizeof(six));
		a.ip = six.sin6_addr;
	} else {
		memset(&a.ip.s6_addr[IPV4_OFFSET - 2], 0xff, 2);
		memcpy(&a.ip.s6_addr[IPV4_OFFSET], &four.sin_addr, sizeof(four.sin_addr));
	}
	return a;
}

static uint8_t
common_bits(const struct in6_addr *a, const struct in6_addr *b)
{
	uint8_t bits = 0;
	while (
	    bits < 128 && ((a->s6_addr[bits / 8] ^ b->s6_addr[bits / 8]) & 0x80 >> bits % 8) == 0)
		bits++;
	return bits;
}

static bool
is_loopback(const struct in6_addr *ip)
{
	return IN6_IS_ADDR_LOOPBACK(ip) ||
	       (IN6_IS_ADDR_V4MAPPED(ip) && ip->s6_addr[IPV4_OFFSET] == IN_LOOPBACKNET);
}

void
contact_add_socket(struct contact *c, int socket, enum contact_service service)
{
	struct sockaddr_storage local = {0};
	socklen_t size = sizeof(local);
	struct ifaddrs *all;
	if (getsockname(socket, (struct sockaddr *)&local, &size) != 0 || getifaddrs(&all) != 0)
		return;
	const struct contact_address bound = address_of(&local);
	bool four = local.ss_family == AF_INET;
	bool any = four ? bound.ip.s6_addr32[3] == 0 : IN6_IS_ADDR_UNSPECIFIED(&bound.ip);
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
		if (i->ifa_addr == NULL || i->ifa_netmask == NULL || (i->ifa_flags & IFF_UP) == 0 ||
		    i->ifa_addr->sa_family != local.ss_family)
			continue;
		struct contact_address a = {
		    address_of(i->ifa_addr).ip, bound.port, 128, (uint8_t)service};
		const struct in6_addr mask = address_of(i->ifa_netmask).ip;
		for (uint32_t word = four ? 3 : 0; word < 4; word++)
			a.prefix_bits -= (uint8_t)__builtin_popcount(~mask.s6_addr32[word]);
		/* A discovery port on all addresses is found at those of the data port. */
		bool serves = any ? service == CONTACT_DATA : common_bits(&a.ip, &bound.ip) == 128;
		if (serves && !is_loopback(&a.ip) && !IN6_IS_ADDR_LINKLOCAL(&a.ip) &&
		    c->head.addresses_count < CONTACT_ADDRESSES_MAX)
			c->addresses[c->head.addresses_count++] = a;
	}
	freeifaddrs(all);
}

static bool
host_is_local(const char *host)
{
	return host[0] == '\0' || strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0;
}

/* NULL: the host's name is the best that is known. */
static const struct contact_address *
address_choose(
    const struct contact *c, const struct in6_addr *reached, enum contact_service service)
{
	const struct contact_address *first = NULL;
	const struct contact_address *near = NULL;
	for (uint32_t i = c->head.addresses_count; i-- > 0;) {
		const struct contact_address *a = &c->addresses[i];
		if (a->service == CONTACT_DATA) {
			first = a;
			near = common_bits(&a->ip, reached) >= a->prefix_bits ? a : near;
		} else if (service == CONTACT_DISCOVERY) {
			return a;
		}
	}
	return near == NULL && host_is_local(c->host) ? first : near;
}

struct contact_route
contact_route(
    const struct contact *c, const struct sockaddr_storage *reached, enum contact_service service)
{
	const struct in6_addr ip = address_of(reached).ip;
	bool fixed = (c->head.flags & CONTACT_FIXED) != 0;
	const struct contact_address *a = fixed ? NULL : address_choose(c, &ip, service);
	struct contact_route route = {.port = a != NULL ? a->port : c->entry.port,
	    .guessed = !fixed && a == NULL && !is_loopback(&ip)};
	if (a == NULL)
		memcpy(route.host, c->host, sizeof(route.host));
	else if (IN6_IS_ADDR_V4MAPPED(&a->ip))
		inet_ntop(AF_INET, &a->ip.s6_addr[IPV4_OFFSET], route.host, sizeof(route.host));
	else
		inet_ntop(AF_INET6, &a->ip, route.host, sizeof(route.host));
	if (service == CONTACT_DISCOVERY)
		route.port = c->head.discovery_port;
	return route;
}

bool
contact_is_local(const struct contact *c)
{
	const struct contact_route route =
	    contact_route(c, &(struct sockaddr_storage){0}, CONTACT_DATA);
	return host_is_local(route.host) || strcmp(route.host, "localhost") == 0;
}

bool
contact_is_hidden(
    const struct contact *c, const struct sockaddr_storage *reached, enum contact_service service)
{
	const struct contact_route route = contact_route(c, reached, service);
	return route.guessed && host_is_local(route.host);
}

bool
contact_same_address(const struct contact *a, const struct contact *b)
{
	return a->entry.port == b->entry.port && strcmp(a->host, b->host) == 0 &&
	       /* Several hosts may listen on the same loopback address first. */
	       (a->entry.slot == b->entry.slot || (a->head.flags & CONTACT_FIXED) != 0 ||
		   memcmp(a->addresses, b->addresses, sizeof(a->addresses[0])) == 0);
}

/* All releases must compute the same bits. */
static uint32_t
filter_bit(const struct in6_addr *ip, uint32_t index)
{
	uint64_t hash = index + 1;
	for (uint32_t i = 0; i < 4; i++) {
		hash = (hash ^ ntohl(ip->s6_addr32[i])) * 0x9e3779b97f4a7c15;
		hash ^= hash >> 32;
	}
	return (uint32_t)hash % (8 * CONTACT_FILTER_SIZE);
}

void
contact_add_client(struct contact *c, const struct sockaddr_storage *client)
{
	const struct in6_addr ip = address_of(client).ip;
	for (uint32_t i = 0; i < FILTER_HASHES; i++) {
		uint32_t bit = filter_bit(&ip, i);
		c->clients[bit / 8] |= (uint8_t)(1 << bit % 8);
	}
}

bool
contact_has_client(const struct contact *c, const struct sockaddr_storage *client)
{
	const struct in6_addr ip = address_of(client).ip;
	for (uint32_t i = 0; i < FILTER_HASHES; i++) {
		uint32_t bit = filter_bit(&ip, i);
		if ((c->clients[bit / 8] & 1 << bit % 8) == 0)
			return false;
	}
	return true;
}
