/* Downloads of images: carries out what the core in fetch.h decides, and tells it what came of it.
 * download_streams.c has the streams, download_disk.c the work on the disk. */
#include "peer/daemon/images/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"

/* ---- who has it ---- */

static void on_found(void *arg, const struct vi_id *peer, const struct image_found *found)
{
    struct fetching *f = arg;
    struct mesh_path_info path;
    struct image_event ev = {.kind = IMAGE_EV_SOURCE, .peer = *peer, .found = found, .rank = 1};
    if (mesh_path_find(mesh_io_core(f->d->mesh), peer, &path)) {
        ev.rank = path.kind == MESH_PATH_RELAYED ? 1 : 0;
        ev.rtt = path.rtt;
    }
    f->is_public |= found->name[0] != '\0';
    if (net_is_foreign(f->d, peer))
        ev.rank = IMAGE_FOREIGN;
    else if (!f->name[0])
        snprintf(f->name, sizeof f->name, "%s", found->name);
    image_get_step(f, &ev);
}

static void on_looked(void *arg, unsigned asked)
{
    struct fetching *f = arg;
    struct image_event ev = {.kind = IMAGE_EV_LOOKED};
    (void)asked;
    f->look = NULL;
    image_get_step(f, &ev);
    image_get_pump(f);
}

/* Hosts that probably have the image: those of the environment that it is for. If that isn't known,
 * the hosts of all environments here. Some may be of other domains, whose hosts are asked only
 * here. */
static unsigned likely(struct fetching *f, struct vi_id *out, unsigned most)
{
    const struct env *its = envs_by_id(f->d, &f->env);
    unsigned n = 0;
    for (unsigned i = 0; i < envs_places(f->d); i++) {
        const struct env *e = envs_at(f->d, i);
        for (unsigned k = 0; e->used && (!its || e == its) && k < e->n_participants && n < most;
             k++)
            out[n++] = e->participants[k];
    }
    return n;
}

static void look(struct fetching *f)
{
    struct image_find what = {.by_name = false};
    struct image_event none = {.kind = IMAGE_EV_LOOKED};
    struct vi_id first[1 + IMAGE_ASKED];
    unsigned n;
    memcpy(what.hash, f->hash, IMAGE_HASH);
    first[0] = f->from;
    n = 1 + likely(f, first + 1, IMAGE_ASKED);
    f->look = image_look(f->d, &what, first, n, IMAGE_ACTIVE, on_found, on_looked, f);
    if (!f->look)
        image_get_step(f, &none);
}

/* ---- what the core decides ---- */

static void over(struct fetching *f, const struct image_effect *fx)
{
    struct event *ev;
    f->over = true;
    f->err = fx->err;
    f->ended = daemon_now();
    snprintf(f->why, sizeof f->why, "%s", fx->why);
    image_get_view(f, &f->last);
    for (unsigned i = 0; i < IMAGE_SOURCES; i++)
        if (image_fetch_source(f->core, i, &f->sources[f->n_sources]))
            f->n_sources++;
    const char *hex = HASH_TEXT_OF(f->hash);
    if (fx->err)
        ev = daemon_event(f->d, EVENT_OF_IMAGE, f->name, "image %.12s%s%s can't be fetched: %s",
                          hex, f->name[0] ? " " : "", f->name, fx->why);
    else
        ev = daemon_event(f->d, EVENT_OF_IMAGE, f->name, "image %.12s%s%s is here", hex,
                          f->name[0] ? " " : "", f->name);
    event_number(ev, "bytes", (double)f->last.bytes);
    event_number(ev, "sources", f->n_sources);
    event_number(ev, "seconds", (double)(f->ended - f->last.began) / 1e6);
    daemon_event_done(f->d, ev);
}

static void perform(struct fetching *f, const struct image_effect *fx)
{
    switch (fx->kind) {
    case IMAGE_FX_LOOK: look(f); break;
    case IMAGE_FX_ASK: image_stream_ask(f, fx); break;
    case IMAGE_FX_CANCEL: image_stream_cancel(f, fx->request); break;
    case IMAGE_FX_ROOM: image_disk_work(f, WORK_ROOM); break;
    case IMAGE_FX_OPEN: image_disk_open(f); break;
    case IMAGE_FX_CHECK: image_disk_work(f, WORK_FINISH); break;
    case IMAGE_FX_DISTRUST: image_enemy(f->d, &fx->peer, fx->why); break;
    case IMAGE_FX_OVER: over(f, fx); break;
    }
}

void image_get_step(struct fetching *f, struct image_event *ev)
{
    if (f->core && !f->closing)
        image_fetch_step(f->core, daemon_now(), ev);
}

void image_get_fail(struct fetching *f, const char *why)
{
    struct image_event ev = {.kind = IMAGE_EV_CANCEL, .why = why};
    image_get_step(f, &ev);
}

