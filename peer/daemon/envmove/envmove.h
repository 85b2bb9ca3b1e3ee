/* Migrates a whole environment to another domain. The core in policy/envmove/ decides each step;
 * this folder gives it messages, the journal and migrations of single guests. */
#ifndef PEER_ENVMOVE_ENVMOVE_H
#define PEER_ENVMOVE_ENVMOVE_H

#include "peer/daemon/federation/federation.h"

/* envmove.c */
int envmove_open(struct daemon *d, char *why, size_t cap);
/* The configuration has changed. */
void envmove_configure(struct daemon *d);
/* What the core is configured with, and its hooks. */
void envmove_settings(struct daemon *d, struct envmove_config *out);
/* After a restart: first the host's boot id, then each record of the journal. envmove_record()
 * returns false for a record that belongs to another folder. */
void envmove_boot(struct daemon *d);
bool envmove_record(struct daemon *d, const struct vi_id *id, const uint8_t *record, size_t len);
void envmove_turn(struct daemon *d, vi_time now);
vi_time envmove_deadline(const struct daemon *d);
void envmove_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len);
void envmove_free(struct daemon *d);

/* At the source: a migration of this guest has ended, with err 0 if the guest has migrated. */
void envmove_moved(struct daemon *d, const struct vi_id *guest_id, const struct vi_id *peer,
                   int err, const char *why);
/* The same for its trial. */
void envmove_tried(struct daemon *d, const struct vi_id *guest_id, const struct vi_id *peer,
                   const struct trial_result *r, enum envmove_obstacle obstacle);
/* At the destination: a migration has brought this guest here, and is complete. */
void envmove_came(struct daemon *d, const struct vi_id *guest_id);
/* At home: a job makes an environment's guests in that domain, from where they return as if the
 * policy had sent them. */
void envmove_made_abroad(struct daemon *d, const struct vi_id *job, const struct vi_id *env_id,
                         const char *domain, unsigned vcpus);
/* The other domain to which an operator has last moved it, as far as this host knows; or NULL. */
const struct federation_domain *envmove_ordered_to(struct daemon *d, const struct vi_id *env);
/* For queue/. These answer the core's hooks `turn` and `has_several_jobs`. */
typedef int envmove_planned(const struct daemon *d, const struct vi_id *env,
                            struct vi_id hosts[ENVMOVE_GUESTS]);
typedef bool envmove_divides(const struct daemon *d, const struct vi_id *env);
void envmove_use_turns(struct daemon *d, envmove_planned *planned, envmove_divides *divides);
/* At the representative: moves a job to the domain that has a place for it. */
void envmove_take_turn(struct daemon *d, const struct vi_id *env, const struct vi_id *domain);
bool envmove_leads(const struct daemon *d, const struct vi_id *env);
/* Does it run or start here, and nothing keeps it from going along when its environment moves? */
bool envmove_would_take(struct daemon *d, const struct vi_id *uuid);
/* The guests of an environment's move that this host has agreed to. */
job_reporter envmove_report_jobs;
/* May a guest come from that host? If this host has leased room to the guest, that is taken off its
 * needs, and *leased is set. What all leases keep is added to *kb and *pct. Returns VI_EREFUSED for
 * a guest of another domain without a lease. */
int envmove_admit(struct daemon *d, const struct vi_id *guest_id, const struct vi_id *from,
                  struct policy_needs *needs, uint64_t *kb, double *pct, bool *leased);
/* The memory that is kept for a guest of that environment. False: none is. */
bool envmove_room_of(const struct daemon *d, const struct vi_id *guest, const struct vi_id *env,
                     uint64_t *kb);
unsigned envmove_room_leased(const struct daemon *d, uint64_t *kb, double *pct);
/* As envmove_lease_disks() and envmove_leased_sectors(). */
void envmove_keep_space(struct daemon *d, const struct vi_id *guest_id, uint64_t sectors);
uint64_t envmove_sectors_leased(const struct daemon *d, const struct vi_id *but);
/* At the representative: has a guest of that environment failed its trial on such a host? */
bool envmove_avoids(void *daemon, const struct vi_id *env_id, const struct vi_id *host);
/* Before an evaluation of the policy: remembers what leases keep, as the policy counts it. */
void envmove_snapshot(struct daemon *d);
/* After an evaluation: if a guest is short and no host of the domain helps, its environment may
 * have to go to another domain. */
void envmove_evaluated(struct daemon *d);

/* The latest decision about an environment, for people. */
struct envmove_note {
    vi_time at; /* 0: this entry is free */
    struct vi_id env, move;
    char text[ENVMOVE_WHY];
    /* The domain to which the environment would go, if this host only says what it would do; else
     * "". */
    char would[CERT_NAME_MAX + 1];
};
/* Returns NULL if nothing was decided about the environment since this process began. */
const struct envmove_note *envmove_last_note(const struct daemon *d, const struct vi_id *env);

/* rpc.c */
/* Asks this domain's representative to send an environment to another domain. done may be NULL; it
 * hears whether the move was begun, perhaps before this returns. */
void envmove_order(struct daemon *d, const struct vi_id *env, const char *domain,
                   void (*done)(struct daemon *d, const struct vi_id *env, int err));
/* Answers another member that passes such an order on, or asks about one (CALL_ENVMOVE). Returns
 * the answer's length or an error. */
int envmove_answer_peer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                        uint8_t *out);

/* lending.c: CALL_LENDING, and the method `domains`. */
int lending_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                   uint8_t *out);
void lending_do_domains(struct daemon *d, struct rpc_call *call);

/* The control socket. */
void envmove_counts(struct daemon *d, struct vi_writer *w); /* `env_moves` in status */
/* Fields that envmove_explain() writes: allowed, hosts, decisions, moves. */
void envmove_explain(struct daemon *d, struct vi_writer *w, const struct env *e);
void envmove_do_env_move(struct daemon *d, struct rpc_call *call);
void envmove_do_env_moves(struct daemon *d, struct rpc_call *call);
void envmove_do_env_move_show(struct daemon *d, struct rpc_call *call);
void envmove_do_env_move_cancel(struct daemon *d, struct rpc_call *call);

/* ---- probe.c: the speed of links to other domains ---- */

/* Is it a stream with which another domain measures the link? envmove_probe_stream() accepts it. */
bool envmove_expects_probe(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                           size_t len);
int envmove_probe_stream(struct daemon *d, bulk_done **done, void **done_arg);
/* Tells the representative how fast a migration to that host of another domain was. */
void envmove_link_measured(struct daemon *d, const struct vi_id *host, uint32_t kb_s);
/* CALL_LINK: that, at the representative. */
int envmove_link_told(struct daemon *d, const uint8_t *body, size_t len);

#endif
