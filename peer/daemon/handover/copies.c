/* Two guests with one MAC address: a guest that was restored from a backup while the original still
 * runs, or a clone that kept its MAC address. The living original must not notice.
 *
 *   both hosts state the address, or the other one had it first      a conflict begins
 *   the other host says that it runs that guest, and ours is new     ours is paused: it is a copy
 *   this host has given the guest away, and it is started here       it is paused: it is a copy
 *   both have run for a while, as after a partition                  the later one is paused
 *   the original is gone from every host for GONE_FOR                the copy runs on
 *   the original is back on its host within BACK_MOST                the copy is paused again
 *
 * A guest that has been here for a while is no copy just because another host states its address.
 * It is paused if the other host keeps the address for CLASH_MOST, or if a host of this domain says
 * that its guest is the older one (standoff.h). */
#include "peer/daemon/handover/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/base/mac.h"
#include "peer/daemon/handover/standoff.h"

#define NEW_FOR    60000           /* milliseconds */
#define ASK_SOON   (300 * VI_MSEC) /* the answer was from before the guest ran here */
#define ASK_AGAIN  VI_SEC
#define GONE_FOR   (3 * VI_SEC)  /* a guest that reboots is gone for a moment */
#define BACK_MOST  (15 * VI_MIN) /* its host was rebooted */
#define CLASH_MOST (15 * VI_SEC) /* with a host that answers no questions */
#define TOLD_FOR   (5 * VI_SEC)  /* the host of a copy asks again every second */

static struct conflict *conflict_of(struct daemon *d, const struct vi_id *guest, bool make)
{
    struct conflict *unused = NULL;
    for (unsigned i = 0; i < CONFLICTS; i++) {
        struct conflict *cf = &d->streams->conflicts[i];
        if (cf->used && vi_id_equal(&cf->guest, guest))
            return cf;
        if (!cf->used && !cf->asking)
            unused = cf;
    }
    if (!make || !unused)
        return NULL;
    *unused = (struct conflict){.used = true, .guest = *guest, .since = daemon_now()};
    return unused;
}

/* ---- who else has it ---- */

/* Is the address only still stated by a host from which the guest's witnesses have taken it? */
static bool is_outranked(struct daemon *d, const struct env *e, const struct hv_guest *g,
                         const uint8_t mac[6])
{
    struct switch_place at;
    unsigned pos = 0;
    if (!host_guest_protected(d, &g->uuid))
        return false;
    while (switch_place_next(d->vswitch, &e->def.id, &pos, &at))
        if (!memcmp(at.mac, mac, 6) && !vi_id_equal(&at.peer, &d->me.id))
            return vi_id_equal(&at.guest, &g->uuid) && at.epoch < host_guest_epoch(d, &g->uuid);
    return false;
}

/* Does another host state one of this guest's MAC addresses? `first`: it had the address before
 * this host. */
static bool find_claimant(struct daemon *d, const struct hv_guest *g, uint8_t mac[6],
                          struct vi_id *peer, bool *first)
{
    for (unsigned v = 0; v < g->n_vifs; v++) {
        /* On another LAN, the same address is no conflict. */
        const struct env *e =
            envs_card_is_apart(d, &g->vifs[v]) ? NULL : envs_by_bridge(d, g->vifs[v].bridge);
        struct switch_dispute c;
        unsigned pos = 0;
        memcpy(mac, g->vifs[v].mac, 6);
        *first =
            e && switch_elsewhere(d->vswitch, &e->def.id, mac, peer) && !is_outranked(d, e, g, mac);
        if (*first)
            return true;
        while (e && switch_dispute_next(d->vswitch, &e->def.id, &pos, &c))
            if (!memcmp(c.mac, mac, 6) && c.decided == SWITCH_UNDECIDED &&
                vi_id_equal(&c.has, &d->me.id) && !vi_id_equal(&c.peer, &d->me.id)) {
                *peer = c.peer;
                return true;
            }
    }
    return false;
}

/* Has the guest come here lately, other than by a handover? */
static bool is_new(const struct daemon *d, const struct vi_id *guest)
{
    return !host_owner_find(d, guest) && host_guest_for(d, guest) < NEW_FOR;
}

static bool stands_in(const struct conflict *cf)
{
    return cf->used && cf->stands_in.since && daemon_now() - cf->stands_in.since < BACK_MOST;
}

