/* Answers the questions of the provisioning core (which guests are here, who has room), and carries
 * out what it decides: questions to other hosts, records in the store, and operations on guests. */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/locks.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/host/saved.h"
#include "peer/daemon/host/stopped.h"
#include "peer/daemon/host/witness.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/queue/queue.h"
#include "peer/daemon/envs/tenants.h"

/* An environment's definition is removed once no host takes part in it any more. A host may still
 * do so for the length of a lease of an environment move. If no guest had to be removed, only the
 * news of an earlier removal may still be on its way. */
#define CLOSE_MOST  (2 * VI_MIN)
#define CLOSE_SOON  (15 * VI_SEC)   /* a host takes part for 10 s after its last guest has left */
#define CLOSE_EVERY (500 * VI_MSEC) /* how often it is tried */

_Static_assert(PROVISION_WAITING >= ENV_MAX, "all environments may wait");
_Static_assert(ENV_RUN_TIME_MAX == TURN_RUN_TIME_MAX, "the queue takes any `run-time`");

/* ---- the core's questions ---- */

static enum store_kind store_kind_of(enum provision_record kind)
{
    static const enum store_kind kinds[] = {[PROVISION_RECORD_GUEST] = STORE_GUEST,
                                            [PROVISION_RECORD_JOB] = STORE_MAKING,
                                            [PROVISION_RECORD_TAKEN] = STORE_TAKEN_ORDER};
    return kinds[kind];
}

static int save(void *arg, enum provision_record kind, const struct vi_id *key, const uint8_t *data,
                size_t len)
{
    struct daemon *d = arg;
    int err = store_put(d->store, store_kind_of(kind), key, data, len);
    daemon_warn(d, WARN_STORE, err ? "%s" : NULL, store_error(d->store));
    return err;
}

static int forget(void *arg, enum provision_record kind, const struct vi_id *key)
{
    return daemon_store_delete(arg, store_kind_of(kind), key);
}

static bool env_open(void *arg, const struct vi_id *id)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, id);
    return e && (e->open || host_witness_only(d)) && env_allows(&e->def, d->me.cert.domain);
}

bool provision_env_gone(struct daemon *d, const struct vi_id *id)
{
    static struct env_definition def;
    struct gossip_record r;
    return gossip_record_get(d->gossip, ENV_RECORD_DEFINITION, id, &r) &&
           !env_definition_decode(&def, r.bytes, r.len) && def.removed;
}

static int can_take(void *arg, uint64_t kb, uint64_t made_kb, char *why, size_t cap)
{
    return host_has_memory(arg, HOST_BY_HANDOVER | HOST_BY_LEASE, kb, made_kb, why, cap);
}

static uint64_t tables_kb(void *arg, const struct hv_description *desc)
{
    return host_machine(arg)->needs_tables ? hv_tables_kb(desc->vcpus, desc->max_kb) : 0;
}

static unsigned hosts_abroad(struct daemon *d, const struct env *e, bool given_up,
                             struct vi_id *out, unsigned most)
{
    struct abroad_host h;
    unsigned n = 0;
    for (unsigned pos = 0; e && n < most && abroad_next(d, e, &pos, &h);)
        if (h.given_up == given_up && federation_knows(d, h.domain))
            out[n++] = h.id;
    return n;
}

static unsigned hosts(void *arg, const struct vi_id *id, struct vi_id *out, unsigned most)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, id);
    struct gossip_member m;
    unsigned n = 0;
    out[n++] = d->me.id;
    for (unsigned i = 0; e && i < e->n_participants && n < most; i++)
        if (gossip_member_find(d->gossip, &e->participants[i], &m))
            out[n++] = m.id;
    return n + hosts_abroad(d, e, false, out + n, most - n);
}

