/* Saves the CPU time that peers spend on repeating themselves while jobs compute.
 *
 * Once all messages about turns are acknowledged, the guests' world goes on to its next event, and
 * the peers' clocks stand still. The schedulers are then told how long that was, and decide. A
 * timer that this file doesn't move only takes longer. */
#include "policy/turns/internal.h"
#include "tests/sim/peers/violin_internal.h"

/* A host measures its guests within a second of a change. */
#define MEASURED_WITHIN (1100 * VI_MSEC)
/* Between two decisions while jobs wait, and while none does. */
#define WAITING_MOST VI_MIN
#define CALM_MOST    (20 * VI_MIN)

/* ---- whether anything is under way ---- */

static bool is_open(const struct turn_line *l)
{
    return l->stamp && !turn_line_is_acked(l);
}

static bool is_unsettled(const struct turn_job *j)
{
    bool is_so = turn_away_is_leaving(j) || (turn_job_is_wished(j) && is_open(&j->wish_line));
    const struct turn_spot *x;

    EACH_SPOT (j, x)
        is_so |= is_open(&x->line);
    for (unsigned i = 0; j->away && i < j->away->n; i++)
        is_so |= j->away->ask[i].said != SAID_NOTHING && is_open(&j->away->ask[i].line);
    return is_so;
}

/* Returns how much time may be skipped at this host. */
static vi_time quiet_for(const struct turns *s, vi_time now)
{
    const struct turn_book *b = s->book;
    bool is_busy = (now < s->tells_room_until && is_open(&s->room_line)) || (b && b->has_news);
    vi_time most =
        b && b->decide_at < b->refreshed + s->cfg.period ? b->decide_at - now : CALM_MOST;

    for (unsigned i = 0; i < s->n_shares; i++)
        is_busy |= is_open(&s->share[i].line);
    for (unsigned i = 0; i < s->n_askings; i++)
        is_busy |= is_open(&s->asking[i].line);
    for (unsigned i = 0; b && i < b->n_jobs; i++) {
        is_busy |= is_unsettled(b->order[i]);
        if (b->order[i]->is_parked || turn_job_is_wished(b->order[i]))
            most = sooner(most, WAITING_MOST);
    }
    return is_busy ? 0 : most;
}

/* ---- the skip ---- */

/* A time of 0 stands for none. */
static void move_back(vi_time *t, vi_time by)
{
    if (*t)
        *t = *t == by ? 1 : *t - by;
}

static void age_job(struct turn_job *j, vi_time by)
{
    vi_time *times[] = {&j->known_since,  &j->wished_at,          &j->stays_until,
                        &j->looks_at,     &j->moved_at,           &j->listed_at,
                        &j->saving.since, &j->saving.rests_until, &j->offered_at};

    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        move_back(times[i], by);
}

static void age_scheduler(struct turn_book *b, vi_time now, vi_time by)
{
    move_back(&b->decided, by);
    move_back(&b->refreshed, by);
    b->decide_at = now;
    for (unsigned i = 0; i < b->n_hosts; i++)
        move_back(&b->host[i].settles_at, by);
    for (unsigned i = 0; i < b->n_jobs; i++)
        age_job(b->order[i], by);
}

void vn_skip(struct violin *v, vi_time until)
{
    struct pw_world *w = v->pw;
    const vi_time now = world_now(v->site.w), noted = w->n_notes ? w->note[w->n_notes - 1].at : 0;
    vi_time by = sooner(until - 1 - w->now, w->s->period + w->now - noted);
    if (!v->cfg.turns || now < v->acted_at + MEASURED_WITHIN)
        return;

    for (unsigned n = 0; by > 0 && n < w->s->n_hosts; n++)
        by = vn_host(v, n) ? sooner(by, quiet_for(v->host[n].turns, now)) : 0;
    if (by < VI_SEC / 2)
        return;

    pw_skip(w, by);
    v->begin -= by;
    for (struct vn_host *h = v->host; h < v->host + w->s->n_hosts; h++)
        if (h->turns->book) {
            age_scheduler(h->turns->book, now, by);
            simhost_settle(h->sim);
        }
}
