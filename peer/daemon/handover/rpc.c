/* The control socket's methods that list handovers, show one, and take an operator's decision. */
#include "peer/daemon/handover/internal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/daemon/core/rpc_fields.h"
#include "policy/survive/survive.h"

/* ---- looking ---- */

static const struct moved *moved_of(const struct daemon *d, const struct handover_view *v)
{
    for (unsigned i = 0; v->over && i < HANDOVERS_MAX; i++)
        if (vi_id_equal(&d->streams->moved[i].id, &v->id))
            return &d->streams->moved[i];
    return NULL;
}

void handover_counts(struct daemon *d, struct vi_writer *w)
{
    struct handover_view v;
    unsigned pos = 0, active = 0, undecided = 0;
    while (handover_next(d->handovers, &pos, &v)) {
        active += !v.over;
        undecided += v.undecided;
    }
    vi_write_str(w, "handovers");
    vi_open_map(w);
    put_uint(w, "active", active);
    put_uint(w, "undecided", undecided);
    vi_close(w);
}

/* The streams have ended by then, and have no figures any more. */
static bool disks_are_complete(const struct handover_view *v)
{
    return v->state == HANDOVER_SOURCE_SYNCED || v->state == HANDOVER_SOURCE_GO ||
           v->state == HANDOVER_SOURCE_DESTROYING || v->state == HANDOVER_SOURCE_DONE;
}

static void write_disks(struct daemon *d, struct vi_writer *w, const struct handover_view *v)
{
    const struct moved *m = moved_of(d, v);
    struct disk_figures f;
    uint64_t sectors = 0;
    handover_disk_figures(d, &v->id, &f);
    if (m)
        f.bytes = m->disk_bytes;
    for (unsigned i = 0; i < v->guest->n_disks; i++)
        sectors += v->guest->disks[i].sectors;
    put_uint(w, "disks", v->guest->n_disks);
    put_number(w, "disk_mib", (double)sectors / 2048);
    put_uint(w, "disk_bytes", f.bytes);

    uint64_t in_sync = f.copying ? f.in_sync : 0;
    if (v->role == HANDOVER_SOURCE)
        put_number(w, "disk_in_sync_mib",
                   (double)(disks_are_complete(v) ? sectors : in_sync) / 2048);
}

static void put_time(struct vi_writer *w, const char *key, vi_time t)
{
    if (t > 0)
        put_number(w, key, (double)t / VI_SEC);
}

/* While the disks are copied, only earlier migrations tell what the memory will take. */
static void disks_outlook(struct daemon *d, const struct handover_view *v, const struct copying *c,
                          struct rounds_outlook *o)
{
    struct policy_pace pace = policy_pace(d->policy, &v->guest->uuid, &v->peer);
    double age = (double)(daemon_now() - c->disks_began) / VI_SEC, sectors = 0;
    struct disk_figures f;

    handover_disk_figures(d, &v->id, &f);
    for (unsigned i = 0; i < v->guest->n_disks; i++)
        sectors += (double)v->guest->disks[i].sectors;
    if (age < 1 || !f.in_sync)
        return;

    o->line_bytes_s = (double)f.bytes / age;
    o->left = (vi_time)(VI_SEC * fmin(1e9, age * (sectors / (double)f.in_sync - 1) +
                                               policy_pace_seconds(&pace, v->guest->kb, 0)));
}

static void write_outlook(struct daemon *d, struct vi_writer *w, const struct handover_view *v,
                          const struct copying *c)
{
    struct policy_pace pace = policy_pace(d->policy, &v->guest->uuid, &v->peer);
    struct rounds_outlook o;

    rounds_outlook(&c->rounds, daemon_now(), &o);
    if (v->state == HANDOVER_SOURCE_MIRRORING || v->state == HANDOVER_SOURCE_OFFERED)
        disks_outlook(d, v, c, &o);
    if (!o.pause && pace.pause_measured)
        o.pause = (vi_time)(pace.pause_s * VI_SEC);

    if (o.line_bytes_s > 0)
        put_uint(w, "bytes_per_s", (uint64_t)o.line_bytes_s);
    put_time(w, "left_s", o.left);
    put_time(w, "expected_pause_s", o.pause);
}

