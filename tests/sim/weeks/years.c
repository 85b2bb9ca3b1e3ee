/* What keys need when weeks become years: an operator who keeps the authority's key on the first
 * host and a delegation on the second, and a site that is switched off for longer than
 * certificates last. */
#include <string.h>

#include "peer/daemon/net/net.h"
#include "tests/sim/weeks/week.h"

#define DAY      (24 * VI_HOUR)
#define SITE_OFF (400 * DAY)

static bool takes_part(const struct machine *m)
{
    return machine_is_up(m) && !net_is_copy(m->d);
}

void week_keep_authority(struct week *w)
{
    struct machine *first = &machines[0], *second = &machines[1];
    char why[300], id[VI_ID_TEXT];
    if (identity_authority(first->dir) == AUTHORITY_ELSEWHERE) {
        week_say(w, "the operator imports the authority's key on %s", first->name);
        if (identity_write_file(first->dir, "authority", w->authority, sizeof w->authority, why,
                                sizeof why))
            week_fail(w, "%s", why);
    }
    if (!takes_part(first) || !takes_part(second) || vi_id_equal(&second->d->me.id, &w->delegate))
        return;

    week_say(w, "the operator delegates to %s", second->name);
    w->delegate = second->d->me.id;
    (void)machine_violin(first, NULL, "delegate %s admit,renew,revoke",
                         vi_id_format(&w->delegate, id));
    week_pass(w, VI_MIN);
}

/* "If that is right, use `violin join TOKEN` with a new token": a backup may be that old. */
void week_follow_lapse(struct week *w, struct machine *m)
{
    uint8_t b[CERT_MAX];
    char why[300] = "";
    struct cert c;
    size_t len;
    if (!takes_part(m) || m->host->clock_error || w->awake - w->host[m->n].disturbed < 2 * VI_MIN ||
        !strstr(daemon_warning(m->d, WARN_CERT), "use `violin join TOKEN`") || !week_can_join(w, m))
        return;

    week_say(w, "the certificate of %s has run out: `violin join` there", m->name);
    w->lapses++;
    c = m->d->me.cert;
    c.not_before = host_wall(m->host);
    c.not_after = c.not_before + m->d->cfg.cert_lifetime * VI_SEC;
    if (cert_issue(&c, w->authority) || cert_encode(&c, b, sizeof b, &len) ||
        identity_write_file(m->dir, "cert", b, len, why, sizeof why))
        week_fail(w, "%s can't join: %s", m->name, why);
    week_disturbed(w, m);
}

void week_site_off(struct week *w)
{
    week_say(w, "the site is switched off");
    for (unsigned i = 0; i < MACHINES; i++) {
        if (machines[i].host->has_power)
            w->host[i].back_at = lab_now() + SITE_OFF + week_between(w, 0, VI_MIN);
        machine_power_off(&machines[i]);
    }
    week_sleep(w, SITE_OFF);
}

void week_look_at_keys(struct week *w)
{
    for (unsigned i = 0; i < MACHINES; i++) {
        const struct machine *m = &machines[i];
        const struct daemon *d = takes_part(m) ? m->d : NULL;
        if (d && trust_check(d->keyring->trust, &d->me.cert, host_wall(m->host)))
            week_fail(w, "%s has no valid certificate", m->name);
        if (d && vi_id_equal(&d->me.id, &w->delegate) &&
            !(keyring_caps(d->keyring, d->me.ed_pk, host_wall(m->host)) & CERT_RENEW))
            week_fail(w, "%s has lost its delegation", m->name);
    }
}
