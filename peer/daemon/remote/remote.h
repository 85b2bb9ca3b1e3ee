/* Any command on any host: finds guests and disks, has other members carry out calls of the control
 * socket, and keeps the mode of the whole domain. deploy/doc/security.md has the rules. */
#ifndef PEER_REMOTE_REMOTE_H
#define PEER_REMOTE_REMOTE_H

#include "peer/daemon/provision/provision.h"
#include "peer/daemon/remote/roster/roster.h"
#include "peer/daemon/sleep/sleep.h"

/* remote.c */
int remote_open(struct daemon *d, char *why, size_t cap);
/* Call this when no answer of another host can come any more, */
void remote_end_calls(struct daemon *d);
/* and this when no method can answer any more. */
void remote_free(struct daemon *d);
void remote_turn(struct daemon *d, vi_time now);
vi_time remote_deadline(const struct daemon *d);

/* ask.c: the connection's further calls go to another member. */
void remote_do_use(struct daemon *d, struct rpc_call *call);
/* Has that member answer one call, or a host of another domain: see federation/visitors.h. */
rpc_forward remote_forward;
/* As rpc_run_for(), on any host, which may be this one. */
void remote_run(struct daemon *d, const struct rpc_caller *by, const struct vi_id *host,
                const struct rpc_entry *e, const uint8_t *params, size_t len, rpc_done *done,
                void *arg);

/* everyone.c: has this host and all living members run a method that only reads. Answers the call
 * with the fields of `head`, which may be NULL, and with `hosts`, `silent` and `unasked`. Each of
 * `hosts` has `host`, `id` and the fields of its result. */
void remote_ask_everyone(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e,
                         const struct param *params, void (*head)(struct vi_writer *w));

/* serve.c */
bool remote_member_operates(const struct daemon *d, const struct vi_id *member);
/* CALL_REMOTE. `for_members` has the methods that no client calls. */
int remote_answer_peer(struct daemon *d, const struct rpc_entry *table,
                       const struct rpc_entry *for_members, const struct vi_id *from,
                       const uint8_t *body, size_t len, uint8_t *out);

/* roster_tell.c: CALL_ROSTER */
int remote_roster_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len, uint8_t *out);
/* roster_ask.c */
/* A host that asks something lives, whatever the gossip says so far. Surveys ask it, too. */
void remote_note_asker(struct daemon *d, const struct vi_id *from);
/* Asks all members, and other domains for this one's guests. `done` finds `call` in its roster.
 * False: too many questions are under way. */
bool remote_ask_roster(struct daemon *d, const struct roster_question *q,
                       void (*done)(struct roster *r), void *call);
/* Asks only other domains, for the guests of one environment whose home is here. */
bool remote_ask_abroad(struct daemon *d, const struct env *e, void (*done)(struct roster *r),
                       void *call);
/* A host or domain that may have guests beside the rows. NULL: all have answered. */
const struct roster_host *roster_first_missing(const struct roster *r);
/* The vCPUs that run in the guests which the environment's grant covers, without the head's. */
unsigned roster_granted_vcpus(const struct roster *r, const struct env *e);
/* A domain that has more hosts with guests than are known here yet, or NULL. */
const struct roster_host *roster_partly_known(const struct roster *r);
/* HOST, HOST.DOMAIN or DOMAIN. Returns out. */
const char *roster_host_name(const struct roster *r, const struct roster_host *h,
                             char out[DAEMON_NAME]);
#define ROSTER_HOST_NAME(r, h) roster_host_name(r, h, (char[DAEMON_NAME]){""})
/* Why a host's guests are missing, as in "host2 is absent". */
const char *roster_reply_text(enum roster_reply reply);
/* The domain that a visitor or its disk belongs to. NULL: this one. */
const char *roster_home_of(const struct daemon *d, const struct roster_entry *e);
/* The fields of these two methods' results, into an open map. */
void roster_write(struct vi_writer *w, const struct roster *r);
void remote_do_guests_all(struct daemon *d, struct rpc_call *call);
void remote_do_locate(struct daemon *d, struct rpc_call *call);

/* seen/seen.c */
envs_guest_namer remote_name_seen;

/* roster_jobs.c */
provision_surveyor remote_survey_for_job;

/* recall.c */
void remote_do_env_move(struct daemon *d, struct rpc_call *call);

/* console.c */
void remote_do_console(struct daemon *d, struct rpc_call *call);
void remote_do_screen(struct daemon *d, struct rpc_call *call);
void remote_do_console_join(struct daemon *d, struct rpc_call *call);
/* tunnel.c: as the hooks `expects` and `stream` of net/ */
bool remote_tunnel_expects(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                           size_t len);
int remote_tunnel_stream(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                         size_t len, bulk_done **done, void **done_arg);
void remote_tunnels_close(struct daemon *d);
/* Answers the call, whose connection then carries the console. The next two are about that end. */
void remote_tunnel_join(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                        const struct vi_id *ticket);
bool remote_tunnel_is_joined(const struct daemon *d, const struct vi_id *ticket);
void remote_tunnel_cut(struct daemon *d, const struct vi_id *ticket);

/* mode.c */
void remote_do_domain_mode(struct daemon *d, struct rpc_call *call);
void remote_mode_load(struct daemon *d);
void remote_mode_resign(struct daemon *d);
bool remote_mode_accept(struct daemon *d, const struct gossip_record *in);
void remote_mode_record(struct daemon *d, unsigned kind, const struct vi_id *key);

#endif