/* None in a domain that has too many to ask them all. */
static unsigned others(void *arg, const struct vi_id *id, struct vi_id *out, unsigned most)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, id);
    struct gossip_member m;
    unsigned n = 0;
    if (gossip_alive(d->gossip) > PROVISION_HOSTS)
        return 0;
    for (size_t pos = 0; n < most && gossip_member_next(d->gossip, &pos, &m);)
        if (!m.self && member_may_live(&m) && !(e && envs_has_host(e, &m.id)))
            out[n++] = m.id;
    return n + hosts_abroad(d, e, true, out + n, most - n);
}

static const struct hv_guest *next_user(void *arg, const struct vi_id *env, unsigned *pos)
{
    struct daemon *d = arg;
    const struct env *e = envs_by_id(d, env);

    while (e && !e->def.bridge[0] && *pos < host_guests(d)->n) {
        const struct hv_guest *g = &host_guests(d)->guest[(*pos)++];
        if (!g->incoming && envs_has_guest(d, e, g))
            return g;
    }
    return NULL;
}

static const char *host_name(void *arg, const struct vi_id *host)
{
    return net_member_name(arg, host);
}

static bool is_revoked(void *arg, const struct vi_id *host)
{
    const struct daemon *d = arg;
    return keyring_revoked(d->keyring, host);
}

static bool is_away(void *arg, const struct vi_id *host)
{
    return !net_is_alive(arg, host);
}

/* A job repeats its order, so this also ends a start that waits for memory. */
static int check_start(struct daemon *d, const struct guest_status *s, char *why, size_t cap)
{
    const struct guest_record *g = &s->kept->is;
    struct hv_description desc;

    if (s->state == STATUS_OFF && guest_described(g, &desc) &&
        host_is_superseded(d, &desc, why, cap))
        return VI_EREFUSED;
    return envs_check_grant(visitor_granted_env(d, &g->uuid, g->name), 0, NULL, why, cap);
}

static int admit_want(void *arg, const struct vi_id *guest, enum guest_want want, char *why,
                      size_t cap)
{
    struct daemon *d = arg;
    struct job_request r = job_for_guest(job_of_want(want, host_guest(d, guest) != NULL), guest);
    int err = host_job_admit(d, r, why, cap);
    struct guest_status s = guest_status(d->keeper, guest);

    if (!err && want == WANT_RUN && s.kept)
        err = check_start(d, &s, why, cap);

    /* The keeper leaves a guest alone while it migrates, and the command follows it afterwards. */
    if (!guest_is_in_transit(&s))
        return err;
    return want == WANT_REMOVE ? envs_check_guest_lock(d, guest, why, cap) : 0;
}

static int save_guest(void *arg, const struct vi_id *guest, char *why, size_t cap)
{
    return host_save(arg, guest, SAVER_COMMAND, why, cap);
}

static int admit_removal(void *arg, const struct vi_id *env, char *why, size_t cap)
{
    return host_job_admit_env_removal(arg, env, why, cap);
}

static int may_order_others(void *arg, enum provision_kind kind, char *why, size_t cap)
{
    return (kind == PROVISION_START ? net_check_env_right : net_check_change_right)(arg, why, cap);
}

static bool withholds(void *arg, const struct vi_id *env, const struct vi_id *guest)
{
    return guest ? apart_withholds(arg, guest) : apart_withholds_any(arg, env);
}

static bool has_snapshots(void *arg, const struct vi_id *guest)
{
    struct vi_id id;

    for (unsigned place = 0; place < GUEST_DISKS; place++) {
        guest_disk_id(guest, place, &id);
        const struct disk_info *k = host_disk(arg, &id);
        if (k && k->record.kind == DISK_TRUE && k->snapshots)
            return true;
    }
    return false;
}

