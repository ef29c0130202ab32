/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands on bits share. A string that is not there is empty. One executor. */
#ifndef OSKR_ENGINE_STORE_BITS_H
#define OSKR_ENGINE_STORE_BITS_H

#include "engine/store/store_call.h"

static inline uint32_t
bits_size(const struct store_call *c, const struct kv_place *place)
{
	return place->record == 0 ? 0 : kv_store_value_size(c->store, place);
}

/* Bytes beyond the string's end are zero. */
void bits_read(const struct store_call *c, const struct kv_place *place, uint32_t offset,
    uint8_t *bytes, uint32_t size);

/* Pads the string with zeroes up to `size` bytes. False with an error as the answer. */
bool bits_extend(struct store_call *c, struct kv_place *place, uint64_t size);

/* With a `width`, "#n" is n times that. False with an error as the answer. */
bool bits_offset_of(
    struct store_call *c, struct command_argument word, uint32_t width, uint64_t *offset);

#endif
