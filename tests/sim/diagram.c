/* SPDX-License-Identifier: Apache-2.0 */
/* See diagram.h. One thread. */
#include "diagram.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum {
	TEXT_SIZE = 200,
	ROWS_SHOWN = 1500, /* before the last fault, after it, and before the end; and all faults */
	ROWS_MAX = 1 << 19,
	COLUMN_PX = 56,
	MIDDLE_PX = 10, /* of a row */
	HEAD_PX = 8,	/* of an arrow */
};

enum row_kind { ROW_MESSAGE, ROW_NOTE, ROW_FAULT, ROW_REPAIR };

struct row {
	enum row_kind kind;
	uint8_t type;
	uint64_t at_ns;
	replica_set nodes; /* the sender, or those concerned */
	replica_set reached;
	replica_set missed;
	char text[TEXT_SIZE];
};

struct diagram {
	FILE *out;
	struct row *rows;
	uint32_t count;
	uint32_t last_fault; /* a row */
	uint64_t repeats;
	struct votes drawn; /* the messages that have a row */
	bool types[UINT8_MAX + 1];
	replica_set liars;
	uint16_t nodes_count;
	struct nodes_text names[SIM_NODES_MAX];
};

static const char style[] =
    "body{font:15px/1.4 system-ui,sans-serif;margin:24px;color:#1c2430;background:#fff}"
    "h1{font-size:22px}h2{font-size:17px}a{color:#1756a9}label{margin-right:12px;white-space:"
    "nowrap}"
    ".verdict{padding:10px 14px;border-left:5px solid "
    "#b3261e;background:#fdeceb;white-space:pre-wrap}"
    ".kept{border-color:#1b7a43;background:#e9f6ee}ol{max-height:22em;overflow:auto}"
    ".row{display:flex;font-size:13px;line-height:20px;white-space:nowrap;scroll-margin:60px}"
    ".row:hover,.row:target{background:#e8effa}.row>*{flex:none}"
    "time{width:76px;text-align:right;color:#5b6675;font-variant-numeric:tabular-nums}"
    "svg{height:20px;width:var(--width);fill:currentColor;stroke:currentColor;background:"
    "linear-gradient(90deg,#0000 27px,#c9d0da 27px 29px,#0000 29px) 0/56px}"
    ".lost{stroke:#b3261e;fill:none}.way{stroke-dasharray:3}.liar{color:#8a2bb8}"
    ".note{color:#1b6b3d}.fault{background:#fff1cf}.repair{background:#f1f3f6;color:#5b6675}"
    ".names{position:sticky;top:0;background:#fff;border-bottom:1px solid;padding:4px 0}"
    ".names b{width:56px;text-align:center}";

/* ---- Collecting ----------------------------------------------------------------- */

static __attribute__((format(printf, 2, 3))) void
append(struct row *row, const char *format, ...)
{
	size_t size = strlen(row->text);
	va_list arguments;
	va_start(arguments, format);
	(void)vsnprintf(row->text + size, sizeof(row->text) - size, format, arguments);
	va_end(arguments);
}

/* In a run that outgrows the list, the later half of it starts again. */
static struct row *
row_add(const struct sim *sim, struct row row)
{
	struct diagram *d = sim->config->diagram;
	if (d->count == ROWS_MAX) {
		d->count /= 2;
		d->rows[d->count++] =
		    (struct row){ROW_FAULT, .text = "(a part of the run is left out)"};
	}
	for (; row.kind != ROW_NOTE && d->nodes_count < sim->nodes_count; d->nodes_count++)
		d->names[d->nodes_count] = trace_node_name(sim, d->nodes_count);
	d->liars = sim->liars;
	row.at_ns = sim->now_ns;
	d->rows[d->count] = row;
	return &d->rows[d->count++];
}

static const char *
type_name(const struct sim_config *config, uint8_t type)
{
	const char *name = protocol_type_name(config->protocol.protocol, type);
	return name != NULL ? name : "unknown";
}

