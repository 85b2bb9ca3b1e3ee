/* The representative's book of hosts and jobs: it takes their messages in, forgets who is silent,
 * and has a decision made after each change and once a period. */
#include "policy/turns/internal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"

#define GRACE_PERIODS 2 /* in which a new representative hears from all hosts */
#define DECISION_GAP  (20 * VI_MSEC)
/* A job ends on all its hosts at once, but their reports don't come at once. */
#define ENDING_TAKES (60 * VI_MSEC)
#define NOTICED_PART 32 /* of a room's memory; guests grow and shrink by less all the time */

_Static_assert(TURN_JOBS <= ID_INDEX_PLACES && TURN_HOSTS <= ID_INDEX_PLACES, "each has an index");

bool turns_knows_all(const struct turns *s, vi_time now)
{
    return s->represents_since && now >= s->represents_since + GRACE_PERIODS * s->cfg.period;
}

static void note_news(struct turn_book *b, vi_time when)
{
    b->has_news = true;
    b->decide_at = turn_sooner(b->decide_at,
                               when > b->decided + DECISION_GAP ? when : b->decided + DECISION_GAP);
}

/* ---- hosts ---- */

/* NULL: the first `most` places are taken. */
static struct turn_host *host_of(struct turn_book *b, const struct vi_id *id, unsigned most)
{
    unsigned at = id_index_find(&b->hosts, id);
    if (at != ID_INDEX_NONE)
        return &b->host[at];

    for (at = 0; at < most && b->host[at].used;)
        at++;
    if (at == most)
        return NULL;

    b->host[at] = (struct turn_host){.used = true, .id = *id, .summary.id = *id};
    b->n_hosts += at == b->n_hosts;
    id_index_put(&b->hosts, at, id);
    return &b->host[at];
}

static void set_room(struct turn_host *h, vi_time now, struct turn_room room)
{
    h->is = room;
    h->is.takes_nodes &= now >= h->deaf_until;
    if (room.all_cpus > h->most_cpus)
        h->most_cpus = room.all_cpus;
}

/* A host without jobs doesn't report, so all its load is that of other guests. */
static void take_summary(struct turns *s, vi_time now, const struct place_host *p)
{
    struct turn_host *h = host_of(s->book, &p->id, TURN_IDLE_HOSTS);

    s->book->hosts_left_out += !h;
    if (h)
        h->summary = *p;
    if (!h || turn_line_is_up(s, now, &h->line))
        return;

    const struct policy_load *l = &p->load;
    set_room(h, now, turn_room_of(l, l->demand_pct + l->dormant_pct, l->yielding_pct));
    h->is.takes_nodes &= p->age <= POLICY_FRESH;
    h->is_known = true;
}

static void refresh_hosts(struct turns *s, vi_time now)
{
    const struct turns_hooks *hooks = &s->cfg.hooks;
    struct place_host p = {s->cfg.self, .load = *policy_own_load(s->cfg.policy)};
    struct turn_book *b = s->book;

    for (struct turn_host *h = b->host; h < b->host + b->n_hosts; h++) {
        h->is_known = turn_line_is_up(s, now, &h->line);
        if (!h->is_known)
            h->is = (struct turn_room){.speed = h->is.speed};
    }

    b->hosts_left_out = 0;
    take_summary(s, now, &p);
    for (size_t pos = 0; hooks->next_peer(hooks->domains.arg, now, &pos, &p);)
        take_summary(s, now, &p);

    for (unsigned i = 0; i < b->n_jobs; i++)
        for (unsigned k = 0; k < b->order[i]->n_spots; k++)
            b->order[i]->spot[k].host->is_known = true;
    for (unsigned i = 0; i < b->n_hosts; i++)
        if (b->host[i].used && !b->host[i].is_known) {
            id_index_drop(&b->hosts, i);
            b->host[i] = (struct turn_host){0};
        }
    b->refreshed = now;
}

static void unsettle(const struct turns *s, vi_time now, struct turn_host *h)
{
    if (now >= h->settles_at || h->is.kb > h->former_kb)
        h->former_kb = h->is.kb;
    h->settles_at = now + s->cfg.period + VI_SEC;
}

