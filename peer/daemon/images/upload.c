/* Sends images to other hosts.
 *
 * After CALL_IMAGE_SEND a thread reads one item after another (a chunk, or the manifest), and
 * writes each through a socket pair into a bulk stream. The stream is as fast as the other host
 * reads, and as `image-bandwidth` allows. To end the thread early, its socket is shut down.
 *
 * Members of the own domain may have all images but guests' own (private.c). A host of another
 * domain may have only those of guests here whose environment it takes part in. */
#include "peer/daemon/images/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/thread.h"

/* One stream to another host. */
struct giving {
    LIST_ENTRY(giving) link;
    struct daemon *d;
    struct vi_id peer;
    struct dial *dial;
    uv_async_t over; /* the thread has sent everything, or has failed */
    unsigned refs;   /* held by the thread, and by the bulk stream */
    bool ended;
    /* for the thread alone, while it runs */
    pthread_t thread;
    struct image_ask ask;
    struct image_file file;
    char folder[CONFIG_TEXT];
    int out; /* its end of the socket pair */
    struct image_progress progress;
};

/* ---- who may have it ---- */

/* A guest's home needs its images for a backup or a recall, also while the guest is off. */
static bool is_of_its_guest(struct daemon *d, const struct vi_id *peer,
                            const uint8_t hash[IMAGE_HASH])
{
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];
    const struct hv_description *g;
    struct cert c;
    if (!net_foreign(d, peer, &c))
        return false;

    for (unsigned pos = 0; (g = d->images->hooks->kept_guest(d, &pos));) {
        const struct env *e = envs_by_id(d, &g->vifs[0].environment);
        unsigned n = e && !strcmp(e->def.home, c.domain) ? image_of_description(g, of) : 0;
        for (unsigned k = 0; k < n; k++)
            if (!memcmp(of[k], hash, IMAGE_HASH))
                return true;
    }
    return false;
}

static bool may_have(struct daemon *d, const struct vi_id *peer, const struct image_file *f)
{
    const uint8_t *hash = f->hash;
    uint8_t of[IMAGE_OF_GUEST][IMAGE_HASH];

    if (d->images->hooks->is_replicated(d, peer, hash) ||
        d->images->hooks->is_ordered(d, peer, hash) || is_of_its_guest(d, peer, hash))
        return true;
    /* With `operate`, it can read the guest's disks anyway, and needs these for a backup. */
    if (image_is_private(f))
        return caps_operate(net_caps_of(d, peer)) || image_is_permitted(d, peer, hash);
    if (net_is_member(d, peer) || image_is_permitted(d, peer, hash))
        return true;

    for (unsigned i = 0; i < host_guests(d)->n; i++) {
        const struct env *e = envs_of_guest(d, &host_guests(d)->guest[i]);
        unsigned n =
            e && envs_has_host(e, peer) ? image_of_guest(&host_guests(d)->guest[i], of) : 0;
        for (unsigned k = 0; k < n; k++)
            if (!memcmp(of[k], hash, IMAGE_HASH))
                return true;
    }
    return false;
}

/* NULL also if two images have the name: then the other host must ask by hash. */
static struct image_file *by_name(struct daemon *d, const char *name)
{
    char why[200];
    struct image_file *f = image_by_text(d, name, why, sizeof why);
    return f && image_has_name(f, name) ? f : NULL;
}

int images_find(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                uint8_t *out)
{
    struct image_find q;
    struct image_found a = {.size = 0};
    const struct image_file *f;
    int err = image_find_decode(&q, body, len);
    if (err)
        return err;
    f = q.by_name ? by_name(d, q.name) : image_here(d, q.hash);
    if (!f || !may_have(d, from, f))
        return VI_ENOTFOUND;
    memcpy(a.hash, f->hash, IMAGE_HASH);
    memcpy(a.manifest, f->manifest, IMAGE_HASH);
    a.size = f->size;
    snprintf(a.name, sizeof a.name, "%s",
             q.by_name                   ? q.name
             : image_name_valid(f->name) ? f->name
                                         : "");
    return image_found_encode(&a, out, CALL_BODY_MAX);
}

/* ---- the end ---- */

static void release(struct giving *g)
{
    if (--g->refs)
        return;
    LIST_REMOVE(g, link);
    g->d->images->n_giving--;
    free(g);
}

static void on_closed(uv_handle_t *h)
{
    release(h->data);
}

/* Waits for the thread, which has ended or is about to. */
static void end(struct giving *g)
{
    if (g->ended)
        return;
    g->ended = true;
    g->progress.stop = true;
    shutdown(g->out, SHUT_RDWR);
    pthread_join(g->thread, NULL);
    close(g->out);
    g->d->images->jobs--;
    uv_close((uv_handle_t *)&g->over, on_closed);
}

static void on_over(uv_async_t *a)
{
    end(a->data);
}

static void on_dial_done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct giving *g = arg;
    (void)bytes;
    g->dial = NULL;
    if (err && !g->ended)
        vi_log(VI_LOG_DEBUG, "image", "stream to %s: %s", net_member_name(g->d, &g->peer), why);
    if (!g->ended) /* the thread notices it, and on_over() follows */
        shutdown(g->out, SHUT_RDWR);
    release(g);
}

