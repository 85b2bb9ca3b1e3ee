/* See relay.h. */
#include "peer/daemon/remote/relay.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/flow.h"
#include "peer/daemon/remote/frames.h"

_Static_assert(FLOW_BYTES <= FRAMES_MOST, "what one read gives is one frame");

enum { PLAIN, FRAMED, SIDES };

struct side {
    uv_poll_t poll;
    int fd;
    struct flow out; /* waits to be written here */
    bool broken;     /* it can't be written to, but may still have something to be read */
    vi_time moved;   /* when `out` last changed */
};

struct relay {
    struct side side[SIDES];
    struct frames_reader reader;
    unsigned handles;
    bool over;
};

static void on_ready(uv_poll_t *p, int status, int events);

/* False: that side has ended. */
static bool take(struct relay *r, unsigned from, vi_time now)
{
    struct side *to = &r->side[!from];
    if (to->out.len)
        return true;

    ssize_t n = read(r->side[from].fd, to->out.bytes, FLOW_BYTES - FRAMES_HEAD);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR);
    to->out.len = from == PLAIN ? frames_wrap(to->out.bytes, (size_t)n)
                                : frames_unwrap(&r->reader, to->out.bytes, (size_t)n);
    to->moved = now;
    return true;
}

static void give(struct side *s, vi_time now)
{
    size_t before = s->out.len;
    s->broken = s->broken || !flow_write(&s->out, s->fd);
    if (s->out.len != before)
        s->moved = now;
}

static void pump(struct relay *r, vi_time now)
{
    for (unsigned i = 0; i < SIDES; i++) {
        r->over |= !take(r, i, now);
        give(&r->side[!i], now);
    }
    r->over |= r->side[PLAIN].broken && r->side[FRAMED].broken;

    for (unsigned i = 0; i < SIDES; i++) {
        struct side *s = &r->side[i];
        int events =
            (r->side[!i].out.len ? 0 : UV_READABLE) | (s->out.len && !s->broken ? UV_WRITABLE : 0);
        (void)uv_poll_start(&s->poll, r->over ? 0 : events, on_ready);
    }
}

static void on_ready(uv_poll_t *p, int status, int events)
{
    int error;
    socklen_t size = sizeof error;
    (void)events;

    /* An error is reported again and again until it is fetched. */
    if (status < 0)
        (void)getsockopt(((struct side *)p)->fd, SOL_SOCKET, SO_ERROR, &error, &size);
    pump(p->data, vi_clock_boottime());
}

bool relay_turn(struct relay *r, vi_time now)
{
    struct side *framed = &r->side[FRAMED];
    for (unsigned i = 0; i < SIDES; i++)
        r->over |= r->side[i].out.len && now - r->side[i].moved >= RELAY_STUCK;

    if (!r->over && !framed->out.len && now - framed->moved >= RELAY_BEAT) {
        framed->out.len = frames_wrap(framed->out.bytes, 0);
        framed->moved = now;
        pump(r, now);
    }
    return !r->over;
}

static void on_closed(uv_handle_t *h)
{
    struct relay *r = h->data;
    if (--r->handles == 0)
        free(r);
}

void relay_close(struct relay *r)
{
    for (unsigned i = 0; r && i < SIDES; i++) {
        if (i < r->handles)
            uv_close((uv_handle_t *)&r->side[i].poll, on_closed);
        close(r->side[i].fd);
    }
    if (r && !r->handles)
        free(r);
}

struct relay *relay_open(uv_loop_t *loop, int plain, int framed)
{
    struct relay *r = calloc(1, sizeof *r);
    if (!r) {
        close(plain);
        close(framed);
        return NULL;
    }

    r->side[PLAIN].fd = plain;
    r->side[FRAMED].fd = framed;
    for (struct side *s = r->side; s < r->side + SIDES; s++, r->handles++) {
        if (uv_poll_init(loop, &s->poll, s->fd)) {
            relay_close(r);
            return NULL;
        }
        s->poll.data = r;
        s->moved = vi_clock_boottime();
    }
    pump(r, vi_clock_boottime());
    return r;
}
