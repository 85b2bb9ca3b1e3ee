/* The commands of `violin image`. deploy/reference/api.md describes the methods. */
#include "peer/daemon/images/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/err.h"
#include "peer/base/thread.h"
#include "peer/daemon/core/rpc_fields.h"

#define FOUND_MOST 8 /* hosts with an image of the same name that are compared */

/* ---- list, show ---- */

static void put_hash(struct vi_writer *w, const uint8_t hash[IMAGE_HASH])
{
    put_text(w, "hash", HASH_TEXT_OF(hash));
}

static const char *state_of(const struct image_file *f)
{
    return f->cached ? f->added ? "added" : "fetched" : "folder";
}

static unsigned further_names(const struct image_file *f)
{
    char name[IMAGE_NAME_MAX];
    unsigned pos = 0, n = 0;
    while (image_further_name(f, &pos, name))
        n++;
    return n;
}

/* Writes the fields of an image that is here. */
static void write_file(struct daemon *d, struct vi_writer *w, const struct image_file *f)
{
    const char *by = image_used_by(d, f->hash);
    char name[IMAGE_NAME_MAX];
    unsigned pos = 0;
    put_text(w, "name", f->name);
    put_hash(w, f->hash);
    put_uint(w, "size", f->size);
    put_text(w, "state", state_of(f));
    put_text(w, "path", f->path);
    put_flag(w, "in_template", envs_template_has(d, f->hash));
    put_number(w, "used_at", (double)f->used / 1e6);
    if (by) {
        char users[IMAGE_USERS_NAMED * (HV_NAME_MAX + 2) + 24];
        image_users(d, f->hash, users, sizeof users);
        put_text(w, "used_by", by);
        put_text(w, "users", users[0] ? users : by);
    }
    if (!further_names(f))
        return;
    vi_write_str(w, "also");
    vi_write_array(w, further_names(f));
    while (image_further_name(f, &pos, name))
        vi_write_str(w, name);
}

static double percent(const struct image_fetch_view *v)
{
    return v->chunks ? 100.0 * v->have / v->chunks : 0;
}

/* Writes the 5 fields of an image that isn't here, but is being fetched or failed to come. */
static void write_fetch(struct vi_writer *w, struct fetching *f, const struct image_fetch_view *v)
{
    put_text(w, "name", f->name);
    put_hash(w, f->hash);
    put_uint(w, "size", v->size);
    put_text(w, "state", image_state_text(v->state));
    put_number(w, "here_pct", percent(v));
}

static bool to_list(struct daemon *d, const struct fetching *f)
{
    return f->used && !image_here(d, f->hash);
}

void images_do_image_list(struct daemon *d, struct rpc_call *call)
{
    struct images_daemon *im = d->images;
    unsigned n = im->scanned ? im->n : 0;
    for (unsigned i = 0; i < IMAGE_FETCHES; i++)
        n += to_list(d, &im->fetch[i]);
    struct vi_writer *w = rpc_begin(call);
    vi_write_array(w, n);
    for (unsigned i = 0; i < im->n && im->scanned; i++) {
        vi_open_map(w);
        write_file(d, w, &im->files[i]);
        vi_close(w);
    }
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct image_fetch_view v;
        if (!to_list(d, &im->fetch[i]))
            continue;
        image_get_view(&im->fetch[i], &v);
        vi_open_map(w);
        write_fetch(w, &im->fetch[i], &v);
        vi_close(w);
    }
    rpc_end(call);
}

static unsigned sources_of(struct fetching *f, struct image_source_view out[IMAGE_SOURCES])
{
    unsigned n = 0;
    if (!f->core) {
        memcpy(out, f->sources, sizeof f->sources);
        return f->n_sources;
    }
    for (unsigned i = 0; i < IMAGE_SOURCES; i++)
        n += image_fetch_source(f->core, i, &out[n]);
    return n;
}

static void write_sources(struct daemon *d, struct vi_writer *w, struct fetching *f)
{
    struct image_source_view s[IMAGE_SOURCES];
    unsigned n = sources_of(f, s);
    vi_write_str(w, "sources");
    vi_write_array(w, n);
    for (unsigned i = 0; i < n; i++) {
        vi_open_map(w);
        put_text(w, "host", net_member_name(d, &s[i].peer));
        put_uint(w, "bytes", s[i].bytes);
        put_uint(w, "wrong_chunks", s[i].bad);
        put_number(w, "bytes_per_s", s[i].rate);
        put_text(w, "state",
                 s[i].distrusted ? "distrusted"
                 : s[i].gone     ? "gone"
                 : s[i].asked    ? "asked"
                                 : "idle");
        vi_close(w);
    }
}

