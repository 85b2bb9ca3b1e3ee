/* The soft reset that a guest's kexec and kdump need: the domain keeps its memory and goes on with
 * new devices. libxl does that only for HVM guests.
 *
 * libxl_domain_soft_reset() must not be called asynchronously, because at its end it writes to a
 * variable on the stack of that call. And the agent can't wait for it. So a child process does. */
#include <stdio.h>
#include <stdlib.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"

bool backend_asks_soft_reset(libxl_ctx *ctx, uint32_t domid)
{
    libxl_dominfo info;
    bool asks;

    libxl_dominfo_init(&info);
    asks = libxl_domain_info(ctx, &info, domid) == 0 && info.shutdown &&
           info.shutdown_reason == LIBXL_SHUTDOWN_REASON_SOFT_RESET;
    libxl_dominfo_dispose(&info);
    return asks;
}

/* ---- the child */

static bool reset(libxl_ctx *ctx, const char *text)
{
    libxl_domain_config c;
    uint32_t domid;
    bool done;

    if (libxl_domain_qualifier_to_domid(ctx, text, &domid) ||
        !backend_asks_soft_reset(ctx, domid)) {
        fprintf(stderr, "violin: `%s` is no domain that has asked for a soft reset\n", text);
        return false;
    }
    libxl_domain_config_init(&c);
    done = libxl_retrieve_domain_configuration(ctx, domid, &c, NULL) == 0 &&
           libxl_domain_soft_reset(ctx, &c, domid, NULL, NULL) == 0;
    libxl_domain_config_dispose(&c);
    return done;
}

int hypervisor_libxl_soft_reset_main(const char *domid)
{
    xentoollog_logger *log = (xentoollog_logger *)xtl_createlogger_stdiostream(stderr, XTL_WARN, 0);
    libxl_ctx *ctx = NULL;
    bool done = log && libxl_ctx_alloc(&ctx, LIBXL_VERSION, 0, log) == 0 && reset(ctx, domid);

    libxl_ctx_free(ctx);
    xtl_logger_destroy(log);
    return done ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* ---- the agent */

static void ended(struct backend_op *op, bool done)
{
    struct hv_event ev = {.kind = HV_EV_NO_SOFT_RESET, .domid = op->domid, .uuid = op->uuid};
    struct backend *lx = op->lx;

    if (!done && lx->base.on_event && !lx->closing)
        lx->base.on_event(lx->base.event_arg, &ev);
    op->rc = done ? 0 : ERROR_FAIL;
    backend_queue(op, op->step);
}

static void child_ended(uv_process_t *child, int64_t status, int signal)
{
    struct backend_op *op = child->data;

    op->child_running = false;
    if (status || signal)
        vi_log(VI_LOG_ERROR, "xen", "%s: its soft reset failed (status %d, signal %d)",
               op->config.c_info.name, (int)status, signal);
    ended(op, !status && !signal);
}

void backend_soft_reset_then(struct backend_op *op, backend_step *then)
{
    char verb[] = "soft-reset", domid[12], *args[] = {op->lx->self, verb, domid, NULL};

    snprintf(domid, sizeof domid, "%u", op->domid);
    op->step = then;
    if (op->config.c_info.type != LIBXL_DOMAIN_TYPE_HVM || !backend_spawn(op, args, child_ended))
        ended(op, false);
}
