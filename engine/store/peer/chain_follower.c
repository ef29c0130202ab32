/* SPDX-License-Identifier: Apache-2.0 */
/* See chain_follower.h. */
#include "engine/store/peer/chain_follower.h"

#include <string.h>

#include "engine/base/check.h"

static_assert((int)CONFIGURATION_PORT_OFFSET == (int)PEER_PORT_OFFSET, "one port");

bool
chain_follower_step(struct chain_follower *f, uint64_t now_ns, uint64_t pause_ns)
{
	struct peer_statement *reply = &f->reply;
	bool moved = false;
	if (f->chain != NULL)
		check(f->head == &f->chain->head);
	/* Bounded, so that a faulty member cannot keep the thread here. */
	for (uint32_t i = 0; i < LIMIT_MEMBERS && peer_service_receive(f->service, reply); i++) {
		f->heard = true;
		if (f->chain != NULL)
			moved |= chain_append_all(f->chain, f->notary, reply->bytes, reply->size);
		else
			moved |= chain_head_follow(f->head, f->notary, reply->bytes, reply->size);
	}
	if (moved || now_ns - f->asked_ns >= pause_ns) {
		chain_follower_ask(f->service, f->head);
		f->asked_ns = now_ns;
	}
	return moved;
}

void
chain_follower_ask(struct peer_service *service, const struct chain_head *head)
{
	const struct configuration *c = &head->configuration;
	uint8_t request[CHAIN_REQUEST_SIZE];
	chain_head_request(head, request);
	for (uint32_t i = 0; i < c->members_count; i++) {
		const struct peer_address to = peer_address_of(&c->members[i]);
		(void)peer_service_send(service, &to, request, sizeof(request));
	}
}

struct peer_address
peer_address_of(const struct configuration_member *member)
{
	struct peer_address address = {.port = (uint16_t)(member->port + PEER_PORT_OFFSET)};
	static_assert(sizeof(member->host) <= sizeof(address.host), "a host's name fits");
	memcpy(address.host, member->host, strnlen(member->host, sizeof(member->host)));
	return address;
}
