/* The methods of `violin guest`, and the guests that are off. */
#include "peer/daemon/guests/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keeper/order.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/guests/file_here.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/host/saved.h"
#include "peer/daemon/host/stopped.h"
#include "peer/daemon/guests/config.h"
#include "peer/common/keeper/edited.h"
#include "peer/daemon/host/gone.h"

#define MIB(kb)         ((double)(kb) / 1024.0)
#define DESCRIBING_MOST (2 * VI_SEC)
#define JUST_STARTING   "%s is just being started on %s"

/* ---- which guest ---- */

/* NULL: no visitor here has that name. */
static const char *home_of_namesake(struct daemon *d, const char *name)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (!strcmp(g->is.name, name) && host_guest_home(d, &g->is.uuid))
            return host_guest_home(d, &g->is.uuid);
    return NULL;
}

/* False: the call has its error. */
static bool find_named(struct daemon *d, struct rpc_call *call, const char *name, struct meant *m)
{
    struct found_guest g;
    if (host_guests_unknown(d))
        return rpc_refuse(call, VI_ESTATE, "%s", host_guests_unknown(d));

    unsigned n = host_find_by_name(d, name, &g);
    if (n == 1) {
        *m = (struct meant){g.listed, g.kept, g.name, guest_status(d->keeper, &g.uuid),
                            g.record, ""};
        host_guest_typed(d, &g.uuid, g.name, m->typed);
        return true;
    }

    const char *home = n ? NULL : home_of_namesake(d, name);
    if (home)
        rpc_error_for(call, VI_GUEST_NOT_HERE, VI_ENOTFOUND, HOST_OF_OTHER_DOMAIN, name, "a guest",
                      home, name, home);
    else if (n)
        rpc_error(
            call, VI_EEXIST,
            "%u guests of this host are called `%s`: use the UUID, which `violin guests --json "
            "--off` shows",
            n, name);
    else
        rpc_error_for(call, VI_GUEST_NOT_HERE, VI_ENOTFOUND,
                      "this host has no guest `%s`: `violin guests` shows its guests, and `violin "
                      "explain %s` where that one is",
                      name, name);
    return false;
}

bool guests_find_any(struct daemon *d, struct rpc_call *call, struct meant *m)
{
    return find_named(d, call, rpc_text(call, "guest"), m);
}

/* By this error a command goes on to look for a guest of that name on other hosts. */
static bool is_not_left_to_xl(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    return m->listed || m->kept ||
           rpc_refuse(call, VI_ENOTFOUND, GUEST_LEFT_TO_XL, m->name, d->me.name);
}

bool guests_find(struct daemon *d, struct rpc_call *call, struct meant *m)
{
    return guests_find_any(d, call, m) && is_not_left_to_xl(d, call, m);
}

bool guests_find_by_id(struct daemon *d, struct rpc_call *call, const struct vi_id *guest,
                       struct meant *m)
{
    return find_named(d, call, UUID_TEXT_OF(guest), m) && is_not_left_to_xl(d, call, m);
}

/* ---- guests that are off ---- */

struct kept_guest *guests_unlisted_named(struct daemon *d, const char *name_or_uuid)
{
    struct found_guest g;

    if (host_guests_unknown(d) || host_find_by_name(d, name_or_uuid, &g) != 1)
        return NULL;
    return g.kept && guests_is_unlisted(d, g.kept) ? g.kept : NULL;
}

/* After a boot of the host, the ids of domains are used again. */
static void put_domain(const struct daemon *d, struct vi_writer *w, uint32_t domid)
{
    put_uint(w, "domid", domid);
    put_id(w, "boot_id", &host_machine(d)->boot_id);
}

/* Others than made guests also count as off while a boot loader runs for long. */
static bool was_ordered_off(const struct kept_guest *g)
{
    return g->is.want != WANT_RUN &&
           (g->is.origin == ORIGIN_MADE || g->watch.stopped || g->watch.stays_stopped);
}

