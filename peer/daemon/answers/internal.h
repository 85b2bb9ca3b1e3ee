/* What the files of answers/ share. */
#ifndef PEER_ANSWERS_INTERNAL_H
#define PEER_ANSWERS_INTERNAL_H

#include "peer/daemon/answers/answers.h"
#include "peer/daemon/envs/named.h"

/* for_members.c lists these. */
rpc_method answers_do_host_news, answers_do_host_details, answers_do_host_takes,
    answers_do_host_held;

/* names.c */
/* What a name can stand for, as a mask. */
enum { DAEMON_IS_GUEST = 1, DAEMON_IS_ENV = 2, DAEMON_IS_HOST = 4 };
/* Returns what `text` stands for on this host; 0: nothing is called like that. With a prefix, as in
 * "guest:x", "env:x" or "host:x", the answer is that kind, even if there is no x. *name is the part
 * of `text` after the prefix. */
unsigned answers_name_means(struct daemon *d, const char *text, const char **name);
/* Answers the call with an error: the name stands for several things, and these prefixes tell them
 * apart. */
void answers_name_ambiguous(struct rpc_call *call, const char *name, unsigned means);

/* env_ethernet.c */
/* Writes the field `counters`, for all environments of this host together. */
void answers_switch_write_counters(struct daemon *d, struct vi_writer *w);
void answers_switch_write_env(struct daemon *d, struct vi_writer *w, const struct env *e);
/* Both write an address as a text. */
void answers_write_ip(struct vi_writer *w, const uint8_t ip[IP_BYTES]);

/* details/logs.c: writes the fields `jobs`, for the time from `since` on, and `lost`. */
void answers_write_logs(struct daemon *d, struct vi_writer *w, vi_time since);

/* env_paths.c */
void answers_datapath_write_env(struct daemon *d, struct vi_writer *w, const struct env *e);

/* history.c */
/* Writes an array of the latest five events, the oldest first. */
void answers_history_latest(struct daemon *d, struct vi_writer *w);

/* host_and_env.c */
void answers_explain_host(struct daemon *d, struct rpc_call *call, const char *name);
void answers_explain_env(struct daemon *d, struct rpc_call *call, const struct env *e);
/* Looks for a guest that isn't on this host, and answers where it is. */
void answers_explain_elsewhere(struct daemon *d, struct rpc_call *call, const char *guest);

/* todo.c */
unsigned answers_todo_count(struct daemon *d); /* `suggestions` in status */

/* whynot.c */
/* Answers why a guest of this host isn't on that other host. */
void answers_whynot(struct daemon *d, struct rpc_call *call, const struct hv_guest *g,
                    const char *host);

/* guest.c: writes the field `migration`: what it would take to that host, or with NULL to the best
 * one. */
void answers_write_pace(struct daemon *d, struct vi_writer *w, const struct hv_guest *g,
                        const struct vi_id *host);

#endif
