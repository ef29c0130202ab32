/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzz target: the body of a REPLIES. Every reply in it is small, and speaks for its sender. */
#include "engine/net/coalesce.h"
#include "fuzz.h"

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static const struct message_header outer = {.proof = PROOF_MAC, .version = MESSAGE_VERSION};
	const struct message m = {.header = &outer, .body = bytes, .body_size = (uint32_t)size};
	struct coalesce_reader r;
	const struct message_header *h = &r.reply.header;
	for (coalesce_open(&r, &m); coalesce_next(&r);) {
		check(r.at <= bytes + size);
		check(r.body_size <= COALESCE_BODY_SIZE_MAX);
		check(h->size == sizeof(*h) + r.body_size + MAC_SIZE);
		check(h->cluster == 0 && h->sender == 0 && h->protocol == 0);
		check(h->proof == PROOF_MAC && h->version == MESSAGE_VERSION);
		check(h->type == MESSAGE_REPLY || h->type >= MESSAGE_PROTOCOL);
	}
	return 0;
}
