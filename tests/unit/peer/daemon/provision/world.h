/* Hosts with disks, hypervisors and a network, on virtual time, and a provisioning core and a
 * keeper on each: the world of test_core.c and test_migrated.c. A fault strikes at a named point or
 * at a message, of any kind. */
#ifndef TESTS_UNIT_ENVMAKE_WORLD_H
#define TESTS_UNIT_ENVMAKE_WORLD_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/provision/core.h"
#include "tests/unit/unit.h"

#define HOSTS   4
#define GUESTS  4
#define RECORDS 160
#define WAITING 512
#define STEP    (50 * VI_MSEC)

enum fault { F_NONE, F_KILL, F_REBOOT, F_CUT, F_CUT_LONG, F_DISK, F_CREATE, F_KINDS };
__attribute__((unused)) static const char *const fault_names[] = {
    "none", "kill", "reboot", "cut", "cut for long", "disk full", "create fails"};

struct record {
    bool used;
    unsigned kind; /* enum provision_record, or row_kind() */
    struct vi_id key;
    size_t len;
    uint8_t data[PROVISION_RECORD_MAX];
};

struct domain {
    bool used, running;
    struct vi_id uuid;
    uint32_t domid;
};

struct own_disk {
    bool used, old;
    struct vi_id id;
};

struct host {
    unsigned index;
    struct vi_id id, boot;
    struct provision *core;
    struct keeper *keeper;
    bool dying, slow_create;
    vi_time images_at;  /* until then they are being fetched */
    vi_time busy_until; /* its agent has too many requests */
    vi_time load_at;    /* until then nobody knows how much room it has */
    vi_time back, cut_until, disk_until, create_until;
    bool reboot, no_image, ignores_shutdown;
    struct vi_id moving;       /* the guest of an undecided handover */
    vi_time unconfirmed_until; /* standbys don't know of its stops */
    bool no_restarts, shuts_down;
    char told[400]; /* by the keeper, last */
    struct record record[RECORDS];
    struct domain domain[64];
    struct own_disk disk[64];
    uint64_t room;                /* sectors of disks that fit here */
    enum run_elsewhere elsewhere; /* what the others say of a guest that is to be started again */
    bool namesake;                /* they have only a guest of its name */
    unsigned left;                /* guests with disks that were told to be another host's */
    uint32_t next_domid;
};

enum what { W_QUESTION, W_ANSWER, W_HV, W_SURVEY };

struct waiting {
    bool used;
    vi_time at;
    enum what what;
    unsigned from, to;
    uint64_t token;
    int err;
    enum keeper_op op;
    bool kept; /* the keeper has asked for it */
    struct vi_id guest;
    struct guest_disks disks;
    size_t len;
    uint8_t data[PROVISION_QUESTION_MAX];
    struct provision *to_core; /* a peer that was started again knows nothing of it */
};

static struct {
    vi_time now;
    struct host host[HOSTS];
    struct waiting waiting[WAITING];
    unsigned points, target, messages; /* fault points and messages gone by; the one to act at */
    enum fault fault;
    bool at_message;
    int victim; /* a host; -1: whose point it is */
    struct vi_id env;
    bool env_known;
    bool first_is_empty;              /* the first host is known to take no part */
    bool last_is_other;               /* the last host isn't known to take part */
    bool own_arbiters;                /* so the lock is worth nothing */
    bool has_snapshots, is_restoring; /* on every host */
    struct vi_id recovered;           /* this guest is withheld */
    const struct provision_spec *spec;
    unsigned over;
    int over_err;
    char over_text[PROVISION_WHY];
} w;
static void (*change_hooks)(struct provision_hooks *h); /* of each core; may be NULL */

static const struct provision_spec spec = {.vcpus = 1,
                                           .kb = 64 * 1024,
                                           .max_kb = 128 * 1024,
                                           .weight = 256,
                                           .kernel = {1},
                                           .on_reboot = HV_ACT_RESTART};

/* A read-only image, and a writable disk that is a copy of another one. */
static const struct provision_spec with_disks = {.vcpus = 1,
                                                 .kb = 64 * 1024,
                                                 .max_kb = 128 * 1024,
                                                 .weight = 256,
                                                 .kernel = {1},
                                                 .n_disks = 2,
                                                 .disk = {{2}, {3}},
                                                 .sectors = {0, 2048},
                                                 .on_reboot = HV_ACT_RESTART};

