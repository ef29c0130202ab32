/* SPDX-License-Identifier: Apache-2.0 */
/* EVAL, EVALSHA, their read-only forms, and SCRIPT. The executor's core. */
#include <ctype.h>

#include "engine/store/script/catalog.h"
#include "engine/store/script/script.h"
#include "engine/store/script/sha1.h"
#include "engine/store/store_commands.h"

struct chunk {
	struct catalog_key key;
	struct command_argument sha; /* in the key */
	struct command_argument source;
	uint8_t flags;
};

static void
chunk_of_source(struct chunk *chunk, struct command_argument source)
{
	sandbox_charge(30 + source.size / 4);
	chunk->key.bytes[0] = CATALOG_SCRIPT;
	chunk->key.size = 1 + SHA1_HEX_SIZE;
	sha1_hex(source.bytes, source.size, chunk->key.bytes + 1);
	chunk->sha = (struct command_argument){chunk->key.bytes + 1, SHA1_HEX_SIZE};
	chunk->source = source;
}

/* Returns the record of the script with that name, in any case, or 0. */
static uint32_t
chunk_find(struct store_call *c, struct chunk *chunk, struct command_argument sha)
{
	if (sha.size != SHA1_HEX_SIZE)
		return 0;
	catalog_key_set(&chunk->key, CATALOG_SCRIPT, sha);
	for (uint32_t i = 1; i <= SHA1_HEX_SIZE; i++)
		chunk->key.bytes[i] = (uint8_t)tolower(chunk->key.bytes[i]);
	chunk->sha = (struct command_argument){chunk->key.bytes + 1, SHA1_HEX_SIZE};
	return catalog_find(c, &chunk->key);
}

static bool
shebang_read(struct script *s, struct chunk *chunk)
{
	char word[SCRIPT_WORD_SIZE];
	struct script_shebang line = script_shebang_begin(chunk->source);
	if (memchr(chunk->source.bytes, '\n', chunk->source.size) == NULL)
		return script_fail(s, "Invalid script shebang");
	if (line.end == NULL || !script_shebang_word(&line, word))
		return script_fail(s, "Invalid engine in script shebang");
	if (strcmp(word, "#!lua") != 0)
		return script_fail(s, "Unexpected engine in script shebang: %s", word);
	while (script_shebang_word(&line, word)) {
		if (strncmp(word, "flags=", 6) != 0)
			return script_fail(s, "Unknown lua shebang option: %s", word);
		for (char *rest = word[6] == '\0' ? NULL : word + 6; rest != NULL;) {
			const char *name = strsep(&rest, ",");
			uint8_t flag = script_flag_find(name, strlen(name));
			if (flag == 0)
				return script_fail(
				    s, "Unexpected flag in script shebang: %s", name);
			chunk->flags |= flag;
		}
	}
	return true;
}

static bool
chunk_prepare(struct script *s, struct chunk *chunk)
{
	chunk->flags = 0;
	return (!script_has_shebang(chunk->source) || shebang_read(s, chunk)) &&
	       script_prepare(s, SCRIPT_CHUNK, chunk->source, chunk->sha);
}

static void
eval(struct script *s)
{
	static const char missing[] = "-NOSCRIPT No matching script. Please use EVAL.\r\n";
	struct store_call *c = s->c;
	struct chunk chunk;
	uint32_t keys_count;
	bool by_name = c->id == COMMAND_EVALSHA || c->id == COMMAND_EVALSHA_RO;
	s->read_only = c->id == COMMAND_EVAL_RO || c->id == COMMAND_EVALSHA_RO;
	if (by_name && c->arguments[0].size != SHA1_HEX_SIZE) {
		answer_text(&c->answer, missing);
		return;
	}
	if (!script_keys_count(s, &keys_count))
		return;
	if (by_name) {
		uint32_t record = chunk_find(c, &chunk, c->arguments[0]);
		if (record == 0) {
			answer_text(&c->answer, missing);
			return;
		}
		chunk.source = catalog_read(c, record, s->scratch->source);
	} else {
		chunk_of_source(&chunk, c->arguments[0]);
	}
	if (!chunk_prepare(s, &chunk) ||
	    (script_has_shebang(chunk.source) && !script_flags_apply(s, chunk.flags)))
		return;
	if (!by_name && catalog_find(c, &chunk.key) == 0)
		catalog_offer(c, &chunk.key, chunk.source);
	script_arguments_push(s, keys_count);
	sandbox.sealed = false;
	lua_pushliteral(sandbox.lua, "ARGV");
	lua_insert(sandbox.lua, -2);
	lua_rawset(sandbox.lua, LUA_GLOBALSINDEX);
	lua_pushliteral(sandbox.lua, "KEYS");
	lua_insert(sandbox.lua, -2);
	lua_rawset(sandbox.lua, LUA_GLOBALSINDEX);
	sandbox.sealed = true;
	script_invoke(s, 0, chunk.sha);
}

