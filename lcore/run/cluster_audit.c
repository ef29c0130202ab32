/* SPDX-License-Identifier: Apache-2.0 */
/* See cluster_audit.h. */
#include "lcore/run/cluster_audit.h"

#include <stdio.h>
#include <stdlib.h>

#include "lcore/host/roster_file.h"

/* One for each replica. */
struct cluster_audit {
	struct auditor auditor;
	struct audit_record record;
	struct roster_file file;
	bool dirty;				     /* the file is out of date */
	const struct replica *heard[LIMIT_REPLICAS]; /* each peer's `sender`, as last read */
	atomic_bool stopped;			     /* it has been outvoted */
	atomic_bool busy; /* an lcore uses the next two; the others try again at their next look */
	struct audit_word word;
	const struct replica *sender; /* changes with a restart */
};

bool
cluster_audit_open(struct cluster *c)
{
	const char *data = c->options->data;
	if (c->replicas_count == 1 || (data == NULL && !options_service(c->options)))
		return true;
	c->audits = calloc(c->replicas_count, sizeof(*c->audits));
	for (uint32_t i = 0; c->audits != NULL && i < c->replicas_count; i++) {
		struct cluster_audit *own = &c->audits[i];
		struct roster_file *f = &own->file;
		if (data != NULL) {
			(void)snprintf(f->folder, sizeof(f->folder), "%s/replica-%u", data, i);
			(void)roster_file_read(f);
		}
		own->record = f->record.audit;
		auditor_open(&own->auditor, &c->nodes[i], c->sizes.protocol, &own->record);
		if (f->record.flags & ROSTER_DIVERGED) {
			own->auditor.verdict = AUDIT_OUTVOTED;
			node_life_set(&c->nodes[i], NODE_HELD);
		}
	}
	return c->audits != NULL;
}

static void
record_store(struct cluster_audit *own, bool waits)
{
	struct roster_file *f = &own->file;
	if (roster_file_end(f, waits))
		own->dirty |= f->error != 0;
	if (!own->dirty || f->busy || f->folder[0] == '\0')
		return;
	f->record.audit = own->record;
	if (own->auditor.verdict == AUDIT_OUTVOTED)
		f->record.flags |= ROSTER_DIVERGED | ROSTER_DIFFERS;
	if (waits)
		roster_file_write(f);
	else
		own->dirty = !roster_file_begin(f);
}

void
cluster_audit_close(struct cluster *c)
{
	for (uint32_t i = 0; c->audits != NULL && i < c->replicas_count; i++)
		record_store(&c->audits[i], true);
	free(c->audits);
	c->audits = NULL;
}

void
cluster_audit_look(struct node *node, uint64_t now_ns)
{
	const struct cluster *c = node->cluster;
	struct cluster_audit *own = &c->audits[node->index];
	replica_set present = 0;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		struct cluster_audit *peer = &c->audits[i];
		if (peer == own || atomic_load(&peer->stopped) ||
		    health_of(&c->nodes[i]) == HEALTH_DOWN)
			continue;
		present |= replica_bit(i);
		if (atomic_exchange(&peer->busy, true))
			continue;
		audit_take(&own->auditor.audit, i, &peer->word, peer->sender != own->heard[i]);
		own->heard[i] = peer->sender;
		atomic_store(&peer->busy, false);
	}
	own->dirty |= auditor_look(node, present, &own->record, now_ns);
	atomic_store(&own->stopped, own->auditor.verdict == AUDIT_OUTVOTED);
	record_store(own, false);
	if (atomic_exchange(&own->busy, true))
		return;
	own->word = own->auditor.audit.word;
	own->sender = own->auditor.replica;
	atomic_store(&own->busy, false);
}