static void write_fields(struct daemon *d, struct vi_writer *w, const struct meant *m)
{
    const struct kept_guest *g = m->listed ? m->kept : m->record;
    const struct vi_id *uuid = g ? &g->is.uuid : &m->listed->uuid;
    const struct env *e = g ? envs_by_id(d, &g->is.env) : NULL;
    struct hv_description desc;
    const char *operation;
    enum job_kind job;

    put_text(w, "name", m->name);
    put_text_if_any(w, "home_domain", host_guest_home(d, uuid));
    put_uuid(w, "uuid", uuid);
    if (e)
        put_text(w, "environment", e->def.name);
    if (g && g->is.origin == ORIGIN_MADE && !g->is.head)
        put_uint(w, "node", g->is.number);
    host_put_state(d, w, uuid, AS_GUEST_SHOW);
    if (host_job_of(d, uuid, &job, &operation))
        host_put_job(w, job_name(job), operation);
    if (m->listed)
        put_domain(d, w, m->listed->domid);
    if (g && guest_is_kept(&g->is) && guest_described(&g->is, &desc)) {
        put_uint(w, "vcpus", desc.vcpus);
        put_number(w, "max_mib", MIB(desc.max_kb));
        put_number(w, "boot_mib", MIB(desc.target_kb));
        put_text(w, "on_crash", guests_action_names[desc.on_crash]);
        put_text(w, "autostart", guest_autostart_name(g->settings.start.autostart));
        put_uint(w, "start_order", g->settings.start.order);
        put_uint(w, "start_delay_s", g->settings.start.delay_s);
    }
    if (g && g->settings.locked)
        put_text(w, "lock", "guest");
    else if (e && envs_is_locked(e))
        put_text(w, "lock", "environment");
    put_flag(w, "starting", guest_status(d->keeper, uuid).start_pending);
    put_flag(w, "stopped", g && !m->listed && was_ordered_off(g));
    put_flag(w, "unconfirmed", host_stop_is_unconfirmed(d, uuid));
    if (g)
        guests_write_saved(d, w, g);
    if (g && g->why[0])
        put_text(w, "why_off", g->why);
}

static void write_guest(struct daemon *d, struct vi_writer *w, const struct meant *m)
{
    vi_open_map(w);
    write_fields(d, w, m);
    vi_close(w);
}

void guests_write_off(struct daemon *d, struct vi_writer *w)
{
    struct found_guest g;

    for (unsigned pos = 0; !host_guests_unknown(d) && host_find_next(d, &pos, &g);)
        if (!g.listed && (g.record->is.origin != ORIGIN_MADE || guests_is_unlisted(d, g.record)))
            write_guest(d, w, &(struct meant){.record = g.record, .name = g.name});
}

static void answer(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    write_fields(d, rpc_begin_map(call), m);
    rpc_end(call);
}

bool guests_may_begin(struct daemon *d, struct rpc_call *call, const struct meant *m,
                      enum job_kind job)
{
    const struct vi_id *guest = m->listed ? &m->listed->uuid : &m->record->is.uuid;

    if (!host_job_may_begin(d, call, job_for_guest(job, guest)))
        return false;
    if (m->status.reason == REASON_FAILOVER && m->status.view.failover)
        return rpc_refuse(call, VI_EAGAIN, "%s is just failing over: try again in a moment",
                          m->name);
    return true;
}

bool guests_takes_orders(struct daemon *d, struct rpc_call *call, const struct meant *m,
                         enum job_kind job)
{
    if (m->record->is.origin == ORIGIN_MADE)
        rpc_error(call, VI_ESTATE, "Violin has made %s: use `violin guest remove %s`", m->name,
                  m->typed);
    else if (m->status.reason == REASON_JUST_ENDED)
        rpc_error(call, VI_EAGAIN, "%s has only just ended, and may be rebooting", m->name);
    else
        return guests_may_begin(d, call, m, job);
    return false;
}

void guests_do_show(struct daemon *d, struct rpc_call *call)
{
    struct meant m;
    if (guests_find_any(d, call, &m))
        answer(d, call, &m);
}

void guests_do_details(struct daemon *d, struct rpc_call *call)
{
    struct meant m;
    if (!guests_find_any(d, call, &m))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    write_fields(d, w, &m);
    guests_write_details(d, w, m.listed, m.record);
    rpc_end(call);
}

