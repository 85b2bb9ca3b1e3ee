/* What each simulator's program does: it plays seeds or cases, and counts those that fail. */
#ifndef TESTS_SIM_SEEDS_H
#define TESTS_SIM_SEEDS_H

#include <stdbool.h>
#include <stdint.h>

/* Plays SEEDS=n seeds from SEED=n on, and returns how many. SEED alone is one seed, and without
 * both they are 1 to `otherwise`. `play` tallies its cases, and returns a hash of its run. The
 * first `twice` seeds are played again, and must give the same. */
unsigned play_seeds(unsigned otherwise, unsigned twice, uint64_t (*play)(unsigned seed));

/* Counts a case. If it has failed, and is among the first that do, the rest is printed. */
bool tally(bool passed, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints the program's last line, and returns its exit status. */
int tally_end(const char *name);

#endif
