/* The operations `file` and `rename`: a guest's own file (xen/xl_file.h), and the name by which
 * that is found. */
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "xen/libxl/internal.h"
#include "xen/xl_file.h"

#define FOLDER "/etc/xen"

static void step(struct backend_op *op)
{
    const struct backend_dom *dom = backend_find(op->lx, op->domid);
    char text[XL_FILE_SIZE], folder[PATH_MAX], why[200];

    if (!dom || !vi_id_equal(&dom->uuid, &op->uuid)) {
        backend_finish(op, VI_ENOTFOUND, "the guest is gone");
        return;
    }
    /* The peer or another host has chosen the name of such a guest, and could get any file by it.
     */
    if (dom->mark != BACKEND_UNMARKED) {
        backend_finish(op, VI_ENOTFOUND, "Violin has started it on this host, and not `xl`");
        return;
    }

    snprintf(folder, sizeof folder, "%s" FOLDER, op->lx->root);
    if (xl_file_find(folder, dom->name, &dom->uuid, text, why, sizeof why)) {
        backend_finish(op, VI_ENOTFOUND, "%s", why);
        return;
    }
    op->callback = false;
    op->cb.file(op->cb.arg, 0, "", text);
    backend_finish(op, 0, "%s", "");
}

int backend_file(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, hv_file_done *done,
                 void *arg)
{
    return backend_request(h, step, domid, uuid, HV_REPLY(FILE, file, done, arg)) ? 0 : VI_EFULL;
}

/* The peer could read any guest's file if it could give a domain of `xl` that guest's name. */
static bool would_get_a_file(const struct backend_op *op, const struct backend_dom *dom)
{
    char text[XL_FILE_SIZE], folder[PATH_MAX], why[200];

    snprintf(folder, sizeof folder, "%s" FOLDER, op->lx->root);
    return dom->mark == BACKEND_UNMARKED &&
           !xl_file_find(folder, op->name, &dom->uuid, text, why, sizeof why);
}

static void rename_step(struct backend_op *op)
{
    enum hv_guest_state state;
    uint32_t holder;
    if (!backend_guest_state(op, &state, NULL) || !backend_alone(op))
        return;

    const struct backend_dom *dom = backend_find(op->lx, op->domid);
    if (!dom || strstr(dom->name, BACKEND_INCOMING) || strstr(op->name, BACKEND_INCOMING)) {
        backend_finish(op, VI_ESTATE, "a name with `" BACKEND_INCOMING "` is for a migration");
    } else if (libxl_name_to_domid(op->lx->ctx, op->name, &holder) == 0) {
        backend_finish(op, VI_EEXIST, "another domain has that name");
    } else if (would_get_a_file(op, dom)) {
        backend_finish(op, VI_EEXIST,
                       "a file in " FOLDER " has that name: if it is its own, use `xl rename`");
    } else if (libxl_domain_rename(op->lx->ctx, op->domid, NULL, op->name)) {
        backend_finish(op, VI_EIO, "libxl can't rename it; the root process's log has the reason");
    } else {
        backend_scan(op->lx, false);
        backend_finish(op, 0, "%s", "");
    }
}

int backend_rename(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid, const char *name,
                   hv_done *done, void *arg)
{
    struct backend_op *op =
        backend_request(h, rename_step, domid, uuid, HV_REPLY(DONE, done, done, arg));
    if (!op)
        return VI_EFULL;

    snprintf(op->name, sizeof op->name, "%s", name);
    return 0;
}
