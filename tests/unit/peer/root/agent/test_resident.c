/* The fence's code stays in memory. */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/root/agent/resident.h"
#include "peer/root/agent/tenures.h"
#include "tests/unit/unit.h"

static bool is_locked(uintptr_t address)
{
    FILE *f = fopen("/proc/self/smaps", "re");
    bool inside = false, locked = false;
    uintptr_t from, to;
    char line[512];

    assert_non_null(f);
    while (fgets(line, sizeof line, f))
        if (sscanf(line, "%" SCNxPTR "-%" SCNxPTR, &from, &to) == 2)
            inside = from <= address && address < to;
        else if (inside && !strncmp(line, "VmFlags:", strlen("VmFlags:")))
            locked = strstr(line, " lo ") != NULL;
    fclose(f);
    return locked;
}

static void the_fence_is_locked_and_no_more(void **state)
{
    (void)state;
    assert_false(is_locked((uintptr_t)tenures_enforce));
    if (agent_stay_resident())
        skip(); /* this user may not lock so much */
    assert_true(is_locked((uintptr_t)tenures_enforce));
    assert_true(is_locked((uintptr_t)gettid));
    assert_false(is_locked((uintptr_t)_cmocka_run_group_tests));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_fence_is_locked_and_no_more)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