static struct vi_id an_id(unsigned n)
{
    struct vi_id id = {{0}};
    id.b[0] = (uint8_t)n;
    id.b[15] = (uint8_t)(n >> 8);
    id.b[7] = 7;
    return id;
}

/* ---- the hosts' hooks ---- */

static void strike(struct host *h)
{
    struct host *v = w.victim < 0 ? h : &w.host[w.victim];
    switch (w.fault) {
    case F_KILL:
    case F_REBOOT:
        v->dying = true;
        v->reboot = w.fault == F_REBOOT;
        v->back = w.now + 5 * VI_SEC;
        break;
    case F_CUT: v->cut_until = w.now + 12 * VI_SEC; break;
    case F_CUT_LONG: v->cut_until = w.now + 400 * VI_SEC; break;
    case F_DISK: v->disk_until = w.now + 30 * VI_SEC; break;
    case F_CREATE: v->create_until = w.now + 30 * VI_SEC; break;
    default: break;
    }
}

static void fault(void *arg, const char *name)
{
    (void)name;
    if (!w.at_message && ++w.points == w.target)
        strike(arg);
}

static int save(void *arg, enum provision_record kind, const struct vi_id *key, const uint8_t *data,
                size_t len)
{
    struct host *h = arg;
    struct record *at = NULL;
    if (h->dying)
        return 0;
    if (w.now < h->disk_until)
        return VI_EIO;
    for (unsigned i = 0; i < RECORDS; i++) {
        struct record *r = &h->record[i];
        if (r->used && r->kind == kind && vi_id_equal(&r->key, key)) {
            at = r;
            break;
        }
        if (!r->used && !at)
            at = r;
    }
    assert_true(at && len <= sizeof at->data);
    *at = (struct record){.used = true, .kind = kind, .key = *key, .len = len};
    memcpy(at->data, data, len);
    return 0;
}

static int forget(void *arg, enum provision_record kind, const struct vi_id *key)
{
    struct host *h = arg;
    if (h->dying)
        return 0;
    if (w.now < h->disk_until)
        return VI_EIO;
    for (unsigned i = 0; i < RECORDS; i++)
        if (h->record[i].used && h->record[i].kind == kind && vi_id_equal(&h->record[i].key, key))
            h->record[i].used = false;
    return 0;
}

static struct domain *domain_of(struct host *h, const struct vi_id *uuid)
{
    for (unsigned i = 0; i < 64; i++)
        if (h->domain[i].used && vi_id_equal(&h->domain[i].uuid, uuid))
            return &h->domain[i];
    return NULL;
}

static void view(void *arg, const struct vi_id *guest, struct guest_view *out)
{
    const struct domain *d = domain_of(arg, guest);
    out->known = true;
    out->migrating = vi_id_equal(guest, &((const struct host *)arg)->moving);
    out->here = d != NULL;
    out->running = d && d->running;
    out->paused = d && !d->running;
    out->domid = d ? d->domid : 0;
}

static bool env_open(void *arg, const struct vi_id *env)
{
    (void)arg;
    return w.env_known && vi_id_equal(env, &w.env);
}

static bool env_gone(void *arg, const struct vi_id *env)
{
    return !env_open(arg, env);
}

static enum run_elsewhere elsewhere(void *arg, const struct guest_record *g,
                                    struct guest_found *out)
{
    const struct host *h = arg;
    (void)g;
    *out = (struct guest_found){!h->namesake, "south"};
    return h->elsewhere;
}

static void facts(void *arg, const struct guest_record *g, struct run_facts *out)
{
    out->leased = true;
    out->network = env_open(arg, &g->env);
    out->host_shuts_down = ((const struct host *)arg)->shuts_down;
}

static bool restarts(void *arg)
{
    return !((const struct host *)arg)->no_restarts;
}

static unsigned row_kind(enum guest_row row)
{
    return row == ROW_GUEST ? PROVISION_RECORD_GUEST : 10 + row;
}

static int save_row(void *arg, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                    size_t len)
{
    return save(arg, row_kind(row), key, data, len);
}

static int forget_row(void *arg, enum guest_row row, const struct vi_id *key)
{
    return forget(arg, row_kind(row), key);
}

static uint64_t free_kb(const struct host *h)
{
    uint64_t kb = 1024 * 1024;
    for (unsigned i = 0; i < 64; i++)
        kb -= h->domain[i].used ? spec.kb : 0;
    return kb;
}

static int can_take(void *arg, uint64_t kb, uint64_t promised_kb, char *why, size_t cap)
{
    if (kb + promised_kb <= free_kb(arg))
        return 0;
    snprintf(why, cap, "not enough memory");
    return VI_EFULL;
}