static void take_room(struct turns *s, vi_time now, const struct vi_id *from,
                      const struct turn_msg *m)
{
    struct turn_host *h = host_of(s->book, from, TURN_HOSTS);
    bool was_silent = h && !turn_line_is_up(s, now, &h->line);
    enum turn_news news = h ? turn_line_hear(&h->line, now, from, m) : TURN_OUTDATED;
    if (news == TURN_OUTDATED)
        return;

    if (was_silent) {
        h->deaf_until = 0;
        h->reported_at = now + s->cfg.period;
    }
    if (m->room.kb < h->is.kb - h->is.kb / NOTICED_PART)
        unsettle(s, now, h);
    set_room(h, now, m->room);
    if (news == TURN_NEWS || was_silent)
        note_news(s->book, now + ENDING_TAKES);

    struct turn_msg answer = {.kind = TURN_MSG_ORDER};
    if (m->wants_answer)
        turn_renewal_grant(s, now, h, m->renewal.digest, &answer.renewal);
    (void)turn_line_say(s, now, &h->line, TURN_SERVER, from, &answer);
}

/* ---- jobs ---- */

struct turn_job *turn_job_find(const struct turn_book *b, const struct vi_id *id)
{
    unsigned at = b ? id_index_find(&b->jobs, id) : ID_INDEX_NONE;

    return at == ID_INDEX_NONE ? NULL : b->by_slot[at];
}

/* Returns the longest estimate that the job's starts have given it. */
static uint32_t run_time_of(const struct turn_job *j, uint32_t of_env, uint32_t so_far)
{
    uint64_t seconds = j->serial ? j->wish.run_time_s : of_env;
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        seconds = vi_greater(seconds, x->is.run_time_s);
    if (!seconds) /* its wish has ended, and its nodes aren't reported yet */
        seconds = so_far ? so_far : of_env;
    return (uint32_t)vi_greater(seconds, j->joined_s);
}

/* Returns the environment's `run-time`. One that isn't known yet is taken for one of this domain
 * without any. */
static uint32_t read_terms(const struct turns *s, struct turn_job *j)
{
    const struct turns_hooks *h = &s->cfg.hooks;
    const uint32_t so_far = j->terms.run_time_s;

    if (!h->terms(h->domains.arg, &j->env, &j->terms) ||
        !h->domains.env(h->domains.arg, &j->env, &j->is)) {
        j->terms = (struct turn_terms){0};
        j->is = (struct envmove_env){.at_home = true};
    }

    const uint32_t of_env = j->terms.run_time_s;
    j->terms.run_time_s = of_env ? run_time_of(j, of_env, so_far) : 0;
    return of_env;
}

/* NULL: there is no room for another, or its id is that of another environment's job. */
static struct turn_job *job_of(struct turns *s, vi_time now, const struct vi_id *env,
                               uint32_t serial)
{
    const struct vi_id id = turn_job_id(env, serial);
    struct turn_book *b = s->book;
    struct turn_job *j = turn_job_find(b, &id);
    if (j)
        return j->serial == serial ? j : NULL;
    if (b->n_jobs == TURN_JOBS || !(j = calloc(1, sizeof *j)))
        return NULL;
    if (!(j->spot = turn_grown(NULL, 0, sizeof *j->spot))) {
        free(j);
        return NULL;
    }

    j->id = id;
    j->env = *env;
    j->serial = serial;
    j->known_since = j->whole_at = now;
    while (b->by_slot[j->slot])
        j->slot++;
    b->by_slot[j->slot] = b->order[b->n_jobs++] = j;
    b->n_slots += j->slot == b->n_slots;
    id_index_put(&b->jobs, j->slot, &id);
    (void)read_terms(s, j);
    return j;
}

static void free_job(struct turn_job *j)
{
    free(j->spot);
    free(j->away);
    free(j);
}

/* They are in the order of their hosts' ids, so that each representative pairs them alike. */
struct turn_spot *turn_spot_of(struct turn_job *j, struct turn_host *h, vi_time now)
{
    unsigned at = 0;

    while (at < j->n_spots && vi_id_compare(&j->spot[at].host->id, &h->id) < 0)
        at++;
    if (at < j->n_spots && j->spot[at].host == h)
        return &j->spot[at];

    struct turn_spot *all = turn_grown(j->spot, j->n_spots, sizeof *all);
    if (!all)
        return NULL;

    memmove(&all[at + 1], &all[at], (j->n_spots++ - at) * sizeof *all);
    all[at] = (struct turn_spot){h, .line.heard_at = now};
    j->spot = all;
    return &all[at];
}

