/* Reads what an environment's guests have got: on this host, and in a round on all of its hosts. */
#include "peer/daemon/gains/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/daemon/federation/visitors.h"

/* ---- this host ---- */

static bool runs(const struct hv_guest *g)
{
    return !g->incoming && g->state != HV_SHUTDOWN && g->state != HV_SUSPENDED;
}

void gains_count(struct daemon *d)
{
    vi_time at = host_guests(d)->at;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (runs(g))
            shares_note(&d->gains->shares, g->domid,
                        (struct cpu_sample){at, g->cpu_time_ns, g->steal_ns});
    shares_forget_others(&d->gains->shares, at);
}

int gains_read(struct daemon *d, const struct env *e, unsigned span_s, struct gain_reading *out)
{
    *out = (struct gain_reading){0};
    if (!e || host_guests_unknown(d))
        return VI_EAGAIN;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        /* The guests that this domain has started in another's environment aren't that one's. */
        if (envs_of_guest(d, g) != e || (!gains_is_at_home(d, e) && !visitor_env(d, &g->uuid)))
            continue;

        out->migrating |= g->incoming || guest_status(d->keeper, &g->uuid).view.migrating;
        if (runs(g))
            shares_read(&d->gains->shares, g->domid, g->name, (vi_time)span_s * VI_SEC, out);
    }
    return 0;
}

/* ---- all hosts ---- */

struct reading_round {
    struct daemon *d;
    struct tally_round is;
    struct vi_id host[ENV_PARTICIPANTS + 1];
};

static void note_silence(struct reading_round *r, const struct vi_id *host)
{
    r->is.lack = GAIN_SILENT;
    snprintf(r->is.host, sizeof r->is.host, "%s", net_member_name(r->d, host));
    vi_text_make_printable(r->is.host);
}

static int ask_host(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct reading_round *r = state;
    struct gain_message m = {.what = GAIN_READ, .env = r->is.env, .span_s = r->is.span_s};

    *to = r->host[host];
    return encode_as(gain_message, &m, out, CALL_BODY_MAX);
}

static bool take_reading(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct reading_round *r = state;
    struct gain_reading one;

    if (err || (err = decode_as(gain_reading, &one, body, len)))
        note_silence(r, &r->host[host]);
    else
        shares_add(&r->is.all, &one);
    return false;
}

static void end_round(void *state)
{
    const struct reading_round *r = state;
    tally_round_ended(&r->d->gains->tally, daemon_now(), &r->is);
}

static const struct gather_kind reading = {.method = CALL_GAIN,
                                           .at_once = 4,
                                           .open_max = 4,
                                           .size = sizeof(struct reading_round),
                                           .question = ask_host,
                                           .answer = take_reading,
                                           .done = end_round};

static unsigned list_hosts(struct reading_round *r, const struct env *e)
{
    const struct vi_id *to = &r->is.to;
    unsigned n = e->n_participants;

    memcpy(r->host, e->participants, n * sizeof *r->host);
    bool is_known = net_is_listed(r->d, to) || net_is_foreign(r->d, to);
    if (is_known && !vi_id_equal(to, &r->d->me.id) && !envs_has_host(e, to))
        r->host[n++] = *to;
    return n;
}

/* An environment that was removed has no guests, so nobody is asked. */
static void begin_round(struct daemon *d, struct reading_round *r, const struct tally_round *is)
{
    const struct env *e = envs_by_id(d, &is->env);
    bool may_be_here = e && (envs_takes_part(e) || vi_id_equal(&is->to, &d->me.id));

    r->d = d;
    r->is = *is;
    if (may_be_here && gains_read(d, e, is->span_s, &r->is.all))
        note_silence(r, &d->me.id);
    gather_begin(r, e ? list_hosts(r, e) : 0);
}

void gains_rounds_turn(struct daemon *d, vi_time now)
{
    struct tally_round is;

    while (gather_has_room(d->gathers, &reading) && tally_round_due(&d->gains->tally, now, &is)) {
        struct reading_round *r = gather_new(d->gathers, &reading);

        if (r) {
            begin_round(d, r, &is);
        } else { /* memory is short, so the tally shall try again */
            is.all.young = true;
            tally_round_ended(&d->gains->tally, now, &is);
        }
    }
}
