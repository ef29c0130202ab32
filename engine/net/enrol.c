/* SPDX-License-Identifier: Apache-2.0 */
/* See enrol.h. One core. */
#include "engine/net/enrol.h"

#include <stdlib.h>
#include <string.h>

/* What both halves do with a message that comes in. */
struct desk {
	struct enrol_config config;
	struct message_scope scope;
	struct enrol_counters counters;
	struct claims *claims;
};

struct enrol_host {
	struct desk desk;
	struct enrol_host_client clients[LIMIT_CLIENT_NODES];
	struct enrol_address addresses[LIMIT_CLIENT_NODES];
};

struct guest_replica {
	uint64_t next_ns;	/* of the next HELLO */
	uint64_t full_ns;	/* of the next whole frame; 0: not set yet */
	uint64_t started;	/* what this replica is told: see enrol_guest_raise() */
	uint32_t hellos;	/* sent */
	uint32_t fulls;		/* whole frames sent, none of which was answered */
	struct enrol_body body; /* of its last WELCOME */
};

struct enrol_guest {
	struct desk desk;
	replica_set answered; /* masks */
	replica_set refused;
	replica_set full;
	replica_set cut;
	uint32_t claim;
	uint64_t timestamp; /* the slots go on from there; 0: it is not known yet */
	struct guest_replica replicas[LIMIT_REPLICAS];
};

enum enrol_status
enrol_compare(const struct enrol_terms *ours, const struct enrol_terms *theirs)
{
	const uint8_t must = ENROL_TENTATIVE | ENROL_READS | ENROL_LANES | ENROL_WORKLOAD_ONLY;
	if (theirs->slots == ENROL_SLOTS_ANY)
		return ENROL_WELCOME;
	if (ours->protocol != theirs->protocol)
		return ENROL_OTHER_PROTOCOL;
	if (ours->slots != theirs->slots)
		return ENROL_OTHER_SLOTS;
	if (ours->client_nodes != theirs->client_nodes)
		return ENROL_OTHER_CLIENT_NODES;
	if (ours->instances != theirs->instances)
		return ENROL_OTHER_INSTANCES;
	if (ours->request_proof != theirs->request_proof)
		return ENROL_OTHER_REQUEST_PROOF;
	if (ours->reply_proof != theirs->reply_proof)
		return ENROL_OTHER_REPLY_PROOF;
	if (((ours->flags ^ theirs->flags) & must) != 0)
		return ENROL_OTHER_FLAGS;
	/* The sizes stand for --pack, by which a replica counts its operations. */
	if ((ours->flags & ENROL_PACKED) != 0 && ours->request_size_max != theirs->request_size_max)
		return ENROL_OTHER_FLAGS;
	if (ours->request_size_max < theirs->request_size_max)
		return ENROL_REQUESTS_LARGER;
	if (ours->reply_size_max < theirs->reply_size_max)
		return ENROL_REPLIES_LARGER;
	return ENROL_WELCOME;
}

static bool
desk_open(struct desk *desk, const struct enrol_config *config)
{
	check(config->replicas_count >= 1 && config->replicas_count <= LIMIT_REPLICAS);
	check(config->terms.client_nodes <= LIMIT_CLIENT_NODES);
	desk->config = *config;
	desk->scope = (struct message_scope){
	    .cluster = config->cluster,
	    .replicas_count = config->replicas_count,
	    .protocol = ENROL_PROTOCOL,
	};
	desk->claims = calloc(1, sizeof(*desk->claims));
	return desk->claims != NULL;
}

/* The form alone: a message with a body of so many bytes or more, a MAC, and nothing else. */
static bool
desk_parse(
    struct desk *desk, const uint8_t *data, uint32_t size, uint32_t body_size, struct message *m)
{
	return message_parse(&desk->scope, data, size, m) == PARSE_OK &&
	       m->header->proof == PROOF_MAC && m->body_size >= body_size;
}

