/* Shared by client.c, client_requests.c and client_disks.c. */
#ifndef PEER_AGENT_CLIENT_INTERNAL_H
#define PEER_AGENT_CLIENT_INTERNAL_H

#include "peer/common/link/client.h"
#include "peer/common/link/request.h"
#include "peer/common/link/wire.h"

/* The agent takes 256 calls at the same time. Slot 0 is one more, which is kept for the fence. */
#define CALLS_MAX 257

enum result {
    R_NONE,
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
    R_IGNORED
};

struct call {
    enum result kind; /* R_NONE: free */
    uint32_t id;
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
    } cb;
    void *arg;
    struct vi_id env; /* R_QUEUE */
    void *listed;     /* R_LIST, R_DISKS, R_SNAPS: what has arrived so far */
    unsigned n_listed;
    bool no_memory;           /* there was no memory for some of them */
    disks_progress *progress; /* R_DONE of a copy; NULL: the caller doesn't want progress */
    disks_lost *lost;         /* R_DONE of a salvage */
};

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
    struct call calls[CALLS_MAX];
    uint8_t out[LINK_MESSAGE_MAX];
};

/* client.c */
/* Takes a slot for a call as `how` describes it, and sends the request with a descriptor or -1. fd
 * stays the caller's. */
int agent_call(struct agent_client *c, struct agent_request *q, const struct call *how, int fd);
/* The same, but closes fd in every case. */
int agent_call_with_stream(struct agent_client *c, struct agent_request *q, const struct call *how,
                           int fd);
/* A call whose answer is only an error or none. */
#define DONE_CALL(callback, its_arg)                                                               \
    (&(struct call){R_DONE, .cb.done = (callback), .arg = (its_arg)})
/* Copies a text into a request's array. False: it is too long. */
#define SET_TEXT(array, text) ((size_t)snprintf(array, sizeof(array), "%s", text) < sizeof(array))
/* Asks for the lane, unless there is one. */
void agent_want_lane(struct agent_client *c);
/* Ends the calls that were made through the hypervisor's ops. */
void agent_cancel_remote(struct agent_client *c);

/* client_requests.c, client_disks.c */
extern const struct hypervisor_ops agent_hypervisor_ops;
extern const struct disks_ops agent_disks_ops;

#endif
