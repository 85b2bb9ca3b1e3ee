/* Bulk streams between simulated machines. What a stream carries goes through real socket pairs at
 * both ends. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "overlay/bulk/bulk.h"
#include "peer/base/err.h"
#include "tests/sim/machines/machine.h"

#define OPENS_IN (20 * VI_MSEC)
#define LOOK     (50 * VI_MSEC)

struct bulk_server {
    struct machine *m;
    bulk_accept *accept;
    void *arg;
};

struct bulk {
    struct machine *m;
    struct mesh_addr to;
    struct vi_id peer, self;
    uint8_t purpose[STREAM_PURPOSE];
    size_t len;
    int fd;
    bool open, cancelled;
    uint64_t bytes;
    bulk_done *done;
    void *arg;
};

STAND_IN(struct bulk_server *, bulk_listen, uv_loop_t *loop, const char *listen, uint16_t port,
         const struct mesh_config *cfg, struct vi_rng *rng, bulk_accept *accept, void *arg,
         char *why, size_t cap)
{
    struct bulk_server *s = zeroed(1, sizeof *s);
    (void)loop, (void)listen, (void)port, (void)cfg, (void)rng, (void)why, (void)cap;
    *s = (struct bulk_server){process_here()->m, accept, arg};
    return process_here()->bulk = s;
}

STAND_IN(void, bulk_server_close, struct bulk_server *s)
{
    if (s)
        process_here()->bulk = NULL;
    free(s);
}

STAND_IN(void, bulk_server_drop, struct bulk_server *s, const struct vi_id *peer)
{
    (void)s, (void)peer;
}

/* ---- a stream ---- */

static void end(struct bulk *b, int err, const char *why)
{
    if (b->fd >= 0)
        close(b->fd);
    b->fd = -1;
    b->done(b->arg, err, why, b->bytes);
    free(b);
}

/* All that a guest's stream has comes at once here. It reaches the other host, whose daemon then
 * hears of its end. */
static int hand_over(struct bulk *b, struct machine *to, const uint8_t *data, size_t len)
{
    struct machines *all = b->m->all;
    struct machine *here = all->here;
    bulk_done *done = NULL;
    void *arg = NULL;
    int fd;
    all->here = to;
    fd = to->p->bulk->accept(to->p->bulk->arg, &b->self, b->purpose, b->len, &done, &arg);
    if (fd >= 0) {
        if (write(fd, data, len) != (ssize_t)len)
            abort(); /* it has room for a guest of the model */
        close(fd);
        if (done)
            done(arg, 0, "", len);
    }
    all->here = here;
    machine_wake(to);
    return fd < 0 ? VI_EREFUSED : 0;
}

static void carry(void *arg, bool gone)
{
    struct bulk *b = arg;
    struct machine *to = machine_at(b->m->all, &b->to);
    struct pollfd f = {.fd = b->fd, .events = POLLIN};
    uint8_t data[65536];
    ssize_t n;
    if (gone || b->cancelled) {
        end(b, VI_ECANCELED, "given up");
        return;
    }
    if (!to || !machine_hears(to, b->m) || !machine_hears(b->m, to) || !to->p || !to->p->bulk ||
        !vi_id_equal(&to->p->d->me.id, &b->peer)) {
        end(b, b->open ? VI_EIO : VI_ETIMEDOUT, "the other host can't be reached");
        return;
    }
    b->open = true;
    if (poll(&f, 1, 0) == 0) {
        process_later(LOOK, carry, b, NULL);
        return;
    }
    n = read(b->fd, data, sizeof data);
    b->bytes = n > 0 ? (uint64_t)n : 0;
    if (n <= 0)
        end(b, VI_EIO, "the stream ended early");
    else if (hand_over(b, to, data, (size_t)n))
        end(b, VI_EREFUSED, "the other host refuses the stream");
    else
        end(b, 0, "");
}