/* Writes the 7 fields about a download. */
static void write_coming(struct daemon *d, struct vi_writer *w, struct fetching *f)
{
    struct image_fetch_view v;
    image_get_view(f, &v);
    put_uint(w, "chunks", v.chunks);
    put_uint(w, "chunks_here", v.have);
    put_uint(w, "chunks_kept", v.kept);
    put_uint(w, "bytes_fetched", v.bytes);
    put_number(w, "for_s", (double)((f->over ? f->ended : daemon_now()) - v.began) / 1e6);
    put_text(w, "why", f->why);
    write_sources(d, w, f);
}

static struct fetching *fetch_by_text(struct daemon *d, const char *text)
{
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct fetching *f = &d->images->fetch[i];
        if (f->used &&
            (!strcmp(f->name, text) ||
             (strlen(text) >= 8 && !strncasecmp(HASH_TEXT_OF(f->hash), text, strlen(text)))))
            return f;
    }
    return NULL;
}

void images_do_image_show(struct daemon *d, struct rpc_call *call)
{
    char text[IMAGE_PATH_MAX], why[200] = "";
    struct image_fetch_view v;
    struct image_file *here;
    struct fetching *f;
    if (!rpc_copy_text(call, "image", text, sizeof text))
        return;
    here = image_by_text(d, text, why, sizeof why);
    f = here ? image_getting(d, here->hash) : fetch_by_text(d, text);
    if (!here && !f) {
        rpc_error(call, VI_ENOTFOUND, "%s", why);
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    if (here) {
        write_file(d, w, here);
    } else {
        image_get_view(f, &v);
        write_fetch(w, f, &v);
    }
    if (f)
        write_coming(d, w, f);
    rpc_end(call);
}

/* ---- fetch, cancel ---- */

struct searching {
    struct daemon *d;
    struct rpc_call *call;
    struct image_find what;
    unsigned n;
    struct image_found found[FOUND_MOST];
    struct vi_id peer[FOUND_MOST];
};

static void answer_fetch(struct daemon *d, struct rpc_call *call, const uint8_t hash[IMAGE_HASH],
                         const char *name, const struct vi_id *from)
{
    char why[IMAGE_WHY] = "";
    int err = image_get(d, hash, name, from, NULL, why, sizeof why);
    if (err && err != VI_EEXIST) {
        rpc_error(call, err, "%s", why);
        return;
    }

    struct vi_writer *w = rpc_begin_map(call);
    put_hash(w, hash);
    put_bool(w, "changed", !image_here(d, hash));
    rpc_end(call);
}

static void on_found(void *arg, const struct vi_id *peer, const struct image_found *found)
{
    struct searching *s = arg;
    if (s->n == FOUND_MOST || strcmp(found->name, s->what.name))
        return;
    s->peer[s->n] = *peer;
    s->found[s->n++] = *found;
}

static void on_looked(void *arg, unsigned asked)
{
    struct searching *s = arg;
    bool differ = false;
    for (unsigned i = 1; i < s->n; i++)
        differ |= memcmp(s->found[i].hash, s->found[0].hash, IMAGE_HASH) != 0;
    if (!s->n)
        rpc_error(s->call, VI_ENOTFOUND,
                  "none of the %u hosts that were asked has an image `%s`: use `violin image add "
                  "FILE` on a host that has the file",
                  asked, s->what.name);
    else if (differ)
        rpc_error(s->call, VI_EEXIST,
                  "%s has another image of the name `%s` than %s: use the hash instead of the name",
                  net_member_name(s->d, &s->peer[0]), s->what.name, "others");
    else
        answer_fetch(s->d, s->call, s->found[0].hash, s->what.name, &s->peer[0]);
    free(s);
}

static void search(struct daemon *d, struct rpc_call *call, const char *name)
{
    struct searching *s = calloc(1, sizeof *s);
    struct image_look *l = NULL;
    if (s) {
        s->d = d;
        s->call = call;
        s->what.by_name = true;
        snprintf(s->what.name, sizeof s->what.name, "%.*s", IMAGE_NAME_MAX - 1, name);
        l = image_look(d, &s->what, NULL, 0, FOUND_MOST, on_found, on_looked, s);
    }
    if (!l) {
        free(s);
        rpc_error(call, VI_ENOMEM, "out of memory");
    }
}

void images_do_image_fetch(struct daemon *d, struct rpc_call *call)
{
    char text[IMAGE_PATH_MAX], why[200];
    uint8_t hash[IMAGE_HASH];
    struct image_file *f;
    if (!rpc_copy_text(call, "image", text, sizeof text))
        return;
    f = image_by_text(d, text, why, sizeof why);
    if (f && image_is_private(f))
        image_is_wanted(f);
    if (!d->images->scanned)
        rpc_error(call, VI_EAGAIN, "this host is still reading its images: try again in a moment");
    else if (f)
        answer_fetch(d, call, f->hash, NULL, NULL);
    else if (image_hash_parse(hash, text) == 0)
        answer_fetch(d, call, hash, NULL, NULL);
    else if (image_name_valid(text))
        search(d, call, text);
    else
        rpc_error(call, VI_EINVAL,
                  "`%.64s` is neither an image's name nor its hash: `violin image list` shows both",
                  text);
}

void images_do_image_cancel(struct daemon *d, struct rpc_call *call)
{
    char text[IMAGE_PATH_MAX];
    struct fetching *f;
    if (!rpc_copy_text(call, "image", text, sizeof text))
        return;
    f = fetch_by_text(d, text);
    if (!f || f->over) {
        rpc_error(call, VI_ENOTFOUND,
                  "no image `%.64s` is being fetched: `violin image list` shows those that are",
                  text);
        return;
    }
    f->discard = true; /* otherwise it would go on after a restart */
    image_get_cancel(f, "an operator has cancelled it");
    rpc_answer_nothing(call);
}

/* ---- remove, and make room for `violin image add`: both remove files in a worker thread ---- */

struct disk_job {
    uv_work_t req;
    struct daemon *d;
    struct rpc_call *call;
    char folder[CONFIG_TEXT];
    unsigned n;
    uint8_t remove[IMAGE_FILES_MAX][IMAGE_HASH];
    bool begins; /* it makes room: the answer says where to copy the new image to */
    unsigned n_warnings;
    char warning[1][200];
    int err;
};

static void on_work(uv_work_t *req)
{
    struct disk_job *j = req->data;
    vi_thread_background("violin-image");
    for (unsigned i = 0; i < j->n; i++)
        j->err = image_store_remove(j->folder, j->remove[i]);
}

static void answer_begin(struct disk_job *j)
{
    uint8_t random[8];
    char file[32];
    vi_rng_bytes(&j->d->rng, random, sizeof random);
    snprintf(file, sizeof file, ".add-%02x%02x%02x%02x%02x%02x%02x%02x", random[0], random[1],
             random[2], random[3], random[4], random[5], random[6], random[7]);
    struct vi_writer *w = rpc_begin_map(j->call);
    put_text(w, "folder", j->folder);
    put_text(w, "file", file);
    rpc_end(j->call);
}

static void answer_removed(const struct disk_job *j)
{
    struct vi_writer *w = rpc_begin_map(j->call);
    if (j->n_warnings)
        put_texts(w, "warnings", j->warning, j->n_warnings);
    rpc_end(j->call);
}

static void on_worked(uv_work_t *req, int status)
{
    struct disk_job *j = req->data;
    (void)status;
    j->d->images->jobs--;
    if (j->begins)
        answer_begin(j);
    else if (j->err && j->err != VI_ENOTFOUND)
        rpc_error(j->call, j->err,
                  "the image can't be removed from %s: the peer's user must be able to write there",
                  j->folder);
    else
        answer_removed(j);
    free(j);
}

static void start(struct disk_job *j)
{
    j->req.data = j;
    if (uv_queue_work(&j->d->loop, &j->req, on_work, on_worked)) {
        rpc_error(j->call, VI_ENOMEM, "no thread can be started for this: try again in a moment");
        free(j);
        return;
    }
    j->d->images->jobs++;
}

static struct disk_job *disk_job(struct daemon *d, struct rpc_call *call)
{
    struct disk_job *j = calloc(1, sizeof *j);
    if (!j) {
        rpc_error(call, VI_ENOMEM, "out of memory");
        return NULL;
    }
    j->d = d;
    j->call = call;
    snprintf(j->folder, sizeof j->folder, "%s", d->cfg.image_cache);
    return j;
}

/* If the image has other names, only this one goes. */
static bool only_a_name(struct daemon *d, struct image_file *f, const char *text)
{
    if (!f->cached || !image_drop_name(f, text))
        return false;
    image_keep(d, f);
    return true;
}

static void forget_whole(struct daemon *d, struct image_file *f)
{
    struct fetching *came = image_getting(d, f->hash);

    if (came && came->over && !came->core && LIST_EMPTY(&came->coming))
        came->used = false; /* the download's figures go, too */
    image_forget(d, f);
}

/* Without a worker, so that none can delete a new file of the same name. */
void image_delete(struct daemon *d, struct image_file *f)
{
    if (!image_store_remove(d->cfg.image_cache, f->hash))
        forget_whole(d, f);
}

void images_do_image_remove(struct daemon *d, struct rpc_call *call)
{
    char text[IMAGE_PATH_MAX], why[200];
    struct image_file *f;
    struct disk_job *j;
    const char *by;
    if (!rpc_copy_text(call, "image", text, sizeof text))
        return;
    f = image_by_text(d, text, why, sizeof why);
    if (f && only_a_name(d, f, text)) {
        rpc_answer_nothing(call);
        return;
    }
    by = f ? image_used_by(d, f->hash) : NULL;
    if (!f)
        rpc_error(call, VI_ENOTFOUND, "%s", why);
    else if (!f->cached)
        rpc_error(
            call, VI_EUNSUPPORTED,
            "the image is in a folder of image-dirs, which violin only reads: remove %s yourself",
            f->path);
    else if (by)
        rpc_error(call, VI_ESTATE, "it is in use: %s", by);
    else if ((j = disk_job(d, call))) {
        memcpy(j->remove[j->n++], f->hash, IMAGE_HASH);
        if (envs_template_has(d, f->hash))
            snprintf(j->warning[j->n_warnings++], sizeof j->warning[0],
                     "`env resize` makes new guests from %.64s: unless another host has it, add "
                     "it again with `violin image add FILE`",
                     f->name[0] ? f->name : text);
        daemon_event_done(d, daemon_event(d, EVENT_OF_IMAGE, f->name, "image %s is removed",
                                          f->name[0] ? f->name : text));
        forget_whole(d, f);
        start(j);
    }
}

/* ---- add ---- */

/* May a new image have this name? Otherwise answers the call. */
static bool name_can_be_taken(struct daemon *d, struct rpc_call *call, const char *name)
{
    const struct images_daemon *im = d->images;
    if (!image_name_valid(name))
        return rpc_refuse(
            call, VI_EINVAL,
            "`%.64s` can't be an image's name: use 1 to %d letters, digits, blanks, `.`, `_`, "
            "`-`, `+` and brackets, and begin with a letter or digit; `--name` gives another "
            "name than the file's",
            name, IMAGE_NAME_MAX - 1);
    for (unsigned i = 0; i < im->n; i++)
        if (im->files[i].cached && image_has_name(&im->files[i], name))
            return rpc_refuse(
                call, VI_EEXIST,
                "there is an image `%s` on this host already: remove it, or use another name "
                "with --name",
                name);
    return true;
}

void images_do_image_begin(struct daemon *d, struct rpc_call *call)
{
    uint64_t size = rpc_number(call, "size");
    char why[200] = "the image's size, or the free space of this disk, isn't known";
    uint64_t available = 0;
    char name[IMAGE_PATH_MAX];
    struct disk_job *j;
    if (!rpc_copy_text(call, "name", name, sizeof name) ||
        (name[0] && !name_can_be_taken(d, call, name)))
        return;
    if (size > IMAGE_SIZE_MAX) {
        rpc_error(call, VI_EINVAL,
                  "the file is too large: an image has at most %llu GiB; make it qcow2 with "
                  "`qemu-img convert`, or use `violin disk adopt`",
                  (unsigned long long)(IMAGE_SIZE_MAX >> 30));
        return;
    }
    if (!d->images->scanned) {
        rpc_error(call, VI_EAGAIN, "this host is still reading its images: try again in a moment");
        return;
    }
    j = disk_job(d, call);
    if (!j)
        return;
    if (!size || image_store_free(d->cfg.image_cache, &available) ||
        image_free_room(d, size, available, j->remove, &j->n, why, sizeof why)) {
        rpc_error(call, VI_EFULL, "%s", why);
        free(j);
        return;
    }
    j->begins = true;
    start(j);
}

struct taking {
    uv_work_t req;
    struct daemon *d;
    struct images_daemon *im; /* the worker owns its `adding` while that is busy */
    char folder[CONFIG_TEXT];
};

static void on_take(uv_work_t *req)
{
    struct taking *t = req->data;
    vi_thread_background("violin-image");
    t->im->adding.err =
        image_store_take(t->folder, t->im->adding.file, &t->im->adding.f, &t->im->adding.progress);
}

/* The same bytes were here under other names. Those stay. */
static void keep_names(const struct image_file *was, struct image_file *f)
{
    char name[IMAGE_NAME_MAX];
    if (!was)
        return;
    snprintf(name, sizeof name, "%s", f->name);
    memcpy(f->twins, was->twins, sizeof f->twins);
    if (!was->cached) {
        (void)image_add_name(f, f->twins, was->name);
        return;
    }
    memcpy(f->also, was->also, sizeof f->also);
    f->added |= was->added;
    if (!was->name[0])
        return;
    memcpy(f->name, was->name, sizeof f->name);
    if (name[0] && !image_add_name(f, f->also, name)) /* it has very many: the new one counts */
        memcpy(f->name, name, sizeof f->name);
}

static void on_taken(uv_work_t *req, int status)
{
    struct taking *t = req->data;
    struct daemon *d = t->d;
    struct image_file *f = &t->im->adding.f;
    (void)status;
    t->im->jobs--;
    t->im->adding.busy = false;
    t->im->adding.over = true;
    if (t->im->adding.err) {
        snprintf(t->im->adding.why, sizeof t->im->adding.why, "the image can't be added: %s",
                 vi_strerror(t->im->adding.err));
    } else if (t->im->n == IMAGE_FILES_MAX && !image_here(d, f->hash)) {
        t->im->adding.err = VI_EFULL;
        snprintf(t->im->adding.why, sizeof t->im->adding.why,
                 "this host has %d images, which is the most: remove some", IMAGE_FILES_MAX);
        (void)unlink(f->path);
    } else if (!t->im->closing) {
        struct image_file kept = *f;
        keep_names(image_here(d, f->hash), &kept);
        image_keep(d, &kept);
        daemon_event_done(d, daemon_event(d, EVENT_OF_IMAGE, f->name, "image %.12s %s was added",
                                          HASH_TEXT_OF(f->hash), f->name));
    }
    free(t);
}

static bool own_file_name(const char *file)
{
    return !strncmp(file, ".add-", 5) && strlen(file) == 21 &&
           strspn(file + 5, "0123456789abcdef") == 16;
}

void images_do_image_add(struct daemon *d, struct rpc_call *call)
{
    const char *file = rpc_text(call, "file");
    struct images_daemon *im = d->images;
    char name[IMAGE_NAME_MAX];
    struct taking *t;
    if (!rpc_copy_text(call, "name", name, sizeof name))
        return;
    if (!own_file_name(file)) {
        rpc_error(call, VI_EINVAL, "`%.40s` is not a file that `image.begin` has named", file);
        return;
    }
    if (name[0] && !name_can_be_taken(d, call, name))
        return;
    t = im->adding.busy ? NULL : calloc(1, sizeof *t);
    if (!t) {
        rpc_error(call, VI_EAGAIN,
                  "another image is being added on this host: try again when that is done");
        return;
    }
    memset(&im->adding, 0, sizeof im->adding);
    snprintf(im->adding.file, sizeof im->adding.file, "%s", file);
    snprintf(im->adding.f.name, sizeof im->adding.f.name, "%s", name);
    im->adding.f.added = name[0] != '\0';
    t->req.data = t;
    t->d = d;
    t->im = im;
    snprintf(t->folder, sizeof t->folder, "%s", d->cfg.image_cache);
    if (uv_queue_work(&d->loop, &t->req, on_take, on_taken)) {
        free(t);
        rpc_error(call, VI_ENOMEM, "no thread can be started for this: try again in a moment");
        return;
    }
    im->adding.busy = true;
    im->jobs++;
    rpc_answer_nothing(call);
}

void images_do_image_adding(struct daemon *d, struct rpc_call *call)
{
    struct images_daemon *im = d->images;
    bool good = im->adding.over && !im->adding.err;
    struct vi_writer *w = rpc_begin_map(call);
    put_uint(w, "done_bytes", im->adding.progress.done);
    put_uint(w, "of_bytes", im->adding.progress.of);
    put_bool(w, "over", im->adding.over);
    put_text(w, "why", im->adding.why);
    if (good) {
        put_hash(w, im->adding.f.hash);
        put_text(w, "name", im->adding.f.name);
        put_uint(w, "size", im->adding.f.size);
    }
    rpc_end(call);
}