/* The hosts have kept what the last representative has decided. */
static void inherit(const struct turns *s, vi_time now, struct turn_job *j, struct turn_spot *x,
                    const struct turn_msg *m)
{
    if (m->report.is_held && !j->saving.is_ordered) {
        j->saving.is_ordered = true;
        j->saving.since = now;
        j->saving.wants_turn |= m->report.is_active;
    }
    /* A head keeps its job in the book while the hosts of all nodes are silent. */
    bool is_back = m->report.running && !j->shape.running && !j->is_planned;
    if (now - j->known_since > turn_lease(s) && !is_back)
        return;

    j->saving.wants_turn |= m->report.is_active;
    j->used_s = fmax(j->used_s, m->times.used_s);
    j->waited_s = fmax(j->waited_s, m->times.waited_s);
    j->parked_s = fmax(j->parked_s, m->times.parked_s);
    j->seen.used_s = fmax(j->seen.used_s, m->times.used_s);
    j->seen.waited_s = fmax(j->seen.waited_s, m->times.waited_s);
    if (m->report.all_nodes > j->nodes_known) {
        j->nodes_known = m->report.all_nodes;
        j->has_lost_host = true;
    }
    if (turns_knows_all(s, now))
        return;

    j->is_parked |= m->report.is_parked;
    x->part = m->report.part;
    if (x->part.is_planned) {
        j->is_planned = true;
        j->planned_at = j->progress_at = now;
    }
}

static enum turn_news take_report(struct turns *s, vi_time now, struct turn_job *j,
                                  const struct vi_id *from, const struct turn_msg *m)
{
    struct turn_host *h = host_of(s->book, from, TURN_HOSTS);
    struct turn_spot *x = h ? turn_spot_of(j, h, now) : NULL;
    if (!x)
        return TURN_OUTDATED;

    bool is_first = !x->line.stamp && !x->line.heard_stamp;
    enum turn_news news = turn_line_hear(&x->line, now, from, m);
    if (news != TURN_NEWS)
        return news;

    if (is_first)
        inherit(s, now, j, x, m);
    else if (m->report.failures > x->is.failures && j->is_planned)
        j->has_failed = true;
    if (m->report.running < x->is.running || m->report.saved != x->is.saved)
        unsettle(s, now, h);
    note_news(s->book, m->report.running < x->is.running ? now + ENDING_TAKES : now);
    x->is = m->report;
    return news;
}

/* ---- wishes ---- */

/* Only an environment's home makes and starts its nodes, and only another domain brings them. */
static bool may_wish(const struct turns *s, const struct turn_job *j, const struct vi_id *from,
                     const struct vi_id *domain, enum turn_wish_kind kind)
{
    const struct turns_hooks *h = &s->cfg.hooks;
    bool is_from_home = domain ? vi_id_equal(domain, &j->is.home) : j->is.at_home;

    if (kind == TURN_WISH_NONE)
        return true;
    if (!j->terms.run_time_s || !j->is.allowed)
        return false;
    if (kind != TURN_WISH_MOVE)
        return is_from_home && (domain || h->may_wish(h->domains.arg, from));
    return domain && (!h->domains.allows || h->domains.allows(h->domains.arg, &j->env, domain));
}

bool turn_wish_holds(const struct turns *s, const struct turn_job *j)
{
    const enum turn_wish_kind kind = j->wish.request.kind;

    return kind != TURN_WISH_NONE && vi_id_is_zero(&j->asker) && !j->has_lost_asker &&
           may_wish(s, j, &j->wish_line.peer, NULL, kind);
}

static void begin_attempt(struct turns *s, vi_time now, struct turn_job *j,
                          const struct turn_wish *w)
{
    bool had_wish = j->wish.request.kind != TURN_WISH_NONE;

    /* The nodes of the start before may not be reported yet. */
    if (j->is_planned && w->request.kind == TURN_WISH_START && !w->is_taken)
        j->is_plan_older = true;
    else if (had_wish && w->request.kind != TURN_WISH_NONE)
        turn_plan_end(j);
    if (had_wish)
        turn_away_end(s, now, j, w->request.was_refused);
    j->wish = *w;
    j->wished_at = now;
    j->ran_at_wish = j->shape.running;
    j->judged_at = 0;
    j->answer = (struct turn_answer){0};

    if (w->request.kind != TURN_WISH_NONE && now > s->book->refreshed + VI_SEC)
        refresh_hosts(s, now);
}