static int candidates(void *arg, const struct provision_search *s,
                      struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY])
{
    int n = 0;
    (void)arg, (void)s, (void)why;
    for (const struct host *h = w.host; h < w.host + HOSTS; h++) {
        out[n] = (struct place_host){h->id, .load = {400, 0, 0, 1 << 20, .free_kb = free_kb(h)}};
        n += w.now >= h->load_at;
    }
    return n;
}

static bool newcomers(void *arg)
{
    return candidates(arg, NULL, (struct place_host[PROVISION_HOSTS]){0}, NULL) < HOSTS;
}

static bool has_snapshots(void *arg, const struct vi_id *guest)
{
    (void)arg, (void)guest;
    return w.has_snapshots;
}

static bool withholds(void *arg, const struct vi_id *env, const struct vi_id *guest)
{
    (void)env;
    return guest ? vi_id_equal(guest, &w.recovered) : domain_of(arg, &w.recovered) != NULL;
}

static int admit_removal(void *arg, const struct vi_id *env, char *why, size_t cap)
{
    (void)arg, (void)env;
    if (!w.is_restoring)
        return 0;

    snprintf(why, cap, "a guest is being restored");
    return VI_ESTATE;
}

static bool stop_is_unconfirmed(void *arg, const struct vi_id *guest)
{
    (void)guest;
    return w.now < ((const struct host *)arg)->unconfirmed_until;
}

static unsigned hosts(void *arg, const struct vi_id *env, struct vi_id *out, unsigned most)
{
    (void)arg;
    (void)env;
    for (unsigned i = w.first_is_empty; i + w.last_is_other < HOSTS && i < most; i++)
        *out++ = w.host[i].id;
    return (unsigned)(HOSTS - w.first_is_empty - w.last_is_other);
}

static unsigned other_hosts(void *arg, const struct vi_id *env, struct vi_id *out, unsigned most)
{
    (void)arg;
    (void)env;
    if (!w.last_is_other || !most)
        return 0;
    *out = w.host[HOSTS - 1].id;
    return 1;
}

static unsigned arbiters(void *arg, const struct vi_id *key, struct vi_id out[PROVISION_ARBITERS])
{
    out[0] = ((struct host *)arg)->id;
    return w.own_arbiters ? 1 : hosts(arg, key, out, PROVISION_ARBITERS);
}

static bool named(void *arg, const struct vi_id *key)
{
    (void)arg;
    (void)key;
    return w.env_known;
}

static void left(void *arg, const struct guest_record *g)
{
    struct host *h = arg;
    struct vi_id id;
    assert_true(vi_id_equal(&g->env, &w.env));
    assert_int_equal(g->disks.sectors[1], with_disks.sectors[1]);
    guest_disk_id(&g->uuid, 1, &id);
    for (unsigned i = 0; i < 64; i++)
        assert_false(h->disk[i].used && !h->disk[i].old && vi_id_equal(&h->disk[i].id, &id));
    h->left++;
}

/* ---- the world ---- */

static void open_core(struct host *h)
{
    const struct keeper_hooks hooks = {.arg = h,
                                       .save = save_row,
                                       .forget = forget_row,
                                       .view = view,
                                       .facts = facts,
                                       .elsewhere = elsewhere,
                                       .restarts = restarts,
                                       .env_gone = env_gone,
                                       .left = left,
                                       .fault = fault};
    struct provision_config c = {.self = h->id,
                                 .keeper = keeper_new(&h->id, &hooks),
                                 .hooks = {.arg = h,
                                           .save = save,
                                           .forget = forget,
                                           .env_open = env_open,
                                           .can_take = can_take,
                                           .candidates = candidates,
                                           .newcomers = newcomers,
                                           .has_snapshots = has_snapshots,
                                           .withholds = withholds,
                                           .admit_removal = admit_removal,
                                           .stop_is_unconfirmed = stop_is_unconfirmed,
                                           .hosts = hosts,
                                           .others = other_hosts,
                                           .arbiters = arbiters,
                                           .named = named,
                                           .fault = fault}};
    if (change_hooks)
        change_hooks(&c.hooks);
    h->keeper = c.keeper;
    h->core = provision_new(&c);
    assert_true(h->core && h->keeper);
    for (const struct record *r = h->record; r < h->record + RECORDS; r++) {
        for (unsigned row = 0; r->used && row < GUEST_ROWS; row++)
            if (r->kind == row_kind(row))
                assert_int_equal(keeper_load(h->keeper, row, &r->key, r->data, r->len), 0);
        if (r->used && r->kind <= PROVISION_RECORD_JOB)
            assert_int_equal(provision_load(h->core, w.now, r->kind, &r->key, r->data, r->len), 0);
    }
    keeper_booted(h->keeper, &h->boot);
    provision_loaded(h->core, w.now);
}

