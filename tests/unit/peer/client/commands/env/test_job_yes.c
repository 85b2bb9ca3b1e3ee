/* A resize is only ordered again if nothing but a yes was missing. */
#include "peer/base/err.h"
#include "peer/client/commands/internal.h"
#include "tests/unit/unit.h"

#define TEXT(s)                                                                                    \
    {                                                                                              \
        .type = MSGPACK_OBJECT_STR, .via.str = { sizeof(s) - 1, s }                                \
    }

static msgpack_object_kv surplus_id = {TEXT("surplus_id"), TEXT("ab")};
static const msgpack_object with_surplus = {.type = MSGPACK_OBJECT_MAP,
                                            .via.map = {1, &surplus_id}};
static const msgpack_object without_surplus = {.type = MSGPACK_OBJECT_MAP};

static bool needs_yes(int code, struct args given, const msgpack_object *job, const char *confirmed)
{
    static struct cli_client c;

    c.code = code;
    return cli_job_needs_yes(&c, &given, job, confirmed);
}

static void guests_that_nobody_has_agreed_to_need_it(void **unused)
{
    (void)unused;
    assert_true(needs_yes(VI_ESTATE, (struct args){0}, &with_surplus, ""));
    assert_true(needs_yes(VI_ESTATE, (struct args){0}, &with_surplus, "cd"));
}

static void any_other_failure_is_final(void **unused)
{
    (void)unused;
    assert_false(needs_yes(VI_ESTATE, (struct args){.yes = true}, &with_surplus, ""));
    assert_false(needs_yes(VI_ESTATE, (struct args){.force = true}, &with_surplus, ""));
    assert_false(needs_yes(VI_ESTATE, (struct args){0}, &with_surplus, "ab"));
    assert_false(needs_yes(VI_EIO, (struct args){0}, &with_surplus, "cd"));
    assert_false(needs_yes(VI_ESTATE, (struct args){0}, &without_surplus, ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(guests_that_nobody_has_agreed_to_need_it),
                                       cmocka_unit_test(any_other_failure_is_final)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
