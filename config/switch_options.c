/* SPDX-License-Identifier: Apache-2.0 */
/* See switch_options.h. */
#include "config/switch_options.h"

#include <stdlib.h>

#include "config/option_reader.h"
#include "config/option_rows.h"
#include "engine/base/check.h"

enum {
	SWITCH = 1 << SWITCH_PROGRAM_SWITCH,
	SEQUENCER = 1 << SWITCH_PROGRAM_SEQUENCER,
	BOTH = SWITCH | SEQUENCER,
	OWN = OPTION_COUNT, /* the common table has no such row */
	EXIT_BAD_START = 2,
};

static_assert(offsetof(struct switch_options, common) == 0, "both kinds of rows share one base");
#define OWN_FIELD(name) .offset = (uint32_t)offsetof(struct switch_options, name)
#define OWN_TEXT(name)	.parse = option_parse_text, OWN_FIELD(name)

static const struct option_choice idle_choices[] = {
    {"yield", IDLE_YIELD}, {"sleep", IDLE_SLEEP}, {"poll", IDLE_POLL}, {NULL, 0}};

/* In the order of the help. For a common option, `row` has only what differs: see row_make(). */
static const struct entry {
	int id; /* an enum option_id, or OWN */
	uint32_t programs;
	struct option_row row;
} entries[] = {
    {OWN, SWITCH,
	{.name = "names",
	    .argument = "LIST",
	    .brief = "the ports' names, as r0,r1,r2,r3,client",
	    .help = "the ports' names; must be given",
	    .valid = "letters and digits, as r0,r1,r2,r3,client",
	    OWN_TEXT(names)}},
    {OWN, SWITCH,
	{.name = "folder",
	    .argument = "DIR",
	    .shown = "the ports that DPDK's arguments name, in their order",
	    .brief = "make a memif socket DIR/NAME.sock for each name",
	    .help = "make a memif socket DIR/NAME.sock for each name",
	    .valid = "a folder",
	    OWN_TEXT(folder)}},
    {OPTION_NETWORK, SWITCH,
	{.help = "regions, round trips, bandwidth and timed faults: see "
		 "docs/measuring/network-model.md",
	    .valid = "rack, region, world or a scenario file"}},
    {OWN, SWITCH,
	{.name = "script",
	    .argument = "FILE",
	    .brief = "timed faults, in lines such as: at 2 loss 10%",
	    .help = "commands with times, as below",
	    .valid = "a file",
	    OWN_TEXT(script)}},
    {OWN, SWITCH,
	{.name = "wait",
	    .help = "the script begins at /oskr/switch/start, not at once",
	    .parse = option_parse_flag,
	    OWN_FIELD(script_waits)}},
    {OWN, SWITCH,
	{.name = "sequencers",
	    .argument = "FILE",
	    .brief = "run the sequencers of this cluster file",
	    .help = "run this cluster's sequencers as further ports s0, s1, ...",
	    .valid = "a cluster file",
	    OWN_TEXT(sequencers)}},
    {OPTION_MODE, SWITCH,
	{.initial = "nopaxos",
	    .brief = "the mode of that cluster",
	    .help = "the mode of that cluster",
	    .valid = "a mode with sequencers"}},
    {OPTION_MODE, SEQUENCER, {.letter = 'm', .valid = "a mode with sequencers, as nopaxos"}},
    {OPTION_CLUSTER, SEQUENCER,
	{.letter = 'c', .help = "the cluster file; the keys are beside it", .valid = "a file"}},
    {OPTION_INDEX, SEQUENCER,
	{.letter = 'i',
	    .initial = "0",
	    .help = "which of its 'sequencer' lines this is",
	    .max = LIMIT_SEQUENCERS - 1}},
    {OPTION_SLOTS, BOTH, {.brief = "the same as the replicas' --slots"}},
    {OPTION_STAMP_BATCH, BOTH, {.brief = "the same as the replicas' --stamp-batch"}},
    {OPTION_SEQUENCER_AUTH, BOTH, {.initial = "mac"}},
    {OPTION_LIFE, BOTH, {0}},
    {OPTION_SEED, SWITCH,
	{.help = "seed of random faults: the k-th frame of a link always has one fate"}},
    {OWN, SWITCH,
	{.name = "queue",
	    .argument = "N",
	    .shown = "4096, or what --network needs",
	    .help = "frames that may be on their way to a port, and may wait for it",
	    .parse = option_parse_u32,
	    .min = 1,
	    .max = 1 << 20,
	    OWN_FIELD(queue)}},
    {OWN, SWITCH,
	{.name = "age",
	    .argument = "S",
	    .initial = "300", /* 802.1D, table 7-5 */
	    .help = "seconds after which a MAC address is forgotten",
	    .parse = option_parse_u32,
	    .min = 1,
	    .max = 1000000,
	    OWN_FIELD(age_s)}},
    {OPTION_MTU, SWITCH, {.initial = "1500", .help = "the largest frame's payload"}},
    {OPTION_MTU, SEQUENCER,
	{.shown = "1280; on a DPDK port 1500", .valid = "a whole number, as the replicas have it"}},
    {OPTION_IDLE, SWITCH,
	{.initial = "yield", .help = "what it does without work", .choices = idle_choices}},
    {OPTION_IDLE, SEQUENCER,
	{.help = "on a DPDK port, sleep and yield let it sleep without work; otherwise it polls"}},
    {OPTION_CONTROLLED, SEQUENCER, {0}},
    {OPTION_NETWORK, SEQUENCER,
	{.brief = "with --controlled: the scenario to apply",
	    .help = "with --controlled: the scenario to apply",
	    .valid = "rack, region, world or a scenario file"}},
    {OPTION_QUIET, SWITCH, {.letter = 'q', .help = "print no summary"}},
    {OPTION_VERSION, BOTH, {0}},
    {OPTION_HELP, BOTH, {.letter = 'h'}},
};
enum { ENTRIES_COUNT = sizeof(entries) / sizeof(entries[0]) };
static_assert(OWN + ENTRIES_COUNT <= OPTION_READER_ROWS_MAX, "the reader holds all rows");

