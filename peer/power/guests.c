/* Knows the guests that an operator made and Violin has migrated. Each second it compares them with
 * the hypervisor's list.
 *
 * A guest that is here is described, so that it can be started again after a reboot of this host.
 * If somebody else ends it for good, it is forgotten. A guest that went to another host is
 * remembered by its name, because a file in /etc/xen/auto may still start it here. */
#include "peer/power/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"

#define EVERY          (1 * VI_SEC)
#define DESCRIBE_AGAIN (5 * VI_MIN) /* after a failure */
/* Its owner has ended it, or saved it to a file, and must not find it started again after a reboot
 * of the host. If it only takes long to reboot, it is added again when it is there. */
#define GONE_FOR_GOOD (10 * VI_SEC)

/* ---- the table ---- */

struct power_guest *power_find(const struct daemon *d, const struct vi_id *guest)
{
    for (unsigned i = 0; i < d->power->places; i++)
        if (d->power->guest[i].m.used && vi_id_equal(&d->power->guest[i].m.uuid, guest))
            return &d->power->guest[i];
    return NULL;
}

/* Returns a cleared place: a free one, or else that of the guest that left longest ago. NULL: there
 * is none. */
static struct power_guest *place(struct daemon *d)
{
    struct power_guest *old = NULL;
    for (unsigned i = 0; i < MOVED_MOST && (!old || old->m.used); i++) {
        struct power_guest *g = &d->power->guest[i];
        d->power->places += i == d->power->places;
        if (!g->m.used || (!g->m.here && !g->busy && (!old || g->m.at < old->m.at)))
            old = g;
    }
    if (old && old->m.used)
        power_forget(d, old);
    return old;
}

void power_keep(struct daemon *d, const struct power_guest *g)
{
    uint8_t b[MOVED_RECORD_MAX];
    int n = moved_encode(&g->m, b, sizeof b);
    if (n < 0 || store_put(d->store, STORE_MOVED, &g->m.uuid, b, (size_t)n))
        daemon_warn(d, WARN_STORE, "%s", n < 0 ? vi_strerror(n) : store_error(d->store));
}

void power_forget(struct daemon *d, struct power_guest *g)
{
    int err = store_delete(d->store, STORE_MOVED, &g->m.uuid);
    if (err && err != VI_ENOTFOUND)
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    memset(g, 0, sizeof *g);
}

static struct power_guest *add(struct daemon *d, const struct vi_id *guest, const char *name,
                               bool here)
{
    struct power_guest *g = power_find(d, guest);
    if (!g)
        g = place(d);
    if (!g)
        return NULL;
    g->m.used = true;
    g->m.here = here;
    g->m.uuid = *guest;
    g->m.at = vi_clock_wall();
    g->m.namesake_on[0] = 0;
    if (name)
        snprintf(g->m.name, sizeof g->m.name, "%s", name);
    return g;
}

static bool one_record(void *arg, const struct vi_id *key, const void *value, size_t len)
{
    struct daemon *d = arg;
    struct moved_guest m;
    struct power_guest *g = moved_decode(&m, value, len) ? NULL : place(d);
    if (g) {
        g->m = m;
        g->m.uuid = *key;
        g->m.used = true;
    }
    return true;
}

