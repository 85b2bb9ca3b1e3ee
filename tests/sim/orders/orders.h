/* A random operator on virtual time, who types commands at whole daemons in two domains.
 * README.md says what it plays, and what fails it. */
#ifndef TESTS_SIM_ORDERS_H
#define TESTS_SIM_ORDERS_H

#include "tests/sim/machines/terminal.h"

#define NODES      3 /* of an environment, at most */
#define LANES_MOST 26
#define ENV_TEXT   16
#define NODE_TEXT  24

enum domain { HOME, AWAY };
extern const char *const domain_names[2];

/* What a seed draws. */
struct plan {
    unsigned hosts[2]; /* by domain */
    unsigned delay_ms, loss_pct;
    unsigned ending_s;      /* that a guest takes to power off or reboot, at most */
    unsigned mishaps;       /* at the same time, at most */
    unsigned protected_pct; /* of the environments, if the home has three hosts or more */
    bool has_own_config;    /* short waits, and many arrivals at once; else the defaults */
};

enum verb {
    ENV_CREATE,
    ENV_START,
    ENV_STOP,
    ENV_RESIZE,
    ENV_MOVE,
    ENV_REMOVE,
    GUEST_START,
    GUEST_STOP,
    GUEST_REBOOT,
    MIGRATE,
    GUESTS_ALL,
    ENV_PROTECT,
    VERBS
};
extern const char *const verb_names[VERBS];

struct counts {
    unsigned given[VERBS], succeeded[VERBS];
};

struct lab {
    unsigned seed;
    struct plan plan;
    struct machines *all;
    struct vi_rng dice;
    bool shows;               /* every command and mishap */
    struct vi_id transcript;  /* a hash of all that was logged and printed */
    unsigned commands, quota; /* lanes begin no round when that many were given */
    struct counts counts;
    unsigned failures;

    unsigned mishaps;             /* that last */
    bool is_struck[MACHINES_MAX]; /* by one of them */
    vi_time troubled_at;          /* when lab_is_calm() was last false */
    vi_time two_moves_at;         /* when truth_has_two_moves() was last true */
    vi_time crowded_at;           /* the same for truth_is_full() of any host */
};

/* ---- lab.c ---- */

/* Draws the plan, and forms the two domains. */
void lab_open(struct lab *lab, unsigned seed, const char *dir);
void lab_close(struct lab *lab);
vi_time lab_now(const struct lab *lab);
enum domain lab_domain_of(const struct lab *lab, const struct machine *m);
struct machine *lab_any_host(const struct lab *lab, enum domain in, struct vi_rng *dice);
/* No mishap lasts, and every daemon knows that all is well. */
bool lab_is_calm(const struct lab *lab);
/* Waits for its end, and adds it to the transcript. True: it has succeeded. */
bool lab_end_command(struct lab *lab, struct typed *c);
void lab_print_command(const struct typed *c);
void lab_say(struct lab *lab, const char *format, ...) __attribute__((format(printf, 2, 3)));
void lab_fail(struct lab *lab, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- truth.c: what the hypervisors and the daemons' memories have ---- */

enum node_state { NODE_GONE, NODE_OFF, NODE_RUNS, NODE_RESTLESS, NODE_UNSEEN, NODE_TWICE };
extern const char *const node_state_words[];

struct node {
    enum node_state state; /* UNSEEN: no daemon that runs has it, but one doesn't run */
    struct machine *on;    /* OFF and RUNS */
    uint32_t domid;        /* RUNS */
};

void node_name(const char *env, unsigned number, char out[NODE_TEXT]);
struct node truth_of_node(const struct lab *lab, const char *env, unsigned number);
/* Has any daemon a job, an operation or a migration for the environment or a guest of it? */
bool truth_has_work(const struct lab *lab, const char *env);
/* Are two environments being moved between the domains? Each domain takes in one at a time. */
bool truth_has_two_moves(const struct lab *lab);
/* Has it `arrivals-max` arrivals, or all the jobs that it can have? */
bool truth_is_full(const struct machine *m);
/* On how many hosts is it defined? */
unsigned truth_definitions(const struct lab *lab, const char *env);
/* Decides migrations whose destination has lost power, as deploy/doc/troubleshooting.md says. */
void truth_decide_lost_migrations(struct lab *lab, const char *env);

/* ---- lane.c, order.c ---- */

/* One person, who works with one environment after the other. */
struct lane {
    struct lab *lab;
    struct vi_rng dice;
    char letter, env[ENV_TEXT];
    unsigned envs;               /* that it has made */
    bool is_protected;           /* and then it stays at home */
    struct node node[NODES + 1]; /* by number, at the last rest */
};

/* A command, and what its success means. */
struct order {
    enum verb verb;
    unsigned number;  /* of a node, or of nodes */
    enum domain to;   /* ENV_MOVE */
    bool is_possible; /* in the state of the last rest */
    enum node_state wanted[NODES + 1];
    struct typed typed;
};

void lane_play(void *lane);

/* One that only moves guests, or any. */
enum verb order_draw_move(struct lane *l);
enum verb order_draw(struct lane *l);
void order_begin(struct lane *l, struct order *o, enum verb verb);
/* What the lane's nodes show that the command has left undone though it has succeeded, or NULL.
 * `before` is the rest before it. is_alone: no other command has moved them. */
const char *order_left_undone(const struct lane *l, const struct order *o,
                              const struct node *before, bool is_alone);

/* ---- mishaps.c ---- */

/* A task that causes one after the other, until the quota is reached. */
void mishaps_cause(void *lab);

#endif
