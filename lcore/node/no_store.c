/* SPDX-License-Identifier: Apache-2.0 */
/* The tables of store_ops.h in a build without the store. */
#include "engine/base/check.h"
#include "lcore/node/store_ops.h"

static bool
lending_open(const struct options *options, uint32_t count, char *error)
{
	(void)count;
	check(options->peer_listen == NULL);
	error[0] = '\0';
	return true;
}

static void
lending_admit(
    const struct key_pair *replicas, const uint8_t (*keys)[CRYPTO_PUBLIC_SIZE], uint32_t keys_count)
{
	(void)replicas;
	(void)keys;
	(void)keys_count;
}

static bool
lending_start(struct cluster *cluster, char *error)
{
	(void)cluster;
	error[0] = '\0';
	return true;
}

static void
lending_close(void)
{
}

static bool
list_write(FILE *out, const uint8_t *op, uint32_t op_size)
{
	(void)out;
	(void)op;
	(void)op_size;
	return false;
}

const struct front_end_ops front_end_ops = {0};

const struct lending_ops lending_ops = {
    .open = lending_open,
    .admit = lending_admit,
    .start = lending_start,
    .close = lending_close,
};

const struct rollback_ops rollback_ops = {.write = list_write};