static bool
desk_prove(struct desk *desk, const struct message *m, uint32_t key)
{
	desk->claims->count = 0;
	claims_add_message(desk->claims, m, key, 0);
	desk->config.ops->prove(desk->config.crypto, desk->claims);
	for (uint32_t i = 0; i < desk->claims->count; i++) {
		if (!desk->claims->holds[i])
			return false;
	}
	check(desk->claims->count == 2);
	return true;
}

/* What stands behind the header, and whether zeroes follow to the envelope's end. */
struct content {
	const void *body;
	uint32_t size;
	bool full;
};

/* The header and the body; the MAC comes when it is sealed. */
static void
desk_write(const struct desk *desk, struct send *send, const struct message_header *form,
    const struct content *content)
{
	const uint32_t frame = sizeof(*form) + MAC_SIZE;
	check(send->capacity >= frame + content->size);
	uint32_t body_size = content->full ? send->capacity - frame : content->size;
	uint8_t *body = (uint8_t *)(send->header + 1);
	*send->header = *form;
	send->header->size = frame + body_size;
	send->header->cluster = desk->config.cluster;
	send->header->protocol = ENROL_PROTOCOL;
	send->header->proof = PROOF_MAC;
	send->header->version = MESSAGE_VERSION;
	memcpy(body, content->body, content->size);
	memset(body + content->size, 0, body_size - content->size);
	send->large = 0;
	send->flags = 0;
	desk->config.ops->seal(desk->config.crypto, send, 1);
}

/* ---- The replica's half --------------------------------------------------- */

struct enrol_host *
enrol_host_open(const struct enrol_config *config)
{
	struct enrol_host *host = calloc(1, sizeof(*host));
	check(config->self < config->replicas_count);
	if (host != NULL && desk_open(&host->desk, config))
		return host;
	free(host);
	return NULL;
}

void
enrol_host_close(struct enrol_host *host)
{
	if (host != NULL)
		free(host->desk.claims);
	free(host);
}

static void
arrive(struct enrol_host *host, struct enrol_arrival *arrival, uint64_t number, uint64_t now_ns)
{
	struct enrol_host_client *client = &host->clients[arrival->client];
	struct enrol_address *address = &host->addresses[arrival->client];
	bool later = client->timestamp != 0 && arrival->started > client->started;
	if (client->known && arrival->started < client->started) {
		host->desk.counters.stale++;
		arrival->status = ENROL_STALE;
	} else {
		arrival->news =
		    !client->known || memcmp(address, &arrival->address, sizeof(*address)) != 0;
		arrival->restarted = client->known && arrival->started > client->started;
		arrival->latest =
		    !client->known || arrival->started > client->started || number > client->number;
		client->number = arrival->latest ? number : client->number;
		*address = arrival->address;
		client->known = true;
		client->started = arrival->started;
	}
	arrival->answer =
	    client->answered_ns == 0 || now_ns - client->answered_ns >= ENROL_ANSWER_NS;
	/* The next life may ask right after this one's last word. */
	arrival->answer |= later;
	if (arrival->answer)
		client->answered_ns = now_ns;
}

/* False: the key is free, or the sender's. */
static bool
rival_arrive(struct enrol_host_client *client, struct enrol_arrival *arrival, uint64_t now_ns)
{
	if (arrival->started <= client->started || now_ns >= client->kept_ns)
		return false;
	/* Of several rivals the first is answered first. */
	bool lapsed = client->rival == 0 || now_ns - client->rival_ns > ENROL_KEPT_NS;
	if (arrival->started != client->rival && lapsed) {
		client->rival = arrival->started;
		client->rival_ns = now_ns;
	}
	arrival->status = ENROL_TAKEN;
	/* The last HELLO of a holder that has died may have been overtaken. */
	arrival->answer = arrival->started == client->rival &&
			  client->kept_ns - ENROL_KEPT_NS > client->rival_ns + ENROL_AGAIN_NS &&
			  now_ns - client->answered_ns >= ENROL_ANSWER_NS;
	if (arrival->answer)
		client->answered_ns = now_ns;
	return true;
}

