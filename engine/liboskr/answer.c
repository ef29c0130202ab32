/* SPDX-License-Identifier: Apache-2.0 */
/* See answer.h. */
#include "engine/liboskr/answer.h"

#include "engine/kv/kv_op.h"

static int
error_of(enum kv_status status)
{
	switch (status) {
	case KV_OK:
	case KV_PARTIAL:
		return OSKR_OK;
	case KV_NOT_FOUND:
		return OSKR_NOT_FOUND;
	case KV_MISMATCH:
		return OSKR_MISMATCH;
	case KV_NO_SPACE:
		return OSKR_NO_SPACE;
	case KV_TOO_LARGE:
		return OSKR_TOO_LARGE;
	default:
		return OSKR_INVALID;
	}
}

void
answer_read(struct oskr_answer *answer, const struct request *r, const uint8_t *data, uint32_t size)
{
	struct kv_reply reply;
	*answer = (struct oskr_answer){.error = OSKR_OK};
	if (r->raw) {
		answer->data = data;
		answer->size = size;
		return;
	}
	if (!kv_reply_decode(data, size, &reply)) {
		answer->error = OSKR_INVALID;
		return;
	}
	answer->error = error_of(reply.status);
	answer->more = reply.status == KV_PARTIAL;
	answer->data = reply.data;
	answer->size = reply.data_size;
}

int
oskr_next(struct oskr_answer *answer, struct oskr_record *record)
{
	struct kv_scan_record next;
	struct kv_reply reply = {.data = answer->data, .data_size = (uint32_t)answer->size};
	if (answer->error != OSKR_OK || answer->data == NULL || !kv_scan_next(&reply, &next))
		return 0;
	*record = (struct oskr_record){
	    .key = next.key,
	    .key_size = next.key_size,
	    .value = next.value,
	    .value_size = next.value_size,
	};
	answer->data = reply.data;
	answer->size = reply.data_size;
	return 1;
}
