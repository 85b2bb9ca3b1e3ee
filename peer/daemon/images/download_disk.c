/* Downloads of images: their work on the disk, which worker threads do. Each job has copies of what
 * it reads, so that the event loop may go on meanwhile. */
#include "peer/daemon/images/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/thread.h"

/* ---- manifests that workers read ---- */

void image_list_release(struct image_list *l)
{
    if (l && --l->refs == 0)
        free(l);
}

/* Copies the core's manifest for the jobs that begin from now on. Earlier jobs keep the old one. */
static bool list_renew(struct fetching *f, uint64_t size)
{
    size_t len = image_manifest_len(size);
    struct image_list *l = malloc(sizeof *l + len);
    if (!l)
        return false;
    l->refs = 1;
    l->len = len;
    memcpy(l->bytes, image_fetch_manifest(f->core), len);
    image_list_release(f->list);
    f->list = l;
    return true;
}

/* ---- jobs ---- */

struct job {
    uv_work_t req;
    enum image_work what;
    struct fetching *f;
    struct coming *c; /* of a chunk */
    struct image_list *list;
    char folder[CONFIG_TEXT];
    uint8_t hash[IMAGE_HASH];
    struct image_part part;
    int err;
    char why[IMAGE_WHY];
    uint32_t chunk;
    uint8_t *data; /* a chunk's bytes; or one byte for each chunk: is it there? */
    size_t len;
    uint64_t size, used, available;
    unsigned n_remove;
    uint8_t remove[IMAGE_FILES_MAX][IMAGE_HASH];
    struct image_file file;
};

static void on_work(uv_work_t *req)
{
    struct job *j = req->data;
    vi_thread_background("violin-image");
    switch (j->what) {
    case WORK_ROOM:
        j->used = image_store_used(j->folder, j->hash);
        j->err = image_store_free(j->folder, &j->available);
        break;
    case WORK_REMOVE:
        for (unsigned i = 0; i < j->n_remove; i++)
            (void)image_store_remove(j->folder, j->remove[i]);
        break;
    case WORK_OPEN:
        j->err = image_part_open(&j->part, j->folder, j->hash, j->list->bytes, j->list->len,
                                 j->data, j->why, sizeof j->why);
        break;
    case WORK_CHUNK:
        j->err = image_part_put(&j->part, j->list->bytes, j->chunk, j->data, j->len, j->why,
                                sizeof j->why);
        break;
    case WORK_DISCARD: image_part_remove(j->folder, j->hash); break;
    case WORK_FINISH:
        j->err = image_part_finish(&j->part, j->folder, j->hash, &j->file, j->why, sizeof j->why);
        break;
    }
}

static void on_worked(uv_work_t *req, int status);

static struct job *job_new(struct fetching *f, enum image_work what)
{
    struct job *j = calloc(1, sizeof *j);
    if (!j)
        return NULL;
    j->req.data = j;
    j->what = what;
    j->f = f;
    j->part = f->part;
    snprintf(j->folder, sizeof j->folder, "%s", f->d->cfg.image_cache);
    memcpy(j->hash, f->hash, IMAGE_HASH);
    if (f->list) {
        j->list = f->list;
        j->list->refs++;
    }
    return j;
}

static void job_free(struct job *j)
{
    image_list_release(j->list);
    free(j->data);
    free(j);
}

static bool job_start(struct job *j)
{
    if (uv_queue_work(&j->f->d->loop, &j->req, on_work, on_worked)) {
        job_free(j);
        return false;
    }
    j->f->jobs++;
    j->f->d->images->jobs++;
    return true;
}

/* ---- what came of them ---- */

