/* Destroys domains that an earlier agent left half built.
 *
 * libxl builds a domain in many steps, and gives it its network cards last. If the agent ends in
 * between, the domain is in no environment, so the peer may not touch it, and its UUID keeps the
 * guest from this host. Its name doesn't tell whose it is: it may have none, and `xl migrate` calls
 * its copies X--incoming, too. So the UUID is noted in xenstore before libxl begins. Like the
 * domain, the note ends with the host's boot. Reboots have a file for this (reboot.c). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "xen/libxl/internal.h"

#define NOTES     "/tool/violin/building"
#define NOTE_PATH (sizeof NOTES + VI_UUID_TEXT)

static void note_path(const struct vi_id *uuid, char out[NOTE_PATH])
{
    char text[VI_UUID_TEXT];
    snprintf(out, NOTE_PATH, NOTES "/%s", vi_uuid_format(uuid, text));
}

void backend_building(struct backend_op *op)
{
    char path[NOTE_PATH];

    note_path(&op->uuid, path);
    op->building = xs_write(op->lx->xs, XBT_NULL, path, "", 0);
    if (!op->building)
        vi_log(VI_LOG_WARN, "xen",
               "%s can't be written in xenstore; if the agent ends now, `xl destroy` %s", path,
               op->config.c_info.name);
}

/* A domain that was built whole gets its mark before anybody learns of it. */
static bool is_unfinished(struct backend *lx, const libxl_dominfo *info)
{
    return info->paused && !info->dying && info->cpu_time == 0 &&
           backend_mark_get(lx, info->domid, "") == BACKEND_UNMARKED;
}

/* Gives the unfinished domain with this UUID. If there is none, its note is removed. */
static bool find(struct backend *lx, const struct vi_id *uuid, uint32_t *domid)
{
    char path[NOTE_PATH];
    bool found = false;
    int n = 0;
    libxl_dominfo *info = libxl_list_domain(lx->ctx, &n);

    if (!info)
        return false;
    for (int i = 0; i < n && !found; i++) {
        *domid = info[i].domid;
        found = memcmp(libxl_uuid_bytearray_const(&info[i].uuid), uuid->b, VI_ID_SIZE) == 0 &&
                is_unfinished(lx, &info[i]);
    }
    libxl_dominfo_list_free(info, n);
    note_path(uuid, path);
    if (!found)
        (void)xs_rm(lx->xs, XBT_NULL, path);
    return found;
}

void backend_building_ended(struct backend_op *op)
{
    uint32_t domid;

    if (op->building)
        (void)find(op->lx, &op->uuid, &domid);
    op->building = false;
}

static bool is_in_other_hands(const struct backend_op *op)
{
    for (const struct backend_op *o = op->lx->ops; o; o = o->next)
        if (o != op && o->building && vi_id_equal(&o->uuid, &op->uuid))
            return true;
    return false;
}

static void destroyed(struct backend_op *op)
{
    if (op->rc)
        vi_log(VI_LOG_ERROR, "xen", "domain %u could not be destroyed (libxl error %d)", op->domid,
               op->rc);
    backend_scan(op->lx, false);
    backend_finish(op, 0, "%s", "");
}

static void destroy(struct backend_op *op)
{
    struct backend *lx = op->lx;

    if (is_in_other_hands(op) || !find(lx, &op->uuid, &op->domid) ||
        backend_busy(lx, op->domid, op)) {
        backend_finish(op, 0, "%s", "");
        return;
    }
    op->exclusive = op->building = true;
    vi_log(VI_LOG_INFO, "xen", "domain %u was left half built, and is destroyed", op->domid);
    backend_started(op, libxl_domain_destroy(lx->ctx, op->domid, backend_how(op, destroyed)),
                    "destroying");
}

void backend_destroy_unfinished(struct backend *lx)
{
    unsigned n = 0;
    char **names = xs_directory(lx->xs, XBT_NULL, NOTES, &n);

    for (unsigned i = 0; names && i < n; i++) {
        struct backend_op *op;
        struct vi_id uuid;
        if (!vi_id_parse(&uuid, names[i]) && (op = backend_op_new(lx, destroy, BACKEND_DONE, NULL)))
            op->uuid = uuid;
    }
    free(names);
}
