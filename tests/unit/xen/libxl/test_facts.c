/* The name under which a domain is listed. */
#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

static void test_an_arriving_guest_has_its_own_name(void **unused)
{
    char own[HV_NAME_MAX] = "", domain[BACKEND_NAME_MAX], listed[HV_NAME_MAX];
    (void)unused;

    for (size_t len = 1; len < sizeof own; len++) {
        memset(own, 'a', len);
        backend_own_name(own, listed, sizeof listed);
        assert_string_equal(listed, own);

        snprintf(domain, sizeof domain, "%s" BACKEND_INCOMING, own);
        backend_own_name(domain, listed, sizeof listed);
        assert_string_equal(listed, own);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_an_arriving_guest_has_its_own_name)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
