/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A bank, replicated by oskr: accounts, and transfers between them. Money is neither made nor
 * lost, and no account is overdrawn, whatever fails. docs/operating/applications.md explains it.
 *
 *     cc -O2 -shared -fPIC $(pkg-config --cflags oskr-app) -o bank.so bank.c
 *     oskr-sim -m pbft --app ./bank.so --seeds 100
 *     oskr-cluster -m pbft --app ./bank.so -d 5
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <oskr/app.h>

enum { ACCOUNTS = 1000, OPENING = 100 };

/* The replicated state: the same bytes at every replica. */
struct bank {
	int64_t balances[ACCOUNTS];
	uint64_t changed_us; /* when money was last moved */
};

enum kind { BALANCE, TRANSFER };

/* An operation. Amounts are never negative. */
struct order {
	uint32_t kind;
	uint32_t from;
	uint32_t to; /* transfer */
	uint32_t amount;
};

enum status { DONE, TOO_POOR, NONSENSE };

struct receipt {
	int64_t balance; /* of `from`, after the operation */
	uint32_t status;
	uint32_t zero; /* explicit padding: implicit padding could differ between replicas */
};

/* Operations are untrusted input. */
static bool
order_read(const void *data, size_t size, struct order *order)
{
	if (size != sizeof(*order))
		return false;
	memcpy(order, data, sizeof(*order));
	return order->kind <= TRANSFER && order->from < ACCOUNTS && order->to < ACCOUNTS;
}

static void
start(const struct oskr_memory *memory)
{
	struct bank *bank = memory->data;
	oskr_modify(memory, bank, sizeof(*bank));
	for (uint32_t i = 0; i < ACCOUNTS; i++)
		bank->balances[i] = OPENING;
}

static size_t
execute(const struct oskr_memory *memory, const struct oskr_operation *operation, void *reply)
{
	struct bank *bank = memory->data;
	struct receipt receipt = {.status = NONSENSE};
	struct order order;
	if (order_read(operation->data, operation->size, &order)) {
		int64_t *from = &bank->balances[order.from];
		int64_t *to = &bank->balances[order.to];
		receipt.status = DONE;
		if (order.kind == TRANSFER && *from < order.amount) {
			receipt.status = TOO_POOR;
		} else if (order.kind == TRANSFER) {
			oskr_modify(memory, from, sizeof(*from));
			oskr_modify(memory, to, sizeof(*to));
			oskr_modify(memory, &bank->changed_us, sizeof(bank->changed_us));
			*from -= order.amount;
			*to += order.amount;
			bank->changed_us = operation->time_us;
		}
		receipt.balance = *from;
	}
	memcpy(reply, &receipt, sizeof(receipt));
	return sizeof(receipt);
}

static bool
reads_only(const void *operation, size_t size)
{
	struct order order;
	return !order_read(operation, size, &order) || order.kind == BALANCE;
}

/* ---- For oskr-sim and the load of oskr-cluster ---- */

static size_t
generate(uint64_t seed, void *operation)
{
	struct order order = {
	    .kind = oskr_random(&seed) % 4 == 0 ? BALANCE : TRANSFER,
	    .from = (uint32_t)(oskr_random(&seed) % ACCOUNTS),
	    .to = (uint32_t)(oskr_random(&seed) % ACCOUNTS),
	    .amount = (uint32_t)(oskr_random(&seed) % OPENING * 2),
	};
	memcpy(operation, &order, sizeof(order));
	return sizeof(order);
}

static const char *
judge(const void *operation, size_t operation_size, const void *reply, size_t reply_size)
{
	struct receipt receipt;
	struct order order;
	if (reply_size != sizeof(receipt) || !order_read(operation, operation_size, &order))
		return "no receipt";
	memcpy(&receipt, reply, sizeof(receipt));
	if (receipt.status == NONSENSE)
		return "an order that makes sense was not understood";
	return receipt.balance < 0 ? "an account is overdrawn" : NULL;
}

static const char *
invariant(const struct oskr_memory *memory)
{
	const struct bank *bank = memory->data;
	int64_t sum = 0;
	for (uint32_t i = 0; i < ACCOUNTS; i++)
		sum += bank->balances[i];
	return sum == (int64_t)ACCOUNTS * OPENING ? NULL : "money was made, or lost";
}

static void
print(const void *operation, size_t size, char *text, size_t text_size)
{
	struct order order;
	if (!order_read(operation, size, &order))
		snprintf(text, text_size, "nonsense");
	else if (order.kind == BALANCE)
		snprintf(text, text_size, "balance of %" PRIu32, order.from);
	else
		snprintf(text, text_size, "transfer %" PRIu32 " from %" PRIu32 " to %" PRIu32,
		    order.amount, order.from, order.to);
}

const struct oskr_app oskr_app = {
    OSKR_APP_HEAD,
    .name = "bank",
    .version = 1,
    .operation_size_max = sizeof(struct order),
    .reply_size_max = sizeof(struct receipt),
    .memory_size = sizeof(struct bank),
    .execute = execute,
    .start = start,
    .reads_only = reads_only,
    .generate = generate,
    .judge = judge,
    .invariant = invariant,
    .print = print,
};
