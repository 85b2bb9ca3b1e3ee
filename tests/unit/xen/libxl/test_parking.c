/* A parked guest's pause and its pulses, all that ends them, and pulses for a small cap. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/parking.h"
#include "xen/libxl/pulses.h"

#define DOMID 7
#define VCPUS 8
#define OWN   500 /* the guest's own cap */

static struct backend lx;
static struct backend_dom *const dom = &lx.doms[0];
static struct domain {
    int cap, pauses; /* Xen counts pauses */
    int cap_in_pulse, pauses_in_pulse, pauses_when_asked;
    bool refuses_pauses, is_parked_for_fence;
    char parked_note[8], slowed_note[32];
    int err;
} is;

/* ---- in place of Xen's own ---- */

xc_interface *xc_interface_open(xentoollog_logger *a, xentoollog_logger *b, unsigned flags)
{
    (void)a, (void)b, (void)flags;
    return (xc_interface *)&is;
}

int xc_interface_close(xc_interface *xc)
{
    (void)xc;
    return 0;
}

int xc_domain_pause(xc_interface *xc, uint32_t domid)
{
    (void)xc, (void)domid;
    assert_true(is.is_parked_for_fence);
    is.pauses += !is.refuses_pauses;
    return is.refuses_pauses ? -1 : 0;
}

int xc_domain_unpause(xc_interface *xc, uint32_t domid)
{
    (void)xc, (void)domid;
    assert_true(is.is_parked_for_fence);
    if (!is.pauses)
        return -1;
    is.pauses--;
    return 0;
}

int xc_domain_getinfolist(xc_interface *xc, uint32_t first, unsigned most, xc_domaininfo_t *info)
{
    (void)xc, (void)first, (void)most;
    *info = (xc_domaininfo_t){
        .domain = DOMID, .flags = is.pauses ? XEN_DOMINF_paused : 0, .nr_online_vcpus = VCPUS};
    return 1;
}

int xc_sched_credit2_domain_get(xc_interface *xc, uint32_t id, struct xen_domctl_sched_credit2 *s)
{
    (void)xc, (void)id;
    s->cap = (uint16_t)is.cap;
    return 0;
}

int xc_sched_credit2_domain_set(xc_interface *xc, uint32_t id, struct xen_domctl_sched_credit2 *s)
{
    (void)xc, (void)id;
    assert_int_equal(s->weight, 0);
    is.cap = s->cap;
    return 0;
}

/* Only a pulse sleeps. */
int usleep(useconds_t us)
{
    assert_int_equal(us, 10 * VI_MSEC);
    is.cap_in_pulse = is.cap;
    is.pauses_in_pulse = is.pauses;
    return 0;
}

int libxl_domain_info(libxl_ctx *ctx, libxl_dominfo *info, uint32_t domid)
{
    (void)ctx;
    info->domid = domid;
    info->paused = is.pauses > 0;
    return 0;
}

int libxl_get_scheduler(libxl_ctx *ctx)
{
    (void)ctx;
    return LIBXL_SCHEDULER_CREDIT2;
}

int libxl_domain_sched_params_get(libxl_ctx *ctx, uint32_t domid, libxl_domain_sched_params *s)
{
    (void)ctx, (void)domid;
    s->cap = is.cap;
    return 0;
}

int libxl_domain_sched_params_set(libxl_ctx *ctx, uint32_t domid,
                                  const libxl_domain_sched_params *s)
{
    (void)ctx, (void)domid;
    is.cap = s->cap;
    return 0;
}

int libxl_domain_reboot(libxl_ctx *ctx, uint32_t domid, const libxl_asyncop_how *how)
{
    (void)ctx, (void)domid, (void)how;
    is.pauses_when_asked = is.pauses;
    return ERROR_NOPARAVIRT;
}

static bool is_below(const char *path, const char *directory)
{
    return strstr(path, directory) == path;
}

int libxl_userdata_retrieve(libxl_ctx *ctx, uint32_t domid, const char *id, uint8_t **data,
                            int *len)
{
    (void)ctx, (void)domid, (void)id, (void)data, (void)len;
    return ERROR_FAIL;
}

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    const char *text = is_below(path, "/tool/violin/slowed/")  ? is.slowed_note
                       : is_below(path, "/tool/violin/parked") ? is.parked_note
                       : strstr(path, "/memory/target")        ? "262144"
                                                               : "";
    (void)h, (void)t;

    errno = ENOENT;
    *len = (unsigned)strlen(text);
    return text[0] ? strdup(text) : NULL;
}

char **xenstore_list(struct xs_handle *h, const char *path, unsigned *n)
{
    char **names = calloc(1, sizeof *names);
    (void)h;

    assert_string_equal(path, "/tool/violin/parked");
    names[0] = is.parked_note;
    *n = is.parked_note[0] != '\0';
    return names;
}

