/* A domain of sleep cores on virtual time, with the machines that they switch off and on.
 *
 * Each second, a host hears of each note and each change of membership that it lacks with a chance
 * of one in three. A machine takes 30 s to go down, ignores signals meanwhile, and takes 2 to 4
 * minutes to boot. One signal in ten is lost. A host that boots knows nothing. */
#ifndef TESTS_SIM_SLEEP_DORM_H
#define TESTS_SIM_SLEEP_DORM_H

#include "policy/policy.h"

#define DORM_HOSTS 128
#define DORM_EPOCH 1700000000U /* the wall clock when the run begins */

enum dorm_power { DORM_ON, DORM_GOING, DORM_OFF, DORM_BOOTING, DORM_DEAD };

struct dorm_host {
    struct dorm *dorm;
    struct sleep *core;
    struct sleep_facts facts; /* the test sets them */
    bool deaf;                /* no signal wakes it */
    bool stubborn;            /* it ignores the command to go down */
    bool closed;
    enum dorm_power power;
    vi_time until;  /* of GOING and BOOTING */
    vi_time silent; /* DEAD: when the others notice; 0: they have */
    struct sleep_note said;
    bool spreading, unheard[DORM_HOSTS];
    unsigned slept, reported;    /* how often; reported: that it did not wake */
    enum sleep_call_kind called; /* the latest reason */
    vi_time called_at;
};

struct dorm {
    struct sleep_config cfg; /* of all hosts; a test may change it at any time */
    /* The summary of a host that is on, as the reader has it. False: it has none. */
    bool (*load)(void *arg, unsigned reader, unsigned of, struct policy_load *out);
    void *arg;
    vi_time now;
    struct vi_rng rng;
    unsigned n;
    struct dorm_host host[DORM_HOSTS];
};

/* With the program's default settings, and `power-on` on all hosts. Aborts if there is no memory.
 */
struct dorm *dorm_new(unsigned hosts, uint64_t seed);
void dorm_free(struct dorm *d);
void dorm_second(struct dorm *d);
struct vi_id dorm_id(unsigned host);
void dorm_kill(struct dorm *d, unsigned host);
/* Somebody presses its button. */
void dorm_switch_on(struct dorm *d, unsigned host);
unsigned dorm_count(const struct dorm *d, enum dorm_power power);

#endif