bool provision_unsure(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    struct abroad_host h;

    for (unsigned pos = 0; abroad_next(d, e, &pos, &h);)
        if (h.given_up || h.absent) {
            int len = snprintf(why, cap,
                               "guests of it may be out of reach in %s: recall them, or use "
                               "`violin env deny %s %s --lost`",
                               h.domain, e->def.name, h.domain);
            if ((size_t)len >= cap) /* the command must stay whole */
                snprintf(why, cap,
                         "if its guests abroad are lost, use `violin env deny %s %s --lost`",
                         e->def.name, h.domain);
            return true;
        }
    return abroad_say_silent(d, e, why, cap) || envs_say_absent(d, e, why, cap) ||
           d->provision->say_orphaned_node(d, &e->def.id, why, cap);
}

static bool unsure(void *arg, const struct vi_id *env, bool is_new, char *why, size_t cap)
{
    const struct env *e = envs_by_id(arg, env);
    return e && (is_new ? envs_say_absent(arg, e, why, cap) : provision_unsure(arg, e, why, cap));
}

static void made_abroad(void *arg, const struct vi_id *job, const struct vi_id *env,
                        const char *domain, unsigned vcpus)
{
    envmove_made_abroad(arg, job, env, domain, vcpus);
}

/* ---- opening ---- */

int provision_open(struct daemon *d, char *why, size_t cap)
{
    struct provision_config c = {.self = d->me.id, .keeper = d->keeper};
    c.hooks = (struct provision_hooks){.arg = d,
                                       .save = save,
                                       .forget = forget,
                                       .env_open = env_open,
                                       .can_take = can_take,
                                       .tables_kb = tables_kb,
                                       .candidates = provision_search,
                                       .request = places_request,
                                       .is_revoked = is_revoked,
                                       .is_away = is_away,
                                       .newcomers = provision_newcomers,
                                       .domains = provision_domains,
                                       .is_abroad = provision_domain_of,
                                       .made_abroad = made_abroad,
                                       .is_job = provision_is_job,
                                       .wish = provision_wish,
                                       .verdict = provision_verdict,
                                       .knows_serials = provision_knows_serials,
                                       .job_changed = provision_job_changed,
                                       .wall = provision_wall,
                                       .terms = provision_terms,
                                       .may_leave = provision_may_leave,
                                       .send = provision_send,
                                       .rules = places_rules_of,
                                       .hosts = hosts,
                                       .others = others,
                                       .unsure = unsure,
                                       .present = provision_present,
                                       .arbiters = provision_arbiters,
                                       .named = provision_named,
                                       .may_make = provision_may_make,
                                       .set_run_time = provision_set_run_time,
                                       .spread = provision_spread,
                                       .next_user = next_user,
                                       .name = host_name,
                                       .has_snapshots = has_snapshots,
                                       .admit_want = admit_want,
                                       .save_guest = save_guest,
                                       .admit_removal = admit_removal,
                                       .withholds = withholds,
                                       .may_order_others = may_order_others,
                                       .stop_is_unconfirmed = host_stop_is_unconfirmed,
                                       .fault = daemon_fault};
    d->provision = calloc(1, sizeof *d->provision);
    if (d->provision)
        d->provision->core = provision_new(&c);
    if (d->provision && d->provision->core)
        return 0;
    return vi_fail(VI_ENOMEM, why, cap, "out of memory");
}

void provision_end(struct daemon *d)
{
    if (!d->provision)
        return;

    provision_reserved(d, NULL, NULL, VI_ECANCELED, "the peer is stopping");
    provision_free(d->provision->core);
    free(d->provision);
    d->provision = NULL;
}

static int load_records(struct daemon *d, enum provision_record kind)
{
    struct store_rows r = store_rows(d->store, store_kind_of(kind));
    while (store_next(&r)) {
        int err = provision_load(d->provision->core, daemon_now(), kind, &r.key, r.value, r.len);
        if (err)
            daemon_warn(d, WARN_GUEST,
                        "record %s of a guest that this host keeps can't be used: %s; the guest "
                        "isn't started",
                        ID_TEXT_OF(&r.key), vi_strerror(err));
    }
    return daemon_store_check(d, r.err);
}