/* bytes: of the memory, before packing. */
static void write_copy(struct daemon *d, struct vi_writer *w, const struct handover_view *v,
                       uint64_t bytes)
{
    const struct moved *m = moved_of(d, v);
    const struct transit *t = handover_transit(d, &v->id);
    const struct copying *c = m ? &m->copying : t ? &t->copying : NULL;
    const struct rounds_line *line = c ? &c->rounds.line : NULL;

    if (!c)
        return;
    if (!v->over)
        write_outlook(d, w, v, c);
    if (line->taken) /* the stream's last bytes may have gone since it was looked at */
        put_uint(w, "sent_bytes",
                 (uint64_t)((double)bytes * (double)line->sent / (double)line->taken));
    if (c->rounds.first_took || c->rounds.stage == ROUNDS_COPYING)
        put_uint(w, "round", c->rounds.number);
    if (c->rounds.stopped && !v->over)
        put_bool(w, "last_round", true);
    if (c->slowest)
        put_uint(w, "slowed_pct", c->slowest);
    put_time(w, "max_pause_s", c->rounds.cfg.limit);
    put_time(w, "pause_s", m ? m->pause : t->pause);
}

const char *handover_progress(const struct daemon *d, const struct vi_id *id, uint64_t *bytes)
{
    const struct transit *t = handover_transit(d, id);
    *bytes = handover_bytes(d, id);
    return t ? t->reason : "";
}

static bool has_witnesses(struct daemon *d, const struct handover_view *v)
{
    struct survive_view replica;

    return survive_find(d->survive, &v->guest->uuid, &replica);
}

static void write_one(struct daemon *d, struct vi_writer *w, const struct handover_view *v,
                      bool with_lost)
{
    bool source = v->role == HANDOVER_SOURCE;
    const char *peer = net_member_name(d, &v->peer), *why = v->why;
    const struct moved *m = moved_of(d, v);
    uint64_t bytes = m ? m->bytes : handover_bytes(d, &v->id);
    vi_open_map(w);
    put_text(w, "id", ID_TEXT_OF(&v->id));
    put_text(w, "guest", v->guest->name);
    put_text(w, "uuid", UUID_TEXT_OF(&v->guest->uuid));
    put_text(w, "role", source ? "source" : "destination");
    put_text(w, "from", source ? d->me.name : peer);
    put_text(w, "to", source ? peer : d->me.name);
    put_text(w, "state", handover_state_text(v->state));
    put_number(w, "since_s", (double)(daemon_now() - v->since) / 1e6);
    put_number(w, "memory_mib", (double)v->guest->kb / 1024);
    put_bool(w, "undecided", v->undecided);
    put_flag(w, "witnesses_decide", v->undecided && has_witnesses(d, v));
    put_flag(w, "other_host_absent", !v->over && handover_peer_is_absent(d, v));
    if (v->guest->off)
        put_bool(w, "off", true);
    put_flag(w, "saved", v->guest->saved_len);
    if (bytes)
        put_uint(w, "bytes", bytes);
    if (source)
        write_copy(d, w, v, bytes);
    if (v->guest->n_disks)
        write_disks(d, w, v);
    if (second_copy_gap(d, &v->id))
        put_text(w, "no_second_copy", second_copy_gap(d, &v->id));
    if (why[0])
        put_text(w, "why", why);
    put_flag(w, "cancelled", !strcmp(why, PHRASE_CANCELLED));
    put_flag(w, "again",
             v->too_early || (v->state == HANDOVER_SOURCE_REFUSED && images_awaited(why)));
    if (with_lost)
        salvage_write(d, &v->id, w);
    vi_close(w);
}

void handover_do_list(struct daemon *d, struct rpc_call *call)
{
    struct handover_view v;
    unsigned pos = 0;
    struct vi_writer *w = rpc_begin_array(call);
    while (handover_next(d->handovers, &pos, &v))
        write_one(d, w, &v, false);
    rpc_end(call);
}

