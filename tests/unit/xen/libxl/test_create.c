/* A failure to make a domain isn't lost, whichever way libxl reports it. */
#include "tests/unit/unit.h"
#include "xen/libxl/internal.h"

static struct backend lx = {.queue_end = &lx.queue};
static bool by_callback;
static int result;

/* Takes the place of libxl's own. */
int libxl_domain_create_new(libxl_ctx *ctx, libxl_domain_config *c, uint32_t *domid,
                            const libxl_asyncop_how *how, const libxl_asyncprogress_how *console)
{
    (void)c, (void)domid, (void)console;
    if (!by_callback)
        return ERROR_NOMEM;
    how->callback(ctx, ERROR_NOMEM, how->u.for_callback);
    return 0;
}

static void made(struct backend_op *op)
{
    result = op->rc;
    backend_finish(op, 0, "%s", "");
}

static void make(struct backend_op *op)
{
    backend_make_then(op, made);
}

static void test_failure(void **unused)
{
    uv_loop_t *loop = uv_default_loop();
    (void)unused;
    uv_timer_init(loop, &lx.queue_timer);
    lx.queue_timer.data = &lx;
    for (int way = 0; way < 2; way++) {
        by_callback = way;
        result = 0;
        assert_non_null(backend_op_new(&lx, make));
        uv_run(loop, UV_RUN_DEFAULT);
        assert_int_equal(result, ERROR_NOMEM);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_failure)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
