/* A parked guest's cap, and all that ends it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

#define DOMID 7
#define OWN   150
#define TINY  1

static struct backend lx;
static struct backend_dom *const dom = &lx.doms[0];
static struct domain {
    int cap, cap_when_asked, err;
    bool refuses_caps;
    char note[32];
} is;

/* ---- in place of Xen's own ---- */

int libxl_domain_info(libxl_ctx *ctx, libxl_dominfo *info, uint32_t domid)
{
    (void)ctx;
    info->domid = domid;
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
    if (is.refuses_caps)
        return ERROR_FAIL;
    is.cap = s->cap;
    return 0;
}

int libxl_domain_reboot(libxl_ctx *ctx, uint32_t domid, const libxl_asyncop_how *how)
{
    (void)ctx, (void)domid, (void)how;
    is.cap_when_asked = is.cap;
    return ERROR_NOPARAVIRT;
}

static bool is_note(const char *path)
{
    return strstr(path, "/tool/violin/slowed/") == path;
}

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    const char *text = is_note(path) ? is.note : strstr(path, "/memory/target") ? "262144" : "";
    (void)h, (void)t;

    errno = ENOENT;
    *len = (unsigned)strlen(text);
    return text[0] ? strdup(text) : NULL;
}

bool xs_write(struct xs_handle *h, xs_transaction_t t, const char *path, const void *data,
              unsigned len)
{
    (void)h, (void)t;
    if (is_note(path))
        snprintf(is.note, sizeof is.note, "%.*s", (int)len, (const char *)data);
    return true;
}

bool xs_rm(struct xs_handle *h, xs_transaction_t t, const char *path)
{
    return xs_write(h, t, path, "", 0);
}

/* ---- the tests ---- */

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

static void park(void)
{
    assert_int_equal(change(HV_SET_PARKED, TINY), 0);
    assert_true(dom->parked);
    assert_int_equal(is.cap, TINY);
}

static void runs_with(int cap)
{
    assert_false(dom->parked);
    assert_int_equal(is.cap, cap);
    assert_string_equal(is.note, "");
}

static int start_parked(void **unused)
{
    (void)unused;
    is = (struct domain){.cap = OWN};
    *dom = (struct backend_dom){.domid = DOMID};
    park();
    return 0;
}

static void test_it_keeps_its_own_cap(void **unused)
{
    libxl_domain_sched_params shown;
    (void)unused;

    park();
    assert_int_equal(backend_sched_get(&lx, DOMID, &shown), 0);
    assert_int_equal(shown.cap, OWN);
    assert_int_equal(change(HV_SET_PARKED, 0), 0);
    runs_with(OWN);

    park();
    struct backend_op *op = request(backend_step_set_sched);
    op->weight = HV_WEIGHT;
    op->cap = 40;
    assert_int_equal(outcome(), 0);
    assert_int_equal(is.cap, TINY);
    assert_int_equal(change(HV_SET_PARKED, 0), 0);
    runs_with(40);
}

static void test_it_ends_with_the_peer(void **unused)
{
    (void)unused;
    backend_offers_peer(&lx.base, HV_PEER_ACTS);
    assert_int_equal(is.cap, TINY);
    backend_offers_peer(&lx.base, HV_PEER_SILENT);
    runs_with(OWN);

    park();
    backend_offers_peer(&lx.base, HV_PEER_GONE);
    runs_with(OWN);
}

static void test_the_next_agent_ends_it(void **unused)
{
    (void)unused;
    *dom = (struct backend_dom){.domid = DOMID};
    backend_slow_recall(&lx, dom);
    backend_unslow(&lx, dom);
    runs_with(OWN);
}

static void stays_open(struct backend_op *op)
{
    op->exclusive = true;
}

static void test_it_lasts_until_a_copy_stops(void **unused)
{
    struct backend_op *copy = request(stays_open);
    (void)unused;

    assert_int_equal(change(HV_SET_PARKED, 0), 0);
    backend_slow(&lx, dom, 50);
    park();
    backend_slow(&lx, dom, 25);
    backend_unslow(&lx, dom);
    assert_int_equal(is.cap, TINY);

    backend_wake(copy);
    assert_int_equal(change(HV_SET_PARKED, TINY), VI_EAGAIN);
    runs_with(OWN);

    backend_finish(copy, VI_EIO, "the stream broke");
    park();
}

static void test_it_wakes_to_reboot_or_freeze(void **unused)
{
    (void)unused;
    request(backend_step_ask_reboot);
    assert_int_equal(change(HV_SET_PARKED, TINY), VI_EAGAIN);
    assert_int_equal(is.cap_when_asked, OWN);

    dom->awake_until -= HV_AWAKE_LASTS;
    park();
    (void)change(HV_SET_FREEZE, 1);
    assert_int_equal(change(HV_SET_PARKED, TINY), VI_EAGAIN);
    runs_with(OWN);
}

static void test_a_failure_is_told_and_mended(void **unused)
{
    (void)unused;
    is.refuses_caps = true;
    assert_int_equal(change(HV_SET_PARKED, 0), 0);
    assert_int_equal(change(HV_SET_PARKED, TINY), VI_EIO);

    is.refuses_caps = false;
    backend_unslow(&lx, dom); /* as each scan does */
    runs_with(OWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_it_keeps_its_own_cap, start_parked),
        cmocka_unit_test_setup(test_it_ends_with_the_peer, start_parked),
        cmocka_unit_test_setup(test_the_next_agent_ends_it, start_parked),
        cmocka_unit_test_setup(test_it_lasts_until_a_copy_stops, start_parked),
        cmocka_unit_test_setup(test_it_wakes_to_reboot_or_freeze, start_parked),
        cmocka_unit_test_setup(test_a_failure_is_told_and_mended, start_parked)};
    lx.n_doms = 1;
    lx.queue_end = &lx.queue;
    lx.loop = uv_default_loop();
    uv_timer_init(lx.loop, &lx.queue_timer);
    lx.queue_timer.data = &lx;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
