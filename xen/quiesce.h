/* How a host asks a guest's agent to freeze its file systems for a snapshot. Each side writes one
 * node of xenstore, with a word and the number of the request. Pure.
 *
 *   host        guest
 *               ready 0                   its administrator allows it
 *   prepare N   busy N, then prepared N   its hooks have ended; the host may skip this step
 *   freeze N    busy N, then frozen N     the host takes its snapshots
 *   thaw N      held N                    they were frozen until this request
 *               failed N                  at any step, also if the guest has thawed by itself
 *
 * The guest's note is a third node, with the number of the latest request that has failed, or 0,
 * and why it has. */
#ifndef XEN_QUIESCE_H
#define XEN_QUIESCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define QUIESCE_REQUEST "data/violin-freeze"
#define QUIESCE_ANSWER  "data/violin-frozen"
#define QUIESCE_NOTE    "data/violin-freeze-note"

/* In bytes, with a NUL. */
#define QUIESCE_TEXT      24
#define QUIESCE_WHY       140
#define QUIESCE_NOTE_TEXT (sizeof "4294967295" + QUIESCE_WHY)
#define QUIESCE_DETAIL    (QUIESCE_WHY + 32) /* of the hypervisor's answer */

#define QUIESCE_HOOKS_S     20 /* for all hooks before a freeze */
#define QUIESCE_PREPARING_S 29 /* for these, and to write out the caches before and after them */
#define QUIESCE_PREPARED_S  32 /* from `prepare` until `freeze` */
#define QUIESCE_LAST_S      4  /* to write out what has come in that wait */
#define QUIESCE_FROZEN_S    9  /* then the guest thaws by itself */

/* With this bit beside the number, HV_SET_FREEZE stands for `prepare`. */
#define QUIESCE_ONLY_PREPARES ((uint64_t)1 << 32)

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
    QUIESCE_FAILED,
    QUIESCE_PREPARE,
    QUIESCE_PREPARED,
    QUIESCE_WORDS
};

struct quiesce_node {
    enum quiesce_word word;
    uint32_t number;
};

struct quiesce_note {
    uint32_t number;
    char why[QUIESCE_WHY]; /* printable ASCII */
};

const char *consistency_name(enum consistency c);

/* Returns out. */
const char *quiesce_format(struct quiesce_node node, char out[QUIESCE_TEXT]);
/* text may be NULL if len is 0. */
struct quiesce_node quiesce_parse(const char *text, size_t len);
/* 0: the guest has done it. VI_ETIMEDOUT: it hasn't noticed the request yet. VI_EAGAIN: it is at
 * work. VI_EIO: it has failed. VI_EUNSUPPORTED: it has no agent for this. */
int quiesce_judge(struct quiesce_node request, struct quiesce_node answer);

/* Returns out. */
const char *quiesce_note_format(const struct quiesce_note *note, char out[QUIESCE_NOTE_TEXT]);
/* False: the node is missing or invalid. text may be NULL if len is 0. */
bool quiesce_note_parse(struct quiesce_note *note, const char *text, size_t len);

#endif