/* Finds the only handover whose id begins with text, which must have 4 digits or more. */
static bool find_one(struct daemon *d, const char *text, struct handover_view *out)
{
    struct handover_view v;
    unsigned pos = 0, found = 0;
    while (strlen(text) >= 4 && handover_next(d->handovers, &pos, &v))
        if (!strncmp(ID_TEXT_OF(&v.id), text, strlen(text))) {
            *out = v;
            found++;
        }
    return found == 1;
}

void handover_do_show(struct daemon *d, struct rpc_call *call)
{
    const char *id = rpc_text(call, "id");
    struct handover_view v;
    if (!find_one(d, id, &v)) {
        rpc_error(call, VI_ENOTFOUND,
                  "there is no migration `%s`; `violin handover list` shows them", id);
        return;
    }

    struct vi_writer *w = rpc_begin(call);
    write_one(d, w, &v, salvage_is_ordered(d, &v.id));
    rpc_end(call);
}

/* By the guest's name or UUID, or by the handover's whole id. */
static bool find_leaving(struct daemon *d, const char *text, struct handover_view *v)
{
    struct vi_id id;
    bool named = vi_id_parse(&id, text);

    for (unsigned pos = 0; handover_next(d->handovers, &pos, v);) {
        bool is_it = named ? host_guest_is_called(d, text, &v->guest->uuid, v->guest->name)
                           : vi_id_equal(&v->guest->uuid, &id);
        bool leaves = !v->over && v->state != HANDOVER_SOURCE_ABORTED;
        if (v->role == HANDOVER_SOURCE &&
            ((is_it && leaves) || (!named && vi_id_equal(&v->id, &id))))
            return true;
    }
    return false;
}

void handover_do_cancel(struct daemon *d, struct rpc_call *call)
{
    const char *guest = rpc_text(call, "guest");
    struct handover_event ev = {.kind = HANDOVER_EV_CANCEL, .why = PHRASE_CANCELLED};
    struct handover_view v;

    if (!find_leaving(d, guest, &v)) {
        rpc_error(call, VI_ENOTFOUND, "no guest `%s` is migrating from %s", guest, d->me.name);
    } else if (v.state == HANDOVER_SOURCE_GO || v.state == HANDOVER_SOURCE_DESTROYING ||
               v.state == HANDOVER_SOURCE_DONE) {
        rpc_error(call, VI_EEXPIRED, "it is too late: %s has been given to %s", v.guest->name,
                  net_member_name(d, &v.peer));
    } else {
        ev.id = v.id;
        (void)handovers_step(d->handovers, daemon_now(), &ev);
        put_id(rpc_begin_map(call), "handover", &ev.id);
        rpc_end(call);
    }
}

static bool has_given_up(const struct handover_view *v)
{
    return v->state == HANDOVER_SOURCE_ABORTED || v->state == HANDOVER_DEST_ABORTED;
}

void handover_do_resolve(struct daemon *d, struct rpc_call *call)
{
    const char *id = rpc_text(call, "id");
    const char *action = rpc_text(call, "action");
    struct handover_event ev = {.kind = HANDOVER_EV_RESOLVE};
    struct handover_view v;
    if (strcmp(action, "keep-here") != 0 && strcmp(action, "give-up") != 0) {
        rpc_error(call, VI_EINVAL, "`%s` is not a decision: use `keep-here` or `give-up`", action);
        return;
    }
    if (!find_one(d, id, &v)) {
        rpc_error(call, VI_ENOTFOUND,
                  "there is no migration `%s`; `violin handover list` shows them", id);
        return;
    }
    ev.absent = handover_peer_is_absent(d, &v);
    if ((v.undecided || (ev.absent && !has_given_up(&v))) && has_witnesses(d, &v)) {
        rpc_error(
            call, VI_ESTATE,
            "%s is protected, so its witnesses decide; if they are gone for good, use `violin "
            "env unprotect ENVIRONMENT --force` first",
            v.guest->name);
        return;
    }
    ev.id = v.id;
    ev.keep = !strcmp(action, "keep-here");
    if (handovers_step(d->handovers, daemon_now(), &ev)) {
        rpc_error(call, VI_ESTATE, "migration `%s` needs no decision: it is %s%s", id,
                  handover_state_text(v.state),
                  v.over || ev.absent ? "" : ", and the other host isn't absent");
        return;
    }
    rpc_answer_nothing(call);
}