void
diagram_message(const struct sim *sim, const struct sim_passage *passage,
    const struct message_header *h, const char *verdict)
{
	struct diagram *d = sim->config->diagram;
	struct row row = {.type = h->type, .nodes = set_range(passage->from, 1)};
	bool arrives = strstr("corrupted twice held kept queued", verdict) != NULL &&
		       strcmp(verdict, "corrupt") != 0;
	if (sim->config->transport && strcmp(verdict, "queued") != 0)
		return;
	append(&row, "%s view %" PRIu64 " seq %" PRIu64 " #%02x%02x%02x",
	    type_name(sim->config, h->type), h->view, h->seq, h->digest[0], h->digest[1],
	    h->digest[2]);
	if (sim->options.instances > 1)
		append(&row, " instance %u", h->instance);
	if (arrives && verdict[0] != '\0')
		append(&row, " (%s)", verdict);
	arrives &= sim->nodes[passage->to].up;
	uint64_t link = (uint64_t)passage->from << 32 | (uint64_t)passage->to << 1 | arrives;
	uint64_t key = packet_hash((const uint8_t *)row.text, TEXT_SIZE) ^ random_mix(link);
	if ((*votes_word(&d->drawn, key))++ > 0) {
		d->repeats++;
		return;
	}
	struct row *last = &d->rows[d->count > 0 ? d->count - 1 : 0];
	if (last->at_ns != sim->now_ns || last->nodes != row.nodes ||
	    strcmp(last->text, row.text) != 0)
		last = row_add(sim, row);
	*(arrives ? &last->reached : &last->missed) |= set_range(passage->to, 1);
	d->types[h->type] = true;
}

static void
nodes_append(const struct sim *sim, struct row *row, replica_set nodes)
{
	replica_set all = set_range(0, sim->nodes_count);
	if (preset_is_swarm(sim->config->preset) && nodes >= ROLE_LEADER) {
		append(row, nodes == ROLE_LEADER ? " the leader" : " the backups");
	} else if ((nodes & all) == all) {
		append(row, " all");
	} else {
		for (nodes &= all; nodes != 0; nodes &= nodes - 1)
			append(row, " %s", trace_node_name(sim, set_first(nodes)).digits);
	}
}

static void
amount_append(const struct sim *sim, struct row *row, const struct fault *f)
{
	const struct sim_config *config = sim->config;
	if (f->type != 0)
		append(row, ", %s", type_name(config, f->type));
	if (f->kind == FAULT_UNHEARD || f->kind == FAULT_KEPT) {
		for (uint8_t t = MESSAGE_PROTOCOL; t < config->protocol.known->types_end; t++) {
			if ((f->amount >> (t - MESSAGE_PROTOCOL) % 64 & 1) != 0 &&
			    config->protocol.known->type_name(t) != NULL)
				append(row, ", %s", type_name(config, t));
		}
		if ((f->amount & FAULT_ORDERED) != 0 && sim->sequencers_count > 0)
			append(row, ", %s", type_name(config, MESSAGE_ORDERED));
		if (config->search && f->amount >> FAULT_VIEWS_SHIFT != 0)
			append(row, " before view %" PRIu64, f->amount >> FAULT_VIEWS_SHIFT);
	} else if (f->kind == FAULT_JITTER || f->kind == FAULT_SLOW || f->kind == FAULT_LATE ||
		   f->kind == FAULT_SLOW_DISK || f->kind == FAULT_CLOCK_JUMP ||
		   f->kind == FAULT_SLOW_BATCHES || f->kind == FAULT_BURSTS ||
		   f->kind == FAULT_BACKLOG || f->kind == FAULT_FLAP ||
		   f->kind == FAULT_RESTART_LOOP) {
		append(row, ", %.3f ms", (double)f->amount * 1e-6);
	} else if (f->kind == FAULT_OMISSION || f->kind == FAULT_DEFERRAL) {
		append(row, ", %u %% of some types", fault_omission_of(f->amount).percent);
	} else if (f->amount != 0) {
		append(row, ", amount %" PRId64, (int64_t)f->amount);
	}
}

