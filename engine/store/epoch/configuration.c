/* SPDX-License-Identifier: Apache-2.0 */
/* A configuration's encoding, and what follows from its fields. See configuration.h. */
#include "engine/store/epoch/configuration.h"

#include "config/bundle.h"
#include "crypto/process_keys.h"
#include "protocols/registry.h"

static const uint8_t MAGIC[8] = {'o', 's', 'k', 'r', 'c', 'o', 'n', 'f'};
static const uint8_t VACANT[CRYPTO_PUBLIC_SIZE];

static_assert(256 + CONFIGURATION_OPTIONS_SIZE + LIMIT_CLIENT_NODES * CRYPTO_PUBLIC_SIZE +
		      LIMIT_MEMBERS * (sizeof(struct configuration_member) + 2) <=
		  CONFIGURATION_SIZE_MAX,
    "the largest configuration fits");

/* One walk over the fields serves both directions, so they cannot disagree. */
struct codec {
	uint8_t *out; /* NULL: it decodes */
	const uint8_t *in;
	size_t size;
	size_t at;
	bool failed;
};

static void
bytes_code(struct codec *k, void *field, size_t size)
{
	k->failed |= size > k->size - k->at;
	if (k->failed)
		return;
	if (k->out != NULL)
		memcpy(k->out + k->at, field, size);
	else
		memcpy(field, k->in + k->at, size);
	k->at += size;
}

#define FIELD_CODE(k, field) bytes_code(k, &(field), sizeof(field))

static void
text_code(struct codec *k, char *text, size_t capacity)
{
	uint16_t size = (uint16_t)strnlen(text, capacity);
	FIELD_CODE(k, size);
	k->failed |= size >= capacity;
	bytes_code(k, text, size);
	k->failed |= strnlen(text, capacity) != size;
}

static void
member_code(struct codec *k, struct configuration_member *m)
{
	FIELD_CODE(k, m->id);
	FIELD_CODE(k, m->seat);
	FIELD_CODE(k, m->port);
	FIELD_CODE(k, m->incarnation);
	FIELD_CODE(k, m->key);
	FIELD_CODE(k, m->sequencer_key);
	text_code(k, m->host, sizeof(m->host));
}

/* Writes to `c` only when it decodes. */
static void
configuration_code(struct codec *k, struct configuration *c)
{
	uint8_t magic[sizeof(MAGIC)];
	uint32_t format = CONFIGURATION_FORMAT;
	uint32_t flags = c->encrypted;
	memcpy(magic, MAGIC, sizeof(magic));
	FIELD_CODE(k, magic);
	FIELD_CODE(k, format);
	FIELD_CODE(k, flags);
	k->failed |=
	    memcmp(magic, MAGIC, sizeof(magic)) != 0 || format != CONFIGURATION_FORMAT || flags > 1;
	if (k->out == NULL)
		c->encrypted = flags != 0;
	FIELD_CODE(k, c->cluster);
	FIELD_CODE(k, c->epoch);
	FIELD_CODE(k, c->previous);
	FIELD_CODE(k, c->administrator);
	FIELD_CODE(k, c->features);
	FIELD_CODE(k, c->f);
	FIELD_CODE(k, c->instances);
	FIELD_CODE(k, c->sequencers_count);
	FIELD_CODE(k, c->id_next);
	FIELD_CODE(k, c->members_count);
	FIELD_CODE(k, c->seats_count);
	k->failed |= c->members_count > LIMIT_MEMBERS || c->seats_count > LIMIT_CLIENT_NODES;
	text_code(k, c->mode, sizeof(c->mode));
	text_code(k, c->options, sizeof(c->options));
	for (uint32_t i = 0; !k->failed && i < c->members_count; i++)
		member_code(k, &c->members[i]);
	bytes_code(k, c->seats, (size_t)c->seats_count * CRYPTO_PUBLIC_SIZE);
	FIELD_CODE(k, c->signature);
}

size_t
configuration_encode(const struct configuration *c, uint8_t *bytes)
{
	struct codec k = {.size = CONFIGURATION_SIZE_MAX};
	k.out = bytes;
	configuration_code(&k, (struct configuration *)c);
	check(!k.failed);
	return k.at;
}

bool
configuration_decode(
    struct configuration *c, const struct notary *notary, const uint8_t *bytes, size_t size)
{
	struct codec k = {.in = bytes, .size = size};
	memset(c, 0, sizeof(*c));
	configuration_code(&k, c);
	if (k.failed || k.at != size) {
		memset(c, 0, sizeof(*c));
		return false;
	}
	notary->digest(notary->self, bytes, size - NOTARY_SIGNATURE_SIZE, c->hash);
	return true;
}

void
configuration_sign(
    struct configuration *c, const struct notary *notary, const struct key_pair *administrator)
{
	uint8_t bytes[CONFIGURATION_SIZE_MAX];
	size_t size = configuration_encode(c, bytes);
	notary->digest(notary->self, bytes, size - NOTARY_SIGNATURE_SIZE, c->hash);
	notary->sign(notary->self, administrator->secret, c->hash, c->signature);
}

bool
configuration_signed(
    const struct configuration *c, const struct configuration *before, const struct notary *notary)
{
	return notary->verify(notary->self, before->administrator, c->hash, c->signature);
}

void
configuration_succeed(struct configuration *next, const struct configuration *c)
{
	check(next != c);
	*next = *c;
	next->epoch++;
	memcpy(next->previous, c->hash, DIGEST_SIZE);
	memset(next->hash, 0, sizeof(next->hash));
	memset(next->signature, 0, sizeof(next->signature));
}

