/* Destroys domains that an earlier agent left half built or half destroyed.
 *
 * libxl gives a domain its network cards last, and takes them away first. If the agent ends in
 * between, the domain is in no environment, so the peer may not touch it, and its UUID keeps the
 * guest from this host. Its name doesn't tell whose it is: it may have none, and `xl migrate` calls
 * its copies X--incoming, too. So such work is noted in xenstore before libxl begins, under the
 * UUID: `build`, and `build DOMID` as soon as there is one, or `destroy DOMID`. Like the domain,
 * the note ends with the host's boot. Reboots have a file for this (reboot.c). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/libxl/internal.h"

#define NOTES    "/tool/violin/unfinished"
#define NOTE_MAX 24
#define BUILD    "build"
#define DESTROY  "destroy"

#define NOTE_OF(uuid) PATH_OF(NOTES "/%s", UUID_TEXT_OF(uuid))

static const char *note_text(const char *work, uint32_t domid, char out[NOTE_MAX])
{
    snprintf(out, NOTE_MAX, "%s %u", work, domid);
    return out;
}

static void note(struct backend_op *op, const char *text)
{
    const char *path = NOTE_OF(&op->uuid);
    op->noted = true;
    if (!backend_xs_write(op->lx, text, "%s", path))
        vi_log(VI_LOG_WARN, "xen",
               "%s can't be written in xenstore; if the root process ends now, a paused domain may "
               "stay",
               path);
}

static bool has_uuid(const libxl_dominfo *info, const struct vi_id *uuid)
{
    return !info->dying &&
           memcmp(libxl_uuid_bytearray_const(&info->uuid), uuid->b, VI_ID_SIZE) == 0;
}

void backend_will_build(struct backend_op *op)
{
    note(op, BUILD);
}

uint32_t backend_is_building(struct backend_op *op)
{
    uint32_t domid = INVALID_DOMID_VALUE;
    char text[NOTE_MAX];
    int n = 0;
    libxl_dominfo *info = libxl_list_domain(op->lx->ctx, &n);

    for (int i = 0; info && i < n; i++)
        if (has_uuid(&info[i], &op->uuid))
            domid = info[i].domid;
    if (info)
        libxl_dominfo_list_free(info, n);
    if (domid != INVALID_DOMID_VALUE)
        note(op, note_text(BUILD, domid, text));
    return domid;
}

void backend_will_destroy(struct backend_op *op)
{
    char text[NOTE_MAX];
    note(op, note_text(DESTROY, op->domid, text));
}

static bool is_built(struct backend *lx, uint32_t domid)
{
    libxl_domain_config c;
    bool stored;

    libxl_domain_config_init(&c);
    stored = backend_stored(lx, domid, &c);
    libxl_domain_config_dispose(&c);
    return stored;
}

/* libxl pauses a domain before it destroys anything of it. One that was built gets its mark before
 * anybody learns of it. Without a domain id in the note, one that is whole is somebody else's. */
static bool is_unfinished(struct backend *lx, const libxl_dominfo *info, const char *noted)
{
    char text[NOTE_MAX];

    if (!info->paused)
        return false;
    if (strcmp(noted, note_text(DESTROY, info->domid, text)) == 0)
        return true;
    if (info->cpu_time || backend_mark_get(lx, info->domid, "") != BACKEND_UNMARKED)
        return false;
    return strcmp(noted, note_text(BUILD, info->domid, text)) == 0 ||
           (strcmp(noted, BUILD) == 0 && !is_built(lx, info->domid));
}

/* Gives the unfinished domain with this UUID. If there is none, its note is removed. */
static bool find(struct backend *lx, const struct vi_id *uuid, uint32_t *domid)
{
    char *noted;
    bool found = false;
    unsigned len;
    int n = 0;
    libxl_dominfo *info = libxl_list_domain(lx->ctx, &n);

    if (!info)
        return false;
    const char *path = NOTE_OF(uuid);
    noted = backend_xs_value(lx, path, &len);
    for (int i = 0; noted && i < n && !found; i++) {
        *domid = info[i].domid;
        found = has_uuid(&info[i], uuid) && is_unfinished(lx, &info[i], noted);
    }
    if (noted && !found)
        (void)backend_xs_write(lx, NULL, "%s", path);
    free(noted);
    libxl_dominfo_list_free(info, n);
    return found;
}

static bool is_in_other_hands(const struct backend_op *op)
{
    for (const struct backend_op *o = op->lx->ops; o; o = o->next)
        if (o != op && o->noted && vi_id_equal(&o->uuid, &op->uuid))
            return true;
    return false;
}

void backend_work_ended(struct backend_op *op)
{
    uint32_t domid;

    if (op->noted && !is_in_other_hands(op))
        (void)find(op->lx, &op->uuid, &domid);
    op->noted = false;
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
    op->exclusive = op->noted = true;
    vi_log(VI_LOG_INFO, "xen", "domain %u was left unfinished, and is destroyed", op->domid);
    backend_started(op, libxl_domain_destroy(lx->ctx, op->domid, backend_how(op, destroyed)),
                    "destroying");
}

void backend_destroy_unfinished(struct backend *lx)
{
    unsigned n = 0;
    char **names = backend_xs_list(lx, NOTES, &n);

    for (unsigned i = 0; names && i < n; i++) {
        struct backend_op *op;
        struct vi_id uuid;
        if (!vi_id_parse(&uuid, names[i]) && (op = backend_op_new(lx, destroy)))
            op->uuid = uuid;
    }
    free(names);
}
