/* Finds an environment's guests, and tells each guest's schedule what was found.
 *
 * In the environment's home, the roster says which guests there are and where, also while they
 * migrate. Their hosts are then asked what they offer. No host tells another domain its roster, so
 * a receiver abroad has only those answers, and counts whether it has asked all hosts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/blocks.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/replicas/internal.h"

#define MEMBERS_MOST 256 /* of a large domain, that are asked although they take no part */
/* With this one, a representative, and each guest's present, announced and former host. */
#define HOSTS_MOST (2 + ENV_PARTICIPANTS + 3 * REPLICAS_MAX + MEMBERS_MOST)

struct asked_host {
    struct vi_id id, after;
    bool takes_part; /* otherwise its silence is no problem by itself */
    bool is_extra;   /* the home doesn't count it among the environment's hosts */
    bool has_answered, has_refused;
};

struct sighting {
    struct replica_guest guest;
    struct vi_id host;
    bool is_offered; /* otherwise only the roster has it */
    struct replica *replica;
};

struct survey {
    struct daemon *d;
    struct vi_id env;
    char problem[REPLICA_WHY];
    char refusal[REPLICA_WHY]; /* of a host that takes no part any more, but has had a guest */
    struct vi_id doubtful;     /* a host that may have any guest that wasn't seen; zero: none */
    uint32_t every_s;
    struct guest_choice chosen;
    bool is_at_home, has_heard_home;
    bool has_trails;   /* a guest that the roster lacks can't be on its way */
    bool lacks_domain; /* the roster knows of further hosts abroad */
    bool is_recovered; /* in this domain, so the home is expected to be silent */
    bool lacks_home;   /* some of it is, indeed */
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
    if (envs_successor(d, &e->def.id))
        return vi_fail(VI_ESTATE, why, cap, "this domain has adopted it: replicate `%s` instead",
                       envs_successor(d, &e->def.id)->def.name);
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
    if (!vi_id_is_zero(id) && !find_host(s, id) && s->n_hosts < HOSTS_MOST)
        s->host[s->n_hosts++] = (struct asked_host){.id = *id, .takes_part = takes_part};
}

static void note_absent(void *survey, const struct absent_host *h, const struct env *e)
{
    struct survey *s = survey;

    if (!h->guests || !vi_id_equal(&e->def.id, &s->env))
        return;

    s->doubtful = h->id;
    if (source_is_missed(s->d, h, e))
        snprintf(s->problem, sizeof s->problem, "%s doesn't answer", h->name);
}

static void note_absent_with_stopped(void *survey, const struct absent_host *h, const struct env *e)
{
    struct survey *s = survey;

    if (!vi_id_equal(&e->def.id, &s->env) || sleep_sleeps(s->d, &h->id))
        return;
    s->doubtful = h->id;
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
    (void)envs_absent(s->d, note_absent, s);
    (void)envs_absent_with_stopped(s->d, note_absent_with_stopped, s);
}

/* ---- the answers ---- */

static bool is_in_domain(const struct survey *s, const struct vi_id *host)
{
    return vi_id_equal(host, &s->d->me.id) || net_is_listed(s->d, host);
}

static void say_too_many(struct survey *s)
{
    snprintf(s->problem, sizeof s->problem,
             "it has more than %d guests, with the removed ones that still have points",
             REPLICAS_MAX);
}

/* Of two hosts that claim a guest, the later owner counts. False: there are too many. */
static bool note_guest(struct survey *s, const struct vi_id *host, const struct replica_guest *g,
                       bool is_offered)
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
        *seen = (struct sighting){.guest = *g, .host = *host, .is_offered = is_offered};
    return true;
}

static bool take_page(void *survey, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct survey *s = survey;
    struct asked_host *h = &s->host[host];
    struct replica_answer a;

    replica_read_answer(s->d, &h->id, err, body, len, &a);

    bool is_excused = s->is_recovered && !is_in_domain(s, &h->id);
    s->lacks_home |= a.code && h->takes_part && is_excused;
    if (a.code && h->takes_part && !is_excused) {
        memcpy(s->problem, a.why, sizeof s->problem);
        s->doubtful = h->id;
    } else if (a.code && !err) {
        memcpy(s->refusal, a.why, sizeof s->refusal);
        h->has_refused = true;
    }
    if (a.code)
        return false;

    s->has_heard_home |= a.is_from_home;
    s->n_wanted = MAX(s->n_wanted, a.n_hosts);
    /* The gossip may still list a host that has just left the environment. If that host were
     * counted, it would make up for an absent one. */
    h->takes_part &= !a.takes_no_part;
    for (const struct replica_guest *g = a.guest; g < a.guest + a.n_guests; g++) {
        if (vi_id_compare(&g->uuid, &h->after) <= 0 || !note_guest(s, &h->id, g, true))
            return false;
        h->after = g->uuid;
    }
    h->has_answered = a.n_guests < REPLICA_PAGE;
    return !h->has_answered;
}

