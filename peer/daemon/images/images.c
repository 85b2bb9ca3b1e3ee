/* The list of this host's images: finds them, remembers them over a restart, and decides which may
 * be removed. It also remembers which hosts are distrusted because they sent something wrong. */
#include "peer/daemon/images/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "peer/base/codec.h"
#include "peer/base/fail.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/base/thread.h"
#include "peer/base/log.h"
#include "peer/common/keeper/started.h"
#include "peer/daemon/images/paths.h"
#include "peer/daemon/images/stored.h"

#define RECORD_MAX   1400 /* bytes of an image's record in the store */
#define SMALL        (16 << 20)
#define DIGITS_LEAST 8 /* of a hash that are enough to name an image */

/* ---- the store ---- */

static void key_of(const struct image_file *f, struct vi_id *key)
{
    vi_id_hash(key, "violin image", f->path, strlen(f->path), "", 0);
}

/* clang-format off */
static const struct codec file_codec = CODEC(image_file, RECORD_MAX, F_TUPLE(
    F_CONST(1),
    F_TEXT(image_file, path),
    F_BYTES(image_file, hash),
    F_BYTES(image_file, manifest),
    F_UINT(image_file, size, IMAGE_SIZE_MAX),
    F_ANY(image_file, inode),
    F_RANGE(image_file, mtime, INT64_MIN, INT64_MAX),
    F_RANGE(image_file, ctime, INT64_MIN, INT64_MAX),
    F_BOOL(image_file, cached),
    F_BOOL(image_file, added),
    F_TEXT(image_file, name),
    F_ANY(image_file, used),
    F_OPTIONAL(F_TEXT(image_file, also), F_OPTIONAL(F_BOOL(image_file, is_public)))));
/* clang-format on */

static void store(struct daemon *d, const struct image_file *f)
{
    uint8_t b[RECORD_MAX];
    struct vi_id key;
    size_t len;
    int err = codec_encode_len(&file_codec, f, b, sizeof b, &len);
    key_of(f, &key);
    if (err || store_put(d->store, STORE_IMAGE, &key, b, len))
        daemon_warn(d, WARN_STORE, "%s",
                    err ? "an image's record is too long for the store" : store_error(d->store));
}

static int load_files(struct daemon *d)
{
    struct images_daemon *im = d->images;
    struct store_rows r = store_rows(d->store, STORE_IMAGE);
    while (store_next(&r))
        if (im->n < IMAGE_FILES_MAX &&
            !codec_decode(&file_codec, &im->files[im->n], r.value, r.len))
            im->n++;
    return r.err;
}

bool images_stored_file(struct store *s, const uint8_t hash[IMAGE_HASH], struct image_file *out)
{
    struct image_file f;
    bool found = false;

    for (struct store_rows r = store_rows(s, STORE_IMAGE); store_next(&r);) {
        if (codec_decode(&file_codec, &f, r.value, r.len) || memcmp(f.hash, hash, IMAGE_HASH) != 0)
            continue;

        bool is_gone = access(f.path, F_OK) && errno == ENOENT;
        if (!is_gone && (!found || out->cached)) {
            *out = f;
            found = true;
        }
    }
    return found;
}

/* ---- the list ---- */

const struct image_file *image_at_path(const struct daemon *d, const char *path)
{
    for (unsigned i = 0; i < d->images->n && d->images->scanned; i++)
        if (!strcmp(d->images->files[i].path, path))
            return &d->images->files[i];
    return NULL;
}

struct image_file *image_here(struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    struct images_daemon *im = d->images;
    for (unsigned i = 0; i < im->n && im->scanned; i++)
        if (!memcmp(im->files[i].hash, hash, IMAGE_HASH))
            return &im->files[i];
    return NULL;
}

bool images_any_added(const struct daemon *d)
{
    for (unsigned i = 0; i < d->images->n; i++)
        if (d->images->files[i].added)
            return true;
    return false;
}

/* A host may have one image in several files. */
static bool differ(const struct image_file *a, const struct image_file *b)
{
    return memcmp(a->hash, b->hash, IMAGE_HASH) != 0;
}

