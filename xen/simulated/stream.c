/* Sends a simulated guest into a stream, and receives one from it.
 *   stream = "VISIM001" frame*
 *   frame  = type (1 byte), length (4 bytes, little-endian), bytes
 *   types:  1 pages: only counted; noise, so that packing doesn't shorten them
 *           2 the guest as text, once
 *           3 the end: the number of bytes of pages
 *           4 what the guest has written to one of its disks: index (1 byte), numbers (disk.c)
 *           5 empty: the stream is kept in a file, which takes its time to read
 *
 * The sender begins with all used memory, limited by `stream` in host.conf. Then it sends in rounds
 * what the guest has dirtied meanwhile, until little is left or OWN_ROUNDS is reached. A
 * steered copy waits after each round instead, and is told whether there is another one. Now the
 * guest is suspended and its network cut. The last dirty memory follows, and then type 4 for each
 * disk, 2 and 3. After a failure the guest is still running if it wasn't suspended yet, and
 * otherwise it is suspended. A guest that can't migrate live is suspended at once.
 *
 * A guest with real memory (memory.h) has Xen's stream instead: its pages go in Xen's records, and
 * the other frames in one record at the end.
 *
 * The receiver makes the guest only at the end frame, so before that there is nothing to undo.
 * Neither side blocks, and both check again and again that the guest is still the one with which
 * they began. */
#include "xen/simulated/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "xen/simulated/memory.h"

#define MAGIC      "VISIM001"
#define MAGIC_SIZE 8
#define HEAD       5
#define CHUNK      (64 * 1024)
#define OWN_ROUNDS 5
#define LITTLE     (256 * 1024) /* bytes; if no more than this is left, the guest is suspended */
#define PAGES_MAX  ((uint64_t)64 << 30)
#define TURNS      32 /* chunks in a row before the loop gets to its other work */

enum frame { FRAME_PAGES = 1, FRAME_STATE = 2, FRAME_END = 3, FRAME_WRITTEN = 4, FRAME_FILE = 5 };
enum phase { LIVE, WAITING, CUTTING, LAST, TAIL, RECEIVING, FINISHED };

struct sim_stream {
    struct sim_stream *next;
    struct sim *sim;
    uv_poll_t poll;
    bool polling; /* poll is open */
    int fd;
    enum phase phase;
    unsigned waits; /* running network commands */
    struct vi_id uuid;
    uint32_t domid;
    sim_stream_done *done;
    void *arg;
    struct sim_transfer *real; /* NULL unless the guest has real memory */
    /* sending */
    uint64_t scale_num, scale_den; /* bytes to send per byte of memory */
    uint64_t left, sent;
    unsigned round;
    double dirty; /* bytes of memory that the guest has changed since the round began */
    vi_time counted_at;
    unsigned told; /* disks whose writes have been sent */
    /* receiving */
    struct hv_description description;
    struct sim_guest state;
    bool have_magic, have_state, is_from_file;
    uint64_t received;
    struct sim_tables tables;
    size_t at, len;
    uint8_t buffer[CHUNK + HEAD + 1];
};

/* ---- the end --------------------------------------------------------------------------------- */

static void unlink_stream(struct sim_stream *t)
{
    for (struct sim_stream **p = &t->sim->streams; *p; p = &(*p)->next)
        if (*p == t) {
            *p = t->next;
            return;
        }
}

static void try_free(struct sim_stream *t)
{
    if (t->phase != FINISHED || t->polling || t->waits)
        return;
    struct sim *s = t->sim;
    sim_tables_free(&t->tables);
    free(t);
    sim_release(s);
}

static void poll_closed(uv_handle_t *h)
{
    struct sim_stream *t = h->data;
    close(t->fd);
    t->polling = false;
    try_free(t);
}

static void finish(struct sim_stream *t, int err, const char *detail)
{
    if (t->phase == FINISHED)
        return;
    t->phase = FINISHED;
    unlink_stream(t);
    sim_transfer_free(t->sim, t->real);
    t->real = NULL;
    uv_poll_stop(&t->poll);
    uv_close((uv_handle_t *)&t->poll, poll_closed);
    t->done(t->arg, err, detail, t->domid);
}

/* ---- sending --------------------------------------------------------------------------------- */

static struct sim_guest *guest_of(struct sim_stream *t)
{
    sim_now(t->sim);
    return sim_model_find(t->sim->model, t->domid, &t->uuid);
}

