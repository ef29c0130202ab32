/* SPDX-License-Identifier: Apache-2.0 */
/* See stage.h. */
#include "lcore/store/member/stage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/zero.h"
#include "engine/store/epoch/statement.h"
#include "lcore/host/data_epoch.h"
#include "lcore/host/disk.h"

#define fail(error, ...) ((void)snprintf((error), PROGRAM_ERROR_SIZE, __VA_ARGS__), false)

/* For a vacant seat: a point whose logarithm nobody knows (BIP 341, "Constructing outputs"). */
static const uint8_t VACANT_KEY[CRYPTO_PUBLIC_SIZE] = {0x02, 0x50, 0x92, 0x9b, 0x74, 0xc1, 0xa0,
    0x49, 0x54, 0xb7, 0x8b, 0x4b, 0x60, 0x35, 0xe9, 0x7a, 0x5e, 0x07, 0x8a, 0x5a, 0x0f, 0x28, 0xec,
    0x96, 0xd5, 0x47, 0xbf, 0xee, 0x9a, 0xce, 0x80, 0x3a, 0xc0};

/* ---- Options ---------------------------------------------------------------------------- */

/* The replica comes first: the front end takes its number of slots. */
static bool
program_make(struct stage *s, struct stage_node *node, const struct stage_host *host,
    uint32_t index, char *error)
{
	struct option_list words = s->shared.list;
	struct cluster_file file;
	struct config_error cause;
	bool replica = node == &s->replica;
	const struct program_node settings = {
	    .words = &words,
	    .file = &file,
	    .file_name = "the configuration",
	    .index = index,
	    /* Members always have --data, and some defaults depend on that. */
	    .data = s->replica.present ? host->data : "/dev/null",
	    .clients = s->replica.program.options.slots,
	};
	for (uint32_t i = 0; (!replica || node->present) && i < host->own.count; i++)
		option_list_set(&words, host->own.words[i].id, host->own.words[i].text);
	configuration_cluster_file(&s->configuration, &file);
	program_describe(&node->program, replica ? PROGRAM_REPLICA : PROGRAM_CLIENT, "oskr", "");
	if (program_resolve(&node->program, &settings, &cause) == 0)
		return true;
	bool named = strncmp(cause.text, "oskr: ", strlen("oskr: ")) == 0;
	return fail(error, "%.500s", cause.text + (named ? strlen("oskr: ") : 0));
}

static bool
programs_make(
    struct stage *s, const struct stage_host *host, const struct stage_role *role, char *error)
{
	/* A member without Redis clients still has a front end, for its own requests. */
	if (!program_make(s, &s->replica, host, role->index, error) ||
	    !program_make(s, &s->front, host, role->seat, error))
		return false;
	s->front.program.options.app_memory_mib = s->replica.program.options.app_memory_mib;
	if (s->replica.present)
		s->front.program.options.helpers = 0;
	return true;
}

static json_t *
terms_make(const struct stage *s)
{
	const struct option_list *list = &s->shared.list;
	uint32_t life = s->replica.program.options.life;
	json_t *options =
	    json_pack("{ss}", "encryption", s->configuration.encrypted ? "on" : "off");
	for (const struct option_word *w = list->words; w < list->words + list->count; w++)
		json_object_set_new(
		    options, option_word_name(w), json_string(w->text != NULL ? w->text : "on"));
	return json_pack("{sI sI so}", "cluster", (json_int_t)(s->replica.keys.cluster - life),
	    "life", (json_int_t)life, "options", options);
}

/* ---- Keys ------------------------------------------------------------------------------- */

static void
keys_fill(struct process_keys *keys, const struct stage *s)
{
	const struct configuration *c = &s->configuration;
	const struct options *o = &s->replica.program.options;
	uint8_t(*key)[CRYPTO_PUBLIC_SIZE] = keys->public_keys;
	keys->replicas_count = (uint16_t)c->members_count;
	keys->clients_count = (uint16_t)c->seats_count;
	keys->sequencers_count =
	    o->mode->sequencer_keyed || c->encrypted ? (uint16_t)c->sequencers_count : 0;
	keys->cluster = configuration_number(c) + o->life - 1;
	for (uint32_t i = 0; i < c->members_count; i++)
		memcpy(*key++, c->members[i].key, CRYPTO_PUBLIC_SIZE);
	for (uint32_t i = 0; i < c->seats_count; i++)
		memcpy(*key++, configuration_seat_vacant(c, i) ? VACANT_KEY : c->seats[i],
		    CRYPTO_PUBLIC_SIZE);
	for (uint32_t i = 0; i < keys->sequencers_count; i++)
		memcpy(*key++, c->members[i].sequencer_key, CRYPTO_PUBLIC_SIZE);
}

