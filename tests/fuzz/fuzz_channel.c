/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The secure channel on a network that loses, repeats, reorders, damages and invents datagrams,
 * between nodes that restart. channel_rig.h has the oracles.
 */
#include "tests/crypto/channel_rig.h"
#include "tests/fuzz/fuzz.h"

enum { STEPS_MAX = 500, TAMPER = 15 };

/* A recorded datagram with another size, and some bytes of the input mixed in. */
static void
tamper(struct fuzz_reader *in, uint8_t kind, uint8_t choice)
{
	uint8_t data[UINT8_MAX + 1] = {0};
	if (rig.count == 0)
		return;
	const struct rig_packet *p = &rig.packets[rig.count - 1 - choice % rig.count];
	uint32_t size = (uint8_t)(p->size + fuzz_take(in, 1));
	memcpy(data, p->data, p->size);
	for (uint32_t left = fuzz_below(in, 8); left > 0; left--) {
		uint64_t at = fuzz_take(in, 1);
		data[at] ^= (uint8_t)fuzz_take(in, 1);
	}
	uint8_t *exact = fuzz_copy(data, size);
	(void)rig_receive(kind >> 4 & 1, kind >> 5 & 1, exact, size);
	free(exact);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct fuzz_reader in = {bytes, size};
	rig_reset();
	for (uint32_t i = 0; i < STEPS_MAX && in.size > 0; i++) {
		uint8_t kind = (uint8_t)fuzz_take(&in, 1);
		uint8_t choice = (uint8_t)fuzz_take(&in, 1);
		if (kind % 16 == TAMPER)
			tamper(&in, kind, choice);
		else
			rig_step(kind, choice);
	}
	rig_recover(size % 2);
	rig_recover(1 - size % 2);
	rig_nonces_check();
	rig_close();
	return 0;
}
