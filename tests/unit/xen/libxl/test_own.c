/* A guest's configured weight, memory and cap follow it through `xl save` and `xl migrate`. */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"
#include "xen/libxl/options.h"
#include "xen/libxl/pulses.h"

#define MIB 1024

static struct backend lx;
static struct backend_dom *const dom = &lx.doms[0];
static void *context[8192]; /* enough for libxl to read and write JSON */
static json_t *xenstore;
static struct domain {
    int weight, cap;
    char stored[2048];
    unsigned reads_until_hotplug;
} is;

/* ---- in place of Xen's own ---- */

xc_interface *xc_interface_open(xentoollog_logger *a, xentoollog_logger *b, unsigned flags)
{
    (void)a, (void)b, (void)flags;
    return (xc_interface *)&is;
}

int libxl_domain_info(libxl_ctx *ctx, libxl_dominfo *info, uint32_t domid)
{
    (void)ctx;
    info->domid = domid;
    return 0;
}

int libxl_domain_sched_params_get(libxl_ctx *ctx, uint32_t domid, libxl_domain_sched_params *s)
{
    (void)ctx, (void)domid;
    s->weight = is.weight;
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

int libxl_userdata_retrieve(libxl_ctx *ctx, uint32_t domid, const char *id, uint8_t **data,
                            int *len)
{
    (void)ctx, (void)domid, (void)id;
    *data = (uint8_t *)strdup(is.stored);
    *len = (int)strlen(is.stored) + 1;
    if (is.reads_until_hotplug && !--is.reads_until_hotplug)
        strcpy(is.stored, "{\"c_info\":{\"type\":\"pvh\"},\"disks\":[{\"vdev\":\"xvdz\"}]}");
    return 0;
}

int libxl_userdata_store(libxl_ctx *ctx, uint32_t domid, const char *id, const uint8_t *data,
                         int len)
{
    (void)ctx, (void)domid, (void)id;
    assert_in_range(len, 1, sizeof is.stored);
    memcpy(is.stored, data, (size_t)len);
    return 0;
}

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    const char *text = json_string_value(json_object_get(xenstore, path));
    (void)h, (void)t;

    errno = ENOENT;
    *len = text ? (unsigned)strlen(text) : 0;
    return text ? strdup(text) : NULL;
}

bool xs_write(struct xs_handle *h, xs_transaction_t t, const char *path, const void *data,
              unsigned len)
{
    (void)h, (void)t;
    return !json_object_set_new(xenstore, path, json_stringn(data, len));
}

bool xs_rm(struct xs_handle *h, xs_transaction_t t, const char *path)
{
    (void)h, (void)t;
    (void)json_object_del(xenstore, path);
    return true;
}

/* ---- the tests ---- */

static void set_target(unsigned mib)
{
    char text[16];

    snprintf(text, sizeof text, "%u", mib * MIB);
    assert_true(backend_xs_write(&lx, text, "/local/domain/%u/memory/target", dom->domid));
}

static void start_agent(uint32_t domid)
{
    *dom = (struct backend_dom){.domid = domid};
    backend_slow_recall(&lx, dom);
    (void)backend_own_look(&lx, dom);
}

static void violin_sets(int weight, unsigned mib)
{
    assert_true(backend_own_write(&lx, dom, &dom->own.weight.gets, (uint64_t)weight));
    is.weight = weight;
    assert_true(backend_own_write(&lx, dom, &dom->own.kb.gets, mib * MIB));
    set_target(mib);
}

/* Builds the next domain as libxl does, with the last one's present values and its `xsdata`. */
static void xl_restores(unsigned mib, json_t *notes_there)
{
    libxl_domain_config c;

    libxl_domain_config_init(&c);
    assert_true(backend_stored(&lx, dom->domid, &c));
    json_decref(xenstore);
    xenstore = notes_there;
    dom->domid++;
    for (char **pair = c.c_info.xsdata; pair && *pair; pair += 2)
        assert_true(backend_xs_write(&lx, pair[1], "/local/domain/%u/%s", dom->domid, pair[0]));
    libxl_domain_config_dispose(&c);

    set_target(mib);
    start_agent(dom->domid);
}

static void assert_own(unsigned weight, unsigned mib)
{
    assert_true(backend_own_look(&lx, dom));
    assert_int_equal(dom->own.weight.own, weight);
    assert_int_equal(dom->own.kb.own, mib * MIB);
}