bool
enrol_host_take(struct enrol_host *host, const uint8_t *data, uint32_t size, uint64_t now_ns,
    struct enrol_arrival *arrival)
{
	struct desk *desk = &host->desk;
	const struct enrol_terms *terms = &desk->config.terms;
	struct message m;
	struct enrol_body body;
	uint32_t client = UINT32_MAX;
	if (desk_parse(desk, data, size, sizeof(body), &m) && m.header->type == MESSAGE_HELLO) {
		memcpy(&body, m.body, sizeof(body));
		bool any = body.terms.slots == ENROL_SLOTS_ANY;
		client = any ? m.header->sender : m.header->sender / terms->slots;
	}
	if (client >= terms->client_nodes) {
		desk->counters.malformed++;
		return false;
	}
	if (!desk_prove(desk, &m, KEY_CLIENT + terms->slots * client)) {
		desk->counters.unproven++;
		return false;
	}
	desk->counters.taken++;
	*arrival = (struct enrol_arrival){
	    .client = (uint16_t)client,
	    .full = m.body_size > sizeof(body),
	    .status = enrol_compare(terms, &body.terms),
	    .started = m.header->seq,
	    .asks = body.timestamp == 0,
	    .address = body.address,
	};
	if (!(body.status & ENROL_OWNS) && rival_arrive(&host->clients[client], arrival, now_ns))
		return true;
	if (body.timestamp > host->clients[client].timestamp)
		host->clients[client].timestamp = body.timestamp;
	arrive(host, arrival, m.header->view, now_ns);
	if (arrival->latest)
		host->clients[client].kept_ns =
		    body.status & ENROL_KEEPS ? now_ns + ENROL_KEPT_NS : 0;
	return true;
}

void
enrol_host_write(struct enrol_host *host, const struct enrol_arrival *arrival, struct send *send)
{
	const struct desk *desk = &host->desk;
	uint32_t slot = desk->config.terms.slots * arrival->client;
	struct message_header form = {
	    .instance = (uint16_t)slot,
	    .sender = desk->config.self,
	    .type = MESSAGE_WELCOME,
	    .seq = arrival->started,
	};
	struct enrol_body body = {
	    .terms = desk->config.terms,
	    .status = arrival->status,
	    .health = arrival->health,
	    .started = host->clients[arrival->client].started,
	    .timestamp = arrival->timestamp,
	};
	body.store = arrival->store;
	memcpy(body.grown_mib, &arrival->grown_mib, sizeof(body.grown_mib));
	if (arrival->asks && body.timestamp < host->clients[arrival->client].timestamp)
		body.timestamp = host->clients[arrival->client].timestamp;
	const struct content content = {&body, sizeof(body), arrival->full};
	check(arrival->client < desk->config.terms.client_nodes);
	send->to = 0;
	send->client = (uint16_t)slot;
	desk_write(desk, send, &form, &content);
}

const struct enrol_counters *
enrol_host_counters(const struct enrol_host *host)
{
	return &host->desk.counters;
}

/* ---- The client node's half ------------------------------------------------ */

struct enrol_guest *
enrol_guest_open(const struct enrol_config *config)
{
	struct enrol_guest *guest = calloc(1, sizeof(*guest));
	check(config->self < config->terms.client_nodes);
	if (guest == NULL || !desk_open(&guest->desk, config)) {
		free(guest);
		return NULL;
	}
	for (uint32_t i = 0; i < config->replicas_count; i++)
		guest->replicas[i].started = config->started;
	return guest;
}

void
enrol_guest_close(struct enrol_guest *guest)
{
	if (guest != NULL)
		free(guest->desk.claims);
	free(guest);
}

replica_set
enrol_guest_due(struct enrol_guest *guest, uint64_t now_ns)
{
	replica_set due = 0;
	for (uint32_t i = 0; i < guest->desk.config.replicas_count; i++) {
		struct guest_replica *replica = &guest->replicas[i];
		if (now_ns < replica->next_ns)
			continue;
		bool answered = set_has(guest->answered, i);
		due |= replica_bit(i);
		replica->next_ns = now_ns + (answered ? ENROL_ALIVE_NS : ENROL_AGAIN_NS);
	}
	return due;
}

void
enrol_guest_claim(struct enrol_guest *guest, uint32_t claim)
{
	guest->claim = claim;
}

