/* SPDX-License-Identifier: Apache-2.0 */
/* See listen_address.h. */
#include "lcore/host/listen_address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/text.h"

enum { BACKLOG = 1024 };

bool
listen_address_parse(struct listen_address *address, const char *text)
{
	char host[LISTEN_ADDRESS_TEXT_SIZE];
	uint64_t port;
	const char *colon = strrchr(text, ':');
	memset(address, 0, sizeof(*address));
	if (colon == NULL || (size_t)(colon - text) >= sizeof(host) ||
	    text_parse_count(text_of(colon + 1), UINT16_MAX, &port) != 0 || port == 0)
		return false;
	size_t size = (size_t)(colon - text);
	bool six = size > 2 && text[0] == '[' && text[size - 1] == ']';
	size_t brackets = six ? 2 : 0;
	memcpy(host, text + six, size - brackets);
	host[size - brackets] = '\0';
	address->port = (uint16_t)port;
	if (six) {
		struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)&address->bytes;
		in6->sin6_family = AF_INET6;
		in6->sin6_port = htons((uint16_t)port);
		address->size = sizeof(*in6);
		return inet_pton(AF_INET6, host, &in6->sin6_addr) == 1;
	}
	struct sockaddr_in *in = (struct sockaddr_in *)&address->bytes;
	in->sin_family = AF_INET;
	in->sin_port = htons((uint16_t)port);
	address->size = sizeof(*in);
	return inet_pton(AF_INET, strcmp(host, "localhost") == 0 ? "127.0.0.1" : host,
		   &in->sin_addr) == 1;
}

bool
listen_address_loopback(const struct listen_address *address)
{
	if (address->bytes.ss_family == AF_INET6)
		return IN6_IS_ADDR_LOOPBACK(
		    &((const struct sockaddr_in6 *)&address->bytes)->sin6_addr);
	uint32_t ip = ntohl(((const struct sockaddr_in *)&address->bytes)->sin_addr.s_addr);
	return ip >> 24 == IN_LOOPBACKNET;
}

uint16_t
listen_address_host(const struct sockaddr_storage *bytes, char *text)
{
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)bytes;
	const struct sockaddr_in *in = (const struct sockaddr_in *)bytes;
	if (bytes->ss_family == AF_INET6) {
		inet_ntop(AF_INET6, &in6->sin6_addr, text, INET6_ADDRSTRLEN);
		return ntohs(in6->sin6_port);
	}
	inet_ntop(AF_INET, &in->sin_addr, text, INET6_ADDRSTRLEN);
	return ntohs(in->sin_port);
}

void
listen_address_text(const struct sockaddr_storage *bytes, char *text)
{
	char host[INET6_ADDRSTRLEN];
	uint16_t port = listen_address_host(bytes, host);
	snprintf(text, LISTEN_ADDRESS_TEXT_SIZE, bytes->ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u",
	    host, port);
}

int
listen_address_open(const struct listen_address *address, enum listen_sharing sharing)
{
	const int on = 1;
	const int only = sharing != LISTEN_DUAL;
	int family = address->bytes.ss_family;
	int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (family == AF_INET6)
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof(only));
	if (sharing == LISTEN_JOINS)
		setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
	bool bound = bind(fd, (const struct sockaddr *)&address->bytes, address->size) == 0;
	/* Only now, so that the first socket does not join those of another program. */
	if (bound && sharing == LISTEN_FIRST)
		setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
	if (bound && listen(fd, BACKLOG) == 0)
		return fd;
	int error = -errno;
	close(fd);
	return error;
}
