/* Stories of protected guests, the faults that strike in them, and the verdict. */
#ifndef TESTS_SIM_SURVIVE_PLAY_H
#define TESTS_SIM_SURVIVE_PLAY_H

#include "tests/sim/survive/world.h"

#define SV_ACTS   10
#define SV_POINTS 1024
#define SV_ALL    SV_HOSTS /* in place of a host */

/* ---- stories.c ---- */

enum sv_deed {
    SV_THE_END,
    SV_WAIT,
    SV_PROTECT,
    SV_UNPROTECT,
    SV_MIGRATE, /* all guests, to the host */
    SV_CANCEL,
    SV_STOP,
    SV_START,
    SV_DRAIN,
    SV_CROWD,
    SV_REHEARSE,
    SV_CHANGE_RECIPE,
    SV_REBOOT_GUESTS,
    SV_VOTER_FIVE,
    SV_VOTER_THREE,
    SV_END_GUESTS, /* a drawn story has only those above */
    SV_AMEND_RECIPE,
    SV_FAIL_STARTS,
    SV_KILL,
    SV_AT_POINT, /* the next act waits for the story's `point` */
    SV_FILL_STORE,
    SV_ECHO,   /* all datagrams come twice from now on, and many come late */
    SV_IGNORE, /* the host loses all messages but those of handovers, or ceases to */

    SV_REVIVE,
    SV_ISOLATE,
    SV_REJOIN,
    SV_FREEZE,
    SV_THAW,
    SV_WIPE,
    SV_BACK_UP,
    SV_RESTORE,
    SV_RELEASE,
    SV_POWER_OFF, /* the guests */
    SV_POWER_ON,
    SV_LEAVE,           /* the host shuts down, and stops Violin as soon as it may */
    SV_UNREADY_STANDBY, /* the host is still getting ready as a standby, for ever */
    SV_UNREADY_TARGET
};

struct sv_act {
    enum sv_deed deed;
    unsigned host;
    double seconds; /* until the next */
};

/* What must come of a story in which no fault strikes. */
enum sv_ending {
    SV_ANY_ENDING,
    SV_PLANNED,     /* no guest is paused or taken over, and no host is reset */
    SV_UNDISTURBED, /* nor is one stalled, or started anew */
    SV_KEEPS_MEMORY,
    SV_RESTARTED,
    SV_RESTARTED_IN_TIME /* and in their order */
};

/* The guests begin on host 0, protected unless the first act does that. */
struct sv_story {
    const char *name;
    unsigned hosts;
    enum sv_ending ending;
    unsigned ends_on; /* the host */
    struct sv_act act[SV_ACTS];
    unsigned more_guests;
    unsigned no_hypervisor, no_watchdog; /* masks of hosts */
    bool homes;  /* see struct sv_world; also for some seeds of each story without `covered_from` */
    bool skewed; /* host 0 has the slowest clock, and all others the fastest */
    bool steady; /* it never takes protection away, so a guest must outlive any one fault */
    bool spared; /* no fault strikes in it, because one more would be beyond what is promised */
    const char *point[2]; /* for guests without and with disks */
    /* From this point on, a guest with disks must run on whichever one host loses its power. */
    const char *covered_from;
};
extern const struct sv_story sv_stories[];
extern const unsigned sv_n_stories;
void sv_draw_story(struct vi_rng *rng, struct sv_story *out);
void sv_do(struct sv_world *w, const struct sv_act *act);

/* ---- faults.c ---- */

enum sv_fault_kind {
    SV_NO_FAULT,
    SV_CRASH,
    SV_POWER_CUT, /* a short one is a reboot */
    SV_STORE_LOST,
    SV_HANG, /* peer and agent stand still, and the guests run */
    SV_AGENT_HANGS,
    SV_PAUSE, /* only the peer stands still */

    SV_CUT,
    SV_DEAF,
    SV_MUTE,
    SV_ONE_LINE, /* it doesn't hear the host before it */
    SV_STORE_FULL,
    SV_DISK_FAILS,
    SV_FAULTS
};
extern const char *const sv_fault_names[SV_FAULTS];

struct sv_fault {
    enum sv_fault_kind kind;
    unsigned host;
    unsigned point;    /* it strikes when so many fault points have been passed, */
    unsigned delay_ms; /* or so much later */
    unsigned lasts_ms; /* 0: until the guests have got over it */
};
void sv_strike(struct sv_host *h, enum sv_fault_kind kind);
void sv_mend(struct sv_host *h, enum sv_fault_kind kind);

/* ---- judge.c ---- */

bool sv_serves(const struct sv_world *w, unsigned g);
/* Does the guest's host say that the guest would outlive it? */
bool sv_is_protected(const struct sv_world *w, unsigned g);
/* Are a majority of the guest's witnesses, and a whole copy that they list, on healthy hosts? */
bool sv_can_survive(const struct sv_world *w, unsigned g);
/* What isn't yet as it should be for this guest in a healthy domain; NULL: nothing. */
const char *sv_untidy(const struct sv_world *w, unsigned g);
/* Does the few things that need a person; tests/sim/README.md lists them. */
void sv_act_as_operator(struct sv_world *w);
void sv_trace_replicas(const struct sv_world *w);

/* ---- play.c ---- */

struct sv_case {
    unsigned story; /* sv_n_stories: one that is drawn from the seed */
    unsigned seed;
    bool disks;
    bool rough; /* clocks drift, and datagrams are lost, doubled and late */
    struct sv_fault fault[2];
};

struct sv_outcome {
    char broken[200]; /* "": all promises were kept */
    unsigned hosts, n_points, struck, takeovers, resets;
    bool promised;    /* the guest had to outlive the fault */
    unsigned lost;    /* guests of which no whole copy or no majority was left */
    vi_time takeover; /* of SV_RESTARTED_IN_TIME: from the host's death to the last start */
    const char *point[SV_POINTS];
    struct sv_steps steps;
};
void sv_play(const struct sv_case *c, bool trace, struct sv_outcome *out);

/* ---- soak.c ---- */

/* 64 hosts on lossy lines. Prints its figures. False: a promise was broken. */
bool sv_soak(unsigned seed, unsigned minutes);

#endif
