/* The host shuts down: Violin's guests migrate to other hosts of the domain, and those that can't
 * are saved, or else power off in time. They start again when the host is back.
 *
 * The policy core migrates them in a rush (policy/host/rush.h). This isn't kept over a restart: the
 * next start of the peer takes guests again. Guests that aren't Violin's stay as they are. */
#include "peer/daemon/power/internal.h"

#include <stdlib.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/host/pins.h"
#include "peer/daemon/host/saved.h"

#define EVERY    (1 * VI_SEC)
#define WITHIN_S 300
/* The load of other hosts that we know is some seconds old, and a host takes only a few guests at a
 * time. A migration that is called off frees memory there, too. */
#define HOPE (15 * VI_SEC)

/* ---- what is known of a guest ---- */

static bool is_off(const struct hv_guest *g)
{
    return g->state == HV_SHUTDOWN;
}

static bool is_leaving(const struct daemon *d, const struct hv_guest *g)
{
    return !is_off(g) && !g->incoming && guests_is_ours(d, &g->uuid);
}

static bool any_migrates(const struct daemon *d)
{
    struct handover_view v;
    unsigned pos = 0;

    while (handover_next(d->handovers, &pos, &v))
        if (!v.over && !v.undecided)
            return true;
    return false;
}

/* Was it the policy's latest decision that no host takes the guest? */
static bool is_refused(const struct daemon *d, const struct vi_id *guest)
{
    const struct policy_decision *dec;
    unsigned pos = 0;

    while (policy_decision_next(d->policy, guest, &pos, &dec))
        if (dec->kind == POLICY_REFUSE || dec->kind == POLICY_MOVE || dec->kind == POLICY_FAILED)
            return dec->kind == POLICY_REFUSE;
    return false;
}

static bool is_hopeless(struct daemon *d, vi_time now, const struct hv_guest *g)
{
    return hv_guest_stays(g) || host_pinned(d, &g->uuid, g->name) || gossip_alive(d->gossip) < 2 ||
           !envs_of_guest(d, g) ||
           (now - d->power->migrated > HOPE && !any_migrates(d) && is_refused(d, &g->uuid));
}

static const char *why_not_migrated(struct daemon *d, const struct hv_guest *g)
{
    const char *why = policy_rush_why(d->policy, &g->uuid);
    const struct host_pin *pin = host_pinned(d, &g->uuid, g->name);

    return gossip_alive(d->gossip) < 2 ? "no other host is there"
           : why                       ? why
           : d->power->cut             ? "the time for migrations is over"
           : hv_guest_stays(g)         ? g->why_not
           : pin                       ? pin->why
                                       : "it can't migrate";
}

/* A head has an interface outside of its environment. */
static bool is_head_of_others(struct daemon *d, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    bool head = false;

    for (unsigned i = 1; e && i < g->n_vifs; i++)
        head |= envs_by_bridge(d, g->vifs[i].bridge) != e;
    for (const struct hv_guest *other = host_first(d); head && other; other = host_next(d, other))
        if (other != g && is_leaving(d, other) && envs_of_guest(d, other) == e &&
            other->n_vifs == 1)
            return true;
    return false;
}

static struct power_asked *asked(const struct daemon *d, const struct vi_id *guest)
{
    for (unsigned i = 0; i < d->power->n_asked; i++)
        if (vi_id_equal(&d->power->asked[i].uuid, guest))
            return &d->power->asked[i];
    return NULL;
}

/* Files are mostly smaller than their guests' memory. So only the agent can tell that the space
 * lacks, and the guest powers off after that attempt. */
static vi_time save_takes(struct daemon *d, const struct hv_guest *g)
{
    const struct hv_saving *host = host_saving(d);
    uint64_t kb = g->current_kb;
    const struct kept_guest *other;
    char why[JOB_WHY];

    if (asked(d, &g->uuid) || !host->free_bytes || host_check_save(d, &g->uuid, why, sizeof why))
        return 0;

    for (unsigned pos = 0; (other = keeper_next(d->keeper, &pos));)
        kb += guest_is_being_saved(&other->is) ? other->is.saved.kb : 0;
    return VI_MSEC + (vi_time)((double)kb / (double)host->save_kb_s * VI_SEC);
}