static void close_core(struct host *h)
{
    provision_free(h->core);
    keeper_free(h->keeper);
    h->core = NULL;
    h->keeper = NULL;
}

static void world_new(void)
{
    memset(&w, 0, sizeof w);
    w.now = 1000 * VI_SEC;
    w.env = an_id(99);
    w.env_known = true;
    w.spec = &spec;
    w.victim = -1;
    for (unsigned i = 0; i < HOSTS; i++) {
        w.host[i].index = i;
        w.host[i].id = an_id(i + 1);
        w.host[i].boot = an_id(100 + i);
        w.host[i].next_domid = 1;
        w.host[i].elsewhere = ELSEWHERE_NO;
        w.host[i].room = 64 * 2048;
        open_core(&w.host[i]);
    }
}

static void world_free(void)
{
    for (unsigned i = 0; i < HOSTS; i++)
        close_core(&w.host[i]);
}

static struct waiting *later(vi_time delay)
{
    for (unsigned i = 0; i < WAITING; i++)
        if (!w.waiting[i].used) {
            memset(&w.waiting[i], 0, sizeof w.waiting[i]);
            w.waiting[i].used = true;
            w.waiting[i].at = w.now + delay;
            return &w.waiting[i];
        }
    fail_msg("too much is under way");
    return NULL;
}

static unsigned host_of(const struct vi_id *id)
{
    for (unsigned i = 0; i < HOSTS; i++)
        if (vi_id_equal(&w.host[i].id, id))
            return i;
    fail_msg("no such host");
    return 0;
}

static bool reaches(const struct host *a, const struct host *b)
{
    return a->core && b->core && !a->dying && !b->dying && w.now >= a->cut_until &&
           w.now >= b->cut_until;
}

#include "tests/unit/peer/daemon/provision/world_survey.h"

static struct waiting *operation(struct host *h, enum keeper_op op, const struct vi_id *guest,
                                 const struct guest_disks *disks)
{
    struct waiting *x =
        later(op == KEEPER_OP_CREATE || op == KEEPER_OP_DISKS ? 900 * VI_MSEC : 100 * VI_MSEC);
    *x = (struct waiting){
        true,           x->at, W_HV, .to = h->index, .op = op, .guest = *guest, .to_core = h->core,
        .disks = *disks};
    return x;
}

static void take_keepers_effects(struct host *h)
{
    const struct keeper_effect *fx;
    while (h->core && !h->dying && (fx = keeper_effect(h->keeper)))
        if (fx->kind == KEEPER_FX_TELL)
            snprintf(h->told, sizeof h->told, "%s", fx->text);
        else
            operation(h, fx->op, &fx->guest, &keeper_find(h->keeper, &fx->guest)->is.disks)->kept =
                true;
}

static void take_effects(struct host *h)
{
    const struct provision_effect *fx;
    struct waiting *x;
    while (h->core && !h->dying && (fx = provision_effect(h->core)))
        switch (fx->kind) {
        case PROVISION_FX_ASK:
            x = later(20 * VI_MSEC);
            *x = (struct waiting){true,
                                  x->at,
                                  W_QUESTION,
                                  .from = h->index,
                                  .to = host_of(&fx->peer),
                                  .token = fx->token,
                                  .to_core = h->core,
                                  .len = fx->len};
            memcpy(x->data, fx->data, fx->len);
            if (w.at_message && ++w.messages == w.target)
                strike(w.victim < 0 ? &w.host[x->to] : h);
            break;
        case PROVISION_FX_SURVEY:
            x = later(reaches_all(h) ? 40 * VI_MSEC : 2800 * VI_MSEC);
            *x = (struct waiting){
                true, x->at, W_SURVEY, .to = h->index, .token = fx->token, .to_core = h->core};
            break;
        case PROVISION_FX_HV:
            operation(h, fx->op, &fx->guest, &fx->disks);
            if (fx->op == KEEPER_OP_DISKS)
                provision_copied(h->core, &fx->guest, 41);
            break;
        case PROVISION_FX_OVER:
            w.over++;
            w.over_err = fx->err;
            snprintf(w.over_text, sizeof w.over_text, "%s", fx->text);
            break;
        }
}

