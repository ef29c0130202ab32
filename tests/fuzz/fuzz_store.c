/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: lists of commands on a small store, which is soon full. The input is a
 * program: commands of all ids with words that matter to them or of any bytes, raw lists,
 * the time going on, marks and rollbacks, replies with little room. What must hold: each
 * answer is RESP3; what only reads leaves no trace; a rollback brings the state back; every
 * block of memory belongs to something.
 */
#include "engine/kv/kv_op.h"
#include "engine/store/command.h"
#include "engine/store/mail/mail.h"
#include "engine/store/resp/resp.h"
#include "engine/store/store.h"
#include "fuzz.h"
#include "tests/support/toy_digest.h"

enum { OP_SIZE = 16 * 1024, REPLY_SIZE = 8 * 1024, WORDS_MAX = 8, WORD_SIZE_MAX = 7000 };

struct world {
	struct commands_part part; /* to ask for next */
	struct fuzz_reader in;
	struct state state;
	uint64_t now_ms;
	uint64_t marked; /* 0: nothing is */
	uint8_t *then;	 /* the region when it was */
	uint8_t *before;
	uint8_t op[OP_SIZE];
	uint32_t op_size;
	alignas(16) uint8_t self[APP_SELF_SIZE_MAX];
};

/* A word that some command understands, a key, or bytes of the input. */
static struct command_argument
word_make(struct world *w, uint8_t *bytes)
{
	static const char *const words[] = {"a", "b", "c", "k1", "k2", "k3", "0", "1", "-1", "5",
	    "1.5", "*", "NX", "XX", "GT", "LT", "GET", "EX", "PX", "PXAT", "KEEPTTL", "PERSIST",
	    "COUNT", "MATCH", "TYPE", "REPLACE", "k?", "[a-k]*", "9223372036854775807", "inf",
	    "WITHSCORES", "LIMIT", "REV", "BYSCORE", "BYLEX", "(1", "[b", "-", "+", "CH", "INCR",
	    "LEFT", "RIGHT", "BEFORE", "AFTER", "WITHVALUES", "-inf", "100", "GROUP", "STREAMS",
	    ">", "$", "1-1", "CREATE", "MKSTREAM", "DESTROY", "DELCONSUMER", "STREAM", "FULL",
	    "MAXLEN", "FORCE", "i5", "u63", "SET", "INCRBY", "BIT", "XOR", "BY", "STORE", "ALPHA",
	    "IDX", "USAGE", "DB", "LOAD", "FLUSH", "LIST", "DELETE",
	    "return redis.pcall(unpack(ARGV))", "redis.call('rpush', 'a', KEYS[1]) return KEYS",
	    ("#!lua name=a\nredis.register_function('b', function(k) redis.call('set', k[1], 1) "
	     "end)"),
	    "SETUSER", "DELUSER", "NEXT", "(~a", "+get)"};
	uint32_t which = (uint32_t)fuzz_take(&w->in, 1);
	if (which < sizeof(words) / sizeof(words[0]))
		return (struct command_argument){
		    (const uint8_t *)words[which], (uint32_t)strlen(words[which])};
	uint32_t size = which < 250 ? which % 16 : fuzz_below(&w->in, WORD_SIZE_MAX);
	memset(bytes, (int)which, size);
	fuzz_take_bytes(&w->in, bytes, size < 16 ? size : 16);
	return (struct command_argument){bytes, size};
}

/* One of the store's mailboxes, or none. */
static struct kv_mailbox
mailbox_draw(struct world *w)
{
	const struct kv_store *store = (const struct kv_store *)(const void *)w->self;
	uint32_t box = store->header->mail.first;
	for (uint32_t skip = fuzz_below(&w->in, 3); skip > 0 && box != 0; skip--)
		box = kv_mail_at(store, box)->next;
	return box != 0 ? *kv_mail_at(store, box) : (struct kv_mailbox){0};
}

