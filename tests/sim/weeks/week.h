/* A domain of whole machines to which happens what happens to hosts within weeks, and what must
 * hold all the time. weeks_main.c says what that is.
 *
 * Most of the time nothing happens. Then all machines sleep together, their clocks go on, and no
 * CPU time is spent. What must hold after a while is therefore measured in the time awake. */
#ifndef TESTS_SIM_WEEK_H
#define TESTS_SIM_WEEK_H

#include "tests/sim/weeks/machine.h"

#define WEEK_GUESTS  5
#define WEEK_STEP    (5 * VI_SEC) /* between two looks */
#define WEEK_EVENTS  8192
#define WEEK_SETTLED (5 * VI_MIN) /* awake, after the last thing that happened to a host */

/* What the test knows of a machine beside what the machine knows. Times are of the engine; 0:
 * never. */
struct week_host {
    vi_time disturbed;  /* awake time: something happened to it */
    vi_time back_at;    /* it is off until then */
    vi_time clock_at;   /* its clock is put right then */
    vi_time room_at;    /* its disk is full until then */
    vi_time copy_since; /* awake time: it says that it is a copy */
    struct vi_id id;    /* that its daemon had last */
    bool kept;          /* there is a backup of its disk */
    char backup[MACHINE_PATH];
    unsigned started;  /* how often its daemon did */
    unsigned restarts; /* since something happened to the host */
};

struct week_guest {
    struct vi_id uuid;
    char name[8];
    vi_time missing, twice,
        still;    /* awake time: it runs nowhere; on two hosts; it is only paused */
    bool stopped; /* by the operator, who wants it off */
    bool stale;   /* since then, a host has started from an older disk */
};

struct week {
    struct week_host host[MACHINES];
    struct week_guest guest[WEEK_GUESTS];
    struct vi_id env; /* zero until it is made */
    struct vi_rng rng;
    uint8_t authority[64];
    struct vi_id delegate; /* zero: there is none */
    unsigned lapses;       /* certificates that had to be replaced by hand */
    unsigned hosts;        /* without the spare machine, which is the last one */
    vi_time awake;         /* how long */
    vi_time revoked;       /* awake time: the operator has last revoked a host */
    vi_time names_until, parted_until;
    uint8_t next_ip;
    struct {
        vi_time at;
        char text[120];
    } event[WEEK_EVENTS];
    unsigned events;
    char failed[FAILURE_TEXT];
    unsigned migrated;
    bool is_traced;
    vi_time longest_twice; /* a guest ran on two hosts */
};

/* A process plays one week. */
extern struct week the_week;

void week_begin(struct week *w, uint64_t seed, const char *dir);
/* Lets the time pass, awake: the operator does his work, and all is looked at. */
void week_pass(struct week *w, vi_time span);
void week_sleep(struct week *w, vi_time span);
/* Notes what happens, for the list that a failure prints. */
void week_say(struct week *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define week_fail(w, ...) fail_once((w)->failed, __VA_ARGS__)
void week_disturbed(struct week *w, const struct machine *m);
void week_disturbed_all(struct week *w);
/* `violin join` on a machine without a daemon: a new identity, with a running member as its seed.
 */
void week_join(struct week *w, struct machine *m);
/* Does this running host warn that it finds no other? */
bool week_is_alone(const struct machine *m);
/* What a token of this running member says of it. */
void week_seed(const struct machine *m, struct seed *out);
/* That needs an answer from a member. */
bool week_can_join(const struct week *w, const struct machine *m);
void week_new_address(struct week *w, struct machine *m);
bool week_chance(struct week *w, double p);
vi_time week_between(struct week *w, vi_time least, vi_time most);
struct machine *week_any(struct week *w, bool powered); /* without the spare one; or NULL */

/* events.c */
void week_event(struct week *w);
void week_leave_with_wrong_clock(struct week *w);
void week_tend(struct week *w); /* what events have begun ends */
bool week_pending(const struct week *w);
bool week_is_settled(const struct week *w, const struct machine *m);

/* operator.c: makes guests, migrates them, and follows the warnings' advice */
void week_operate(struct week *w);
bool week_has_work(const struct week *w);
void week_guests(struct week *w);
/* Types `violin migrate`, and returns at once. */
void week_migrate(struct machine *from, const struct week_guest *g, const struct machine *to);

/* stopped.c: when all is well, the operator may shut a guest down, or start one again */
void week_stop_or_start(struct week *w);
void week_old_disk_used(struct week *w);
void week_look_at_stopped(struct week *w, struct week_guest *g, const struct machine *runs_on);

/* absent.c */
/* Revokes a host that a warning misses, and that no machine is any more. */
void week_follow_absence(struct week *w, struct machine *m);
/* Does m's warning of an absent host name a machine that is off indeed? */
bool week_misses_rightly(const struct week *w, const struct machine *m);

/* usage.c: right after week_begin() */
void week_play_usage(struct week *w);

/* years.c */
void week_keep_authority(struct week *w); /* and the delegation, after a host was installed anew */
void week_follow_lapse(struct week *w, struct machine *m);
void week_site_off(struct week *w);     /* for over a year */
void week_look_at_keys(struct week *w); /* once all is well */

/* look.c */
void week_look(struct week *w);
/* The settled machines that m can find, one bit each: a handshake needs the other's key, so one of
 * two must have met the other, or both a third that they reach. */
unsigned week_acquainted(const struct week *w, const struct machine *m);
/* Once all is well: what every host must know. */
void week_look_settled(struct week *w);
/* A warning that some host has; NULL: there is none. */
const char *week_warning(const struct week *w, const struct machine **by);

#endif
