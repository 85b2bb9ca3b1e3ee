/* See saved.h. */
#include "peer/common/keeper/saved.h"

#include <stdio.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/common/keeper/internal.h"

#define AGAIN     (1 * VI_SEC)
#define BUSY_MOST (90 * VI_SEC) /* that a running guest may be too busy to be saved */

bool guest_is_being_saved(const struct guest_record *g)
{
    return g->saved.phase == SAVE_ORDERED;
}

bool guest_is_saved(const struct guest_record *g)
{
    return g->saved.phase == SAVE_DONE || g->saved.phase == SAVE_RESTORED;
}

bool guest_awaits_turn(const struct guest_record *g)
{
    return g->saved.by == SAVER_QUEUE;
}

const char *guest_saver_name(enum guest_saver by)
{
    static const char *const names[] = {[SAVER_NONE] = "",
                                        [SAVER_COMMAND] = "command",
                                        [SAVER_QUEUE] = "queue",
                                        [SAVER_SHUTDOWN] = "shutdown"};

    VI_ASSERT(by <= SAVER_SHUTDOWN);
    return names[by];
}

/* ---- orders ---- */

struct guest_saved keeper_saved_after(const struct guest_saved *s, enum guest_want want)
{
    struct guest_saved next = *s;
    if (s->phase == SAVE_NONE || want == WANT_KILL || want == WANT_REMOVE)
        return (struct guest_saved){0};

    if (want == WANT_RUN)
        next.fault = SAVE_INTACT; /* the file is tried once more */
    next.by = want == WANT_RUN || s->phase == SAVE_RESTORED ? SAVER_NONE : SAVER_COMMAND;
    return next;
}

/* Lets a guest whose file is complete rest or start, as its saver wants. */
static void obey_saver(struct keeper *k, struct kept_guest *g)
{
    enum guest_saver by = g->is.saved.by;

    if (by == SAVER_NONE && g->is.want == WANT_RUN) {
        keeper_new_start(g);
        g->starting = g->is.begun = true;
        g->is.boot = (struct vi_id){0}; /* so the next process goes on with it */
    } else if (by != SAVER_SHUTDOWN) {  /* that one starts when the next process does */
        g->is.begun = g->starting = g->ordered = g->attended = false;
        g->is.want = by == SAVER_QUEUE ? WANT_RUN : WANT_STOP;
    }
    keeper_say(g, REASON_NONE, "");
    g->again = k->due = 0;
}

static int store_order(struct keeper *k, struct kept_guest *g, const struct kept_guest *before)
{
    if (g->is.saved.phase == SAVE_DONE)
        obey_saver(k, g);
    g->again = k->due = 0;
    if (!keeper_write(k, g))
        return 0;

    *g = *before;
    return VI_EIO;
}

int keeper_save(struct keeper *k, vi_time wall, struct kept_guest *g, enum guest_saver by,
                uint64_t kb)
{
    const struct kept_guest before = *g;
    struct guest_saved *s = &g->is.saved;

    VI_ASSERT(by != SAVER_NONE && guest_is_kept(&g->is));
    if (s->phase == SAVE_RESTORED || (s->phase == SAVE_DONE && g->busy))
        return VI_EAGAIN;
    if (s->by == by || s->by == SAVER_COMMAND)
        return 0;

    if (s->phase == SAVE_NONE) {
        *s = (struct guest_saved){SAVE_ORDERED, .kb = kb, .at = wall};
        g->save = (struct guest_saving){0};
    }
    s->by = by;
    return store_order(k, g, &before);
}

int keeper_restore(struct keeper *k, struct kept_guest *g)
{
    const struct kept_guest before = *g;
    if (!guest_awaits_turn(&g->is))
        return 0;

    g->is.saved.by = SAVER_NONE;
    return store_order(k, g, &before);
}

int keeper_discard(struct keeper *k, struct kept_guest *g)
{
    const struct kept_guest before = *g;
    if (g->is.saved.phase == SAVE_NONE)
        return 0;

    g->is.saved = (struct guest_saved){0};
    g->is.want = WANT_STOP;
    g->is.begun = g->starting = g->ordered = g->attended = false;
    keeper_say(g, REASON_NONE, "");
    return store_order(k, g, &before);
}

/* ---- steps ---- */

/* If the phase can't be stored, the next process finds it out again. */
static void enter(struct keeper *k, struct kept_guest *g, enum save_phase phase)
{
    g->is.saved.phase = phase;
    if (phase == SAVE_NONE)
        g->is.saved = (struct guest_saved){0};
    if (phase == SAVE_DONE) {
        g->save.failure[0] = '\0';
        obey_saver(k, g);
    }
    if (phase == SAVE_RESTORED) {
        g->is.saved.by = SAVER_NONE;
        g->watch.domain = DOMAIN_OURS;
    }
    g->again = k->due = 0;
    (void)keeper_write(k, g);
}

static void say_fault(struct kept_guest *g)
{
    static const char *const causes[] = {
        [SAVE_MISSING] = "the file with its saved memory is gone",
        [SAVE_DAMAGED] = "the file with its saved memory is damaged",
        [SAVE_OUTDATED] = "its disks have changed since it was saved"};
    char why[GUEST_WHY];

    VI_ASSERT(g->is.saved.fault != SAVE_INTACT);
    snprintf(why, sizeof why, "%s: stop it with `--force`, and then it boots at its next start",
             causes[g->is.saved.fault]);
    keeper_say(g, REASON_FAILED, why);
}

