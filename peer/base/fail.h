/* An error together with the sentence that explains it to people. */
#ifndef PEER_BASE_FAIL_H
#define PEER_BASE_FAIL_H

#include <stdio.h>

#include "peer/base/err.h"

/* Writes the sentence into why, which has cap bytes, and has the value err:
 *
 *     return vi_fail(VI_EFULL, why, cap, "%s has %u rules already", name, n);
 *
 * It is a macro so that the compiler knows that value, and doesn't warn of results that are unset
 * after a failure. */
#define vi_fail(err, why, cap, ...) (snprintf(why, cap, __VA_ARGS__), (err))

#endif
