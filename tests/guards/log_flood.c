/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Prints far more than the log's queue holds, and creates the file "printed". Aborts with a last
 * line when its input ends.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "lcore/runtime/log.h"

int
main(void)
{
	if (!log_open())
		return EXIT_FAILURE;
	for (int i = 0; i < 20000; i++)
		printf("%099d\n", i);
	if (creat("printed", 0600) < 0 || getchar() != EOF)
		return EXIT_FAILURE;
	(void)fputs("last words\n", stderr);
	abort();
}