static void put_head(uint8_t *p, enum frame type, uint32_t len)
{
    p[0] = (uint8_t)type;
    put_le(p + 1, 4, len);
}

static void on_writable(uv_poll_t *poll, int status, int events);

/* The part of its speed that the guest has. */
static double speed_of(const struct sim_guest *g)
{
    double wants = g->cfg.load.cpu > 0 ? g->cfg.load.cpu : 100.0 * g->cfg.vcpus;
    uint32_t cap = sim_cpu_cap(g);

    return cap && cap < wants ? cap / wants : 1;
}

/* Memory that the guest has dirtied since the round began, scaled as its memory is. */
static uint64_t dirtied(struct sim_stream *t, const struct sim_guest *g)
{
    vi_time now = vi_clock_boottime();
    double secs = (double)(now - t->counted_at) / 1e6;
    double most = (double)(t->real ? t->real->changing : g->cfg.load.used_kb * 1024);

    t->counted_at = now;
    t->dirty += (double)g->cfg.load.dirty_kb_s * 1024 * secs * speed_of(g);
    if (t->dirty > most)
        t->dirty = most;
    return (uint64_t)(t->dirty * (double)t->scale_num / (double)t->scale_den);
}

static void cut_done(void *arg, int err, const char *detail)
{
    struct sim_stream *t = arg;
    t->waits--;
    if (t->phase == FINISHED) {
        try_free(t);
        return;
    }
    struct sim_guest *g = guest_of(t);
    if (!g) {
        finish(t, VI_ENOTFOUND, "the guest is gone");
    } else if (err) {
        finish(t, err, detail);
    } else {
        t->phase = LAST;
        if (uv_poll_start(&t->poll, UV_WRITABLE, on_writable))
            finish(t, VI_EIO, "can't wait for the stream");
    }
}

static void stop_guest(struct sim_stream *t, struct sim_guest *g)
{
    int err = sim_model_suspend(t->sim->model, g);
    if (err) {
        finish(t, err, "the guest stopped running meanwhile");
        return;
    }
    g->slowed = 0;
    sim_save(t->sim, g);
    if (g->steered)
        sim_emit(t->sim, HV_EV_CHANGED, t->domid, &t->uuid, HV_SUSPEND);
    t->phase = CUTTING;
    t->waits++;
    uv_poll_stop(&t->poll);
    err = sim_net_cut(&t->sim->net, g, true, cut_done, t);
    if (err) {
        t->waits--;
        finish(t, err, "can't cut the guest's network");
    }
}

static void next_round(struct sim_stream *t, struct sim_guest *g)
{
    t->left = dirtied(t, g);
    t->dirty = 0;
    t->round++;
}

static void tell_round(struct sim_stream *t, const struct sim_guest *g)
{
    struct hv_event ev = {.kind = HV_EV_ROUND,
                          .domid = t->domid,
                          .uuid = t->uuid,
                          .changed_kb = dirtied(t, g) / 1024,
                          .scan_us = sim_scan_ms(t->sim, g) * UINT64_C(1000)};

    if (t->sim->hv.on_event)
        t->sim->hv.on_event(t->sim->hv.event_arg, &ev);
}

static void on_hung_up(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    finish(poll->data, VI_EIO, "the other end of the stream is closed");
}

static void round_ended(struct sim_stream *t, struct sim_guest *g)
{
    if (g->steered && !t->sim->no_hook) {
        t->phase = WAITING;
        uv_poll_start(&t->poll, UV_DISCONNECT, on_hung_up);
        tell_round(t, g);
        return;
    }

    next_round(t, g);
    if (t->round >= OWN_ROUNDS || t->left <= LITTLE)
        stop_guest(t, g);
}

int sim_stream_steer(struct sim *s, struct sim_guest *g, enum hv_step step, uint32_t cap)
{
    struct sim_stream *t = s->streams;

    while (t && (t->phase != WAITING || t->domid != g->domid))
        t = t->next;
    if (!t)
        return VI_ESTATE;
    if (step == HV_STEP_COUNT) {
        tell_round(t, g);
        return 0;
    }

    next_round(t, g);
    g->slowed = cap;
    t->phase = LIVE;
    if (step == HV_STEP_STOP)
        stop_guest(t, g);
    else
        uv_poll_start(&t->poll, UV_WRITABLE, on_writable);
    return 0;
}

