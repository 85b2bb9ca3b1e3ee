/* The table of guests' records, and all that changes them. */
#include "peer/common/keeper/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/common/keeper/failed.h"
#include "peer/common/keeper/order.h"
#include "peer/common/keeper/saved.h"
#include "peer/common/keeper/standalone.h"

struct keeper *keeper_new(const struct vi_id *self, const struct keeper_hooks *hooks)
{
    struct keeper *k = calloc(1, sizeof *k);
    if (!k)
        return NULL;

    k->self = *self;
    k->hooks = *hooks;
    return k;
}

void keeper_free(struct keeper *k)
{
    free(k);
}

void keeper_fault(const struct keeper *k, const char *name)
{
    if (k->hooks.fault)
        k->hooks.fault(k->hooks.arg, name);
}

void keeper_say(struct kept_guest *g, enum guest_reason reason, const char *why)
{
    g->reason = reason;
    g->lacks_vlans = false;
    snprintf(g->why, sizeof g->why, "%s", why);
}

void keeper_new_start(struct kept_guest *g)
{
    if (g->starting)
        return;

    g->starts++;
    g->turn.queued = false;
    g->cleared = g->attended = g->vouched = false;
    g->edit_refusal[0] = '\0';
    g->alone = 0;
    if (!keeper_fails_over(g))
        g->failover = FAILOVER_NONE;
}

/* ---- reading ---- */

struct kept_guest *keeper_next(const struct keeper *k, unsigned *pos)
{
    while (*pos < k->places)
        if (k->guest[(*pos)++].used)
            return (struct kept_guest *)&k->guest[*pos - 1];
    return NULL;
}

struct kept_guest *keeper_find(const struct keeper *k, const struct vi_id *guest)
{
    unsigned place = id_index_find(&k->by_uuid, guest);

    _Static_assert(KEEPER_GUESTS <= ID_INDEX_PLACES, "each record has a place");
    while (place != ID_INDEX_NONE && !k->guest[place].used)
        place = id_index_next(&k->by_uuid, place);
    return place == ID_INDEX_NONE ? NULL : (struct kept_guest *)&k->guest[place];
}

struct kept_guest *keeper_kept(const struct keeper *k, const struct vi_id *guest,
                               enum guest_origin origin)
{
    struct kept_guest *g = keeper_find(k, guest);
    return g && g->is.origin == origin && g->is.want != WANT_NOTHING ? g : NULL;
}

unsigned keeper_count_made(const struct keeper *k, const struct vi_id *env)
{
    const struct kept_guest *g;
    unsigned n = 0, pos = 0;
    while ((g = keeper_next(k, &pos)))
        n += g->is.origin == ORIGIN_MADE && (!env || vi_id_equal(&g->is.env, env));
    return n;
}

bool keeper_owns(const struct keeper *k, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(k, guest);
    return !g || !g->is.owner.known || vi_id_equal(&g->is.owner.host, &k->self);
}

static bool starts_at_boot(const struct keeper *k, const struct kept_guest *g)
{
    if (g->settings.start.autostart == AUTOSTART_DEFAULT)
        return k->hooks.restarts(k->hooks.arg);
    return g->settings.start.autostart == AUTOSTART_YES;
}

bool keeper_means_to_run(const struct keeper *k, const struct kept_guest *g)
{
    if (g->is.origin == ORIGIN_MADE)
        return g->is.want == WANT_RUN;
    return g->starting && (g->ordered || g->failover || g->crashes.n || starts_at_boot(k, g)) &&
           keeper_owns(k, &g->is.uuid);
}

bool keeper_fails_over(const struct kept_guest *g)
{
    return g->failover == FAILOVER_BUILDS || g->failover == FAILOVER_BUILT;
}

void keeper_view(const struct keeper *k, const struct vi_id *guest, struct guest_view *out)
{
    memset(out, 0, sizeof *out);
    k->hooks.view(k->hooks.arg, guest, out);
}

/* ---- rows ---- */

static int save_row(struct keeper *k, struct kept_guest *g, enum guest_row row)
{
    uint8_t b[GUEST_ROW_MAX];
    int n = guest_row_encode(row, &g->is, b, sizeof b);
    int err = n < 0 ? n : k->hooks.save(k->hooks.arg, row, &g->is.uuid, b, (size_t)n);
    if (!err)
        g->rows |= 1U << row;
    return err;
}