void
enrol_guest_hurry(struct enrol_guest *guest)
{
	for (uint32_t i = 0; i < guest->desk.config.replicas_count; i++) {
		if (!set_has(guest->answered, i))
			guest->replicas[i].next_ns = 0;
	}
}

static void
hello_write(struct enrol_guest *guest, uint16_t replica, bool full, struct send *send)
{
	const struct enrol_config *config = &guest->desk.config;
	check(replica < config->replicas_count);
	bool any = config->terms.slots == ENROL_SLOTS_ANY;
	struct message_header form = {
	    .instance = MESSAGE_INSTANCE_NONE,
	    .sender = any ? config->self : (uint16_t)(config->terms.slots * config->self),
	    .type = MESSAGE_HELLO,
	    .view = ++guest->replicas[replica].hellos,
	    .seq = guest->replicas[replica].started,
	};
	struct enrol_body body = {
	    .terms = config->terms,
	    .address = config->address,
	    .status = guest->claim,
	    .timestamp = guest->timestamp,
	};
	const struct content content = {&body, sizeof(body), full};
	send->to = replica_bit(replica);
	send->client = 0;
	desk_write(&guest->desk, send, &form, &content);
}

void
enrol_guest_write(struct enrol_guest *guest, uint16_t replica, struct send *send)
{
	hello_write(guest, replica, false, send);
}

void
enrol_guest_write_full(struct enrol_guest *guest, uint16_t replica, struct send *send)
{
	hello_write(guest, replica, true, send);
}

replica_set
enrol_guest_full_due(struct enrol_guest *guest, uint64_t now_ns)
{
	replica_set due = 0;
	replica_set open = guest->desk.config.path_known ? 0 : guest->answered & ~guest->full;
	for (; open != 0; open &= open - 1) {
		uint32_t i = set_first(open);
		struct guest_replica *replica = &guest->replicas[i];
		/* Who has just answered does not answer again at once. */
		if (replica->full_ns == 0)
			replica->full_ns = now_ns + 2 * ENROL_ANSWER_NS;
		if (now_ns < replica->full_ns)
			continue;
		bool given_up = replica->fulls == ENROL_FULL_TRIES;
		if (given_up)
			set_store(&guest->cut, guest->cut | replica_bit(i));
		replica->fulls += !given_up;
		uint64_t again_ns = ENROL_AGAIN_NS + guest->desk.config.round_trip_ns / 2;
		replica->full_ns = now_ns + (given_up ? 4 * ENROL_ALIVE_NS : again_ns);
		due |= replica_bit(i);
	}
	return due;
}

void
enrol_guest_raise(struct enrol_guest *guest, uint16_t replica)
{
	struct guest_replica *r = &guest->replicas[replica];
	check(set_has(guest->answered, replica));
	if (r->body.status == ENROL_STALE && r->body.started >= r->started &&
	    r->body.started < UINT64_MAX) {
		r->started = r->body.started + 1;
		r->next_ns = 0;
		/* What it said was to the life before. */
		replica_set others = ~replica_bit(replica);
		set_store(&guest->answered, guest->answered & others);
		set_store(&guest->refused, guest->refused & others);
	}
}

/* The (f + 1)-th highest of what was said: one correct replica says as much, or more. */
static uint64_t
vouched(const uint64_t *said, uint32_t count, uint32_t faults)
{
	uint64_t highest[LIMIT_FAULTS + 1] = {0};
	check(faults <= LIMIT_FAULTS);
	for (uint32_t i = 0; i < count; i++) {
		uint64_t value = said[i];
		for (uint32_t k = 0; k <= faults; k++) {
			uint64_t there = highest[k];
			if (value > there) {
				highest[k] = value;
				value = there;
			}
		}
	}
	return highest[faults];
}

uint64_t
enrol_guest_timestamp(const struct enrol_guest *guest, uint32_t faults)
{
	uint64_t said[LIMIT_REPLICAS];
	uint32_t count = 0;
	for (replica_set left = guest->answered; left != 0; left &= left - 1)
		said[count++] = guest->replicas[set_first(left)].body.timestamp;
	return vouched(said, count, faults);
}