static void fill_real_pages(struct sim_stream *t)
{
    uint64_t n = sim_transfer_pages(t->real, t->left, &t->len);

    t->at = 0;
    t->left -= n && n < t->left ? n : t->left;
    t->sent += n;
}

/* Moves the frames in the buffer into the last record, and sends that after the end frame. */
static void wrap_frames(struct sim_stream *t)
{
    if (!sim_writer_context(&t->real->writer, t->buffer, t->len))
        finish(t, VI_EINVAL, "the guest's state is too long");
    else
        t->len = t->phase == TAIL ? sim_writer_end(&t->real->writer) : 0;
}

/* SplitMix64, of the place in the stream. The buffer has room for the last word's rest. */
static void fill_noise(uint8_t *into, size_t len, uint64_t place)
{
    for (size_t at = 0; at < len; at += sizeof(uint64_t)) {
        uint64_t x = (place + at + 1) * 0x9e3779b97f4a7c15U;
        x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9U;
        x = (x ^ x >> 27) * 0x94d049bb133111ebU;
        memcpy(into + at, &x, sizeof x);
    }
}

static void fill_pages(struct sim_stream *t)
{
    if (t->real) {
        fill_real_pages(t);
        return;
    }
    uint32_t n = t->left < CHUNK ? (uint32_t)t->left : CHUNK;
    put_head(t->buffer, FRAME_PAGES, n);
    fill_noise(t->buffer + HEAD, n, t->sent);
    t->at = 0;
    t->len = HEAD + n;
    t->left -= n;
    t->sent += n;
}

static void fill_written(struct sim_stream *t, const struct sim_guest *g)
{
    size_t n = sim_disk_table(t->sim, g, t->told, t->buffer + HEAD + 1);
    t->buffer[HEAD] = (uint8_t)t->told++;
    put_head(t->buffer, FRAME_WRITTEN, (uint32_t)n + 1);
    t->at = 0;
    t->len = HEAD + 1 + n;
    if (t->real)
        wrap_frames(t);
}

static int fill_tail(struct sim_stream *t, const struct sim_guest *g)
{
    /* The copy has only this much memory. What a handover says beside the stream is left out. */
    struct sim_guest copy = *g;
    copy.current_kb -= copy.missing_kb < copy.current_kb ? copy.missing_kb : 0;
    copy.wanted_kb = copy.own_kb = copy.own_weight = 0;
    copy.cfg.vncpasswd[0] = copy.cfg.home[0] = '\0'; /* a real guest's memory doesn't have them */
    int n = sim_text_write(&copy, (char *)t->buffer + HEAD, SIM_TEXT_MAX);
    if (n < 0)
        return n;
    put_head(t->buffer, FRAME_STATE, (uint32_t)n);
    uint8_t *end = t->buffer + HEAD + n;
    if (g->in_file) {
        put_head(end, FRAME_FILE, 0);
        end += HEAD;
    }
    put_head(end, FRAME_END, 8);
    put_le(end + HEAD, 8, t->sent);
    t->at = 0;
    t->len = (size_t)(end - t->buffer) + HEAD + 8;
    t->phase = TAIL;
    if (t->real)
        wrap_frames(t);
    return 0;
}

/* Fills the empty buffer with what comes next. */
static void refill(struct sim_stream *t)
{
    struct sim_guest *g = guest_of(t);
    if (!g) {
        finish(t, VI_ENOTFOUND, "the guest is gone");
    } else if (t->phase == TAIL) {
        finish(t, 0, "");
    } else if (t->phase == LIVE && g->state != HV_RUNNING) {
        finish(t, VI_ESTATE, "the guest stopped running meanwhile");
    } else if (t->phase == LIVE && (g->in_file || sim_pauses(t->sim, g))) {
        stop_guest(t, g);
    } else if (t->left) {
        fill_pages(t);
    } else if (t->phase == LIVE) {
        round_ended(t, g);
    } else if (t->told < g->cfg.n_disks) {
        fill_written(t, g);
    } else if (fill_tail(t, g)) {
        finish(t, VI_EINVAL, "the guest's state is too long");
    }
}

static void on_writable(uv_poll_t *poll, int status, int events)
{
    struct sim_stream *t = poll->data;
    (void)status;
    (void)events;
    for (int i = 0; i < TURNS && (t->phase == LIVE || t->phase == LAST || t->phase == TAIL); i++) {
        if (t->at == t->len) {
            refill(t);
            continue;
        }
        ssize_t n = t->real ? sim_transfer_write(t->real, t->fd, t->at)
                            : write(t->fd, t->buffer + t->at, t->len - t->at);
        if (n > 0) {
            t->at += (size_t)n;
        } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
            return;
        } else if (errno != EINTR) {
            finish(t, VI_EIO, "the other end of the stream is closed");
            return;
        }
    }
}

