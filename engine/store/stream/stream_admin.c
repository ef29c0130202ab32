/* SPDX-License-Identifier: Apache-2.0 */
/* XGROUP: creates and removes groups and consumers. The executor's core. */
#include "engine/store/stream/stream.h"

enum verb { CREATE, SETID, DESTROY, CREATECONSUMER, DELCONSUMER, HELP, VERBS_COUNT };

static const struct store_verb verbs[VERBS_COUNT] = {
    [CREATE] = {"create", 4, UINT32_MAX, "CREATE key group id|$ [MKSTREAM] [ENTRIESREAD n]"},
    [SETID] = {"setid", 4, UINT32_MAX, "SETID key group id|$ [ENTRIESREAD n]"},
    [DESTROY] = {"destroy", 3, 3, "DESTROY key group"},
    [CREATECONSUMER] = {"createconsumer", 4, 4, "CREATECONSUMER key group consumer"},
    [DELCONSUMER] = {"delconsumer", 4, 4, "DELCONSUMER key group consumer"},
    [HELP] = {"help", 1, 1, "HELP"},
};

void
stream_no_group_error(struct store_call *c)
{
	store_quoting_error(c, "-NOGROUP No such consumer group '%s' for key name '%s'",
	    &c->arguments[2], &c->arguments[1]);
}

struct options_given {
	bool makes_stream;
	int64_t read;
};

static bool
options_of(struct store_call *c, enum verb verb, struct options_given *o)
{
	*o = (struct options_given){.read = -1};
	if (verb != CREATE && verb != SETID)
		return true;
	for (struct store_words words = store_words_from(c, 4); words.left > 0;) {
		struct command_argument word = store_word(&words);
		if (verb == CREATE && store_is(&word, "MKSTREAM")) {
			o->makes_stream = true;
			continue;
		}
		if (!store_is(&word, "ENTRIESREAD") || words.left == 0) {
			store_verb_error(c);
			return false;
		}
		word = store_word(&words);
		if (!store_integer_of(c, &word, &o->read))
			return false;
		if (o->read < -1) {
			answer_text(
			    &c->answer, "-ERR value for ENTRIESREAD must be positive or -1\r\n");
			return false;
		}
	}
	return true;
}

static void
group_create(struct stream *s, bool exists, const struct options_given *o)
{
	struct store_call *c = s->c;
	struct stream_id id = s->header.last;
	if (!store_is(&c->arguments[3], "$") && !stream_id_of(c, &c->arguments[3], &id))
		return;
	if (exists) {
		answer_text(&c->answer, "-BUSYGROUP Consumer Group name already exists\r\n");
		return;
	}
	if (!stream_name_fits(c, &s->group_name) ||
	    (s->collection.side == 0 && !stream_create(s, &c->arguments[1])))
		return;
	s->header.groups_count++;
	store_notify(s->c, "t xgroup-create", &s->collection.place);
	s->group = (struct stream_group){
	    .delivered = id, .read = o->read, .number = stream_number_take(s)};
	if (stream_group_save(s))
		answer_ok(&c->answer);
}

static void
group_move(struct stream *s, const struct options_given *o)
{
	struct store_call *c = s->c;
	s->group.delivered = s->header.last;
	s->group.read = o->read;
	if ((store_is(&c->arguments[3], "$") ||
		stream_bound_of(c, &c->arguments[3], 0, &s->group.delivered)) &&
	    stream_group_save(s)) {
		store_notify(s->c, "t xgroup-setid", &s->collection.place);
		answer_ok(&c->answer);
	}
}

static bool
removal_fits(struct store_call *c, uint64_t count)
{
	if (count <= STORE_ELEMENTS_MAX)
		return true;
	store_limit_error(c, "-ERR more than 100000 pending entries to remove\r\n");
	return false;
}

static void
named_remove(struct stream *s, enum stream_kind kind, const struct command_argument *name)
{
	struct element_key key;
	stream_key_named(s, kind, name, &key);
	stream_remove(s, element_find(s->c, &key));
}

/* Of s->consumer. */
static void
pending_remove_all(struct stream *s)
{
	uint32_t record;
	while ((record = stream_ceiling(s, STREAM_OWNED, STREAM_ID_MIN)) != 0) {
		stream_remove(s, stream_at(s, STREAM_PENDING, stream_id_at(s, record)));
		stream_remove(s, record);
		s->group.pending_count--;
	}
}

static void
group_destroy(struct stream *s)
{
	if (!elements_fit(s->c, s->group.pending_count + s->group.consumers_count, "remove"))
		return;
	s->consumer.number = 0;
	struct kv_cursor owned = stream_walk(s, STREAM_OWNED, STREAM_ID_MIN).cursor;
	uint32_t count = (uint32_t)s->group.pending_count;
	stream_sweep(s, kv_tree_next(&s->c->store->elements, &owned), count);
	stream_sweep(s, stream_ceiling(s, STREAM_PENDING, STREAM_ID_MIN), count);
	stream_sweep(
	    s, stream_ceiling(s, STREAM_CONSUMER, STREAM_ID_MIN), s->group.consumers_count);
	named_remove(s, STREAM_GROUP, &s->group_name);
	s->header.groups_count--;
	store_notify(s->c, "t xgroup-destroy", &s->collection.place);
	stream_save(s);
	answer_integer(&s->c->answer, 1);
}

static void
consumer_create(struct stream *s)
{
	const struct command_argument *name = &s->c->arguments[3];
	if (stream_consumer_find(s, name))
		answer_integer(&s->c->answer, 0);
	else if (stream_name_fits(s->c, name) && stream_consumer_see(s, name) &&
		 stream_group_save(s))
		answer_integer(&s->c->answer, 1);
}

static void
consumer_destroy(struct stream *s)
{
	if (stream_consumer_find(s, &s->c->arguments[3])) {
		if (!removal_fits(s->c, s->consumer.pending_count))
			return;
		pending_remove_all(s);
		named_remove(s, STREAM_CONSUMER, &s->consumer_name);
		s->group.consumers_count--;
		store_notify(s->c, "t xgroup-delconsumer", &s->collection.place);
		(void)stream_group_save(s); /* in place */
	}
	answer_integer(&s->c->answer, s->consumer.pending_count);
}

static void
xgroup(struct store_call *c)
{
	struct options_given o;
	struct stream s;
	enum verb verb = (enum verb)store_verb_of(c, verbs, VERBS_COUNT);
	if (verb == VERBS_COUNT || !options_of(c, verb, &o) ||
	    !stream_find(c, &c->arguments[1], &s))
		return;
	bool exists = stream_group_find(&s, &c->arguments[2]);
	if (s.collection.side == 0 && !o.makes_stream)
		answer_text(&c->answer,
		    "-ERR The XGROUP subcommand requires the key to exist. Note that for CREATE "
		    "you may "
		    "want to use the MKSTREAM option to create an empty stream automatically.\r\n");
	else if (verb == CREATE)
		group_create(&s, exists, &o);
	else if (verb == DESTROY && !exists)
		answer_integer(&c->answer, 0);
	else if (!exists)
		stream_no_group_error(c);
	else if (verb == SETID)
		group_move(&s, &o);
	else if (verb == DESTROY)
		group_destroy(&s);
	else if (verb == CREATECONSUMER)
		consumer_create(&s);
	else
		consumer_destroy(&s);
}

void
store_xgroup(struct store_call *c)
{
	stream_atomically(c, xgroup);
}
