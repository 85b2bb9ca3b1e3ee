/* Answers the keeper's questions, and carries out what it decides. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/common/keeper/standalone.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/host/saved.h"
#include "peer/daemon/shared/shared.h"
#include "policy/survive/survive.h"

#define LOOK_EVERY (1 * VI_SEC)

static const enum store_kind kind_of[GUEST_ROWS] = {
    [ROW_OWNER] = STORE_OWNER, [ROW_GUEST] = STORE_GUEST};

/* ---- the keeper's questions ---- */

static int save(void *arg, enum guest_row row, const struct vi_id *key, const uint8_t *data,
                size_t len)
{
    struct daemon *d = arg;
    int err = store_put(d->store, kind_of[row], key, data, len);
    if (err || row == ROW_GUEST)
        daemon_warn(d, WARN_STORE, err ? "%s" : NULL, store_error(d->store));
    if (row == ROW_GUEST)
        envs_publish_soon(d); /* it may be the first guest of its environment here */
    return err;
}

static int forget(void *arg, enum guest_row row, const struct vi_id *key)
{
    return daemon_store_delete(arg, kind_of[row], key);
}

static void facts(void *arg, const struct guest_record *g, struct run_facts *out)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, &g->env);
    out->leased = survive_may_start(d->survive, daemon_now(), &g->uuid);
    out->vouched = host_guest_protected(d, &g->uuid) != NULL;
    out->network = e && e->open;
    out->host_shuts_down = d->guests->host_shuts_down;
    out->host_is_copy = net_is_copy(d);

    const struct hv_description *restored;
    for (unsigned pos = 0; (restored = host_next_restored(d, &pos));)
        out->restoring |= vi_id_equal(&restored->uuid, &g->uuid);
}

static enum run_writers writers(void *arg, const struct guest_record *g, char *why, size_t cap)
{
    struct hv_description desc;
    if (!guest_described(g, &desc))
        return WRITERS_NONE;

    for (const struct hv_disk *k = desc.disks; k < desc.disks + desc.n_disks; k++) {
        const struct kept_guest *saved =
            k->kind == HV_DISK_MOVABLE ? host_saved_user(arg, &k->id, &g->uuid) : NULL;
        if (saved) {
            snprintf(why, cap, "%s is saved with its disk %s", saved->is.name, k->vdev);
            return WRITERS_OTHER;
        }
    }

    const struct daemon *d = arg;
    bool has_yes = keeper_find(d->keeper, &g->uuid)->vouched;
    enum run_writers copies = has_yes ? WRITERS_NONE : host_primaries_poll(arg, &desc, why, cap);
    return copies != WRITERS_NONE ? copies : shared_start_poll(arg, &desc, why, cap);
}

static bool restarts(void *arg)
{
    const struct daemon *d = arg;
    return !strcmp(d->cfg.start_guests, "yes");
}

static unsigned priority(void *arg, const struct vi_id *env)
{
    const struct env *e = envs_by_id(arg, env);
    return e ? e->priority : ENV_PRIORITY;
}

/* The keeper then deletes the guests that are off, which a home may not do to recovered ones. */
static bool env_gone(void *arg, const struct vi_id *env)
{
    return provision_env_gone(arg, env) && !apart_withholds_any(arg, env);
}

static void left(void *arg, const struct guest_record *g)
{
    provision_disk_left(arg, &g->env, &g->uuid, &g->disks);
}

/* ---- the daemon's life ---- */

int guests_open(struct daemon *d, char *why, size_t cap)
{
    const struct keeper_hooks hooks = {.arg = d,
                                       .save = save,
                                       .forget = forget,
                                       .view = host_view,
                                       .facts = facts,
                                       .elsewhere = guests_ask_elsewhere,
                                       .writers = writers,
                                       .restarts = restarts,
                                       .priority = priority,
                                       .env_gone = env_gone,
                                       .left = left,
                                       .fault = daemon_fault};
    d->guests = calloc(1, sizeof *d->guests);
    d->keeper = keeper_new(&d->me.id, &hooks);
    if (!d->guests || !d->keeper)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    return 0;
}

void guests_free(struct daemon *d)
{
    if (d->guests)
        guests_file_free(d);
    keeper_free(d->keeper);
    free(d->guests);
}

static void load_rows(struct daemon *d, enum guest_row row)
{
    struct store_rows r = store_rows(d->store, kind_of[row]);
    while (store_next(&r)) {
        int err = keeper_load(d->keeper, row, &r.key, r.value, r.len);
        if (err)
            daemon_warn(d, WARN_GUEST,
                        "record %s of a guest that this host keeps can't be used: %s; the guest "
                        "isn't started",
                        ID_TEXT_OF(&r.key), vi_strerror(err));
    }
    daemon_store_check(d, r.err);
}

void guests_load(struct daemon *d)
{
    /* If there were too many, whole records have their places first. */
    load_rows(d, ROW_GUEST);
    load_rows(d, ROW_OWNER);
}