const struct protocol *
configuration_protocol(const struct configuration *c)
{
	const struct protocol *protocol;
	for (uint32_t i = 0; (protocol = registry_at(i)) != NULL; i++) {
		if (strcmp(protocol->name, c->mode) == 0)
			break;
	}
	return protocol;
}

uint32_t
configuration_quorum(const struct configuration *c)
{
	return quorum_of_kind(configuration_protocol(c)->quorum, c->members_count, c->f);
}

uint32_t
configuration_witnesses(const struct configuration *c)
{
	return configuration_protocol(c)->fault_model == TOLERATES_BYZANTINE ? quorum_weak(c->f)
									     : 1;
}

uint32_t
configuration_index(const struct configuration *c, uint32_t id)
{
	for (uint32_t i = 0; i < c->members_count; i++) {
		if (c->members[i].id == id)
			return i;
	}
	return CONFIGURATION_NOBODY;
}

uint32_t
configuration_index_of_key(const struct configuration *c, const uint8_t *public33)
{
	for (uint32_t i = 0; i < c->members_count; i++) {
		if (memcmp(c->members[i].key, public33, CRYPTO_PUBLIC_SIZE) == 0)
			return i;
	}
	return CONFIGURATION_NOBODY;
}

uint32_t
configuration_seat_of_key(const struct configuration *c, const uint8_t *public33)
{
	for (uint32_t i = 0; i < c->seats_count; i++) {
		if (memcmp(c->seats[i], public33, CRYPTO_PUBLIC_SIZE) == 0 &&
		    !configuration_seat_vacant(c, i))
			return i;
	}
	return CONFIGURATION_NOBODY;
}

bool
configuration_seat_vacant(const struct configuration *c, uint32_t seat)
{
	return seat >= c->seats_count || memcmp(c->seats[seat], VACANT, sizeof(VACANT)) == 0;
}

bool
configuration_has_key(const struct configuration *c, const uint8_t *public33)
{
	for (uint32_t i = 0; i < c->members_count; i++) {
		if (memcmp(c->members[i].sequencer_key, public33, CRYPTO_PUBLIC_SIZE) == 0)
			return true;
	}
	return memcmp(c->administrator, public33, CRYPTO_PUBLIC_SIZE) == 0 ||
	       configuration_index_of_key(c, public33) != CONFIGURATION_NOBODY ||
	       configuration_seat_of_key(c, public33) != CONFIGURATION_NOBODY;
}

uint32_t
configuration_number(const struct configuration *c)
{
	struct process_keys keys = {.replicas_count = (uint16_t)c->members_count};
	struct cluster_file file;
	uint32_t number;
	memcpy(&number, c->hash, sizeof(number));
	if (c->epoch > 0)
		return number;
	for (uint32_t i = 0; i < c->members_count; i++)
		memcpy(keys.public_keys[i], c->members[i].key, CRYPTO_PUBLIC_SIZE);
	configuration_cluster_file(c, &file);
	return process_keys_cluster(&keys, &file, 1);
}

void
configuration_cluster_file(const struct configuration *c, struct cluster_file *file)
{
	check(c->sequencers_count <= LIMIT_SEQUENCERS);
	memset(file, 0, sizeof(*file));
	file->f = c->f;
	file->replicas_count = c->members_count;
	file->instances = c->instances;
	file->has_hosts = true;
	file->encrypted = c->encrypted;
	file->sequencers_count = c->sequencers_count;
	for (uint32_t i = 0; i < c->members_count; i++) {
		memcpy(file->replicas[i].host, c->members[i].host, CLUSTER_HOST_SIZE);
		file->replicas[i].port = c->members[i].port;
	}
	for (uint32_t i = 0; i < c->sequencers_count; i++) {
		file->sequencers[i] = file->replicas[i];
		file->sequencers[i].port += CONFIGURATION_PORT_OFFSET;
	}
}

static bool
option_take(struct option_list *list, char *line)
{
	const char *name = strsep(&line, " ");
	for (enum option_id id = 0; id < OPTION_COUNT; id++) {
		const struct option_word word = {id, line};
		if (!bundle_holds(id) || strcmp(option_word_name(&word), name) != 0)
			continue;
		bool first = option_list_find(list, id) == NULL;
		option_list_set(list, id, line);
		return first;
	}
	return false;
}

bool
configuration_options_get(const struct configuration *c, struct configuration_options *out)
{
	char *rest = out->text + sizeof(c->mode);
	bool known = true;
	memcpy(out->text, c->mode, sizeof(c->mode));
	memcpy(rest, c->options, sizeof(c->options));
	out->list.count = 0;
	option_list_set(&out->list, OPTION_MODE, out->text);
	while (rest != NULL && *rest != '\0')
		known &= option_take(&out->list, strsep(&rest, "\n"));
	return known;
}

bool
configuration_options_set(struct configuration *c, const struct option_list *list)
{
	const struct option_word *mode = option_list_find(list, OPTION_MODE);
	char text[CONFIGURATION_OPTIONS_SIZE] = "";
	size_t size = 0;
	check(mode != NULL);
	for (enum option_id id = 0; id < OPTION_COUNT && size < sizeof(text); id++) {
		const struct option_word *word = option_list_find(list, id);
		if (word != NULL && id != OPTION_MODE)
			size += (size_t)snprintf(text + size, sizeof(text) - size, "%s%s%s\n",
			    option_word_name(word), word->text != NULL ? " " : "",
			    word->text != NULL ? word->text : "");
	}
	if (size >= sizeof(text) || strlen(mode->text) >= sizeof(c->mode))
		return false;
	memmove(c->mode, mode->text, strlen(mode->text) + 1);
	memcpy(c->options, text, sizeof(text));
	return true;
}
