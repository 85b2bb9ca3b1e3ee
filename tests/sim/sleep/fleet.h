/* A domain of sleep cores on virtual time, with the machines that they switch off and on.
 *
 * Each second, a host hears of each note and each change of membership that it lacks with a chance
 * of one in three. A machine takes 30 s to go down, ignores signals meanwhile, and takes 2 to 4
 * minutes to boot. One signal in ten is lost. A host that boots knows nothing. */
#ifndef TESTS_SIM_SLEEP_FLEET_H
#define TESTS_SIM_SLEEP_FLEET_H

#include "policy/policy.h"

#define FLEET_HOSTS 128
#define FLEET_EPOCH 1700000000U /* the wall clock when the run begins */

enum fleet_power { FLEET_ON, FLEET_GOING, FLEET_OFF, FLEET_BOOTING, FLEET_DEAD };

struct fleet_host {
    struct fleet *fleet;
    struct sleep *core;
    struct sleep_facts facts; /* the test sets them */
    bool deaf;                /* no signal wakes it */
    bool stubborn;            /* it ignores the command to go down */
    bool closed;
    enum fleet_power power;
    vi_time until;  /* of GOING and BOOTING */
    vi_time silent; /* DEAD: when the others notice; 0: they have */
    struct sleep_note said;
    bool spreading, unheard[FLEET_HOSTS];
    unsigned slept, reported;    /* how often; reported: that it did not wake */
    enum sleep_call_kind called; /* the latest reason */
    vi_time called_at;
};

struct fleet {
    struct sleep_config cfg; /* of all hosts; a test may change it at any time */
    /* The summary of a host that is on, as the reader has it. False: it has none. */
    bool (*load)(void *arg, unsigned reader, unsigned of, struct policy_load *out);
    void *arg;
    vi_time now;
    struct vi_rng rng;
    unsigned n;
    struct fleet_host host[FLEET_HOSTS];
};

/* With the program's default settings, and `power-on` on all hosts. Aborts if there is no memory.
 */
struct fleet *fleet_new(unsigned hosts, uint64_t seed);
void fleet_free(struct fleet *d);
void fleet_second(struct fleet *d);
struct vi_id fleet_id(unsigned host);
void fleet_kill(struct fleet *d, unsigned host);
/* Somebody presses its button. */
void fleet_switch_on(struct fleet *d, unsigned host);
unsigned fleet_count(const struct fleet *d, enum fleet_power power);

#endif