bool handover_stands_in(const struct daemon *d, const struct vi_id *guest, const struct vi_id *host)
{
    for (unsigned i = 0; i < CONFLICTS; i++) {
        const struct conflict *cf = &d->streams->conflicts[i];
        if (stands_in(cf) && vi_id_equal(&cf->guest, guest) &&
            vi_id_equal(&cf->stands_in.host, host))
            return true;
    }
    return false;
}

/* Has the other host started the original again? */
static bool is_back(const struct conflict *cf)
{
    return stands_in(cf) && vi_id_equal(&cf->stands_in.host, &cf->peer) &&
           vi_id_equal(&cf->stands_in.original, &cf->other);
}

/* Is this host's guest the later one of the two? */
static bool is_later(const struct daemon *d, const struct conflict *cf, uint32_t other_for)
{
    uint32_t here = host_guest_for(d, &cf->guest);
    return is_new(d, &cf->guest) &&
           (here != other_for ? here < other_for : vi_id_compare(&d->me.id, &cf->peer) > 0);
}

/* Both hosts state the address, and both guests go on running. Must this host's give way? The
 * witnesses decide that for a protected guest. */
static bool loses_standoff(struct daemon *d, const struct conflict *cf, const struct whose_found *f)
{
    struct standoff_side own = {host_guest_for(d, &cf->guest), host_guest_epoch(d, &cf->guest),
                                d->me.id};
    struct standoff_side other = {f->for_ms, f->epoch, cf->peer};
    return cf->both_run && !host_guest_protected(d, &cf->guest) &&
           standoff_yields(&own, &other, daemon_now() - cf->both_run);
}

/* ---- the store remembers which copies stand in ---- */

/* clang-format off */
static const struct codec stand_in_codec = CODEC(conflict, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(conflict, stands_in.host),
    F_BYTES(conflict, stands_in.original),
    F_BYTES(conflict, mac),
    F_ANY(conflict, stands_in.since),
    F_BOOL(conflict, stands_in.took)));
/* clang-format on */