static int forget_row(struct keeper *k, struct kept_guest *g, enum guest_row row)
{
    int err = g->rows & 1U << row ? k->hooks.forget(k->hooks.arg, row, &g->is.uuid) : 0;
    if (!err)
        g->rows &= ~(1U << row);
    return err;
}

int keeper_write(struct keeper *k, struct kept_guest *g)
{
    int err = save_row(k, g, ROW_GUEST);

    g->unsaved = err != 0;
    return err;
}

/* Writes a changed record, or else goes back to what it was. */
static int write_or_undo(struct keeper *k, struct kept_guest *g, const struct kept_guest *before)
{
    int err = keeper_write(k, g);
    if (err)
        *g = *before;
    return err;
}

/* ---- places ---- */

static vi_time last_heard_of(const struct guest_record *r)
{
    return r->owner.at > r->moved_at ? r->owner.at : r->moved_at;
}

/* Only the records of other hosts' guests give way: a forgotten epoch of one's own would let an old
 * copy win. */
static struct kept_guest *make_room(struct keeper *k)
{
    struct kept_guest *g, *old = NULL;
    unsigned pos = 0;
    while ((g = keeper_next(k, &pos))) {
        bool ours = g->is.want != WANT_NOTHING ||
                    (g->is.owner.known && vi_id_equal(&g->is.owner.host, &k->self));
        if (!ours && (!old || last_heard_of(&g->is) < last_heard_of(&old->is)))
            old = g;
    }

    for (unsigned row = 0; old && row < GUEST_ROWS; row++)
        (void)forget_row(k, old, row);
    return old;
}

/* Finds or adds a record. NULL: all places are taken by this host's own guests. */
static struct kept_guest *record_of(struct keeper *k, const struct vi_id *guest)
{
    struct kept_guest *g = keeper_find(k, guest);
    if (g)
        return g;

    for (unsigned i = 0; i < KEEPER_GUESTS && !g; i++) {
        k->places += i == k->places;
        g = k->guest[i].used ? NULL : &k->guest[i];
    }
    if (!g && !(g = make_room(k)))
        return NULL;

    memset(g, 0, sizeof *g);
    g->used = true;
    g->is.uuid = *guest;
    id_index_put(&k->by_uuid, (unsigned)(g - k->guest), guest);
    return g;
}

static void note_description(struct kept_guest *g)
{
    struct hv_description d;
    const char *options = guest_described(&g->is, &d) ? d.options : "";

    g->revision++;
    (void)guest_settings_read(&g->settings, options);
    g->node_job = guest_node_job(options);
}

/* Replaces all of a record but its owner. An operation that is under way stays so. */
static void replace(struct keeper *k, struct kept_guest *g, const struct guest_record *by)
{
    struct guest_owner owner = g->is.owner;
    g->is = *by;
    g->is.owner = owner;
    note_description(g);
    g->asks_domain = false;
    g->watch = (struct guest_watch){.describing = g->watch.describing};
    g->crashes = (struct guest_crashes){0};
    g->save = (struct guest_saving){0};
    g->starting = g->wiped = g->ordered = false;
    keeper_new_start(g);
    g->again = 0;
    g->asks_receivers_until = 0;
    g->failover = FAILOVER_NONE;
    g->stays[0] = '\0';
    keeper_say(g, REASON_NONE, "");
    k->due = 0;
}

static void clear(struct keeper *k, struct kept_guest *g)
{
    replace(k, g, &(struct guest_record){.uuid = g->is.uuid});
    g->used = g->is.owner.known;
}

int keeper_load(struct keeper *k, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                size_t len)
{
    struct guest_record r;
    struct kept_guest *g;
    if (guest_row_decode(row, key, &r, data, len))
        return VI_EPROTO;
    if (r.origin == ORIGIN_MADE && r.want == WANT_NOTHING)
        return 0; /* it is still being made */
    if (!(g = record_of(k, key)))
        return VI_EFULL;

    g->rows |= 1U << row;
    if (row == ROW_OWNER)
        g->is.owner = r.owner;
    else
        replace(k, g, &r);
    return 0;
}

/* A migrated guest waits as long as `restarts` says no. One that Violin made can be started by an
 * order instead, and counts as stopped until then. */
