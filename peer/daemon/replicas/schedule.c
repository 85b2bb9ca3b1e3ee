/* See schedule.h. */
#include "peer/daemon/replicas/schedule.h"

#include <sys/param.h>

#include "peer/base/assert.h"

#define RETRY_FIRST   (500 * VI_MSEC)
#define RETRY_MOST    VI_MIN
#define RETRY_AWAITED (2 * VI_SEC)  /* at most, while an operator waits */
#define SOURCE_SLACK  (30 * VI_SEC) /* for a receiver that restarts */
/* Without trails, a single survey can miss a guest that migrates. */
#define ABSENCES_GONE 3
#define VERIFY_WITHIN (7 * 24 * VI_HOUR)
#define PARTS_LEAST   16
#define PARTS_MOST    1024

/* ---- an environment */

void schedule_begin(struct schedule *s, vi_time now, vi_time every)
{
    VI_ASSERT(every > 0);
    s->every = every;
    s->due = s->is_asked ? now : now + every;
    s->retry_at = now;
    s->backoff = 0;
}

void schedule_ask(struct schedule *s, vi_time now)
{
    s->is_asked = true;
    s->due = now;
}

vi_time schedule_deadline(const struct schedule *s)
{
    return s->surveys ? VI_NEVER : MIN(s->due, s->retry_at);
}

enum schedule_effect schedule_step(struct schedule *s, vi_time now)
{
    if (now < schedule_deadline(s))
        return SCHEDULE_WAIT;

    s->surveys = true;
    s->retry_at = VI_NEVER;
    if (now < s->due)
        return SCHEDULE_SURVEY;

    /* Intervals that have passed aren't made up for, and a late one doesn't shift the next. */
    s->due += ((now - s->due) / s->every + 1) * s->every;
    s->backoff = 0;
    s->survey_is_asked |= s->is_asked;
    s->is_asked = false;
    return SCHEDULE_SURVEY_ALL;
}

/* Failures that come together share one survey. */
static void retry(struct schedule *s, vi_time now, bool is_awaited)
{
    if (s->retry_at == VI_NEVER) {
        s->backoff = vi_backoff_next(s->backoff, RETRY_FIRST, RETRY_MOST);
        s->retry_at = now + s->backoff;
    }
    if (is_awaited)
        s->retry_at = MIN(s->retry_at, now + RETRY_AWAITED);
}

static bool awaits_hosts(const struct schedule *s, vi_time now)
{
    return s->lacks_hosts_since && now - s->lacks_hosts_since < SCHEDULE_PATIENCE;
}

bool schedule_awaits_hosts(struct schedule *s, vi_time now, bool lacks_hosts)
{
    if (!lacks_hosts)
        s->lacks_hosts_since = 0;
    else if (!s->lacks_hosts_since)
        s->lacks_hosts_since = now;
    return awaits_hosts(s, now);
}

void schedule_surveyed(struct schedule *s, vi_time now, bool is_complete)
{
    bool awaits = awaits_hosts(s, now);

    s->surveys = false;
    s->survey_is_asked &= awaits;
    if (!is_complete || awaits)
        retry(s, now, awaits);
}

unsigned schedule_verify_parts(vi_time every)
{
    return (unsigned)MAX(PARTS_LEAST, MIN(VERIFY_WITHIN / every, PARTS_MOST));
}

/* ---- a guest */

/* A point from the future shows that the clock was set back. */
void schedule_recall(struct schedule *s, struct replica_schedule *r, vi_time now, vi_time age)
{
    if (age >= 0 && age < s->every)
        s->due = MIN(s->due, now + s->every - age);
    else if (!r->runs)
        r->is_due = true;
}

void schedule_recall_gone(struct replica_schedule *r)
{
    r->absences = ABSENCES_GONE;
}

void schedule_make_due(const struct schedule *s, struct replica_schedule *r)
{
    r->is_due = true;
    r->is_found = false;
    r->is_asked |= s->survey_is_asked;
    if (s->survey_is_asked)
        r->busy_since = 0;
}

void schedule_found(struct replica_schedule *r)
{
    r->is_found = true;
    r->absences = 0;
}

void schedule_omitted(struct schedule *s, struct replica_schedule *r, vi_time now, bool is_amiss)
{
    r->absences = 0;
    r->is_found = r->is_asked = false;
    r->has_failed = is_amiss && (r->has_failed || r->is_due);
    if (is_amiss)
        retry(s, now, false);
}

void schedule_found_busy(struct schedule *s, struct replica_schedule *r, vi_time now)
{
    r->absences = 0;
    r->is_found = false;
    if (!r->is_due)
        return;

    r->busy_since = r->busy_since ? r->busy_since : now;
    r->is_asked &= now - r->busy_since < SCHEDULE_PATIENCE;
    retry(s, now, r->is_asked);
}

bool schedule_is_gone(const struct replica_schedule *r)
{
    return r->absences == ABSENCES_GONE;
}

void schedule_not_found(struct schedule *s, struct replica_schedule *r, vi_time now,
                        enum absence absence)
{
    bool is_certain = absence != ABSENCE_DOUBTFUL;

    r->is_found = false;
    if (absence == ABSENCE_PROVEN)
        r->absences = ABSENCES_GONE;
    else if (!schedule_is_gone(r))
        r->absences = is_certain ? r->absences + 1 : 0;

    if (schedule_is_gone(r)) {
        r->is_asked = r->has_failed = false;
        return;
    }
    if (!is_certain) {
        r->is_asked = false;
        r->has_failed |= r->is_due;
    }
    retry(s, now, r->is_asked);
}

bool schedule_may_begin(const struct replica_schedule *r)
{
    return r->is_due && r->is_found && !r->runs;
}

void schedule_round_began(struct replica_schedule *r)
{
    VI_ASSERT(schedule_may_begin(r));
    r->runs = true;
    r->round_is_asked = r->is_asked;
    r->is_due = r->is_asked = false;
}

void schedule_round_ended(struct schedule *s, struct replica_schedule *r, vi_time now,
                          enum round_outcome outcome)
{
    if (outcome == ROUND_WAS_PUT_OFF) {
        r->busy_since = r->busy_since ? r->busy_since : now;
        r->is_asked |= r->round_is_asked && now - r->busy_since < SCHEDULE_PATIENCE;
    } else {
        r->busy_since = 0;
        r->has_failed = outcome != ROUND_MADE_POINT;
    }
    r->runs = r->round_is_asked = false;

    if (outcome == ROUND_WAS_PUT_OFF || outcome == ROUND_HAS_FAILED) {
        r->is_due = true;
        r->is_found = false;
        retry(s, now, r->is_asked);
    }
}

/* A first round may take as long as it needs. */
bool schedule_has_missed(const struct schedule *s, const struct replica_schedule *r, vi_time now,
                         vi_time age)
{
    if (schedule_is_gone(r))
        return false;
    if (r->has_failed)
        return true;
    if (age == VI_NEVER)
        return !r->runs && r->busy_since && now - r->busy_since >= s->every;
    return age >= 2 * s->every;
}

/* ---- a source */

vi_time schedule_source_patience(vi_time every)
{
    return 2 * every + SOURCE_SLACK;
}