void power_load(struct daemon *d)
{
    if (store_each(d->store, STORE_MOVED, one_record, d))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

/* ---- whose guest is it? ---- */

static bool made_here(const struct daemon *d, const struct vi_id *guest)
{
    struct hv_description unused;
    return provision_kept(provision_core(d), guest, &unused);
}

bool power_is_ours(const struct daemon *d, const struct vi_id *guest)
{
    const struct power_guest *g = power_find(d, guest);
    const struct owned_guest *o = host_owner_find(d, guest);
    return (g && g->m.here) || (o && vi_id_equal(&o->owner, &d->me.id)) || made_here(d, guest);
}

void power_guest_given(struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *have = host_guest(d, guest);
    struct power_guest *g = add(d, guest, have ? have->name : NULL, false);
    if (!g)
        return;
    /* When it comes back, it is described anew. */
    g->m.len = 0;
    g->made_of = 0;
    g->again = 0;
    memset(&g->m.boot, 0, sizeof g->m.boot);
    power_keep(d, g);
    power_tell(d); /* before the next boot, in which xendomains reads it */
}

void power_guest_has_namesake(struct daemon *d, struct power_guest *g, const char *on)
{
    power_guest_given(d, &g->m.uuid);
    snprintf(g->m.namesake_on, sizeof g->m.namesake_on, "%.*s", HV_NAME_MAX - 1, on);
    power_keep(d, g);
}

/* The guest is Violin's from now on, and is started from what its migration offered. It is
 * described anew once it is in the list, but the host may go off before. */
static void take_over(struct daemon *d, const struct handover_guest *offered, bool runs)
{
    struct hv_description desc;
    struct power_guest *g;
    int n;
    if (made_here(d, &offered->uuid) ||
        hv_description_decode(&desc, offered->description, offered->description_len))
        return;
    g = add(d, &offered->uuid, desc.name, true);
    if (!g)
        return;
    desc.target_kb = handover_boot_kb(&desc, offered);
    (void)hv_options_add(desc.options, offered->options);
    n = hv_description_encode(&desc, g->m.description, sizeof g->m.description);
    if (n < 0) { /* it shall rather start without these than not at all */
        hv_options_split(desc.options, NULL, 0);
        n = hv_description_encode(&desc, g->m.description, sizeof g->m.description);
    }
    g->m.len = n > 0 ? (size_t)n : 0;
    g->m.starting = false;
    g->made_of = 0;
    if (runs)
        g->m.boot = host_machine(d)->boot_id;
    power_keep(d, g);
}

void power_guest_arrived(struct daemon *d, const struct handover_guest *offered)
{
    take_over(d, offered, true);
    power_tell(d);
}

void power_guest_stayed(struct daemon *d, const struct handover_guest *offered)
{
    const struct power_guest *g = power_find(d, &offered->uuid);
    /* Was it the other host's for a moment? Perhaps this host was rebooted since. */
    if (g && !g->m.here)
        take_over(d, offered, false);
    power_tell(d);
}

/* ---- what a guest is started from ---- */

/* A hash of what an operator may change about a guest while it runs. */
static uint64_t made_of(const struct hv_guest *g)
{
    struct vi_id all;
    vi_id_hash(&all, g->name, g->disks, g->n_disks * sizeof *g->disks, g->vifs,
               g->n_vifs * sizeof *g->vifs);
    return vi_bucket(&all, sizeof all);
}

struct describing {
    struct daemon *d;
    struct vi_id guest;
};

static int take(struct daemon *d, struct power_guest *g, const struct hv_description *desc,
                const char **why)
{
    struct hv_description full = *desc;
    uint8_t b[HV_DESCRIPTION_MAX];
    int n;
    /* Its present memory may be too little to boot with. */
    if (desc->boot_kb)
        full.target_kb = desc->boot_kb;
    n = handover_describe(d, &g->m.uuid, &full, b, sizeof b, why);
    if (n < 0)
        return n; /* what was known before still counts */
    memcpy(g->m.description, b, (size_t)n);
    g->m.len = (size_t)n;
    power_keep(d, g);
    return 0;
}

static void on_described(void *arg, int err, const char *detail, const struct hv_description *desc)
{
    struct describing *q = arg;
    struct power_guest *g = power_find(q->d, &q->guest);
    const char *why = detail;
    if (g)
        g->busy = false;
    if (g && g->m.here && !err)
        err = take(q->d, g, desc, &why);
    if (g && g->m.here && err) {
        g->made_of = 0;
        g->again = daemon_now() + DESCRIBE_AGAIN;
        vi_log(VI_LOG_INFO, "power", "%s isn't started again after a reboot as it is now: %s",
               g->m.name, why);
    }
    free(q);
}

static void describe(struct daemon *d, vi_time now, struct power_guest *g,
                     const struct hv_guest *have)
{
    struct describing *q = g->busy || now < g->again ? NULL : malloc(sizeof *q);
    if (!q)
        return;
    *q = (struct describing){d, g->m.uuid};
    if (host_hypervisor(d)->ops->describe(host_hypervisor(d), have->domid, &have->uuid,
                                          on_described, q)) {
        free(q);
        g->again = now + DESCRIBE_AGAIN;
        return;
    }
    g->busy = true;
    g->made_of = made_of(have);
}

/* ---- a new list ---- */

/* The operator has started the guest here again, so it is his. */
static void forget_named(struct daemon *d, const struct hv_guest *have)
{
    for (unsigned i = 0; i < d->power->places; i++) {
        struct power_guest *g = &d->power->guest[i];
        if (g->m.used && !g->busy && !strcmp(g->m.name, have->name) &&
            !vi_id_equal(&g->m.uuid, &have->uuid) && !host_guest(d, &g->m.uuid))
            power_forget(d, g);
    }
}

static void seen(struct daemon *d, vi_time now, const struct hv_guest *have)
{
    struct power_guest *g = power_find(d, &have->uuid);
    if (!host_owns(d, &have->uuid) || host_is_moving(d, &have->uuid))
        return;
    if (made_here(d, &have->uuid)) {
        if (g && !g->busy)
            power_forget(d, g);
        return;
    }
    if (!power_is_ours(d, &have->uuid)) {
        forget_named(d, have);
        return;
    }
    if (!g || !g->m.here)
        g = add(d, &have->uuid, have->name, true);
    if (!g)
        return;
    g->missing = 0;
    if (d->power->leaving && g->m.len)
        return; /* it may have been asked to power off, and shall start again */
    if (!vi_id_equal(&g->m.boot, &host_machine(d)->boot_id)) {
        g->m.boot = host_machine(d)->boot_id;
        g->m.starting = false;
        power_keep(d, g);
    }
    if (g->made_of != made_of(have))
        describe(d, now, g, have);
}

/* The guest ran in this boot of the host, and is gone. */
static void missed(struct daemon *d, vi_time now, struct power_guest *g)
{
    if (!g->missing)
        g->missing = now;
    else if (now - g->missing > GONE_FOR_GOOD && !g->busy)
        power_forget(d, g);
}

void power_turn(struct daemon *d, vi_time now)
{
    if (now < d->power->next || !host_hypervisor_there(d) || !host_recovered(d) ||
        !host_guests(d)->known)
        return;
    d->power->next = now + EVERY;
    for (unsigned i = 0; i < host_guests(d)->n; i++) {
        const struct hv_guest *have = &host_guests(d)->guest[i];
        if (have->state != HV_RUNNING || have->incoming)
            continue;
        if (envs_of_guest(d, have))
            seen(d, now, have);
        else
            forget_named(d, have);
    }
    for (unsigned i = 0; i < d->power->places; i++) {
        struct power_guest *g = &d->power->guest[i];
        if (g->m.used && g->m.here && !host_guest(d, &g->m.uuid) && !d->power->leaving &&
            !host_is_moving(d, &g->m.uuid) && vi_id_equal(&g->m.boot, &host_machine(d)->boot_id))
            missed(d, now, g);
    }
    if (d->power->leaving)
        power_leave_turn(d, now);
    else
        power_start_turn(d, now);
    power_tell(d);
}

struct power *power_new(void)
{
    return calloc(1, sizeof(struct power));
}

void power_free(struct daemon *d)
{
    free(d->power);
}
