/* Downloads of images: the streams in which their chunks and manifests come.
 *
 * A chunk's way: source → bulk stream → socket pair → the stream's thread → the event loop → a
 * worker tests and writes it → the core is told. While IMAGE_HELD chunks of a stream wait for the
 * disk, nothing more is read from it, which slows the source down.
 *
 * The core hears IMAGE_EV_ENDED when a source refuses, when no stream comes, and when a stream ends
 * early or has something else than what was asked for. A disk error reaches it with the chunk, and
 * ends the whole download. */
#include "peer/daemon/images/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/thread.h"

static void coming_release(struct coming *c)
{
    if (--c->refs)
        return;
    LIST_REMOVE(c, link);
    pthread_mutex_destroy(&c->lock);
    pthread_cond_destroy(&c->room);
    for (unsigned i = 0; i < c->spares; i++)
        free(c->spare[i]);
    free(c);
}

/* ---- the thread ---- */

/* A chunk's memory is used again. To give it back to the system and get it again for each chunk
 * would hold up the event loop, too: the kernel changes a process's memory for one thread at a
 * time. */
static uint8_t *chunk_memory(struct coming *c)
{
    uint8_t *p = NULL;
    pthread_mutex_lock(&c->lock);
    if (c->spares)
        p = c->spare[--c->spares];
    pthread_mutex_unlock(&c->lock);
    return p ? p : malloc(IMAGE_CHUNK);
}

static struct image_item next_item(struct coming *c)
{
    struct image_item bad = {.kind = IMAGE_ITEM_BAD}, last = {.kind = IMAGE_ITEM_LAST}, it;
    uint8_t head[IMAGE_ITEM_HEAD];
    const uint8_t *p = head, *bytes;
    size_t len = file_read(c->in, head, sizeof head), n;
    enum image_items_step step = image_items_feed(&c->items, &p, &len, &bytes, &n);
    if (step != IMAGE_ITEMS_HEAD)
        return step == IMAGE_ITEMS_BAD ? bad : last;
    it = (struct image_item){.kind = IMAGE_ITEM_WHOLE, .what = c->items.what, .len = c->items.len};
    if (it.len)
        it.data = it.what == IMAGE_ITEM_MANIFEST ? malloc(it.len) : chunk_memory(c);
    if (it.len && (!it.data || !file_read_all(c->in, it.data, it.len))) {
        free(it.data);
        return last;
    }
    p = it.data;
    len = it.len;
    while (image_items_feed(&c->items, &p, &len, &bytes, &n) == IMAGE_ITEMS_BYTES)
        ;
    return it;
}

/* Gives the item to the event loop, and waits until there is room for another one. */
static bool pass_on(struct coming *c, const struct image_item *it)
{
    bool go_on;
    pthread_mutex_lock(&c->lock);
    c->queue[c->queued++] = *it;
    c->held++;
    uv_async_send(&c->news);
    while (c->held >= IMAGE_HELD && !c->stop)
        pthread_cond_wait(&c->room, &c->lock);
    go_on = !c->stop && it->kind == IMAGE_ITEM_WHOLE;
    pthread_mutex_unlock(&c->lock);
    return go_on;
}

static void *run(void *arg)
{
    struct coming *c = arg;
    struct image_item it;
    vi_thread_background("violin-image");
    do
        it = next_item(c);
    while (pass_on(c, &it));
    return NULL;
}

/* ---- the event loop's side of it ---- */

static bool take_item(struct coming *c, struct image_item *it)
{
    bool there;
    pthread_mutex_lock(&c->lock);
    there = c->queued > 0;
    if (there) {
        *it = c->queue[0];
        c->queued--;
        memmove(c->queue, c->queue + 1, c->queued * sizeof *it);
    }
    pthread_mutex_unlock(&c->lock);
    return there;
}

static void done_with_item(struct coming *c, uint8_t *chunk)
{
    pthread_mutex_lock(&c->lock);
    c->held--;
    if (chunk && c->spares < IMAGE_HELD) {
        c->spare[c->spares++] = chunk;
        chunk = NULL;
    }
    pthread_cond_signal(&c->room);
    pthread_mutex_unlock(&c->lock);
    free(chunk);
}

