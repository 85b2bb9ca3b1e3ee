/* The name under which a domain is listed. */
#include <stdio.h>
#include <stdlib.h>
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

static void test_only_a_visitor_loses_what_follows_an_at_sign(void **unused)
{
    struct backend *lx = calloc(1, sizeof *lx);
    char own[HV_NAME_MAX] = "", full[HV_FULL_NAME_MAX], listed[HV_NAME_MAX];
    (void)unused;

    lx->doms[lx->n_doms++] = (struct backend_dom){.domid = 1, .mark = BACKEND_MARK_OWNED};
    lx->doms[lx->n_doms++] = (struct backend_dom){.domid = 2, .mark = BACKEND_UNMARKED};
    memset(own, 'a', sizeof own - 1);

    assert_true(backend_guest_name(lx, 1, hv_full_name(own, own, full), listed));
    assert_string_equal(listed, own);
    assert_true(backend_guest_name(lx, 1, "web@earth" BACKEND_INCOMING, listed));
    assert_string_equal(listed, "web");

    assert_false(backend_guest_name(lx, 1, hv_full_name("web", "", full), listed));
    assert_string_equal(listed, "web");
    assert_false(backend_guest_name(lx, 2, "made@xl", listed));
    assert_string_equal(listed, "made@xl");
    free(lx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_arriving_guest_has_its_own_name),
        cmocka_unit_test(test_only_a_visitor_loses_what_follows_an_at_sign)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
