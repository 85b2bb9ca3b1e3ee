/* The operation `file`: a guest's own file (xen/xl_file.h). */
#include <limits.h>
#include <stdio.h>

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