uint32_t
enrol_guest_reply_size(const struct enrol_guest *guest, uint32_t faults)
{
	uint64_t said[LIMIT_REPLICAS];
	uint32_t count = 0;
	for (replica_set left = guest->answered; left != 0; left &= left - 1)
		said[count++] = guest->replicas[set_first(left)].body.terms.reply_size_max;
	return (uint32_t)vouched(said, count, faults);
}

void
enrol_guest_begin(struct enrol_guest *guest, uint64_t timestamp)
{
	check(timestamp != 0);
	guest->timestamp = timestamp;
	/* Replicas hear it at once, for the sake of the next life. */
	for (uint32_t i = 0; i < guest->desk.config.replicas_count; i++)
		guest->replicas[i].next_ns = 0;
}

bool
enrol_guest_take(struct enrol_guest *guest, const uint8_t *data, uint32_t size)
{
	struct desk *desk = &guest->desk;
	struct message m;
	if (!desk_parse(desk, data, size, sizeof(struct enrol_body), &m) ||
	    m.header->type != MESSAGE_WELCOME || m.header->sender >= desk->config.replicas_count ||
	    m.header->seq != guest->replicas[m.header->sender].started) {
		desk->counters.malformed++;
		return false;
	}
	if (!desk_prove(desk, &m, m.header->sender)) {
		desk->counters.unproven++;
		return false;
	}
	struct guest_replica *replica = &guest->replicas[m.header->sender];
	replica_set bit = replica_bit(m.header->sender);
	desk->counters.taken++;
	memcpy(&replica->body, m.body, sizeof(replica->body));
	bool refused = replica->body.status != ENROL_WELCOME;
	replica_set refusing = refused ? guest->refused | bit : guest->refused & ~bit;
	/* Who reads that it has answered reads what it said, too. */
	set_store(&guest->refused, refusing);
	if (m.body_size > sizeof(replica->body)) {
		set_store(&guest->full, guest->full | bit);
		set_store(&guest->cut, guest->cut & ~bit);
	}
	set_store(&guest->answered, guest->answered | bit);
	return true;
}

replica_set
enrol_guest_answered(const struct enrol_guest *guest)
{
	return set_load(&guest->answered);
}

replica_set
enrol_guest_refused(const struct enrol_guest *guest)
{
	return set_load(&guest->refused);
}

replica_set
enrol_guest_full(const struct enrol_guest *guest)
{
	return set_load(&guest->full);
}

replica_set
enrol_guest_cut(const struct enrol_guest *guest)
{
	return set_load(&guest->cut);
}

enum enrol_status
enrol_guest_status(const struct enrol_guest *guest, uint16_t replica, struct enrol_terms *terms)
{
	check(replica < guest->desk.config.replicas_count);
	check(set_has(enrol_guest_answered(guest), replica));
	const struct enrol_body *body = &guest->replicas[replica].body;
	*terms = body->terms;
	/* A replica may say anything. */
	return body->status < ENROL_STATUSES_COUNT ? (enum enrol_status)body->status
						   : ENROL_OTHER_PROTOCOL;
}

uint8_t
enrol_guest_health(const struct enrol_guest *guest, uint16_t replica)
{
	return guest->replicas[replica].body.health;
}

struct enrol_store
enrol_guest_store(const struct enrol_guest *guest, uint16_t replica)
{
	return guest->replicas[replica].body.store;
}

uint32_t
enrol_guest_grown_mib(const struct enrol_guest *guest)
{
	uint32_t least = LIMIT_APP_MEMORY_MIB;
	for (uint16_t i = 0; least != 0 && i < guest->desk.config.replicas_count; i++) {
		const struct enrol_body *body = &guest->replicas[i].body;
		uint32_t mib = 0;
		memcpy(&mib, body->grown_mib, sizeof(body->grown_mib));
		least = mib < least ? mib : least;
	}
	return least;
}

const struct enrol_counters *
enrol_guest_counters(const struct enrol_guest *guest)
{
	return &guest->desk.counters;
}

