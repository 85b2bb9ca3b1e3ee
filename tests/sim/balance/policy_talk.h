/* What a job's ranks exchange, and how long they wait for that. They form a ring. */
#ifndef TESTS_SIM_POLICY_TALK_H
#define TESTS_SIM_POLICY_TALK_H

#include "tests/sim/balance/policy_world.h"

unsigned pw_next_in_ring(const struct pw_world *w, unsigned guest);
/* What each guest sends to each of its two neighbours at the moment. */
double pw_exchange_kbps(const struct pw_world *w, unsigned env);
/* The seconds that it waits for each second of work, if its guests are on these hosts. */
double pw_waiting_s(const struct pw_world *w, unsigned env, const unsigned *host);

#endif
