/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command_stream VERSION COUNT [DIGEST]: runs random commands, most of them on numbers, and prints
 * a digest of all replies, the work and the final state. Fails if that is not DIGEST.
 */
#include "tests/engine/store/store_rig.h"

enum { TEXT_SIZE = 4096 };

/* `#` is a digit, `@` a numeral, and `$` a function of Lua's math library. */
static const char *const forms[] = {"SET k# @", "INCRBYFLOAT k# @", "INCRBY k# @",
    "HINCRBYFLOAT h# # @", "HGETALL h#", "HRANDFIELD h# #", "ZADD z# @ ##", "ZINCRBY z# @ ##",
    "ZRANGEBYSCORE z# (@ @ WITHSCORES LIMIT 0 #", "ZPOPMIN z# #",
    "ZUNIONSTORE z# 2 z# s# WEIGHTS @ @", "ZINTER 2 z# z# WEIGHTS @ @ AGGREGATE MIN WITHSCORES",
    "RPUSH l# @", "SORT l#", "SORT l# ALPHA", "BLPOP l# @", "SADD s# @", "SPOP s#",
    "PFADD p# ### ###", "PFCOUNT p# p#", "BITFIELD k# INCRBY i1# # ###", "LCS k# k#",
    "XADD x# MAXLEN # * f @", "XGROUP CREATE x# g 0",
    "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS x# >", "XINFO GROUPS x#", "PEXPIRE k# ##",
    "DEL z# l# h#", "KEYS [a-k]#", "RANDOMKEY", "EVAL return(struct.pack('d',@)) 0",
    "EVAL return(tostring(tonumber('@',#))) 0", "EVAL return{tonumber('@',2),tonumber('@',16)} 0",
    "EVAL return(struct.pack('d',math.$('@','@'))) 0",
    "EVAL return(struct.pack('d',math.$(0.###,#.#))) 0",
    "EVAL return(cmsgpack.pack('@'^'@','@'%'@','@'/'@')) 0",
    "EVAL return(('%.##f|%#e|%.#g|%d|%x|%q'):format('@','@','@','@','@','\\2##')) 0",
    "EVAL return(cjson.encode(cjson.decode('{\"#\":@,\"#\":[@]}'))) 0",
    "EVAL return{bit.tohex('@'),bit.lshift('@',##),'@'+0} 0",
    "EVAL return{('\\1##\\2##'):upper(),'\\1##'<'\\1##',('\\1##'):find('[%a%p]')} 0",
    "EVAL return{tostring({}),tostring(next{[{}]=1,[{}]=2,[@]=3})} 0",
    "EVAL redis.setresp(3)return(redis.call('zincrby','z#','@'+0,#)) 0"};

static const char *const numerals[] = {"#", "-##", "#.###", "-0.#################", "#.#e##",
    "#.################e-3##", "#.################e-308", "#e-32#", "#e30#", "#.#e-49##",
    "0x#.##p#", "0x1.#############8p-102#", "0x1.#############p-102#", "0x#f", "0b101", "0x", "#x#",
    "####################", "-0", "inf", "-inf", "-nan", "nan(#)", "#,#"};

static const char *const functions[] = {"acos", "asin", "atan", "atan2", "ceil", "cos", "cosh",
    "deg", "exp", "floor", "fmod", "frexp", "ldexp", "log", "log10", "max", "min", "modf", "pow",
    "rad", "random", "sin", "sinh", "sqrt", "tan", "tanh"};

static uint64_t seed = 1;
static uint64_t digest = 1;

#define PICK(list) (list)[toy_below(&seed, sizeof(list) / sizeof((list)[0]))]

static void
command_make(char text[TEXT_SIZE])
{
	char *end = text;
	for (const char *at = PICK(forms); *at != '\0'; at++) {
		if (*at == '@' || *at == '$')
			end = stpcpy(end, *at == '@' ? PICK(numerals) : PICK(functions));
		else
			*end++ = *at;
	}
	*end = '\0';
	for (char *at = text; (at = strchr(at, '#')) != NULL;)
		*at = (char)('0' + toy_below(&seed, 10));
}

static void
digest_add(const uint8_t *bytes, uint64_t size)
{
	for (uint64_t i = 0; i < size; i++)
		digest = (digest ^ bytes[i]) * 0x100000001b3;
}

int
main(int argc, char **argv)
{
	static struct store_rig rig;
	check(argc >= 3);
	bool traces = getenv("OSKR_TRACE") != NULL; /* to find the first difference */
	uint64_t count = strtoull(argv[2], NULL, 10);
	rig_open(&rig, 4 << 20);
	for (uint64_t i = 1; i <= count; i++) {
		char text[TEXT_SIZE];
		command_make(text);
		rig_time(&rig, i);
		commands_version_set(rig.op, (uint8_t)strtoul(argv[1], NULL, 10));
		rig_add_text(&rig, text);
		check(rig_run(&rig, 0) == KV_OK);
		digest_add(rig.answer.data, rig.answer.data_size);
		digest += rig.state.statistics.work;
		if (traces)
			printf("%016lx %s\n", digest, text);
	}
	digest_add(rig.state.base, rig.state.size);
	rig_close(&rig);
	printf("%016lx\n", digest);
	return argc > 3 && digest != strtoull(argv[3], NULL, 16);
}
