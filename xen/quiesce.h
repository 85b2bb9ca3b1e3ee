/* How a host asks a guest's agent to freeze its file systems for a snapshot. Each side writes one
 * node of xenstore, with a word and the number of the request. Pure.
 *
 *   host       guest
 *              ready 0                 its administrator allows it
 *   freeze N   busy N, then frozen N   the host takes its snapshots
 *   thaw N     held N                  they were frozen until this request
 *              failed N                at any step, also if the guest has thawed by itself */
#ifndef XEN_QUIESCE_H
#define XEN_QUIESCE_H

#include <stddef.h>
#include <stdint.h>

#define QUIESCE_REQUEST "data/violin-freeze"
#define QUIESCE_ANSWER  "data/violin-frozen"
#define QUIESCE_TEXT    24 /* bytes of a node, with a NUL */

#define QUIESCE_HOOKS_S  20 /* for all hooks before a freeze */
#define QUIESCE_FROZEN_S 9  /* then the guest thaws by itself */

/* What a snapshot's file systems are like. The numbers are stored and sent. */
enum consistency {
    CONSISTENCY_CRASH, /* as after a power cut */
    CONSISTENCY_FROZEN,
    CONSISTENCY_OFF /* the guest didn't run */
};

enum quiesce_word {
    QUIESCE_NOTHING, /* the node is missing or invalid */
    QUIESCE_FREEZE,
    QUIESCE_THAW,
    QUIESCE_READY,
    QUIESCE_BUSY,
    QUIESCE_FROZEN,
    QUIESCE_HELD,
    QUIESCE_FAILED
};

struct quiesce_node {
    enum quiesce_word word;
    uint32_t number;
};

const char *consistency_name(enum consistency c);

/* Returns out. */
const char *quiesce_format(struct quiesce_node node, char out[QUIESCE_TEXT]);
/* text may be NULL if len is 0. */
struct quiesce_node quiesce_parse(const char *text, size_t len);
/* 0: the guest has done it. VI_ETIMEDOUT: it hasn't noticed the request yet. VI_EAGAIN: it is at
 * work. VI_EIO: it has failed. VI_EUNSUPPORTED: it has no agent for this. */
int quiesce_judge(struct quiesce_node request, struct quiesce_node answer);

#endif