const char *image_name_like(const struct daemon *d, const char *text)
{
    const struct images_daemon *im = d->images;
    size_t len = strlen(text);

    for (unsigned i = 0; i < im->n && im->scanned; i++) {
        const char *name = im->files[i].name;
        if (len && !strncmp(name, text, len) && name[len] && strchr(".-_", name[len]))
            return name;
    }
    return NULL;
}

int image_look_up(struct daemon *d, const char *text, struct image_file **out, char *why,
                  size_t cap)
{
    struct images_daemon *im = d->images;
    struct image_file *found = NULL;
    size_t len = strlen(text);

    *out = NULL;
    if (!im->scanned)
        return vi_fail(VI_EAGAIN, why, cap,
                       "this host is still reading its images: try again in a moment");

    for (unsigned i = 0; i < im->n; i++) {
        if (!image_has_name(&im->files[i], text))
            continue;
        if (found && differ(found, &im->files[i]))
            return vi_fail(VI_EINVAL, why, cap,
                           "two images on this host are called `%.64s`: use the hash, which "
                           "`violin image list` shows",
                           text);
        found = found && found->cached ? found : &im->files[i];
    }

    bool may_be_hash = !found && len >= DIGITS_LEAST;
    for (unsigned i = 0; may_be_hash && i < im->n; i++) {
        if (strncasecmp(HASH_TEXT_OF(im->files[i].hash), text, len))
            continue;
        if (found && differ(found, &im->files[i]))
            return vi_fail(
                VI_EINVAL, why, cap,
                "more than one image has a hash that begins with `%.64s`: use more digits", text);
        found = found && found->cached ? found : &im->files[i];
    }

    if (!found)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no image `%.64s` on this host: `violin image list` shows those "
                       "that are",
                       text);
    *out = found;
    return 0;
}

struct image_file *image_by_text(struct daemon *d, const char *text, char *why, size_t cap)
{
    struct image_file *found;

    return image_look_up(d, text, &found, why, cap) ? NULL : found;
}

void image_keep(struct daemon *d, const struct image_file *f)
{
    struct images_daemon *im = d->images;
    unsigned i = 0;
    while (i < im->n && memcmp(im->files[i].hash, f->hash, IMAGE_HASH))
        i++;
    if (i == IMAGE_FILES_MAX) {
        daemon_warn(d, WARN_IMAGE,
                    "this host has %d images already, which is the most: it ignores %.64s",
                    IMAGE_FILES_MAX, f->name);
        daemon_warning_lapses(d, WARN_IMAGE);
        return;
    }
    if (i == im->n)
        im->n++;
    im->files[i] = *f;
    im->fresh[i] = im->scanning;
    store(d, f);
}

void image_forget(struct daemon *d, struct image_file *f)
{
    struct images_daemon *im = d->images;
    unsigned i = (unsigned)(f - im->files);
    struct vi_id key;
    key_of(f, &key);
    (void)store_delete(d->store, STORE_IMAGE, &key);
    im->n--;
    im->files[i] = im->files[im->n];
    im->fresh[i] = im->fresh[im->n];
}

/* ---- which guest uses an image ---- */

static unsigned add_hash(uint8_t out[][IMAGE_HASH], unsigned n, const uint8_t *hash)
{
    for (unsigned i = 0; i < n; i++)
        if (!memcmp(out[i], hash, IMAGE_HASH))
            return n;
    if (n < IMAGE_OF_GUEST)
        memcpy(out[n++], hash, IMAGE_HASH);
    return n;
}

unsigned image_of_description(const struct hv_description *desc, uint8_t out[][IMAGE_HASH])
{
    unsigned n = 0;
    if (desc->has_kernel)
        n = add_hash(out, n, desc->kernel);
    if (desc->has_ramdisk)
        n = add_hash(out, n, desc->ramdisk);
    for (unsigned i = 0; i < desc->n_disks && i < HV_DISKS_MAX; i++)
        if (desc->disks[i].kind == HV_DISK_IMAGE)
            n = add_hash(out, n, desc->disks[i].hash);
    return n;
}

unsigned image_of_guest(const struct hv_guest *g, uint8_t out[][IMAGE_HASH])
{
    unsigned n = 0;
    for (unsigned i = 0; i < g->n_boot && i < HV_BOOT_MAX; i++)
        n = add_hash(out, n, g->boot[i]);
    for (unsigned i = 0; i < g->n_disks && i < HV_DISKS_MAX; i++)
        if (g->disks[i].kind == HV_DISK_IMAGE)
            n = add_hash(out, n, g->disks[i].hash);
    return n;
}

