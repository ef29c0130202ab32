/* SPDX-License-Identifier: Apache-2.0 */
/* For LD_PRELOAD: a bug in the store. math.fmod(666, x) in a script aborts the program. */
#include <dlfcn.h>
#include <math.h>
#include <stdlib.h>

double
fmod(double x, double y)
{
	double (*real)(double, double);
	if (x == 666)
		abort();
	*(void **)&real = dlsym(RTLD_NEXT, "fmod");
	return real(x, y);
}