static int xl_creates(void **unused)
{
    (void)unused;
    is = (struct domain){.weight = 256, .stored = "{\"c_info\":{\"type\":\"pvh\"}}"};
    json_decref(xenstore);
    xenstore = json_object();
    dom->domid = 1;
    set_target(1024);
    start_agent(1);
    assert_null(strstr(is.stored, "xsdata"));
    return 0;
}

static void test_reboots_of_the_host_change_nothing(void **unused)
{
    (void)unused;
    for (unsigned reboots = 1; reboots <= 3; reboots++) {
        violin_sets(is.weight / 3, 1024 / (1 + reboots));
        xl_restores(1024 / (1 + reboots), json_object());
        assert_own(256, 1024);
        assert_int_equal(backend_memory_boot(&lx, dom), 1024 * MIB);
    }

    violin_sets(700, 2000);
    start_agent(dom->domid);
    assert_own(256, 1024);
}

static void test_what_the_operator_has_set_since_counts(void **unused)
{
    (void)unused;
    violin_sets(85, 512);
    is.weight = 300; /* and no agent has seen that */
    xl_restores(512, json_object());
    assert_own(300, 1024);

    violin_sets(100, 400);
    assert_own(300, 1024);
    set_target(512);
    assert_own(300, 512);
    xl_restores(512, json_object());
    assert_own(300, 512);
}

static void test_a_guest_that_returns_has_the_newer_note(void **unused)
{
    (void)unused;
    violin_sets(85, 512);
    json_t *at_home = json_deep_copy(xenstore);

    xl_restores(512, json_object());
    is.weight = 600;
    violin_sets(200, 700);
    xl_restores(700, at_home);
    assert_own(600, 1024);
}

static void test_a_guest_that_was_saved_while_slowed_gets_its_cap_back(void **unused)
{
    (void)unused;
    is.cap = 150;
    backend_slow(&lx, dom, 20);
    assert_int_equal(is.cap, 20);

    xl_restores(1024, json_object());
    backend_unslow(&lx, dom);
    assert_int_equal(is.cap, 150);
    assert_null(strstr(is.stored, OPTION_SLOWED_KEY));

    start_agent(dom->domid);
    assert_int_equal(dom->slowed, 0);
}

static void test_a_lenders_limit_doesnt_become_the_guests_cap(void **unused)
{
    (void)unused;
    for (int own = 0; own <= 300; own += 300) {
        is.cap = own;
        is.cap = (int)backend_sched_cap(&lx, dom->domid, 80);
        start_agent(dom->domid);
        is.cap = (int)backend_sched_cap(&lx, dom->domid, 40);
        backend_slow(&lx, dom, 20); /* a migration that fails leaves the limit */
        backend_unslow(&lx, dom);
        assert_int_equal(is.cap, 40);

        xl_restores(1024, json_object());
        backend_unslow(&lx, dom);
        assert_int_equal(is.cap, own);
        assert_null(strstr(is.stored, OPTION_LIMITED_KEY));
        start_agent(dom->domid);
        assert_int_equal(dom->slowed, 0);
    }
}

static void test_a_disk_that_xl_attaches_meanwhile_stays(void **unused)
{
    (void)unused;
    is.reads_until_hotplug = 1;
    assert_true(backend_store_note(&lx, dom->domid, OPTION_OWN_KEY, "1"));
    assert_true(strstr(is.stored, "xvdz") && strstr(is.stored, OPTION_OWN_KEY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_reboots_of_the_host_change_nothing, xl_creates),
        cmocka_unit_test_setup(test_what_the_operator_has_set_since_counts, xl_creates),
        cmocka_unit_test_setup(test_a_guest_that_returns_has_the_newer_note, xl_creates),
        cmocka_unit_test_setup(test_a_guest_that_was_saved_while_slowed_gets_its_cap_back,
                               xl_creates),
        cmocka_unit_test_setup(test_a_lenders_limit_doesnt_become_the_guests_cap, xl_creates),
        cmocka_unit_test_setup(test_a_disk_that_xl_attaches_meanwhile_stays, xl_creates)};

    lx.ctx = (libxl_ctx *)context;
    lx.n_doms = 1;
    lx.pulses = pulses_new();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