/* ---- receiving ------------------------------------------------------------------------------- */

static void take_state(struct sim_stream *t, size_t len)
{
    char line[SIM_TEXT_MAX], why[SIM_DETAIL];
    if (len >= sizeof line || t->have_state || memchr(t->buffer + HEAD, 0, len)) {
        finish(t, VI_EPROTO, "the stream is malformed");
        return;
    }
    memcpy(line, t->buffer + HEAD, len);
    line[len] = '\0';
    sim_text_defaults(&t->state);
    if (sim_text_read(&t->state, line, why, sizeof why) ||
        !vi_id_equal(&t->state.cfg.uuid, &t->description.uuid))
        finish(t, VI_EPROTO, "the stream has another guest than the description");
    t->have_state = true;
}

static void take_written(struct sim_stream *t, size_t len)
{
    int err = sim_table_take(&t->tables, t->buffer[HEAD], t->buffer + HEAD + 1, len - 1);
    if (err)
        finish(t, err, "the stream is malformed");
}

static void take_end(struct sim_stream *t)
{
    uint64_t said = get_le(t->buffer + HEAD, 8);
    if (!t->have_state || said != t->received) {
        finish(t, VI_EPROTO, "the stream isn't complete");
        return;
    }
    sim_now(t->sim);
    uint32_t domid = 0;
    int err = sim_model_receive(t->sim->model, &t->description, &t->state, &domid);
    if (err) {
        finish(t, err, "this host can no longer take the guest");
        return;
    }
    struct sim_guest *g = sim_model_find(t->sim->model, domid, &t->uuid);
    char why[SIM_DETAIL];
    err = sim_disks_open(t->sim, g, true, &t->tables, why, sizeof why);
    if (err) {
        sim_model_destroy(t->sim->model, g);
        finish(t, err, why);
        return;
    }
    t->domid = domid;
    g->in_file = t->is_from_file;
    sim_save(t->sim, g);
    sim_emit(t->sim, HV_EV_APPEARED, domid, &t->uuid, HV_REASON_NONE);
    finish(t, 0, "");
}

/* Handles one frame in the buffer. False: bytes are missing, or the stream has ended. */
static bool take_frame(struct sim_stream *t)
{
    if (!t->have_magic) {
        if (t->len < MAGIC_SIZE)
            return false;
        if (memcmp(t->buffer, MAGIC, MAGIC_SIZE)) {
            finish(t, VI_EPROTO, "this isn't a stream of a simulated guest");
            return false;
        }
        t->have_magic = true;
        t->len -= MAGIC_SIZE;
        memmove(t->buffer, t->buffer + MAGIC_SIZE, t->len);
        return true;
    }
    if (t->len < HEAD)
        return false;
    uint32_t len = get_le32(t->buffer + 1);
    uint8_t type = t->buffer[0];
    if (len > CHUNK || type < FRAME_PAGES || type > FRAME_FILE || (type == FRAME_END && len != 8) ||
        (type == FRAME_WRITTEN && !len) || t->received > PAGES_MAX) {
        finish(t, VI_EPROTO, "the stream is malformed");
        return false;
    }
    if (t->len < HEAD + len)
        return false;
    if (type == FRAME_PAGES)
        t->received += len;
    else if (type == FRAME_STATE)
        take_state(t, len);
    else if (type == FRAME_WRITTEN)
        take_written(t, len);
    else if (type == FRAME_FILE)
        t->is_from_file = true;
    else
        take_end(t);
    if (t->phase == FINISHED)
        return false;
    t->len -= HEAD + len;
    memmove(t->buffer, t->buffer + HEAD + len, t->len);
    return true;
}

/* The records of a guest with real memory are complete: takes the frames in the last one. */
static void unwrap_frames(struct sim_stream *t)
{
    const struct sim_reader *r = &t->real->reader;

    if (sim_transfer_arrived(t->real)) {
        finish(t, VI_EIO, "the guest's memory can't be kept");
        return;
    }

    t->have_magic = true;
    t->received = r->check.pages * SIM_PAGE;
    for (size_t at = 0, n = 1; t->phase == RECEIVING && n; at += n) {
        n = r->context_len - at;
        n = n < sizeof t->buffer - t->len ? n : sizeof t->buffer - t->len;
        memcpy(t->buffer + t->len, r->context + at, n);
        t->len += n;
        while (take_frame(t))
            ;
    }
    finish(t, VI_EPROTO, "the stream isn't complete"); /* unless it has ended already */
}

