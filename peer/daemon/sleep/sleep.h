/* Hosts that sleep and wake by themselves: gives the core (policy/sleep/) the notes of other hosts
 * and the facts of this one, and carries out what it decides. */
#ifndef PEER_SLEEP_SLEEP_H
#define PEER_SLEEP_SLEEP_H

#include "peer/daemon/policy/policy.h"

/* ---- sleep.c ---- */
int sleep_open(struct daemon *d, char *why, size_t cap);
/* As queue_sleepers. */
unsigned sleep_slots_for(void *daemon, unsigned vcpus, uint64_t kb);
void sleep_turn(struct daemon *d, vi_time now);
void sleep_end(struct daemon *d);
/* As `wakes_host` of struct policy_config. */
bool sleep_wakes_host_for(const struct daemon *d, const struct policy_needs *needs);

/* ---- notes.c ---- */
/* Reads the notes of sleeping hosts from the store. */
void sleep_load(struct daemon *d);
/* As `accept`, `record` and `member` of struct net_hooks. */
bool sleep_accept(struct daemon *d, const struct gossip_record *in);
void sleep_record(struct daemon *d, unsigned kind, const struct vi_id *key);
void sleep_member(struct daemon *d, const struct gossip_effect *fx);
/* The host is gone for good. */
void sleep_forget(struct daemon *d, const struct vi_id *host);
/* Has the host said that it sleeps, and nothing else since? */
bool sleep_announced(const struct daemon *d, const struct vi_id *host);

/* ---- rpc.c ---- */
void sleep_do_wake(struct daemon *d, struct rpc_call *call);
void sleep_do_wake_show(struct daemon *d, struct rpc_call *call);
bool sleep_sleeps(const struct daemon *d, const struct vi_id *host);
/* Lists the gossip's members, and then the sleeping hosts that it has forgotten, which have only an
 * id and a name. Begin with a position of zeros. */
struct sleep_position {
    size_t member;
    unsigned sleeper;
};
bool sleep_member_next(struct daemon *d, struct sleep_position *pos, struct gossip_member *out);
/* Writes a sleeping host's entry of `members`. */
void sleep_write_member(struct daemon *d, struct vi_writer *w, const struct gossip_member *m);
/* What status says about it. */
void sleep_status_write(struct daemon *d, struct vi_writer *w);

#endif
