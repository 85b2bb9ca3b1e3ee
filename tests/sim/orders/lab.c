/* The two domains, and the record of a run. See orders.h. */
#include <assert.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/federation/federation.h"
#include "peer/daemon/net/net.h"
#include "tests/sim/orders/orders.h"

#define LIFETIME (90 * 24 * VI_HOUR) /* of a certificate */

const char *const domain_names[2] = {"home", "away"};

vi_time lab_now(const struct lab *lab)
{
    return world_now(lab->all->w);
}

enum domain lab_domain_of(const struct lab *lab, const struct machine *m)
{
    return m->n < lab->plan.hosts[HOME] ? HOME : AWAY;
}

static struct machine *first_host(const struct lab *lab, enum domain in)
{
    return &lab->all->m[in == HOME ? 0 : lab->plan.hosts[HOME]];
}

struct machine *lab_any_host(const struct lab *lab, enum domain in, struct vi_rng *dice)
{
    return first_host(lab, in) + vi_rng_below(dice, lab->plan.hosts[in]);
}

static bool knows_all_is_well(const struct lab *lab, const struct machine *m)
{
    enum domain own = lab_domain_of(lab, m);
    const struct federation_domain *other = federation_find(m->p->d, domain_names[!own]);
    bool is_well = other && other->heard && machine_boottime(m) - other->heard < FEDERATION_STALE;

    for (const struct machine *o = lab->all->m; o < lab->all->m + lab->all->n; o++)
        if (o != m && lab_domain_of(lab, o) == own)
            is_well &= net_is_alive(m->p->d, &o->p->d->me.id);
    return is_well;
}

bool lab_is_calm(const struct lab *lab)
{
    bool is_calm = !lab->mishaps;

    for (unsigned i = 0; is_calm && i < lab->all->n; i++)
        is_calm = machine_is_up(&lab->all->m[i]);
    for (unsigned i = 0; is_calm && i < lab->all->n; i++)
        is_calm = knows_all_is_well(lab, &lab->all->m[i]);
    return is_calm;
}

/* ---- the record ---- */

static void transcribe(struct lab *lab, const char *text)
{
    struct vi_id before = lab->transcript;

    vi_id_hash(&lab->transcript, "transcript", &before, sizeof before, text, strlen(text));
}

static void on_log(void *arg, const struct machine *m, const char *text)
{
    struct lab *lab = arg;

    transcribe(lab, m->name);
    transcribe(lab, text);
    if (truth_is_full(m)) /* it may be so only for milliseconds, but it logs each refusal */
        lab->crowded_at = lab_now(lab);
}

void lab_print_command(const struct typed *c)
{
    const char *last = typed_last_line(c);

    printf("%12.3f %s$ violin %.70s -> %d (%.3f s) %.*s\n", in_seconds(c->began), c->on->name,
           c->line, c->status, in_seconds(c->took), (int)strcspn(last, "\n"), last);
}

bool lab_end_command(struct lab *lab, struct typed *c)
{
    int status = typed_end(c);

    transcribe(lab, c->line);
    transcribe(lab, c->said);
    if (lab->shows)
        lab_print_command(c);
    return status == 0;
}

