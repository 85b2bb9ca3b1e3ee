/* One seed of random mixed faults, then peace, and what must hold after it. For make check, for
 * violin-sim soak. Everything about a run, its size too, follows from the seed. */
#ifndef TESTS_SIM_SOAK_H
#define TESTS_SIM_SOAK_H

#include "tests/sim/engine/tools.h"

/* Returns the run's hash, and may print a line about it. If an invariant is broken, `failure` says
 * which, and the state is printed where it is small. */
uint64_t soak_one(uint64_t seed, bool verbose, char failure[FAILURE_TEXT]);

#endif