/* Makes the last word, or the first three, what a front end sends. Returns the number of words. */
static uint32_t
mail_shape(struct world *w, enum command_id id, struct command_argument *words, uint32_t count)
{
	static uint8_t last[sizeof(struct mail_wait) + 3ul * MAIL_STREAM_ID_SIZE];
	static struct mail_collect collect;
	static uint64_t waiter;
	static uint8_t topic[MAIL_TOPIC_HEAD_SIZE + 1];
	struct kv_mailbox box = mailbox_draw(w);
	waiter = fuzz_below(&w->in, 6);
	if (id == COMMAND_WAIT) {
		uint32_t which = fuzz_below(&w->in, 10);
		struct mail_wait wait = {.mailbox = box.id,
		    .waiter = waiter,
		    .queued = waiter % 2 == 0 ? 0u : MAIL_REDELIVERS | box.slot,
		    .ticket = fuzz_below(&w->in, 6),
		    .command = which < 8 ? COMMAND_BLPOP + which : COMMAND_XREAD + which - 8};
		memcpy(last, &wait, sizeof(wait));
		count -= count == WORDS_MAX;
		words[count] = (struct command_argument){last, sizeof(last)};
		return count + 1;
	}
	uint32_t how = (uint32_t)fuzz_take(&w->in, 1);
	collect = (struct mail_collect){
	    box.id, how & 1 ? box.written : box.dropped, how / 2 % 3, how > 240};
	waiter |= how / 8 % 2 * MAIL_DELIVERED;
	topic[0] = (uint8_t)fuzz_below(&w->in, 3);
	topic[4] = (uint8_t)fuzz_below(&w->in, MAIL_TOPICS);
	topic[5] = (uint8_t) "ab*"[fuzz_below(&w->in, 3)];
	words[0] = (struct command_argument){(const uint8_t *)&collect, sizeof(collect)};
	words[1] = (struct command_argument){(const uint8_t *)&waiter, sizeof(waiter)};
	words[2] = (struct command_argument){topic, sizeof(topic)};
	if (how / 16 % 4 == 3) {
		static struct mail_relay relay;
		relay = (struct mail_relay){.collections = (uint32_t)box.collections,
		    .kind = MAIL_RELAY,
		    .fence = how % 2,
		    .from = box.id,
		    .to = topic[0] == 0 ? mailbox_draw(w).id : 0};
		words[2] = (struct command_argument){(const uint8_t *)&relay, sizeof(relay)};
	}
	return count > 3 ? count : 3;
}

static void
command_add(struct world *w)
{
	static uint8_t bytes[WORDS_MAX][WORD_SIZE_MAX];
	struct command_argument words[WORDS_MAX];
	enum command_id id = (enum command_id)fuzz_below(&w->in, COMMANDS_COUNT + 1);
	uint32_t shape = (uint32_t)fuzz_take(&w->in, 1);
	uint32_t count = shape % (WORDS_MAX + 1);
	id = command_in(id, shape < 192 ? 0 : shape < 240 ? 1 : 5);
	for (uint32_t i = 0; i < count; i++)
		words[i] = word_make(w, bytes[i]);
	if ((id == COMMAND_WAIT || id == COMMAND_COLLECT) && fuzz_below(&w->in, 8) != 7)
		count = mail_shape(w, id, words, count);
	uint32_t size = commands_append(w->op, w->op_size, sizeof(w->op), id, words, count);
	w->op_size = size != 0 ? size : w->op_size;
}

/* One well-formed command on many keys: it fills the store, or leaves it fragmented. */
static void
series_add(struct world *w)
{
	static const struct {
		enum command_id id;
		uint32_t count;
		const char *second; /* NULL: a value */
	} forms[] = {{COMMAND_APPEND, 2, NULL}, {COMMAND_RPUSH, 2, NULL}, {COMMAND_ZADD, 3, "1"},
	    {COMMAND_SETEX, 3, "9"}, {COMMAND_DEL, 1, NULL}, {COMMAND_MOVE, 2, "1"},
	    {COMMAND_SWAPDB, 2, "1"}, {COMMAND_FLUSHDB, 0, NULL}};
	static const uint8_t zeroes[WORD_SIZE_MAX];
	uint32_t which = fuzz_below(&w->in, sizeof(forms) / sizeof(forms[0]));
	uint32_t db = fuzz_below(&w->in, 2);
	uint32_t stride = 1 + fuzz_below(&w->in, 3);
	struct command_argument value = {zeroes, WORD_SIZE_MAX >> fuzz_below(&w->in, 8)};
	check(forms[which].count <= 3);
	for (uint32_t i = 0; i < 64; i += stride) {
		uint8_t key = (uint8_t)('0' + i);
		struct command_argument words[] = {{&key, 1}, value, value};
		if (forms[which].second != NULL)
			words[1] =
			    (struct command_argument){(const uint8_t *)forms[which].second, 1};
		uint32_t size = commands_append(w->op, w->op_size, sizeof(w->op),
		    command_in(forms[which].id, db), words, forms[which].count);
		w->op_size = size != 0 ? size : w->op_size;
	}
}