static void take_records(struct sim_stream *t, const uint8_t *data, size_t len)
{
    if (!t->real && !(t->real = sim_transfer_in(t->sim, &t->description))) {
        finish(t, VI_EIO, "the guest's memory can't be kept");
        return;
    }

    t->len = 0;
    enum stream_check_status status = sim_reader_take(&t->real->reader, data, len);
    if (status == STREAM_BAD)
        finish(t, VI_EPROTO, "the stream is malformed");
    else if (status == STREAM_DONE)
        unwrap_frames(t);
}

static bool has_records(const struct sim_stream *t)
{
    return t->real || (!t->have_magic && t->len >= MAGIC_SIZE &&
                       !memcmp(t->buffer, SIM_RECORDS_MAGIC, MAGIC_SIZE));
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct sim_stream *t = poll->data;
    (void)status;
    (void)events;
    for (int i = 0; i < TURNS && t->phase == RECEIVING; i++) {
        size_t room = sizeof t->buffer - t->len;
        uint8_t *pages = t->real ? sim_reader_room(&t->real->reader, &room) : NULL;
        ssize_t n = read(t->fd, pages ? pages : t->buffer + t->len, room);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            return;
        if (n <= 0) {
            finish(t, VI_EIO, "the stream ended early");
            return;
        }
        t->len += (size_t)n;
        if (has_records(t))
            take_records(t, pages ? pages : t->buffer, t->len);
        else
            while (take_frame(t))
                ;
    }
}

/* ---- beginning ------------------------------------------------------------------------------- */

static struct sim_stream *stream_new(struct sim *s, int fd, sim_stream_done *done, void *arg)
{
    struct sim_stream *t = calloc(1, sizeof *t);
    if (!t)
        return NULL;
    if (uv_poll_init(s->loop, &t->poll, fd)) {
        free(t);
        return NULL;
    }
    t->poll.data = t;
    t->polling = true;
    t->sim = s;
    t->fd = fd;
    t->done = done;
    t->arg = arg;
    t->next = s->streams;
    s->streams = t;
    s->handles++;
    return t;
}

int sim_stream_send(struct sim *s, const struct sim_guest *g, int fd, sim_stream_done *done,
                    void *arg)
{
    size_t len = 0;
    struct sim_transfer *real = g->cfg.dumps[0] ? sim_transfer_out(s, g, &len) : NULL;
    struct sim_stream *t = real || !g->cfg.dumps[0] ? stream_new(s, fd, done, arg) : NULL;
    if (!t) {
        sim_transfer_free(s, real);
        return VI_EIO;
    }
    uint64_t used = g->cfg.load.used_kb < g->current_kb ? g->cfg.load.used_kb : g->current_kb;
    t->uuid = g->cfg.uuid;
    t->domid = g->domid;
    t->phase = LIVE;
    t->scale_num = t->scale_den = 1;
    if (used > s->stream_max_kb) {
        t->scale_num = s->stream_max_kb;
        t->scale_den = used;
        used = s->stream_max_kb;
    }
    t->left = used * 1024;
    t->counted_at = vi_clock_boottime();
    memcpy(t->buffer, MAGIC, MAGIC_SIZE);
    t->len = MAGIC_SIZE;
    if (real) {
        t->real = real;
        t->scale_num = t->scale_den = 1;
        t->left = real->bytes;
        t->len = len;
    }
    uv_poll_start(&t->poll, UV_WRITABLE, on_writable);
    return 0;
}

int sim_stream_receive(struct sim *s, const struct hv_description *d, int fd, sim_stream_done *done,
                       void *arg)
{
    struct sim_stream *t = stream_new(s, fd, done, arg);
    if (!t)
        return VI_EIO;
    t->description = *d;
    t->uuid = d->uuid;
    t->phase = RECEIVING;
    uv_poll_start(&t->poll, UV_READABLE, on_readable);
    return 0;
}

void sim_stream_cancel_all(struct sim *s)
{
    while (s->streams)
        finish(s->streams, VI_ECANCELED, "canceled");
}
