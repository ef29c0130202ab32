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
