/* SPDX-License-Identifier: Apache-2.0 */
/* Lies that keep messages well-formed, so that they pass the screening. See swarm_drawer.h. */
#include "swarm_drawer.h"

enum { ALWAYS = 1000 };

static replica_set
victims_draw(struct drawer *d)
{
	replica_set correct = d->replicas & ~d->liars;
	replica_set few = 0;
	for (uint32_t i = 0; i < d->model->faults; i++)
		few |= one_of(d, correct & ~few);
	return chance(d, 45) ? few : chance(d, 30) ? correct & ~few : correct;
}

void
search_lie_draw(struct drawer *d)
{
	static const enum fault_kind kinds[] = {FAULT_BATCH, FAULT_BATCH, FAULT_BATCH,
	    FAULT_CERTIFICATE, FAULT_CERTIFICATE, FAULT_CERTIFICATE, FAULT_INVENT, FAULT_INVENT,
	    FAULT_SILENT};
	struct fault f = {.kind = ANY_OF(d, kinds), .from = d->liars};
	f.to = victims_draw(d);
	f.amount = PICK(&d->random, ALWAYS, ALWAYS, ALWAYS / 3);
	if (f.kind >= FAULT_CERTIFICATE && !d->model->own_lies)
		f.kind = FAULT_BATCH;
	if (f.kind == FAULT_INVENT)
		f.amount /= 3;
	add(d, f);
}

void
search_reticence_draw(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {
	    .kind = FAULT_SILENT, .end_ns = FAULT_NEVER, .from = d->liars, .amount = ALWAYS};
	f.to = d->clients;
	if (chance(d, 80))
		add(d, f);
	f.to = victims_draw(d);
	if (m->type_last != 0 && chance(d, 60))
		f.type =
		    (uint8_t)(MESSAGE_PROTOCOL + below(d, m->type_last + 1U - MESSAGE_PROTOCOL));
	if (chance(d, 60))
		add(d, f);
}