static struct own_disk *disk_of(struct host *h, const struct vi_id *id)
{
    for (unsigned i = 0; i < 64; i++)
        if (h->disk[i].used && vi_id_equal(&h->disk[i].id, id))
            return &h->disk[i];
    return NULL;
}

static int make_disk(struct host *h, const struct waiting *x)
{
    struct vi_id id;
    unsigned i = 0;
    guest_disk_id(&x->guest, 1, &id);
    assert_int_equal(x->disks.image[1][0], 3);
    if (disk_of(h, &id))
        return 0;
    if (w.now < h->create_until || h->room < x->disks.sectors[1])
        return VI_EFULL;
    while (h->disk[i].used)
        i++;
    h->room -= x->disks.sectors[1];
    h->disk[i] = (struct own_disk){true, false, id};
    return 0;
}

static int wipe_disk(struct host *h, const struct waiting *x)
{
    struct own_disk *k;
    struct vi_id id;
    guest_disk_id(&x->guest, 1, &id);
    assert_null(domain_of(h, &x->guest)); /* a guest that is there has it */
    k = disk_of(h, &id);
    if (!k)
        return 0;
    h->room += with_disks.sectors[1];
    k->used = false;
    return 0;
}

/* Is what it is started from here? */
static bool disks_here(struct host *h, const struct waiting *x)
{
    const struct own_disk *k;
    struct vi_id id;
    guest_disk_id(&x->guest, 1, &id);
    k = disk_of(h, &id);
    return !x->disks.sectors[1] || (k && !k->old);
}

static int hv(struct host *h, const struct waiting *x)
{
    struct domain *d = domain_of(h, &x->guest);
    switch (x->op) {
    case KEEPER_OP_CHECK:
        return h->no_image ? VI_EUNSUPPORTED : d ? VI_EEXIST : w.now < h->images_at ? VI_EAGAIN : 0;
    case KEEPER_OP_CREATE:
        if (d)
            return VI_EEXIST;
        if (w.now < h->busy_until)
            return VI_EAGAIN;
        if (w.now < h->create_until || h->no_image || !disks_here(h, x))
            return VI_EIO;
        for (d = h->domain; d->used; d++)
            ;
        *d = (struct domain){true, false, x->guest, h->next_domid++};
        return 0;
    case KEEPER_OP_RUN:
        if (d)
            d->running = true;
        return d ? 0 : VI_ENOTFOUND;
    case KEEPER_OP_SHUTDOWN:
        if (d && !h->ignores_shutdown)
            d->used = false;
        return d ? 0 : VI_ENOTFOUND;
    case KEEPER_OP_DESTROY:
        if (d)
            d->used = false;
        return d ? 0 : VI_ENOTFOUND;
    case KEEPER_OP_DISKS: return make_disk(h, x);
    case KEEPER_OP_WIPE: return wipe_disk(h, x);
    default: return VI_EUNSUPPORTED;
    }
}

static void deliver(struct waiting *x)
{
    struct waiting y = *x, *back;
    struct host *to = &w.host[y.to], *from = &w.host[y.from];
    uint8_t out[PROVISION_ANSWER_MAX];
    int n;
    x->used = false;
    switch (y.what) {
    case W_HV: /* the agent goes on with it whatever becomes of the peer; not over a reboot */
        n = y.err ? y.err : hv(to, &y);
        if (to->core == y.to_core && !to->dying && y.kept)
            keeper_done(to->keeper, w.now, &y.guest, y.op, n, n ? "as the test says" : "");
        else if (to->core == y.to_core && !to->dying)
            provision_done(to->core, w.now, &y.guest, y.op, n, n ? "as the test says" : "");
        break;
    case W_QUESTION:
        n = reaches(from, to) ? provision_asked(to->core, w.now, &from->id, y.data, y.len, out)
                              : VI_ETIMEDOUT;
        assert_int_not_equal(n, VI_EPROTO);
        assert_int_not_equal(n, VI_EINVAL);
        take_effects(to);
        back = later(!reaches(from, to) ? 2800 * VI_MSEC : 20 * VI_MSEC);
        back->what = W_ANSWER;
        back->to = y.from;
        back->from = y.to;
        back->token = y.token;
        back->to_core = y.to_core;
        back->err = !reaches(from, to) ? VI_ETIMEDOUT : n < 0 ? n : 0;
        back->len = n > 0 ? (size_t)n : 0;
        memcpy(back->data, out, back->len);
        break;
    case W_SURVEY:
        if (to->core == y.to_core && !to->dying) {
            struct provision_survey s = {0};

            survey(to, &s);
            provision_surveyed(to->core, w.now, y.token, &s);
        }
        break;
    case W_ANSWER:
        if (to->core == y.to_core && !to->dying)
            provision_answered(to->core, w.now, y.token, y.err, y.data, y.len);
        take_effects(to);
        break;
    }
}