void provision_resume(struct daemon *d)
{
    if (load_records(d, PROVISION_RECORD_GUEST) || load_records(d, PROVISION_RECORD_JOB) ||
        load_records(d, PROVISION_RECORD_TAKEN))
        return;
    provision_disk_load(d);
    provision_loaded(d->provision->core, daemon_now());
}

/* ---- effects ---- */

struct asking {
    struct daemon *d;
    uint64_t token;
};

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct asking *a = arg;
    provision_answered(a->d->provision->core, daemon_now(), a->token, err, body, len);
    free(a);
}

static void ask(struct daemon *d, const struct provision_effect *fx)
{
    struct asking *a = malloc(sizeof *a);

    if (a)
        *a = (struct asking){d, fx->token};
    if (a && !calls_ask(d->calls, daemon_now(), &fx->peer, CALL_ENVMAKE, fx->data, fx->len,
                        on_answer, a))
        return;
    free(a);
    provision_answered(d->provision->core, daemon_now(), fx->token, VI_EFULL, NULL, 0);
}

/* The environment's guests are gone or were never made, so its definition is removed, too. */
static void close_env(struct daemon *d, const struct provision_effect *fx, vi_time most)
{
    struct env_closing *c =
        &d->provision->closing[d->provision->next_closing++ % PROVISION_CLOSINGS];
    const struct env *e = envs_by_id(d, &fx->env);
    memset(c, 0, sizeof *c);
    if (!e)
        return;
    c->used = true;
    c->job = fx->id;
    c->env = fx->env;
    snprintf(c->name, sizeof c->name, "%s", e->def.name);
    c->until = daemon_now() + most;
}

static void over(struct daemon *d, const struct provision_effect *fx)
{
    static const char *const done[] = {[PROVISION_MAKE] = "its guests are made and run",
                                       [PROVISION_START] = "its guests are started",
                                       [PROVISION_STOP] = "its guests are stopped",
                                       [PROVISION_REMOVE] = "its guests are removed",
                                       [PROVISION_LOOK] = "looked at"};
    static const char *const failed[] = {[PROVISION_MAKE] = "its guests aren't made",
                                         [PROVISION_START] = "not all of its guests are started",
                                         [PROVISION_STOP] = "not all of its guests are stopped",
                                         [PROVISION_REMOVE] = "its guests aren't removed",
                                         [PROVISION_LOOK] = "not looked at"};
    struct env *e = envs_by_id(d, &fx->env);
    const char *name = e ? e->def.name : "an environment";
    struct provision_job_view v;
    bool known = provision_find_job(d->provision->core, &fx->id, &v);
    char note[PROVISION_NOTE];
    if (known && !fx->err && provision_note(&v, note)[0])
        daemon_record(d, EVENT_OF_ENV, name, "%s", note);
    if (e && known && v.template)
        provision_keep_template(d, e, v.template);
    if (fx->job != PROVISION_LOOK && fx->err) { /* its audit record only says that it has begun */
        struct event *ev =
            daemon_event(d, EVENT_OF_ENV, name, "%s: %s: %s", name, failed[fx->job], fx->text);
        event_word(ev, "environment", name);
        daemon_history(d, ev);
    } else if (fx->job != PROVISION_LOOK) {
        daemon_tell(d, EVENT_OF_ENV, name, "%s: %s", name, done[fx->job]);
    }
    if (fx->job == PROVISION_REMOVE && !fx->err && known && !v.part)
        close_env(d, fx, v.n ? CLOSE_MOST : CLOSE_SOON);
    else if (fx->job == PROVISION_MAKE && fx->err && fx->fresh)
        close_env(d, fx, CLOSE_MOST);
}

