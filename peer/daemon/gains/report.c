/* Tells the representative of an environment's home that its guests move. */
#include "peer/daemon/gains/internal.h"

#include <math.h>
#include <stdio.h>

static bool find_representative(struct daemon *d, const struct env *e, struct vi_id *out)
{
    const struct federation_domain *home = federation_find(d, e->def.home);
    const struct vi_id *ours = gains_is_at_home(d, e) ? federation_representative(d) : NULL;

    if (ours)
        *out = *ours;
    else if (home && home->view.version)
        cert_peer_id(out, home->view.rep.ed);
    return ours || (home && home->view.version);
}

static void on_reported(void *arg, int err, const uint8_t *body, size_t len)
{
    struct gain_report *r = arg;

    (void)body, (void)len;
    if (err && r->may_stay)
        (void)gains_take(r->d, &r->message);
    r->d = NULL;
}

static bool send_report(struct daemon *d, const struct vi_id *to, const struct gain_message *m,
                        bool may_stay)
{
    uint8_t b[CALL_BODY_MAX];
    size_t len = codec_encode_fitting(&gain_message_codec, m, b, sizeof b);

    for (struct gain_report *r = d->gains->report; r < d->gains->report + GAINS_REPORTS; r++) {
        if (r->d)
            continue;
        if (calls_ask(d->calls, daemon_now(), to, CALL_GAIN, b, len, on_reported, r))
            return false;
        *r = (struct gain_report){d, *m, may_stay};
        return true;
    }
    return false;
}

/* may_stay: a host of the home measures by itself if the representative is silent. */
static void report(struct daemon *d, const struct env *e, const struct gain_message *m,
                   bool may_stay)
{
    struct vi_id to;
    bool is_known = find_representative(d, e, &to);

    if (is_known && vi_id_equal(&to, &d->me.id))
        (void)gains_take(d, m);
    else if ((!is_known || !send_report(d, &to, m, may_stay)) && may_stay)
        (void)gains_take(d, m);
}

static struct gain_message message_of(enum gain_what what, const struct env *e,
                                      struct policy_outlook o)
{
    return (struct gain_message){.what = what,
                                 .env = e->def.id,
                                 .before = fmin(fmax(o.before, 0), 1),
                                 .expected = fmin(fmax(o.expected, 0), GAIN_EXPECTED_MOST)};
}

void gains_announce(struct daemon *d, const struct env *e, struct policy_outlook outlook)
{
    if (!e)
        return;

    struct gain_message m = message_of(GAIN_ANNOUNCED, e, outlook);
    report(d, e, &m, true);
}

void gains_migration(struct daemon *d, enum migration_step step, const struct handover_guest *g,
                     const struct vi_id *peer, struct policy_outlook outlook)
{
    static const enum gain_what whats[] = {[MIGRATION_BEGINS] = GAIN_BEGINS,
                                           [MIGRATION_LEFT] = GAIN_LEFT,
                                           [MIGRATION_CAME] = GAIN_CAME};
    const struct env *e = envs_by_id(d, &g->env);
    if (!e || d->stopping)
        return;

    struct gain_message m = message_of(whats[step], e, outlook);
    struct gain_reading here;
    struct cert c;
    bool comes = step == MIGRATION_CAME, crosses = net_foreign(d, peer, &c);

    m.to = comes ? d->me.id : *peer;
    if (crosses)
        snprintf(m.domain, sizeof m.domain, "%s", comes ? d->me.cert.domain : c.domain);
    /* The guest may be gone before the representative asks. */
    unsigned span_s = tally_span_before_s(&d->gains->tally);
    if (step == MIGRATION_BEGINS && !gains_read(d, e, span_s, &here) && here.share > 0)
        m.before = here.share;

    /* Otherwise both hosts of one migration would measure it. */
    report(d, e, &m, !comes || crosses);
}
