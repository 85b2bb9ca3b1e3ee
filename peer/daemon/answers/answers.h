/* The control socket's methods whose answers need several folders: status, members, environments,
 * and everything that explains, plans or looks back. */
#ifndef PEER_ANSWERS_ANSWERS_H
#define PEER_ANSWERS_ANSWERS_H

#include "peer/daemon/sleep/sleep.h"

/* status.c */
void answers_do_status(struct daemon *d, struct rpc_call *call);
void answers_do_guests(struct daemon *d, struct rpc_call *call);
void answers_do_events(struct daemon *d, struct rpc_call *call);
/* Sends all further events to the caller. */
void answers_do_follow(struct daemon *d, struct rpc_call *call);
/* The latest log lines, also those that are too detailed for the log. */
void answers_do_trace(struct daemon *d, struct rpc_call *call);

/* domain_guests.c: all hosts with their guests */
void answers_do_domain_guests(struct daemon *d, struct rpc_call *call);

/* held_starts.c: the queue, with the starts that grants hold back */
void answers_do_queue(struct daemon *d, struct rpc_call *call);

/* for_members.c */
extern const struct rpc_entry answers_for_members[];

/* news.c: the warnings of all hosts, and which guests migrate or did lately */
#define NEWS_SINCE_MAX (7 * 86400)
void answers_do_domain_news(struct daemon *d, struct rpc_call *call);

/* details/details.c: the load of all hosts in the past day, and the details of their guests */
void answers_do_domain_details(struct daemon *d, struct rpc_call *call);
/* details/logs.c: takes samples of this host's load, jobs and guests when they are due. */
void answers_logs_turn(struct daemon *d, vi_time now);
/* Stores the latest ones. */
void answers_logs_close(struct daemon *d);

/* members.c */
void answers_do_members(struct daemon *d, struct rpc_call *call);
/* Why members are or were suspected. */
void answers_do_members_why(struct daemon *d, struct rpc_call *call);

/* environments.c */
void answers_do_env_list(struct daemon *d, struct rpc_call *call);
void answers_do_env_show(struct daemon *d, struct rpc_call *call);
void answers_do_env_create(struct daemon *d, struct rpc_call *call);
void answers_do_env_limit(struct daemon *d, struct rpc_call *call);
void answers_do_env_memory(struct daemon *d, struct rpc_call *call);
void answers_do_env_migration(struct daemon *d, struct rpc_call *call);
void answers_do_absent(struct daemon *d, struct rpc_call *call);
void answers_do_env_remove(struct daemon *d, struct rpc_call *call);

/* protection_orders.c */
void answers_do_env_protect(struct daemon *d, struct rpc_call *call);
void answers_do_env_takeover(struct daemon *d, struct rpc_call *call);
void answers_do_env_unprotect(struct daemon *d, struct rpc_call *call);
void answers_do_env_rehearse(struct daemon *d, struct rpc_call *call);
/* protection_show.c: which guests would outlive their host. */
void answers_do_protection(struct daemon *d, struct rpc_call *call);
/* protection_tell.c: a member asks that of this host (CALL_PROTECTION). Returns the answer's
 * length, or an error. */
int answers_protection_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                              size_t len, uint8_t *out);

/* guest.c: explains a guest, an environment or a host. */
void answers_do_explain(struct daemon *d, struct rpc_call *call);
/* todo.c: what the policy would do, as commands. */
void answers_do_todo(struct daemon *d, struct rpc_call *call);
/* plan.c: what would happen if a guest grew, or a host were missing. */
void answers_do_plan(struct daemon *d, struct rpc_call *call);
/* history.c: what was decided and done, also before a restart. */
#define HISTORY_TOLD_MOST 1000 /* events in one answer */
void answers_do_history(struct daemon *d, struct rpc_call *call);

#endif