/* Frees what a download held once it is over. Its figures stay for `violin image show`. */
static void tidy(struct fetching *f)
{
    if (!f->over || f->jobs)
        return;
    if (f->discard && f->err) {
        f->discard = false;
        if (image_disk_discard(f))
            return; /* this is called again when that is done */
    }
    if (f->look)
        image_look_cancel(f->look);
    f->look = NULL;
    image_part_close(&f->part);
    image_list_release(f->list);
    f->list = NULL;
    image_fetch_free(f->core);
    f->core = NULL;
}

void image_get_pump(struct fetching *f)
{
    const struct image_effect *fx;
    struct image_effect copy;
    if (!f->core || f->closing)
        return;
    if (f->open_wanted && f->jobs == 0)
        image_disk_open(f);
    while (f->core && (fx = image_fetch_effect(f->core))) {
        copy = *fx;
        perform(f, &copy);
    }
    tidy(f);
}

/* ---- called from outside ---- */

struct fetching *image_getting(struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct fetching *f = &d->images->fetch[i];
        if (f->used && !memcmp(f->hash, hash, IMAGE_HASH))
            return f;
    }
    return NULL;
}

/* Returns a free place, or else that of the download that ended longest ago. */
static struct fetching *place(struct daemon *d)
{
    struct fetching *best = NULL;
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct fetching *f = &d->images->fetch[i];
        if (!f->used)
            return f;
        if (f->over && !f->core && LIST_EMPTY(&f->coming) && (!best || f->ended < best->ended))
            best = f;
    }
    return best;
}

int image_get(struct daemon *d, const uint8_t hash[IMAGE_HASH], const char *name,
              const struct vi_id *from, const struct vi_id *env, char *why, size_t cap)
{
    struct fetching *f = image_getting(d, hash);
    if (image_here(d, hash))
        return VI_EEXIST;
    if (f && !f->over)
        return 0;
    if (!d->cfg.image_cache_size)
        return vi_fail(
            VI_EFULL, why, cap,
            "this host fetches no images: set `image-cache-size` above 0 in violin.conf");
    if (f && (f->core || !LIST_EMPTY(&f->coming)))
        return vi_fail(VI_EFULL, why, cap,
                       "an earlier download of this image is still ending: try again in a moment");
    if (!f)
        f = place(d);
    if (!f)
        return vi_fail(VI_EFULL, why, cap,
                       "%d other images are being fetched here: try again later", IMAGE_FETCHES);
    memset(f, 0, sizeof *f);
    f->d = d;
    LIST_INIT(&f->coming);
    memcpy(f->hash, hash, IMAGE_HASH);
    snprintf(f->name, sizeof f->name, "%s", name ? name : "");
    if (from)
        f->from = *from;
    if (env)
        f->env = *env;
    f->core = image_fetch_new(hash, &d->rng, daemon_now());
    if (!f->core)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    f->used = true;
    daemon_event_done(d, daemon_event(d, EVENT_OF_IMAGE, f->name, "image %.12s is being fetched",
                                      HASH_TEXT_OF(hash)));
    return 0;
}

void image_get_cancel(struct fetching *f, const char *why)
{
    image_get_fail(f, why);
    image_get_pump(f);
}

void image_get_view(struct fetching *f, struct image_fetch_view *v)
{
    if (f->core)
        image_fetch_look(f->core, v);
    else
        *v = f->last;
}

void image_get_tick(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct fetching *f = &d->images->fetch[i];
        struct image_event tick = {.kind = IMAGE_EV_TICK};
        if (!f->used)
            continue;
        if (f->over && !f->core && LIST_EMPTY(&f->coming) && now - f->ended > IMAGE_FINISHED) {
            f->used = false;
            continue;
        }
        if (f->core && image_fetch_deadline(f->core) <= now)
            image_get_step(f, &tick);
        image_get_pump(f);
    }
}

vi_time image_get_deadline(const struct daemon *d)
{
    vi_time t = VI_NEVER;
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        const struct fetching *f = &d->images->fetch[i];
        if (f->used && f->core && image_fetch_deadline(f->core) < t)
            t = image_fetch_deadline(f->core);
    }
    return t;
}

void image_get_free(struct daemon *d)
{
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct fetching *f = &d->images->fetch[i];
        image_fetch_free(f->core);
        image_list_release(f->list);
        image_part_close(&f->part);
    }
}

/* Lets no download begin anything more. The loop runs on until all handles are closed. */
void image_get_close(struct daemon *d)
{
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        d->images->fetch[i].closing = true;
        image_stream_close(&d->images->fetch[i]);
    }
}

bool image_is_coming(struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    const struct fetching *f = image_getting(d, hash);
    return f && !f->over;
}