static int write_question(const struct survey *s, unsigned host, uint8_t out[CALL_BODY_MAX])
{
    const struct replica_question q = {.verb = REPLICA_GUESTS,
                                       .env = s->env,
                                       .guest = s->host[host].after,
                                       .every_s = s->every_s,
                                       .chosen = s->chosen};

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

/* Its host refuses this one, has just fallen silent, or has the guest between two states. */
static void take_unoffered(struct survey *s, struct replica *r)
{
    const struct asked_host *its = find_host(s, &r->source);

    if (its && !its->has_answered)
        schedule_not_found(&r->of->schedule, &r->schedule, daemon_now(), ABSENCE_DOUBTFUL);
    else
        schedule_found_busy(&r->of->schedule, &r->schedule, daemon_now());
    if (!r->schedule.is_due)
        return;

    if (its && !its->has_answered && (its->has_refused || s->problem[0]))
        memcpy(r->problem, its->has_refused ? s->refusal : s->problem, sizeof r->problem);
    else
        snprintf(r->problem, sizeof r->problem,
                 "%s has it, but offers no round of it: see `violin guest show %s`",
                 net_member_name(s->d, &r->source), r->name);
}

static void take_sighting(struct survey *s, struct replica *r, const struct sighting *seen)
{
    struct schedule *schedule = &r->of->schedule;
    const enum replica_omission omission = seen->guest.omission;

    memcpy(r->name, seen->guest.name, sizeof r->name);
    r->guest = seen->guest.uuid;
    r->source = seen->host;
    r->gone_since = 0;
    r->is_purged = false;
    schedule_found(&r->schedule);
    if (replica_leave_out_if_unchosen(r))
        return;

    if (!seen->is_offered) {
        take_unoffered(s, r);
        return;
    }

    if (r->omission || omission)
        snprintf(r->problem, sizeof r->problem, "%s",
                 omission == OMITS_LEFT_TO_XL && r->schedule.is_due ? omission_text(omission) : "");
    r->omission = omission;
    r->likeness = seen->guest.likeness;
    r->n_disks = seen->guest.n_disks;
    if (omission)
        schedule_omitted(schedule, &r->schedule, daemon_now(), omission != OMITS_COVERED_NEIGHBOUR);
}

/* A silent host is remembered as its source. Otherwise the guest would count as removed once the
 * gossip has forgotten that host. */
static void take_absence(struct survey *s, struct replica *r, bool awaits_hosts)
{
    const struct asked_host *last = find_host(s, &r->source);
    bool was_gone = schedule_is_gone(&r->schedule), has_left = !last || last->has_answered;
    bool may_be_at_home = s->lacks_home && !is_in_domain(s, &r->source);
    bool is_certain = has_left && vi_id_is_zero(&s->doubtful) && !s->problem[0] && !may_be_at_home;

    if (has_left && awaits_hosts) /* it may be on one of those */
        return;
    if (has_left && !vi_id_is_zero(&s->doubtful))
        r->source = s->doubtful;
    schedule_not_found(&r->of->schedule, &r->schedule, daemon_now(),
                       !is_certain     ? ABSENCE_DOUBTFUL
                       : s->has_trails ? ABSENCE_PROVEN
                                       : ABSENCE_LIKELY);

    if (schedule_is_gone(&r->schedule) || r->omission == OMITS_UNCHOSEN)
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
        bool has_guests = !vi_id_is_zero(&h->after) && !h->is_extra;

        n += (h->takes_part || has_guests) && (s->is_at_home || !is_in_domain(s, &h->id));
    }
    return s->lacks_domain || n < s->n_wanted || !(s->is_at_home || s->has_heard_home);
}

/* True: the hosts that are lacking may still be heard of. */
static bool judge_hosts(struct survey *s, struct replication *of)
{
    s->lacks_home |= s->is_recovered && lacks_hosts(s);

    bool lacks = !s->problem[0] && !s->is_recovered && lacks_hosts(s);
    bool awaits = schedule_awaits_hosts(&of->schedule, daemon_now(), lacks);

    if (lacks && !awaits)
        snprintf(s->problem, sizeof s->problem,
                 "a host that may have guests of it is absent or unknown here: see `violin env "
                 "show %s` in the domain %s",
                 of->is.name, of->is.home);
    return awaits;
}