static bool is_made(const struct meant *m)
{
    return m->kept && m->kept->is.origin == ORIGIN_MADE;
}

static void answer_want(struct daemon *d, struct rpc_call *call, const struct meant *m)
{
    struct vi_writer *w = rpc_begin_map(call);
    struct objections dropped = {.n = 0};

    write_fields(d, w, m);
    if (m->kept->is.want != WANT_RUN)
        guests_find_dropped(d, &m->kept->is.uuid, &dropped);
    if (dropped.n)
        put_texts(w, "warnings", dropped.warning, dropped.n);
    rpc_end(call);
}

/* As `violin env start` and `env stop` do it, for one guest. */
static void want_of_made(struct daemon *d, struct rpc_call *call, const struct meant *m,
                         enum guest_want want)
{
    if (!guests_may_begin(d, call, m, job_of_want(want, m->listed != NULL)))
        return;
    if (want == WANT_RUN && !m->status.view.known) {
        rpc_error(call, VI_EAGAIN, "this host is just reading its guests: try again in a moment");
        return;
    }

    keeper_want(d->keeper, m->kept, want);
    if ((m->kept->is.want == WANT_RUN) != (want == WANT_RUN))
        rpc_error(call, VI_EIO, "%s stays as it is: %s", m->name,
                  m->kept->is.want == WANT_REMOVE ? "it is being removed" : m->kept->why);
    else
        answer_want(d, call, m);
}

struct stopping {
    struct daemon *d;
    struct rpc_call *call;
    bool kept;
    uint32_t domid;
    bool undecided;
    struct vi_id guest;
    struct objections dropped;
};

static void on_stopped(void *arg, int err, const char *detail)
{
    struct stopping *s = arg;
    host_look_again(s->d);
    if (err) {
        host_ending_forget(s->d, s->domid);
        rpc_error(s->call, host_retry_if_gone(err), "it can't be stopped: %s",
                  detail[0] ? detail : vi_strerror(err));
    } else {
        struct vi_writer *w = rpc_begin_map(s->call);
        put_uuid(w, "uuid", &s->guest);
        put_uint(w, "domid", s->domid);
        put_bool(w, "forgotten", !s->kept && !s->undecided);
        put_flag(w, "undecided", s->undecided);
        if (s->dropped.n)
            put_texts(w, "warnings", s->dropped.warning, s->dropped.n);
        rpc_end(s->call);
    }
}

static void stop_listed(struct daemon *d, struct rpc_call *call, const struct meant *m, bool force)
{
    struct hypervisor *h = host_hypervisor(d);
    struct stopping *s = rpc_state(call, sizeof *s);
    if (!s)
        return;

    *s = (struct stopping){d,
                           call,
                           m->kept != NULL,
                           m->listed->domid,
                           handover_is_undecided(d, &m->listed->uuid),
                           .guest = m->listed->uuid};
    guests_find_dropped(d, &s->guest, &s->dropped);
    guests_tell_dropped(d, &s->guest);
    host_ending_note(d, m->listed, false);
    /* So it stays off if this host fails now. A full disk must not keep it from being stopped. */
    if (m->kept && (force || m->status.view.running)) {
        m->kept->watch.stopped = true;
        (void)keeper_off(d->keeper, m->kept);
    }

    struct kept_guest *given = s->undecided ? keeper_find(d->keeper, &m->listed->uuid) : NULL;
    if (given)
        given->watch.stopped = true; /* for guests_stayed() */

    int err = (force ? h->ops->destroy : h->ops->shutdown)(h, m->listed->domid, &m->listed->uuid,
                                                           on_stopped, s);
    if (err)
        on_stopped(s, err, "");
}

bool guests_is_being_built(struct daemon *d, const struct hv_guest *g)
{
    const struct kept_guest *record = keeper_find(d->keeper, &g->uuid);
    bool may_be_ours = record && record->is.origin != ORIGIN_XL;

    return !envs_of_guest(d, g) && (g->unread || (g->state != HV_RUNNING && may_be_ours));
}