/* ---- Replicas among themselves -------------------------------------------- */

enum {
	ABOUT_SOON_NS = 100000000, /* while it is not known whether whole frames arrive */
	ABOUT_FULL_EVERY = 8,	   /* messages, of which one is a whole frame later on */
	VOICES_MAX = 3, /* messages of a former life, that another process must have sent */
};
#define FULL_KNOWN_NS (4ull * ABOUT_FULL_EVERY * ENROL_ABOUT_NS)

struct enrol_peers {
	struct desk desk;
	uint32_t values[ENROL_VALUES_MAX];
	uint64_t number; /* of the last message */
	bool lost;
	uint64_t next_ns[LIMIT_REPLICAS];
	uint64_t soon_ns[LIMIT_REPLICAS]; /* when news that is not urgent may be told */
	struct roster_word words[LIMIT_REPLICAS];
	struct enrol_peer list[LIMIT_REPLICAS];
};

struct enrol_peers *
enrol_peers_open(const struct enrol_config *config, const uint32_t values[ENROL_VALUES_COUNT])
{
	struct enrol_peers *peers = calloc(1, sizeof(*peers));
	check(config->self < config->replicas_count);
	if (peers == NULL || !desk_open(&peers->desk, config)) {
		free(peers);
		return NULL;
	}
	memcpy(peers->values, values, ENROL_VALUES_COUNT * sizeof(*values));
	return peers;
}

void
enrol_peers_close(struct enrol_peers *peers)
{
	if (peers != NULL)
		free(peers->desk.claims);
	free(peers);
}

void
enrol_peers_lost_set(struct enrol_peers *peers, bool lost)
{
	if (peers->lost == lost)
		return;
	peers->lost = lost;
	memset(peers->next_ns, 0, sizeof(peers->next_ns));
}

void
enrol_peers_word_set(struct enrol_peers *peers, uint16_t replica, const struct roster_word *word)
{
	const struct roster_word *last = &peers->words[replica];
	bool moved = last->written != word->written ||
		     memcmp(&last->audit, &word->audit, sizeof(word->audit)) != 0;
	if (moved && peers->soon_ns[replica] < peers->next_ns[replica])
		peers->next_ns[replica] = peers->soon_ns[replica];
	size_t first = offsetof(struct roster_word, nonce);
	if (memcmp((const uint8_t *)last + first, (const uint8_t *)word + first,
		offsetof(struct roster_word, written) - first) != 0 ||
	    last->resumed.position != word->resumed.position ||
	    last->audit.disputed != word->audit.disputed)
		peers->next_ns[replica] = 0;
	peers->words[replica] = *word;
}

/* Does it not know yet that whole frames of ours arrive? */
static bool
full_open(const struct enrol_peer *p)
{
	return p->heard_ns != 0 && (p->about.flags & ENROL_ABOUT_FULL) == 0;
}

replica_set
enrol_peers_due(struct enrol_peers *peers, uint64_t now_ns)
{
	replica_set due = 0;
	for (uint32_t i = 0; i < peers->desk.config.replicas_count; i++) {
		const struct enrol_peer *p = &peers->list[i];
		const struct roster_word *word = &peers->words[i];
		bool asks = word->nonce != 0 && word->phase == ROSTER_ASKING;
		bool soon = asks || (full_open(p) && p->fulls < ENROL_FULL_TRIES);
		if (i == peers->desk.config.self || now_ns < peers->next_ns[i])
			continue;
		due |= replica_bit(i);
		peers->soon_ns[i] = now_ns + ABOUT_SOON_NS;
		peers->next_ns[i] = now_ns + (soon ? ABOUT_SOON_NS : ENROL_ABOUT_NS);
	}
	return due;
}

static bool
voices_many(const struct enrol_peer *p, uint64_t now_ns)
{
	return p->voices >= VOICES_MAX && now_ns - p->voice_ns < ENROL_SILENT_NS;
}

static bool
peer_silent(const struct enrol_peer *p, uint64_t now_ns)
{
	return p->heard_ns == 0 || now_ns - p->heard_ns >= ENROL_SILENT_NS;
}