/* One that isn't may be a known guest with a new UUID. */
static bool are_all_offered(const struct survey *s)
{
    for (unsigned i = 0; i < s->n_seen; i++)
        if (!s->seen[i].is_offered)
            return false;
    return true;
}

/* By its name only if no host can have it under its UUID. NULL: it wasn't seen. */
static const struct replica_guest *seen_as(const struct survey *s, const struct chosen_guest *g,
                                           bool is_complete)
{
    const struct replica_guest *namesake = NULL;

    for (const struct sighting *seen = s->seen; seen < s->seen + s->n_seen; seen++) {
        if (chosen_has_uuid(g, &seen->guest.uuid))
            return &seen->guest;
        if (chosen_has_name(g, seen->guest.name))
            namesake = &seen->guest;
    }

    bool lacks_uuid = vi_all_zeros(g->uuid, sizeof g->uuid);
    return lacks_uuid || is_complete ? namesake : NULL;
}

/* Notes new names and UUIDs. After a failure, the next survey tries again. */
static void follow_chosen(const struct survey *s, const struct replication *of, bool awaits_hosts)
{
    const bool is_complete = !awaits_hosts && !s->problem[0] && vi_id_is_zero(&s->doubtful);
    const struct guest_choice *was = &of->is.chosen;
    struct replication_record next = of->is;

    next.chosen = (struct guest_choice){.kind = was->kind};
    for (const struct chosen_guest *g = was->guest; g < was->guest + was->n; g++) {
        const struct replica_guest *seen = seen_as(s, g, is_complete);
        choice_add(&next.chosen, seen ? chosen_guest_of(&seen->uuid, seen->name) : *g);
    }
    if (!choice_equal(&next.chosen, was))
        (void)replication_put(s->d, &next);
}