/* recovery/hold.c asks them. Receivers in this domain are asked like all members, by whose.c. */
void guests_await_receivers(struct daemon *d, struct kept_guest *g, vi_time since)
{
    const struct env *e = envs_by_id(d, &g->is.env);

    if (!e || (abroad_is_ours(d, e) && envs_is_read_abroad(e)))
        g->asks_receivers_until = since + RECEIVERS_WAIT;
}

void guests_boot(struct daemon *d)
{
    struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        guests_await_receivers(d, g, d->started);
    guests_whose_load(d);
    keeper_booted(d->keeper, &host_machine(d)->boot_id);
}

bool guests_is_ours(const struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    if (!g || guest_is_released(&g->is))
        return false;
    return g->is.want != WANT_NOTHING || (g->is.owner.known && host_owns(d, guest));
}

const struct hv_description *guests_next_description(const struct daemon *d, unsigned *pos)
{
    const struct hv_description *made;
    const struct kept_guest *g;
    unsigned of_made;

    while (*pos < KEEPER_GUESTS && (g = keeper_next(d->keeper, pos)))
        if ((g->is.origin == ORIGIN_MIGRATED || guest_is_released(&g->is)) &&
            guest_described(&g->is, &d->guests->described))
            return &d->guests->described;

    of_made = *pos < KEEPER_GUESTS ? 0 : *pos - KEEPER_GUESTS;
    made = provision_next_description(d, &of_made);
    *pos = KEEPER_GUESTS + of_made;
    return made;
}

void guests_host_shuts_down(struct daemon *d)
{
    d->guests->host_shuts_down = true;
}

/* ---- the turn ---- */

/* Of migrated guests. Of namesakes only the latest one is named. */
static void warn(struct daemon *d)
{
    const struct kept_guest *g, *failed = NULL, *last = NULL;
    vi_time wall = vi_clock_wall();
    unsigned pos = 0;
    while ((g = keeper_next(d->keeper, &pos))) {
        if (guest_has_namesake(&g->is, wall) && (!last || g->is.moved_at > last->is.moved_at))
            last = g;
        if (!failed && g->is.origin == ORIGIN_MIGRATED && g->is.want == WANT_RUN && !g->ordered &&
            !g->crashes.down && !g->failover && g->why[0])
            failed = g;
    }

    if (last)
        daemon_warn(d, WARN_NAMESAKE,
                    "%s wasn't started again after the reboot of this host, because %s has a guest "
                    "of this name: if that is another one, start this one with `xl create`",
                    last->is.name, last->is.namesake_on);
    else
        daemon_warn(d, WARN_NAMESAKE, NULL);

    if (failed)
        daemon_warn(d, WARN_START,
                    "%s ran here before this host was rebooted, and can't be started: %s",
                    failed->is.name, failed->why);
    else
        daemon_warn(d, WARN_START, NULL);
}

static void perform(struct daemon *d, struct keeper_effect fx)
{
    if (fx.kind == KEEPER_FX_OPERATE && (fx.op == KEEPER_OP_SHUTDOWN || fx.op == KEEPER_OP_DESTROY))
        guests_tell_dropped(d, &fx.guest);
    if (fx.kind == KEEPER_FX_OPERATE)
        provision_operate_kept(d, &fx);
    else
        daemon_record(d, EVENT_OF_GUEST, fx.name, "%s", fx.text);
}

/* Guests that start together share one sync, which comes before any effect. */
static void tick_keeper(struct daemon *d, vi_time now)
{
    store_defer_sync(d->store);
    keeper_tick(d->keeper, now, vi_clock_wall());
    (void)daemon_store_check(d, store_sync(d->store));
}

void guests_turn(struct daemon *d, vi_time now)
{
    const struct keeper_effect *fx;
    if (!host_recovered(d))
        return;

    guests_follow(d, now);
    if (keeper_deadline(d->keeper) <= now) {
        tick_keeper(d, now);
        provision_guests_changed(d);
    }
    while ((fx = keeper_effect(d->keeper)))
        perform(d, *fx);
    guests_whose_turn(d, now);
    guests_file_turn(d, now);
    if (d->guests->untold && !host_polls_wait(d)) {
        d->guests->untold = false;
        guests_tell(d);
    }

    if (now < d->guests->next_look || !host_hypervisor_there(d) || !host_guests(d)->known)
        return;
    d->guests->next_look = now + LOOK_EVERY;
    if (host_polls_wait(d))
        return;
    guests_look(d, now);
    warn(d);
    guests_warn_of_crashes(d, now);
    guests_warn_of_fallbacks(d);
    guests_tell(d);
}

vi_time guests_deadline(const struct daemon *d)
{
    vi_time keeper = keeper_deadline(d->keeper), files = guests_file_deadline(d);
    vi_time first = keeper < files ? keeper : files, round = d->guests->next_round;

    return !host_recovered(d) ? VI_NEVER : round && round < first ? round : first;
}