bool guests_is_about_to_run(const struct meant *m)
{
    enum guest_reason reason = m->status.reason;
    bool needs_operator = reason == REASON_FAILED || reason == REASON_DISK_IN_USE ||
                          reason == REASON_HOST_SILENT || reason == REASON_PAUSED ||
                          reason == REASON_RECOVERED;

    return m->status.state == STATUS_STARTING && !needs_operator;
}

bool guests_may_be_asked(struct daemon *d, struct rpc_call *call, const struct meant *m,
                         enum job_kind job, const char *xl_command)
{
    if (!is_made(m) && guests_is_being_built(d, m->listed))
        rpc_error(call, VI_EAGAIN, "%s is still being started on %s", m->name, d->me.name);
    else if (!is_made(m) && !envs_of_guest(d, m->listed))
        rpc_error(call, VI_EREFUSED,
                  "%s is in no environment, so Violin leaves it alone: use `xl %s` on %s", m->name,
                  xl_command, d->me.name);
    else
        return guests_may_begin(d, call, m, job);
    return false;
}

/* A migrated guest without a domain may be waiting to start. */
static void end_start(struct daemon *d, struct rpc_call *call, struct meant *m)
{
    struct kept_guest *g = m->kept;

    if (g->busy || keeper_fails_over(g)) {
        rpc_error(call, VI_EAGAIN, JUST_STARTING, m->name, d->me.name);
        return;
    }

    if (g->starting) { /* what it has waited for isn't why it is off */
        g->reason = REASON_NONE;
        g->why[0] = '\0';
    }
    if (g->starting && keeper_off(d->keeper, g))
        rpc_error(call, VI_EIO, "%s", store_error(d->store));
    else
        answer(d, call, m);
}

/* Its record comes first, and a guest that ended now would have no description to start from. */
static bool is_being_described(const struct meant *m)
{
    if (!m->kept || m->kept->is.len)
        return false;

    vi_time age = vi_clock_wall() - m->kept->is.moved_at;
    return age >= 0 && age < DESCRIBING_MOST; /* the clock may have been set back */
}

void guests_do_stop(struct daemon *d, struct rpc_call *call)
{
    bool force = rpc_flag(call, "force"), saves = rpc_flag(call, "save");
    struct meant m;
    if (saves && force) {
        rpc_error(call, VI_EINVAL, HOST_SAVE_OR_FORCE);
        return;
    }
    if (!guests_find(d, call, &m) || (force && !guests_discard(d, call, &m)))
        return;
    if (saves && (m.listed || m.kept->is.saved.phase != SAVE_NONE)) {
        if (guests_save(d, call, &m))
            answer(d, call, &m);
        return;
    }

    /* A busy host may not have followed any list since `xl` started it. */
    if (m.listed && !m.record && m.listed->state == HV_RUNNING && !m.listed->unread &&
        !host_is_moving(d, &m.listed->uuid))
        guests_remember(d, m.listed);

    /* The keeper would wait for the decision. Ending this host's domain decides nothing. */
    if (force && m.listed && handover_is_undecided(d, &m.listed->uuid))
        stop_listed(d, call, &m, true);
    else if (is_made(&m))
        want_of_made(d, call, &m, force ? WANT_KILL : WANT_STOP);
    else if (!m.listed)
        end_start(d, call, &m);
    else if (!force && guests_is_about_to_run(&m))
        rpc_error(call, VI_EAGAIN, JUST_STARTING, m.name, d->me.name);
    else if (is_being_described(&m))
        rpc_error(call, VI_EAGAIN, "%s is just being described: try again in a moment", m.name);
    else if (guests_may_be_asked(d, call, &m, force ? JOB_FORCED_STOP : JOB_STOP, "shutdown"))
        stop_listed(d, call, &m, force);
}

struct rebooting {
    struct daemon *d;
    struct rpc_call *call;
    uint32_t domid;
    bool is_second; /* the domain was rebooting already, so it may be gone by now */
};

