/* SPDX-License-Identifier: Apache-2.0 */
/* See cluster_host.h. */
#include "config/cluster_host.h"

#include <arpa/inet.h>

enum { LABEL_SIZE_MAX = 63 }; /* RFC 1035, 2.3.4 */

static const char *
ipv6_check(char host[CLUSTER_HOST_SIZE])
{
	struct in6_addr ip;
	if (inet_pton(AF_INET6, host, &ip) != 1 || IN6_IS_ADDR_UNSPECIFIED(&ip) ||
	    IN6_IS_ADDR_MULTICAST(&ip) || IN6_IS_ADDR_V4MAPPED(&ip) || IN6_IS_ADDR_LINKLOCAL(&ip))
		return "give a host's IPv6 address that is not link-local, as in "
		       "[2001:db8::1]:7000";
	memset(host, 0, CLUSTER_HOST_SIZE);
	(void)inet_ntop(AF_INET6, &ip, host, CLUSTER_HOST_SIZE);
	return NULL;
}

/* RFC 1123, 2.1, and underscores, which container runtimes put into names. */
static const char *
name_check(char *host)
{
	static const char remedy[] = "give a name of letters, digits, '-' and '.', as in a.example";
	bool numeric = false;
	uint32_t ip;
	for (char *at = host; *at != '\0'; at++) {
		if (*at >= 'A' && *at <= 'Z')
			*at = (char)(*at - 'A' + 'a');
	}
	for (const char *label = host; *label != '\0';) {
		size_t size = strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-_");
		if (size == 0 || size > LABEL_SIZE_MAX || label[0] == '-' ||
		    label[size - 1] == '-' || (label[size] != '.' && label[size] != '\0'))
			return remedy;
		numeric = strspn(label, "0123456789") == size;
		label += size + (label[size] == '.');
	}
	if (numeric && (text_parse_ip(text_of(host), &ip) != 0 || ip >> 24 == 0 || ip >> 28 >= 14))
		return "give a host's IPv4 address, as in 192.0.2.10";
	return NULL;
}

const char *
cluster_host_parse(struct text word, struct cluster_address *address)
{
	bool bracketed = word.size > 0 && word.data[0] == '[';
	const char *end = word.data + word.size;
	const char *first = word.data + bracketed;
	const char *last = memchr(first, bracketed ? ']' : ':', (size_t)(end - first));
	const char *rest = last != NULL ? last + bracketed : end;
	size_t size = (size_t)((last != NULL ? last : end) - first);
	uint64_t port = CLUSTER_PORT;
	if (size == 0 || size >= CLUSTER_HOST_SIZE || memchr(first, '\0', size) != NULL ||
	    (bracketed && last == NULL) ||
	    (rest < end &&
		(*rest != ':' || memchr(rest + 1, ':', (size_t)(end - rest - 1)) != NULL)))
		return "write HOST or HOST:PORT, with an IPv6 address in brackets";
	if (rest < end && (text_parse_count((struct text){rest + 1, (size_t)(end - rest - 1)},
			       UINT16_MAX, &port) != 0 ||
			      port == 0))
		return "give a port 1..65535 after ':'";
	memset(address->host, 0, sizeof(address->host));
	memcpy(address->host, first, size);
	address->port = (uint16_t)port;
	return bracketed ? ipv6_check(address->host) : name_check(address->host);
}
