/* SPDX-License-Identifier: Apache-2.0 */
/*
 * For LD_PRELOAD: a bug in the store. math.fmod(666, 5) in a script aborts the program, as it
 * computes the charge for that call. GCC expands fmod() itself inline.
 */
#include <dlfcn.h>
#include <math.h>
#include <stdlib.h>

int
ilogb(double x)
{
	int (*real)(double);
	if (x == 666)
		abort();
	*(void **)&real = dlsym(RTLD_NEXT, "ilogb");
	return real(x);
}