static void on_asked_to_reboot(void *arg, int err, const char *detail)
{
    struct rebooting *r = arg;
    if (err && !(r->is_second && err == VI_ENOTFOUND)) {
        host_ending_forget(r->d, r->domid);
        rpc_error(r->call, host_retry_if_gone(err), "it can't be rebooted: %s",
                  detail[0] ? detail : vi_strerror(err));
    } else {
        put_domain(r->d, rpc_begin_map(r->call), r->domid);
        rpc_end(r->call);
    }
}

void guests_do_reboot(struct daemon *d, struct rpc_call *call)
{
    struct hypervisor *h = host_hypervisor(d);
    struct rebooting *r;
    struct meant m;
    if (!guests_find(d, call, &m))
        return;
    if (guests_is_about_to_run(&m)) {
        rpc_error(call, VI_EAGAIN, JUST_STARTING, m.name, d->me.name);
        return;
    }
    if (!m.listed) {
        rpc_error(call, VI_ESTATE, "%s is off: use `violin guest start %s`", m.name, m.typed);
        return;
    }
    if (!guests_may_be_asked(d, call, &m, JOB_REBOOT, "reboot") ||
        !(r = rpc_state(call, sizeof *r)))
        return;

    *r = (struct rebooting){d, call, m.listed->domid, m.status.view.reboots};
    host_ending_note(d, m.listed, true);
    int err = h->ops->reboot(h, r->domid, &m.listed->uuid, on_asked_to_reboot, r);
    if (err)
        on_asked_to_reboot(r, err, "");
}

/* Only after a refusal, since a yes may be meant for a silent host. */
static void give_up_vlans(struct daemon *d, struct kept_guest *g)
{
    struct hv_description desc;
    if (!g->lacks_vlans || !guest_described(&g->is, &desc))
        return;

    guest_note_vlans(desc.options, "");
    (void)keeper_change(d->keeper, g, &(struct guest_change){GUEST_DESCRIBE, .description = &desc});
}

static void start(struct daemon *d, struct rpc_call *call, const struct meant *m, bool vouches)
{
    const struct env *e = m->kept ? visitor_granted_env(d, &m->kept->is.uuid, m->name) : NULL;
    char why[300] = "";
    int err = envs_check_grant(e, 0, NULL, why, sizeof why);
    if (rpc_failed(call, err, why))
        return;

    if (m->kept && guest_awaits_turn(&m->kept->is)) {
        rpc_error(call, VI_ESTATE, "%s is saved until its job's turn: see `violin queue`", m->name);
        return;
    }
    if (m->kept && guest_is_being_saved(&m->kept->is) && !guests_may_begin(d, call, m, JOB_START))
        return;

    if (vouches && m->kept)
        give_up_vlans(d, m->kept);
    if (is_made(m)) {
        want_of_made(d, call, m, WANT_RUN);
        if (vouches)
            keeper_vouch(m->kept);
        return;
    }
    if (!m->listed && !guests_takes_orders(d, call, m, JOB_START))
        return;

    if (!m->listed && guests_is_let_go(d, m->kept)) {
        rpc_error(call, VI_ESTATE,
                  "%s is in no environment any more: start it with `xl create`, and the file that "
                  "`violin guest file %s --here` prints",
                  m->name, m->name);
        return;
    }

    err = m->listed ? 0 : keeper_order_start(d->keeper, m->kept);
    if (!err && !m->listed && vouches)
        keeper_vouch(m->kept);
    if (err == VI_EINVAL)
        rpc_error(call, err, "Violin doesn't know what %s is made of: start it with `xl create`",
                  m->name);
    else if (err)
        rpc_error(call, err, "%s", store_error(d->store));
    else
        answer(d, call, m);
}

void guests_do_start(struct daemon *d, struct rpc_call *call)
{
    bool yes = rpc_flag(call, "yes");
    struct meant m;
    if (guests_find(d, call, &m))
        start(d, call, &m, yes);
}

void guests_start(struct daemon *d, struct rpc_call *call, const struct vi_id *guest)
{
    struct meant m;
    if (guests_find_by_id(d, call, guest, &m))
        start(d, call, &m, false);
}