static void on_news_closed(uv_handle_t *h)
{
    coming_release(h->data);
}

/* The thread waits for nothing but its socket and room in the queue, so this takes no time. */
static void end_thread(struct coming *c)
{
    if (!c->running)
        return;
    c->running = false;
    pthread_mutex_lock(&c->lock);
    c->stop = true;
    pthread_cond_signal(&c->room);
    pthread_mutex_unlock(&c->lock);
    shutdown(c->in, SHUT_RDWR);
    pthread_join(c->thread, NULL);
    close(c->in);
    for (unsigned i = 0; i < c->queued; i++)
        free(c->queue[i].data);
    c->queued = 0;
    uv_close((uv_handle_t *)&c->news, on_news_closed);
}

/* Closes a stream from which nothing is wanted any more. The caller must have a reference of its
 * own to c, since this one is released. */
static void forget(struct coming *c)
{
    if (c->ended)
        return;
    c->ended = true;
    end_thread(c);
    coming_release(c);
}

/* Ends the request, and tells the core unless it has cancelled the request itself. */
static void ended(struct coming *c, int err)
{
    struct image_event ev = {.kind = IMAGE_EV_ENDED, .request = c->request, .err = err};
    if (c->ended)
        return;
    forget(c);
    image_get_step(c->f, &ev);
}

static void maybe_ended(struct coming *c)
{
    if (c->last && c->jobs == 0 && !c->ended)
        ended(c, image_items_complete(&c->items) ? 0 : VI_EIO);
}

/* ---- what comes in a stream ---- */

void image_stream_written(struct coming *c, struct image_event *ev, uint8_t *chunk)
{
    struct fetching *f = c->f;
    c->jobs--;
    done_with_item(c, chunk);
    if (!c->ended)
        image_get_step(f, ev);
    maybe_ended(c);
    coming_release(c);
}

static void told_chunk(struct coming *c, uint32_t chunk, int err)
{
    struct image_event ev = {
        .kind = IMAGE_EV_CHUNK, .request = c->request, .chunk = chunk, .err = err};
    image_get_step(c->f, &ev);
}

/* Returns true if a worker has the item now. */
static bool write_chunk(struct coming *c, struct image_item *it)
{
    if (!it->len || !image_fetch_wants(c->f->core, c->request, it->what)) {
        /* the source can't send it, or another one was faster */
        told_chunk(c, it->what, it->len ? 0 : VI_ENOTFOUND);
        return false;
    }
    c->refs++;
    c->jobs++;
    if (image_disk_chunk(c, it))
        return true;
    c->refs--;
    c->jobs--;
    image_get_fail(c->f, "out of memory");
    return false;
}

static void manifest_came(struct coming *c, const struct image_item *it)
{
    struct image_event ev = {
        .kind = IMAGE_EV_MANIFEST, .request = c->request, .data = it->data, .len = it->len};
    if (it->len)
        image_get_step(c->f, &ev);
    else
        ended(c, VI_ENOTFOUND);
}

static void take(struct coming *c, struct image_item *it)
{
    if (it->kind == IMAGE_ITEM_BAD) {
        ended(c, VI_EAUTH);
    } else if (it->kind == IMAGE_ITEM_LAST) {
        c->last = true;
        maybe_ended(c);
    } else if (it->what == IMAGE_ITEM_MANIFEST) {
        manifest_came(c, it);
    } else if (write_chunk(c, it)) {
        return;
    }
    if (it->what == IMAGE_ITEM_MANIFEST) {
        free(it->data);
        it->data = NULL;
    }
    done_with_item(c, it->data);
}

static void on_news(uv_async_t *a)
{
    struct coming *c = a->data;
    struct fetching *f = c->f;
    struct image_item it;
    c->refs++;
    while (!c->ended && f->core && take_item(c, &it))
        take(c, &it);
    coming_release(c);
    image_get_pump(f);
}

