/* Asks an environment's hosts for its guests, and tells each guest's schedule what was found. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/fail.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/replicas/internal.h"

#define MEMBERS_MOST 256 /* that are asked although they take no part */
/* With this one, and a representative. */
#define HOSTS_MOST (2 + ENV_PARTICIPANTS + REPLICAS_MAX + MEMBERS_MOST)

struct asked_host {
    struct vi_id id, after;
    bool takes_part;    /* otherwise its silence is no problem by itself */
    bool is_any_member; /* nothing else suggests that it has guests */
    bool has_answered, has_refused;
};

struct sighting {
    struct replica_guest guest;
    struct vi_id host;
    struct replica *replica;
};

struct survey {
    struct daemon *d;
    struct vi_id env;
    char problem[REPLICA_WHY];
    char refusal[REPLICA_WHY]; /* of a host that takes no part any more, but has had a guest */
    struct vi_id doubtful;     /* a host that may have any guest that wasn't seen; zero: none */
    bool is_at_home, has_heard_home;
    unsigned n_wanted; /* the most hosts that the home has said there are */
    unsigned n_hosts, n_seen;
    struct asked_host host[HOSTS_MOST];
    struct sighting seen[REPLICAS_MAX];
};

int replication_obstacle(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (!host_disks(d)->pool.name[0])
        return vi_fail(VI_ESTATE, why, cap, DISK_NO_POOL);
    if (!e || e->removed)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "the environment was removed, or is no longer allowed in this domain");
    return source_judge_reader(d, &d->me.id, e, why, cap);
}

/* ---- whom to ask ---- */

static struct asked_host *find_host(struct survey *s, const struct vi_id *id)
{
    for (unsigned i = 0; i < s->n_hosts; i++)
        if (vi_id_equal(&s->host[i].id, id))
            return &s->host[i];
    return NULL;
}

static void add_host(struct survey *s, const struct vi_id *id, bool takes_part)
{
    if (!vi_id_is_zero(id) && !find_host(s, id))
        s->host[s->n_hosts++] = (struct asked_host){.id = *id, .takes_part = takes_part};
}

static void note_absent(void *survey, const struct absent_host *h, const struct env *e)
{
    struct survey *s = survey;

    if (!h->guests || !vi_id_equal(&e->def.id, &s->env))
        return;

    s->doubtful = h->id;
    if (source_is_missed(s->d, h))
        snprintf(s->problem, sizeof s->problem, "%s doesn't answer", h->name);
}

/* It knows how many hosts there are, even if this host has heard of none. */
static void add_representative(struct survey *s, const struct env *e)
{
    const struct vi_id *ours = s->is_at_home ? federation_representative(s->d) : NULL;
    struct vi_id theirs;

    if (ours)
        add_host(s, ours, false);
    else if (abroad_representative(s->d, e->def.home, &theirs))
        add_host(s, &theirs, false);
}

/* A host takes no part if it has only stopped guests that aren't the environment's nodes. */
static void add_members(struct survey *s)
{
    struct gossip_member m;
    unsigned n = 0;

    for (size_t pos = 0; n < MEMBERS_MOST && gossip_member_next(s->d->gossip, &pos, &m);)
        if (!m.self && m.state == GOSSIP_ALIVE && !find_host(s, &m.id)) {
            s->host[s->n_hosts++] = (struct asked_host){.id = m.id, .is_any_member = true};
            n++;
        }
}

/* A point may name a host of another domain that has no guests any more. Nobody can reach that, and
 * its silence would keep the guest from counting as removed. */
static bool may_still_have(const struct survey *s, const struct env *e, const struct vi_id *host)
{
    char why[REPLICA_WHY];
    struct cert c;
    bool is_member = net_is_listed(s->d, host) || s->d->keyring->kept(s->d, host, &c);

    return is_member || !s->is_at_home || abroad_has_host(s->d, e, host) ||
           abroad_say_silent(s->d, e, why, sizeof why);
}

static void add_hosts(struct survey *s, const struct replication *r, const struct env *e)
{
    const struct replica *guest;

    add_host(s, &s->d->me.id, envs_takes_part(e));
    for (unsigned i = 0; i < e->n_participants; i++)
        add_host(s, &e->participants[i], true);
    LIST_FOREACH (guest, &r->replicas, link)
        if (!schedule_is_gone(&guest->schedule) && may_still_have(s, e, &guest->source))
            add_host(s, &guest->source, false);
    add_representative(s, e);
    if (s->is_at_home)
        add_members(s);
    (void)envs_absent(s->d, note_absent, s);
}

/* ---- the answers ---- */

static void say_too_many(struct survey *s)
{
    snprintf(s->problem, sizeof s->problem,
             "it has more than %d guests, with the removed ones that still have points",
             REPLICAS_MAX);
}

