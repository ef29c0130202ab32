/* SPDX-License-Identifier: Apache-2.0 */
/* A password in a file. Start only, main thread. */
#ifndef OSKR_CONFIG_PASSWORD_H
#define OSKR_CONFIG_PASSWORD_H

#include <stdint.h>

/*
 * Reads the file's first line, without a byte-order mark, and fills the rest with zeroes. Returns
 * NULL, or what is wrong. Blanks at either end count, and get a warning on stderr.
 */
const char *password_read(const char *path, uint8_t *password, uint32_t capacity, uint32_t *size);

#endif