static bool among(uint8_t of[][IMAGE_HASH], unsigned n, const uint8_t hash[IMAGE_HASH])
{
    for (unsigned i = 0; i < n; i++)
        if (!memcmp(of[i], hash, IMAGE_HASH))
            return true;
    return false;
}

bool image_may_start(const struct hv_description *desc, const uint8_t hash[IMAGE_HASH])
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    struct hv_description former;

    return among(of, image_of_description(desc, of), hash) ||
           (guest_started(desc, &former) && among(of, image_of_description(&former, of), hash));
}

/* Looks among the guests that this host keeps, also those that don't run, since they may start
 * again. */
static const char *kept_guest(struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    const struct hv_description *kept;
    unsigned pos = 0;
    while ((kept = d->images->hooks->kept_guest(d, &pos)))
        if (image_may_start(kept, hash))
            return kept->name;

    const char *protected = d->images->hooks->protected_guest(d, hash);
    return protected ? protected : d->images->hooks->point(d, hash);
}

const char *image_used_by(struct daemon *d, const uint8_t hash[IMAGE_HASH])
{
    static struct handover_view v;
    static struct hv_description desc;
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    unsigned pos = 0;
    if (!host_guests(d)->known)
        return "not known yet";
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (among(of, image_of_guest(&host_guests(d)->guest[i], of), hash))
            return host_guests(d)->guest[i].name;
    while (handover_next(d->handovers, &pos, &v))
        if (!v.over &&
            hv_description_decode(&desc, v.guest->description, v.guest->description_len) == 0 &&
            among(of, image_of_description(&desc, of), hash))
            return v.guest->name;
    return kept_guest(d, hash);
}

static bool is_listed(struct daemon *d, const struct vi_id *guest)
{
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (vi_id_equal(&host_guests(d)->guest[i].uuid, guest))
            return true;
    return false;
}

void image_users(struct daemon *d, const uint8_t hash[IMAGE_HASH], char *out, size_t cap)
{
    const struct hv_description *kept;
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    unsigned pos = 0, n = 0;
    out[0] = '\0';
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (among(of, image_of_guest(&host_guests(d)->guest[i], of), hash) &&
            n++ < IMAGE_USERS_NAMED)
            vi_text_item(out, cap, ", ", "%s", host_guests(d)->guest[i].name);
    while ((kept = d->images->hooks->kept_guest(d, &pos)))
        if (image_may_start(kept, hash) && !is_listed(d, &kept->uuid) && n++ < IMAGE_USERS_NAMED)
            vi_text_item(out, cap, ", ", "%s", kept->name);

    if (n > IMAGE_USERS_NAMED)
        vi_text_add(out, cap, " and %u more", n - IMAGE_USERS_NAMED);
}

/* ---- room ---- */

/* Only downloaded images may be removed to make room. One that a person added may have no other
 * copy, and neither may a template's small ones, which images_put() has made. */
static bool may_go(struct daemon *d, const struct image_file *f)
{
    return f->cached && !f->added && vi_clock_wall() - f->used > IMAGE_KEEP &&
           !image_used_by(d, f->hash) && !(f->size <= SMALL && envs_template_has(d, f->hash));
}

uint64_t image_to_come(const struct daemon *d, const uint8_t *but)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct fetching *f = &d->images->fetch[i];
        struct image_fetch_view v;
        uint64_t have;
        if (!f->used || f->over || (but && !memcmp(f->hash, but, IMAGE_HASH)))
            continue;
        image_get_view(f, &v);
        have = (uint64_t)v.have << IMAGE_CHUNK_SHIFT;
        n += v.size > have ? v.size - have : 0;
    }
    return n;
}