static void on_bulk_done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct coming *c = arg;
    (void)bytes;
    if (err && !c->ended)
        vi_log(VI_LOG_DEBUG, "image", "stream from %s: %s", net_member_name(c->f->d, &c->peer),
               why);
    coming_release(c);
}

/* ---- a stream begins ---- */

static struct coming *coming_of(struct daemon *d, const struct vi_id *stream,
                                const struct vi_id *peer)
{
    struct coming *c;
    for (unsigned i = 0; d->images && i < IMAGE_FETCHES; i++)
        LIST_FOREACH (c, &d->images->fetch[i].coming, link)
            if (!c->ended && !c->running && vi_id_equal(&c->stream, stream) &&
                vi_id_equal(&c->peer, peer))
                return c;
    return NULL;
}

bool images_expects(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose, size_t len)
{
    struct vi_id stream;
    if (len != VI_ID_SIZE)
        return false;
    memcpy(stream.b, purpose, VI_ID_SIZE);
    return coming_of(d, &stream, peer) != NULL;
}

int images_stream(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose, size_t len,
                  bulk_done **done, void **done_arg)
{
    struct vi_id stream;
    struct coming *c;
    int sv[2];
    if (len != VI_ID_SIZE)
        return -1;
    memcpy(stream.b, purpose, VI_ID_SIZE);
    c = coming_of(d, &stream, peer);
    if (!c || bulk_pair(sv))
        return -1;
    c->news.data = c;
    c->in = sv[0];
    if (uv_async_init(&d->loop, &c->news, on_news)) {
        close(sv[0]);
        close(sv[1]);
        ended(c, VI_EIO);
        return -1;
    }
    c->refs++; /* the thread's */
    if (vi_thread_start(&c->thread, run, c)) {
        close(sv[0]);
        close(sv[1]);
        uv_close((uv_handle_t *)&c->news, on_news_closed);
        ended(c, VI_ENOMEM);
        return -1;
    }
    c->running = true;
    c->refs++; /* the bulk stream's */
    *done = on_bulk_done;
    *done_arg = c;
    return sv[1];
}

/* ---- asking for one ---- */

static void on_send_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct coming *c = arg;
    struct fetching *f = c->f;
    (void)body;
    (void)len;
    if (err && !c->running)
        ended(c, err);
    coming_release(c);
    image_get_pump(f);
}

void image_stream_ask(struct fetching *f, const struct image_effect *fx)
{
    struct image_event no = {.kind = IMAGE_EV_ENDED, .request = fx->request, .err = VI_EFULL};
    struct coming *c = calloc(1, sizeof *c);
    struct image_fetch_view v;
    uint8_t body[IMAGE_BODY_MAX];
    struct image_ask q = fx->ask;
    int n;
    if (!c) {
        image_get_step(f, &no);
        return;
    }
    image_fetch_look(f->core, &v);
    vi_rng_id(&f->d->rng, &q.stream);
    *c = (struct coming){
        .f = f, .request = fx->request, .peer = fx->peer, .stream = q.stream, .refs = 2};
    pthread_mutex_init(&c->lock, NULL);
    pthread_cond_init(&c->room, NULL);
    image_items_init(&c->items, &q, v.size);
    n = image_ask_encode(&q, body, sizeof body);
    LIST_INSERT_HEAD(&f->coming, c, link);
    if (n < 0 || calls_ask(f->d->calls, daemon_now(), &c->peer, CALL_IMAGE_SEND, body, (size_t)n,
                           on_send_answer, c)) {
        c->refs--; /* the call's: it wasn't made */
        forget(c);
        image_get_step(f, &no);
    }
}

void image_stream_cancel(struct fetching *f, uint32_t request)
{
    struct coming *c;
    LIST_FOREACH (c, &f->coming, link)
        if (c->request == request && !c->ended) {
            forget(c);
            return;
        }
}

void image_stream_close(struct fetching *f)
{
    struct coming *c, *next;
    for (c = LIST_FIRST(&f->coming); c; c = next) {
        next = LIST_NEXT(c, link);
        forget(c);
    }
}