void
diagram_fault(const struct sim *sim, const struct fault *f, bool begins)
{
	struct row row = {.kind = begins ? ROW_FAULT : ROW_REPAIR, .nodes = f->from};
	bool dormant = (f->kind == FAULT_SILENT || f->kind == FAULT_FLOOD) && f->to == 0;
	append(&row, "%s%s%s:", begins ? "" : "end of ", dormant ? "may lie" : fault_name(f->kind),
	    f->kind == FAULT_ONE_WAY ? " cut" : "");
	nodes_append(sim, &row, f->from);
	if (f->to != 0) {
		append(&row, f->kind == FAULT_PARTITION ? " from" : " to");
		nodes_append(sim, &row, f->to);
	}
	if (!dormant)
		amount_append(sim, &row, f);
	if (f->end_ns == FAULT_NEVER && !dormant)
		append(&row, ", for good");
	sim->config->diagram->last_fault = sim->config->diagram->count;
	(void)row_add(sim, row);
}

void
diagram_note(const struct sim *sim, const char *text)
{
	struct row row = {.kind = ROW_NOTE};
	if (strncmp(text, "step ", strlen("step ")) == 0) /* its faults have rows */
		return;
	if (strncmp(text, "node ", strlen("node ")) == 0 ||
	    strncmp(text, "replica ", strlen("replica ")) == 0)
		row.nodes = set_range((uint32_t)strtoul(strchr(text, ' '), NULL, 10), 1);
	append(&row, "%s", text);
	(void)row_add(sim, row);
}

/* ---- Writing -------------------------------------------------------------------- */

/* Errors show when the file is closed. */
#define PUT(d, ...) (void)fprintf((d)->out, __VA_ARGS__)

static void
text_write(const struct diagram *d, const char *text)
{
	for (; *text != '\0'; text++)
		PUT(d, strchr("<>&", *text) != NULL ? "&#%d;" : "%c", *text);
}

static int
column_of(replica_set nodes)
{
	return COLUMN_PX * set_first(nodes) + COLUMN_PX / 2;
}

static void
arrows_write(const struct diagram *d, const struct row *row)
{
	for (replica_set left = row->missed; left != 0; left &= left - 1)
		PUT(d,
		    "<path class='lost way' d='M%d %dH%d'/><path class=lost d='M%d %dm-4-4l8 "
		    "8m0-8l-8 8'/>",
		    column_of(row->nodes), MIDDLE_PX, column_of(left), column_of(left), MIDDLE_PX);
	for (replica_set left = row->reached; left != 0; left &= left - 1) {
		int back = column_of(left) > column_of(row->nodes) ? -HEAD_PX : HEAD_PX;
		PUT(d, "<path d='M%d %dH%dm0 0l%d-3v6z'/>", column_of(row->nodes), MIDDLE_PX,
		    column_of(left), back);
	}
}

static void
row_write(const struct diagram *d, uint32_t index)
{
	static const char *const classes[] = {"", "note", "fault", "repair"};
	const struct row *row = &d->rows[index];
	bool is_message = row->kind == ROW_MESSAGE;
	PUT(d, "<div id=r%u class='row t%d %s'><time>%.3f</time><svg>", index,
	    is_message ? row->type : -1,
	    is_message && (row->nodes & d->liars) != 0 ? "liar" : classes[row->kind],
	    (double)row->at_ns * 1e-6);
	if (row->nodes != 0)
		arrows_write(d, row);
	for (replica_set left = row->nodes; left != 0; left &= left - 1)
		PUT(d, "<circle cx=%d cy=%d r='%d'/>", column_of(left), MIDDLE_PX,
		    is_message ? 2 : 4);
	PUT(d, "</svg><span>");
	text_write(d, row->text);
	PUT(d, "</span></div>\n");
}

