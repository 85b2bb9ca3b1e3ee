/* Which of a job's ranks share a host. */
#ifndef POLICY_PLACE_BLOCKS_H
#define POLICY_PLACE_BLOCKS_H

/* Reorders the hosts of guests that are numbered one after another, so that neighbours share a
 * host. These talk most in a parallel job. Hosts keep the order in which they first appear. */
void place_in_blocks(unsigned *host, unsigned guests);

#endif
