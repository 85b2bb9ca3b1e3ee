/* A simulated host's peer: it steps the cores and carries out their effects, as
 * peer/daemon/handover/handover.c and peer/daemon/envmove/envmove.c do. See host.h. */
#include <string.h>

#include "peer/base/err.h"
#include "tests/sim/host/host.h"

#define ADMITS_FOR (5 * VI_MSEC)

/* ---- jobs ---- */

struct simjob simjob_for(struct simhost *h, const struct handover_effect *fx)
{
    return (struct simjob){.h = h,
                           .crashes = h->crashes,
                           .id = fx->id,
                           .op = fx->op,
                           .guest = id_number(&fx->guest->uuid, 'g', NOBODY),
                           .domid = fx->domid};
}

static void run_job(void *job)
{
    ((const struct simjob *)job)->run(job);
}

void simjob_after(struct simjob job, vi_time delay, void (*run)(const struct simjob *job))
{
    job.run = run;
    world_after(job.h->site->w, delay, run_job, &job, sizeof job);
}

static bool is_awaited(const struct simjob *job)
{
    return job->h->handovers && job->crashes == job->h->crashes;
}

void simjob_answer(const struct simjob *job, struct handover_event *ev)
{
    ev->id = job->id;
    if (is_awaited(job))
        (void)simhost_tell(job->h, ev);
    else
        simhost_settle(job->h);
}

/* ---- disk and network ---- */

static void handover_persisted(const struct simjob *job)
{
    struct handover_event ev = {
        .kind = HANDOVER_EV_PERSISTED, .err = job->err, .why = job->err ? "disk full" : NULL};

    simjob_answer(job, &ev);
}

static void move_persisted(const struct simjob *job)
{
    struct envmove_event ev = {.kind = ENVMOVE_EV_PERSISTED, .id = job->id, .err = job->err};

    if (is_awaited(job))
        (void)simhost_tell_moves(job->h, &ev);
}

static void persist(struct simhost *h, int kind, const struct vi_id *id, const uint8_t *data,
                    size_t len)
{
    const struct site_config *cfg = &h->site->cfg;
    struct simjob job = {.h = h, .crashes = h->crashes, .id = *id};
    vi_time takes = cfg->write_min;

    if (site_now(h->site) < h->disk_fails_until)
        job.err = VI_EIO;
    else if (kind == RECORD_HANDOVER)
        records_append(&h->records, kind, id, data, len);
    else
        records_put(&h->records, kind, id, data, len);

    if (cfg->write_spread)
        takes += vi_rng_below(&h->who->rng, (uint32_t)cfg->write_spread);
    simjob_after(job, takes, kind == RECORD_HANDOVER ? handover_persisted : move_persisted);
}

static void send_to(struct simhost *h, enum site_channel c, const struct vi_id *peer,
                    const uint8_t *data, size_t len)
{
    const struct simhost *to = site_host(h->site, peer);
    uint8_t datagram[1 + HANDOVER_MESSAGE_MAX];

    _Static_assert(ENVMOVE_MESSAGE_MAX <= HANDOVER_MESSAGE_MAX, "each message fits");
    if (h->site->cfg.hooks.send) {
        h->site->cfg.hooks.send(h, c, peer, data, len);
    } else if (to && !simhost_is_cut(h, to)) {
        datagram[0] = (uint8_t)c;
        memcpy(datagram + 1, data, len);
        world_send(h->site->w, h->n, to->n, datagram, 1 + len);
    }
}

void simhost_receive(struct simhost *h, enum site_channel c, const struct vi_id *from,
                     const uint8_t *data, size_t len)
{
    struct handover_event handover = {
        .kind = HANDOVER_EV_MESSAGE, .peer = *from, .data = data, .len = len};
    struct envmove_event move = {
        .kind = ENVMOVE_EV_MESSAGE, .peer = *from, .data = data, .len = len};

    if (c == SITE_HANDOVER)
        (void)handovers_step(h->handovers, simhost_now(h), &handover);
    else
        (void)envmoves_step(h->moves, simhost_now(h), &move);
}

/* ---- effects ---- */

int simhost_migrate(struct simhost *h, const struct vi_id *guest, const struct vi_id *to)
{
    struct handover_guest offer = {.uuid = *guest};
    struct handover_event ev = {
        .kind = HANDOVER_EV_START, .peer = *to, .guest = &offer, .epoch = 1};
    int err = h->site->cfg.hooks.describe(h, id_number(guest, 'g', NOBODY), &offer);

    if (err)
        return err;
    vi_rng_id(&h->who->rng, &ev.id);
    return handovers_step(h->handovers, simhost_now(h), &ev);
}