bool guests_forget(struct daemon *d, struct rpc_call *call, struct kept_guest *g)
{
    struct vi_id uuid = g->is.uuid;
    char name[HV_NAME_MAX];
    memcpy(name, g->is.name, sizeof name);
    if (keeper_forget(d->keeper, g))
        return rpc_refuse(call, VI_EIO, "%s", store_error(d->store));

    guests_file_forget(d, &uuid);
    guests_tell(d);
    daemon_record(d, EVENT_OF_GUEST, name, "%s is forgotten by an order", name);
    return true;
}

void guests_do_forget(struct daemon *d, struct rpc_call *call)
{
    struct meant m;
    if (!guests_find_any(d, call, &m) ||
        (!m.listed && !guests_takes_orders(d, call, &m, JOB_REMOVE)))
        return;
    if (m.listed && m.kept && m.kept->settings.locked) {
        rpc_error(call, VI_EREFUSED, LOCKED_REFUSAL, m.name, "guest", m.typed);
        return;
    }
    if (guests_is_about_to_run(&m)) {
        rpc_error(call, VI_ESTATE, "%s isn't off: use `violin guest stop %s` first", m.name,
                  m.typed);
        return;
    }
    if (!m.record || m.record->busy || (m.listed && !guests_is_let_go(d, m.record))) {
        rpc_error(call, VI_ESTATE, "%s isn't off: end it with `xl shutdown` first", m.name);
        return;
    }

    guests_forget_and_answer(d, call, m.record);
}

/* ---- a guest's file ---- */

struct showing {
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id guest;
    bool here;
    char name[HV_NAME_MAX];
    struct here_places at;
    char text[HERE_SIZE];
};

static void image_path(struct daemon *d, const uint8_t hash[HV_HASH_SIZE], char out[HERE_PATH])
{
    const struct image_file *f = image_here(d, hash);
    if (f && strlen(f->path) < HERE_PATH)
        strcpy(out, f->path);
}

static void find_places(struct daemon *d, const struct hv_description *desc, struct here_places *at)
{
    const struct hv_guest *listed = host_guest(d, &desc->uuid);

    if (desc->has_kernel)
        image_path(d, desc->kernel, at->kernel);
    if (desc->has_ramdisk)
        image_path(d, desc->ramdisk, at->ramdisk);

    for (unsigned i = 0; i < desc->n_disks; i++) {
        const struct hv_disk *k = &desc->disks[i];
        const struct disk_info *copy = k->kind == HV_DISK_MOVABLE ? host_disk(d, &k->id) : NULL;
        at->qcow2[i] = copy && disk_is_qcow2(&copy->record);
        /* A disk at its home has a device only while Violin has started its guest. */
        if (copy && copy->record.kind == DISK_TRUE)
            snprintf(at->disk[i], HERE_PATH, "%s",
                     disk_is_at_home(&copy->record) ? copy->record.below : copy->device);
        else if (k->kind == HV_DISK_IMAGE)
            image_path(d, k->hash, at->disk[i]);
    }

    for (unsigned i = 0; i < desc->n_vifs; i++) {
        const struct env *e = envs_by_id(d, &desc->vifs[i].environment);
        if (listed && i < listed->n_vifs)
            memcpy(at->bridge[i], listed->vifs[i].bridge, sizeof at->bridge[i]);
        else if (e && e->lan.proved)
            snprintf(at->bridge[i], sizeof at->bridge[i], "%s", e->lan.bridge);
        else if (e)
            env_bridge_name(&e->def.id, at->bridge[i]);
    }
}

/* Has a disk come or moved since `xl` read this file? */
static bool lacks_a_disk(const struct showing *s, const char *text,
                         const struct hv_description *desc)
{
    for (unsigned i = 0; i < desc->n_disks; i++) {
        const struct disk_info *copy = host_disk(s->d, &desc->disks[i].id);

        if (copy && !copy->direct && !strstr(text, s->at.disk[i]))
            return true;
    }
    return false;
}

