/* Finds the hosts among which a job chooses: the hook `candidates` of core.h. The job repeats its
 * question until they have said how loaded they are.
 *
 * Of another domain only the representative is known. It invites hosts to take part in the
 * environment, and their presence then tells their keys and addresses, as for a move. */
#include "peer/daemon/provision/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/provision/core_internal.h"

#define ABANDONED     (3 * VI_SEC)  /* a job that hasn't asked for so long has ended */
#define JUDGING_MOST  (10 * VI_SEC) /* then hosts are left out that haven't described their CPUs */
#define INVITE_EVERY  (500 * VI_MSEC)
#define RECOUNT_EVERY (200 * VI_MSEC)
#define RECOUNT_MOST  (5 * VI_SEC) /* guests may come and go all the time */
/* For the environment to become known there, and again for its hosts to become known here. */
#define INVITE_MOST (20 * VI_SEC)

_Static_assert(PROVISION_DOMAIN > CERT_NAME_MAX && PROVISION_DOMAINS == ENV_ALLOWED,
               "the core has room for all domains");

/* ---- other domains ---- */

static struct place_domain of_summary(const struct federation_summary *s)
{
    return (struct place_domain){s->memory_free_mib * 1024, s->cpu_pct, s->cpu_claimed_pct};
}

unsigned provision_domains(void *daemon, const struct vi_id *env,
                           struct provision_domain out[PROVISION_DOMAINS])
{
    const struct env *e = envs_by_id(daemon, env);
    /* Recovered guests are no nodes to join, as long as their originals may be chosen. */
    bool stays = !e || e->protection.on || apart_awaits_choice(daemon, env);
    unsigned n = stays ? 0 : e->def.n_allowed;

    for (unsigned i = 0; i < n; i++) {
        const struct federation_domain *f = federation_find(daemon, e->def.allowed[i]);
        bool is_heard = f && f->heard && daemon_now() - f->heard <= FEDERATION_STALE;

        snprintf(out[i].name, sizeof out[i].name, "%s", e->def.allowed[i]);
        out[i].is = is_heard ? of_summary(&f->view.summary) : (struct place_domain){0};
    }
    return n;
}

bool provision_domain_of(void *daemon, const struct vi_id *host, char domain[PROVISION_DOMAIN])
{
    struct abroad_host h;

    for (unsigned pos = 0; abroad_next(daemon, NULL, &pos, &h);)
        if (vi_id_equal(&h.id, host)) {
            snprintf(domain, PROVISION_DOMAIN, "%s", h.domain);
            return true;
        }
    return false;
}

/* ---- a search ---- */

/* The job's own, or else the one that has been idle for longest. */
static struct host_search *search_of(struct daemon *d, const struct provision_search *q)
{
    struct host_search *all = d->provision->search, *s = all;

    for (unsigned i = 0; i < PROVISION_SEARCHES && !vi_id_equal(&s->job, &q->job); i++)
        if (vi_id_equal(&all[i].job, &q->job) || all[i].polled < s->polled)
            s = &all[i];
    if (!vi_id_equal(&s->job, &q->job) || strcmp(s->domain, q->domain) != 0 ||
        daemon_now() - s->polled > ABANDONED) {
        *s = (struct host_search){
            .job = q->job, .began = daemon_now(), .since = daemon_now(), .loads.d = d};
        snprintf(s->domain, sizeof s->domain, "%s", q->domain);
        vi_rng_id(&d->rng, &s->loads.subject);
    }
    s->polled = daemon_now();
    return s;
}

/* NULL: its job has gone on without the answer. */
static struct host_search *waiting(struct daemon *d, const struct vi_id *subject)
{
    struct host_search *all = d->provision->search;

    for (struct host_search *s = all; s < all + PROVISION_SEARCHES; s++)
        if (vi_id_equal(&s->loads.subject, subject))
            return s;
    return NULL;
}

static void on_loads(const struct provision_loads *l)
{
    struct host_search *s = waiting(l->d, &l->subject);
    if (!s)
        return;

    s->loads.n = 0;
    for (const struct place_host *h = l->host; h < l->host + l->n; h++)
        if (h->load.total_kb && !h->load.draining)
            s->loads.host[s->loads.n++] = *h;
    s->stage =
        s->domain[0] && !federation_is_one_way(l->d, s->domain) ? SEARCH_JUDGES : SEARCH_OVER;
    s->since = daemon_now();
}