static const char switch_ending[] =
    "With --folder, the process NAME takes this argument of DPDK's:\n"
    "--vdev=net_memif0,role=client,id=0,socket=DIR/NAME.sock,socket-abstract=no\n"
    "\n"
    "Commands, in a script's lines behind 'at SECONDS', or by telemetry as\n"
    "/oskr/switch/do,COMMAND:\n"
    "  partition A B | C D   frames pass inside a group only; who is in none\n"
    "                        reaches all\n"
    "  heal                  ends the partition and all cuts\n"
    "  cut A -> B            nothing passes from A to B (A <-> B: in neither\n"
    "                        direction; A -> *: to nobody)\n"
    "  mend A -> B           ends a cut\n"
    "  loss 10%              frames lost by chance, on all links or one (loss 10%\n"
    "                        A -> B)\n"
    "  delay 1ms 200us       1 ms, and up to 200 us more by chance; the order is\n"
    "                        kept\n"
    "  reorder 5% 2ms        of 20 frames one is held back for 2 ms\n"
    "  duplicate 1%          frames that come twice\n"
    "  corrupt 1%            frames of which one bit is inverted\n"
    "  restart s0            a sequencer of the switch forgets all, as if its host\n"
    "                        had started anew\n"
    "  crash A               nothing passes to or from A until 'restart A'\n"
    "  slow A 50ms           all that A sends is late, until 'heal'\n"
    "  jitter 200us, bandwidth 1Gbit [A], queue 4MiB [A]   change the network\n"
    "  clear                 ends all faults\n"
    "Telemetry: /oskr/info, /oskr/stats (counters of each port and link),\n"
    "/oskr/switch/do, /oskr/switch/start (the script, from its beginning).\n"
    "\n"
    "Ends at SIGINT or SIGTERM. Exit status: 0 a clean end; 2 a bad start.\n";

static const struct {
	const char *name;
	const char *usage;
	const char *summary;
	const char *ending;
} programs[] = {
    [SWITCH_PROGRAM_SWITCH] = {"oskr-switch", "--names LIST",
	"Joins the ports of several processes as a switch does, with faults on command.",
	switch_ending},
    [SWITCH_PROGRAM_SEQUENCER] = {"oskr-sequencer", "-m MODE -c FILE [-i N]",
	"Runs one sequencer of a cluster, on UDP sockets or a DPDK port, until it is\n"
	"interrupted.",
	"Give it the same --slots, --stamp-batch, --life and --mtu as the replicas.\n"
	"Exit status: 0 a clean end; 2 a bad start.\n"},
};

/* These two programs also take a text that is empty or begins with a dash. */
static int
parse_any_text(const struct option_row *row, const char *text, struct options *options)
{
	*(const char **)((char *)options + row->offset) = text;
	return 0;
}

static struct option_row
row_make(const struct entry *entry)
{
	const struct option_row *own = &entry->row;
	struct option_row row = entry->id == OWN ? *own : *option_row_at((enum option_id)entry->id);
	row.letter = own->letter;
	row.initial = own->initial != NULL ? own->initial : row.initial;
	row.shown = own->initial != NULL || own->shown != NULL ? own->shown : row.shown;
	row.brief = own->brief != NULL ? own->brief : row.brief;
	row.help = own->help != NULL ? own->help : row.help;
	row.valid = own->valid != NULL ? own->valid : row.valid;
	row.choices = own->choices != NULL ? own->choices : row.choices;
	row.max = own->max != 0 ? own->max : row.max;
	if (row.parse == option_parse_text)
		row.parse = parse_any_text;
	return row;
}

static void
help_print(enum switch_program program, const struct option_row *rows, int count, bool brief)
{
	(void)printf("Usage: %s [EAL arguments --] %s [OPTION...]\n%s\n\n", programs[program].name,
	    programs[program].usage, programs[program].summary);
	for (int i = 0; i < count; i++)
		option_row_print(stdout, &rows[i], brief);
	if (!brief)
		(void)printf("\n%s", programs[program].ending);
}

int
switch_options_parse(struct switch_options *options, enum switch_program program,
    const char *version, int argc, char **argv)
{
	const char *name = programs[program].name;
	struct option_reader reader = {.eal_program = name, .eal_example = programs[program].usage};
	struct option_row rows[ENTRIES_COUNT];
	struct config_error error;
	int count = 0;
	memset(options, 0, sizeof(*options));
	for (int i = 0; i < ENTRIES_COUNT; i++) {
		if ((entries[i].programs >> program & 1) == 0)
			continue;
		struct option_row *row = &rows[count++];
		*row = row_make(&entries[i]);
		reader.rows[entries[i].id == OWN ? OWN + i : entries[i].id] = row;
		if (row->initial != NULL)
			check(row->parse(row, row->initial, &options->common) == 0);
	}
	options->common.life = 0;
	option_reader_begin(&reader, argc, argv);
	int action = option_reader_store(&reader, &options->common, &error);
	if (action == OPTIONS_RUN)
		return SWITCH_OPTIONS_GO_ON;
	if (action < 0) {
		(void)fprintf(stderr, "%s: %s; try --help\n", name, error.text);
		return EXIT_BAD_START;
	}
	if (action == OPTIONS_VERSION)
		(void)printf("%s %s\n", name, version);
	else
		help_print(program, rows, count, action == OPTIONS_BRIEF);
	return EXIT_SUCCESS;
}