static void
rows_write(const struct diagram *d)
{
	uint32_t omitted = 0;
	PUT(d, "<div style='--width:%dpx'><div class='row names'><time>ms</time>",
	    d->nodes_count * COLUMN_PX);
	for (uint16_t i = 0; i < d->nodes_count; i++)
		PUT(d, "<b%s>%s</b>", set_has(d->liars, i) ? " class=liar" : "",
		    d->names[i].digits);
	PUT(d, "</div>\n");
	for (uint32_t i = 0; i < d->count; i++) {
		bool near = i + ROWS_SHOWN >= d->last_fault && i < d->last_fault + ROWS_SHOWN;
		if (!near && i + ROWS_SHOWN < d->count && d->rows[i].kind < ROW_FAULT) {
			omitted++;
			continue;
		}
		if (omitted > 0)
			PUT(d, "<p>%u rows are left out; --trace prints them.</p>\n", omitted);
		omitted = 0;
		row_write(d, i);
	}
	PUT(d, "</div>\n");
}

static void
verdict_write(const struct diagram *d, const struct sim_report *report)
{
	PUT(d, report->failed ? "<p class=verdict><b>Broken rule</b> &mdash; "
			      : "<p class='verdict kept'>No rule is broken.");
	text_write(d, report->violation);
	PUT(d, "</p>\n");
}

static void
page_write(const struct diagram *d, const struct sim_config *config,
    const struct sim_report *report, const char *record)
{
	const char *mode = config->protocol.protocol->name;
	PUT(d,
	    "<!doctype html>\n<html lang=en><meta charset=utf-8><title>%s: a simulated "
	    "run</title>\n"
	    "<style>%s</style>\n<h1>%s, seed %" PRIu64 "</h1>\n",
	    mode, style, mode, config->seed);
	verdict_write(d, report);
	if (record != NULL) {
		PUT(d, "<p>Repeat it with <code>");
		text_write(d, program_invocation_name);
		PUT(d, " --replay ");
		text_write(d, record);
		PUT(d, "</code></p>\n");
	}
	PUT(d, "<h2>Faults</h2>\n<ol>");
	for (uint32_t i = 0; i < d->count; i++) {
		if (d->rows[i].kind != ROW_FAULT)
			continue;
		PUT(d, "<li><a href=#r%u>%.3f ms</a> ", i, (double)d->rows[i].at_ns * 1e-6);
		text_write(d, d->rows[i].text);
	}
	PUT(d,
	    "</ol>\n<h2>Messages</h2>\n<p>r: replica, c: clients, s: sequencer, t: twin; "
	    "<span class=liar>liars</span> are purple. Arrows show when a message is sent, and a "
	    "cross that it is lost. "
	    "%" PRIu64 " repetitions are left out. <a href=#end>Go to the end</a>.<p>\n",
	    d->repeats);
	for (uint32_t t = 0; t <= UINT8_MAX; t++) {
		if (d->types[t])
			PUT(d,
			    "<style>body:has(#t%u:not(:checked)) .t%u{display:none}</style>"
			    "<label><input type=checkbox id=t%u checked>%s</label>\n",
			    t, t, t, type_name(config, (uint8_t)t));
	}
	rows_write(d);
	verdict_write(d, report);
	PUT(d, "<a id=end href=#>Go to the top</a></html>\n");
}

bool
diagram_save(const struct sim_config *config, const char *path, const char *record)
{
	char beside[PATH_MAX];
	struct sim_config drawn = *config;
	struct sim_report report;
	if (path == NULL) {
		(void)snprintf(beside, sizeof(beside), "%s.html", record);
		path = beside;
	}
	struct diagram d = {.out = fopen(path, "we")};
	if (d.out == NULL) {
		perror(path);
		return false;
	}
	d.rows = calloc(ROWS_MAX, sizeof(*d.rows));
	check(d.rows != NULL);
	drawn.diagram = &d;
	drawn.trace = d.out;
	drawn.conditions = false;
	sim_run(&drawn, &report);
	page_write(&d, config, &report, record);
	free(d.rows);
	votes_free(&d.drawn);
	bool written = ferror(d.out) == 0;
	written &= fclose(d.out) == 0;
	if (written)
		printf("  diagram:   %s\n", path);
	else
		perror(path);
	return written;
}
