/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The store beside a redis-server: both are given one seeded stream of commands, and must
 * answer the same bytes. Skipped where redis-server is not installed.
 *
 * OSKR_SEED and OSKR_COMMANDS choose another stream.
 */
#include <sys/time.h>

#include "tests/engine/store/redis_rig.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

enum { SKIPPED = 77, COMMANDS = 60000, WORDS_MAX = 12, KEYS = 12 };

/* What a letter of a shape stands for, and the commands by their shapes. */
static const char *const shapes[] = {
    "GET k",
    "GET k",
    "SET k v",
    "SET k v",
    "SET k v o o",
    "SET k v o t",
    "SET k v o t o",
    "SET k v o",
    "SETNX k v",
    "SETEX k t v",
    "PSETEX k t v",
    "GETSET k v",
    "GETDEL k",
    "GETEX k",
    "GETEX k o t",
    "GETEX k o",
    "MGET k k k",
    "MSET k v k v k v",
    "MSET k v k",
    "MSETNX k v k v",
    "SETBIT k n q",
    "GETBIT k i",
    "BITCOUNT k",
    "BITCOUNT k i i",
    "BITCOUNT k i i BIT",
    "BITCOUNT k i i e",
    "BITPOS k q",
    "BITPOS k q i",
    "BITPOS k q i i",
    "BITPOS k q i i BIT",
    "BITOP AND k k k",
    "BITOP OR k k k k",
    "BITOP XOR k k k",
    "BITOP NOT k k",
    "BITOP e k k",
    "BITFIELD k GET i5 n SET u7 n i",
    "BITFIELD k INCRBY i64 #1 i GET u63 n",
    "BITFIELD k OVERFLOW SAT INCRBY i4 n i SET u3 n n",
    "BITFIELD k OVERFLOW FAIL INCRBY u8 #2 q SET i6 n q",
    "BITFIELD k GET u64 n",
    "BITFIELD_RO k GET i9 n",
    "BITFIELD_RO k SET i9 n n",
    "SET one v",
    "APPEND two d",
    "APPEND one f",
    "SET two f",
    "LCS one two",
    "LCS one two LEN",
    "LCS one two IDX MINMATCHLEN q WITHMATCHLEN",
    "SORT l",
    "SORT l ALPHA DESC",
    "SORT s ALPHA LIMIT q q",
    "SORT z BY nosort DESC LIMIT q q",
    "SORT out BY nosort GET # GET k* GET h*->1",
    "MSET w1 q w2 d w3 q",
    "SORT_RO s BY w* GET k*",
    "SORT l ALPHA GET key:* STORE out",
    "LRANGE out 0 -1",
    "SORT z BY h*->2 STORE l",
    "PFADD p1 m v",
    "PFADD p2 f d m",
    "PFCOUNT p1",
    "PFCOUNT p1 p2 p3",
    "PFMERGE p3 p1 p2",
    "PFCOUNT k",
    "APPEND k v",
    "STRLEN k",
    "GETRANGE k i i",
    "SUBSTR k i i",
    "SETRANGE k n v",
    "INCR k",
    "DECR k",
    "INCRBY k i",
    "DECRBY k i",
    "INCRBYFLOAT k f",
    "DEL k k",
    "UNLINK k",
    "EXISTS k k k",
    "TOUCH k k",
    "TYPE k",
    "RENAME k k",
    "RENAMENX k k",
    "COPY k k",
    "COPY k k r",
    "DBSIZE",
    "EXPIRE k t",
    "EXPIRE k t c",
    "PEXPIRE k t c c",
    "EXPIREAT k a",
    "PEXPIREAT k a c",
    "EXPIREAT k a c",
    "TTL k",
    "PTTL k",
    "EXPIRETIME k",
    "PEXPIRETIME k",
    "PERSIST k",
    "KEYS p",
    "SCAN 0 MATCH p COUNT 1000",
    "FLUSHALL",
    "HSET h m v",
    "HSET h m v m v",
    "HSET h m v m v m v m v",
    "HSET h m",
    "HMSET h m v m v",
    "HSETNX h m v",
    "HGET h m",
    "HMGET h m m m",
    "HGETALL h",
    "HKEYS h",
    "HVALS h",
    "HLEN h",
    "HSTRLEN h m",
    "HEXISTS h m",
    "HDEL h m",
    "HDEL h m m m",
    "HINCRBY h m i",
    "HINCRBYFLOAT h m f",
    "HSCAN h 0 COUNT 1000",
    "HSCAN h 0 MATCH p COUNT 1000",
    "HRANDFIELD h 100",
    "HRANDFIELD h 100 WITHVALUES",
    "HRANDFIELD h 0",
    "HRANDFIELD h xx",
    "HRANDFIELD h 3 WITHSCORES",
    "HRANDFIELD h -9223372036854775808",
    "HRANDFIELD h 9223372036854775807 WITHVALUES",
    "LPUSH l v",
    "RPUSH l v v v",
    "LPUSH l v v",
    "LPUSHX l v",
    "RPUSHX l v",
    "LPOP l",
    "RPOP l",
    "LPOP l i",
    "RPOP l i",
    "LMPOP 2 l l e",
    "LMPOP 1 l LEFT COUNT i",
    "LMPOP i l e COUNT 2",
    "LLEN l",
    "LINDEX l i",
    "LSET l q v",
    "LRANGE l i i",
    "LRANGE l 0 -1",
    "LTRIM l i i",
    "RPOPLPUSH l l",
    "LMOVE l l e e",
    "LPOS l v",
    "LPOS l v RANK q",
    "LPOS l v RANK -2 COUNT i MAXLEN i",
    "LPOS l v COUNT 0",
    "LPOS l v COUNT",
    "LINSERT l b v v",
    "LINSERT l b v v",
    "LREM l q v",
    "LREM l q v",
    "COPY l l r",
    "RENAME l l",
    "DEL l",
    "SADD s m",
    "SADD s m m m",
    "SADD s m m m m m",
    "SREM s m m",
    "SCARD s",
    "SISMEMBER s m",
    "SMISMEMBER s m m",
    "SMEMBERS s",
    "SMOVE s s m",
    "SPOP s 100",
    "SPOP s i 1",
    "SPOP s 0",
    "SRANDMEMBER s 100",
    "SRANDMEMBER s 0",
    "SRANDMEMBER s xx",
    "SSCAN s 0 COUNT 1000",
    "SSCAN s 0 MATCH p COUNT 1000",
    "SINTER s s",
    "SINTER s s s",
    "SUNION s s",
    "SUNION s s s",
    "SDIFF s s",
    "SDIFF s s s",
    "SINTERSTORE s s s",
    "SINTERSTORE k s s",
    "SUNIONSTORE s s s",
    "SDIFFSTORE s s s",
    "SINTERCARD 2 s s",
    "SINTERCARD i s s",
    "SINTERCARD 2 s s LIMIT i",
    "COPY s s r",
    "RENAME s s",
    "DEL s",
    "ZADD z d m",
    "ZADD z d m",
    "ZADD z d m d m d m",
    "ZADD z d m d m d m d m",
    "ZADD z w d m d m",
    "ZADD z w w d m d m d m",
    "ZADD z w w w d m",
    "ZADD z INCR d m",
    "ZADD z INCR w d m",
    "ZADD z CH d m d",
    "ZADD z CH q aa q aa",
    "ZADD z q aa q bb q aa q aa",
    "ZADD z w CH q aa q bb q aa",
    "ZINCRBY z d m",
    "ZINCRBY z d m",
    "ZREM z m",
    "ZREM z m m m",
    "ZCARD z",
    "ZSCORE z m",
    "ZMSCORE z m m m",
    "ZRANK z m",
    "ZREVRANK z m",
    "ZCOUNT z g g",
    "ZRANGE z i i",
    "ZRANGE z 0 -1 WITHSCORES",
    "ZRANGE z i i REV WITHSCORES",
    "ZRANGE z g g BYSCORE LIMIT n n",
    "ZRANGE z g g BYSCORE REV WITHSCORES",
    "ZRANGE z i i LIMIT 0 1",
    "ZREVRANGE z i i",
    "ZREVRANGE z 0 -1 WITHSCORES",
    "ZRANGEBYSCORE z g g",
    "ZRANGEBYSCORE z g g WITHSCORES LIMIT n n",
    "ZREVRANGEBYSCORE z g g",
    "ZREVRANGEBYSCORE z g g LIMIT n n",
    "ZRANGESTORE z z i i",
    "ZRANGESTORE z z g g BYSCORE LIMIT n n",
    "ZRANGESTORE z z g g BYSCORE REV",
    "ZREMRANGEBYRANK z i i",
    "ZREMRANGEBYSCORE z g g",
    "ZPOPMIN z",
    "ZPOPMAX z",
    "ZPOPMIN z i",
    "ZPOPMAX z 2",
    "ZMPOP 2 z z MIN",
    "ZMPOP 1 z MAX COUNT i",
    "ZSCAN z 0 COUNT 1000",
    "ZRANDMEMBER z 100 WITHSCORES",
    "ZRANDMEMBER z 100",
    "ZADD u 0 m 0 m 0 m",
    "ZADD u 0 m",
    "ZRANGEBYLEX u j j",
    "ZRANGEBYLEX u j j LIMIT n n",
    "ZREVRANGEBYLEX u j j",
    "ZRANGE u j j BYLEX",
    "ZRANGE u j j BYLEX REV LIMIT n n",
    "ZRANGE u j j BYLEX WITHSCORES",
    "ZLEXCOUNT u j j",
    "ZREMRANGEBYLEX u j j",
    "ZUNION 2 z z WITHSCORES",
    "ZUNION 2 z s",
    "ZUNION 3 z z z WEIGHTS q q q",
    "ZINTER 2 z z WITHSCORES AGGREGATE MIN",
    "ZINTER i z z WITHSCORES",
    "ZDIFF 2 z z WITHSCORES",
    "ZDIFF 2 s z",
    "ZUNIONSTORE z 2 z z AGGREGATE MAX",
    "ZUNIONSTORE z 2 z s WEIGHTS 2 q",
    "ZUNIONSTORE z i z z",
    "ZINTERSTORE z 2 z z WEIGHTS 1 2 AGGREGATE y",
    "ZINTERSTORE z 2 z s",
    "ZDIFFSTORE z 2 z z",
    "ZINTERCARD 2 z z",
    "ZINTERCARD 2 z s LIMIT n",
    "COPY z z r",
    "RENAME z z",
    "DEL z",
    "SCAN 0 COUNT 1000 TYPE y",
    "COPY h h",
    "COPY h h r",
    "RENAME h h",
    "RENAMENX h h",
    "DEL h",
    "EXPIRE h t",
    "TTL h",
    "TYPE h",
};

