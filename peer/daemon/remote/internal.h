/* What the files of remote/ share. */
#ifndef PEER_REMOTE_INTERNAL_H
#define PEER_REMOTE_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/core/rpc_request.h"
#include "peer/daemon/remote/outcomes.h"
#include "peer/daemon/remote/remote.h"
#include "peer/daemon/remote/roster/seen.h"
#include "peer/daemon/remote/wire.h"

/* A disk of a guest that a host of another domain removes. */
struct left_disk {
    struct vi_id id, guest, by;
    vi_time until;
};

struct remote {
    struct vi_id run; /* of this process */
    LIST_HEAD(, remote_call) calls;
    unsigned n_calls, n_rounds;
    TAILQ_HEAD(, rpc_request) followed;
    bool has_news_to_follow;
    LIST_HEAD(, tunnel) tunnels;
    uint64_t mode_version; /* of the domain's mode that is in force */
    vi_time next_sweep;
    struct outcomes outcomes;
    struct seen seen;
    struct left_disk left[4 * HV_DISKS_MAX]; /* a ring */
    unsigned next_left;
    /* A ring of members that have asked something although the gossip holds them for dead. */
    struct revenant {
        struct vi_id id;
        vi_time until;
    } revenant[16];
    unsigned next_revenant;
};

/* remote.c */
bool remote_may_operate(const struct daemon *d, const uint8_t key[CERT_KEY]);
/* The sentence that refuses this host or another, and says how to get the right. */
void remote_say_no_right(const char *host, char *out, size_t cap);

/* tunnel.c. offer takes ownership of the guest's socket, and keeps it for whoever brings the
 * ticket. False: the call has its error. */
bool remote_tunnel_offer(struct daemon *d, struct rpc_call *call, int guest, struct vi_id *ticket);
void remote_tunnels_turn(struct daemon *d, vi_time now);
void remote_tunnels_free(struct daemon *d);

/* visitors.c: judges a call of another domain, and gives it new parameters in `params`. Returns 0,
 * CALL_LATER, or an error with why. */
#define REMOTE_NARROWED 1024
int remote_narrow(struct daemon *d, const struct vi_id *from, const struct rpc_entry *e,
                  struct remote_question *q, uint8_t params[REMOTE_NARROWED], char *why,
                  size_t cap);
/* recall.c: methods that only other domains call. */
extern const struct rpc_entry remote_recall_methods[];

/* roster_ask.c. NULL: there are too many. */
struct roster_host *roster_add_host(struct roster *r, const struct vi_id *id,
                                    enum roster_reply reply);
/* roster_abroad.c */
void roster_add_abroad(struct roster *r);
bool roster_believes(const struct roster *r, unsigned host, const struct roster_entry *told);
void roster_judge_abroad(struct roster *r);
/* roster_tell.c. home: the host of another domain that asks. */
bool roster_is_meant(const struct roster_question *q, const char *name, const struct vi_id *id);
bool roster_is_asked_for(struct daemon *d, const struct vi_id *home,
                         const struct roster_question *q, const struct env *e);
/* roster_former.c. Call the first when the page has its guests; home is NULL for a member. */
void roster_add_trails(struct daemon *d, const struct vi_id *home, const struct roster_question *q,
                       struct roster_page *p);
void roster_add_epoch(struct daemon *d, struct roster_entry *e);

/* ask.c */
/* As net_member_by_name(), but also for a host of another domain. */
int remote_host_by_name(struct daemon *d, struct rpc_call *call, const char *name,
                        struct vi_id *id);
void remote_calls_turn(struct daemon *d, vi_time now);

/* withheld.c: for a call that changes something. Returns 0, or an error with why. */
int remote_judge_withheld(struct daemon *d, const struct vi_id *from,
                          const struct remote_question *q, char *why, size_t cap);

/* follow.c */
rpc_follower remote_follow;
void remote_follow_turn(struct daemon *d);
bool remote_follow_is_due(const struct daemon *d);
/* Call it when no survey can end any more. */
void remote_follow_end(struct daemon *d);

/* namesake.c. The first moves the domain of NAME@DOMAIN into q->home. */
void roster_split_name(const struct daemon *d, struct roster_question *q);
void roster_drop_namesakes(struct roster *r);
rpc_gate remote_check_namesake;

#endif
