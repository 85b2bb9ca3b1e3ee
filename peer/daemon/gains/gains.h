/* Measures what a move has gained: the part of the CPU time that an environment's slowest guest got
 * before and afterwards. README.md says which host does what. */
#ifndef PEER_GAINS_GAINS_H
#define PEER_GAINS_GAINS_H

#include "peer/daemon/federation/federation.h"
#include "peer/daemon/gains/wire.h"

/* gains.c */
struct gains *gains_new(void);
void gains_load(struct daemon *d);
void gains_turn(struct daemon *d, vi_time now);
/* CALL_GAIN. Returns the answer's length, or an error. */
int gains_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 uint8_t *out);

/* read.c: after each new list of guests. */
void gains_count(struct daemon *d);

/* report.c */
/* handover_hooks.progress */
void gains_migration(struct daemon *d, enum migration_step step, const struct handover_guest *g,
                     const struct vi_id *peer, struct policy_outlook outlook);
/* The policy begins to move an environment to another domain. With zeros: a move was refused. e may
 * be NULL. */
void gains_announce(struct daemon *d, const struct env *e, struct policy_outlook outlook);

/* collect.c */
typedef void gains_collected(struct daemon *d, const struct gain_list *list, void *arg);
/* Asks the domain what the environment's latest moves have gained. done is called later, with a
 * copy of the size bytes at arg. Returns 0, VI_ENOMEM, or VI_EFULL if too many ask at a time. */
int gains_collect(struct daemon *d, const struct env *e, gains_collected *done, const void *arg,
                  size_t size);
/* Writes the field `gains`. */
void gains_write(struct vi_writer *w, const struct gain_list *list, const char *env);

#endif
