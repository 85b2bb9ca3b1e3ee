/* The world that environments move in. See world.h. */
#include "tests/sim/envmove/world.h"

#include <string.h>

#include "tests/sim/envmove/hooks.h"

#define PULSE       (250 * VI_MSEC)
#define REPLACED_IN (6 * VI_SEC) /* a representative that has died */

const char *const ew_fault_names[EW_FAULTS] = {
    "none", "crash",    "reboot",    "crash of the other representative",
    "cut",  "long cut", "full disk", "second representative"};

static struct ew world;
struct ew *ew = &world;

struct simhost *ew_host(unsigned n)
{
    return &ew->site.host[n];
}

unsigned ew_guest_of(const struct vi_id *uuid)
{
    return id_number(uuid, 'g', ew->n_guests);
}

unsigned ew_running(unsigned guest, int *where)
{
    unsigned n = 0;
    for (unsigned i = 0; i < ew->n_hosts; i++)
        if (simhost_state(ew_host(i), guest) == COPY_RUNS) {
            n++;
            if (where)
                *where = (int)i;
        }
    return n;
}

/* ---- representatives ---- */

static unsigned other_alive(unsigned domain, unsigned but)
{
    for (unsigned i = 0; i < ew->n_hosts; i++)
        if (ew->host[i].domain == domain && i != but && ew_host(i)->moves)
            return i;
    return but;
}

static void represent(unsigned n, bool on)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_REPRESENT, .on = on};

    ew->host[n].represents = on && ew_host(n)->moves;
    (void)simhost_tell_moves(ew_host(n), &ev);
}

static void set_rep(unsigned domain, unsigned n)
{
    ew->rep[domain] = n;
    represent(n, true);
}

static void pulse(void *arg, struct world *w, uint64_t unused)
{
    for (unsigned d = 0; d < ew->n_domains; d++)
        if (!ew_host(ew->rep[d])->moves && world_now(w) >= ew->representative_changes[d])
            set_rep(d, other_alive(d, ew->rep[d]));

    for (unsigned n = 0; n < ew->n_hosts; n++) {
        bool is_rep = ew->rep[ew->host[n].domain] == n;

        if (is_rep && !ew->host[n].represents)
            represent(n, true);
        else if (!is_rep && ew->host[n].represents && vi_rng_below(&ew->rng, 40) == 0)
            represent(n, false); /* it learns of the other */
    }
    world_at(w, world_now(w) + PULSE, pulse, arg, unused);
}

/* ---- faults ---- */

static bool is_cut(const struct simhost *a, const struct simhost *b)
{
    unsigned x = ew->host[a->n].domain, y = ew->host[b->n].domain;
    vi_time now = site_now(&ew->site);

    return x != y && (now < ew->cut_until[x] || now < ew->cut_until[y]);
}

static void crash(struct simhost *h)
{
    unsigned domain = ew->host[h->n].domain;

    if (!h->moves)
        return;
    simhost_crash(h);
    ew->host[h->n].represents = false;
    if (ew->rep[domain] == h->n)
        ew->representative_changes[domain] = site_now(&ew->site) + REPLACED_IN;
}

static void reboot(struct simhost *h)
{
    crash(h);
    for (unsigned k = 0; k < h->n_copies; k++)
        ew->guest[h->copy[k].guest].may_be_gone = true;
    simhost_reboot(h);
}

static void strike(struct simhost *h, int fault)
{
    unsigned d = ew->host[h->n].domain;
    vi_time now = site_now(&ew->site);

    switch (fault) {
    case EW_CRASH: crash(h); break;
    case EW_REBOOT: reboot(h); break;
    case EW_CRASH_OTHER_REP: crash(ew_host(ew->rep[(d + 1) % ew->n_domains])); break;
    case EW_CUT: ew->cut_until[d] = now + (5 + vi_rng_below(&ew->rng, 90)) * VI_SEC; break;
    case EW_CUT_LONG: ew->cut_until[d] = now + (120 + vi_rng_below(&ew->rng, 800)) * VI_SEC; break;
    case EW_DISK: h->disk_fails_until = now + 20 * VI_SEC; break;
    case EW_SECOND_REP:
        set_rep(d, other_alive(d, ew->rep[d]));
        break; /* the other one goes on for itself */
    default: break;
    }
}

/* ---- the world ---- */

static void pump(struct simhost *h)
{
    while (simhost_carry_out(h))
        ;
    ew_look_at_host(h);
}

static bool look_at_message(struct simhost *h, const struct handover_effect *fx)
{
    if (fx->kind == HANDOVER_FX_SEND && (!site_host(h->site, &fx->peer) || !fx->len))
        ew_bad("a handover's message to nobody, or that can't be encoded");
    return false;
}

void ew_begin(uint64_t seed, unsigned large)
{
    struct site_config cfg = {.world = {.seed = seed, .nodes = large ? 2 * large : 5 * EW_DOMAINS},
                              .hooks = {.pump = pump,
                                        .handover_effect = look_at_message,
                                        .move_effect = ew_look_at_effect,
                                        .admit = ew_admit,
                                        .describe = ew_describe,
                                        .configure_moves = ew_configure,
                                        .moves_ticked = ew_look_at_leases,
                                        .is_cut = is_cut,
                                        .strike = strike},
                              .write_min = 5 * VI_MSEC,
                              .operation = 30 * VI_MSEC};

    *ew = (struct ew){.seed = seed};
    vi_rng_seed(&ew->rng, seed);
    site_open(&ew->site, &cfg);
    world_run(ew->site.w, 100 * VI_SEC);
    if (large)
        ew_populate_large(large);
    else
        ew_populate();

    for (unsigned n = 0; n < ew->n_hosts; n++)
        simhost_start(ew_host(n));
    for (unsigned d = 0; d < ew->n_domains; d++)
        set_rep(d, other_alive(d, EW_HOSTS));
    pulse(NULL, ew->site.w, 0);
}

/* ---- operators ---- */

/* An operator decides by where the guest runs. */
static int keeps(struct simhost *h, const struct handover_view *v)
{
    (void)h;
    return v->role == HANDOVER_SOURCE && ew_running(ew_guest_of(&v->guest->uuid), NULL) == 0;
}

unsigned ew_decide(void)
{
    return site_decide(&ew->site, keeps);
}

void ew_say_short(void)
{
    const struct envmove_event ev = {.kind = ENVMOVE_EV_SHORT, .env = ew->env[0].id, .pct = 50};

    for (unsigned n = 0; n < ew->n_hosts; n++)
        if (ew->host[n].domain == 0)
            (void)simhost_tell_moves(ew_host(n), &ev);
    site_run(&ew->site, 5 * VI_SEC);
}

int ew_order(unsigned env, unsigned domain)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_START, .env = ew->env[env].id};

    vi_rng_id(&ew->rng, &ev.id);
    memset(&ev.domain, 0xd0 + (int)domain, sizeof ev.domain);
    return simhost_tell_moves(ew_host(ew->rep[ew->env[env].home]), &ev);
}
