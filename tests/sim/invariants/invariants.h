/* What must always hold between the fields of each core. Tests ask after every step. */
#ifndef TESTS_SIM_INVARIANTS_H
#define TESTS_SIM_INVARIANTS_H

struct envmoves;
struct gossip;
struct handovers;
struct keeper;
struct mesh;
struct policy;
struct provision;
struct turns;
struct vswitch;

/* These return the invariant that is broken, as a sentence, or NULL if all hold. */
const char *envmoves_broken(const struct envmoves *s);
const char *gossip_broken(const struct gossip *g);
const char *handovers_broken(const struct handovers *s);
const char *keeper_broken(const struct keeper *k);
const char *mesh_broken(const struct mesh *m);
const char *policy_broken(const struct policy *p);
const char *provision_broken(const struct provision *m);
const char *switch_broken(const struct vswitch *s);
const char *turns_broken(const struct turns *s);

/* Gossip, mesh and switch are asked after every so many steps; 1 unless a test that plays billions
 * of them says otherwise. */
extern unsigned invariants_every;

#endif
