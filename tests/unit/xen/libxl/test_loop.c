/* libxl's timeouts in a loop that was blocked. The test stands in for libxl. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <poll.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/time.h>
#include <unistd.h>

#include "xen/libxl/internal.h"

#define LIMIT_US 50000

static struct backend lx;
static const libxl_osevent_hooks *given;
static void *registration;
static char heard[64];

void libxl_osevent_register_hooks(libxl_ctx *ctx, const libxl_osevent_hooks *hooks, void *user)
{
    (void)ctx, (void)user;
    given = hooks;
}

void libxl_childproc_setmode(libxl_ctx *ctx, const libxl_childproc_hooks *hooks, void *user)
{
    (void)ctx, (void)hooks, (void)user;
}

void libxl_osevent_occurred_fd(libxl_ctx *ctx, void *for_libxl, int fd, short events, short revents)
{
    (void)ctx, (void)for_libxl, (void)events, (void)revents;
    strcat(heard, "event ");
    given->fd_deregister(&lx, fd, registration);
}

void libxl_osevent_occurred_timeout(libxl_ctx *ctx, void *for_libxl)
{
    (void)ctx, (void)for_libxl;
    strcat(heard, "timeout");
}

static void an_event_comes_before_its_overdue_timeout(void **state)
{
    int ready = eventfd(1, 0);
    struct timeval limit;
    void *timeout;
    (void)state;

    lx.loop = uv_default_loop();
    assert_int_equal(backend_loop_open(&lx), 0);
    uv_close((uv_handle_t *)&lx.sigchld, NULL);
    assert_int_equal(given->fd_register(&lx, ready, &registration, POLLIN, NULL), 0);
    gettimeofday(&limit, NULL);
    limit.tv_usec += LIMIT_US;
    assert_int_equal(given->timeout_register(&lx, &timeout, limit, NULL), 0);

    usleep(2 * LIMIT_US);
    uv_run(lx.loop, UV_RUN_DEFAULT);
    assert_string_equal(heard, "event timeout");
    assert_int_equal(uv_loop_close(lx.loop), 0);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_event_comes_before_its_overdue_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