static void
about_write(
    struct enrol_peers *peers, uint16_t replica, uint32_t flags, uint64_t now_ns, struct send *send)
{
	const struct enrol_config *config = &peers->desk.config;
	struct enrol_peer *p = &peers->list[replica];
	check(replica < config->replicas_count && replica != config->self);
	struct message_header form = {
	    .instance = MESSAGE_INSTANCE_NONE,
	    .sender = config->self,
	    .type = ENROL_ABOUT,
	    .view = ++peers->number,
	    .seq = config->started,
	};
	bool full_came = p->full_ns != 0 && now_ns - p->full_ns < FULL_KNOWN_NS;
	struct enrol_about about = {
	    .heard = p->started,
	    .word = peers->words[replica],
	    .flags = (peers->lost ? ENROL_ABOUT_LOST : 0u) | (full_came ? ENROL_ABOUT_FULL : 0u) |
		     (voices_many(p, now_ns) ? ENROL_ABOUT_TWICE : 0u) | flags,
	};
	memcpy(about.values, peers->values, sizeof(about.values));
	/* Short ones go on, for they are to arrive whatever the path carries. */
	uint32_t every = full_open(p) ? 2 : ABOUT_FULL_EVERY;
	bool full = p->heard_ns != 0 && !config->path_known && ++p->told % every == 0;
	if (full && full_open(p) && p->fulls < ENROL_FULL_TRIES)
		p->fulls++;
	const struct content content = {&about, sizeof(about), full};
	send->to = replica_bit(replica);
	send->client = 0;
	desk_write(&peers->desk, send, &form, &content);
}

void
enrol_peers_write(struct enrol_peers *peers, uint16_t replica, uint64_t now_ns, struct send *send)
{
	bool deaf = peer_silent(&peers->list[replica], now_ns);
	about_write(peers, replica, deaf ? ENROL_ABOUT_DEAF : 0, now_ns, send);
}

void
enrol_peers_write_busy(
    struct enrol_peers *peers, uint16_t replica, bool busy, uint64_t now_ns, struct send *send)
{
	about_write(peers, replica, busy ? ENROL_ABOUT_BUSY : 0, now_ns, send);
}

/*
 * Is it the latest life's next message? One of a life before, numbered as none was, while
 * the later one speaks, too, comes of a second process.
 */
static bool
peer_order(struct enrol_peers *peers, struct enrol_peer *p, const struct message_header *h,
    const struct enrol_about *about, uint64_t now_ns)
{
	bool known = p->heard_ns != 0;
	bool silent = now_ns - p->heard_ns >= ENROL_SILENT_NS;
	bool replayed = (h->seq == p->started && h->view <= p->number) ||
			(h->seq == p->former && h->view <= p->former_number);
	if (known && replayed)
		return false;
	if (known && h->seq < p->started && !silent) {
		if (about->heard == peers->desk.config.started) {
			p->former = h->seq;
			p->former_number = h->view;
			p->voice_ns = now_ns;
			p->voices += p->voices < VOICES_MAX;
		}
		return false;
	}
	/* A clone at another address never hears us, and must not displace the original. */
	if (known && h->seq > p->started && !silent && about->heard == 0 &&
	    about->word.nonce != 0 && p->about.heard != 0) {
		peers->next_ns[h->sender] = 0;
		p->voice_ns = now_ns;
		p->voices += p->voices < VOICES_MAX;
		return false;
	}
	if (!known || h->seq != p->started) {
		p->former = p->started;
		p->former_number = p->number;
		p->started = h->seq;
		p->voices = 0;
		p->fulls = 0;
		p->full_ns = 0;
	}
	return true;
}