static void start_if_missed(struct keeper *k, struct kept_guest *g)
{
    bool has_missed = !vi_id_equal(&g->is.boot, &k->boot) || g->is.saved.by == SAVER_SHUTDOWN;
    bool is_held = guest_is_saved(&g->is) && guest_awaits_turn(&g->is);
    if (g->is.want != WANT_RUN || !has_missed || is_held)
        return;

    if (g->is.ending != ENDING_OWN)
        g->starting = g->is.origin == ORIGIN_MIGRATED || g->is.begun || starts_at_boot(k, g);
    else if (g->is.origin == ORIGIN_MIGRATED)
        g->is.want = WANT_STOP;
}

void keeper_booted(struct keeper *k, const struct vi_id *boot)
{
    struct kept_guest *g;
    unsigned pos = 0;
    k->boot = *boot;
    k->booted = true;
    k->due = 0;
    while ((g = keeper_next(k, &pos))) {
        start_if_missed(k, g);
        keeper_queue_start(g);
    }
}

/* ---- changes ---- */

int keeper_write_owner(struct keeper *k, struct kept_guest *g)
{
    int err = save_row(k, g, ROW_OWNER);

    g->owner_unsaved = err != 0;
    if (err)
        k->due = 0;
    return err;
}

int keeper_set_owner(struct keeper *k, vi_time wall, const struct vi_id *guest,
                     const struct vi_id *owner, uint64_t epoch)
{
    struct kept_guest *g = record_of(k, guest);
    if (!g)
        return VI_EFULL;

    g->is.owner = (struct guest_owner){.known = true, .host = *owner, .epoch = epoch, .at = wall};
    return keeper_write_owner(k, g);
}

int keeper_made(struct keeper *k, const struct guest_record *made)
{
    struct kept_guest *g = record_of(k, &made->uuid);
    int err;
    if (!g)
        return VI_EFULL;

    replace(k, g, made);
    g->is.want = WANT_RUN;
    g->is.begun = g->starting = true;
    err = keeper_write(k, g);
    if (err)
        clear(k, g);
    else
        keeper_fault(k, "envmake.guest.kept");
    return err;
}

/* NULL: there is no room. */
static struct kept_guest *take_in(struct keeper *k, vi_time wall, const struct guest_record *come)
{
    bool too_many = come->origin == ORIGIN_MADE && keeper_count_made(k, NULL) >= KEEPER_MADE;
    struct kept_guest *g = too_many ? NULL : record_of(k, &come->uuid);
    if (!g)
        return NULL;

    replace(k, g, come);
    g->is.want = WANT_RUN;
    g->is.moved_at = wall;
    return g;
}

int keeper_arrived_off(struct keeper *k, vi_time wall, const struct guest_record *come, bool start)
{
    struct kept_guest *g = take_in(k, wall, come);
    if (!g)
        return VI_EFULL;

    if (guest_is_saved(&g->is) && start)
        g->is.saved.by = SAVER_NONE;
    else if (guest_is_saved(&g->is) && !guest_awaits_turn(&g->is))
        g->is.saved.by = SAVER_COMMAND;

    g->is.want = start || guest_awaits_turn(&g->is) ? WANT_RUN : WANT_STOP;
    g->starting = g->attended = g->was_off = start;
    g->ordered = start && come->origin == ORIGIN_MIGRATED;
    g->watch.moves_off = true;
    return keeper_write(k, g);
}

int keeper_store(struct keeper *k, struct kept_guest *g)
{
    int err = g->is.owner.known ? save_row(k, g, ROW_OWNER) : 0;
    return err ? err : keeper_write(k, g);
}

int keeper_arrived(struct keeper *k, vi_time wall, const struct guest_record *come, bool runs)
{
    struct kept_guest *g = take_in(k, wall, come);
    if (!g)
        return VI_EFULL;

    if (runs)
        g->is.boot = k->boot;
    start_if_missed(k, g);
    return keeper_write(k, g);
}