STAND_IN(struct bulk *, bulk_send, uv_loop_t *loop, const struct mesh_config *cfg,
         struct vi_rng *rng, const struct mesh_addr *to, unsigned segment,
         const uint8_t x[CERT_KEY], const struct vi_id *peer, const void *purpose, size_t len,
         int fd, uint64_t bandwidth, bulk_done *done, void *arg)
{
    struct bulk *b = zeroed(1, sizeof *b);
    (void)loop, (void)cfg, (void)rng, (void)segment, (void)x, (void)bandwidth;
    *b = (struct bulk){.m = process_here()->m,
                       .to = *to,
                       .peer = *peer,
                       .self = process_here()->d->me.id,
                       .len = len,
                       .fd = fd,
                       .done = done,
                       .arg = arg};
    memcpy(b->purpose, purpose, len);
    process_later(OPENS_IN, carry, b, NULL);
    return b;
}

/* There is no firewall that lets streams pass one way only. */
STAND_IN(struct bulk *, bulk_send_await, struct bulk_server *s, const uint8_t token[BULK_TOKEN],
         const uint8_t x[CERT_KEY], const struct vi_id *peer, const void *purpose, size_t len,
         int fd, uint64_t bandwidth, bulk_done *done, void *arg)
{
    static const struct mesh_addr nowhere;
    (void)s, (void)token;
    return __wrap_bulk_send(NULL, NULL, NULL, &nowhere, 0, x, peer, purpose, len, fd, bandwidth,
                            done, arg);
}

/* These streams are plain, as to a host that can't unpack. */
STAND_IN(void, bulk_pack, struct bulk *b, const struct pack_options *o, void (*broken)(void *arg))
{
    (void)b, (void)o, (void)broken;
}

STAND_IN(void, bulk_server_unpack, struct bulk_server *s, const void *done_arg,
         const struct unpack_options *o)
{
    (void)s, (void)done_arg, (void)o;
}

STAND_IN(bool, bulk_server_resumes, const struct bulk_server *s, const struct vi_id *peer,
         const uint8_t *purpose, size_t len)
{
    (void)s, (void)peer, (void)purpose, (void)len;
    return false;
}

STAND_IN(void, bulk_allow_silence, struct bulk *b, vi_time span)
{
    (void)b, (void)span;
}

STAND_IN(void, bulk_server_allow_silence, struct bulk_server *s, const void *done_arg, vi_time span)
{
    (void)s, (void)done_arg, (void)span;
}

STAND_IN(void, bulk_open_within, struct bulk *b, vi_time span)
{
    (void)b, (void)span;
}

STAND_IN(bool, bulk_opened, const struct bulk *b)
{
    return b->open;
}

STAND_IN(int, bulk_server_dial, struct bulk_server *s, const struct mesh_addr *to, unsigned segment,
         enum bulk_hello kind, const uint8_t token[BULK_TOKEN])
{
    (void)s, (void)to, (void)segment, (void)kind, (void)token;
    return 0;
}

/* No host relays a stream. */
STAND_IN(int, bulk_server_splice, struct bulk_server *s, const uint8_t token[BULK_TOKEN],
         uint64_t bandwidth)
{
    (void)s, (void)token, (void)bandwidth;
    return VI_EFULL;
}

STAND_IN(void, bulk_cancel, struct bulk *b)
{
    b->cancelled = true;
}

STAND_IN(uint64_t, bulk_bytes, const struct bulk *b)
{
    return b->bytes;
}

STAND_IN(void, bulk_figures, const struct bulk *b, struct bulk_figures *f)
{
    *f = (struct bulk_figures){.bytes = b->bytes, .delivered = b->bytes, .sent = b->bytes};
}

STAND_IN(void, bulk_limit, struct bulk *b, uint64_t bandwidth)
{
    (void)b, (void)bandwidth;
}

STAND_IN(void, bulk_server_cancel, struct bulk_server *s, const void *done_arg)
{
    (void)s, (void)done_arg;
}

STAND_IN(uint64_t, bulk_server_bytes, const struct bulk_server *s, const void *done_arg)
{
    (void)s, (void)done_arg;
    return 0;
}