int image_make_room(struct daemon *d, uint64_t bytes, uint64_t used, uint64_t available,
                    uint8_t out[][IMAGE_HASH], unsigned *n, char *why, size_t cap)
{
    struct images_daemon *im = d->images;
    uint64_t most = (uint64_t)d->cfg.image_cache_size << 20;
    bool keep[IMAGE_FILES_MAX];
    unsigned which[IMAGE_FILES_MAX];
    for (unsigned i = 0; i < im->n; i++)
        keep[i] = !may_go(d, &im->files[i]);
    if (image_store_choose(im->files, im->n, keep, bytes, used, most, available, IMAGE_SPARE, which,
                           n)) {
        snprintf(why, cap,
                 "no room for %llu MiB: image-cache-size is %ld MiB, of which %llu are used; the "
                 "disk has %llu MiB free, and %u of them must stay free",
                 (unsigned long long)(bytes >> 20), d->cfg.image_cache_size,
                 (unsigned long long)(used >> 20), (unsigned long long)(available >> 20),
                 IMAGE_SPARE >> 20);
        *n = 0;
        return VI_EFULL;
    }
    for (unsigned i = 0; i < *n; i++)
        memcpy(out[i], im->files[which[i]].hash, IMAGE_HASH);
    return 0;
}

static uint64_t used_bytes(struct daemon *d)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < d->images->n; i++)
        n += d->images->files[i].cached ? d->images->files[i].size : 0;
    for (unsigned i = 0; i < IMAGE_FETCHES; i++) {
        struct image_fetch_view v;
        if (!d->images->fetch[i].used || d->images->fetch[i].over)
            continue;
        image_get_view(&d->images->fetch[i], &v);
        n += v.size;
    }
    return n;
}

int image_free_room(struct daemon *d, uint64_t bytes, uint64_t available, uint8_t out[][IMAGE_HASH],
                    unsigned *n, char *why, size_t cap)
{
    uint64_t more = image_to_come(d, NULL);
    int err = image_make_room(d, bytes, used_bytes(d), available > more ? available - more : 0, out,
                              n, why, cap);
    for (unsigned i = 0; i < *n; i++) {
        struct image_file *old = image_here(d, out[i]);
        if (old)
            image_forget(d, old);
    }
    return err;
}

/* ---- distrusted hosts ---- */

bool image_is_enemy(const struct daemon *d, const struct vi_id *peer)
{
    for (unsigned i = 0; i < IMAGE_ENEMIES; i++)
        if (d->images->enemy[i].at && vi_id_equal(&d->images->enemy[i].peer, peer) &&
            daemon_now() - d->images->enemy[i].at < IMAGE_ENEMY_FOR)
            return true;
    return false;
}

void image_enemy(struct daemon *d, const struct vi_id *peer, const char *why)
{
    unsigned i = d->images->next_enemy++ % IMAGE_ENEMIES;
    d->images->enemy[i].peer = *peer;
    d->images->enemy[i].at = daemon_now();
    daemon_warn(d, WARN_IMAGE, "%s gives wrong images: %s; it isn't asked again for ten minutes",
                net_member_name(d, peer), why);
    daemon_warning_lapses(d, WARN_IMAGE);
}

/* ---- images of arriving guests ---- */

int images_needed(struct daemon *d, const struct hv_description *desc, const struct vi_id *from,
                  char *why, size_t cap)
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    unsigned n = image_of_description(desc, of);
    const struct vi_id *env = &desc->vifs[0].environment;
    char no[IMAGE_WHY] = "";
    int err = 0;

    for (unsigned i = 0; i < n; i++) {
        struct image_fetch_view v;
        struct fetching *f = image_getting(d, of[i]);
        if (image_here(d, of[i]))
            continue;

        /* A private image is only given with its guest, so an earlier failure says nothing. */
        bool has_just_failed = f && f->over && f->err && daemon_now() - f->ended < 10 * VI_SEC;
        if (has_just_failed && (!from || vi_id_equal(&f->from, from)))
            return vi_fail(VI_ENOTFOUND, why, cap, "its image %.12s " PHRASE_IMAGE_LACKING ": %s",
                           HASH_TEXT_OF(of[i]), f->why);
        if (image_get(d, of[i], NULL, from, env, no, sizeof no))
            return vi_fail(VI_ENOTFOUND, why, cap, "its image %.12s " PHRASE_IMAGE_LACKING ": %s",
                           HASH_TEXT_OF(of[i]), no);

        f = image_getting(d, of[i]);
        image_get_view(f, &v);
        err = vi_fail(VI_EAGAIN, why, cap,
                      "its image %.12s " PHRASE_IMAGE_FETCHED " (%u %%): try again when it is here",
                      HASH_TEXT_OF(of[i]), v.chunks ? 100 * v.have / v.chunks : 0);
    }
    return err;
}