/* On collections of thousands, of one key each. */
static const char *const shapes_large[] = {
    "ZADD large S N S N S N S N",
    "ZADD large S N S N S N S N",
    "ZADD large S N S N S N S N",
    "ZADD large GT CH S N S N",
    "ZINCRBY large S N",
    "ZREM large N N N",
    "ZRANK large N",
    "ZREVRANK large N",
    "ZCOUNT large S S",
    "ZRANGE large I I",
    "ZRANGE large I I REV WITHSCORES",
    "ZRANGEBYSCORE large S S LIMIT 20 30",
    "ZREVRANGEBYSCORE large S S WITHSCORES LIMIT 3 70",
    "ZPOPMIN large 3",
    "ZPOPMAX large 2",
    "ZREMRANGEBYSCORE large 100 110",
    "ZREMRANGEBYRANK large 500 520",
    "ZUNIONSTORE sum 2 large other",
    "ZINTER 2 sum large WITHSCORES",
    "ZADD names 0 N 0 N 0 N",
    "ZADD names 0 N 0 N 0 N",
    "ZRANGEBYLEX names B B LIMIT 5 50",
    "ZREVRANGEBYLEX names B B LIMIT 5 50",
    "ZLEXCOUNT names B B",
    "ZREM names N",
    "RPUSH list N N N",
    "LPUSH list N N N",
    "LINSERT list BEFORE N N",
    "LINSERT list AFTER N N",
    "LREM list 1 N",
    "LREM list -1 N",
    "LREM list 0 N",
    "LINDEX list I",
    "LSET list I N",
    "LRANGE list I I",
    "LPOS list N RANK -1",
    "LPOP list 2",
    "SADD set N N N",
    "SADD other N N N",
    "SADD set N N N",
    "SREM set N",
    "SINTERCARD 2 set other",
    "SDIFFSTORE result set other",
    "SUNIONSTORE result set other",
    "SINTER result set",
    "HSET hash N S N S N S",
    "HGET hash N",
    "HDEL hash N",
    "HGETALL hash",
};