int keeper_given(struct keeper *k, vi_time wall, const struct vi_id *guest, const char *name)
{
    struct guest_record gone = {.uuid = *guest, .origin = ORIGIN_MIGRATED, .moved_at = wall};
    struct kept_guest *g = record_of(k, guest);
    if (!g)
        return VI_EFULL;

    struct kept_guest before = *g;
    bool was_made = g->is.origin == ORIGIN_MADE;
    if (was_made && guest_has_disks(&g->is.disks))
        k->hooks.left(k->hooks.arg, &g->is);

    snprintf(gone.name, sizeof gone.name, "%s", name ? name : g->is.name);
    gone.left = guest_has_left(&g->is) ? g->is.left
                                       : (struct guest_left){g->is.env, was_made, g->is.number};
    replace(k, g, &gone);
    memcpy(g->watch.last_name, guest_has_left(&before.is) ? before.watch.last_name : before.is.name,
           sizeof g->watch.last_name);
    if (!was_made)
        return keeper_write(k, g);

    int err = write_or_undo(k, g, &before); /* else a later tick finds that it isn't owned */
    if (!err)
        keeper_fault(k, "envmake.guest.forgotten");
    return err;
}

int keeper_forget(struct keeper *k, struct kept_guest *g)
{
    int err = forget_row(k, g, ROW_GUEST);
    if (err)
        return err;

    if (g->is.origin == ORIGIN_MADE)
        keeper_fault(k, "envmake.guest.forgotten");
    clear(k, g);
    return 0;
}

static bool is_described_alike(const struct guest_record *a, const struct guest_record *b)
{
    return a->len == b->len && !memcmp(a->description, b->description, a->len);
}

int keeper_change(struct keeper *k, struct kept_guest *g, const struct guest_change *c)
{
    struct kept_guest before = *g;
    int err = guest_apply(&g->is, c);
    if (err)
        return err;

    bool is_of_intent = g->is.intent.kind != before.is.intent.kind;
    if (!is_of_intent && is_described_alike(&g->is, &before.is) && !g->unsaved)
        return 0;

    note_description(g);
    if (is_of_intent) {
        g->asks_domain = c->kind == GUEST_INTEND;
        g->watch.followed = 0;
    }
    return is_of_intent && !g->asks_domain ? keeper_write(k, g) : write_or_undo(k, g, &before);
}

int keeper_remember(struct keeper *k, vi_time wall, const struct hv_description *outline)
{
    struct kept_guest *g = record_of(k, &outline->uuid);
    if (!g)
        return VI_EFULL;

    VI_ASSERT(g->is.origin == ORIGIN_UNKNOWN || g->is.origin == ORIGIN_XL);
    g->is.origin = ORIGIN_XL;
    g->is.moved_at = wall;

    int err = keeper_change(k, g, &(struct guest_change){GUEST_DESCRIBE, .description = outline});
    if (!g->is.len)
        clear(k, g);
    return err;
}

int keeper_release(struct keeper *k, vi_time wall, struct kept_guest *g)
{
    struct guest_record released = {.uuid = g->is.uuid, .origin = ORIGIN_XL, .moved_at = wall};
    struct kept_guest before = *g;
    struct hv_description d;

    VI_ASSERT(guest_is_kept(&g->is) && !g->busy);
    if (!guest_described(&g->is, &d))
        return VI_EINVAL;
    if (!guest_add_fact(d.options, FACT_RELEASED) || guest_describe(&released, &d))
        return VI_EFULL;

    replace(k, g, &released);
    return write_or_undo(k, g, &before);
}

int keeper_set_renews(struct keeper *k, struct kept_guest *g, bool renews)
{
    if (g->is.renews == renews)
        return 0;

    g->is.renews = renews;
    return keeper_write(k, g);
}

bool guest_may_be_recovered(const struct kept_guest *g, vi_time now)
{
    return !vi_id_is_zero(&g->is.recovered_on) || now < g->asks_receivers_until;
}

int keeper_set_recovered(struct keeper *k, struct kept_guest *g, const struct vi_id *on)
{
    g->asks_receivers_until = 0;
    if (vi_id_equal(&g->is.recovered_on, on))
        return 0;

    g->is.recovered_on = *on;
    return keeper_write(k, g);
}

int keeper_seen_running(struct keeper *k, struct kept_guest *g)
{
    struct kept_guest before = *g;
    bool was_off = g->is.origin == ORIGIN_MIGRATED && g->is.want == WANT_STOP;
    if (!was_off && !g->starting && vi_id_equal(&g->is.boot, &k->boot))
        return 0;

    if (was_off)
        g->is.want = WANT_RUN;
    g->is.boot = k->boot;
    g->is.ending = ENDING_UNKNOWN;
    g->is.begun = g->starting = g->ordered = g->attended = false;
    keeper_say(g, REASON_NONE, "");
    return write_or_undo(k, g, &before);
}