void images_fetch_for_fallback(struct daemon *d, const struct hv_description *edited,
                               const struct vi_id *from)
{
    struct hv_description fallback;
    char why[IMAGE_WHY];

    if (guest_fallback(edited, &fallback))
        images_needed(d, &fallback, from, why, sizeof why);
}

bool images_awaited(const char *refusal)
{
    return refusal && strstr(refusal, PHRASE_IMAGE_FETCHED);
}

bool images_unobtainable(const char *refusal)
{
    return refusal && strstr(refusal, PHRASE_IMAGE_LACKING);
}

struct hashes {
    unsigned n;
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
};

struct lacking {
    unsigned n;
};

/* clang-format off */
static const struct codec hashes_codec = CODEC(hashes, CALL_BODY_MAX, F_TUPLE(
    F_CONST(1),
    F_LIST(hashes, of, n, F_BYTES(hashes, of[0]))));

static const struct codec lacking_codec = CODEC(lacking, CALL_BODY_MAX, F_TUPLE(
    F_CONST(1),
    F_ANY(lacking, n)));
/* clang-format on */

/* The question is [1, [hash …]], the answer [1, how many of these images aren't here]. */
int images_lacks(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    struct hashes asked;
    struct lacking lacking = {0};
    if (codec_decode(&hashes_codec, &asked, body, len))
        return VI_EPROTO;

    for (unsigned i = 0; i < asked.n; i++)
        lacking.n += !image_here(d, asked.of[i]);
    return codec_encode(&lacking_codec, &lacking, out, CALL_BODY_MAX);
}

unsigned images_lacking(const uint8_t *answer, size_t len)
{
    struct lacking lacking;
    (void)codec_decode(&lacking_codec, &lacking, answer, len);
    return lacking.n;
}

size_t images_ask_lacks(struct daemon *d, const struct vi_id *guest, uint8_t *out)
{
    const struct hv_guest *g = host_guest(d, guest);
    struct hashes asked;
    asked.n = g ? image_of_guest(g, asked.of) : 0;
    return asked.n ? codec_encode_fitting(&hashes_codec, &asked, out, CALL_BODY_MAX) : 0;
}

/* ---- reading the folders, in a worker thread ---- */

struct scanning {
    uv_work_t req;
    struct daemon *d;
    struct images_daemon *im;
    char folder[CONFIG_TEXT], dirs[CONFIG_LIST][CONFIG_TEXT];
    unsigned n_dirs, n_known, n, n_parts;
    struct image_file known[IMAGE_FILES_MAX], out[IMAGE_FILES_MAX];
    uint8_t parts[IMAGE_PARTS_MAX][IMAGE_HASH];
};

static void on_scan(uv_work_t *req)
{
    struct scanning *s = req->data;
    const char *dirs[CONFIG_LIST];
    vi_thread_background("violin-image");
    for (unsigned i = 0; i < s->n_dirs; i++)
        dirs[i] = s->dirs[i];
    s->n = image_store_scan(s->folder, dirs, s->n_dirs, s->known, s->n_known, s->out, s->parts,
                            &s->n_parts, &s->im->scan_progress);
}

static const struct image_file *find_in(const struct image_file *files, unsigned n,
                                        const struct image_file *f)
{
    for (unsigned i = 0; i < n; i++)
        if (!memcmp(files[i].hash, f->hash, IMAGE_HASH))
            return &files[i];
    return NULL;
}

/* Takes over what the worker has found. Images that came or went since it began are newer than
 * that. */
static void merge(struct daemon *d, struct scanning *s)
{
    struct images_daemon *im = d->images;
    for (unsigned i = 0; i < im->n;)
        if (!im->fresh[i] && !find_in(s->out, s->n, &im->files[i]))
            image_forget(d, &im->files[i]);
        else
            i++;
    for (unsigned i = 0; i < s->n; i++) {
        struct image_file *f = &s->out[i];
        const struct image_file *known = find_in(im->files, im->n, f),
                                *before = find_in(s->known, s->n_known, f);
        if ((!known && before) || access(f->path, F_OK))
            continue; /* it was removed since the worker saw it */
        if (known) {  /* the worker has a copy from before */
            f->needed_at = known->needed_at;
            f->added = known->added;
        }
        if (!known || (memcmp(known, f, sizeof *f) && !im->fresh[known - im->files]))
            image_keep(d, f);
    }
    memset(im->fresh, 0, sizeof im->fresh);
}