/* In several databases; the test itself keeps the selected one, as a front end does. */
static const char *const shapes_databases[] = {"SELECT 00", "SELECT 01", "SELECT 15", "SET k v",
    "SET k v", "SETEX k t v", "MSET k v k v k v", "HSET h m v", "ZADD z d m", "RPUSH l v", "GET k",
    "MGET k k k k", "TTL k", "TTL h", "EXPIRE h t", "HGETALL h", "ZRANGE z 0 -1", "LRANGE l 0 -1",
    "DEL k", "RENAME k k", "MOVE k x", "MOVE k x", "MOVE h x", "MOVE z x", "COPY k k DB x",
    "COPY h h DB x r", "COPY z z DB x", "COPY l l DB x DB x", "SWAPDB x x", "KEYS p", "KEYS *",
    "SCAN 0 COUNT 1000", "DBSIZE", "FLUSHDB", "FLUSHALL"};

struct asked {
	char name[24];
	struct command_argument words[WORDS_MAX];
	char bytes[WORDS_MAX][400];
	uint32_t count;
};

static uint64_t seed;
static uint64_t now_ms;
static uint32_t db;
static bool lengthens;

/*
 * What other letters of a shape stand for: one of these. Redis 7 and 8 differ in scores from 1e17
 * on, whose digits they write otherwise, and in places and counts of LSET and LREM beyond int.
 */