static void ask_loads(struct host_search *s)
{
    s->loads.done = on_loads;
    s->stage = provision_ask_loads(&s->loads) ? SEARCH_OVER : SEARCH_ASKS;
}

static void search_at_home(struct daemon *d, struct host_search *s,
                           const struct provision_search *q)
{
    const struct place_guest g = {.kb = q->spec->kb, .vcpus = q->spec->vcpus};

    s->loads.n = provision_candidates(d, &g, s->loads.host);
    if (q->place)
        provision_add_place(&s->loads, q->place);
    if (s->loads.n == 1 && vi_id_equal(&s->loads.host[0].id, &d->me.id))
        s->stage = SEARCH_OVER;
    else
        ask_loads(s);
}

/* Returns whether new guests may only lack memory because a host hasn't yet counted what its
 * former guests have freed, as right after a removal. One more guest stands for a head. */
static bool awaits_recount(const struct host_search *s, const struct provision_search *q)
{
    uint64_t slots = 0;
    bool is_any_outdated = false;
    if (q->domain[0] || q->place || !q->spec->kb || daemon_now() - s->began > RECOUNT_MOST)
        return false;

    for (const struct place_host *h = s->loads.host; h < s->loads.host + s->loads.n; h++) {
        slots += h->load.free_kb / q->spec->kb;
        is_any_outdated |= h->load.is_outdated;
    }
    return is_any_outdated && slots <= q->nodes;
}

/* ---- abroad ---- */

static void refuse(struct host_search *s, const char *why)
{
    provision_say(s->refusal, why[0] ? why : "it gives no reason");
    s->stage = SEARCH_OVER;
}

static void fetch_images(struct daemon *d, struct host_search *s, const struct provision_search *q)
{
    const uint8_t *images[PROVISION_IMAGES];
    bool waits = false, fails = false;

    for (unsigned i = provision_spec_images(q->spec, images); i--;) {
        int err = images_obtain(d, images[i], &q->env);
        waits |= err == VI_EAGAIN;
        fails |= err && err != VI_EAGAIN;
    }

    if (fails || daemon_now() - s->since > PROVISION_FETCH_MOST) {
        refuse(s, "this host can't fetch their images, to pass them on");
    } else if (!waits) {
        s->stage = SEARCH_INVITES;
        s->since = daemon_now();
    }
}

/* A host gets a seed only from the host that orders the guest. */
static bool has_seed(struct daemon *d, struct host_search *s, const struct provision_search *q)
{
    int err = q->spec->cloud ? images_obtain(d, q->spec->disk[q->spec->n_disks - 1], &q->env) : 0;

    if (err && err != VI_EAGAIN)
        refuse(s,
               "this host can't fetch their seed: use one with `operate`, or `violin env apply`");
    return !err;
}

struct invitation {
    struct daemon *d;
    struct vi_id subject;
};

/* Any other error may mean that the environment isn't known there yet. */
static void on_invited(void *arg, int err, const uint8_t *body, size_t len)
{
    const struct invitation *i = arg;
    struct host_search *s = waiting(i->d, &i->subject);
    struct provision_answer a;

    free(arg);
    if (!s || s->stage != SEARCH_INVITES)
        return;

    s->inviting = false;
    if (err || decode_as(provision_answer, &a, body, len))
        return;

    if (a.state != GUEST_LEASED || !a.hosts) {
        refuse(s, a.why);
        return;
    }
    s->since = s->invited ? s->since : daemon_now();
    s->invited = a.hosts;
}

/* Returns its length, or an error. */
static int write_invitation(const struct provision_search *q, const struct env *e,
                            uint8_t out[PROVISION_QUESTION_MAX])
{
    uint8_t bytes[HV_DESCRIPTION_MAX];
    struct hv_description node;
    int len = provision_describe(q->spec, &q->job, &q->env, e->def.name, 1, &node);

    if (len || (len = hv_description_encode(&node, bytes, sizeof bytes)) < 0)
        return len;

    const struct provision_question invitation = {PROVISION_ASK_INVITE, q->job,
                                                  .env = q->env,        .number = q->nodes,
                                                  .len = (size_t)len,   .description = bytes};
    return provision_question_encode(&invitation, out, PROVISION_QUESTION_MAX);
}

