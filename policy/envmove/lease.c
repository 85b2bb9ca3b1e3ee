/* Leases, on the host that gives them. A lease reserves room for one guest of a move, until the
 * guest is here, its term ends, or whoever asked for it drops it.
 *
 * It is on the disk before it is confirmed. After a restart its term begins anew, once, which is
 * never shorter than its holder trusts it. After a reboot no lease counts.
 *
 * Only hosts of our own domain can get a lease, because whoever plans for the domain has checked
 * the limits. The guest's present host, in another domain, may renew the lease that names it. */
#include "policy/envmove/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"

static struct envmove_lease *find(struct envmoves *s, const struct vi_id *guest)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++)
        if (s->lease[i].used && vi_id_equal(&s->lease[i].guest, guest))
            return &s->lease[i];
    return NULL;
}

static struct envmove_lease *find_key(struct envmoves *s, const struct vi_id *key)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++) {
        struct vi_id k;
        if (!s->lease[i].used)
            continue;
        envmove_lease_key(&k, &s->lease[i].move, &s->lease[i].guest);
        if (vi_id_equal(&k, key))
            return &s->lease[i];
    }
    return NULL;
}

static struct envmove_lease *place(struct envmoves *s)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++)
        if (!s->lease[i].used)
            return &s->lease[i];
    return NULL;
}

static void expect(struct envmoves *s, const struct envmove_lease *e, bool on)
{
    struct envmove_effect *fx = envmove_push(s, ENVMOVE_FX_EXPECT);
    if (!fx)
        return;
    fx->id = e->move;
    fx->env = e->env;
    fx->guest = e->guest;
    fx->peer = e->from;
    fx->on = on;
}

static void let_go(struct envmoves *s, struct envmove_lease *e)
{
    struct envmove_effect *fx = envmove_push(s, ENVMOVE_FX_FORGET);
    if (fx)
        envmove_lease_key(&fx->id, &e->move, &e->guest);
    if (e->phase == LEASE_LEASED)
        expect(s, e, false);
    e->used = false;
}

static void say(struct envmoves *s, vi_time now, const struct envmove_lease *e,
                const struct vi_id *to)
{
    struct envmove_msg m = {
        .kind = ENVMOVE_MSG_LEASED, .move = e->move, .guest = e->guest, .n = e->asked};
    envmove_send(s, now, to, &m);
}

static void refuse(struct envmoves *s, vi_time now, const struct vi_id *to,
                   const struct envmove_msg *asked, const char *why)
{
    struct envmove_msg m = {
        .kind = ENVMOVE_MSG_NOLEASE, .move = asked->move, .guest = asked->guest, .n = asked->n};
    snprintf(m.why, sizeof m.why, "%s", why);
    envmove_send(s, now, to, &m);
}

static bool here(const struct envmoves *s, const struct vi_id *guest)
{
    bool busy;
    return s->cfg.hooks.guest(s->cfg.hooks.arg, guest, &busy);
}

static bool surely_here(const struct envmoves *s, const struct vi_id *guest)
{
    bool busy = false;
    return s->cfg.hooks.guest(s->cfg.hooks.arg, guest, &busy) && !busy;
}

/* Must the lease's room be counted in addition to everything else? Not if the guest is coming or
 * has come, because then it is counted already. */
static bool counts(const struct envmoves *s, const struct envmove_lease *e)
{
    return e->used && !e->is_dropped && !s->cfg.hooks.arriving(s->cfg.hooks.arg, &e->guest) &&
           !here(s, &e->guest);
}

unsigned envmove_leased(const struct envmoves *s, uint64_t *kb, double *pct)
{
    unsigned n = 0;
    *kb = 0;
    *pct = 0;
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++)
        if (s->lease[i].used && counts(s, &s->lease[i])) {
            n++;
            *kb += s->lease[i].kb;
            *pct += s->lease[i].pct;
        }
    return n;
}

bool envmove_lease_of(const struct envmoves *s, vi_time now, const struct vi_id *guest,
                      const struct vi_id *from, uint64_t *kb, double *pct)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++) {
        const struct envmove_lease *e = &s->lease[i];
        if (e->used && e->phase == LEASE_LEASED && now < e->until &&
            vi_id_equal(&e->guest, guest) && vi_id_equal(&e->from, from)) {
            *kb = e->kb;
            *pct = e->pct;
            return true;
        }
    }
    return false;
}

