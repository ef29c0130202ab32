/* SPDX-License-Identifier: Apache-2.0 */
/* See modes_json.h. Written without jansson, which the simulator does not link. */
#include "config/modes_json.h"

#include "engine/base/check.h"

struct bit_name {
	uint32_t bit;
	const char *name; /* NULL ends a list */
};

static const char *const fault_models[] = {
    [TOLERATES_NOTHING] = "none",
    [TOLERATES_CRASHES] = "crash",
    [TOLERATES_BYZANTINE] = "byzantine",
};

static const char *const quorums[] = {
    [QUORUM_OF_ONE] = "one",
    [QUORUM_OF_WEAK] = "weak",
    [QUORUM_OF_MAJORITY] = "majority",
    [QUORUM_OF_BYZANTINE] = "byzantine",
    [QUORUM_OF_SUPER] = "super",
    [QUORUM_OF_ALL] = "all",
    [QUORUM_OF_CORRECT] = "correct",
    [QUORUM_OF_STRONG] = "strong",
};

static const struct bit_name flags[] = {
    {PROTOCOL_DURABLE, "durable"},
    {PROTOCOL_SINGLE, "single"},
    {PROTOCOL_SPECULATIVE, "speculative"},
    {PROTOCOL_SEQUENCED, "sequenced"},
    {PROTOCOL_SEQUENCER_KEYED, "sequencer_keyed"},
    {PROTOCOL_STAMPS_BATCHES, "stamps_batches"},
    {PROTOCOL_TRUSTED, "trusted_counter"},
    {PROTOCOL_REQUESTS_SIGNED, "requests_signed"},
    {PROTOCOL_VOTES_SIGNED, "votes_signed"},
    {PROTOCOL_REPLIES_SIGNED, "replies_signed"},
    {PROTOCOL_READS_DEFAULT, "reads_default"},
    {PROTOCOL_BOUNDS_INTERVAL, "bounds_interval"},
    {PROTOCOL_LANES, "lanes"},
    {PROTOCOL_DAG, "dag"},
    {PROTOCOL_OUTLINES, "outlines"},
    {PROTOCOL_OUTLINES_STORED, "outlines_stored"},
    {0},
};

static const struct bit_name options[] = {
    {ACCEPTS_INSTANCES, "--instances"},
    {ACCEPTS_PILLARS, "--pillars"},
    {ACCEPTS_READ_ONLY, "--read-only"},
    {ACCEPTS_TENTATIVE, "--tentative"},
    {ACCEPTS_WATCH_PRIMARY, "--watch-primary"},
    {ACCEPTS_STABLE_LEADER, "--stable-leader"},
    {ACCEPTS_WAIT_ALL, "--wait-all"},
    {ACCEPTS_ROUTING, "--routing"},
    {ACCEPTS_BENCHMARK_INSTANCES, "--instances (benchmarks)"},
    {0},
};

static void
print_string(FILE *file, const char *text)
{
	(void)fputc('"', file);
	for (; *text != '\0'; text++) {
		unsigned char c = (unsigned char)*text;
		if (c < ' ' || c == '"' || c == '\\')
			(void)fprintf(file, "\\u%04x", c);
		else
			(void)fputc(c, file);
	}
	(void)fputc('"', file);
}

static void
print_text(FILE *file, const char *key, const char *text)
{
	(void)fprintf(file, ",\n  \"%s\": ", key);
	if (text != NULL)
		print_string(file, text);
	else
		(void)fputs("null", file);
}

static void
print_bits(FILE *file, const char *key, uint32_t bits, const struct bit_name *names)
{
	(void)fprintf(file, ",\n  \"%s\": [", key);
	for (; names->name != NULL; names++) {
		if ((bits & names->bit) == 0)
			continue;
		bits &= ~names->bit;
		(void)fprintf(file, "\"%s\"%s", names->name, bits != 0 ? ", " : "");
	}
	check(bits == 0); /* a new flag needs a name above */
	(void)fputc(']', file);
}

static void
print_messages(FILE *file, const struct protocol *p)
{
	const char *separator = "";
	(void)fputs(",\n  \"messages\": {", file);
	uint8_t end = p->traits.lanes_type != 0 ? UINT8_MAX : p->traits.types_end;
	for (uint8_t type = MESSAGE_PROTOCOL; type < end; type++) {
		const char *name = protocol_type_name(p, type);
		if (name == NULL)
			continue;
		(void)fprintf(file, "%s\"%u\": ", separator, type);
		print_string(file, name);
		separator = ", ";
	}
	(void)fputc('}', file);
}

static void
print_settings(FILE *file, const struct protocol *p)
{
	const char *separator = "";
	(void)fputs(",\n  \"settings\": {", file);
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const struct protocol_setting *s = &p->settings[i];
		if (s->name == NULL)
			continue;
		(void)fprintf(file,
		    "%s\"%s\": {\"min\": %u, \"max\": %u, \"default\": %u, \"help\": ", separator,
		    s->name, s->min, s->max, s->initial);
		print_string(file, s->help);
		(void)fputc('}', file);
		separator = ", ";
	}
	(void)fputc('}', file);
}

void
modes_json_print(FILE *file, const struct protocol *(*at)(uint32_t index))
{
	(void)fputc('[', file);
	for (uint32_t i = 0; at(i) != NULL; i++) {
		const struct protocol *p = at(i);
		(void)fprintf(file, "%s\n {\n  \"number\": %u", i > 0 ? "," : "", i);
		print_text(file, "name", p->name);
		print_text(file, "alias", p->alias);
		print_text(file, "title", p->title);
		print_text(file, "description", p->description);
		print_text(file, "page", p->page);
		print_text(file, "fault_model", fault_models[p->fault_model]);
		(void)fprintf(file, ",\n  \"replicas_per_fault\": %u,\n  \"replicas_base\": %u",
		    p->replicas_per_fault, p->replicas_base);
		print_text(file, "quorum", quorums[p->quorum]);
		print_text(file, "reply_quorum", quorums[p->reply_quorum]);
		(void)fprintf(file, ",\n  \"message_delays\": %u,\n  \"message_delays_paper\": %u",
		    p->message_delays, p->message_delays_paper);
		print_text(file, "departure", p->departure);
		print_bits(file, "flags", p->flags, flags);
		print_bits(file, "options", p->accepts, options);
		(void)fprintf(file, ",\n  \"rotates\": %s", p->traits.rotates ? "true" : "false");
		print_settings(file, p);
		print_messages(file, p);
		(void)fputs("\n }", file);
	}
	(void)fputs("\n]\n", file);
}