static void invite(struct daemon *d, struct host_search *s, const struct provision_search *q,
                   const struct env *e)
{
    uint8_t question[PROVISION_QUESTION_MAX];
    int len = write_invitation(q, e, question);
    struct invitation *i = malloc(sizeof *i);
    struct vi_id rep;

    if (i)
        *i = (struct invitation){d, s->loads.subject};
    s->again = daemon_now() + INVITE_EVERY;
    s->inviting = i && len > 0 && abroad_representative(d, q->domain, &rep) &&
                  !calls_ask(d->calls, daemon_now(), &rep, CALL_ENVMAKE, question, (size_t)len,
                             on_invited, i);
    if (!s->inviting)
        free(i);
}

static void list_known(struct daemon *d, struct host_search *s, const struct env *e)
{
    struct abroad_host h;

    s->loads.n = 0;
    for (unsigned pos = 0; s->loads.n < PROVISION_HOSTS && abroad_next(d, e, &pos, &h);)
        if (!h.absent && !h.given_up && !strcmp(h.domain, s->domain))
            s->loads.host[s->loads.n++] = (struct place_host){.id = h.id};
}

/* A host may never follow the invitation, so the job goes on without it in the end. */
static void await_hosts(struct daemon *d, struct host_search *s, const struct provision_search *q)
{
    const struct env *e = envs_by_id(d, &q->env);
    bool is_late = !e || daemon_now() - s->since > INVITE_MOST;

    if (e)
        list_known(d, s, e);
    if (s->invited && s->loads.n && (is_late || s->loads.n >= s->invited))
        ask_loads(s);
    else if (is_late)
        refuse(s, s->invited ? "none of its hosts has answered" : "it doesn't answer");
    else if (!s->inviting && daemon_now() >= s->again)
        invite(d, s, q, e);
}

/* Leaves out the hosts from which nodes couldn't return. A turn needs all hosts of its place. */
static void judge_hosts(struct daemon *d, struct host_search *s, const struct provision_search *q)
{
    struct provision_loads *l = &s->loads;
    char why[PROVISION_WHY];

    for (unsigned i = 0; i < l->n;) {
        struct place_host *h = &l->host[i];
        int err = places_way_back(d, envs_by_id(d, &q->env), &h->id, h->load.cpu, why, sizeof why);

        if (err == VI_EAGAIN && daemon_now() - s->since <= JUDGING_MOST)
            return;
        if (err && (l->n == 1 || (q->place && turn_place_nodes_on(q->place, &h->id)))) {
            refuse(s, err == VI_EAGAIN ? "its hosts don't say what CPUs they have" : why);
            return;
        }
        if (err)
            memmove(h, h + 1, (--l->n - i) * sizeof *h);
        else
            i++;
    }
    s->stage = SEARCH_OVER;
}

int provision_search(void *daemon, const struct provision_search *q,
                     struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY])
{
    struct host_search *s = search_of(daemon, q);

    if (s->stage == SEARCH_NEW && q->domain[0])
        s->stage = SEARCH_FETCHES;
    else if (s->stage == SEARCH_NEW && daemon_now() >= s->again && has_seed(daemon, s, q))
        search_at_home(daemon, s, q);
    if (s->stage == SEARCH_FETCHES)
        fetch_images(daemon, s, q);
    if (s->stage == SEARCH_INVITES)
        await_hosts(daemon, s, q);
    if (s->stage == SEARCH_JUDGES)
        judge_hosts(daemon, s, q);
    if (s->stage == SEARCH_OVER && awaits_recount(s, q)) {
        s->stage = SEARCH_NEW;
        s->again = daemon_now() + RECOUNT_EVERY;
    }
    if (s->stage != SEARCH_OVER)
        return VI_EAGAIN;

    s->polled = 0;
    if (s->refusal[0])
        return vi_fail(VI_EREFUSED, why, PROVISION_WHY, "%s", s->refusal);
    memcpy(out, s->loads.host, s->loads.n * sizeof *out);
    return (int)s->loads.n;
}