/* Of two hosts that claim a guest, the later owner counts. False: there are too many. */
static bool note_guest(struct survey *s, const struct vi_id *host, const struct replica_guest *g)
{
    struct sighting *seen = s->seen;

    while (seen < s->seen + s->n_seen && !vi_id_equal(&seen->guest.uuid, &g->uuid))
        seen++;
    if (seen == s->seen + REPLICAS_MAX) {
        say_too_many(s);
        return false;
    }

    if (seen == s->seen + s->n_seen)
        s->n_seen++;
    if (seen->guest.epoch <= g->epoch)
        *seen = (struct sighting){.guest = *g, .host = *host};
    return true;
}

static bool take_page(void *survey, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct survey *s = survey;
    struct asked_host *h = &s->host[host];
    struct replica_answer a;

    replica_read_answer(s->d, &h->id, err, body, len, &a);
    if (a.code && h->takes_part) {
        memcpy(s->problem, a.why, sizeof s->problem);
        s->doubtful = h->id;
    } else if (a.code && !err && !h->is_any_member) {
        memcpy(s->refusal, a.why, sizeof s->refusal);
        h->has_refused = true;
    }
    if (a.code)
        return false;

    s->has_heard_home |= a.is_from_home;
    s->n_wanted = MAX(s->n_wanted, a.n_hosts);
    for (const struct replica_guest *g = a.guest; g < a.guest + a.n_guests; g++) {
        if (vi_id_compare(&g->uuid, &h->after) <= 0 || !note_guest(s, &h->id, g))
            return false;
        h->after = g->uuid;
    }
    h->has_answered = a.n_guests < REPLICA_PAGE;
    return !h->has_answered;
}

static int write_question(const struct survey *s, unsigned host, uint8_t out[CALL_BODY_MAX])
{
    const struct replica_question q = {
        .verb = REPLICA_GUESTS, .env = s->env, .guest = s->host[host].after};

    return encode_as(replica_question, &q, out, CALL_BODY_MAX);
}

static void ask_this_host(struct survey *s, unsigned host)
{
    uint8_t question[CALL_BODY_MAX], answer[CALL_BODY_MAX];
    int len;

    do {
        len = write_question(s, host, question);
        len = replicas_answer(s->d, &s->d->me.id, question, (size_t)len, answer);
    } while (take_page(s, host, len < 0 ? len : 0, answer, (size_t)len));
}

static int ask(void *survey, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct survey *s = survey;

    *to = s->host[host].id;
    if (!vi_id_equal(to, &s->d->me.id))
        return write_question(s, host, out);
    ask_this_host(s, host);
    return GATHER_SKIP;
}

/* ---- the result ---- */

static const struct sighting *sighting_of(const struct survey *s, const struct replica *r)
{
    for (unsigned i = 0; i < s->n_seen; i++)
        if (s->seen[i].replica == r)
            return &s->seen[i];
    return NULL;
}

static bool is_alike(const struct replica *r, const struct replica_guest *g)
{
    return !vi_id_is_zero(&g->likeness) && vi_id_equal(&r->likeness, &g->likeness);
}

static void match(struct survey *s, struct replication *of, bool by_likeness)
{
    struct replica *r;

    for (struct sighting *seen = s->seen; seen < s->seen + s->n_seen; seen++)
        LIST_FOREACH (r, &of->replicas, link) {
            bool fits =
                by_likeness ? is_alike(r, &seen->guest) : vi_id_equal(&r->guest, &seen->guest.uuid);

            if (fits && !seen->replica && !sighting_of(s, r))
                seen->replica = r;
        }
}

/* Its id follows from the guest, so that a first round goes on after a restart. */
static void add_replica(struct survey *s, struct replication *of, struct sighting *seen)
{
    struct replica *r;
    struct vi_id id = seen->guest.uuid;

    do {
        const struct vi_id from = id;
        vi_id_hash(&id, "violin replica", &s->env, sizeof s->env, &from, sizeof from);
    } while ((r = replica_get(of, &id)) && sighting_of(s, r));

    seen->replica = r;
    if (r)
        schedule_make_due(&of->schedule, &r->schedule);
    else
        say_too_many(s);
}

static void take_sighting(struct replica *r, const struct sighting *seen)
{
    memcpy(r->name, seen->guest.name, sizeof r->name);
    r->guest = seen->guest.uuid;
    r->likeness = seen->guest.likeness;
    r->source = seen->host;
    r->gone_since = 0;
    schedule_found(&r->schedule);
}

/* A silent host is remembered as its source. Otherwise the guest would count as removed once the
 * gossip has forgotten that host. */