static struct leaving_guest look(struct daemon *d, vi_time now, const struct hv_guest *g)
{
    const struct power_asked *a = asked(d, &g->uuid);
    struct guest_status s = guest_status(d->keeper, &g->uuid);

    return (struct leaving_guest){.migrating = s.view.migrating,
                                  .hopeless = s.state == STATUS_STOPPING || is_hopeless(d, now, g),
                                  .running = s.view.running,
                                  .saving = s.kept && guest_is_being_saved(&s.kept->is),
                                  .save_takes = save_takes(d, g),
                                  .head = is_head_of_others(d, g),
                                  .again = a && a->domid != g->domid,
                                  .asked = a ? a->at : 0};
}

/* ---- what is done ---- */

static void on_done(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err && err != VI_EAGAIN)
        vi_log(VI_LOG_WARN, "power", "a guest can't be shut down: %s",
               detail[0] ? detail : vi_strerror(err));
}

/* Has the guest started at the next boot. A migrated guest starts when the peer does, even if the
 * host doesn't shut down after all. */
static void start_later(struct daemon *d, const struct vi_id *guest)
{
    struct kept_guest *g = keeper_kept(d->keeper, guest, ORIGIN_MIGRATED);
    if (g)
        (void)keeper_start_later(d->keeper, g);
    else if ((g = keeper_kept(d->keeper, guest, ORIGIN_MADE)))
        (void)keeper_set_ending(d->keeper, g, ENDING_WITH_HOST);
}

/* NULL: there is no room. */
static struct power_asked *note_asked(struct daemon *d, const struct hv_guest *g)
{
    struct power_asked *a = asked(d, &g->uuid);

    if (!a && d->power->n_asked < HV_GUESTS_MAX) {
        a = &d->power->asked[d->power->n_asked++];
        *a = (struct power_asked){g->uuid, .domid = g->domid};
    }
    return a;
}

/* This is tried once. */
static void save(struct daemon *d, const struct hv_guest *g)
{
    char why[JOB_WHY];

    if (note_asked(d, g) && !host_save(d, &g->uuid, SAVER_SHUTDOWN, why, sizeof why))
        daemon_record(d, EVENT_OF_DRAIN, g->name, "%s is being saved: this host shuts down; %s",
                      g->name, why_not_migrated(d, g));
}

static void power_off(struct daemon *d, vi_time now, const struct hv_guest *g)
{
    struct hypervisor *h = host_hypervisor(d);
    struct power_asked *a = note_asked(d, g);
    if (!a)
        return;

    if (!a->at) {
        start_later(d, &g->uuid);
        daemon_record(d, EVENT_OF_DRAIN, g->name,
                      "%s is asked to power off: this host shuts down; %s", g->name,
                      why_not_migrated(d, g));
    }

    *a = (struct power_asked){g->uuid, g->domid, now};
    (void)h->ops->shutdown(h, g->domid, &g->uuid, on_done, d);
}

static bool is_copying(const struct handover_view *v)
{
    return !v->over &&
           (v->state == HANDOVER_SOURCE_OFFERED || v->state == HANDOVER_SOURCE_ACCEPTED ||
            v->state == HANDOVER_SOURCE_STREAMING || v->state == HANDOVER_SOURCE_MIRRORING);
}

/* The time for migrations is over: those that are still copying are given up. The guests go on
 * here, and can power off. */
static void give_up_migrations(struct daemon *d)
{
    struct handover_view v;
    unsigned pos = 0;
    while (handover_next(d->handovers, &pos, &v))
        if (is_copying(&v))
            handover_drop_peer(d, &v.peer);
}