static void conclude(void *survey)
{
    struct survey *s = survey;
    struct replication *of = replicas_of_env(s->d, &s->env);
    struct replica *r;

    if (!of)
        return;

    s->has_trails &= are_all_offered(s);
    bool awaits_hosts = judge_hosts(s, of);
    follow_chosen(s, of, awaits_hosts);
    match(s, of, false);
    match(s, of, true);
    for (struct sighting *seen = s->seen; seen < s->seen + s->n_seen; seen++)
        if (!seen->replica)
            add_replica(s, of, seen);

    LIST_FOREACH (r, &of->replicas, link) {
        const struct sighting *seen = sighting_of(s, r);

        if (seen)
            take_sighting(s, r, seen);
        else
            take_absence(s, r, awaits_hosts);
    }
    replication_store_guests(s->d, of);

    /* If nothing was seen, its first guests may be about to be made. */
    memcpy(of->problem, s->problem, sizeof of->problem);
    schedule_surveyed(&of->schedule, daemon_now(), !s->problem[0] && s->n_seen);
    prune_consider(s->d, NULL);
    replication_answer(s->d, of);
    if (of->is.is_stopped) /* its questions may have come after the news of that */
        survey_take_leave(s->d, of, false);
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

/* A silent domain has no hosts that are known to have guests, or the roster would list them. */
static void take_silence(struct survey *s, const struct roster *roster, const struct roster_host *h)
{
    s->lacks_domain |= h->reply == ROSTER_PARTLY;
    if (h->reply == ROSTER_ANSWERS || h->whole_domain)
        return;

    s->has_trails = false;
    if (!h->ends_trail)
        return;
    s->doubtful = h->id;
    snprintf(s->problem, sizeof s->problem, "%s %s", ROSTER_HOST_NAME(roster, h),
             roster_reply_text(h->reply == ROSTER_ABSENT ? ROSTER_SILENT : h->reply));
}

static void add_extra_host(struct survey *s, const struct vi_id *id)
{
    if (!find_host(s, id) && s->n_hosts < HOSTS_MOST)
        s->host[s->n_hosts++] = (struct asked_host){.id = *id, .is_extra = true};
}

static void add_host_with_stopped(void *survey, const struct absent_host *h, const struct env *e)
{
    struct survey *s = survey;

    if (vi_id_equal(&e->def.id, &s->env))
        add_extra_host(s, &h->id);
}

/* In a large domain, the roster passes over hosts whose only guests are off and no nodes. They say
 * so in the gossip, but that may lag. And only a witness, which needs no guests, counts an absent
 * host whose guests await their failover. */
static void add_members(struct survey *s)
{
    (void)envs_living_with_stopped(s->d, add_host_with_stopped, s);

    const unsigned most = s->n_hosts + MEMBERS_MOST;
    struct gossip_member m;

    for (size_t pos = 0; s->n_hosts < most && gossip_member_next(s->d->gossip, &pos, &m);)
        if (m.state == GOSSIP_ALIVE)
            add_extra_host(s, &m.id);
    s->has_trails = false;
}

/* A trail that ends at a silent host may be older than its guest's removal. */
static bool is_outdated_trail(const struct survey *s, const struct roster_row *row)
{
    const struct replication *of = replicas_of_env(s->d, &s->env);
    const struct replica *r;

    if (!of || !row->in_transit)
        return false;
    LIST_FOREACH (r, &of->replicas, link)
        if (r->gone_since && vi_id_equal(&r->guest, &row->is.id))
            return true;
    return false;
}

static void take_roster(struct survey *s, const struct roster *roster)
{
    s->has_trails = !roster->unasked;
    for (const struct roster_host *h = roster->host; h < roster->host + roster->n_hosts; h++)
        take_silence(s, roster, h);

    for (const struct roster_row *row = roster->row; row < roster->row + roster->n_rows; row++) {
        const struct vi_id *host = &roster->host[row->host].id;
        struct replica_guest guest = {.uuid = row->is.id};

        if (!vi_id_equal(&row->is.env, &s->env) || !strcmp(row->is.state, ROSTER_RESTORING) ||
            is_outdated_trail(s, row))
            continue;
        snprintf(guest.name, sizeof guest.name, "%s", row->is.name);
        vi_text_make_printable(guest.name);
        if (note_guest(s, host, &guest, false))
            add_extra_host(s, host);
    }
    if (gossip_is_large(s->d->gossip) || !vi_id_is_zero(&s->doubtful))
        add_members(s);
}

/* roster: NULL abroad. */
static void ask_hosts(struct daemon *d, struct replication *r, const struct roster *roster)
{
    const struct env *e = envs_by_id(d, &r->is.env);
    struct survey *s = gather_new(d->gathers, &surveying);

    if (!s) {
        schedule_surveyed(&r->schedule, daemon_now(), false);
        replication_answer(d, r);
        return;
    }

    s->d = d;
    s->env = r->is.env;
    s->every_s = r->is.is_stopped ? 0 : r->is.every_s;
    s->chosen = r->is.chosen;
    s->is_at_home = abroad_is_ours(d, e);
    s->is_recovered = !s->is_at_home && apart_recovered_epoch(d, &s->env);
    if (!replication_obstacle(d, e, s->problem, sizeof s->problem)) {
        keep_definition(d, r);
        add_hosts(s, r, e);
        if (roster)
            take_roster(s, roster);
    }
    gather_begin(s, s->n_hosts);
}

static void on_roster(struct roster *roster)
{
    struct daemon *d = roster->call;
    struct replication *r = d->stopping ? NULL : replicas_of_env(d, &roster->question.env);

    if (r)
        ask_hosts(d, r, roster);
}

void survey_begin(struct daemon *d, struct replication *r)
{
    const struct roster_question q = {.env = r->is.env, .remembered = true};

    if (!abroad_is_ours(d, envs_by_id(d, &r->is.env))) {
        ask_hosts(d, r, NULL);
    } else if (!remote_ask_roster(d, &q, on_roster, d)) {
        schedule_surveyed(&r->schedule, daemon_now(), false);
        replication_answer(d, r);
    }
}

void survey_take_leave(struct daemon *d, const struct replication *r, bool drops_bases)
{
    const struct replica_question q = {.verb = drops_bases ? REPLICA_FORGET : REPLICA_GUESTS,
                                       .env = r->is.env,
                                       .has_stopped = true};
    const struct env *e = envs_by_id(d, &r->is.env);
    struct survey *s = e ? calloc(1, sizeof *s) : NULL;

    if (!s)
        return;

    s->d = d;
    s->env = r->is.env;
    s->is_at_home = abroad_is_ours(d, e);
    add_hosts(s, r, e);
    for (unsigned i = 0; i < s->n_hosts; i++)
        (void)replica_ask(d, &s->host[i].id, &q, NULL, NULL);
    free(s);
}
