/* When a receiver searches an environment's guests, and when each gets a round. Pure.
 *
 * Once in each interval all guests become due, and a survey asks where they are. A guest stays due
 * until it has its point. After a failure, further surveys follow at growing distances. */
#ifndef PEER_REPLICAS_SCHEDULE_H
#define PEER_REPLICAS_SCHEDULE_H

#include <stdbool.h>

#include "peer/base/clock.h"

#define SCHEDULE_LEAST_S   5
#define SCHEDULE_MOST_DAYS 7
#define SCHEDULE_DEFAULT_S (15 * 60)
/* How long an operator's round waits for a busy guest or an unknown host. */
#define SCHEDULE_PATIENCE VI_MIN

/* ---- an environment */

struct schedule {
    vi_time every, due;
    vi_time retry_at, backoff; /* VI_NEVER and 0 until something fails */
    bool is_asked;             /* an operator waits for the next survey */
    bool surveys, survey_is_asked;
    vi_time lacks_hosts_since; /* 0: it has heard of all */
};

enum schedule_effect {
    SCHEDULE_WAIT,
    SCHEDULE_SURVEY,    /* for the guests that are still due */
    SCHEDULE_SURVEY_ALL /* call schedule_make_due() for each guest first */
};

/* It begins with a survey. Call schedule_recall() afterwards for each guest that is known. */
void schedule_begin(struct schedule *s, vi_time now, vi_time every);
/* An operator wants a round of all guests now. */
void schedule_ask(struct schedule *s, vi_time now);
enum schedule_effect schedule_step(struct schedule *s, vi_time now);
/* Call this before schedule_surveyed(). The news of a host takes seconds to arrive, so for a while
 * its lack is no failure, and an operator's round waits for it. Returns whether that is so. */
bool schedule_awaits_hosts(struct schedule *s, vi_time now, bool lacks_hosts);
/* is_complete: no host that may have guests was silent. */
void schedule_surveyed(struct schedule *s, vi_time now, bool is_complete);
vi_time schedule_deadline(const struct schedule *s);
/* Into how many parts a disk is divided, of which each round verifies one. */
unsigned schedule_verify_parts(vi_time every);

/* ---- one of its guests. It begins as zeros. */

struct replica_schedule {
    bool is_due, is_found, runs;
    bool is_asked, round_is_asked; /* an operator waits for its next round, or for this one */
    bool has_failed;
    unsigned absences;  /* complete surveys in a row that haven't found it */
    vi_time busy_since; /* 0: its latest round wasn't put off */
};

enum round_outcome {
    ROUND_MADE_POINT,
    ROUND_WAS_PUT_OFF, /* the guest migrates, or has another job */
    ROUND_HAS_FAILED,
    ROUND_WAS_REFUSED /* another try in this interval would only cost the same again */
};

/* age: of its newest point; VI_NEVER: it has none. */
void schedule_recall(struct schedule *s, struct replica_schedule *r, vi_time now, vi_time age);
/* It was gone before this process started. */
void schedule_recall_gone(struct replica_schedule *r);
void schedule_make_due(const struct schedule *s, struct replica_schedule *r);
void schedule_found(struct replica_schedule *r);
/* A host has it, and offers no round. is_amiss: nobody else makes points of it either. */
void schedule_omitted(struct schedule *s, struct replica_schedule *r, vi_time now, bool is_amiss);
/* A host has it, and can't offer it just now. */
void schedule_found_busy(struct schedule *s, struct replica_schedule *r, vi_time now);

enum absence {
    ABSENCE_DOUBTFUL, /* a host that could have it is silent */
    ABSENCE_LIKELY,   /* all have answered, but it may have migrated in between */
    ABSENCE_PROVEN    /* no trail leads to it either */
};
void schedule_not_found(struct schedule *s, struct replica_schedule *r, vi_time now,
                        enum absence absence);
bool schedule_may_begin(const struct replica_schedule *r);
void schedule_round_began(struct replica_schedule *r);
void schedule_round_ended(struct schedule *s, struct replica_schedule *r, vi_time now,
                          enum round_outcome outcome);

bool schedule_is_gone(const struct replica_schedule *r);
bool schedule_has_missed(const struct schedule *s, const struct replica_schedule *r, vi_time now,
                         vi_time age);

/* ---- a source */

/* After so long without a question or a round, it warns. */
vi_time schedule_source_patience(vi_time every);

#endif