static void die_and_come_back(struct host *h)
{
    if (h->dying) {
        close_core(h);
        h->dying = false;
        if (h->reboot) {
            memset(h->domain, 0, sizeof h->domain);
            h->boot.b[3]++;
            for (unsigned i = 0; i < WAITING; i++)
                if (w.waiting[i].used && w.waiting[i].what == W_HV && w.waiting[i].to == h->index)
                    w.waiting[i].used = false;
        }
    }
    if (!h->core && w.now >= h->back)
        open_core(h);
}

/* Every guest at most once, at any time. */
static void never_twice(void)
{
    for (unsigned a = 0; a < HOSTS; a++)
        for (unsigned i = 0; i < 64; i++) {
            const struct domain *d = &w.host[a].domain[i];
            if (!d->used)
                continue;
            for (unsigned b = a + 1; b < HOSTS; b++)
                assert_null(domain_of(&w.host[b], &d->uuid));
        }
}

static void turn(void)
{
    w.now += STEP;
    for (unsigned i = 0; i < HOSTS; i++)
        die_and_come_back(&w.host[i]);
    for (unsigned i = 0; i < WAITING; i++)
        if (w.waiting[i].used && w.waiting[i].at <= w.now)
            deliver(&w.waiting[i]);
    for (unsigned i = 0; i < HOSTS; i++) {
        struct host *h = &w.host[i];
        if (h->core && !h->dying && provision_deadline(h->core) <= w.now)
            provision_tick(h->core, w.now);
        take_effects(h);
        if (h->core && !h->dying && keeper_deadline(h->keeper) <= w.now)
            keeper_tick(h->keeper, w.now, w.now);
        take_keepers_effects(h);
    }
    never_twice();
}

static inline void run_for(vi_time t)
{
    for (vi_time end = w.now + t; w.now < end;)
        turn();
}

static inline bool run_until_over(vi_time most)
{
    unsigned before = w.over;
    for (vi_time end = w.now + most; w.now < end && w.over == before;)
        turn();
    return w.over > before;
}

static unsigned domains(bool running)
{
    unsigned n = 0;
    for (unsigned a = 0; a < HOSTS; a++)
        for (unsigned i = 0; i < 64; i++)
            n += w.host[a].domain[i].used && (!running || w.host[a].domain[i].running);
    return n;
}

static inline unsigned disks(bool old)
{
    unsigned n = 0;
    for (unsigned a = 0; a < HOSTS; a++)
        for (unsigned i = 0; i < 64; i++)
            n += w.host[a].disk[i].used && w.host[a].disk[i].old == old;
    return n;
}

static inline unsigned records(enum provision_record kind)
{
    unsigned n = 0;
    for (unsigned a = 0; a < HOSTS; a++)
        for (unsigned i = 0; i < RECORDS; i++)
            n += w.host[a].record[i].used && w.host[a].record[i].kind == kind;
    return n;
}

static inline void nothing_promised(void)
{
    uint64_t kb;
    double pct;
    for (unsigned a = 0; a < HOSTS; a++) {
        provision_promised(w.host[a].core, &kb, &pct);
        assert_int_equal(kb, 0);
    }
}

static inline void begin(unsigned guests, bool head)
{
    struct vi_id job = an_id(1000);
    char why[PROVISION_WHY] = "";
    assert_int_equal(provision_begin(w.host[0].core, w.now, &job, &w.env, "web", w.spec, 1, guests,
                                     head, NULL, true, why, sizeof why),
                     0);
}

static inline void order_begins(enum provision_kind kind, bool force)
{
    static unsigned n = 2000;
    struct vi_id job = an_id(n++);
    char why[PROVISION_WHY] = "";
    assert_int_equal(provision_order(w.host[1].core, w.now, &job, &w.env, "web", kind, force, 0,
                                     NULL, why, sizeof why),
                     0);
}

static inline void order(enum provision_kind kind, bool force)
{
    order_begins(kind, force);
    assert_true(run_until_over(300 * VI_SEC));
}

#endif