bool envmove_lease_in(const struct envmoves *s, const struct vi_id *guest, const struct vi_id *env,
                      uint64_t *kb)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++) {
        const struct envmove_lease *e = &s->lease[i];
        if (e->used && vi_id_equal(&e->guest, guest) && vi_id_equal(&e->env, env)) {
            *kb = e->kb;
            return true;
        }
    }
    return false;
}

void envmove_lease_disks(struct envmoves *s, const struct vi_id *guest, uint64_t sectors)
{
    struct envmove_lease *e = find(s, guest);

    if (e)
        e->sectors = sectors;
}

uint64_t envmove_leased_sectors(const struct envmoves *s, const struct vi_id *but)
{
    uint64_t sectors = 0;

    for (const struct envmove_lease *e = s->lease; e < s->lease + ENVMOVE_LEASES; e++)
        if (e->sectors && !e->came && counts(s, e) && !(but && vi_id_equal(&e->guest, but)))
            sectors += e->sectors;
    return sectors;
}

void envmove_lease_of_home(const struct envmoves *s, const struct vi_id *home,
                           struct place_limits *add)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++)
        if (s->lease[i].used && vi_id_equal(&s->lease[i].home, home) &&
            !here(s, &s->lease[i].guest)) {
            add->guests++;
            add->kb += s->lease[i].kb;
            add->pct += s->lease[i].pct;
        }
}

/* Could the guest be accepted? Each host also checks the limits of the other domain by itself. */
static int judge(struct envmoves *s, const struct envmove_msg *m, char *why, size_t cap)
{
    struct envmove_env env;
    uint64_t kb;
    double pct;
    if (!s->cfg.hooks.env(s->cfg.hooks.arg, &m->env, &env) || !env.allowed)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "its environment isn't known here, or may not be here");
    if (here(s, &m->guest))
        return vi_fail(VI_EEXIST, why, cap, "the destination has a copy of the guest already");

    const struct place_limits asked = {1, m->kb, m->pct};
    if (!env.at_home && place_filter_lender(&env.limits, &asked)) {
        place_name_limit(s->cfg.domain, &env.limits, &asked, why, cap);
        return VI_EFULL;
    }
    (void)envmove_leased(s, &kb, &pct);
    return s->cfg.hooks.can_take(s->cfg.hooks.arg, m->kb, m->pct, kb, pct, why, cap);
}

static bool came(const struct envmoves *s, const struct envmove_msg *m)
{
    for (unsigned i = 0; i < ENVMOVE_CAME; i++)
        if (vi_id_equal(&s->came[i].move, &m->move) && vi_id_equal(&s->came[i].guest, &m->guest))
            return true;
    return false;
}

static void write_down(struct envmoves *s, struct envmove_lease *e)
{
    struct envmove_effect *fx = envmove_push(s, ENVMOVE_FX_PERSIST);
    int n;
    if (!fx) {
        e->used = false;
        return;
    }
    envmove_lease_key(&fx->id, &e->move, &e->guest);
    n = envmove_lease_encode(e, &s->cfg.boot, fx->data, sizeof fx->data);
    fx->len = n > 0 ? (size_t)n : 0;
}

static void ask(struct envmoves *s, vi_time now, const struct vi_id *from,
                const struct envmove_msg *m)
{
    struct envmove_lease *e = find(s, &m->guest);
    char why[ENVMOVE_WHY] = "";
    if (e && vi_id_equal(&e->move, &m->move) && e->phase == LEASE_LEASED && m->kb <= e->kb) {
        if (!e->came)
            e->until = now + ENVMOVE_TERM;
        e->asker = *from;
        e->asked = m->n;
        say(s, now, e, from);
        return;
    }
    if (came(s, m)) { /* and has left again; the host that asks hasn't heard of that yet */
        refuse(s, now, from, m, "it has come already");
        return;
    }
    if (e && (e->phase != LEASE_LEASED || s->cfg.hooks.arriving(s->cfg.hooks.arg, &e->guest))) {
        if (!vi_id_equal(&e->move, &m->move))
            refuse(s, now, from, m, "it is migrating already");
        return;
    }
    if (e)
        let_go(s, e); /* of an earlier move that failed, or too small by now */
    e = place(s);
    if (!e)
        snprintf(why, sizeof why,
                 "room is reserved for %d guests, which is the most; try again in a minute",
                 ENVMOVE_LEASES);
    if (!e || judge(s, m, why, sizeof why)) {
        refuse(s, now, from, m, why);
        return;
    }
    *e = (struct envmove_lease){.used = true,
                                .phase = LEASE_WRITING,
                                .move = m->move,
                                .env = m->env,
                                .home = m->home,
                                .guest = m->guest,
                                .from = m->peer,
                                .asker = *from,
                                .kb = m->kb,
                                .pct = m->pct,
                                .asked = m->n,
                                .since = now,
                                .until = now + ENVMOVE_TERM};
    write_down(s, e);
}