bool xs_write(struct xs_handle *h, xs_transaction_t t, const char *path, const void *data,
              unsigned len)
{
    (void)h, (void)t;
    if (is_below(path, "/tool/violin/slowed/"))
        snprintf(is.slowed_note, sizeof is.slowed_note, "%.*s", (int)len, (const char *)data);
    if (is_below(path, "/tool/violin/parked/"))
        snprintf(is.parked_note, sizeof is.parked_note, "%s", len ? strrchr(path, '/') + 1 : "");
    return true;
}

bool xs_rm(struct xs_handle *h, xs_transaction_t t, const char *path)
{
    return xs_write(h, t, path, "", 0);
}

/* ---- steps of the tests ---- */

static void tell_fence(void *arg, uint32_t domid, bool is_parked)
{
    (void)arg;
    assert_int_equal(domid, DOMID);
    is.is_parked_for_fence = is_parked;
}

static void on_done(void *arg, int err, const char *detail)
{
    (void)arg, (void)detail;
    is.err = err;
}

static struct backend_op *request(backend_step *step)
{
    return backend_request(&lx.base, step, DOMID, &dom->uuid, HV_REPLY(DONE, done, on_done, NULL));
}

static int outcome(void)
{
    uv_run(lx.loop, UV_RUN_DEFAULT);
    return is.err;
}

static int change(enum hv_setting what, uint64_t value)
{
    struct backend_op *op = request(backend_step_change);

    op->setting = what;
    op->value = value;
    return outcome();
}

static bool is_shown_as_paused(void)
{
    libxl_dominfo info;

    assert_int_equal(backend_lookup(&lx, DOMID, &dom->uuid, &info), 0);
    return info.paused;
}

static void park(void)
{
    assert_int_equal(change(HV_SET_PARKED, 1), 0);
    assert_true(dom->parked);
    assert_int_equal(is.pauses, 1);
}

static void assert_unparked(void)
{
    pulses_play(lx.pulses);
    assert_false(dom->parked || is.is_parked_for_fence);
    assert_int_equal(is.pauses, 0);
    assert_string_equal(is.parked_note, "");
}

static void start_agent(void)
{
    pulses_free(lx.pulses);
    lx.pulses = pulses_new();
    lx.peer = HV_PEER_ACTS;
    is.is_parked_for_fence = false;
    *dom = (struct backend_dom){.domid = DOMID};
    backend_unpark_leftovers(&lx);
    backend_slow_recall(&lx, dom);
}

static int start_running(void **unused)
{
    (void)unused;
    is = (struct domain){.cap = OWN};
    start_agent();
    return 0;
}

static int start_parked(void **unused)
{
    start_running(unused);
    park();
    return 0;
}

/* ---- parking ---- */

static void test_it_runs_in_each_pulse_and_counts_as_running(void **unused)
{
    (void)unused;
    park();
    for (int pulse = 0; pulse < 3; pulse++) {
        pulses_play(lx.pulses);
        assert_int_equal(is.pauses_in_pulse, 0);
        assert_int_equal(is.pauses, 1);
        assert_int_equal(is.cap, OWN);
        assert_false(is_shown_as_paused());
    }
    assert_int_equal(change(HV_SET_PARKED, 0), 0);
    assert_unparked();
}

static void test_another_pause_is_shown_and_outlasts_parking(void **unused)
{
    (void)unused;
    is.pauses++;
    pulses_play(lx.pulses);
    assert_int_equal(is.pauses_in_pulse, 1);
    assert_true(is_shown_as_paused());

    assert_int_equal(change(HV_SET_PARKED, 0), 0);
    assert_int_equal(change(HV_SET_PARKED, 1), VI_ESTATE);
    assert_int_equal(is.pauses, 1);
}

static void test_xl_unpause_lasts_until_the_next_pulse(void **unused)
{
    (void)unused;
    is.pauses = 0;
    pulses_play(lx.pulses);
    assert_int_equal(is.pauses, 1);
}

static void test_it_ends_with_the_peer(void **unused)
{
    (void)unused;
    backend_offers_peer(&lx.base, HV_PEER_ACTS);
    assert_int_equal(is.pauses, 1);
    backend_offers_peer(&lx.base, HV_PEER_SILENT);
    assert_unparked();

    backend_offers_peer(&lx.base, HV_PEER_ACTS);
    park();
    backend_offers_peer(&lx.base, HV_PEER_GONE);
    assert_int_equal(change(HV_SET_PARKED, 1), VI_ECANCELED); /* its last request */
    assert_unparked();
}

static void test_the_next_agent_ends_it(void **unused)
{
    (void)unused;
    start_agent();
    assert_unparked();
}

static void test_it_ends_with_the_domain(void **unused)
{
    (void)unused;
    backend_parking_gone(&lx, dom);
    is.pauses = 0;
    *dom = (struct backend_dom){.domid = DOMID};
    assert_unparked();
}

static void stays_open(struct backend_op *op)
{
    op->exclusive = true;
}