static void perform(struct daemon *d, const struct provision_effect *fx)
{
    switch (fx->kind) {
    case PROVISION_FX_ASK: ask(d, fx); break;
    case PROVISION_FX_SURVEY:
        if (!d->provision->survey(d, &fx->env, fx->token))
            provision_surveyed(d->provision->core, daemon_now(), fx->token, NULL);
        break;
    case PROVISION_FX_HV: provision_operate_made(d, fx); break;
    case PROVISION_FX_OVER:
        if (fx->job == PROVISION_RESERVE)
            provision_reserved(d, &fx->id, &fx->peer, fx->err, fx->text);
        else
            over(d, fx);
        break;
    }
}

/* ---- the turn ---- */

static void close_some(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < PROVISION_CLOSINGS; i++) {
        struct env_closing *c = &d->provision->closing[i];
        const struct env *e = c->used && !c->over ? envs_by_id(d, &c->env) : NULL;
        char why[PROVISION_WHY] = "";
        if (!c->used || c->over)
            continue;
        c->err = e ? envs_remove(d, c->name, why, sizeof why) : 0;
        snprintf(c->why, sizeof c->why, "%s", c->err ? why : "");
        /* A host that lacks the LAN asks for it for some seconds after its last node has gone. */
        bool may_pass =
            c->err == VI_ESTATE || c->err == VI_EAGAIN || (c->err && e->lan.others_lack);
        c->over = !may_pass || now >= c->until;
    }
}

/* Their home must find them while they are off, too, whoever has made them. */
static unsigned count_visitors(struct daemon *d, const struct env *e)
{
    const struct kept_guest *g;
    unsigned n = 0;
    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        n += vi_id_equal(&g->is.env, &e->def.id) && visitor_env(d, &g->is.uuid);
    return n;
}

/* A receiver in another domain can ask only the hosts that take part. */
static bool is_sought(struct daemon *d, const struct env *e)
{
    const struct kept_guest *g;

    for (unsigned pos = 0; envs_is_read_abroad(e) && (g = keeper_next(d->keeper, &pos));) {
        bool is_kept = g->is.want != WANT_NOTHING && g->is.want != WANT_REMOVE;

        if (vi_id_equal(&g->is.env, &e->def.id) && (is_kept || g->is.origin == ORIGIN_XL))
            return true;
    }
    return false;
}

static struct env_nodes nodes_of(struct daemon *d, const struct env *e)
{
    struct env_nodes nodes = {0};
    const struct kept_guest *g;

    _Static_assert(PROVISION_GUESTS < ENV_NODE_WORDS * 32, "each number has a bit");
    for (unsigned pos = 0; e->kept && e->protection.on && (g = keeper_next(d->keeper, &pos));)
        if (g->is.origin == ORIGIN_MADE && vi_id_equal(&g->is.env, &e->def.id))
            env_nodes_add(&nodes, g->is.number);
    return nodes;
}

static void count_kept(struct daemon *d)
{
    bool changed = false;
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        unsigned n = provision_kept_of(d->provision->core, &e->def.id);
        if (!n && !e->removed && federation_knows(d, e->def.home))
            n = count_visitors(d, e);
        changed |= (n > 0) != (e->kept > 0);
        e->kept = n;
        if (!abroad_is_ours(d, e))
            provision_count_ordered(d, e);

        const struct env_nodes had = e->nodes;
        e->nodes = nodes_of(d, e);
        changed |= memcmp(&had, &e->nodes, sizeof had) != 0;

        bool was_sought = e->is_sought;
        e->is_sought = !e->removed && is_sought(d, e);
        changed |= e->is_sought != was_sought;
    }
    if (changed)
        envs_publish(d);
}

/* Warns of a guest that should run here and can't be started. */
static void warn(struct daemon *d)
{
    struct provision_guest_view v;

    if (provision_guest_hindered(d->provision->core, &v))
        daemon_warn(d, WARN_ENVMAKE, "%s is %s: %s", v.description.name, v.state, v.why);
    else
        daemon_warn(d, WARN_ENVMAKE, NULL);
}

