/* SPDX-License-Identifier: Apache-2.0 */
/*
 * For LD_PRELOAD: what a process binds to 127.0.0.1 is bound to 127.0.0.2. With
 * OSKR_TEST_ELSEWHERE=all it acts like a clone of its host. With a port's number only that UDP port
 * moves, as if a firewall had closed it.
 */
#include <dlfcn.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

int elsewhere_bind(int file, const void *address, socklen_t size) __asm__("bind");

int
elsewhere_bind(int file, const void *address, socklen_t size)
{
	const char *wanted = getenv("OSKR_TEST_ELSEWHERE");
	void *symbol = dlsym(RTLD_NEXT, "bind");
	int (*real)(int, const void *, socklen_t);
	union {
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} moved = {0};
	int type = 0;
	memcpy((void *)&real, (const void *)&symbol, sizeof(real));
	if (wanted == NULL || size > sizeof(moved))
		return real(file, address, size);
	memcpy(&moved, address, size);
	(void)getsockopt(file, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)});
	uint32_t *ip = moved.v4.sin_family == AF_INET ? &moved.v4.sin_addr.s_addr
						      : &moved.v6.sin6_addr.s6_addr32[3];
	if (*ip == htonl(INADDR_LOOPBACK) &&
	    (strcmp(wanted, "all") == 0 ||
		(type == SOCK_DGRAM && strtol(wanted, NULL, 10) == ntohs(moved.v4.sin_port))))
		*ip = htonl(INADDR_LOOPBACK + 1);
	return real(file, &moved, size);
}
