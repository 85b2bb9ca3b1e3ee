/* A running guest's maximum, raised by Violin or by `xl mem-max`. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#include <xenctrl.h>

#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

#define DOMID        7
#define GIB          (UINT64_C(1) << 20)
#define POOL(max_kb) (1024 + (max_kb) / 256)

static struct backend lx;
static void *context[8192]; /* enough for libxl to read and write JSON */
static struct domain {
    uint64_t max_kb, pool_kb, free_kb;
    char stored[4096], why[256];
    int err;
} is;

/* ---- in place of Xen's own ---- */

int libxl_domain_info(libxl_ctx *ctx, libxl_dominfo *info, uint32_t domid)
{
    (void)ctx;
    info->domid = domid;
    info->current_memkb = GIB;
    return 0;
}

int libxl_get_physinfo(libxl_ctx *ctx, libxl_physinfo *info)
{
    (void)ctx;
    info->free_pages = is.free_kb / 4;
    return 0;
}

int libxl_domain_need_memory(libxl_ctx *ctx, libxl_domain_config *c, uint32_t domid, uint64_t *kb)
{
    libxl_domain_build_info *b = &c->b_info;
    (void)ctx, (void)domid;
    if (b->shadow_memkb == LIBXL_MEMKB_DEFAULT)
        b->shadow_memkb = POOL(b->max_memkb);
    *kb = b->target_memkb + b->shadow_memkb;
    return c->num_pcidevs && b->target_memkb < b->max_memkb ? ERROR_INVAL : 0;
}

int libxl_userdata_retrieve(libxl_ctx *ctx, uint32_t domid, const char *id, uint8_t **data,
                            int *len)
{
    (void)ctx, (void)domid, (void)id;
    *data = (uint8_t *)strdup(is.stored);
    *len = (int)strlen(is.stored) + 1;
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

int xc_get_paging_mempool_size(xc_interface *xc, uint32_t domid, uint64_t *size)
{
    (void)xc, (void)domid;
    *size = is.pool_kb * 1024;
    return is.pool_kb ? 0 : -1;
}

int xc_set_paging_mempool_size(xc_interface *xc, uint32_t domid, uint64_t size)
{
    (void)xc, (void)domid;
    is.pool_kb = size / 1024;
    return 0;
}

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    char text[24];
    (void)h, (void)t;
    errno = ENOENT;
    *len = (unsigned)snprintf(text, sizeof text, "%llu", (unsigned long long)is.max_kb);
    return strcmp(path, "/local/domain/7/memory/static-max") ? NULL : strdup(text);
}

bool xs_write(struct xs_handle *h, xs_transaction_t t, const char *path, const void *data,
              unsigned len)
{
    (void)h, (void)t, (void)len;
    assert_string_equal(path, "/local/domain/7/memory/static-max");
    is.max_kb = strtoull(data, NULL, 10);
    return true;
}

/* ---- the tests ---- */

/* A guest of 1 GiB. The texts are JSON with single quotes. */
static void start(const char *type, const char *of_type, const char *build, const char *devices)
{
    is = (struct domain){.max_kb = GIB, .pool_kb = POOL(GIB), .free_kb = GIB};
    snprintf(is.stored, sizeof is.stored,
             "{'c_info':{'type':'%s'},'b_info':{'max_memkb':1048576,'target_memkb':1048576,"
             "'type.%s':{%s}%s}%s}",
             type, type, of_type, build, devices);
    for (char *c; (c = strchr(is.stored, '\''));)
        *c = '"';
    lx.doms[0] = (struct backend_dom){.domid = DOMID, .st = {.max_kb = GIB, .good_until = 1}};
}

static void on_done(void *arg, int err, const char *detail)
{
    (void)arg;
    is.err = err;
    snprintf(is.why, sizeof is.why, "%s", detail);
}