/* Continues the downloads that a stop of the daemon has interrupted. */
static void resume(struct daemon *d, struct scanning *s)
{
    char why[IMAGE_WHY];
    for (unsigned i = 0; i < s->n_parts && i < IMAGE_FETCHES; i++)
        (void)image_get(d, s->parts[i], NULL, NULL, NULL, why, sizeof why);
}

static void on_scanned(uv_work_t *req, int status)
{
    struct scanning *s = req->data;
    struct daemon *d = s->d;
    struct images_daemon *im = d->images;
    bool first = !im->scanned;
    (void)status;
    im->jobs--;
    if (!im->closing) {
        merge(d, s);
        im->scanning = false;
        im->scanned = true;
        if (im->next_scan) /* else another look was asked for meanwhile */
            im->next_scan = daemon_now() + IMAGE_SCAN;
        if (first)
            resume(d, s);
    }
    free(s);
}

/* Notes that the images of this host's guests are in use now. */
static void touch(struct daemon *d)
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    for (unsigned i = 0; i < host_guests(d)->n; i++) {
        unsigned n = image_of_guest(&host_guests(d)->guest[i], of);
        for (unsigned k = 0; k < n; k++) {
            struct image_file *f = image_here(d, of[k]);
            if (f && vi_clock_wall() - f->used > IMAGE_SCAN) {
                f->used = vi_clock_wall();
                store(d, f);
            }
        }
    }
}

static void scan(struct daemon *d)
{
    struct images_daemon *im = d->images;
    struct scanning *s = calloc(1, sizeof *s);
    im->next_scan = daemon_now() + IMAGE_SCAN;
    if (!s)
        return;
    s->req.data = s;
    s->d = d;
    s->im = im;
    snprintf(s->folder, sizeof s->folder, "%s", d->cfg.image_cache);
    memcpy(s->dirs, d->cfg.image_dirs, sizeof s->dirs);
    s->n_dirs = d->cfg.n_image_dirs;
    memcpy(s->known, im->files, sizeof s->known);
    s->n_known = im->n;
    if (uv_queue_work(&d->loop, &s->req, on_scan, on_scanned)) {
        free(s);
        return;
    }
    im->scanning = true;
    im->jobs++;
}

/* ---- the daemon's life ---- */

int images_open(struct daemon *d, char *why, size_t cap)
{
    int err = config_image_cache(&d->cfg);
    snprintf(why, cap,
             "the path of state-dir is too long for a folder in it: set `image-cache` to another "
             "folder");
    if (!err)
        err = image_store_open(d->cfg.image_cache, why, cap);
    if (err)
        return err;
    if (load_files(d))
        return vi_fail(VI_EIO, why, cap, "%s", store_error(d->store));
    scan(d);
    return 0;
}

void images_turn(struct daemon *d, vi_time now)
{
    struct images_daemon *im = d->images;
    if (!im->scanning && now >= im->next_scan) {
        touch(d);
        scan(d);
    }
    image_get_tick(d, now);
    image_sweep(d, now);
}

void images_look_again(struct daemon *d)
{
    d->images->next_scan = 0;
}

vi_time images_deadline(const struct daemon *d)
{
    vi_time t = image_get_deadline(d);
    return !d->images->scanning && d->images->next_scan < t ? d->images->next_scan : t;
}

void images_close(struct daemon *d)
{
    if (!d->images)
        return;
    d->images->closing = true;
    d->images->take_progress.stop = true;
    image_get_close(d);
    image_give_close(d);
}

/* Workers that are still busy write their progress into this memory. Then it isn't freed: the
 * process ends anyway. */
void images_end(struct daemon *d)
{
    if (d->images && d->images->jobs == 0) {
        image_get_free(d);
        free(d->images);
    }
    d->images = NULL;
}

struct images_daemon *images_state_new(const struct images_hooks *hooks)
{
    struct images_daemon *i = calloc(1, sizeof *i);
    if (!i)
        return NULL;
    i->hooks = hooks;
    LIST_INIT(&i->giving);
    return i;
}