static const char *const words_of['z' + 1][24] = {
    ['a'] = {"33177117420", "33177117420000", "33177117421", "1000", "0", "-5", "x",
	"9223372036854775807", "33177117419999"},
    ['b'] = {"BEFORE", "AFTER", "before", "after", "UPON"},
    ['c'] = {"NX", "XX", "GT", "LT", "lt", "EQ"},
    ['d'] = {"0", "1", "2", "3", "-1", "1.5", "-2.25", "1e3", "inf", "-inf", "nan", "x", "", "0x10",
	" 1", "+5", "1e400", "4503599627370497.5", "1e16"},
    ['e'] = {"LEFT", "RIGHT", "left", "UP"},
    ['f'] = {"0.1", "-0.1", "3", "1e3", "5.0", "1e-5", "x", "", "inf", "nan", "0.30000000000000004",
	"123456789.125", "-1e2", " 1", "1e4932", "0x1p3"},
    ['g'] = {"-inf", "+inf", "inf", "0", "1", "(1", "2", "(2", "3", "-1", "(-1", "1.5", "x", "(x",
	"nan", "(", "1e3", "", "-inf", "+inf"},
    ['j'] = {"-", "+", "[", "(", "[1", "(1", "[5", "(name:5", "[name:", "x", "[9", "(k", "+x", "-",
	"+", "[name:1", "(name:11", "(name:3", ""},
    ['i'] = {"0", "1", "2", "-1", "-2", "-5", "7", "100", "-100", "9223372036854775807",
	"-9223372036854775808", "x", "", "1.5", "-9", "3"},
    ['n'] = {"0", "1", "5", "40", "-1", "x", "5000", "2"},
    ['o'] = {"NX", "XX", "GET", "get", "KEEPTTL", "PERSIST", "EX", "PX", "EXAT", "PXAT", "ex",
	"LATER"},
    ['p'] = {"*", "k*", "key:*", "k?", "k[0-5]", "k[^0-5]", "*1*", "*1", "key:[13]*", "nothing",
	"k\\1", "k[5-0]", "k[1", "k**1", "[k]*[1-", "*y*:*1"},
    ['q'] = {"0", "1", "2", "-1", "-2", "x", "3"},
    ['r'] = {"REPLACE", "replace", "DB", "OR"},
    ['t'] = {"100000", "2000000", "70000", "0", "-1", "x", "9223372036854775807",
	"9223372036854775", "300000", "100000000"},
    ['v'] = {"", "0", "1", "-17", "9223372036854775807", "-9223372036854775808", "1.5", "3.0e3",
	" 1", "1 ", "01", "+1", "abc", "-0", "a longer value, of some words", "nan", "inf", "-",
	"0x10", "1e400", "9223372036854775808"},
    ['w'] = {"NX", "XX", "GT", "LT", "CH", "INCR", "nx", "ch"},
    ['x'] = {"0", "1", "15", "0", "1", "15", "0", "1", "15", "16", "-1", "x", "", "01",
	"3000000000"},
    ['y'] = {"hash", "string", "list", "SET", "zset"},
};