/* A failure counts only once the guest is seen running: a restarted agent may finish the save. */
static void step_ordered(const struct step *s)
{
    struct kept_guest *g = s->g;

    if (!s->view.here) {
        keeper_operate(s, KEEPER_OP_FIND_SAVED);
    } else if (s->view.suspended) {
        g->again = s->now + AGAIN;
    } else if (!g->save.failure[0]) {
        g->save.since = g->save.since ? g->save.since : s->now;
        keeper_operate(s, KEEPER_OP_SAVE);
    } else {
        keeper_tell(s, "%s isn't saved: %s", g->is.name, g->save.failure);
        enter(s->k, g, SAVE_NONE);
    }
}

static bool step_done(const struct step *s)
{
    struct kept_guest *g = s->g;
    bool is_left_over = g->save.is_beside_file;

    g->save.is_beside_file = false;
    if (g->is.saved.fault && !g->why[0])
        say_fault(g);
    if (!s->view.here)
        return false;

    if (s->view.running) {
        keeper_tell(s, "%s was started without Violin, so its saved memory is discarded",
                    g->is.name);
        enter(s->k, g, SAVE_NONE);
    } else if (s->view.paused || s->view.incoming) {
        /* A restore that was cut off may have left half a domain. Any other is an operator's. */
        bool is_ours = g->is.origin == ORIGIN_MADE || g->is.begun || g->starting;

        keeper_operate(s, is_left_over && is_ours ? KEEPER_OP_DESTROY : KEEPER_OP_FIND_SAVED);
    }
    return true;
}

/* Only the domain has the memory now. So it also runs for a stop, and then powers off. */
static bool step_restored(const struct step *s)
{
    if (s->view.paused || s->view.incoming) {
        keeper_operate(s, KEEPER_OP_RUN);
        return true;
    }

    if (!s->view.here)
        keeper_tell(s, "%s has ended while it was restored, so its saved memory is lost",
                    s->g->is.name);
    enter(s->k, s->g, SAVE_NONE);
    return false;
}

bool keeper_step_saved(const struct step *s)
{
    enum save_phase phase = s->g->is.saved.phase;

    if (phase != SAVE_NONE && !keeper_owns(s->k, &s->g->is.uuid))
        enter(s->k, s->g, SAVE_NONE);
    else if (phase == SAVE_ORDERED)
        step_ordered(s);
    else if (phase == SAVE_DONE)
        return step_done(s);
    else if (phase == SAVE_RESTORED)
        return step_restored(s);
    return phase != SAVE_NONE;
}

/* ---- answers ---- */

static void save_ended(struct keeper *k, vi_time now, struct kept_guest *g, int err,
                       const char *why)
{
    if (!err) {
        keeper_fault(k, "keeper.saved");
        enter(k, g, SAVE_DONE);
    } else if (err != VI_EAGAIN || now - g->save.since > BUSY_MOST) {
        snprintf(g->save.failure, sizeof g->save.failure, "%s", why[0] ? why : vi_strerror(err));
        g->again = now;
    }
}

static void file_sought(struct keeper *k, struct kept_guest *g, int err)
{
    if (guest_is_being_saved(&g->is) && !err) {
        enter(k, g, SAVE_DONE);
    } else if (guest_is_being_saved(&g->is) && err == VI_ENOTFOUND) {
        snprintf(g->save.failure, sizeof g->save.failure, "it has ended before it was saved");
        enter(k, g, SAVE_NONE);
    } else if (err == VI_ENOTFOUND) {            /* so its paused domain is a whole one */
        if (g->is.saved.fault == SAVE_MISSING) { /* an earlier process's restore has taken it */
            g->is.saved.fault = SAVE_INTACT;
            g->is.want = WANT_RUN;
            g->starting = true;
        }
        enter(k, g, SAVE_RESTORED);
    } else {
        g->save.is_beside_file = !err;
    }
}

static enum save_fault fault_of(int err)
{
    switch (err) {
    case VI_ENOTFOUND: return SAVE_MISSING;
    case VI_EPROTO: return SAVE_DAMAGED;
    case VI_EEXPIRED: return SAVE_OUTDATED;
    default: return SAVE_INTACT;
    }
}

static void restore_refused(struct keeper *k, struct kept_guest *g, enum save_fault fault)
{
    g->is.saved.fault = fault;
    g->is.saved.by = SAVER_COMMAND;
    g->attended = g->cleared = false;
    say_fault(g);
    keeper_tell(&(struct step){k, .g = g}, "%s stays off: %s", g->is.name, g->why);
    (void)keeper_off(k, g);
}

bool keeper_saved_done(struct keeper *k, vi_time now, struct kept_guest *g, enum keeper_op op,
                       int err, const char *why)
{
    bool is_discarded = g->is.saved.phase == SAVE_NONE;
    if (op != KEEPER_OP_SAVE && op != KEEPER_OP_FIND_SAVED && op != KEEPER_OP_RESTORE)
        return false;

    if (is_discarded) {
        g->again = now;
    } else if (op == KEEPER_OP_SAVE) {
        save_ended(k, now, g, err, why);
    } else if (op == KEEPER_OP_FIND_SAVED) {
        file_sought(k, g, err);
    } else if (!err) {
        keeper_fault(k, "keeper.restored");
        enter(k, g, SAVE_RESTORED);
    } else if (fault_of(err)) {
        restore_refused(k, g, fault_of(err));
    } else {
        return false; /* it is tried again, as any start */
    }
    return true;
}
