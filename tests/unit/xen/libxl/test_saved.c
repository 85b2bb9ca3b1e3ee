/* A scan tells the disks of `xl save`, but not of a migration. */
#include <errno.h>
#include <stdlib.h>

#include "tests/unit/unit.h"
#include "xen/disks/host/host_internal.h"
#include "xen/libxl/internal.h"

#define DOMID 7

static struct backend lx;
static struct disk_host host;
static bool suspended;

/* ---- in place of Xen's own ---- */

libxl_dominfo *libxl_list_domain(libxl_ctx *ctx, int *n)
{
    libxl_dominfo *info = calloc(1, sizeof *info);
    (void)ctx;
    *info = (libxl_dominfo){
        .domid = DOMID, .shutdown = suspended, .shutdown_reason = LIBXL_SHUTDOWN_REASON_SUSPEND};
    *n = 1;
    return info;
}

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    (void)h, (void)t, (void)path, (void)len;
    errno = ENOENT;
    return NULL;
}

char *libxl_domid_to_name(libxl_ctx *ctx, uint32_t domid)
{
    (void)ctx, (void)domid;
    errno = ENOENT;
    return NULL;
}

/* ---- the test ---- */

static enum disk_news scan(bool is_suspended, struct backend_op *under_way)
{
    suspended = is_suspended;
    lx.ops = under_way;
    lx.swept_at = lx.anchors_swept_at = vi_clock_boottime();
    backend_scan(&lx, true);
    return host.seen[0].use.news;
}

static void test_who_has_suspended_it(void **unused)
{
    struct backend_op migration = {.domid = DOMID, .exclusive = true};
    (void)unused;
    assert_int_equal(scan(true, &migration), NEWS_NONE);
    assert_int_equal(scan(true, NULL), NEWS_NONE);
    assert_int_equal(scan(false, NULL), NEWS_NONE);
    assert_int_equal(scan(true, NULL), NEWS_SAVED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_who_has_suspended_it)};

    pthread_mutex_init(&host.lock, NULL);
    host.tends_soon = true;
    host.seen[host.n_seen++] = (struct disk_seen){.device = "/dev/mapper/web"};
    lx.disks = &host.disks;
    lx.doms[lx.n_doms++] = (struct backend_dom){
        .domid = DOMID,
        .state = HV_RUNNING,
        .memory_known = true,
        .serial_known = true,
        .st = {.read_at = 1, .n_disks = 1, .disks = {{.kind = HV_DISK_MOVABLE}}}};
    uv_timer_init(uv_default_loop(), &lx.scan_timer);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