static void
keys_take(struct stage *s, const struct stage_role *role)
{
	keys_fill(&s->replica.keys, s);
	s->sequencers.keys = s->front.keys = s->replica.keys;
	s->front.keys.self = (uint16_t)(s->configuration.members_count + role->seat);
	if (role->front != NULL)
		s->front.keys.own = *role->front;
	if (role->replica == NULL)
		return;
	s->replica.keys.self = (uint16_t)role->index;
	s->replica.keys.own = *role->replica;
	if (role->sequencer != NULL)
		s->sequencer_key = *role->sequencer;
}

static void
sequencer_plan(struct stage *s)
{
	const struct options *o = &s->replica.program.options;
	struct sequencer_host *q = &s->sequencers;
	if (!s->replica.present || o->index >= o->sequencers)
		return;
	q->only = 1u << o->index;
	q->slots = o->slots;
	q->stamp_batch = o->stamp_batch;
	q->signs = o->sequencer_auth == AUTH_BATCH;
	q->file = s->replica.program.file;
	sequencer_host_set(q, o->mode->name);
}

static bool
stop_is_signed(void *context, const struct epoch_op *op)
{
	const struct stage *s = context;
	return statement_stop_holds(op, &s->notary, &s->configuration);
}

/* ---- Opening ---------------------------------------------------------------------------- */

static struct process_config
node_config(const struct stage_node *node)
{
	return (struct process_config){
	    .program = &node->program, .keys = &node->keys, .epoch = &node->epoch};
}

/* Our own curve code needs tables for each key, which do not pay where no message is signed. */
static void
signatures_choose(struct stage_node *node)
{
	struct options *o = &node->program.options;
	if (node->present && o->signatures == SIGNATURES_AUTO && options_mode_honest(o->mode) &&
	    !o->mode->sequenced && o->request_auth == AUTH_MAC && o->reply_auth == AUTH_MAC)
		o->signatures = SIGNATURES_LIBRARY;
}

static bool
resolve(struct stage *s, const struct stage_host *host, const struct stage_role *role, char *error)
{
	const struct configuration *c = &s->configuration;
	if (c->features > features_newest() || configuration_protocol(c) == NULL ||
	    !configuration_options_get(c, &s->shared))
		return fail(error,
		    "epoch %lu needs feature version %u, and this release has version %u: install "
		    "the release that the other members run",
		    c->epoch, c->features, features_newest());
	s->replica.present = role->replica != NULL;
	s->front.present = role->front != NULL;
	if (!programs_make(s, host, role, error))
		return false;
	signatures_choose(&s->replica);
	signatures_choose(&s->front);
	keys_take(s, role);
	sequencer_plan(s);
	s->replica.epoch.verifier = (struct epoch_verifier){stop_is_signed, s};
	s->terms = terms_make(s);
	s->status.bundle = s->terms;
	s->status.options = &stage_first(s)->program.options;
	data_epoch_path(s->folder, host->folder, c->epoch, c->hash);
	memcpy(s->status.folder, host->folder, sizeof(s->status.folder));
	(void)snprintf(
	    s->status.journal, sizeof(s->status.journal), "%.4000s/journal-0000", s->folder);
	const struct process_config config = node_config(&s->replica);
	return process_plan(&s->plan, &config, error) &&
	       (notary_open(&s->notary) == 0 || fail(error, "not enough memory"));
}

struct stage *
stage_open(const struct stage_host *host, const struct configuration *configuration,
    const struct stage_role *role, char *error)
{
	struct stage *s = aligned_alloc(alignof(struct stage), sizeof(*s));
	if (s == NULL) {
		(void)fail(error, "not enough memory");
		return NULL;
	}
	zero_sparsely(s, sizeof(*s));
	s->configuration = *configuration;
	if (resolve(s, host, role, error))
		return s;
	stage_close(s);
	return NULL;
}

static void
journal_end(struct stage *s)
{
	if (s->ahead != NULL)
		journal_close(s->ahead);
	disk_close(s->disk);
	s->ahead = NULL;
	s->disk = NULL;
}

void
stage_close(struct stage *s)
{
	if (s == NULL)
		return;
	check(!s->replica.opened && !s->front.opened);
	journal_end(s);
	stock_close(&s->replica.stock);
	stock_close(&s->front.stock);
	stock_close(&s->sequencers.stock);
	if (s->signer.keys != NULL)
		signer_close(&s->signer);
	notary_close(&s->notary);
	json_decref(s->terms);
	crypto_erase(s, sizeof(*s));
	free(s);
}

void
stages_end(struct stage *list, uint64_t latest)
{
	for (struct stage *s = list; s != NULL; s = s->older) {
		if (s->configuration.epoch >= latest)
			continue;
		atomic_store(&s->replica.epoch.ended, true);
		atomic_store(&s->front.epoch.ended, true);
	}
}

