/* The time of a week, and what its other files need. See week.h. */
#include "tests/sim/weeks/week.h"

#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/net/net.h"

#define LIFETIME (90 * 24 * VI_HOUR) /* of a certificate */

struct week the_week;

void week_say(struct week *w, const char *fmt, ...)
{
    va_list ap;
    unsigned i = w->events < WEEK_EVENTS ? w->events++ : WEEK_EVENTS - 1;
    w->event[i].at = lab_now();
    va_start(ap, fmt);
    vsnprintf(w->event[i].text, sizeof w->event[i].text, fmt, ap);
    va_end(ap);
    if (w->is_traced)
        printf("%12.3f ==== %s\n", (double)lab_now() / 1e6, w->event[i].text);
}

bool week_chance(struct week *w, double p)
{
    return vi_rng_unit(&w->rng) < p;
}

vi_time week_between(struct week *w, vi_time least, vi_time most)
{
    return least + (vi_time)(vi_rng_unit(&w->rng) * (double)(most - least));
}

void week_disturbed(struct week *w, const struct machine *m)
{
    w->host[m->n].disturbed = w->awake;
    w->host[m->n].restarts = 0;
}

void week_disturbed_all(struct week *w)
{
    for (unsigned i = 0; i < MACHINES; i++)
        week_disturbed(w, &machines[i]);
}

struct machine *week_any(struct week *w, bool powered)
{
    unsigned n = 0;
    struct machine *one = NULL;
    for (unsigned i = 0; i < w->hosts; i++)
        if (machines[i].host->has_power == powered && !vi_rng_below(&w->rng, ++n))
            one = &machines[i];
    return one;
}

/* DHCP gives out old addresses again, but not soon. */
void week_new_address(struct week *w, struct machine *m)
{
    bool is_taken;
    do {
        m->host->at.ip[3] = (uint8_t)(10 + w->next_ip++ % 40);
        is_taken = false;
        for (const struct machine *o = machines; o < machines + MACHINES; o++)
            is_taken |= o != m && o->host->at.ip[3] == m->host->at.ip[3];
    } while (is_taken);
}

/* ---- `violin join` ---- */

bool week_is_alone(const struct machine *m)
{
    return strstr(daemon_warning(m->d, WARN_ASIDE), "finds no other") != NULL;
}

void week_seed(const struct machine *m, struct seed *out)
{
    memcpy(out->ed, m->d->me.ed_pk, sizeof out->ed);
    memcpy(out->x, m->d->me.x_pk, sizeof out->x);
    snprintf(out->addr, sizeof out->addr, "%.32s:%d", m->name, HOST_PORT);
}

static void add_seed(const struct machine *m, char *text, size_t cap)
{
    struct seed s;
    char line[SEED_TEXT];
    week_seed(m, &s);
    if (!seed_format(&s, line))
        vi_text_add(text, cap, "%s\n", line);
}

void week_join(struct week *w, struct machine *m)
{
    struct identity me = {0};
    char why[300] = "", seeds[3 * SEED_TEXT] = "";
    machine_wipe_disk(m->dir);
    identity_generate(&me);
    snprintf(me.cert.domain, sizeof me.cert.domain, "lab");
    snprintf(me.cert.host, sizeof me.cert.host, "%s", m->name);
    memcpy(me.cert.ed, me.ed_pk, sizeof me.cert.ed);
    memcpy(me.cert.x, me.x_pk, sizeof me.cert.x);
    crypto_sign_ed25519_sk_to_pk(me.authority, w->authority);
    me.cert.not_before = host_wall(m->host) - m->host->clock_error;
    me.cert.not_after = me.cert.not_before + LIFETIME;
    me.cert.caps = CERT_CAPS_ALL;
    for (unsigned i = 0, n = 0; i < w->hosts && n < 2; i++)
        if (&machines[i] != m && machine_is_up(&machines[i]) && ++n)
            add_seed(&machines[i], seeds, sizeof seeds);
    if (cert_issue(&me.cert, w->authority) || identity_save(&me, m->dir, why, sizeof why) ||
        identity_write_file(m->dir, "seeds", seeds, strlen(seeds), why, sizeof why))
        week_fail(w, "%s can't join: %s", m->name, why);
}

bool week_can_join(const struct week *w, const struct machine *m)
{
    bool any = false;
    for (unsigned i = 0; i < w->hosts; i++) {
        const struct machine *by = &machines[i];
        any |= by != m && machine_is_up(by) && !net_is_copy(by->d);
    }
    return any && lab.names == NAMES_WORK && !w->parted_until;
}

/* ---- time ---- */

void week_pass(struct week *w, vi_time span)
{
    vi_time end = lab_now() + span;
    while (lab_now() < end && !w->failed[0]) {
        task_sleep(WEEK_STEP);
        w->awake += WEEK_STEP;
        week_tend(w);
        week_operate(w);
        week_look(w);
    }
}

void week_sleep(struct week *w, vi_time span)
{
    week_say(w, "nothing happens for %.1f h", (double)span / (double)VI_HOUR);
    for (struct host *h = lab.host; h < lab.host + lab.n_hosts; h++) {
        if (h->daemon)
            h->daemon->stalled_until = lab_now() + span;
        if (h->agent)
            h->agent->stalled_until = lab_now() + span;
    }
    task_sleep(span);
    week_disturbed_all(w);
}

void week_begin(struct week *w, uint64_t seed, const char *dir)
{
    uint8_t pk[32];
    vi_rng_seed(&w->rng, seed);
    w->hosts = MACHINES - 1;
    machines_open(dir);
    crypto_sign_keypair(pk, w->authority);
    for (unsigned i = 0; i < w->hosts; i++) {
        struct machine *m = &machines[i];
        week_new_address(w, m);
        week_join(w, m);
        machine_start(m);
        week_pass(w, 2 * WEEK_STEP);
    }
    week_guests(w);
}