void power_turn(struct daemon *d, vi_time now)
{
    struct hypervisor *h = host_hypervisor(d);

    if (!d->power->leaving || now < d->power->next || now >= d->power->time.until ||
        !host_hypervisor_there(d) || !host_recovered(d) || !host_guests(d)->known)
        return;

    d->power->next = now + EVERY;
    if (any_migrates(d))
        d->power->migrated = now;
    if (now >= leaving_half(&d->power->time)) {
        d->power->cut = true;
        give_up_migrations(d); /* also those that have only now begun to copy */
    } else {
        policy_hurry(d->policy, now);
    }

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        struct leaving_guest l;

        if (!is_leaving(d, g))
            continue;

        d->power->ran = now;
        l = look(d, now, g);
        switch (leaving_next(&d->power->time, now, &l)) {
        case LEAVING_WAIT: break;
        case LEAVING_SAVE: save(d, g); break;
        case LEAVING_POWER_OFF: power_off(d, now, g); break;
        case LEAVING_DESTROY: (void)h->ops->destroy(h, g->domid, &g->uuid, on_done, d); break;
        }
    }
}

void power_pin(struct daemon *d, struct hv_guest *guests, unsigned n)
{
    for (unsigned i = 0; d->power->leaving && i < n; i++) {
        bool ours = guests_is_ours(d, &guests[i].uuid);
        if (hv_guest_stays(&guests[i]) || (ours && !d->power->cut))
            continue;
        obstacles_add(&guests[i].obstacles, NULL, "this host shuts down%s",
                      ours ? ", and there is no time left to migrate it"
                           : ", and the guest isn't Violin's");
        hv_guest_judge(&guests[i]);
    }
}

/* ---- ordered ---- */

static void begin(struct daemon *d, vi_time now, uint64_t within_s)
{
    d->power->leaving = true;
    guests_host_shuts_down(d);
    host_pins_shut_down(d);
    d->power->time = (struct leaving_time){now, now + (vi_time)within_s * VI_SEC};
    d->power->next = 0;
    d->power->migrated = now;
    host_set_draining(d, true);
    policy_rush(d->policy, now, leaving_half(&d->power->time));
    host_look_again(d);
    daemon_record(d, EVENT_OF_DRAIN, d->me.name,
                  "this host shuts down: its guests migrate or power off within "
                  "%llu s",
                  (unsigned long long)within_s);
}

static const char *why_here(struct daemon *d, vi_time now, const struct hv_guest *g)
{
    struct leaving_guest l = look(d, now, g);

    return l.migrating             ? "it is migrating"
           : l.saving              ? "it is being saved"
           : l.asked               ? "it was asked to power off"
           : g->state == HV_PAUSED ? "it is paused, so it can't power off"
           : l.hopeless && l.head  ? "it powers off after the other guests of its environment"
           : l.hopeless            ? "no other host takes it, so it powers off"
                                   : "it waits for its turn to migrate";
}

static bool any_is_being_removed(const struct daemon *d, vi_time now)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (is_off(g) && asked(d, &g->uuid))
            return leaving_awaits_removal(&d->power->time, now, d->power->ran);
    return false;
}

/* A save stamps the guest's disks after its domain has gone. */
static bool any_is_being_saved(const struct daemon *d)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (guest_is_being_saved(&g->is))
            return true;
    return false;
}

/* Only with a new list of guests is it known that all have gone. */
static bool is_clear(const struct daemon *d, unsigned here)
{
    return !here && host_hypervisor_there(d) && host_recovered(d) && host_guests(d)->known &&
           host_guests(d)->asked > d->power->time.since && !any_migrates(d) &&
           !any_is_being_saved(d);
}

void power_do_leave(struct daemon *d, struct rpc_call *call)
{
    vi_time now = daemon_now();
    unsigned here = 0;
    bool needed;

    if (!d->power->leaving)
        begin(d, now, rpc_number_or(call, "within_s", WITHIN_S));
    needed = !d->power->may_leave(d) && now < d->power->time.until;
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        here += is_leaving(d, &host_guests(d)->guest[i]);

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "host", d->me.name);
    put_bool(w, "clear", is_clear(d, here) && !any_is_being_removed(d, now) && !needed);
    put_bool(w, "over", now >= d->power->time.until);
    put_array_of(w, "guests", here);

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        if (!is_leaving(d, g))
            continue;
        vi_open_map(w);
        put_text(w, "name", g->name);
        put_text(w, "why_here", why_here(d, now, g));
        vi_close(w);
    }
    rpc_end(call);
}

struct power *power_new(bool (*may_leave)(struct daemon *d))
{
    struct power *p = calloc(1, sizeof *p);
    if (p)
        p->may_leave = may_leave;
    return p;
}
