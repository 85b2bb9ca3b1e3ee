/* Makes images of guests' kernels, ramdisks and discs that are in no image folder, by copying them
 * into the cache. From then on they are like fetched images.
 *
 * The agent names only files of guests that root has started, and the peer reads them with its own
 * rights. So other hosts never get a file that the peer's user couldn't read anyway. A file is
 * copied only when nothing else keeps its guest here, or a standby needs it. Until then it is only
 * opened, so that `violin guests` can say early if it can't be read. One worker does one of these
 * at a time. */
#include "peer/daemon/images/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/base/thread.h"

#define LOOK_AGAIN                                                                                 \
    (5 * VI_SEC)                 /* at a file that isn't wanted yet, can't be read or has no room  \
                                  */
#define COPY_AGAIN (60 * VI_SEC) /* after a copy has failed */

struct take_job {
    uv_work_t req;
    struct daemon *d;
    struct images_daemon *im;
    struct image_wanted *wanted;
    struct hv_file file;
    char folder[CONFIG_TEXT];
    bool copies;
    uint64_t size, available;
    unsigned n_remove;
    uint8_t remove[IMAGE_FILES_MAX][IMAGE_HASH];
    struct image_file image;
    int err;
    char why[IMAGE_WHY];
};

static void job_ends(struct take_job *j, enum image_trouble trouble, vi_time again)
{
    j->wanted->trouble = trouble;
    j->wanted->again = daemon_now() + again;
    snprintf(j->wanted->why, sizeof j->wanted->why, "%s", j->why);
    j->im->taking = false;
    j->im->jobs--;
    free(j);
}

/* ---- the second step: the copy ---- */

static void copy(uv_work_t *req)
{
    struct take_job *j = req->data;

    vi_thread_background("violin-image");
    for (unsigned i = 0; i < j->n_remove; i++)
        (void)image_store_remove(j->folder, j->remove[i]);
    j->err = image_store_copy(j->folder, j->file.path, j->size, &j->image, &j->im->take_progress,
                              j->why, sizeof j->why);
}

static void copied(uv_work_t *req, int status)
{
    struct take_job *j = req->data;
    struct daemon *d = j->d;

    (void)status;
    if (j->err || j->im->closing) {
        job_ends(j, IMAGE_NOT_COPIED, COPY_AGAIN);
        return;
    }

    /* If the file has changed since the agent read it, the agent soon tells the new hash. */
    if (!image_here(d, j->image.hash)) {
        image_keep(d, &j->image);
        daemon_event_done(d, daemon_event(d, EVENT_OF_IMAGE, "", "%.120s is now the image %.12s",
                                          j->file.path, HASH_TEXT_OF(j->image.hash)));
    }
    host_look_again(d);
    job_ends(j, IMAGE_NO_TROUBLE, COPY_AGAIN);
}

/* ---- the first step: can it be read, and is there room? ---- */

static void look(uv_work_t *req)
{
    struct take_job *j = req->data;

    vi_thread_background("violin-image");
    j->err = image_store_size(j->file.path, &j->size, j->why, sizeof j->why);
    if (image_store_free(j->folder, &j->available))
        j->available = 0;
}

static void looked(uv_work_t *req, int status)
{
    struct take_job *j = req->data;

    (void)status;
    if (j->err || !j->copies || j->im->closing) {
        job_ends(j, j->err ? IMAGE_UNREADABLE : IMAGE_NO_TROUBLE, LOOK_AGAIN);
        return;
    }
    if (image_free_room(j->d, j->size, j->available, j->remove, &j->n_remove, j->why,
                        sizeof j->why)) {
        job_ends(j, IMAGE_NOT_COPIED, LOOK_AGAIN);
        return;
    }

    j->wanted->trouble = IMAGE_NO_TROUBLE;
    if (uv_queue_work(&j->d->loop, &j->req, copy, copied))
        job_ends(j, IMAGE_NO_TROUBLE, LOOK_AGAIN);
}

static void begin(struct daemon *d, struct image_wanted *w, const struct hv_file *f, bool copies)
{
    struct take_job *j = calloc(1, sizeof *j);

    if (!j)
        return;
    j->req.data = j;
    j->d = d;
    j->im = d->images;
    j->wanted = w;
    j->file = *f;
    j->copies = w->copies = copies;
    snprintf(j->folder, sizeof j->folder, "%s", d->cfg.image_cache);
    if (uv_queue_work(&d->loop, &j->req, look, looked)) {
        free(j);
        return;
    }
    d->images->taking = true;
    d->images->jobs++;
}

/* ---- which files ---- */

/* A new one takes the place of the one that no guest has had for longest. NULL: that must wait. */
static struct image_wanted *wanted_for(struct images_daemon *im, const struct hv_file *f)
{
    struct image_wanted *oldest = im->wanted;
    struct vi_id key;

    vi_id_hash(&key, "violin file", f->path, strlen(f->path), f->hash, sizeof f->hash);
    for (unsigned i = 0; i < IMAGE_FILES_MAX; i++) {
        if (vi_id_equal(&im->wanted[i].key, &key))
            return &im->wanted[i];
        oldest = im->wanted[i].seen < oldest->seen ? &im->wanted[i] : oldest;
    }
    if (im->taking)
        return NULL;
    *oldest = (struct image_wanted){.key = key};
    return oldest;
}

static void name_trouble(struct daemon *d, const struct image_wanted *w, const struct hv_file *f,
                         struct obstacles *o)
{
    char remedy[OBSTACLE_PART] = "";

    if (w->trouble == IMAGE_NOT_COPIED) {
        obstacles_add(o, "make room for `image-cache`, or raise `image-cache-size`",
                      "%s can't become an image: %s", f->path, w->why);
        return;
    }
    vi_text_add(remedy, sizeof remedy, "if all hosts may have it: violin image add %s", f->path);
    obstacles_add(o, remedy, "the user %s can't read %s: %s", d->cfg.user, f->path, w->why);
}

static void pin_for(struct daemon *d, struct hv_guest *g, const struct hv_file *f, bool copies)
{
    struct images_daemon *im = d->images;
    struct image_wanted *w = wanted_for(im, f);
    vi_time now = daemon_now();

    if (w)
        w->seen = now;
    if (w && im->scanned && !im->taking && !im->closing &&
        (now >= w->again || (copies && !w->copies)))
        begin(d, w, f, copies || w->copies);

    if (w && w->trouble != IMAGE_NO_TROUBLE)
        name_trouble(d, w, f, &g->obstacles);
    else if (copies)
        obstacles_add_transient(&g->obstacles, "%s is being made an image", f->path);
}

void images_pin(struct daemon *d, struct hv_guest *guests, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct hv_guest *g = &guests[i];
        const struct env *e = envs_of_guest(d, g);
        bool copies = e && (g->movable || env_protects(&e->protection, &g->uuid, g->name));

        for (unsigned k = 0; k < g->n_files; k++)
            if (!image_here(d, g->files[k].hash))
                pin_for(d, g, &g->files[k], copies);
        if (obstacles_any(&g->obstacles))
            hv_guest_judge(g);
    }
}