static void admit(const struct simjob *job)
{
    struct handover_event ev = {.kind = HANDOVER_EV_ADMITTED};
    char why[HANDOVER_WHY] = "";
    struct handover_view v;

    if (!is_awaited(job) || !handover_find(job->h->handovers, &job->id, &v))
        return;
    ev.err = job->h->site->cfg.hooks.admit(job->h, &v, &ev, why);
    ev.why = why[0] ? why : NULL;
    simjob_answer(job, &ev);
}

static void tell_moves_of_end(struct simhost *h, const struct handover_effect *fx)
{
    bool is_source = fx->role == HANDOVER_SOURCE;
    struct envmove_event ev = {.kind = is_source ? ENVMOVE_EV_MOVED : ENVMOVE_EV_CAME,
                               .guest = fx->guest->uuid,
                               .peer = fx->peer,
                               .err = fx->err,
                               .why = fx->why};

    if (h->moves && (is_source || !fx->err))
        (void)envmoves_step(h->moves, simhost_now(h), &ev);
}

static void for_handover(struct simhost *h, const struct handover_effect *fx)
{
    const struct site_hooks *hooks = &h->site->cfg.hooks;

    if (hooks->handover_effect && hooks->handover_effect(h, fx))
        return;
    switch (fx->kind) {
    case HANDOVER_FX_SEND: send_to(h, SITE_HANDOVER, &fx->peer, fx->data, fx->len); break;
    case HANDOVER_FX_PERSIST: persist(h, RECORD_HANDOVER, &fx->id, fx->data, fx->len); break;
    case HANDOVER_FX_FORGET: records_forget(&h->records, RECORD_HANDOVER, &fx->id); break;
    case HANDOVER_FX_ADMIT: simjob_after(simjob_for(h, fx), ADMITS_FOR, admit); break;
    case HANDOVER_FX_HV: simhost_begin_operation(h, fx); break;
    case HANDOVER_FX_END_STREAM: site_break_stream(h->site, &fx->id); break;
    case HANDOVER_FX_OVER: tell_moves_of_end(h, fx); break;
    default: break; /* for switches, owners and people */
    }
}

static void for_move(struct simhost *h, const struct envmove_effect *fx)
{
    struct envmove_event failed = {.kind = ENVMOVE_EV_MOVED, .guest = fx->guest, .peer = fx->peer};
    struct envmove_event tried = {.kind = ENVMOVE_EV_TRIED, .guest = fx->guest, .peer = fx->peer};

    if (h->site->cfg.hooks.move_effect)
        h->site->cfg.hooks.move_effect(h, fx);
    switch (fx->kind) {
    case ENVMOVE_FX_SEND: send_to(h, SITE_MOVE, &fx->peer, fx->data, fx->len); break;
    case ENVMOVE_FX_PERSIST: persist(h, RECORD_MOVE, &fx->id, fx->data, fx->len); break;
    case ENVMOVE_FX_FORGET: records_forget(&h->records, RECORD_MOVE, &fx->id); break;
    case ENVMOVE_FX_KEEP:
        if (site_now(h->site) >= h->disk_fails_until)
            records_put(&h->records, RECORD_WHEREABOUTS, &fx->id, fx->data, fx->len);
        break;
    case ENVMOVE_FX_TRY:
        if (h->site->cfg.hooks.trial)
            h->site->cfg.hooks.trial(h, fx, &tried);
        (void)envmoves_step(h->moves, simhost_now(h), &tried);
        break;
    case ENVMOVE_FX_MOVE:
        failed.err = simhost_migrate(h, &fx->guest, &fx->peer);
        if (failed.err)
            (void)envmoves_step(h->moves, simhost_now(h), &failed);
        break;
    default: break; /* for switches and people */
    }
}

/* Lets the faults strike that are due. False: this host's peer doesn't run. */
static bool survives(struct simhost *h)
{
    for (struct site_fault *f = h->site->fault; f < h->site->fault + SITE_FAULTS; f++) {
        struct simhost *due = f->due;

        f->due = NULL;
        if (due)
            h->site->cfg.hooks.strike(due, f->what);
    }
    return h->handovers;
}

/* Effects are copied, because a step of their core ends their life. */
bool simhost_carry_out(struct simhost *h)
{
    const struct envmove_effect *move;
    const struct handover_effect *handover;
    bool any = false;

    while (survives(h) && h->moves && (move = envmoves_effect(h->moves))) {
        struct envmove_effect copy = *move;

        for_move(h, &copy);
        any = true;
    }

    while (survives(h) && (handover = handovers_effect(h->handovers))) {
        struct handover_effect copy;

        memcpy(&copy, handover, offsetof(struct handover_effect, data) + handover->len);
        for_handover(h, &copy);
        any = true;
    }
    return any;
}

