/* SPDX-License-Identifier: Apache-2.0 */
/* See command.h. */
#include "lcore/store/command/command.h"

#include <stdarg.h>
#include <string.h>

int
command_fail(const char *format, ...)
{
	struct config_error printable;
	char text[sizeof(printable.text)];
	va_list arguments;
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	config_error_set(&printable, 0, "%s", text);
	(void)fflush(stdout);
	(void)fprintf(stderr, "oskr: %s\n", printable.text);
	return PROGRAM_BAD_START;
}

struct writer {
	struct command_node *node;
	int argc;
	uint32_t names_count;
};

/* Neither getopt nor EAL writes to the strings. */
static void
word_add(struct writer *w, const char *word)
{
	check((size_t)w->argc + 1 < RTE_DIM(w->node->argv));
	w->node->argv[w->argc++] = (char *)word;
	w->node->argv[w->argc] = NULL;
}

static void
options_add(struct writer *w, const struct option_list *list)
{
	for (uint32_t i = 0; i < list->count; i++) {
		const struct option_word *word = &list->words[i];
		if (!option_word_is_for(word, w->node->program))
			continue;
		char *name = w->node->names[w->names_count++];
		(void)snprintf(name, COMMAND_NAME_SIZE, "--%s", option_word_name(word));
		word_add(w, name);
		if (word->text != NULL)
			word_add(w, word->text);
	}
}

bool
command_resolve(struct program_state *p, struct command_node *node, const struct bundle *b)
{
	struct writer w = {.node = node};
	(void)snprintf(node->index_text, sizeof(node->index_text), "%u", node->index);
	option_list_set(&node->own, OPTION_CLUSTER, b->cluster);
	option_list_set(&node->own, OPTION_INDEX, node->index_text);
	option_list_set(&node->own, OPTION_WORKLOAD, "store");
	option_list_set(&node->own, OPTION_QUIET, NULL);
	word_add(&w, "oskr");
	if (node->lcores != NULL) {
		word_add(&w, "--lcores");
		word_add(&w, node->lcores);
	}
	word_add(&w, "--");
	options_add(&w, &b->options);
	options_add(&w, &node->own);
	program_describe(p, node->program, "oskr", "");
	if (program_options(p, w.argc, node->argv) != PROGRAM_GOES_ON)
		return false;
	if (!p->file.has_hosts)
		command_fail("%s: has MAC addresses; run oskr-replica on DPDK ports", b->cluster);
	return p->file.has_hosts;
}

void
command_address(const struct cluster_address *address, char text[COMMAND_ADDRESS_SIZE])
{
	bool six = strchr(address->host, ':') != NULL;
	(void)snprintf(text, COMMAND_ADDRESS_SIZE, "%s%s%s:%u", six ? "[" : "", address->host,
	    six ? "]" : "", address->port);
}

json_t *
command_terms(const struct bundle *b, const struct program_state *p, uint32_t cluster)
{
	json_t *options = json_pack("{ss}", "encryption", p->file.encrypted ? "on" : "off");
	for (uint32_t i = 0; i < b->options.count; i++) {
		const struct option_word *word = &b->options.words[i];
		json_object_set_new(options, option_word_name(word),
		    json_string(word->text != NULL ? word->text : "on"));
	}
	return json_pack("{sI sI so}", "cluster", (json_int_t)(cluster - p->options.life), "life",
	    (json_int_t)p->options.life, "options", options);
}