/* The room that the disk has is known: older images are removed if the new one needs more. */
static void room_known(struct job *j)
{
    struct fetching *f = j->f;
    struct image_event ev = {.kind = IMAGE_EV_ROOM,
                             .err = j->err,
                             .why = j->err ? "the disk's free space isn't known" : j->why};
    struct job *r = job_new(f, WORK_REMOVE);
    uint64_t more = image_to_come(f->d, f->hash),
             free_then = j->available > more ? j->available - more : 0;
    if (r && !ev.err)
        ev.err = image_make_room(f->d, j->size, j->used + more, free_then, r->remove, &r->n_remove,
                                 j->why, sizeof j->why);
    else if (!r)
        ev.err = VI_ENOMEM;
    if (ev.err || r->n_remove == 0) {
        if (r)
            job_free(r);
        image_get_step(f, &ev);
        return;
    }
    for (unsigned i = 0; i < r->n_remove; i++) {
        struct image_file *old = image_here(f->d, r->remove[i]);
        if (!old)
            continue;
        daemon_event_done(f->d, daemon_event(f->d, EVENT_OF_IMAGE, old->name,
                                             "image %s is removed to make room",
                                             old->name[0] ? old->name : "without a name"));
        image_forget(f->d, old);
    }
    if (!job_start(r))
        image_get_fail(f, "out of memory");
}

static void part_opened(struct job *j)
{
    struct fetching *f = j->f;
    struct image_event ev = {.kind = IMAGE_EV_KEPT, .kept = j->data, .err = j->err, .why = j->why};
    if (!j->err) {
        image_part_close(&f->part);
        f->part = j->part;
    }
    image_get_step(f, &ev);
}

/* A name means one image on this host. If another image has it already, the new one stays without
 * a name. */
static bool name_is_free(const struct daemon *d, const char *name)
{
    for (unsigned i = 0; i < d->images->n; i++)
        if (image_has_name(&d->images->files[i], name))
            return false;
    return true;
}

static void finished(struct job *j)
{
    struct image_event ev = {.kind = IMAGE_EV_WHOLE, .err = j->err, .why = j->why};
    if (!j->err) {
        snprintf(j->file.name, sizeof j->file.name, "%s",
                 name_is_free(j->f->d, j->f->name) ? j->f->name : "");
        j->file.is_public = j->f->is_public && !j->file.name[0];
        image_keep(j->f->d, &j->file);
    }
    image_get_step(j->f, &ev);
}

static void chunk_written(struct job *j)
{
    struct image_event ev = {.kind = IMAGE_EV_CHUNK,
                             .request = j->c->request,
                             .chunk = j->chunk,
                             .err = j->err,
                             .why = j->why};
    image_stream_written(j->c, &ev, j->data);
    j->data = NULL;
}

static void on_worked(uv_work_t *req, int status)
{
    struct job *j = req->data;
    struct fetching *f = j->f;
    struct image_event room = {.kind = IMAGE_EV_ROOM};
    (void)status;
    f->jobs--;
    f->d->images->jobs--;
    switch (j->what) {
    case WORK_ROOM: room_known(j); break;
    case WORK_REMOVE: image_get_step(f, &room); break;
    case WORK_OPEN: part_opened(j); break;
    case WORK_CHUNK: chunk_written(j); break;
    case WORK_FINISH: finished(j); break;
    case WORK_DISCARD: break;
    }
    job_free(j);
    image_get_pump(f);
}

/* ---- beginning ---- */

void image_disk_work(struct fetching *f, enum image_work what)
{
    struct image_fetch_view v;
    struct job *j = job_new(f, what);
    image_fetch_look(f->core, &v);
    if (j)
        j->size = v.size;
    if (j && what == WORK_OPEN)
        j->data = calloc(v.chunks, 1);
    if (!j || (what == WORK_OPEN && !j->data)) {
        if (j)
            job_free(j);
        image_get_fail(f, "out of memory");
    } else if (!job_start(j)) {
        image_get_fail(f, "no thread can be started for it");
    }
}

/* Looks which chunks are on the disk. This waits for workers that still write chunks of an earlier
 * manifest. */
void image_disk_open(struct fetching *f)
{
    struct image_fetch_view v;
    f->open_wanted = f->jobs > 0;
    if (f->open_wanted)
        return;
    image_fetch_look(f->core, &v);
    if (!list_renew(f, v.size))
        image_get_fail(f, "out of memory");
    else
        image_disk_work(f, WORK_OPEN);
}

bool image_disk_chunk(struct coming *c, struct image_item *it)
{
    struct job *j = job_new(c->f, WORK_CHUNK);
    if (!j)
        return false;
    j->c = c;
    j->chunk = it->what;
    j->data = it->data;
    j->len = it->len;
    it->data = NULL;
    return job_start(j);
}

bool image_disk_discard(struct fetching *f)
{
    struct job *j = job_new(f, WORK_DISCARD);
    return j && job_start(j);
}