bool
enrol_peers_take(struct enrol_peers *peers, const uint8_t *data, uint32_t size, uint64_t now_ns)
{
	struct desk *desk = &peers->desk;
	struct message m;
	struct enrol_about about = {0};
	if (!desk_parse(desk, data, size, ENROL_ABOUT_SIZE_MIN, &m) ||
	    m.header->type != ENROL_ABOUT || m.header->sender >= desk->config.replicas_count ||
	    m.header->sender == desk->config.self) {
		desk->counters.malformed++;
		return false;
	}
	if (!desk_prove(desk, &m, m.header->sender)) {
		desk->counters.unproven++;
		return false;
	}
	struct enrol_peer *p = &peers->list[m.header->sender];
	memcpy(&about, m.body, m.body_size < sizeof(about) ? ENROL_ABOUT_SIZE_MIN : sizeof(about));
	uint64_t life = p->heard_ns != 0 ? p->started : 0;
	if (!peer_order(peers, p, m.header, &about, now_ns)) {
		desk->counters.stale++;
		return false;
	}
	desk->counters.taken++;
	bool full = m.body_size > sizeof(about);
	/* It is told at once that it was heard, and that its first whole frame came. */
	if (peer_silent(p, now_ns) || life != p->started || (full && p->full_ns == 0))
		peers->next_ns[m.header->sender] = 0;
	p->heard_ns = now_ns;
	p->number = m.header->view;
	p->about = about;
	if (full)
		p->full_ns = now_ns;
	/* If short frames are lost too, that says nothing about the MTU. */
	if (about.flags & (ENROL_ABOUT_FULL | ENROL_ABOUT_DEAF))
		p->fulls = 0;
	return true;
}

/* The others that were heard lately. */
static replica_set
others_alive(const struct enrol_peers *peers, uint64_t now_ns)
{
	replica_set alive = 0;
	for (uint32_t i = 0; i < peers->desk.config.replicas_count; i++) {
		if (!peer_silent(&peers->list[i], now_ns))
			alive |= replica_bit(i);
	}
	return alive;
}

replica_set
enrol_peers_alive(const struct enrol_peers *peers, uint64_t now_ns)
{
	return others_alive(peers, now_ns) | replica_bit(peers->desk.config.self);
}

/* Those of `from` whose last message has the flag. */
static replica_set
flagged(const struct enrol_peers *peers, replica_set from, uint32_t flag)
{
	replica_set set = 0;
	for (replica_set left = from; left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		if (peers->list[i].about.flags & flag)
			set |= replica_bit(i);
	}
	return set;
}

replica_set
enrol_peers_lost(const struct enrol_peers *peers, uint64_t now_ns)
{
	replica_set own = peers->lost ? replica_bit(peers->desk.config.self) : 0;
	return own | flagged(peers, others_alive(peers, now_ns), ENROL_ABOUT_LOST);
}

replica_set
enrol_peers_cut(const struct enrol_peers *peers, uint64_t now_ns)
{
	replica_set cut = 0;
	for (replica_set left = others_alive(peers, now_ns); left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		if (peers->list[i].fulls == ENROL_FULL_TRIES)
			cut |= replica_bit(i);
	}
	return cut;
}

replica_set
enrol_peers_twice(const struct enrol_peers *peers, uint64_t now_ns)
{
	replica_set alive = others_alive(peers, now_ns);
	replica_set twice = flagged(peers, alive, ENROL_ABOUT_TWICE) != 0
				? replica_bit(peers->desk.config.self)
				: 0;
	for (replica_set left = alive; left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		if (voices_many(&peers->list[i], now_ns))
			twice |= replica_bit(i);
	}
	return twice;
}

enum enrol_value
enrol_peers_differ(const struct enrol_peers *peers, uint16_t replica)
{
	const struct enrol_peer *p = enrol_peers_at(peers, replica);
	uint32_t i = 0;
	while (p->heard_ns != 0 && i < ENROL_VALUES_COUNT && p->about.values[i] == peers->values[i])
		i++;
	return p->heard_ns != 0 ? (enum enrol_value)i : ENROL_VALUES_COUNT;
}

const struct enrol_peer *
enrol_peers_at(const struct enrol_peers *peers, uint16_t replica)
{
	check(replica < peers->desk.config.replicas_count);
	return &peers->list[replica];
}

const uint32_t *
enrol_peers_values(const struct enrol_peers *peers)
{
	return peers->values;
}

const struct enrol_counters *
enrol_peers_counters(const struct enrol_peers *peers)
{
	return &peers->desk.counters;
}