/* Returns the seconds that the next decision will add to the job's times. */
static double uncounted_s(const struct turn_book *b, vi_time now, const struct turn_job *j)
{
    return (double)(now - (b->decided > j->known_since ? b->decided : j->known_since)) / VI_SEC;
}

/* A job has one wish at a time. Whoever gets no answer asks again. */
static enum turn_news take_wish(struct turns *s, vi_time now, struct turn_job *j,
                                const struct vi_id *from, const struct vi_id *domain,
                                const struct turn_msg *m)
{
    const struct turn_request *had = &j->wish.request, *r = &m->wish.request;
    bool is_same_asker =
        domain ? vi_id_equal(domain, &j->asker) : vi_id_equal(from, &j->wish_line.peer);

    const uint32_t of_env = read_terms(s, j);
    if ((had->kind != TURN_WISH_NONE && !is_same_asker) || !may_wish(s, j, from, domain, r->kind))
        return TURN_OUTDATED;

    /* A start's wish can overtake the news of its estimate, and would be ranked by the last one. */
    if (had->kind == TURN_WISH_NONE && r->kind != TURN_WISH_NONE && !j->serial &&
        m->wish.run_time_s && m->wish.run_time_s != of_env)
        return TURN_OUTDATED;

    enum turn_news news = turn_line_hear(&j->wish_line, now, from, m);
    j->has_lost_asker = false;
    if (news != TURN_OUTDATED && r->kind != TURN_WISH_NONE && !j->shape.is_active &&
        !j->shape.saved) {
        j->used_s = m->times.used_s;
        j->waited_s = fmax(j->waited_s, m->times.waited_s - uncounted_s(s->book, now, j));
    }
    if (news != TURN_NEWS)
        return news;

    /* One that has ended must not look firm or taken to later decisions. */
    struct turn_wish w = r->kind == TURN_WISH_NONE ? (struct turn_wish){.request = *r} : m->wish;
    if (domain) /* it isn't passed on a second time */
        w.request.domain = (struct vi_id){0};
    j->asker = domain ? *domain : (struct vi_id){0};
    if (r->kind != had->kind || r->attempt != had->attempt || w.is_firm != j->wish.is_firm)
        begin_attempt(s, now, j, &w);
    j->wish = w;
    note_news(s->book, now);
    return news;
}

static void take_row(vi_time now, struct turn_job *j, const struct vi_id *domain,
                     const struct turn_msg *m)
{
    bool is_of_other_domain = j->abroad.nodes && !vi_id_equal(domain, &j->abroad.domain);
    if (!m->row.nodes && is_of_other_domain)
        return; /* it has moved on from there */

    j->abroad = m->row;
    j->abroad.env = j->env;
    j->abroad.serial = j->serial;
    j->abroad.domain = *domain;
    j->abroad.used_s = m->times.used_s;
    j->abroad.waited_s = m->times.waited_s;
    j->abroad.until_s = m->times.until_s;
    j->abroad_at = now;
}

/* ---- messages ---- */

/* Another domain can't fill the book with environments that don't exist. */
static bool may_concern(const struct turns *s, const struct vi_id *domain, const struct turn_msg *m)
{
    const struct envmove_hooks *h = &s->cfg.hooks.domains;
    const struct vi_id job = turn_job_id(&m->env, m->serial);
    struct envmove_env e;

    if (!domain)
        return m->kind == TURN_MSG_ROOM || m->kind == TURN_MSG_REPORT || m->kind == TURN_MSG_WISH;
    if (m->kind == TURN_MSG_ANSWER)
        return turn_job_find(s->book, &job);
    if (!h->env(h->arg, &m->env, &e))
        return false;
    return m->kind == TURN_MSG_WISH || (m->kind == TURN_MSG_ROW && e.at_home &&
                                        (!h->allows || h->allows(h->arg, &m->env, domain)));
}

/* Keeps another domain from filling the book with invented jobs of a real environment. */
static bool has_room_for_visitor(const struct turn_book *b, const struct turn_msg *m)
{
    const struct vi_id job = turn_job_id(&m->env, m->serial);
    unsigned siblings = 0;
    if (!m->serial || turn_job_find(b, &job))
        return true;

    for (unsigned i = 0; i < b->n_jobs; i++)
        siblings += vi_id_equal(&b->order[i]->env, &m->env);
    return b->n_jobs < TURN_JOBS / 2 && siblings < 2 * TURN_NODES;
}

