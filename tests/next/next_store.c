/* SPDX-License-Identifier: Apache-2.0 */
/* The new behaviour. See next.h. */
#include "tests/next/next.h"

#undef store_setnx
#include "engine/store/store_call.h"
#include "engine/store/store_commands.h"

void next_setnx(struct store_call *c);

void
next_setnx(struct store_call *c)
{
	if ((int)c->version > NEXT_PRESENT)
		store_getset(c);
	else
		store_setnx(c);
}
