/* Guest reports: what a guest may say and what is refused. */
#include <string.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/hypervisor.h"

static int parse(struct hv_report *r, const char *s)
{
    return hv_report_parse(r, s, strlen(s));
}

static void test_good(void **unused)
{
    struct hv_report r;
    (void)unused;
    assert_int_equal(parse(&r, "v=1 seq=7 total_kb=200000 available_kb=40000 swap_used_kb=12 "
                               "steal_ms=345"),
                     0);
    assert_true(r.present);
    assert_int_equal(r.sequence, 7);
    assert_int_equal(r.total_kb, 200000);
    assert_int_equal(r.available_kb, 40000);
    assert_int_equal(r.swap_used_kb, 12);
    assert_int_equal(r.steal_ms, 345);
}

static void test_order_newline_and_later_words(void **unused)
{
    struct hv_report r;
    (void)unused;
    assert_int_equal(parse(&r, "steal_ms=0 new=word seq=9007199254740992 v=1  total_kb=1 "
                               "available_kb=0 swap_used_kb=0\n"),
                     0);
    assert_true(r.present);
    assert_true(r.sequence == 9007199254740992u);
}

static void test_bad(void **unused)
{
    static const char *const bad[] = {
        "",
        " ",
        "v=1",
        "hello",
        "v=1 seq=1 total_kb=10 available_kb=5 swap_used_kb=0",
        "v=2 seq=1 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=0 seq=1 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1 seq=1 total_kb=10 available_kb=11 swap_used_kb=0 steal_ms=0",
        "v=1 seq=1 total_kb=0 available_kb=0 swap_used_kb=0 steal_ms=0",
        "v=1 seq=-1 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1 seq= total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1 seq=1 seq=2 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1 seq=99999999999999999999 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1 seq=1 total_kb=68719476737 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1 seq=1 total_kb=0x10 available_kb=5 swap_used_kb=0 steal_ms=0",
        "v=1\tseq=1 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0",
    };
    (void)unused;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct hv_report r = {.present = true};
        assert_int_equal(parse(&r, bad[i]), VI_EPROTO);
        assert_false(r.present);
        assert_int_equal(r.total_kb, 0);
    }
}

static void test_too_long_and_none(void **unused)
{
    char text[1024];
    struct hv_report r;
    (void)unused;
    memset(text, ' ', sizeof text);
    memcpy(text, "v=1 seq=1 total_kb=10 available_kb=5 swap_used_kb=0 steal_ms=0", 62);
    assert_int_equal(hv_report_parse(&r, text, sizeof text), VI_EPROTO);
    assert_int_equal(hv_report_parse(&r, text, 512), 0);
    assert_int_equal(hv_report_parse(&r, NULL, 0), VI_EPROTO);
}

/* Whatever the agent measures, its line fits and is read back. */
static void test_written_and_read(void **unused)
{
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned n = 0; n < 1000; n++) {
        uint64_t v[17];
        char text[HV_REPORT_MAX], again[HV_REPORT_MAX];
        for (unsigned i = 0; i < 17; i++)
            v[i] = vi_rng_u64(&rng) >> n % 64;
        struct hv_report r,
            sent = {.sequence = v[0],
                    .total_kb = v[1] | 1,
                    .available_kb = v[1],
                    .swap_used_kb = v[0],
                    .steal_ms = v[0],
                    .urgent = n % 3 == 0,
                    .pressure = {true, v[2], v[3], v[4], v[5], v[6], v[7], v[8], v[9], v[10], v[11],
                                 v[12], v[13], v[14], v[15], v[16]}};

        size_t len = hv_report_format(&sent, text);
        assert_int_equal(len, strlen(text));
        assert_int_equal(hv_report_parse(&r, text, len), 0);
        assert_true(r.pressure.known && r.urgent == sent.urgent &&
                    (n % 64 < 11 || r.pressure.kills == v[11]));
        hv_report_format(&r, again);
        assert_string_equal(again, text);

        *strstr(text, "kills=") = 'x';
        assert_int_equal(hv_report_parse(&r, text, len), 0);
        assert_true(!r.pressure.known && !r.urgent && !r.pressure.free_kb);
    }
}

#define FIGURES                                                                                    \
    "v=1 seq=7 total_kb=200 available_kb=40 swap_used_kb=0 steal_ms=0 free_kb=1 cache_kb=3 "       \
    "active_kb=2 rise_kb=4 limit_kb=5 read_kb=9 refault_kb=6 swap_in_kb=1 stall_ms=8 kills=1"

static void test_an_agent_says_what_it_holds(void **unused)
{
    struct hv_report r;
    const struct pressure *p = &r.pressure;
    (void)unused;

    assert_int_equal(parse(&r, FIGURES), 0);
    assert_true(r.present && !p->known); /* so it is offered no memory */

    assert_int_equal(parse(&r, FIGURES " hold_scope=2 holds=3 held_ms=4 capped_kb=5 io_stall_ms=6"),
                     0);
    assert_true(p->hold_scope == HOLD_CGROUPS && p->holds == 3 && p->held_ms == 4);
    assert_true(p->capped_kb == 5 && p->io_stall_ms == 6);

    assert_int_equal(parse(&r, FIGURES " hold_scope=9"), 0); /* of a later agent */
    assert_int_equal(parse(&r, FIGURES " hold_scope=256"), VI_EPROTO);
    assert_int_equal(parse(&r, FIGURES " holds=4294967296"), VI_EPROTO);
    assert_int_equal(parse(&r, FIGURES " held_ms=1 held_ms=1"), VI_EPROTO);
}

static void test_the_longest_report_fits(void **unused)
{
    struct hv_report r;
    char text[HV_REPORT_MAX];
    (void)unused;

    memset(&r, 0xff, sizeof r);
    r.urgent = r.hotplug = r.pressure.known = r.present = true;
    assert_in_range(hv_report_format(&r, text), 1, HV_REPORT_MAX - 1);
    assert_int_equal(parse(&r, text), 0);
    assert_int_equal(r.vmcoreinfo, UINT64_C(1) << 34);
}

static void test_guest_tools(void **unused)
{
    static const char *const bad[] = {"",    "-1",   "12 kB",       " 12",
                                      "1e6", "0x10", "68719476737", "18446744073709551617"};
    struct hv_report r;
    (void)unused;
    assert_int_equal(hv_report_parse_tools(&r, "1234567", 6, 262144), 0);
    assert_true(r.present && r.by == HV_BY_TOOLS);
    assert_int_equal(r.available_kb, 123456);
    assert_int_equal(r.total_kb, 262144);

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(hv_report_parse_tools(&r, bad[i], strlen(bad[i]), 262144), VI_EPROTO);
        assert_false(r.present);
    }
    assert_int_equal(hv_report_parse_tools(&r, NULL, 0, 262144), VI_EPROTO);
}

static void test_names(void **unused)
{
    (void)unused;
    assert_string_equal(hv_state_name(HV_SUSPENDED), "suspended");
    assert_string_equal(hv_reason_name(HV_REASON_NONE), "");
    assert_string_equal(hv_reason_name(HV_REBOOT), "reboot");
    assert_string_equal(hv_type_name(HV_PVH), "pvh");
    assert_string_equal(hv_type_name((enum hv_type)9), "unknown");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_good),
        cmocka_unit_test(test_order_newline_and_later_words),
        cmocka_unit_test(test_bad),
        cmocka_unit_test(test_too_long_and_none),
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_the_longest_report_fits),
        cmocka_unit_test(test_guest_tools),
        cmocka_unit_test(test_an_agent_says_what_it_holds),
        cmocka_unit_test(test_written_and_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