static void stand_in_keep(struct daemon *d, const struct conflict *cf)
{
    uint8_t b[2 * (VI_ID_SIZE + 2) + 24];
    if (store_put(d->store, STORE_STANDS_IN, &cf->guest, b,
                  codec_encode_fitting(&stand_in_codec, cf, b, sizeof b)))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

static void stand_in_end(struct daemon *d, struct conflict *cf)
{
    int err = cf->stands_in.since ? store_delete(d->store, STORE_STANDS_IN, &cf->guest) : 0;
    cf->stands_in.since = 0;
    if (err && err != VI_ENOTFOUND)
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

void handover_copies_load(struct daemon *d)
{
    for (struct store_rows r = store_rows(d->store, STORE_STANDS_IN); store_next(&r);) {
        struct conflict *cf = conflict_of(d, &r.key, true);
        if (!cf)
            continue;
        cf->used = codec_decode(&stand_in_codec, cf, r.value, r.len) == 0;
        cf->guest = r.key;
        cf->since = daemon_now();
        cf->peer = cf->stands_in.host;
        cf->other = cf->stands_in.original;
        if (cf->stands_in.since > daemon_now()) /* the clock began anew when this host booted */
            cf->stands_in.since = daemon_now();
    }
}

/* ---- pausing, and running on ---- */

/* A copy that only stands in has the epoch of its original, so that the other hosts believe the
 * original when it is back. It gets a later one when it stays for good. */
static void give_back(struct daemon *d, struct conflict *cf)
{
    if (!cf->stands_in.took || !vi_id_equal(&cf->other, &cf->guest))
        return;
    cf->stands_in.took = false;
    host_owner_set(d, &cf->guest, &cf->peer, host_guest_epoch(d, &cf->guest));
    d->streams->hooks->given(d, &cf->guest);
}

static void keep_for_good(struct daemon *d, struct conflict *cf)
{
    if (stands_in(cf))
        return;
    if (cf->stands_in.took)
        host_owner_set(d, &cf->guest, &d->me.id, host_guest_epoch(d, &cf->guest) + 1);
    cf->stands_in.took = false;
    stand_in_end(d, cf);
}

static void pause_it(struct daemon *d, const struct hv_guest *g)
{
    host_pause(d, g);
    host_look_again(d);
}

static void make_copy(struct daemon *d, struct conflict *cf, const struct hv_guest *g)
{
    struct host_copy c = {.guest = g->uuid, .original = cf->other, .host = cf->peer};
    if (vi_id_is_zero(&c.original))
        c.original = g->uuid;
    memcpy(c.mac, cf->mac, sizeof c.mac);
    snprintf(c.name, sizeof c.name, "%s", cf->name[0] ? cf->name : "a guest");
    pause_it(d, g);
    if (!host_copy_set(d, &c))
        return;
    cf->gone = cf->both_run = 0;
    cf->silent = cf->rests = false;
    give_back(d, cf);
    stand_in_end(d, cf);
    ethernet_withdraw_copy(d, g);
    daemon_event_done(d, daemon_event(d, EVENT_OF_GUEST, g->name, "%s is paused: %s has %s",
                                      g->name, net_member_name(d, &c.host), c.name));
}

static void on_runs(void *arg, int err, const char *detail)
{
    struct daemon *d = arg;
    if (err)
        vi_log(VI_LOG_WARN, "handover", "a guest whose original has ended can't run on: %s",
               detail);
    host_look_again(d);
}

static void run_on(struct daemon *d, struct conflict *cf, const struct hv_guest *g)
{
    daemon_event_done(d, daemon_event(d, EVENT_OF_GUEST, g->name,
                                      "%s runs on: no other host has its MAC address any more",
                                      g->name));
    if (cf->stands_in.since) {
        cf->stands_in.took |= !host_owns(d, &g->uuid);
        stand_in_keep(d, cf);
    }
    if (!host_owns(d, &g->uuid))
        host_owner_set(d, &g->uuid, &d->me.id, host_guest_epoch(d, &g->uuid) + !cf->stands_in.took);
    host_copy_forget(d, &g->uuid);
    cf->used = cf->stands_in.since != 0;
    ethernet_guests(d);
    if (g->state == HV_PAUSED)
        (void)host_hypervisor(d)->ops->unpause(host_hypervisor(d), g->domid, &g->uuid, on_runs, d);
}

bool handover_copy_given(struct daemon *d, const struct hv_guest *g, const struct vi_id *owner)
{
    struct conflict *cf = conflict_of(d, &g->uuid, true);
    if (!cf)
        return false;
    cf->peer = *owner;
    cf->other = g->uuid;
    cf->next = 0;
    memcpy(cf->mac, g->vifs[0].mac, sizeof cf->mac);
    snprintf(cf->name, sizeof cf->name, "%.*s", WHOSE_NAME - 1, g->name);
    make_copy(d, cf, g);
    return host_copy(d, &g->uuid) != NULL;
}

/* ---- the other host's answers ---- */

struct asking {
    struct daemon *d;
    struct conflict *cf;
};

/* A host of another domain doesn't ask or answer the question. What it states must do. If it states
 * nothing, it may still have a guest that this host gave away, and only an operator knows. */
static void guess(struct daemon *d, struct conflict *cf, const struct hv_guest *g,
                  struct whose_found *f)
{
    bool given = !host_owns(d, &g->uuid);
    const struct env *e = envs_of_guest(d, g);
    struct switch_place at;
    unsigned pos = 0;
    f->uuid = cf->other;
    while (e && switch_place_next(d->vswitch, &e->def.id, &pos, &at))
        if (!memcmp(at.mac, cf->mac, 6) && vi_id_equal(&at.peer, &cf->peer))
            f->uuid = at.guest;
    f->state = cf->stated || given ? WHOSE_RUNS : WHOSE_NONE;
    cf->silent |= given && !cf->stated;
    snprintf(f->name, sizeof f->name, "%.*s", WHOSE_NAME - 1,
             vi_id_equal(&f->uuid, &g->uuid) ? g->name : "a guest");
}

static void about_copy(struct daemon *d, struct conflict *cf, const struct hv_guest *g,
                       const struct whose_found *f)
{
    struct host_copy c = *host_copy(d, &g->uuid);
    const struct env *e = envs_of_guest(d, g);
    if (f->state == WHOSE_GIVEN && !vi_id_equal(&f->to, &d->me.id)) {
        c.host = f->to;
        (void)host_copy_set(d, &c);
        cf->next = 0;
    }
    /* Hosts that only name each other don't have it either. */
    if ((f->state != WHOSE_NONE && f->state != WHOSE_GIVEN) || cf->stated) {
        cf->gone = 0;
        return;
    }
    /* An original that is protected may be about to start on its standby. */
    if (e && env_protects(&e->protection, &g->uuid, g->name) &&
        vi_id_equal(&c.original, &g->uuid)) {
        cf->silent = true; /* an operator may let it run */
        return;
    }
    if (!cf->gone)
        cf->gone = daemon_now();
    else if (daemon_now() - cf->gone >= GONE_FOR) {
        cf->stands_in.since = daemon_now();
        cf->stands_in.host = c.host;
        cf->stands_in.original = c.original;
        run_on(d, cf, g);
    }
}

static void about_claimant(struct daemon *d, struct conflict *cf, const struct hv_guest *g,
                           const struct whose_found *f, vi_time seen, bool knows)
{
    bool late = daemon_now() - cf->since > CLASH_MOST && cf->stated;
    if (f->state != WHOSE_RUNS || !knows || !cf->disputed)
        cf->both_run = 0;
    else if (!cf->both_run)
        cf->both_run = daemon_now();
    if (f->state != WHOSE_RUNS)
        return;
    cf->other = f->uuid;
    snprintf(cf->name, sizeof cf->name, "%s", f->name);
    if (late || loses_standoff(d, cf, f) ||
        (knows && seen > cf->since && (is_back(cf) || is_later(d, cf, f->for_ms))))
        make_copy(d, cf, g);
    else if (seen <= cf->since)
        cf->next = daemon_now() + ASK_SOON;
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct asking *q = arg;
    struct daemon *d = q->d;
    struct conflict *cf = q->cf;
    const struct hv_guest *g = host_guest(d, &cf->guest);
    struct whose_answer a = {.n = 1};
    free(q);
    cf->asking = false;
    cf->silent = err == VI_ETIMEDOUT;
    if (!cf->used || !g)
        return;
    if (err == VI_EREFUSED || (err && !host_copy(d, &g->uuid)))
        guess(d, cf, g, &a.guest[0]);
    else if (err || decode_as(whose_answer, &a, body, len) || a.n != 1) {
        cf->gone = 0;
        return;
    }
    if (host_copy(d, &g->uuid))
        about_copy(d, cf, g, &a.guest[0]);
    else
        about_claimant(d, cf, g, &a.guest[0], daemon_now() - (vi_time)a.age_ms * VI_MSEC, !err);
}

static void ask_who_runs_it(struct daemon *d, struct conflict *cf, const struct host_copy *c)
{
    struct whose_question q = {.here = c ? WHOSE_PAUSED_HERE : WHOSE_RUNS_HERE, .n = 1};
    struct asking *a = malloc(sizeof *a);
    uint8_t b[64];
    int n;
    q.guest[0].uuid = c ? c->original : cf->guest;
    if (!c)
        memcpy(q.guest[0].mac, cf->mac, 6);
    n = encode_as(whose_question, &q, b, sizeof b);
    if (!a || n < 0) {
        free(a);
        return;
    }
    *a = (struct asking){d, cf};
    cf->next = daemon_now() + ASK_AGAIN;
    cf->asking =
        !calls_ask(d->calls, daemon_now(), &cf->peer, CALL_WHOSE, b, (size_t)n, on_answer, a);
    if (!cf->asking)
        free(a);
}

/* ---- each new list of guests ---- */

/* An operator has let the copy run. That is right if nobody else can know whether the original is
 * gone. */
static void unpaused(struct daemon *d, struct conflict *cf, const struct hv_guest *g)
{
    if (cf->rests && cf->silent && !cf->stated)
        run_on(d, cf, g);
    else
        pause_it(d, g);
}

static void look_at(struct daemon *d, const struct hv_guest *g)
{
    const struct host_copy *c = host_copy(d, &g->uuid);
    struct conflict *cf;
    struct vi_id peer;
    uint8_t mac[6];
    bool first = false, has;
    if (g->incoming || handover_has_domain(d->handovers, &g->uuid) ||
        (!c && (g->state != HV_RUNNING || !host_owns(d, &g->uuid))))
        return;
    has = find_claimant(d, g, mac, &peer, &first);
    cf = conflict_of(d, &g->uuid, has || c);
    if (!cf)
        return;
    cf->stated = first;
    cf->disputed = has && !first;
    if (has) {
        cf->peer = peer;
        memcpy(cf->mac, mac, 6);
    } else if (c)
        cf->peer = c->host;
    keep_for_good(d, cf);
    if (!has && !c && !cf->asking && !stands_in(cf) && daemon_now() - cf->since > TOLD_FOR)
        cf->used = false;
    else if (!cf->asking && cf->next <= daemon_now())
        ask_who_runs_it(d, cf, c);
    if (c && g->state == HV_RUNNING)
        unpaused(d, cf, g);
    else if (c)
        cf->rests = true;
}

static void forget_gone(struct daemon *d)
{
    const struct host_copy *c;
    unsigned pos = 0;
    while ((c = host_copy_next(d, &pos)))
        if (!host_guest(d, &c->guest)) {
            struct vi_id gone = c->guest;
            host_copy_forget(d, &gone);
        }
    for (unsigned i = 0; i < CONFLICTS; i++) {
        struct conflict *cf = &d->streams->conflicts[i];
        if (cf->used && !host_guest(d, &cf->guest)) {
            stand_in_end(d, cf);
            cf->used = false;
        }
    }
}

/* ---- what the operator should know ---- */

static bool is_made_twice(struct daemon *d, const struct host_copy *c, const struct hv_guest *g)
{
    const struct kept_guest *k = keeper_find(d->keeper, &g->uuid);
    return k && k->is.origin == ORIGIN_MADE && !vi_id_equal(&c->guest, &c->original) &&
           !strcmp(g->name, c->name);
}

static void warn_of(struct daemon *d, const struct host_copy *c, const struct hv_guest *g,
                    unsigned more)
{
    const struct conflict *cf = conflict_of(d, &c->guest, false);
    char others[56] = "", host[2 * CERT_NAME_MAX + 2];
    const char *typed = GUEST_TYPED(d, &g->uuid, g->name);
    snprintf(host, sizeof host, "%s", net_member_name(d, &c->host));
    if (more)
        snprintf(others, sizeof others, " (%u more are paused for the same reason)", more);
    if (is_made_twice(d, c, g))
        daemon_warn(d, WARN_MAC,
                    "%s was made twice: it runs on %s, and is paused on %s. On the host of the one "
                    "that you don't need, use "
                    "`violin guest stop %s --force` and `violin guest remove`%s",
                    g->name, host, d->me.name, typed, others);
    else if (!vi_id_equal(&c->guest, &c->original))
        daemon_warn(d, WARN_MAC,
                    "%s on %s is paused, because it has the MAC %s of "
                    "%s on %s: give it another `mac=` in its configuration, and start it again%s",
                    g->name, d->me.name, MAC_TEXT_OF(c->mac), c->name, host, others);
    else if (cf && cf->silent)
        daemon_warn(d, WARN_MAC,
                    "%s on %s is paused, because it is a copy of %s on %s. That host doesn't say "
                    "whether it has the guest: if it is gone for good, `xl unpause %s` lets the "
                    "copy run%s",
                    g->name, d->me.name, c->name, host, typed, others);
    else
        daemon_warn(d, WARN_MAC,
                    "%s runs on %s, and its copy %s on %s is paused: destroy the one that you "
                    "don't need. The copy runs on when the original has ended%s",
                    c->name, host, g->name, d->me.name, others);
}

static void warn_of_copies(struct daemon *d)
{
    const struct host_copy *c, *one = NULL;
    unsigned pos = 0, n = 0;
    while ((c = host_copy_next(d, &pos))) {
        n++;
        one = one ? one : c;
    }
    if (one)
        warn_of(d, one, host_guest(d, &one->guest), n - 1);
    else if (d->streams->told.at && daemon_now() - d->streams->told.at < TOLD_FOR)
        daemon_warn(d, WARN_MAC,
                    "%s runs here on %s, and %s has a copy of it, which is paused: "
                    "destroy the one that you don't need",
                    d->streams->told.name, d->me.name, net_member_name(d, &d->streams->told.by));
    else
        daemon_warn(d, WARN_MAC, NULL);
}

void handover_copy_told(struct daemon *d, const struct vi_id *from, const struct hv_guest *g,
                        bool paused)
{
    struct conflict *cf;
    if (paused) {
        d->streams->told.at = daemon_now();
        d->streams->told.by = *from;
        snprintf(d->streams->told.name, sizeof d->streams->told.name, "%s", g->name);
        return;
    }
    /* Both run. This host may not have heard of it, because only one of them states the address. */
    cf = g->state == HV_RUNNING && is_new(d, &g->uuid) ? conflict_of(d, &g->uuid, true) : NULL;
    if (cf && !cf->asking && !host_copy(d, &g->uuid)) {
        cf->peer = *from;
        memcpy(cf->mac, g->vifs[0].mac, 6);
        ask_who_runs_it(d, cf, NULL);
    }
}

void handover_copies(struct daemon *d)
{
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        look_at(d, &host_guests(d)->guest[i]);
    forget_gone(d);
    warn_of_copies(d);
}