static void test_it_lasts_until_a_copy_stops(void **unused)
{
    struct backend_op *copy = request(stays_open);
    (void)unused;

    backend_slow(&lx, dom, 25);
    backend_unslow(&lx, dom);
    assert_int_equal(is.pauses, 1);

    backend_wake(copy);
    assert_int_equal(change(HV_SET_PARKED, 1), VI_EAGAIN);
    assert_unparked();

    backend_wake_only_for(copy, 0); /* as when it ignores the request to suspend */
    park();
    backend_wake(copy);
    backend_finish(copy, VI_EIO, "the stream broke");
    park();
}

static void test_it_wakes_to_reboot_or_freeze(void **unused)
{
    (void)unused;
    request(backend_step_ask_reboot);
    assert_int_equal(change(HV_SET_PARKED, 1), VI_EAGAIN);
    assert_int_equal(is.pauses_when_asked, 0);

    dom->grace.until -= HV_AWAKE_LASTS;
    park();
    (void)change(HV_SET_FREEZE, 1);
    assert_int_equal(change(HV_SET_PARKED, 1), VI_EAGAIN);
    assert_unparked();
}

static void test_it_stays_parked_without_an_allowance(void **unused)
{
    (void)unused;
    dom->grace.repaid_at = vi_clock_boottime() + GRACE_MOST * GRACE_PARTS;
    request(backend_step_ask_reboot);
    (void)outcome();
    assert_int_equal(is.pauses_when_asked, 1);
    assert_true(dom->parked);
}

static void test_a_failure_is_told_and_leaves_nothing(void **unused)
{
    (void)unused;
    is.refuses_pauses = true;
    assert_int_equal(change(HV_SET_PARKED, 1), VI_EIO);
    assert_unparked();
}

/* ---- small caps ---- */

static void assert_cap_in_pulse(int during, int after)
{
    pulses_play(lx.pulses);
    assert_int_equal(is.cap_in_pulse, during);
    assert_int_equal(is.cap, after);
}

static void test_pulses_lift_the_small_cap_of_a_slowed_guest(void **unused)
{
    (void)unused;
    backend_slow(&lx, dom, 250);
    assert_cap_in_pulse(250, 250);
    backend_slow(&lx, dom, 125);
    assert_cap_in_pulse(0, 125);
    backend_unslow(&lx, dom);
    assert_cap_in_pulse(OWN, OWN);
    assert_string_equal(is.slowed_note, "");
}

static void test_a_slowed_guest_keeps_its_own_cap(void **unused)
{
    struct backend_op *op = request(backend_step_set_sched);
    libxl_domain_sched_params shown;
    (void)unused;

    backend_slow(&lx, dom, VCPUS);
    assert_int_equal(backend_sched_get(&lx, DOMID, &shown), 0);
    assert_int_equal(shown.cap, OWN);

    op->weight = HV_WEIGHT;
    op->cap = 400;
    assert_int_equal(outcome(), 0);
    assert_int_equal(is.cap, VCPUS);

    is.cap = 0; /* the agent dies in a pulse */
    start_agent();
    backend_unslow(&lx, dom);
    assert_int_equal(is.cap, 400);
}

static void test_pulses_lift_a_visitors_cap_but_not_an_operators(void **unused)
{
    (void)unused;
    is.cap = 10;
    backend_guard_cap(&lx, dom);
    assert_cap_in_pulse(10, 10);

    dom->is_capped_visitor = true;
    backend_guard_cap(&lx, dom);
    assert_cap_in_pulse(0, 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_it_runs_in_each_pulse_and_counts_as_running, start_parked),
        cmocka_unit_test_setup(test_another_pause_is_shown_and_outlasts_parking, start_parked),
        cmocka_unit_test_setup(test_xl_unpause_lasts_until_the_next_pulse, start_parked),
        cmocka_unit_test_setup(test_it_ends_with_the_peer, start_parked),
        cmocka_unit_test_setup(test_the_next_agent_ends_it, start_parked),
        cmocka_unit_test_setup(test_it_ends_with_the_domain, start_parked),
        cmocka_unit_test_setup(test_it_lasts_until_a_copy_stops, start_parked),
        cmocka_unit_test_setup(test_it_wakes_to_reboot_or_freeze, start_parked),
        cmocka_unit_test_setup(test_it_stays_parked_without_an_allowance, start_parked),
        cmocka_unit_test_setup(test_a_failure_is_told_and_leaves_nothing, start_running),
        cmocka_unit_test_setup(test_pulses_lift_the_small_cap_of_a_slowed_guest, start_running),
        cmocka_unit_test_setup(test_a_slowed_guest_keeps_its_own_cap, start_running),
        cmocka_unit_test_setup(test_pulses_lift_a_visitors_cap_but_not_an_operators,
                               start_running)};
    lx.n_doms = 1;
    lx.fence.parked = tell_fence;
    lx.queue_end = &lx.queue;
    lx.loop = uv_default_loop();
    uv_timer_init(lx.loop, &lx.queue_timer);
    lx.queue_timer.data = &lx;

    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    pulses_free(lx.pulses);
    return failed;
}
