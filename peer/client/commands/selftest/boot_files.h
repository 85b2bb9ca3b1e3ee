/* Writes the kernel and the ramdisk of the self-test's guest. Both contain the plan's seed, so they
 * are never an image that somebody else has, and can be removed afterwards. */
#ifndef PEER_COMMANDS_SELFTEST_BOOT_FILES_H
#define PEER_COMMANDS_SELFTEST_BOOT_FILES_H

#include <stdio.h>

#include "peer/client/commands/selftest/workload.h"

extern const uint8_t selftest_program[];
extern const uint32_t selftest_program_size;

/* Call tar_load() first. Both return 0 or a vi_err with why. The caller checks `out` for errors.
 * For a simulated guest, the kernel's path and its modules' directory are NULL. */
int selftest_write_kernel(FILE *out, const char *path, const struct workload_plan *plan, char *why,
                          size_t cap);
int selftest_write_ramdisk(FILE *out, const char *modules, const struct workload_plan *plan,
                           char *why, size_t cap);

#endif