/* Writes s->text. False: the file fits as it is, or nothing better is known. */
static bool adapt(struct showing *s, const char *text, bool local)
{
    const struct kept_guest *g = keeper_find(s->d->keeper, &s->guest);
    struct hv_description desc;
    if (!g || g->is.origin == ORIGIN_MADE || !guest_described(&g->is, &desc))
        return false;

    find_places(s->d, &desc, &s->at);
    if (local && !lacks_a_disk(s, text, &desc))
        return false;

    /* The other paths in this host's own file still hold. */
    for (unsigned i = 0; local && i < desc.n_disks; i++)
        if (!s->at.disk[i][0])
            desc.disks[i].kind = HV_DISK_SHARED;
    file_for_here(text, &desc, &s->at, s->text);
    return true;
}

/* local: it is the file of this host from which `xl` has started the guest. */
static void show_file(struct showing *s, const char *text, bool local)
{
    bool adapts = s->here && adapt(s, text, local);

    struct vi_writer *w = rpc_begin_map(s->call);
    put_text(w, "name", s->name);
    put_text(w, "text", adapts ? s->text : text);
    put_bool(w, "fits_here", local || adapts);
    put_bool(w, "travelled", !local);
    rpc_end(s->call);
}

static bool is_authored(const struct showing *s)
{
    const struct kept_guest *g = guest_status(s->d->keeper, &s->guest).kept;

    return g && guest_record_has_fact(&g->is, FACT_AUTHORED);
}

/* False: the guest's file says more than its record. */
static bool show_record(struct showing *s, bool has_file)
{
    const struct kept_guest *g = guest_status(s->d->keeper, &s->guest).kept;
    struct hv_description desc;
    if (!g || !guest_described(&g->is, &desc))
        return false;

    if (!s->here || (has_file && !is_authored(s)) ||
        !guests_config(s->d, &desc, CONFIG_WITH_PATHS, s->text))
        return false;

    s->here = false;
    show_file(s, s->text, true);
    return true;
}

static void on_file(void *arg, int err, const char *detail, const char *text)
{
    struct showing *s = arg;
    char stored[XL_FILE_SIZE];
    bool is_left_to_xl = guest_status(s->d->keeper, &s->guest).reason == REASON_LEFT_TO_XL;

    if (show_record(s, !err || guests_has_file(s->d, &s->guest)))
        return;

    if (!err)
        show_file(s, text, true);
    else if (guests_file_stored(s->d, &s->guest, stored))
        show_file(s, stored, is_left_to_xl);
    else if (is_left_to_xl)
        rpc_error(s->call, VI_ENOTFOUND, "no file in /etc/xen was plainly that of %s", s->name);
    else if (keeper_kept(s->d->keeper, &s->guest, ORIGIN_MADE) || is_authored(s))
        rpc_error(s->call, VI_ENOTFOUND,
                  "%s has no file, because Violin has made it: `--here` writes one", s->name);
    else if (guests_is_ours(s->d, &s->guest))
        rpc_error(s->call, VI_ENOTFOUND,
                  "no file has come with %s: its first host couldn't tell which file in /etc/xen "
                  "describes it",
                  s->name);
    else
        rpc_error(s->call, err, "the file of %s isn't known: %s", s->name, detail);
}

/* A paused domain without a record may be a new node, whose making can still be undone. */
static bool is_of_xl(const struct meant *m)
{
    return m->listed->state == HV_RUNNING || (m->record && m->record->is.origin == ORIGIN_XL);
}

void guests_do_file(struct daemon *d, struct rpc_call *call)
{
    bool here = rpc_flag(call, "here");
    struct hypervisor *h = host_hypervisor(d);
    struct showing *s;
    struct meant m;
    if (!guests_find_any(d, call, &m) || !(s = rpc_state(call, sizeof *s)))
        return;

    s->d = d;
    s->call = call;
    s->guest = m.listed ? m.listed->uuid : m.record->is.uuid;
    s->here = here;
    if (m.listed && !m.kept && is_of_xl(&m)) /* a disk may have moved since the last list */
        guests_remember(d, m.listed);
    snprintf(s->name, sizeof s->name, "%s", m.name);
    if (!m.listed || h->ops->file(h, m.listed->domid, &s->guest, on_file, s))
        on_file(s, VI_EIO, "this host's hypervisor can't be reached", "");
}
