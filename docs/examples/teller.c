/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A client for bank.c: prints an account's balance, or transfers money.
 *
 *     cc -o teller teller.c $(pkg-config --cflags --libs oskr)
 *     oskr-cluster -m pbft --app ./bank.so --serve /tmp/bank &
 *     OSKR_CLUSTER=/tmp/bank/cluster ./teller 7 8 50      moves 50 from account 7 to 8
 *     OSKR_CLUSTER=/tmp/bank/cluster ./teller 8           150
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <oskr.h>

/* These must match bank.c. */
struct order {
	uint32_t kind, from, to, amount;
};

struct receipt {
	int64_t balance;
	uint32_t status, zero;
};

int
main(int argc, char **argv)
{
	static const char *const statuses[] = {"done", "too poor", "nonsense"};
	struct order order = {0};
	struct receipt receipt;
	struct oskr_answer *answer;
	struct oskr *bank;
	if (argc != 2 && argc != 4) {
		fprintf(stderr, "usage: teller ACCOUNT [TO AMOUNT]\n");
		return 2;
	}
	order.kind = argc == 4;
	order.from = (uint32_t)strtoul(argv[1], NULL, 10);
	if (argc == 4) {
		order.to = (uint32_t)strtoul(argv[2], NULL, 10);
		order.amount = (uint32_t)strtoul(argv[3], NULL, 10);
	}
	int error = oskr_open(NULL, NULL, &bank);
	if (error == OSKR_OK)
		error = oskr_call(bank, &order, sizeof(order), 0, &answer);
	if (error == OSKR_OK && answer->size == sizeof(receipt)) {
		memcpy(&receipt, answer->data, sizeof(receipt));
		printf("%" PRId64 " %s\n", receipt.balance, statuses[receipt.status % 3]);
	} else {
		fprintf(stderr, "teller: %s\n", oskr_message(bank));
	}
	oskr_close(bank);
	return error != OSKR_OK;
}
