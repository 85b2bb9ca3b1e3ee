/* How often the cores of gossip, mesh and switch are asked whether all holds that must. */
#ifndef TESTS_SIM_INVARIANTS_H
#define TESTS_SIM_INVARIANTS_H

/* After every so many steps; 1 unless a test that plays billions of them says otherwise. */
extern unsigned invariants_every;

#endif