int keeper_set_ending(struct keeper *k, struct kept_guest *g, enum guest_ending ending)
{
    if (g->is.ending == ending)
        return 0;

    g->is.ending = ending;
    return keeper_write(k, g);
}

int keeper_off(struct keeper *k, struct kept_guest *g)
{
    g->is.want = WANT_STOP;
    g->is.begun = g->starting = g->ordered = false;
    return keeper_write(k, g);
}

int keeper_order_start(struct keeper *k, struct kept_guest *g)
{
    struct kept_guest before = *g;
    struct hv_description unused;
    if (!guest_described(&g->is, &unused))
        return VI_EINVAL;

    g->is.want = WANT_RUN;
    g->is.saved = keeper_saved_after(&g->is.saved, WANT_RUN);
    g->is.ending = ENDING_UNKNOWN;
    g->is.boot = (struct vi_id){0}; /* so the next process goes on with it */
    keeper_new_start(g);
    if (!g->ordered)
        g->was_off = !g->starting;
    g->starting = g->ordered = g->attended = true;
    g->turn.queued = false;
    keeper_say(g, REASON_NONE, "");
    g->again = k->due = 0;
    return write_or_undo(k, g, &before);
}

void keeper_vouch(struct kept_guest *g)
{
    g->vouched = g->starting;
}

void keeper_fail_over(struct keeper *k, struct kept_guest *g)
{
    g->failover = FAILOVER_BUILDS;
    g->is.saved = (struct guest_saved){0}; /* it has run elsewhere since */
    g->is.ending = ENDING_UNKNOWN;
    g->starting = g->is.want == WANT_RUN;
    g->cleared = true;
    g->attended = false;
    keeper_queue_start(g); /* its protection has awaited its turn, but others wait for it */
    g->again = k->due = 0;
}

int keeper_start_later(struct keeper *k, struct kept_guest *g)
{
    g->is.boot = (struct vi_id){0};
    g->is.ending = ENDING_UNKNOWN;
    return keeper_write(k, g);
}

static void disown_lacked_disks(struct guest_record *g)
{
    struct hv_description d;
    struct vi_id id;

    for (unsigned place = 0; place < GUEST_DISKS && guest_described(g, &d); place++) {
        guest_disk_id(&g->uuid, place, &id);
        if (guest_lacks_disk(&d, &id))
            g->disks.sectors[place] = 0;
    }
}

void keeper_want(struct keeper *k, struct kept_guest *g, enum guest_want want)
{
    struct kept_guest before = *g;
    const struct guest_saved saved = keeper_saved_after(&g->is.saved, want);
    bool same = (want == g->is.want || (want == WANT_STOP && g->is.want == WANT_KILL)) &&
                saved.phase == g->is.saved.phase && saved.by == g->is.saved.by;
    struct guest_view v;
    keeper_view(k, &g->is.uuid, &v);
    bool must_start = want == WANT_RUN && v.known && !v.running;
    if (g->is.want == WANT_REMOVE || (same && !must_start) ||
        (want == WANT_RUN && guest_awaits_turn(&g->is)))
        return;

    /* The next process would take a guest that has run in this boot for one that has ended. */
    if (must_start && !v.here && vi_id_equal(&g->is.boot, &k->boot)) {
        g->is.boot = (struct vi_id){0};
        g->is.begun = true;
    }

    if (want == WANT_REMOVE)
        disown_lacked_disks(&g->is);
    g->is.want = want;
    g->is.saved = saved;
    g->is.ending = ENDING_UNKNOWN;
    keeper_new_start(g);
    if (!before.attended || !before.starting)
        g->was_off = !before.starting;
    g->starting = want == WANT_RUN && (must_start || g->starting);
    g->attended = g->starting;
    g->turn.queued = false;
    keeper_say(g, REASON_NONE, "");
    g->again = k->due = 0;

    /* A job repeats its order until the guest runs. */
    bool is_stored = same && !g->unsaved && vi_id_equal(&g->is.boot, &before.is.boot) &&
                     g->is.begun == before.is.begun && g->is.ending == before.is.ending;
    if (!is_stored && write_or_undo(k, g, &before))
        keeper_say(g, REASON_FAILED, "its record can't be written to the host's disk");
    else
        keeper_fault(k, "envmake.guest.set");
}
