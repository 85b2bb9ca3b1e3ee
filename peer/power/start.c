/* Starts the moved guests again that ran on this host before it was rebooted: their own copies of
 * the disks are here, and nobody else knows them. Guests that Violin made are started by
 * peer/provision/.
 *
 * A guest that somebody else has made or restored meanwhile, on this host or another, is left
 * alone. */
#include "peer/power/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

#define RETRY (10 * VI_SEC)

struct starting {
    struct daemon *d;
    struct vi_id guest;
};

static void ended(struct starting *s, int err, const char *why)
{
    struct power_guest *g = power_find(s->d, &s->guest);
    if (g) {
        g->busy = false;
        g->again = daemon_now() + RETRY;
        snprintf(g->why, sizeof g->why, "%s", !err ? "" : why[0] ? why : vi_strerror(err));
    }
    if (g && !err) {
        g->m.boot = host_machine(s->d)->boot_id;
        g->m.starting = false;
        power_keep(s->d, g);
        daemon_history(s->d, daemon_event(s->d, EVENT_OF_GUEST, g->m.name,
                                          "%s is started again after the reboot of this host",
                                          g->m.name));
    }
    host_look_again(s->d);
    free(s);
}

static void on_runs(void *arg, int err, const char *detail)
{
    ended(arg, err, detail);
}

static void run(struct starting *s, uint32_t domid)
{
    struct hypervisor *h = host_hypervisor(s->d);
    int err = h->ops->unpause(h, domid, &s->guest, on_runs, s);
    if (err)
        ended(s, err, "this host's hypervisor can't be reached");
}

static void on_made(void *arg, int err, const char *detail, uint32_t domid, uint64_t kb)
{
    struct starting *s = arg;
    struct power_guest *g = power_find(s->d, &s->guest);
    (void)kb;
    if (err && err != VI_ECANCELED && g) { /* what is paused here later is somebody else's */
        g->m.starting = false;
        power_keep(s->d, g);
    }
    if (err)
        ended(arg, err, detail);
    else
        run(arg, domid);
}

static void make(struct daemon *d, struct power_guest *g, const struct hv_description *desc)
{
    struct hypervisor *h = host_hypervisor(d);
    struct starting *s = malloc(sizeof *s);
    if (!s)
        return;
    *s = (struct starting){d, g->m.uuid};
    g->busy = g->m.starting = true;
    power_keep(d, g);
    if (h->ops->create(h, desc, on_made, s))
        ended(s, VI_EIO, "this host's hypervisor can't be reached");
}

/* Did the guest run here before the latest boot of this host, and is it missing since? */
static bool is_missing(const struct daemon *d, const struct power_guest *g)
{
    return g->m.used && g->m.here && !g->busy && host_owns(d, &g->m.uuid) &&
           !vi_id_equal(&g->m.boot, &host_machine(d)->boot_id) && !host_guest(d, &g->m.uuid);
}

const char *power_starts(const struct daemon *d, const struct vi_id *guest)
{
    const struct power_guest *g = power_find(d, guest);
    bool starts = g && !strcmp(d->cfg.start_guests, "yes") && !host_guest(d, guest) &&
                  (g->m.starting || is_missing(d, g));
    return starts ? g->m.name : NULL;
}

/* What it is started from. */
static bool is_described(const struct power_guest *g, struct hv_description *desc)
{
    return !hv_description_decode(desc, g->m.description, g->m.len) && desc->n_vifs;
}

/* Can this host start it now? */
static bool is_due(struct daemon *d, vi_time now, const struct power_guest *g,
                   struct hv_description *desc)
{
    const struct env *e;
    if (now < g->again || !is_missing(d, g) || !is_described(g, desc))
        return false;
    e = envs_by_id(d, &desc->vifs[0].environment);
    return e && e->open && !host_is_moving(d, &g->m.uuid);
}

/* Starts the guest, unless somebody has done so on another host while this one was off. */
static void start(struct daemon *d, struct power_guest *g, const struct hv_description *desc)
{
    struct vi_id named = whose_named(&desc->vifs[0].environment, desc->name), host;
    bool same;
    int err = provision_who_has(d, &g->m.uuid, &named, &host, &same);
    if (!err)
        make(d, g, desc);
    if (err != VI_EEXIST)
        return;
    if (same) {
        daemon_history(d, daemon_event(d, EVENT_OF_GUEST, g->m.name,
                                       "%s isn't started again here, because it is on %s",
                                       g->m.name, net_member_name(d, &host)));
        power_guest_given(d, &g->m.uuid);
        return;
    }
    daemon_history(d,
                   daemon_event(d, EVENT_OF_GUEST, g->m.name,
                                "%s isn't started again here, because a guest of this name is on "
                                "%s. If that is another one, start this one with `xl create`",
                                g->m.name, net_member_name(d, &host)));
    power_guest_has_namesake(d, g, net_member_name(d, &host));
}

/* This process was restarted after it had the guest made, and before it let it run. */
static void go_on(struct daemon *d, struct power_guest *g, uint32_t domid)
{
    struct starting *s = malloc(sizeof *s);
    if (!s)
        return;
    *s = (struct starting){d, g->m.uuid};
    g->busy = true;
    run(s, domid);
}

/* Only the latest one is named. */
static void warn_of_namesakes(struct daemon *d)
{
    const struct power_guest *last = NULL;
    vi_time wall = vi_clock_wall();
    for (unsigned i = 0; i < d->power->places; i++) {
        const struct power_guest *g = &d->power->guest[i];
        if (moved_has_namesake(&g->m, wall) && (!last || g->m.at > last->m.at))
            last = g;
    }
    if (last)
        daemon_warn(d, WARN_NAMESAKE,
                    "%s wasn't started again after the reboot of this host, because %s has a guest "
                    "of this name: if that is another one, start this one with `xl create`",
                    last->m.name, last->m.namesake_on);
    else
        daemon_warn(d, WARN_NAMESAKE, NULL);
}

static void warn(struct daemon *d)
{
    warn_of_namesakes(d);
    for (unsigned i = 0; i < d->power->places; i++) {
        const struct power_guest *g = &d->power->guest[i];
        if (g->m.used && g->why[0]) {
            daemon_warn(d, WARN_START,
                        "%s ran here before this host was rebooted, and can't be started: %s",
                        g->m.name, g->why);
            return;
        }
    }
    daemon_warn(d, WARN_START, NULL);
}

void power_start_turn(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < d->power->places && !strcmp(d->cfg.start_guests, "yes"); i++) {
        struct power_guest *g = &d->power->guest[i];
        const struct hv_guest *have = g->m.used ? host_guest(d, &g->m.uuid) : NULL;
        struct hv_description desc;
        if (have && have->state == HV_RUNNING) /* somebody else may have started it */
            g->why[0] = '\0';
        if (have && have->state == HV_PAUSED && g->m.starting && !g->busy && now >= g->again)
            go_on(d, g, have->domid);
        else if (is_missing(d, g) && !is_described(g, &desc))
            power_forget(d, g); /* Nobody knows what it was made of. xendomains may start it. */
        else if (is_due(d, now, g, &desc))
            start(d, g, &desc);
    }
    warn(d);
}
