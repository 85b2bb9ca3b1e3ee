/* Sends and receives signed frames on a LAN. See beacons.h. */
#include "peer/daemon/ethernet/beacons.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/log.h"

#define TURN     32 /* frames that are read in one iteration of the loop */
#define VERIFIES 20 /* signatures verified per second and LAN: strangers may send any */

struct beacons {
    struct daemon *d;
    int fd;     /* -1: closed, and the event loop is about to free this */
    bool ended; /* by the agent */
    uv_poll_t poll;
    beacons_heard *heard;
    void *arg;
    vi_time verify_at;
    unsigned verified;
};

static void on_frames(uv_poll_t *p, int status, int events)
{
    struct beacons *s = p->data;
    uint8_t frame[ATTACH_FRAME + 1];
    (void)events;
    s->ended |= status < 0; /* libuv has stopped */

    for (unsigned i = 0; i < TURN && s->fd >= 0; i++) {
        struct attach_beacon b;
        ssize_t n = recv(s->fd, frame, sizeof frame, 0);
        if (n == 0) {
            s->ended = true;
            uv_poll_stop(p);
        }
        if (n <= 0)
            return;
        if (attach_beacon_decode(&b, frame, (size_t)n) && !vi_id_equal(&b.host, &s->d->me.id))
            s->heard(s->arg, &b, frame);
    }
}

struct beacons *beacons_open(struct daemon *d, int fd, beacons_heard *heard, void *arg)
{
    struct beacons *s = calloc(1, sizeof *s);
    if (!s || uv_poll_init(&d->loop, &s->poll, fd)) {
        free(s);
        close(fd);
        return NULL;
    }

    s->d = d;
    s->fd = fd;
    s->heard = heard;
    s->arg = arg;
    s->poll.data = s;
    uv_poll_start(&s->poll, UV_READABLE, on_frames);
    return s;
}

static void on_closed(uv_handle_t *h)
{
    free(h->data);
}

void beacons_close(struct beacons *s)
{
    if (!s)
        return;
    uv_close((uv_handle_t *)&s->poll, on_closed);
    close(s->fd);
    s->fd = -1;
}

bool beacons_authentic(struct beacons *s, const struct attach_beacon *b, const uint8_t *frame)
{
    uint8_t pk[32];
    vi_time now = daemon_now();
    if (now - s->verify_at >= VI_SEC) {
        s->verify_at = now;
        s->verified = 0;
    }
    return ++s->verified <= VERIFIES && net_key_of(s->d, &b->host, pk) &&
           attach_beacon_verify(frame, pk);
}

static bool send_frame(const struct beacons *s, const uint8_t *frame, size_t len)
{
    if (send(s->fd, frame, len, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0 || errno == EAGAIN ||
        errno == ENOBUFS)
        return true;
    if (errno == EPIPE || errno == ECONNRESET)
        return false;
    vi_log(VI_LOG_DEBUG, "attach", "a frame can't be sent to a LAN: %s", strerror(errno));
    return true;
}

bool beacons_send(struct beacons *s, struct attach_beacon b)
{
    uint8_t frame[ATTACH_FRAME];
    b.host = s->d->me.id;
    attach_beacon_encode(&b, s->d->me.ed_sk, frame);
    return send_frame(s, frame, sizeof frame);
}

void beacons_announce(struct beacons *s, const uint8_t mac[6])
{
    uint8_t frame[FRAME_ANNOUNCEMENT];
    frame_announce(frame, mac);
    (void)send_frame(s, frame, sizeof frame);
}

bool beacons_has_interface(const struct beacons *s)
{
    return !s->ended;
}
