/* SPDX-License-Identifier: Apache-2.0 */
/* What a program says about itself: --help, --modes, --version. Start only, main lcore. */
#include "config/option_table.h"
#include "config/options.h"
#include "engine/api/protocol.h"
#include "engine/base/check.h"

#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* Columns of a line, and that in which descriptions start. */
struct layout {
	size_t line;
	size_t text;
};

enum {
	LINE_COLUMNS = 80, /* where nobody says how wide the terminal is */
	LINE_COLUMNS_MIN = 40,
	LINE_COLUMNS_MAX = 96, /* longer lines are hard to read */
	TEXT_COLUMN = 30,
	TEXT_COLUMN_NARROW = 10,
};

static const char *const group_titles[GROUP_COUNT] = {
    [GROUP_PROTOCOL] = "Protocol",
    [GROUP_AUTH] = "Authentication",
    [GROUP_LOAD] = "Clients and load",
    [GROUP_SERVICE] = "Service for Redis clients",
    [GROUP_WORKLOAD] = "Application and workload",
    [GROUP_MACHINE] = "Machine and network",
    [GROUP_FAULTS] = "Faults made on purpose",
    [GROUP_OUTPUT] = "Output",
    [GROUP_INFORMATION] = "Information",
};

static struct layout
layout_of(FILE *file)
{
	struct winsize size = {0};
	size_t line = LINE_COLUMNS;
	int descriptor = fileno(file);
	if (descriptor >= 0 && ioctl(descriptor, TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
		line = size.ws_col;
	line = line < LINE_COLUMNS_MIN ? LINE_COLUMNS_MIN : line;
	line = line > LINE_COLUMNS_MAX ? LINE_COLUMNS_MAX : line;
	return (struct layout){line, line < 2 * TEXT_COLUMN ? TEXT_COLUMN_NARROW : TEXT_COLUMN};
}

/* Writes words from `column` on, wrapped, each further line indented to `indent`. */
static void
print_wrapped(FILE *file, const char *text, const struct layout *layout, size_t indent)
{
	size_t column = indent;
	while (*text != '\0') {
		size_t size = strcspn(text, " \n");
		if (column > indent && column + 1 + size > layout->line) {
			fprintf(file, "\n%*s", (int)indent, "");
			column = indent;
		} else if (column > indent) {
			fputc(' ', file);
			column++;
		}
		fprintf(file, "%.*s", (int)size, text);
		column += size;
		text += size + (text[size] != '\0');
	}
	fputc('\n', file);
}

/* "  -b, --batch N", filled up to the text's column, on a line of its own if too long. */
static void
print_option(FILE *file, const struct option_row *row, const struct layout *layout)
{
	int text = (int)layout->text;
	int column =
	    row->letter != 0 ? fprintf(file, "  -%c, ", row->letter) : fprintf(file, "%6s", "");
	column += fprintf(file, "--%s", row->name);
	if (row->argument != NULL)
		column += fprintf(file, option_row_is_optional(row) ? "%s" : " %s", row->argument);
	if (column + 2 > text) {
		fputc('\n', file);
		column = 0;
	}
	fprintf(file, "%*s", text - column, "");
}

static void
print_row(FILE *file, const struct option_row *row, const struct layout *layout)
{
	char text[512];
	char values[OPTION_VALUES_SIZE] = "";
	const char *initial = row->shown != NULL ? row->shown : row->initial;
	print_option(file, row, layout);
	if (row->argument != NULL)
		option_row_values(row, values);
	if (initial == NULL)
		initial = "";
	bool has_both = values[0] != '\0' && initial[0] != '\0';
	bool has_any = values[0] != '\0' || initial[0] != '\0';
	int size = snprintf(text, sizeof(text), "%s%s%s%s%s%s%s", row->help, has_any ? " (" : "",
	    values, has_both ? "; " : "", initial[0] != '\0' ? "default " : "", initial,
	    has_any ? ")" : "");
	check(size > 0 && size < (int)sizeof(text));
	print_wrapped(file, text, layout, layout->text);
}

/* Each heading once, whatever the order of the table. */
static void
print_group(FILE *file, const struct options_program *program, enum option_group group,
    const struct layout *layout)
{
	bool begun = false;
	for (int i = 0; i < OPTION_COUNT; i++) {
		const struct option_row *row = option_row_at((enum option_id)i);
		if (!option_row_is_for(row, program) || row->group != group)
			continue;
		if (!begun)
			fprintf(file, "\n%s:\n", group_titles[group]);
		begun = true;
		print_row(file, row, layout);
	}
}

void
option_row_print(FILE *file, const struct option_row *row, bool brief)
{
	const struct layout layout = layout_of(file);
	if (!brief) {
		print_row(file, row, &layout);
	} else if (row->brief != NULL) {
		char text[2 * LINE_COLUMNS];
		if (row->initial != NULL && row->shown == NULL)
			snprintf(text, sizeof(text), "%s (%s)", row->brief, row->initial);
		else
			snprintf(text, sizeof(text), "%s", row->brief);
		print_option(file, row, &layout);
		print_wrapped(file, text, &layout, layout.text);
	}
}

void
option_modes_print(FILE *file, const struct options_program *program)
{
	const struct layout layout = layout_of(file);
	char modes[512] = "Modes:";
	size_t size = strlen(modes);
	for (uint32_t i = 0; i < program->modes_count && size < sizeof(modes); i++)
		size += (size_t)snprintf(
		    modes + size, sizeof(modes) - size, " %s", program->modes[i].name);
	check(size < sizeof(modes));
	print_wrapped(file, modes, &layout, 0);
}

void
options_print_settings(FILE *file, const struct options_program *program)
{
	const struct layout layout = layout_of(file);
	for (uint32_t i = 0; i < program->modes_count; i++) {
		for (uint32_t j = 0; j < PROTOCOL_SETTINGS_MAX; j++) {
			const struct protocol_setting *s = &program->modes[i].protocol->settings[j];
			if (s->name == NULL)
				continue;
			fprintf(file, "  -m %s --set %s=%u..%u (default %u)\n%*s",
			    program->modes[i].name, s->name, s->min, s->max, s->initial,
			    (int)layout.text, "");
			print_wrapped(file, s->help, &layout, layout.text);
		}
	}
}

static void
print_heading(FILE *file, const struct options_program *program)
{
	const struct layout layout = layout_of(file);
	fprintf(file, "Usage: %s %s-m MODE [options]\n", program->name,
	    options_program_has_eal(program) ? "[EAL arguments --] " : "");
	print_wrapped(file, program->summary, &layout, 0);
	option_modes_print(file, program);
}

void
options_print_brief(FILE *file, const struct options_program *program)
{
	print_heading(file, program);
	fputc('\n', file);
	for (enum option_id id = 0; id < OPTION_COUNT; id++) {
		if (option_row_is_for(option_row_at(id), program))
			option_row_print(file, option_row_at(id), true);
	}
}

void
options_print_help(FILE *file, const struct options_program *program)
{
	const struct layout layout = layout_of(file);
	print_heading(file, program);
	options_print_settings(file, program);
	for (int group = 0; group < GROUP_COUNT; group++)
		print_group(file, program, (enum option_group)group, &layout);
}

void
options_print_modes(FILE *file, const struct options_program *program)
{
	/* Scripts read the names alone. */
	bool table = isatty(fileno(file)) == 1;
	if (table)
		fprintf(file, "%-20s %6s %6s  %s\n", "mode", "delays", "paper", "departure");
	for (uint32_t i = 0; i < program->modes_count; i++) {
		const struct options_mode *mode = &program->modes[i];
		if (table)
			fprintf(file, "%-20s %6u %6u  %s\n", mode->name,
			    mode->protocol->message_delays, mode->protocol->message_delays_paper,
			    mode->protocol->departure != NULL ? mode->protocol->departure : "-");
		else
			fprintf(file, "%s\n", mode->name);
	}
}

void
options_print_version(FILE *file, const struct options_program *program)
{
	fprintf(file, "%s %s\n", program->name, program->version);
}
