/* Gives the representative the speed of the link to each other domain. Members tell it what their
 * migrations have measured. If a decision depends on the speed, it sends zeros to the other
 * representative for a few seconds. The figures are kept with those of its own migrations. */
#include "peer/daemon/envmove/internal.h"

#include <math.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "peer/base/err.h"

#define PURPOSE       "violin link probe"
#define LASTS         (3 * VI_SEC)
#define OPENS_WITHIN  (30 * VI_SEC) /* the last of a dial's three ways */
#define MOST_BYTES    (UINT64_C(512) << 20)
#define AGAIN_UNKNOWN VI_HOUR
#define AGAIN_KNOWN   (24 * VI_HOUR)
#define TOLD_BYTES    (VI_ID_SIZE + 4)
#define AT_ONCE       (64 << 10)
#define IN_A_ROW      16 /* times that, before the loop gets to its other work */

double envmove_link_speed(void *arg, const struct vi_id *domain)
{
    return handover_link(arg, domain);
}

/* ---- migrations ---- */

int envmove_link_told(struct daemon *d, const uint8_t *body, size_t len)
{
    struct vi_id domain;
    if (len < TOLD_BYTES)
        return VI_EPROTO;

    memcpy(domain.b, body, VI_ID_SIZE);
    if (federation_find_key(d, &domain))
        handover_learn_link(d, &domain, get_be32(body + VI_ID_SIZE));
    return 0;
}

void envmove_link_measured(struct daemon *d, const struct vi_id *host, uint32_t kb_s)
{
    const struct vi_id *representative = federation_representative(d);
    uint8_t told[TOLD_BYTES];
    struct vi_id domain;
    struct cert c;
    if (!net_foreign(d, host, &c))
        return;

    federation_domain_key(&domain, c.domain);
    handover_learn_link(d, &domain, kb_s); /* it may be the next representative */
    memcpy(told, domain.b, VI_ID_SIZE);
    put_be(told + VI_ID_SIZE, 4, kb_s);
    if (representative && !federation_represents(d))
        (void)calls_ask(d->calls, daemon_now(), representative, CALL_LINK, told, sizeof told, NULL,
                        NULL);
}

/* ---- both ends of a probe ---- */

static void on_closed(uv_handle_t *h)
{
    struct probe *p = h->data;

    close(p->fd);
    p->is_open = false;
}

static void end(struct probe *p)
{
    if (p->is_open && !uv_is_closing((uv_handle_t *)&p->poll))
        uv_close((uv_handle_t *)&p->poll, on_closed);
}

/* Returns the stream's socket, or -1. */
static int begin(struct daemon *d, struct probe *p, int events, uv_poll_cb ready)
{
    int fd[2];
    if (p->is_open || p->dial || bulk_pair(fd))
        return -1;

    *p = (struct probe){.d = d, .fd = fd[0], .began = daemon_now()};
    if (uv_poll_init(&d->loop, &p->poll, p->fd)) {
        close(fd[0]);
        close(fd[1]);
        return -1;
    }
    p->poll.data = p;
    p->is_open = true;
    uv_poll_start(&p->poll, events, ready);
    return fd[1];
}

/* ---- the receiver ---- */

static void on_readable(uv_poll_t *h, int status, int events)
{
    uint8_t unused[AT_ONCE];
    struct probe *p = h->data;
    ssize_t n = 1;

    (void)events;
    for (unsigned i = 0; i < IN_A_ROW && n > 0; i++) {
        n = recv(p->fd, unused, sizeof unused, MSG_DONTWAIT);
        p->bytes += n > 0 ? (uint64_t)n : 0;
    }
    if (status || n == 0 || p->bytes > 2 * MOST_BYTES)
        end(p);
}

static void on_received(void *arg, int err, const char *why, uint64_t bytes)
{
    (void)arg, (void)err, (void)why, (void)bytes; /* its socket ends, too */
}

bool envmove_expects_probe(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                           size_t len)
{
    struct cert c;

    return len == strlen(PURPOSE) && !memcmp(purpose, PURPOSE, len) && net_foreign(d, from, &c) &&
           federation_find(d, c.domain);
}