static void take_absence(struct survey *s, struct replica *r, bool awaits_hosts)
{
    const struct asked_host *last = find_host(s, &r->source);
    bool was_gone = schedule_is_gone(&r->schedule), has_left = !last || last->has_answered;
    bool is_certain = has_left && vi_id_is_zero(&s->doubtful) && !s->problem[0];

    if (has_left && awaits_hosts) /* it may be on one of those */
        return;
    if (has_left && !vi_id_is_zero(&s->doubtful))
        r->source = s->doubtful;
    schedule_not_found(&r->of->schedule, &r->schedule, daemon_now(), is_certain);

    if (schedule_is_gone(&r->schedule))
        r->problem[0] = '\0';
    else if (!is_certain && r->schedule.is_due && s->problem[0])
        memcpy(r->problem, s->problem, sizeof r->problem);
    else if (!has_left && r->schedule.is_due && last->has_refused)
        memcpy(r->problem, s->refusal, sizeof r->problem);
    else if (!is_certain && r->schedule.is_due)
        snprintf(r->problem, sizeof r->problem, "%s may have it, and doesn't answer",
                 net_member_name(s->d, &r->source));

    if (was_gone || !schedule_is_gone(&r->schedule))
        return;

    r->gone_since = vi_clock_wall();
    if (r->name[0])
        daemon_record(s->d, EVENT_OF_GUEST, r->name,
                      "no host has %s any more, so it gets no further points", r->name);
}

static bool lacks_hosts(const struct survey *s)
{
    unsigned n = 0;

    for (const struct asked_host *h = s->host; h < s->host + s->n_hosts; h++) {
        bool is_ours = vi_id_equal(&h->id, &s->d->me.id) || net_is_listed(s->d, &h->id);
        bool has_guests = !vi_id_is_zero(&h->after) && !h->is_any_member;

        n += (h->takes_part || has_guests) && (s->is_at_home || !is_ours);
    }
    return n < s->n_wanted || !(s->is_at_home || s->has_heard_home);
}

/* True: the hosts that are lacking may still be heard of. */
static bool judge_hosts(struct survey *s, struct replication *of)
{
    bool lacks = !s->problem[0] && lacks_hosts(s);
    bool awaits = schedule_awaits_hosts(&of->schedule, daemon_now(), lacks);

    if (lacks && !awaits)
        snprintf(s->problem, sizeof s->problem,
                 "a host that may have guests of it is absent or unknown here: see `violin env "
                 "show %s` in the domain %s",
                 of->is.name, of->is.home);
    return awaits;
}

static void conclude(void *survey)
{
    struct survey *s = survey;
    struct replication *of = replicas_of_env(s->d, &s->env);
    struct replica *r;

    if (!of)
        return;

    bool awaits_hosts = judge_hosts(s, of);
    match(s, of, false);
    match(s, of, true);
    for (struct sighting *seen = s->seen; seen < s->seen + s->n_seen; seen++)
        if (!seen->replica)
            add_replica(s, of, seen);

    LIST_FOREACH (r, &of->replicas, link) {
        const struct sighting *seen = sighting_of(s, r);

        if (seen)
            take_sighting(r, seen);
        else
            take_absence(s, r, awaits_hosts);
    }
    replication_store_gone(s->d, of);

    /* If nothing was seen, its first guests may be about to be made. */
    memcpy(of->problem, s->problem, sizeof of->problem);
    schedule_surveyed(&of->schedule, daemon_now(), !s->problem[0] && s->n_seen);
    s->d->replicas->may_prune = true;
}

static const struct gather_kind surveying = {.method = CALL_REPLICA,
                                             .at_once = 8,
                                             .size = sizeof(struct survey),
                                             .question = ask,
                                             .answer = take_page,
                                             .done = conclude};

static void keep_definition(struct daemon *d, const struct replication *r)
{
    struct replication_record next = r->is;
    struct gossip_record now;

    if (!gossip_record_get(d->gossip, ENV_RECORD_DEFINITION, &next.env, &now) ||
        now.len > sizeof next.definition)
        return;
    if (now.len == next.definition_len && !memcmp(now.bytes, next.definition, now.len))
        return;

    memcpy(next.definition, now.bytes, now.len);
    next.definition_len = (unsigned)now.len;
    (void)replication_put(d, &next);
}

void survey_begin(struct daemon *d, struct replication *r)
{
    const struct env *e = envs_by_id(d, &r->is.env);
    struct survey *s = gather_new(d->gathers, &surveying);

    if (!s) {
        schedule_surveyed(&r->schedule, daemon_now(), false);
        return;
    }

    s->d = d;
    s->env = r->is.env;
    s->is_at_home = abroad_is_ours(d, e);
    if (!replication_obstacle(d, e, s->problem, sizeof s->problem)) {
        keep_definition(d, r);
        add_hosts(s, r, e);
    }
    gather_begin(s, s->n_hosts);
}

void survey_take_leave(struct daemon *d, const struct vi_id *env)
{
    const struct replica_question q = {.verb = REPLICA_FORGET, .env = *env};
    const struct env *e = envs_by_id(d, env);

    (void)replica_ask(d, &d->me.id, &q, NULL, NULL);
    for (unsigned i = 0; e && i < e->n_participants; i++)
        (void)replica_ask(d, &e->participants[i], &q, NULL, NULL);
}