/* ---- the thread ---- */

static void send_manifest(struct giving *g)
{
    uint8_t head[IMAGE_ITEM_HEAD];
    size_t len = 0;
    uint8_t *m = image_store_manifest(g->folder, &g->file, &len, &g->progress);
    image_item_head(head, IMAGE_ITEM_MANIFEST, (uint32_t)len);
    if (file_send_all(g->out, head, sizeof head) && m)
        (void)file_send_all(g->out, m, len);
    free(m);
}

/* A chunk that can't be read, because the file has changed, is sent with length 0. */
static bool send_chunk(struct giving *g, int fd, uint32_t chunk, uint8_t *item)
{
    uint32_t len = chunk < image_chunks(g->file.size) ? image_chunk_len(g->file.size, chunk) : 0;
    if (!file_read_all_at(fd, item + IMAGE_ITEM_HEAD, len, (uint64_t)chunk << IMAGE_CHUNK_SHIFT))
        len = 0;
    image_item_head(item, chunk, len);
    return file_send_all(g->out, item, IMAGE_ITEM_HEAD + (size_t)len);
}

static int open_file(const struct image_file *f)
{
    struct stat st;
    int fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0 || (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (uint64_t)st.st_size == f->size))
        return fd;
    close(fd);
    return -1;
}

/* If the file can't be read, the stream ends early. */
static void send_chunks(struct giving *g)
{
    uint8_t *item = malloc(IMAGE_ITEM_HEAD + IMAGE_CHUNK);
    int fd = open_file(&g->file);
    bool good = item && fd >= 0;
    for (unsigned r = 0; good && r < g->ask.n_ranges; r++)
        for (uint32_t i = 0; good && i < g->ask.ranges[r].n; i++)
            good = send_chunk(g, fd, g->ask.ranges[r].first + i, item);
    file_close(fd);
    free(item);
}

static void *run(void *arg)
{
    struct giving *g = arg;
    vi_thread_background("violin-image");
    if (g->ask.manifest)
        send_manifest(g);
    else
        send_chunks(g);
    uv_async_send(&g->over);
    return NULL;
}

/* ---- the beginning ---- */

static uint64_t bandwidth(const struct daemon *d)
{
    uint64_t all = (uint64_t)d->cfg.image_bandwidth * 1024; /* KiB/s */
    return all ? all / (d->images->n_giving ? d->images->n_giving : 1) + 1 : 0;
}

static int begin(struct daemon *d, const struct vi_id *peer, const struct image_ask *ask,
                 const struct image_file *f)
{
    struct giving *g = calloc(1, sizeof *g);
    char why[160];
    int sv[2];
    if (!g || bulk_pair(sv)) {
        free(g);
        return VI_ENOMEM;
    }
    *g = (struct giving){.d = d, .peer = *peer, .ask = *ask, .file = *f, .refs = 1, .out = sv[0]};
    snprintf(g->folder, sizeof g->folder, "%s", d->cfg.image_cache);
    g->over.data = g;
    if (uv_async_init(&d->loop, &g->over, on_over)) {
        close(sv[0]);
        close(sv[1]);
        free(g);
        return VI_ENOMEM;
    }
    LIST_INSERT_HEAD(&d->images->giving, g, link);
    d->images->n_giving++;
    if (vi_thread_start(&g->thread, run, g)) {
        close(sv[0]);
        close(sv[1]);
        g->ended = true;
        uv_close((uv_handle_t *)&g->over, on_closed);
        return VI_ENOMEM;
    }
    d->images->jobs++;
    g->dial = net_dial(d, peer, ask->stream.b, VI_ID_SIZE, sv[1], bandwidth(d), on_dial_done, g,
                       why, sizeof why);
    if (!g->dial) {
        end(g);
        return VI_EIO;
    }
    net_dial_pack(g->dial, &(struct pack_options){.packs = true}, false);
    g->refs++;
    return 0;
}

int images_send(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len)
{
    struct image_ask q;
    struct giving *g;
    unsigned its = 0;
    struct image_file *f;
    int err = image_ask_decode(&q, body, len);
    if (err)
        return err;
    LIST_FOREACH (g, &d->images->giving, link) {
        its += vi_id_equal(&g->peer, from);
        if (vi_id_equal(&g->peer, from) && vi_id_equal(&g->ask.stream, &q.stream))
            return 0; /* the question came twice, and the stream is under way */
    }
    f = image_here(d, q.hash);
    if (!f || !may_have(d, from, f))
        return VI_ENOTFOUND;
    if (!net_bulk(d) || its >= IMAGE_GIVES_EACH || d->images->n_giving >= IMAGE_GIVES)
        return VI_EFULL;
    f->used = vi_clock_wall();
    return begin(d, from, &q, f);
}

void image_give_close(struct daemon *d)
{
    struct giving *g; /* none is freed in this loop, since each still has to close its handle */
    LIST_FOREACH (g, &d->images->giving, link) {
        end(g);
        if (g->dial)
            net_dial_cancel(g->dial);
    }
}