int envmove_probe_stream(struct daemon *d, bulk_done **done, void **done_arg)
{
    *done = on_received;
    *done_arg = &d->envmove->received;
    return begin(d, &d->envmove->received, UV_READABLE, on_readable);
}

/* ---- the sender ---- */

static void on_writable(uv_poll_t *h, int status, int events)
{
    const uint8_t zeros[AT_ONCE] = {0};
    struct probe *p = h->data;

    (void)events;
    if (status)
        end(p);
    for (unsigned i = 0; i < IN_A_ROW; i++)
        if (send(p->fd, zeros, sizeof zeros, MSG_DONTWAIT | MSG_NOSIGNAL) <= 0)
            break;
}

static void on_sent(void *arg, int err, const char *why, uint64_t bytes)
{
    struct probe *p = arg;

    (void)err, (void)why, (void)bytes;
    p->dial = NULL;
    end(p);
}

/* The first third is left out, since TCP begins slowly. */
static void watch(struct probe *p, vi_time now)
{
    struct bulk_figures f;

    net_dial_figures(p->dial, &f);
    if (!f.delivered && now - p->began < OPENS_WITHIN)
        return;
    if (!p->bytes)
        p->began = f.delivered ? now : now - LASTS;
    p->bytes = f.delivered;

    double done = fmax((double)(now - p->began) / LASTS, (double)f.delivered / MOST_BYTES);
    if (!p->marked_at && 3 * done >= 1) {
        p->marked_at = now;
        p->marked = f.delivered;
    }
    if (done < 1 || (now == p->marked_at && f.delivered))
        return;

    if (f.delivered > p->marked) {
        double kb_s =
            (double)(f.delivered - p->marked) / 1024 * VI_SEC / (double)(now - p->marked_at);
        const struct federation_domain *to = federation_find_key(p->d, &p->domain);

        handover_learn_link(p->d, &p->domain, (uint32_t)fmin(ceil(kb_s), UINT32_MAX));
        daemon_tell(p->d, EVENT_OF_ENVMOVE, NULL, "the link to %s carries %.0f MiB/s",
                    to ? to->trust.with.domain : "another domain", kb_s / 1024);
    }
    net_dial_cancel(p->dial);
    end(p);
}

void envmove_probe_turn(struct daemon *d, vi_time now)
{
    struct probe *p = &d->envmove->sent, *received = &d->envmove->received;

    if (p->dial && p->is_open && !uv_is_closing((uv_handle_t *)&p->poll))
        watch(p, now);
    if (now - received->began > OPENS_WITHIN + LASTS)
        end(received);
}

/* True at most once in so long for each domain. */
static bool is_due(struct daemon *d, const struct vi_id *domain)
{
    struct envmove_daemon *m = d->envmove;
    vi_time again = handover_link(d, domain) > 0 ? AGAIN_KNOWN : AGAIN_UNKNOWN;
    unsigned at = 0;

    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++) {
        bool is_same = vi_id_equal(&m->probed[i].domain, domain);
        if (is_same && daemon_now() - m->probed[i].at < again)
            return false;
        if (is_same)
            m->probed[i].at = 0;
        if (m->probed[i].at < m->probed[at].at)
            at = i;
    }
    m->probed[at].domain = *domain;
    m->probed[at].at = daemon_now();
    return true;
}

bool envmove_measure(void *arg, const struct vi_id *domain)
{
    struct daemon *d = arg;
    const struct federation_domain *f = federation_find_key(d, domain);
    struct probe *p = &d->envmove->sent;
    struct vi_id peer;
    char why[200];
    if (p->dial || p->is_open) /* two at once would share this host's own link */
        return true;
    if (!f || !f->view.version || !is_due(d, domain))
        return false;

    int fd = begin(d, p, UV_WRITABLE, on_writable);
    if (fd < 0)
        return false;

    p->domain = *domain;
    cert_peer_id(&peer, f->view.rep.ed);
    p->dial = net_dial(d, &peer, PURPOSE, strlen(PURPOSE), fd,
                       (uint64_t)d->cfg.migration_bandwidth * 1024, on_sent, p, why, sizeof why);
    if (!p->dial)
        end(p);
    return p->dial != NULL;
}