void lab_say(struct lab *lab, const char *format, ...)
{
    va_list args;
    if (!lab->shows)
        return;

    printf("%12.3f ==== ", in_seconds(lab_now(lab)));
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

void lab_fail(struct lab *lab, const char *format, ...)
{
    va_list args;

    lab->failures++;
    printf("%12.3f FAIL ", in_seconds(lab_now(lab)));
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

/* ---- forming ---- */

/* The variable of that name overrides the dice, which are thrown in any case. */
static unsigned drawn(struct lab *lab, const char *name, unsigned a, unsigned b, unsigned c)
{
    const unsigned choices[] = {a, b, c};

    return setting(name, choices[vi_rng_below(&lab->dice, 3)]);
}

static void draw_plan(struct lab *lab)
{
    struct plan *p = &lab->plan;

    p->hosts[HOME] = drawn(lab, "HOME_HOSTS", 2, 3, 5);
    p->hosts[AWAY] = drawn(lab, "AWAY_HOSTS", 1, 2, 3);
    p->delay_ms = drawn(lab, "DELAY", 2, 20, 200);
    p->loss_pct = drawn(lab, "LOSS", 0, 1, 1);
    p->ending_s = drawn(lab, "ENDING", 0, 1, 5);
    p->mishaps = drawn(lab, "MISHAPS", 0, 1, 2);
    p->protected_pct = drawn(lab, "PROTECTED", 0, 0, 50);
    p->has_own_config = drawn(lab, "CONFIG", 0, 0, 1);
}

static void configure(void *arg, struct config *c)
{
    const struct lab *lab = arg;

    (void)config_image_cache(c);
    if (!lab->plan.has_own_config)
        return;

    c->arrivals_max = 16;
    c->settle_time = 0;
    c->probe_interval = 500;
}

/* As `violin init` and `violin join` leave a host's folder. `founder` has the authority's key. */
static void enrol(const struct lab *lab, struct machine *m,
                  const uint8_t authority[crypto_sign_SECRETKEYBYTES])
{
    const struct machine *founder = first_host(lab, lab_domain_of(lab, m));
    struct identity me = {0};
    char why[300];

    identity_generate(&me);
    snprintf(me.cert.domain, sizeof me.cert.domain, "%s", domain_names[lab_domain_of(lab, m)]);
    snprintf(me.cert.host, sizeof me.cert.host, "%s", m->name);
    memcpy(me.cert.ed, me.ed_pk, sizeof me.cert.ed);
    memcpy(me.cert.x, me.x_pk, sizeof me.cert.x);
    crypto_sign_ed25519_sk_to_pk(me.authority, authority);
    me.cert.not_before = machine_wall(m);
    me.cert.not_after = me.cert.not_before + LIFETIME;
    me.cert.caps = CERT_CAPS_ALL;
    if (cert_issue(&me.cert, authority) || identity_save(&me, m->dir, why, sizeof why))
        abort();

    if (m == founder) {
        if (identity_write_file(m->dir, "authority", authority, crypto_sign_SECRETKEYBYTES, why,
                                sizeof why))
            abort();
        return;
    }

    struct seed seed;
    memcpy(seed.ed, founder->p->d->me.ed_pk, sizeof seed.ed);
    memcpy(seed.x, founder->p->d->me.x_pk, sizeof seed.x);
    snprintf(seed.addr, sizeof seed.addr, "%.32s:%d", founder->name, MACHINE_PORT);
    if (identity_add_seeds(m->dir, &seed, 1, why, sizeof why))
        abort();
}

static void start_domain(struct lab *lab, enum domain which)
{
    uint8_t public[crypto_sign_PUBLICKEYBYTES], authority[crypto_sign_SECRETKEYBYTES];
    struct machine *first = first_host(lab, which);

    crypto_sign_keypair(public, authority);
    for (struct machine *m = first; m < first + lab->plan.hosts[which]; m++) {
        enrol(lab, m, authority);
        m->at = (struct mesh_addr){.family = 4, .ip = {10, 0, 0, (uint8_t)(10 + m->n)}};
        machine_power_on(m);
        world_run_for(lab->all->w, 3 * VI_SEC);
    }
}

static void must_succeed(struct lab *lab, struct typed *c)
{
    if (!lab_end_command(lab, c))
        lab_fail(lab, "`%.70s` says %s", c->line, c->said);
}

static void trust(struct lab *lab, enum domain truster)
{
    struct typed card, c;

    typed_begin(&card, first_host(lab, !truster), "federate --card");
    must_succeed(lab, &card);

    const char *text = strstr(card.said, "violin-domain");
    assert(text);
    typed_begin(&c, first_host(lab, truster), "federate %.*s --guests 100 --memory 16000 --cpu 800",
                (int)strcspn(text, " \n"), text);
    must_succeed(lab, &c);
    typed_free(&card);
    typed_free(&c);
}

static void give_rights(void *arg)
{
    struct lab *lab = arg;

    for (const struct machine *m = lab->all->m; m < lab->all->m + lab->all->n; m++) {
        struct typed c;

        typed_begin(&c, first_host(lab, lab_domain_of(lab, m)), "delegate %s operate,env,federate",
                    m->name);
        must_succeed(lab, &c);
        typed_free(&c);
    }
    trust(lab, HOME);
    trust(lab, AWAY);
}

void lab_open(struct lab *lab, unsigned seed, const char *dir)
{
    *lab = (struct lab){.seed = seed, .shows = getenv("SHOW") || getenv("TRACE")};
    vi_rng_seed(&lab->dice, seed);
    draw_plan(lab);

    lab->all = machines_new(seed, lab->plan.hosts[HOME] + lab->plan.hosts[AWAY], dir);
    lab->all->say = getenv("TRACE") != NULL;
    lab->all->tick = VI_MSEC;
    lab->all->ending_most = lab->plan.ending_s * VI_SEC;
    lab->all->has_disk_store = true;
    lab->all->configure = configure;
    lab->all->on_log = on_log;
    lab->all->arg = lab;

    struct world *w = lab->all->w;
    start_domain(lab, HOME);
    start_domain(lab, AWAY);
    world_run_for(w, 15 * VI_SEC);

    struct task *t = task_begin(give_rights, lab);
    WORLD_AWAIT(w, VI_SEC, VI_HOUR, task_has_ended(t));
    task_join(t);
    WORLD_AWAIT(w, VI_SEC, 5 * VI_MIN, lab_is_calm(lab));

    *world_net(w) = (struct world_net){VI_MSEC / 10, lab->plan.delay_ms * VI_MSEC,
                                       .loss = lab->plan.loss_pct / 100.0};
}

void lab_close(struct lab *lab)
{
    machines_free(lab->all);
}
