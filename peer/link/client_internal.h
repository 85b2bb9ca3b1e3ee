/* Shared by client.c, client_disks.c, client_power.c and fence.c. */
#ifndef PEER_AGENT_CLIENT_INTERNAL_H
#define PEER_AGENT_CLIENT_INTERNAL_H

#include "peer/link/client.h"
#include "peer/link/fence.h"
#include "peer/link/link.h"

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
    R_CARD,
    R_DISKS,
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
        agent_card_done *card;
        disks_list_done *disks;
    } cb;
    void *arg;
    struct vi_id env;        /* R_QUEUE */
    struct hv_guest *guests; /* R_LIST: the guests that have arrived so far */
    bool no_memory;          /* there was no memory for some of them */
    unsigned n_guests;
    struct disk_info *disks; /* R_DISKS: the disks that have arrived so far */
    unsigned n_disks;
    disks_progress *progress; /* R_DONE of a copy; NULL: the caller doesn't want progress */
    disks_lost *lost;         /* R_DONE of a salvage */
};

struct agent_client {
    struct hypervisor hv; /* must be first: the functions of its ops get &hv */
    struct disks disks;
    struct link *link;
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

struct hv_call {
    struct agent_client *c;
    struct call *slot;
    struct vi_writer w;
};

/* Takes a slot and begins a request. The caller writes the params, and then sends it. */
int agent_call_begin(struct hv_call *q, struct agent_client *c, enum result kind,
                     const char *method, void *arg);
int agent_call_send(struct hv_call *q, int fd);        /* fd stays the caller's */
int agent_call_send_stream(struct hv_call *q, int fd); /* closes fd in every case */
struct call *agent_call_find(struct agent_client *c, uint32_t id);

/* fence.c */
void agent_fence_answer(const struct call *k, int err, struct vi_reader *r);

/* client_power.c */
void agent_card_answer(const struct call *k, int err, struct vi_reader *r); /* R_CARD */

/* client_disks.c */
void agent_disks_init(struct agent_client *c);
void agent_disks_answer(struct call *k, int err, const char *text,
                        struct vi_reader *r); /* R_DISKS */
void agent_disks_told(struct agent_client *c, const char *method,
                      struct vi_reader *r); /* `disk.page`, `disk.progress`, `disk.lost` */

#endif