bool envmove_lease_persisted(struct envmoves *s, vi_time now, const struct vi_id *key, int err)
{
    struct envmove_lease *e = find_key(s, key);
    if (!e || e->phase != LEASE_WRITING)
        return e != NULL;
    if (err) { /* nothing was confirmed, and whoever asked will ask again */
        e->used = false;
        return true;
    }
    envmove_fault(s, "envmove.lease.journalled");
    if (e->is_dropped) {
        let_go(s, e);
        return true;
    }
    e->phase = LEASE_LEASED;
    expect(s, e, true);
    say(s, now, e, &e->asker);
    return true;
}

static void renew(struct envmoves *s, vi_time now, const struct vi_id *from,
                  const struct envmove_msg *m)
{
    struct envmove_lease *e = find(s, &m->guest);
    if (e && vi_id_equal(&e->move, &m->move) && vi_id_equal(&e->from, from) &&
        e->phase == LEASE_LEASED) {
        if (!e->came)
            e->until = now + ENVMOVE_TERM;
        e->asked = m->n;
        say(s, now, e, from);
    } else if (!e || e->phase == LEASE_LEASED)
        refuse(s, now, from, m, "no lease for it is known");
}

/* Without a guest it drops all leases of the move. */
static void drop(struct envmoves *s, const struct envmove_msg *m)
{
    for (struct envmove_lease *e = s->lease; e < s->lease + ENVMOVE_LEASES; e++) {
        bool is_meant = e->used && vi_id_equal(&e->move, &m->move) &&
                        (vi_id_is_zero(&m->guest) || vi_id_equal(&e->guest, &m->guest));
        if (!is_meant || e->came || s->cfg.hooks.arriving(s->cfg.hooks.arg, &e->guest))
            continue;

        if (e->phase == LEASE_WRITING)
            e->is_dropped = true;
        else
            let_go(s, e);
    }
}

void envmove_lease_message(struct envmoves *s, vi_time now, const struct vi_id *from,
                           const struct envmove_msg *m)
{
    switch (m->kind) {
    case ENVMOVE_MSG_LEASE: ask(s, now, from, m); break;
    case ENVMOVE_MSG_RENEW_LEASE: renew(s, now, from, m); break;
    case ENVMOVE_MSG_DROP: drop(s, m); break;
    default: break;
    }
}

/* The guest is here. From now on it counts as a guest, as soon as the hypervisor lists it. It may
 * leave again before that. */
void envmove_lease_came(struct envmoves *s, vi_time now, const struct vi_id *guest)
{
    struct envmove_lease *e = find(s, guest);
    if (!e || e->phase != LEASE_LEASED)
        return;
    envmove_remember(s, now, &e->env);
    envmove_whereabouts_note(s, now, &e->move, &e->env, &e->home,
                             envmove_is_marked(&e->move, &e->env));
    s->came[s->next_came].move = e->move;
    s->came[s->next_came].guest = e->guest;
    s->next_came = (s->next_came + 1) % ENVMOVE_CAME;
    e->came = true;
    if (e->until > now + ENVMOVE_CAME_FOR)
        e->until = now + ENVMOVE_CAME_FOR;
}

void envmove_lease_tick(struct envmoves *s, vi_time now)
{
    for (unsigned i = 0; i < ENVMOVE_LEASES; i++) {
        struct envmove_lease *e = &s->lease[i];
        if (!e->used || s->cfg.hooks.arriving(s->cfg.hooks.arg, &e->guest))
            continue;
        if (surely_here(s, &e->guest) && !e->came) /* it runs before its handover is over */
            envmove_lease_came(s, now, &e->guest);
        if (surely_here(s, &e->guest) || now >= e->until)
            let_go(s, e);
    }
}

int envmove_lease_recover(struct envmoves *s, vi_time now, const struct envmove_lease *found)
{
    struct envmove_lease *e = find(s, &found->guest);
    if (e && !vi_id_equal(&e->move, &found->move))
        let_go(s, e); /* the later record is of the later move */
    if (!e || !e->used)
        e = place(s);
    if (!e)
        return VI_EFULL;
    *e = *found;
    e->used = true;
    e->since = found->since < now ? found->since : now;
    e->until = now + ENVMOVE_TERM;
    expect(s, e, true);
    return 0;
}
