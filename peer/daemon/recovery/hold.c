/* Keeps an original from starting while its recovered copy may run.
 *
 * A host that returns asks the representative of each domain that may have replicas. Every member
 * there has the claim. The keeper waits for those answers, or until their time is over.
 *
 * A guest's record then names the host that has told of its recovery. Silence doesn't end that:
 * only a choice does, or that host's word that the recovery is over. */
#include "peer/daemon/recovery/internal.h"

#include "peer/base/fail.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/federation/abroad.h"

#define ASK_EVERY VI_SEC

static const struct vi_id nobody;

/* ---- the hold ---- */

static bool is_held(const struct kept_guest *g)
{
    return guest_is_kept(&g->is) && !vi_id_is_zero(&g->is.recovered_on);
}

void recovery_hold(struct daemon *d, const struct vi_id *guest, const struct vi_id *on)
{
    struct kept_guest *g = keeper_find(d->keeper, guest);

    if (g && guest_is_kept(&g->is))
        (void)keeper_set_recovered(d->keeper, g, on);
}

bool recovery_release(struct daemon *d, const struct env *e)
{
    struct kept_guest *g;
    bool were_held = false;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (vi_id_equal(&g->is.env, &e->def.id)) {
            were_held |= is_held(g);
            recovery_hold(d, &g->is.uuid, &nobody);
        }
    return were_held;
}

const char *recovery_hold_warning(struct daemon *d, char out[WARNING_TEXT])
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        const struct env *e = is_held(g) ? envs_by_id(d, &g->is.env) : NULL;

        if (e)
            return vi_fail(out, out, WARNING_TEXT,
                           "%s was recovered elsewhere, so its original doesn't start here: use "
                           "`violin env recover %s --choose`, or remove it if it was adopted there",
                           g->is.name, e->def.name);
    }
    return NULL;
}

/* ---- at the receivers ---- */

/* An adoption ends the claim, but its guests run on. */
void recovery_tell_recovered(const struct daemon *d, const struct claim_question *q,
                             struct claim_answer *a)
{
    const struct claim *c = NULL;

    while ((c = apart_next(d, c)))
        if (vi_id_equal(&c->is.env, &q->env) && c->in_its_domain &&
            (!c->is.is_closed || envs_successor(d, &q->env)))
            break;

    a->tells_recovered = true;
    a->epoch = c ? c->is.epoch : 0;
    for (unsigned i = 0; c && i < q->n; i++)
        if (claim_covers(&c->is, &q->guest[i].uuid))
            a->recovered |= (uint16_t)(1U << i);
}

/* ---- at home ---- */

/* The recovered guest itself may have come home, or the original may have been chosen. */
static bool is_outdated(struct rival_survey *s, const struct vi_id *host, uint64_t epoch,
                        const struct vi_id *guest)
{
    struct cert its = s->d->me.cert;

    (void)net_foreign(s->d, host, &its);
    const struct claim *c = apart_find(s->d, &s->question.env, epoch, its.domain);
    return host_guest_epoch(s->d, guest) < epoch && !(c && c->is.choice == CHOICE_ORIGINAL);
}

static void on_heard(struct rival_survey *s, unsigned host, int err, const struct claim_answer *a,
                     const struct claim_guest *guests, unsigned n)
{
    const struct vi_id *id = &s->host[host].id;

    if (err || !a->tells_recovered || s->d->stopping) {
        s->host[host].standing = STANDING_UNDECIDED;
        return;
    }

    for (unsigned i = 0; i < n; i++) {
        const struct kept_guest *g = keeper_find(s->d->keeper, &guests[i].uuid);
        if (!g || !guest_may_be_recovered(g, daemon_now()))
            continue;

        bool is_recovered = a->recovered & 1U << i && is_outdated(s, id, a->epoch, &g->is.uuid);
        if (is_recovered && !is_held(g))
            recovery_hold(s->d, &g->is.uuid, id);
        else if (!is_recovered && vi_id_equal(&g->is.recovered_on, id))
            recovery_hold(s->d, &g->is.uuid, &nobody);
    }
}

static void on_done(struct rival_survey *s)
{
    s->d->recovery->hold_surveys--;
    s->d->recovery->next_hold = daemon_now() + ASK_EVERY;
    for (unsigned i = 0; i < s->n_hosts; i++)
        if (s->host[i].standing == STANDING_UNDECIDED)
            return;

    for (unsigned i = 0; i < s->n_guests; i++) {
        struct kept_guest *g = keeper_find(s->d->keeper, &s->guest[i].uuid);

        if (g)
            g->asks_receivers_until = 0;
    }
}

static void add_receiving_domains(struct rival_survey *s, const struct env *e)
{
    struct vi_id representative;

    for (unsigned i = 0; abroad_is_ours(s->d, e) && i < e->def.n_allowed; i++)
        if (envs_domain_may(e, e->def.allowed[i]) >= RECEIVER_READS &&
            abroad_representative(s->d, e->def.allowed[i], &representative))
            rivals_add_host(s, &representative);
}

static void ask(struct daemon *d, const struct env *e, vi_time now)
{
    struct rival_survey *s = NULL;
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));) {
        if (!guest_is_kept(&g->is) || !vi_id_equal(&g->is.env, &e->def.id) ||
            !guest_may_be_recovered(g, now))
            continue;
        if (!s && !(s = rivals_new(d, e)))
            return;

        rivals_add_guest(s, (struct claim_guest){.uuid = g->is.uuid});
        if (is_held(g))
            rivals_add_host(s, &g->is.recovered_on);
        else
            add_receiving_domains(s, e);
    }
    if (!s)
        return;

    s->heard = on_heard;
    s->done = on_done;
    d->recovery->hold_surveys++;
    rivals_begin(s);
}

static bool has_guests_in_doubt(const struct daemon *d, vi_time now)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (guest_may_be_recovered(g, now))
            return true;
    return false;
}

void recovery_holds_turn(struct daemon *d, vi_time now)
{
    if (d->recovery->hold_surveys || now < d->recovery->next_hold)
        return;

    d->recovery->next_hold = now + ASK_EVERY;
    if (!has_guests_in_doubt(d, now))
        return;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        ask(d, e, now);
}