void simhost_settle(struct simhost *h)
{
    h->site->cfg.hooks.pump(h);
    world_touch(h->site->w, h->n);
}

int simhost_tell(struct simhost *h, const struct handover_event *ev)
{
    int err = h->handovers ? handovers_step(h->handovers, simhost_now(h), ev) : VI_ESTATE;

    simhost_settle(h);
    return err;
}

int simhost_tell_moves(struct simhost *h, const struct envmove_event *ev)
{
    int err = h->moves ? envmoves_step(h->moves, simhost_now(h), ev) : VI_ESTATE;

    simhost_settle(h);
    return err;
}

/* ---- time ---- */

void simhost_tick(struct simhost *h)
{
    vi_time now = simhost_now(h);

    if (handovers_deadline(h->handovers) <= now)
        (void)handovers_step(h->handovers, now, &(struct handover_event){.kind = HANDOVER_EV_TICK});
    if (h->moves && envmoves_deadline(h->moves) <= now) {
        (void)envmoves_step(h->moves, now, &(struct envmove_event){.kind = ENVMOVE_EV_TICK});
        if (h->site->cfg.hooks.moves_ticked)
            h->site->cfg.hooks.moves_ticked(h);
    }
}

vi_time simhost_deadline(const struct simhost *h)
{
    vi_time at = handovers_deadline(h->handovers);

    if (h->moves)
        at = sooner(at, envmoves_deadline(h->moves));
    return at == VI_NEVER ? at : at - h->clock_offset;
}

/* ---- start and end ---- */

static void reach_point(void *arg, const char *name)
{
    struct simhost *h = arg;
    struct site *s = h->site;

    if (s->only_points && strncmp(name, s->only_points, strlen(s->only_points)) != 0)
        return;
    for (struct site_fault *f = s->fault; f < s->fault + SITE_FAULTS; f++)
        if (f->what && f->at == s->points)
            f->due = h;
    s->points++;
}

void simhost_reaches(struct simhost *h, const char *point)
{
    reach_point(h, point);
    simhost_settle(h);
}

static bool key_of(void *arg, const struct vi_id *peer, uint8_t pk[32])
{
    const struct simhost *other = site_host(((struct simhost *)arg)->site, peer);

    if (other)
        memcpy(pk, other->who->pk, sizeof other->who->pk);
    return other;
}

static vi_time wall(void *arg)
{
    return site_now(((struct simhost *)arg)->site);
}

/* False: the core has refused a record. */
static bool open_moves(struct simhost *h)
{
    struct envmove_config c;
    bool taken = true;

    envmove_config_init(&c);
    c.self = h->who->id;
    c.boot = h->boot;
    h->site->cfg.hooks.configure_moves(h, &c);
    c.hooks.arg = h;
    c.hooks.wall = wall;
    c.fault = reach_point;
    h->moves = must_have(envmoves_new(&c, &h->who->rng, simhost_now(h)));

    for (unsigned i = 0; i < h->records.n; i++) {
        const struct record *r = &h->records.all[i];
        struct envmove_event ev = {.kind =
                                       r->kind == RECORD_MOVE ? ENVMOVE_EV_RECORD : ENVMOVE_EV_KEPT,
                                   .id = r->key,
                                   .data = r->data,
                                   .len = r->len};

        if ((r->kind == RECORD_MOVE || r->kind == RECORD_WHEREABOUTS) &&
            envmoves_step(h->moves, simhost_now(h), &ev))
            taken = false;
    }
    return taken;
}

void simhost_open(struct simhost *h)
{
    struct handover_config c = {.self = h->who->id,
                                .journal = h->journal,
                                .boot = h->boot,
                                .arg = h,
                                .key_of = key_of,
                                .fault = reach_point};
    vi_time now = simhost_now(h);

    memcpy(c.sign_key, h->who->sk, sizeof c.sign_key);
    h->handovers = must_have(handovers_new(&c, &h->who->rng, now));
    if (h->site->cfg.hooks.configure_moves && !open_moves(h))
        fail_once(h->site->failure, "a move's record isn't taken after a restart");
    if (!records_replay(&h->records, h->handovers, now))
        fail_once(h->site->failure, "a handover's record isn't taken after a restart");

    (void)handovers_step(h->handovers, now,
                         &(struct handover_event){.kind = HANDOVER_EV_RECORDS_END});
}

void simhost_close(struct simhost *h)
{
    handovers_free(h->handovers);
    envmoves_free(h->moves);
    h->handovers = NULL;
    h->moves = NULL;
}