static void
reply_check(struct world *w, const uint8_t *bytes, uint32_t size, bool part)
{
	struct kv_reply reply;
	check(kv_reply_decode(bytes, size, &reply));
	check(reply.status == KV_OK || size == KV_REPLY_HEADER_SIZE ||
	      (reply.count == 1 && reply.data[0] == '-'));
	if (part && reply.status == KV_OK) {
		check(reply.data_size > sizeof(w->part));
		memcpy(&w->part, reply.data, sizeof(w->part));
		w->part.offset += reply.data_size - (uint32_t)sizeof(w->part);
		w->part.offset = w->part.offset < w->part.size ? w->part.offset : 0;
		return;
	}
	const uint8_t *at = reply.data;
	for (uint32_t i = 0; i < reply.count; i++) {
		at = resp_answer_end(at, reply.data + reply.data_size);
		check(at != NULL);
	}
	check(at == reply.data + reply.data_size);
}

static void
list_run(struct world *w)
{
	uint32_t how = (uint32_t)fuzz_take(&w->in, 1);
	if ((how & 32) && w->op_size + sizeof(w->part) <= sizeof(w->op)) {
		memcpy(w->op + w->op_size, &w->part, sizeof(w->part));
		w->op_size += (uint32_t)sizeof(w->part);
	}
	uint32_t cut = how & 2 ? fuzz_below(&w->in, 9) : 0;
	uint32_t size = w->op_size > cut ? w->op_size - cut : 0;
	uint32_t capacity = how & 4 ? 8 + fuzz_below(&w->in, 300) : REPLY_SIZE;
	uint8_t *reply = malloc(capacity);
	w->op[1] = (how & 1 ? COMMANDS_WHOLE : 0) | (how & 32 ? COMMANDS_PART : 0) |
		   (how & 64 ? COMMANDS_FETCHES : 0);
	w->op[2] = how & 16 ? COMMANDS_V0 : COMMANDS_VERSION;
	if ((how & 8) && size > 0)
		w->op[fuzz_below(&w->in, size)] = (uint8_t)fuzz_take(&w->in, 1);
	uint8_t *op = fuzz_copy(w->op, size);
	bool reads = app_kv.is_read_only(op, size);
	check(reply != NULL);
	if (reads)
		memcpy(w->before, w->state.base, w->state.size);
	app_kv.prefetch(w->self, &(struct app_op){op, size}, 1);
	reply_check(w, reply, app_kv.execute(w->self, op, size, reply, capacity),
	    (w->op[1] & COMMANDS_PART) != 0);
	check(!reads || memcmp(w->before, w->state.base, w->state.size) == 0);
	free(op);
	free(reply);
	w->op_size = commands_begin(w->op, 0);
}

static void
roll_back(struct world *w)
{
	if (w->marked == 0 || !state_rollback(&w->state, w->marked))
		return;
	check(memcmp(w->then, w->state.base, w->state.size) == 0);
	kv_store_check((const struct kv_store *)(const void *)w->self);
}

static void
run(struct world *w)
{
	uint64_t seq = 0;
	while (w->in.size > 0) {
		switch (fuzz_below(&w->in, 16)) {
		case 0:
			w->now_ms += fuzz_take(&w->in, 2);
			app_kv.time_set(w->self, w->now_ms * 1000);
			break;
		case 1:
			state_release(&w->state, ++seq);
			state_mark(&w->state, seq);
			w->marked = seq;
			memcpy(w->then, w->state.base, w->state.size);
			break;
		case 2:
			roll_back(w);
			break;
		case 3:
		case 4:
		case 5:
		case 6:
			list_run(w);
			break;
		case 15:
			series_add(w);
			list_run(w);
			break;
		default:
			command_add(w);
			break;
		}
	}
	list_run(w);
	kv_store_check((const struct kv_store *)(const void *)w->self);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static struct world w;
	const struct app_options options = {.memory_size = 64 << 10, .hash_seed = 3};
	const struct state_options region = {
	    .size = app_kv.region_size(&options) + 1,
	    .undo_count = 1000,
	    .marks_max = 4,
	    .digester = {.burst = toy_digest_burst},
	};
	w.in = (struct fuzz_reader){bytes, size};
	w.marked = 0;
	w.part = (struct commands_part){0};
	w.now_ms = 1000;
	check(state_open(&w.state, &region) == 0);
	memset(w.self, 0, sizeof(w.self));
	check(app_kv.open(w.self, &options, &w.state) == 0);
	app_kv.time_set(w.self, w.now_ms * 1000);
	w.op_size = commands_begin(w.op, 0);
	w.then = calloc(1, w.state.size);
	w.before = calloc(1, w.state.size);
	check(w.then != NULL && w.before != NULL);
	run(&w);
	free(w.then);
	free(w.before);
	state_close(&w.state);
	return 0;
}
