/* A domain of sleep cores on virtual time, with the machines that they switch off and on.
 *
 * Each second, a host hears of each note and each change of membership that it lacks with a chance
 * of one in three. A machine takes 30 s to go down, ignores signals meanwhile, and takes 2 to 4
 * minutes to boot. One signal in ten is lost. A host that boots knows nothing. */
#ifndef TESTS_SIM_SLEEP_SITE_H
#define TESTS_SIM_SLEEP_SITE_H

#include "policy/policy.h"

#define SITE_HOSTS 128
#define SITE_EPOCH 1700000000U /* the wall clock when the run begins */

enum site_power { SITE_ON, SITE_GOING, SITE_OFF, SITE_BOOTING, SITE_DEAD };

struct site_host {
    struct site *site;
    struct sleep *core;
    struct sleep_facts facts; /* the test sets them */
    bool deaf;                /* no signal wakes it */
    bool stubborn;            /* it ignores the command to go down */
    bool closed;
    enum site_power power;
    vi_time until;  /* of GOING and BOOTING */
    vi_time silent; /* DEAD: when the others notice; 0: they have */
    struct sleep_note said;
    bool spreading, unheard[SITE_HOSTS];
    unsigned slept, reported;    /* how often; reported: that it did not wake */
    enum sleep_call_kind called; /* the latest reason */
    vi_time called_at;
};

struct site {
    struct sleep_config cfg; /* of all hosts; a test may change it at any time */
    /* The summary of a host that is on, as the reader has it. False: it has none. */
    bool (*load)(void *arg, unsigned reader, unsigned of, struct policy_load *out);
    void *arg;
    vi_time now;
    struct vi_rng rng;
    unsigned n;
    struct site_host host[SITE_HOSTS];
};

/* With the program's default settings, and `power-on` on all hosts. Aborts if there is no memory.
 */
struct site *site_new(unsigned hosts, uint64_t seed);
void site_free(struct site *d);
void site_second(struct site *d);
struct vi_id site_id(unsigned host);
void site_kill(struct site *d, unsigned host);
/* Somebody presses its button. */
void site_switch_on(struct site *d, unsigned host);
unsigned site_count(const struct site *d, enum site_power power);

#endif
