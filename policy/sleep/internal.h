/* What the files of policy/sleep/ share. */
#ifndef POLICY_SLEEP_INTERNAL_H
#define POLICY_SLEEP_INTERNAL_H

#include "peer/base/queue.h"
#include "policy/sleep/sleep.h"

/* Calls about failures, and the other calls that can wait, fill only so much of a note. */
#define SLEEP_FAILED_CALLS (SLEEP_CALLS / 4)
#define SLEEP_OTHER_CALLS  (SLEEP_CALLS / 2)

#define SLEEP_EFFECTS 128 /* further ones are dropped: they are signals, which are repeated */
#define SLEEP_WAKERS  2   /* awake hosts that can wake each sleeper, so that one of them may die */
#define SLEEP_SETTLE  6   /* periods until all hosts have heard of a change */
#define SLEEP_RETRY   VI_HOUR /* after a host did not wake, or did not go down */

struct sleep {
    struct sleep_config cfg;
    struct sleep_facts facts;
    vi_time now;
    struct sleep_host **host; /* sorted by id */
    unsigned n;
    struct sleep_host *self; /* one of them */
    bool changed;            /* the own note must be published */

    /* What sleep_review() derives from the table. */
    bool stale;
    const struct sleep_host *planner; /* NULL: no host acts by itself */
    unsigned asleep, called;

    /* self.c */
    vi_time ticked, needed_at, closed_at, down_at, rests_until;
    bool down;

    /* plan.c */
    vi_time next_plan, next_for_guest;
    vi_time peak_at;
    struct sleep_room peak[2]; /* of the reserve: in this span of `after`, and in the one before */

    vi_time call_began[SLEEP_CALLS]; /* beside self->note.call */
    VI_QUEUE(struct sleep_effect, SLEEP_EFFECTS) effects;
};

/* sleep.c */
void sleep_push(struct sleep *s, struct sleep_effect fx);
struct sleep_host *sleep_find(const struct sleep *s, const struct vi_id *id);
/* Is it alive, and not on its way to sleep? */
bool sleep_is_up(const struct sleep_host *h);

/* calls.c */
/* Finds the planner, and who is called, if the table has changed. */
void sleep_review(struct sleep *s);
/* What the note says about h. */
enum sleep_call_kind sleep_call_in(const struct sleep_note *n, const struct sleep_host *h);
/* Sets what this host says about h. False: its note is full. */
bool sleep_call(struct sleep *s, struct sleep_host *h, enum sleep_call_kind kind);
/* Ends this host's calls that were answered, or whose time is over. */
void sleep_end_calls(struct sleep *s);

/* wakers.c */
bool sleep_can_wake(const struct sleep_host *by, const struct sleep_host *h);
/* Is it being woken, and can the domain count on it? */
bool sleep_is_coming(const struct sleep *s, const struct sleep_host *h);
/* Is it awake by the plan that is being made? soon: or coming. */
bool sleep_stays(const struct sleep *s, const struct sleep_host *h, bool soon);
/* How many hosts that stay awake can wake h, up to SLEEP_WAKERS. soon: with those that come. */
unsigned sleep_wakers(const struct sleep *s, const struct sleep_host *h, bool soon);
/* Signals the called hosts for which it is this host's turn. */
void sleep_signal(struct sleep *s);

/* self.c */
void sleep_self_tick(struct sleep *s);
void sleep_come_back(struct sleep *s, bool failed);

/* plan.c */
void sleep_plan(struct sleep *s);

#endif