static uint32_t
words_count(const char *const *words)
{
	uint32_t count = 0;
	while (count < 24 && words[count] != NULL)
		count++;
	return count;
}

/* Capital letters: names, scores and places of large collections. */
static int
word_make_large(char letter, char *at, size_t capacity)
{
	enum { NAMES = 4000, SCORES = 1000 };
	switch (letter) {
	case 'N':
		return snprintf(at, capacity, "%u", toy_below(&seed, NAMES));
	case 'S':
		return snprintf(at, capacity, "%u%s", toy_below(&seed, SCORES),
		    toy_below(&seed, 4) == 0 ? ".5" : "");
	case 'I':
		return snprintf(at, capacity, "%d", (int)toy_below(&seed, NAMES) - NAMES / 2);
	default:
		check(letter == 'B');
		return snprintf(at, capacity, "%s%u", toy_below(&seed, 2) == 0 ? "[" : "(",
		    toy_below(&seed, NAMES));
	}
}

/* Writes the word that a letter stands for; returns its size. */
static int
word_make(char letter, char *at, size_t capacity)
{
	static const char collections[] = "hlsz";
	if (strchr("NSIB", letter) != NULL)
		return word_make_large(letter, at, capacity);
	/* A key of another type, now and then. */
	if (strchr(collections, letter) != NULL && toy_below(&seed, 30) == 0)
		letter = 'k';
	else if (letter == 'k' && toy_below(&seed, 40) == 0)
		letter = collections[toy_below(&seed, sizeof(collections) - 1)];
	if (letter == 'u' || strchr(collections, letter) != NULL)
		return snprintf(at, capacity, "%c%u", letter, toy_below(&seed, 3));
	if (letter == 'k')
		return snprintf(at, capacity, "%s%u",
		    toy_below(&seed, 2) == 0 ? "k" : "key:", toy_below(&seed, KEYS));
	if (letter == 'm')
		return snprintf(at, capacity, "%s%u",
		    toy_below(&seed, 2) == 0 ? "" : "name:", toy_below(&seed, 12));
	if (letter == 'v' && toy_below(&seed, 8) == 0)
		return snprintf(at, capacity, "%0*d", (int)toy_below(&seed, 300), 7);
	uint32_t count = letter < 'a' || letter > 'z' ? 0 : words_count(words_of[(int)letter]);
	if (count == 0)
		return snprintf(at, capacity, "%c", letter);
	return snprintf(at, capacity, "%s", words_of[(int)letter][toy_below(&seed, count)]);
}

/* Puts a run of letters before a name; its length depends on the name's last character. */
static struct command_argument
word_lengthen(char letter, struct command_argument word, uint32_t index)
{
	static const uint32_t runs[10] = {
	    0, 1100, 2003, 2007, 2007, 2018, 6100, 6100, 20000, 65500};
	static uint8_t bytes[WORDS_MAX][COMMAND_KEY_SIZE_MAX];
	uint32_t kept = letter == 'j' ? 1 : 0; /* a bound's bracket */
	if (strchr("khlszumjp", letter) == NULL || word.size <= kept)
		return word;
	uint32_t run = runs[(word.bytes[word.size - 1] + 2u) % 10];
	bytes[index][0] = word.bytes[0];
	memset(bytes[index] + kept, 'x', run);
	memcpy(bytes[index] + kept + run, word.bytes + kept, word.size - kept);
	return (struct command_argument){bytes[index], run + word.size};
}

