/* SPDX-License-Identifier: Apache-2.0 */
/* See password.h. text_plain() is of no use here: it would rewrite characters of the password. */
#include "config/password.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

const char *
password_read(const char *path, uint8_t *password, uint32_t capacity, uint32_t *size)
{
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return strerror(errno);
	(void)setvbuf(file, NULL, _IONBF, 0); /* A buffer would keep a copy. */
	*size = 0;
	for (int c; *size < capacity && (c = getc(file)) != EOF && c != '\n' && c != '\r';) {
		password[(*size)++] = (uint8_t)c;
		if (*size == 3 && memcmp(password, "\xef\xbb\xbf", 3) == 0)
			*size = 0;
	}
	int error = ferror(file) ? errno : 0;
	(void)fclose(file);
	memset(password + *size, 0, capacity - *size);
	if (error != 0)
		return strerror(error);
	if (*size == 0 || *size == capacity) {
		static char fault[64];
		(void)snprintf(fault, sizeof(fault),
		    "its first line must be a password of 1..%u bytes", capacity - 1);
		return fault;
	}
	if (memcmp(password, "\xff\xfe", 2) == 0 || memcmp(password, "\xfe\xff", 2) == 0)
		return "it is in UTF-16; save it as UTF-8";
	if (isblank(password[0]) || isblank(password[*size - 1]) ||
	    memchr(password, 0, *size) != NULL)
		(void)fprintf(stderr,
		    "oskr: warning: the password in %s has a blank at one end, or a NUL; that is "
		    "part of it\n",
		    path);
	return NULL;
}
