/* Shared by client.c, client_queue.c, client_requests.c and client_disks.c. */
#ifndef PEER_AGENT_CLIENT_INTERNAL_H
#define PEER_AGENT_CLIENT_INTERNAL_H

#include <sys/queue.h>

#include "peer/common/link/client.h"
#include "peer/common/link/request.h"
#include "peer/common/link/wire.h"

#define CALLS_WAITING_MAX 16384 /* calls that may wait for their turn */
_Static_assert(CALLS_WAITING_MAX >= 8 * (HV_GUESTS_MAX + DISKS_MAX),
               "each guest and disk of a full host may have several calls");

/* The agent's loop may stand still for ten minutes while it builds a very large guest. Ticks are
 * counted instead of time, so that the daemon's own stalls aren't blamed on the agent. */
#define CALLS_TICK_MS  10000
#define LATE_TICKS     2
#define PATIENCE_TICKS 60

enum result {
    R_DONE,
    R_HOST,
    R_LIST,
    R_DESCRIBE,
    R_RESTORE,
    R_ENV,
    R_QUEUE,
    R_FACTS,
    R_FENCE,
    R_IMAGE,
    R_FILE,
    R_VIEW,
    R_CARD,
    R_DISKS,
    R_SNAPS,
    R_VERIFIED,
    R_POINTS,
    R_NOTE,
    R_SAVED,
    R_IGNORED
};

/* Who waits for an answer, and for what kind. */
struct call {
    enum result kind;
    bool remote; /* made through the hypervisor's ops */
    union {
        hv_done *done;
        hv_host_done *host;
        hv_list_done *list;
        hv_describe_done *describe;
        hv_restore_done *restore;
        agent_env_done *env;
        agent_queue_done *queue;
        agent_facts_done *facts;
        agent_fence_done *fence;
        hv_image_done *image;
        hv_file_done *file;
        hv_view_done *view;
        agent_card_done *card;
        disks_list_done *disks;
        disks_snaps_done *snaps;
        disks_verified *verified;
        disks_points_done *points;
        disks_note_done *note;
        hv_saved_done *saved;
    } cb;
    void *arg;
    struct vi_id env;         /* R_QUEUE */
    disks_progress *progress; /* R_DONE of a copy; NULL: the caller doesn't want progress */
    disks_lost *lost;         /* R_DONE of a salvage */
};

/* Requests of which only a few are open at once: client_queue.c says why. */
enum request_group {
    GROUP_NONE,
    GROUP_GUEST_LISTS,
    GROUP_DISK_LISTS,
    GROUP_SNAPSHOT_LISTS,
    GROUP_POINT_LISTS,
    GROUP_SAVED_LISTS,
    GROUP_NEW_GUESTS,
    GROUP_NEW_DISKS,
    GROUP_FENCE,
    GROUPS
};

/* A call, until it is answered. It is in one list at a time. */
struct request {
    TAILQ_ENTRY(request) link;
    struct call call;
    uint32_t id;
    enum request_group group;
    bool only_asks;
    bool is_given_up; /* the caller has its error, but the agent still has the request */
    uint64_t since;   /* the tick of the call */
    void *listed;     /* of a list: what has arrived so far */
    unsigned n_listed;
    int list_err; /* why a page is missing */
    int fd;       /* until it is sent; or -1 */
    size_t len;
    uint8_t bytes[];
};
TAILQ_HEAD(requests, request);

struct agent_client {
    struct hypervisor hv; /* must be first: the functions of its ops get &hv */
    struct disks disks;
    uv_loop_t *loop;
    struct link *link;
    struct link *lane; /* for the fence's lists (peer/root/agent/lane.h); NULL: there is none */
    bool lane_asked;
    size_t on_lane_len; /* 0: no request is under way there */
    uint8_t on_lane[LINK_MESSAGE_MAX];
    agent_on_lost *on_lost;
    void *arg;
    agent_on_tap *on_tap;
    void *tap_arg;
    char trouble[256];
    bool dead;
    uint32_t next;
    struct requests queue;          /* in the order of the calls */
    struct requests parked[GROUPS]; /* their turn has come, but their group is full */
    struct requests open;           /* the agent has them */
    struct requests sharing;        /* they get the answer of the open list whose id they have */
    unsigned n_requests, n_open, n_open_of[GROUPS];
    uv_timer_t timer, lists_timer;
    uint64_t ticks, heard; /* now, and at the agent's latest answer */
    uint8_t out[LINK_MESSAGE_MAX];
};

/* client.c */
/* Calls back with an error. */
void agent_call_fail(const struct call *k, int err, const char *text);
/* False: the request for the fence must take the main link. */
bool agent_send_on_lane(struct agent_client *c, const struct request *r);
/* Asks for the lane, unless there is one. */
void agent_want_lane(struct agent_client *c);

/* client_queue.c */
void agent_calls_init(struct agent_client *c);
/* Sends the request with a descriptor or -1, now or when its turn comes. fd stays the caller's.
 * VI_EFULL: CALLS_WAITING_MAX calls wait. */
int agent_call(struct agent_client *c, struct agent_request *q, const struct call *how, int fd);
/* The same, but closes fd in every case. */
int agent_call_with_stream(struct agent_client *c, struct agent_request *q, const struct call *how,
                           int fd);
/* A call whose answer is only an error or none. */
#define DONE_CALL(callback, its_arg)                                                               \
    (&(struct call){R_DONE, .cb.done = (callback), .arg = (its_arg)})
/* Copies a text into a request's array. False: it is too long. */
#define SET_TEXT(array, text) ((size_t)snprintf(array, sizeof(array), "%s", text) < sizeof(array))
/* Returns the open request with this id, or NULL. */
struct request *agent_request_find(struct agent_client *c, uint32_t id);
/* Moves an open request, and those that share its answer, to `answered`. Others take its place. */
void agent_request_answered(struct agent_client *c, struct request *r, struct requests *answered);
void agent_requests_free(struct agent_client *c, struct requests *list);
/* Ends the calls that were made through the hypervisor's ops. */
void agent_cancel_remote(struct agent_client *c);
/* Ends all calls for good: later ones fail with VI_EIO. */
void agent_calls_end(struct agent_client *c, int err, const char *text);
/* CALLS_TICK_MS have passed. */
void agent_calls_tick(struct agent_client *c);

/* client_requests.c, client_disks.c */
extern const struct hypervisor_ops agent_hypervisor_ops;
extern const struct disks_ops agent_disks_ops;

#endif
