/* A failure gets the first of libxl's messages that can be about it. */
#include <errno.h>

#include "tests/unit/unit.h"
#include "xen/libxl/errors.h"

static struct backend_errors errors;
static char why[ERROR_TEXT];

static void the_cause_counts_and_not_its_consequences(void **unused)
{
    (void)unused;
    backend_errors_add(&errors, "libxl_dom.c:1:f: an earlier failure", -1);
    uint64_t mark = backend_errors_mark(&errors);
    assert_string_equal(backend_errors_first(&errors, mark, 7, -3, why), "error -3");

    backend_errors_add(&errors, "libxl_disk.c:9:f: Domain 6:of another guest", ENOENT);
    backend_errors_add(&errors, "libxl_exec.c:117:f: vif-bridge online [9] exited\n", -1);
    backend_errors_add(&errors, "libxl_create.c:19:f: Domain 7:unable to add vif devices", -1);
    assert_string_equal(backend_errors_first(&errors, mark, 7, -3, why),
                        "vif-bridge online [9] exited");
    assert_string_equal(backend_errors_first(&errors, mark, 6, -3, why),
                        "of another guest: No such file or directory");
}

static void a_flood_leaves_the_oldest_that_is_kept(void **unused)
{
    (void)unused;
    uint64_t mark = backend_errors_mark(&errors);
    for (unsigned i = 0; i < 3 * ERRORS_KEPT; i++)
        backend_errors_add(&errors, i == 2 * ERRORS_KEPT ? "oldest" : "Domain 7:other", -1);
    assert_string_equal(backend_errors_first(&errors, mark, 7, -3, why), "oldest");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_cause_counts_and_not_its_consequences),
                                       cmocka_unit_test(a_flood_leaves_the_oldest_that_is_kept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
