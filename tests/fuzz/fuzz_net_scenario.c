/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: network scenarios. A refusal is one printable line that names the line
 * and leaves nothing behind; what is accepted can be carried out, in order, and each line
 * alone means the same by telemetry as in the script.
 */
#include <errno.h>

#include "config/net_scenario.h"
#include "engine/net/link_model.h"
#include "fuzz.h"

enum { PORTS = 9 };

static struct net_names names;
static struct net_scenario script;
static struct link_model model;

static void
refusal_check(const struct config_error *error)
{
	size_t size = strnlen(error->text, sizeof(error->text));
	check(size > 0 && size < sizeof(error->text));
	for (size_t i = 0; i < size; i++)
		check(error->text[i] >= ' ' && error->text[i] <= '~');
	check(error->line > 0);
	check(script.count == 0);
}

static void
carry_out(void)
{
	const struct link_model_config config = {.scenario = &script, .seed = 1};
	check(link_model_open(&model, &config));
	check(link_model_flight_size(&script) > 0 || net_scenario_round_trip_ns(&script) < 2);
	for (uint32_t i = 0; i < script.count; i++) {
		check(i == 0 || script.events[i].at_ns >= script.events[i - 1].at_ns);
		link_model_command(&model, &script.events[i].command, i % PORTS);
		for (uint32_t from = 0; from < PORTS; from++) {
			uint32_t to = (from + 1) % PORTS;
			struct link_fate fate = link_model_send(&model, from, to, 64, 1000 + i);
			check(fate.copies <= LINK_COPIES_MAX);
			for (uint32_t k = 0; k < fate.copies; k++)
				check(fate.due_ns[k] >= 1000 + i &&
				      link_model_receive(&model, to, 64, fate.due_ns[k]) >=
					  fate.due_ns[k]);
		}
	}
	link_model_close(&model);
}

static bool
commands_equal(const struct net_command *a, const struct net_command *b)
{
	return a->verb == b->verb && a->from == b->from && a->to == b->to && a->both == b->both &&
	       memcmp(a->group_of, b->group_of, sizeof(a->group_of)) == 0 && a->ppm == b->ppm &&
	       a->time_ns == b->time_ns && a->jitter_ns == b->jitter_ns && a->amount == b->amount;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct config_error error;
	struct net_command command;
	int status = net_names_parse(&names, "0,1,2,3,c,r0,r1,r2,s0", &error);
	check(status == 0);
	char *text = (char *)fuzz_copy(bytes, size);
	names.knows_leader = true;
	names.inner_count = 1;
	net_scenario_init(&script, &names);
	status = net_scenario_parse(&script, "script", (struct text){text, size}, &error);
	check(status == 0 || status == -EINVAL);
	if (status == 0)
		carry_out();
	else
		refusal_check(&error);
	/* As telemetry would have it: one line, no time. */
	bool one_line = memchr(text, '\n', size) == NULL && memchr(text, '\r', size) == NULL;
	int alone =
	    net_command_parse(&command, &script, "command", (struct text){text, size}, &error);
	if (alone == 0 && one_line && size > 0 && command.verb != NET_RESTART) {
		check(status == 0 && script.count == 1);
		check(commands_equal(&command, &script.events[0].command));
	}
	free(text);
	return 0;
}