/* A command of a random shape. */
static void
asked_make(struct asked *a, const char *shape)
{
	*a = (struct asked){0};
	size_t size = strcspn(shape, " ");
	memcpy(a->name, shape, size);
	for (shape += size; *shape != '\0'; shape += size) {
		char *word = a->bytes[a->count];
		shape++;
		size = strcspn(shape, " ");
		int written = (int)size;
		if (size == 1)
			written = word_make(*shape, word, sizeof(a->bytes[0]));
		else
			memcpy(word, shape, size);
		a->words[a->count++] =
		    (struct command_argument){(const uint8_t *)word, (uint32_t)written};
		if (lengthens && size == 1)
			a->words[a->count - 1] =
			    word_lengthen(*shape, a->words[a->count - 1], a->count - 1);
	}
}

static bool
is_any(const char *name, const char *const *names)
{
	while (*names != NULL && strcmp(name, *names) != 0)
		names++;
	return *names != NULL;
}

static int
line_compare(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Keys come in any order. */
static void
lines_sort(char *text)
{
	static char *lines[1 << 15];
	static char sorted[1 << 21];
	uint32_t count = 0;
	size_t size = 0;
	for (char *line = strtok(text, "\r\n"); line != NULL; line = strtok(NULL, "\r\n"))
		lines[count++] = line;
	qsort(lines, count, sizeof(lines[0]), line_compare);
	for (uint32_t i = 0; i < count; i++)
		size += (size_t)snprintf(sorted + size, sizeof(sorted) - size, "%s\n", lines[i]);
	memcpy(text, sorted, size + 1);
}

static bool
answers_agree(const struct asked *a, char *ours, char *theirs)
{
	static const char *const unordered[] = {"KEYS", "SCAN", "HGETALL", "HKEYS", "HVALS",
	    "HSCAN", "HRANDFIELD", "SMEMBERS", "SPOP", "SRANDMEMBER", "SSCAN", "ZSCAN",
	    "ZRANDMEMBER", "SINTER", "SUNION", "SDIFF", NULL};
	static const char *const timed[] = {"TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", NULL};
	if (strcmp(ours, theirs) == 0)
		return true;
	if (is_any(a->name, timed) && ours[0] == ':' && theirs[0] == ':') {
		long long difference = atoll(ours + 1) - atoll(theirs + 1);
		long long most = a->name[0] == 'P' ? 3000 : 3;
		return difference <= most && difference >= -most && atoll(ours + 1) >= 0;
	}
	if (!is_any(a->name, unordered))
		return false;
	lines_sort(ours);
	lines_sort(theirs);
	return strcmp(ours, theirs) == 0;
}

static void
asked_print(const struct asked *a)
{
	printf("%s", a->name);
	for (uint32_t i = 0; i < a->count; i++)
		printf(" \"%.*s\"", (int)a->words[i].size, (const char *)a->words[i].bytes);
	printf("\n");
}

static uint64_t
number_of(const char *variable, uint64_t otherwise)
{
	const char *text = getenv(variable);
	return text == NULL ? otherwise : strtoull(text, NULL, 10);
}

/* What has expired counts until somebody looks. */
static void
expired_forget(struct store_rig *store, struct redis_rig *redis)
{
	static const char *const names[] = {"k", "key:", "h", "l", "s", "z", "u"};
	(void)rig_ask(store, "DEL -");
	for (uint32_t i = 0; i < 7 * KEYS; i++) {
		char name[24];
		int size = snprintf(name, sizeof(name), "%s%u", names[i % 7], i / 7);
		struct command_argument key = {(const uint8_t *)name, (uint32_t)size};
		key = lengthens ? word_lengthen('k', key, WORDS_MAX - 1) : key;
		(void)redis_ask(redis, "EXISTS", &key, 1);
	}
}

/* Asks both; false, with both answers printed, where they differ. */
static bool
both_agree(struct store_rig *store, struct redis_rig *redis, const char *shape)
{
	struct asked a;
	struct timeval now;
	asked_make(&a, shape);
	check(gettimeofday(&now, NULL) == 0);
	now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_usec / 1000;
	rig_time(store, now_ms);
	/* Redis's SORT refuses numbers after an earlier one has overflowed, until it reads a score.
	 */
	if (strncmp(a.name, "SORT", 4) == 0)
		(void)redis_ask(redis, "ZADD",
		    (const struct command_argument[]){{(const uint8_t *)"-", 1},
			{(const uint8_t *)"XX", 2}, {(const uint8_t *)"1.5", 3},
			{(const uint8_t *)"-", 1}},
		    4);
	/* Any key may hold a set, whose own order differs even between two runs of Redis. */
	if (strstr(shape, "BY nosort") != NULL && strstr(shape, "STORE") == NULL &&
	    strncmp((const char *)redis_ask(redis, "TYPE", a.words, 1), "+set", 4) == 0)
		return true;
	if (strcmp(a.name, "DBSIZE") == 0)
		expired_forget(store, redis);
	if (strcmp(a.name, "SELECT") == 0) {
		db = (uint32_t)strtoul(a.bytes[0], NULL, 10);
		a.words[0].size = (uint32_t)snprintf(a.bytes[0], sizeof(a.bytes[0]), "%u", db);
		return redis_ask(redis, a.name, a.words, 1)[0] == '+';
	}
	rig_add(store, command_in(command_find(a.name, (uint32_t)strlen(a.name)), db), a.words,
	    a.count);
	CU_ASSERT_EQUAL(rig_run(store, 0), KV_OK);
	(void)redis_ask(redis, a.name, a.words, a.count);
	if (answers_agree(&a, (char *)store->reply + KV_REPLY_HEADER_SIZE, (char *)redis->answer))
		return true;
	asked_print(&a);
	printf("ours: %s\nredis: %s\n", store->reply + KV_REPLY_HEADER_SIZE,
	    (const char *)redis->answer);
	return false;
}

/* Commands of these shapes, until answers differ. */
static void
streams_agree(const char *const *of, size_t of_count, uint64_t count)
{
	static struct store_rig store;
	static struct redis_rig redis;
	seed = number_of("OSKR_SEED", 1);
	db = 0;
	rig_open(&store, 16 << 20);
	redis_open(&redis);
	bool agree = true;
	for (uint64_t i = 0; i < count && agree; i++) {
		const char *shape = of[toy_below(&seed, (uint32_t)of_count)];
		if (strncmp(shape, "FLUSH", 5) == 0 && toy_below(&seed, 20) != 0)
			continue;
		agree = both_agree(&store, &redis, shape);
		if (!agree)
			printf("command %llu\n", (unsigned long long)i);
	}
	CU_ASSERT(agree);
	kv_store_check(rig_store(&store));
	redis_close(&redis);
	rig_close(&store);
}

static void
store_answers_as_redis_does(void)
{
	streams_agree(
	    shapes, sizeof(shapes) / sizeof(shapes[0]), number_of("OSKR_COMMANDS", COMMANDS));
}

static void
large_collections_answer_as_redis_does(void)
{
	streams_agree(shapes_large, sizeof(shapes_large) / sizeof(shapes_large[0]),
	    number_of("OSKR_COMMANDS", COMMANDS) / 3);
}

static void
databases_answer_as_redis_does(void)
{
	streams_agree(shapes_databases, sizeof(shapes_databases) / sizeof(shapes_databases[0]),
	    number_of("OSKR_COMMANDS", COMMANDS) / 6);
}

static void
long_names_answer_as_redis_does(void)
{
	lengthens = true;
	streams_agree(
	    shapes, sizeof(shapes) / sizeof(shapes[0]), number_of("OSKR_COMMANDS", COMMANDS) / 4);
	streams_agree(shapes_databases, sizeof(shapes_databases) / sizeof(shapes_databases[0]),
	    number_of("OSKR_COMMANDS", COMMANDS) / 30);
	lengthens = false;
}

static const struct unit_story stories[] = {
    {"the store answers as Redis does", store_answers_as_redis_does},
    {"large collections answer as Redis does", large_collections_answer_as_redis_does},
    {"databases answer as Redis does", databases_answer_as_redis_does},
    {"long names answer as Redis does", long_names_answer_as_redis_does},
};

int
main(void)
{
	if (!redis_is_installed()) {
		puts("skipped: redis-server is not installed (deploy/setup.sh installs it)");
		return SKIPPED;
	}
	return unit_run("store_redis", stories, sizeof(stories) / sizeof(stories[0]));
}
