/* Keeps what migrations have taken (policy/handover/pace.h), for the policy and for people.
 *
 * Only the source can measure a migration, but the guest's next one starts from the destination. So
 * that host asks for the figures. */
#include "peer/daemon/handover/internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

/* If the copy was expected to take longer, its error would hide what the pause takes beside it. */
#define SHORT_COPY VI_SEC
#define TELLS_LINK (100 * VI_MSEC) /* a shorter copy says little about the link */
#define LEAST_DATA 0.05            /* of the disks' size */

static const struct vi_id the_key;

struct asking {
    struct daemon *d;
    struct vi_id guest, from;
};

void handover_paces_load(struct daemon *d)
{
    uint8_t bytes[PACES_MAX];
    size_t len;

    if (!store_get(d->store, STORE_PACES, &the_key, bytes, sizeof bytes, &len))
        (void)paces_decode(&d->streams->paces, bytes, len);
}

static void learn(struct daemon *d, struct pace_sample *s, const struct vi_id *host)
{
    uint8_t bytes[PACES_MAX];
    int len;

    s->host = *host;
    s->at = vi_clock_wall();
    s->foreign = !net_is_member(d, host);
    paces_learn(&d->streams->paces, s);
    if (s->beside_ms && !s->foreign)
        host_standstill_rest_measured(d, s->beside_ms * VI_MSEC);

    len = paces_encode(&d->streams->paces, bytes, sizeof bytes);
    if (len > 0 && store_put(d->store, STORE_PACES, &the_key, bytes, (size_t)len))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

void handover_pace(const struct daemon *d, const struct vi_id *guest, const struct vi_id *host,
                   bool foreign, struct policy_pace *pace)
{
    struct pace_question q = {.now = vi_clock_wall(),
                              .guest = guest,
                              .host = host,
                              .foreign = foreign,
                              .bandwidth = (uint32_t)d->cfg.migration_bandwidth};

    if (!d->streams->paces.n)
        return;
    q.members = (unsigned)gossip_alive(d->gossip) - 1;
    paces_expect(&d->streams->paces, &q, pace);
}

void handover_learn_link(struct daemon *d, const struct vi_id *domain, uint32_t kb_s)
{
    struct pace_sample s = {.bandwidth = (uint32_t)d->cfg.migration_bandwidth, .memory_kb_s = kb_s};

    learn(d, &s, domain);
}

double handover_link(const struct daemon *d, const struct vi_id *domain)
{
    const struct pace_question q = {
        .now = vi_clock_wall(), .host = domain, .bandwidth = (uint32_t)d->cfg.migration_bandwidth};

    return paces_best(&d->streams->paces, &q);
}

vi_time handover_rest_of(const struct daemon *d, const struct vi_id *guest)
{
    return paces_beside(&d->streams->paces, vi_clock_wall(), guest, NULL);
}

/* ---- at the source ---- */

static uint32_t whole(double value)
{
    return (uint32_t)fmin(ceil(fmax(value, 0)), UINT32_MAX);
}

static uint32_t per_second(double amount, vi_time took)
{
    return took > 0 ? whole(amount * VI_SEC / (double)took) : 0;
}

static uint32_t milliseconds(vi_time t)
{
    return whole((double)t / VI_MSEC);
}

/* With an old copy at the other host, the time tells nothing about the link. Nor does it if the
 * disks are nearly all holes. */
static uint32_t disk_speed(const struct handover_guest *g, const struct copying *c)
{
    double kb = 0;

    for (unsigned i = 0; i < g->n_disks; i++) {
        if (g->disks[i].base)
            return 0;
        kb += (double)g->disks[i].sectors / 2;
    }
    return (double)c->disks_kb < LEAST_DATA * kb ? 0
                                                 : per_second((double)c->disks_kb, c->disks_took);
}

static void measured(struct daemon *d, const struct handover_effect *fx, const struct transit *t)
{
    const struct copying *c = &t->copying;
    const struct rounds *r = &c->rounds;
    vi_time first = r->first_took || !r->began ? r->first_took : c->written_at - r->began;
    struct pace_sample s = {.guest = fx->guest->uuid,
                            .too_busy = fx->err && c->too_busy,
                            .bandwidth = (uint32_t)d->cfg.migration_bandwidth,
                            .memory_kb_s = per_second((double)r->cfg.memory / 1024, first),
                            .disk_kb_s = disk_speed(fx->guest, c)};

    if (r->stage == ROUNDS_UNUSED || (fx->err && !s.too_busy))
        return;
    if (!fx->err)
        s.pause_ms = milliseconds(t->pause);
    if (!fx->err && r->stopped && r->copy < SHORT_COPY)
        s.beside_ms = milliseconds(t->pause - r->copy - rounds_scan_time(r));
    learn(d, &s, &fx->peer);
    if (s.foreign && s.memory_kb_s && first >= TELLS_LINK)
        d->streams->hooks->link_measured(d, &fx->peer, s.memory_kb_s);
}

int handover_pace_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len, uint8_t *out)
{
    const struct pace_sample *s;
    struct vi_id guest;

    if (len != VI_ID_SIZE)
        return VI_EPROTO;
    memcpy(guest.b, body, len);
    s = paces_latest(&d->streams->paces, &guest, from);
    return s ? encode_as(pace_sample, s, out, CALL_BODY_MAX) : VI_ENOTFOUND;
}

/* ---- at the destination ---- */

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct asking *a = arg;
    struct pace_sample s;

    if (!err && !decode_as(pace_sample, &s, body, len) && vi_id_equal(&s.guest, &a->guest) &&
        !s.too_busy)
        learn(a->d, &s, &a->from);
    free(a);
}

static void ask_for_pace(struct daemon *d, const struct vi_id *guest, const struct vi_id *from)
{
    struct asking *a = malloc(sizeof *a);

    if (!a)
        return;
    *a = (struct asking){d, *guest, *from};
    if (calls_ask(d->calls, daemon_now(), from, CALL_PACE, guest->b, VI_ID_SIZE, on_answer, a))
        free(a);
}

void handover_paces_over(struct daemon *d, const struct handover_effect *fx,
                         const struct transit *t)
{
    if (fx->role == HANDOVER_SOURCE && t)
        measured(d, fx, t);
    else if (fx->role == HANDOVER_DESTINATION && !fx->err && net_is_member(d, &fx->peer))
        ask_for_pace(d, &fx->guest->uuid, &fx->peer);
}