void
store_eval(struct store_call *c)
{
	script_execute(c, eval);
}

/* ---- SCRIPT ------------------------------------------------------------ */

static void
load(struct script *s)
{
	struct store_call *c = s->c;
	struct chunk chunk;
	struct catalog_key pin;
	chunk_of_source(&chunk, c->arguments[1]);
	catalog_key_set(&pin, CATALOG_PINNED, chunk.sha);
	if (chunk_prepare(s, &chunk) &&
	    (catalog_find(c, &pin) != 0 || catalog_add(c, &pin, (struct command_argument){0})) &&
	    (catalog_find(c, &chunk.key) != 0 || catalog_add(c, &chunk.key, chunk.source)))
		answer_bulk(&c->answer, chunk.sha.bytes, chunk.sha.size);
}

static void
exists(struct script *s)
{
	struct store_words words = store_words_from(s->c, 1);
	struct chunk chunk;
	answer_number(&s->c->answer, '*', words.left);
	while (words.left > 0)
		answer_integer(&s->c->answer, chunk_find(s->c, &chunk, store_word(&words)) != 0);
}

static void
flush(struct script *s)
{
	struct store_call *c = s->c;
	if (c->count > 2 || (c->count == 2 && !store_is(&c->arguments[1], "SYNC") &&
				!store_is(&c->arguments[1], "ASYNC"))) {
		script_fail(s, "SCRIPT FLUSH only support SYNC|ASYNC option");
		return;
	}
	catalog_clear(c, CATALOG_SCRIPT);
	catalog_clear(c, CATALOG_PINNED);
	catalog_clear(c, CATALOG_QUEUED);
	answer_ok(&c->answer);
}

static void
debug(struct script *s)
{
	const struct command_argument *mode = &s->c->arguments[1];
	if (store_is(mode, "NO"))
		answer_ok(&s->c->answer);
	else if (store_is(mode, "YES") || store_is(mode, "SYNC"))
		script_fail(s, "replicated scripts cannot be debugged");
	else
		script_fail(s, "Use SCRIPT DEBUG YES/SYNC/NO");
}

static void
script_body(struct script *s)
{
	static const struct script_subcommand table[] = {
	    {"LOAD", 1, 1, load, " <script>: keeps a script for EVALSHA, and returns its SHA-1."},
	    {"EXISTS", 1, UINT32_MAX, exists, " <sha1> ...: which of these scripts are loaded."},
	    {"FLUSH", 0, UINT32_MAX, flush, " [ASYNC|SYNC]: forgets all scripts."},
	    {"KILL", 0, 0, script_kill, ": fails, because a budget ends every script."},
	    {"DEBUG", 1, 1, debug, " NO: has no effect."},
	    {0},
	};
	script_dispatch(s, table);
}

void
store_script(struct store_call *c)
{
	script_execute(c, script_body);
}

void
store_script_next(struct store_call *c)
{
	struct catalog_key key;
	if (c->arguments[0].size > SHA1_HEX_SIZE) {
		store_syntax_error(c);
		return;
	}
	catalog_key_set(&key, CATALOG_PINNED, c->arguments[0]);
	if (catalog_next(c, &key, 1) == 0) {
		answer_null(&c->answer);
		return;
	}
	key.bytes[0] = CATALOG_SCRIPT;
	uint32_t record = catalog_find(c, &key);
	check(record != 0);
	uint32_t size = kv_record_at(&c->store->kept, record)->value_size;
	c->work -= size / 1024;
	answer_text(&c->answer, "*2\r\n");
	answer_bulk(&c->answer, key.bytes + 1, SHA1_HEX_SIZE);
	answer_value(&c->answer, &c->store->kept, record, 0, size);
}