void turn_book_message(struct turns *s, vi_time now, const struct vi_id *from,
                       const struct vi_id *domain, const struct turn_msg *m)
{
    if (!may_concern(s, domain, m) || (!s->book && !(s->book = calloc(1, sizeof *s->book))))
        return;
    if (m->kind == TURN_MSG_ROOM) {
        take_room(s, now, from, m);
        return;
    }

    struct turn_book *b = s->book;
    struct turn_job *j =
        !domain || has_room_for_visitor(b, m) ? job_of(s, now, &m->env, m->serial) : NULL;
    enum turn_news news = TURN_OUTDATED;
    if (!j)
        return;

    if (!domain && !turns_knows_all(s, now))
        j->recalled_cpu_s = fmax(j->recalled_cpu_s, m->times.account_cpu_s);
    if (m->kind == TURN_MSG_REPORT)
        news = take_report(s, now, j, from, m);
    else if (m->kind == TURN_MSG_WISH)
        news = take_wish(s, now, j, from, domain, m);
    else if (m->kind == TURN_MSG_ROW)
        take_row(now, j, domain, m);
    else if ((news = turn_away_answered(j, now, from, domain, m)) == TURN_NEWS)
        note_news(b, now);

    if (news == TURN_SAME && !b->has_news)
        b->send_at = turn_sooner(b->send_at, turn_job_say(s, now, j));
}

/* ---- time ---- */

static bool is_gone(const struct turns *s, vi_time now, const struct turn_job *j)
{
    bool is_abroad = j->abroad.nodes && now - j->abroad_at < turn_lease(s);

    return !j->n_spots && j->wish.request.kind == TURN_WISH_NONE && turn_away_is_over(j) &&
           !is_abroad && !j->has_lost_asker;
}

static void say_all(struct turns *s, vi_time now)
{
    struct turn_book *b = s->book;
    unsigned kept = 0;

    b->send_at = VI_NEVER;
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];

        b->send_at = turn_sooner(b->send_at, turn_job_say(s, now, j));
        if (!is_gone(s, now, j)) {
            b->order[kept++] = j;
            continue;
        }
        id_index_drop(&b->jobs, j->slot);
        b->by_slot[j->slot] = NULL;
        free_job(j);
    }
    b->n_jobs = kept;
}

void turn_book_decide(struct turns *s, vi_time now)
{
    struct turn_book *b = s->book;
    double passed_s = b->decided ? (double)(now - b->decided) / VI_SEC : 0;
    bool is_periodic = now >= b->refreshed + s->cfg.period;

    b->decided = now;
    b->has_news = false;
    if (is_periodic)
        refresh_hosts(s, now);
    b->decide_at = b->refreshed + s->cfg.period;

    for (unsigned i = 0; i < b->n_jobs; i++) {
        (void)read_terms(s, b->order[i]);
        turn_job_update(s, now, b->order[i],
                        fmin(passed_s, (double)(now - b->order[i]->known_since) / VI_SEC));
    }
    if (!turns_knows_all(s, now)) {
        turn_decide_by(b, s->represents_since + GRACE_PERIODS * s->cfg.period);
        return;
    }

    turn_find_overlaps(b);
    for (unsigned i = 0; i < b->n_jobs; i++) {
        struct turn_job *j = b->order[i];

        if (j->joined_s)
            (void)read_terms(s, j);
        j->class = turn_class_of(j, now);
    }
    turn_accounts_update(b, passed_s);
    turn_decide(s, now);
}

void turn_decide_by(struct turn_book *b, vi_time when)
{
    if (when > b->decided)
        b->decide_at = turn_sooner(b->decide_at, when);
}

static bool is_unused(const struct turns *s, vi_time now)
{
    const struct turn_book *b = s->book;

    for (const struct turn_host *h = b->host; !b->n_jobs && h < b->host + b->n_hosts; h++)
        if (turn_line_is_up(s, now, &h->line))
            return false;
    return !b->n_jobs;
}

void turn_book_tick(struct turns *s, vi_time now)
{
    struct turn_book *b = s->book;

    if (now >= b->decide_at)
        turn_book_decide(s, now);
    else if (b->has_news || now < b->send_at)
        return;

    say_all(s, now);
    if (is_unused(s, now))
        turn_book_close(s);
}

void turn_book_close(struct turns *s)
{
    for (unsigned i = 0; s->book && i < s->book->n_jobs; i++)
        free_job(s->book->order[i]);
    free(s->book);
    s->book = NULL;
}