void
stages_collect(struct stage **newest)
{
	for (struct stage *s; (s = *newest) != NULL;) {
		if (atomic_load(&s->holders_count) > 0) {
			newest = &s->older;
			continue;
		}
		*newest = s->older;
		stage_close(s);
	}
}

/* ---- Preparing -------------------------------------------------------------------------- */

static bool
node_stock(struct stage_node *node, const struct stage_node *former)
{
	const struct process_config config = node_config(node);
	struct stock_config stock = process_stock(&config);
	stock.former = former != NULL ? &former->stock : NULL;
	node->epoch.stock = &node->stock;
	return stock_open(&node->stock, &stock);
}

static bool
tables_make(struct stage *s)
{
	const struct process_keys *keys = &s->front.keys;
	uint32_t count =
	    (uint32_t)keys->replicas_count + keys->clients_count + keys->sequencers_count;
	enum crypto_signatures path = (enum crypto_signatures)s->status.options->signatures;
	bool made = signer_open(&s->signer, keys->own.secret, count, path) == 0;
	for (uint32_t i = 0; made && i < count; i++)
		made = signer_key_set(&s->signer, i, keys->public_keys[i]);
	return made;
}

bool
stage_stock(struct stage *s, const struct stage_host *host, const struct stage *former, char *error)
{
	const struct stock *sequencer = former != NULL ? &former->sequencers.stock : NULL;
	check(!s->stocked);
	s->front.program.lcores.count = 1;
	stage_first(s)->program.lcores = host->lcores;
	s->stocked = node_stock(&s->front, former != NULL ? &former->front : NULL) &&
		     (!s->replica.present ||
			 node_stock(&s->replica, former != NULL ? &former->replica : NULL)) &&
		     (s->sequencers.only == 0 ||
			 sequencer_host_stock(&s->sequencers, sequencer, s->status.options->mtu)) &&
		     tables_make(s);
	return s->stocked || fail(error, "not enough memory for the packet buffers of epoch %lu",
				 s->configuration.epoch);
}

struct archive_config
stage_archive(const struct stage *s, const struct stage_host *host)
{
	struct archive_config archive = s->plan.archive;
	archive.owner = host->owner;
	archive.owner.cluster = s->plan.protocol.cluster;
	archive.owner.replica = s->replica.keys.self;
	archive.owner.protocol = s->plan.protocol.protocol;
	return archive;
}

bool
stage_is_original(const struct stage *s, const struct stage_host *host)
{
	return data_is_original(host->data, host->incarnation, s->configuration.epoch);
}

bool
stage_journal_create(struct stage *s, const struct stage_host *host, bool lost, char *error)
{
	struct archive_config archive = stage_archive(s, host);
	check(s->configuration.epoch > 0);
	archive.restarted = lost;
	s->original = !lost && stage_is_original(s, host);
	journal_end(s);
	if (data_journal_suffices(&s->plan, error) &&
	    data_epoch_create(
		s->folder, &archive, s->configuration.members_count, s->original, error))
		s->disk = disk_open(s->folder, error);
	return s->disk != NULL;
}

bool
stage_journal_fill(struct stage *s, const struct stage_host *host, char *error)
{
	enum { LOOK_US = 200, LOOKS_MAX = 25000 }; /* on a slower disk the replica does the rest */
	char why[ARCHIVE_ERROR_SIZE] =
	    "journal: cannot write it: check the disk and its free space";
	struct archive_config archive = stage_archive(s, host);
	archive.disk = s->disk;
	archive.error = why;
	s->ahead = archive_journal_ahead(&archive);
	bool good = s->ahead != NULL;
	for (uint32_t i = 0; good && i < LOOKS_MAX && journal_busy(s->ahead); i++) {
		journal_push(s->ahead);
		s->disk->wake(s->disk->self);
		(void)usleep(LOOK_US);
		good = !journal_failed(s->ahead) && !journal_starved(s->ahead);
	}
	if (!good)
		journal_end(s);
	return good || fail(error, "--data %.200s/%s", s->folder, why);
}

static bool
port_is_free(const struct stage *s, uint32_t route, uint16_t port, char *error)
{
	const struct udp_config config = {
	    .address = routes_bound(s->replica.stock.routes, route), .port = port};
	struct udp *udp = udp_open(&config);
	if (udp == NULL)
		return fail(error, "UDP port %u: %s", port, strerror(errno));
	udp_close(udp);
	return true;
}

bool
stage_ports_are_free(const struct stage *s, const struct stage *running, char *error)
{
	const struct cluster_file *file = &s->replica.program.file;
	uint32_t index = s->replica.keys.self;
	bool sequences = running != NULL && running->sequencers.only != 0;
	return (running != NULL ||
		   port_is_free(s, ROUTES_REPLICA + index, file->replicas[index].port, error)) &&
	       (s->sequencers.only == 0 || sequences ||
		   port_is_free(s, ROUTES_SEQUENCER + index, file->sequencers[index].port, error));
}