void provision_guests_changed(struct daemon *d)
{
    d->provision->counts_again = false;
    warn(d);
    count_kept(d);
}

void provision_env_changed(struct daemon *d)
{
    if (d->provision) /* stored environments are loaded first */
        d->provision->counts_again = true;
}

void provision_turn(struct daemon *d, vi_time now)
{
    static struct provision_effect copy;
    const struct provision_effect *fx;
    if (!host_recovered(d))
        return;
    if (queue_take_new_verdicts(d))
        provision_verdicts_changed(d->provision->core, now);
    if (provision_deadline(d->provision->core) <= now) {
        provision_tick(d->provision->core, now);
        provision_guests_changed(d);
    }
    if (d->provision->counts_again)
        provision_guests_changed(d);
    while ((fx = provision_effect(d->provision->core))) {
        copy = *fx;
        perform(d, &copy);
    }
    close_some(d, now);
    provision_disk_turn(d, now);
}

vi_time provision_next_turn(const struct daemon *d)
{
    vi_time t = host_recovered(d) ? provision_deadline(d->provision->core) : VI_NEVER;
    for (unsigned i = 0; i < PROVISION_CLOSINGS; i++)
        if (d->provision->closing[i].used && !d->provision->closing[i].over &&
            daemon_now() + CLOSE_EVERY < t)
            t = daemon_now() + CLOSE_EVERY;
    return t;
}

/* ---- what other folders and hosts say and ask ---- */

int provision_answer_peer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                          size_t len, uint8_t *out)
{
    if (provision_takes_invitation(d, body, len))
        return 0;

    enum provision_right needs = provision_question_needs(body, len);
    if (provision_adds_to_anothers(d, from, body, len))
        needs = PROVISION_NEEDS_OPERATE;
    if ((needs == PROVISION_NEEDS_ENV && !net_may_run_envs(d, from)) ||
        (needs == PROVISION_NEEDS_OPERATE && !net_may_stop_envs(d, from)))
        return VI_EREFUSED;

    const char *guest, *change = provision_would_change(d->provision->core, body, len, &guest);
    if (!change)
        return provision_asked(d->provision->core, daemon_now(), from, body, len, out);

    store_defer_sync(d->store); /* a start of many nodes waits for each sync */
    audit_peer(d, from, change, guest, 0);
    int n = provision_asked(d->provision->core, daemon_now(), from, body, len, out);
    return daemon_store_check(d, store_sync(d->store)) ? VI_EIO : n;
}

unsigned provision_room_promised(const struct daemon *d, uint64_t *kb, double *pct)
{
    provision_promised(d->provision->core, kb, pct);
    return 0; /* they aren't arrivals */
}

uint64_t provision_sectors_promised(const struct daemon *d, const struct vi_id *but)
{
    return provision_disks_promised(d->provision->core, but);
}

bool provision_offers_image(const struct daemon *d, const struct vi_id *to,
                            const uint8_t hash[HV_HASH_SIZE])
{
    return provision_orders_image(d->provision->core, to, hash);
}

const struct hv_description *provision_next_description(const struct daemon *d, unsigned *pos)
{
    static struct provision_guest_view v;
    return provision_guest_next(d->provision->core, pos, &v) ? &v.description : NULL;
}

const struct env_closing *provision_closing(const struct daemon *d, const struct vi_id *job)
{
    for (unsigned i = 0; i < PROVISION_CLOSINGS; i++)
        if (d->provision->closing[i].used && vi_id_equal(&d->provision->closing[i].job, job))
            return &d->provision->closing[i];
    return NULL;
}

void provision_use_surveyor(struct daemon *d, provision_surveyor *survey)
{
    d->provision->survey = survey;
}

void provision_use_standbys(struct daemon *d, provision_standbys *say_orphaned_node)
{
    d->provision->say_orphaned_node = say_orphaned_node;
}

struct provision *provision_core(const struct daemon *d)
{
    return d->provision->core;
}