static int set_maximum(uint64_t kb)
{
    struct backend_op *op = backend_op_new(&lx, backend_step_change);

    op->domid = DOMID;
    op->setting = HV_SET_MAX_MEMORY;
    op->value = kb;
    op->cb = (struct hv_reply){.kind = REPLY_DONE, .done = on_done};
    op->callback = true;
    uv_run(lx.loop, UV_RUN_DEFAULT);
    return is.err;
}

static void is_raised(uint64_t pool_kb, uint64_t stored_pool_kb)
{
    libxl_domain_config c;

    assert_int_equal(set_maximum(8 * GIB), 0);
    assert_int_equal(is.max_kb, 8 * GIB);
    assert_int_equal(is.pool_kb, pool_kb);

    libxl_domain_config_init(&c);
    assert_true(backend_stored(&lx, DOMID, &c));
    assert_int_equal(c.b_info.shadow_memkb, stored_pool_kb);
    libxl_domain_config_dispose(&c);
}

static void is_refused(uint64_t kb, const char *why)
{
    assert_int_not_equal(set_maximum(kb), 0);
    assert_non_null(strstr(is.why, why));
    assert_int_equal(is.max_kb, GIB);
    assert_int_equal(is.pool_kb, POOL(GIB));
}

static void test_the_pool_grows_with_it(void **unused)
{
    (void)unused;
    start("pvh", "", "", "");
    is_raised(POOL(8 * GIB), LIBXL_MEMKB_DEFAULT);

    start("hvm", "", ",'shadow_memkb':5120", ",'disks':[{'is_cdrom':1,'format':'empty'}]");
    is_raised(POOL(8 * GIB), POOL(8 * GIB));

    start("pvh", "", ",'shadow_memkb':65536", "");
    is.pool_kb = 65536;
    is_raised(65536, 65536);

    start("pv", "", "", "");
    is.pool_kb = 0;
    is_raised(0, LIBXL_MEMKB_DEFAULT);
}

static void test_refusals_change_nothing(void **unused)
{
    (void)unused;
    start("pvh", "", "", "");
    is_refused(GIB / 2, "only rise");
    is_refused(1024 * GIB, "page tables");

    start("pvh", "'pvshim':'True'", "", "");
    is_refused(2 * GIB, "shim");
    start("hvm", "", "", ",'pcidevs':[{'bus':1}]");
    is_refused(2 * GIB, "`pci`");
    start("hvm", "'usbdevice_list':['tablet']", "", "");
    is_refused(2 * GIB, "USB");
    start("hvm", "", "", ",'disks':[{'is_cdrom':1,'format':'raw'}]");
    is_refused(2 * GIB, "CD drive");
}

static void test_xl_mem_max(void **unused)
{
    struct backend_dom *dom = &lx.doms[0];
    (void)unused;
    start("pvh", "", ",'shadow_memkb':4096", "");
    is.pool_kb = 4096;
    backend_look_at_maximum(&lx, dom);
    backend_follow_maximum(&lx, dom);
    assert_int_equal(dom->st.good_until, 1);
    assert_int_equal(is.pool_kb, 4096);

    is.max_kb = 4 * GIB;
    is.free_kb = 0;
    backend_look_at_maximum(&lx, dom);
    backend_follow_maximum(&lx, dom);
    assert_int_equal(dom->st.max_kb, 4 * GIB);
    assert_int_equal(dom->st.good_until, 0);
    assert_int_equal(is.pool_kb, 4096);

    is.free_kb = GIB;
    backend_follow_maximum(&lx, dom);
    assert_int_equal(is.pool_kb, POOL(4 * GIB));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_pool_grows_with_it),
                                       cmocka_unit_test(test_refusals_change_nothing),
                                       cmocka_unit_test(test_xl_mem_max)};
    lx.ctx = (libxl_ctx *)context;
    lx.n_doms = 1;
    lx.queue_end = &lx.queue;
    lx.loop = uv_default_loop();
    uv_timer_init(lx.loop, &lx.queue_timer);
    lx.queue_timer.data = &lx;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
