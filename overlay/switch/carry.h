/* Who carries an environment's LAN to the hosts that lack it. A pure state machine, one for each
 * environment that is an existing bridge.
 *
 * A host is `near` if it has the LAN, and `far` if it hasn't. Each far host chooses a near one as
 * its carrier, and another one when that falls silent. It exchanges frames with its carrier and
 * with other far hosts. A near host exchanges frames only with the hosts that have chosen it.
 *
 * A loop needs a frame that goes from one near host to another, and far hosts pass none on. So
 * each must have been chosen by the other. But a host gets a new term whenever it becomes near,
 * only a far host chooses, and a choice names the term. Each of the two would have been far
 * after the other's term began, which can't be. So no loss, delay, partition or clock makes a
 * loop, and nobody has to agree. */
#ifndef OVERLAY_SWITCH_CARRY_H
#define OVERLAY_SWITCH_CARRY_H

#include "overlay/switch/switch.h"

#define CARRY_EVERY       VI_SEC
#define CARRY_SILENT      (3 * VI_SEC)  /* then a far host takes another carrier, if there is one */
#define CARRY_FORGET      (30 * VI_SEC) /* a host that says nothing */
#define CARRY_MESSAGE_MAX 40

enum carry_place { CARRY_UNKNOWN, CARRY_FAR, CARRY_NEAR };

/* The numbers follow those of the switch's messages, whose channel these share. */
enum carry_kind {
    CARRY_LACK = 32, /* I am far. `term`: yours, if you are my carrier; otherwise 0. */
    CARRY_HAVE,      /* I am near, in this term. It answers the other two. */
    CARRY_ASK        /* Which are you? */
};

struct carry_message {
    enum carry_kind kind;
    struct vi_id env;
    uint64_t term;
    bool cable; /* HAVE: a port of my bridge that leads to other machines has a link */
};

struct carry_host {
    struct vi_id id;
    enum carry_place place;
    uint64_t term; /* as in its latest message */
    bool cable;
    vi_time heard;
};

struct carry {
    struct vi_id env;
    enum carry_place place;
    uint64_t term;
    bool cable;
    struct vi_id carrier; /* zero: none */
    bool changed;         /* carry_view() has another result; the caller clears this */
    vi_time next;
    unsigned n;
    struct carry_host host[SWITCH_PEERS]; /* further ones are ignored */
};

/* Both return 0 or a vi_err. */
int carry_encode(const struct carry_message *m, uint8_t out[CARRY_MESSAGE_MAX], size_t *len);
int carry_decode(struct carry_message *m, const uint8_t *data, size_t len);

/* `term` counts for CARRY_NEAR. It isn't 0, and this host has never used it before. */
void carry_become(struct carry *c, vi_time now, enum carry_place place, uint64_t term);
/* Returns true if `from` is to get carry_say() at once. */
bool carry_heard(struct carry *c, vi_time now, const struct vi_id *from,
                 const struct carry_message *m);
/* Returns true if each host that takes part is to get carry_say(). */
bool carry_tick(struct carry *c, vi_time now);
/* What this host tells another one. False: nothing. */
bool carry_say(const struct carry *c, const struct vi_id *to, struct carry_message *m);

/* NULL: that host has said nothing lately. */
const struct carry_host *carry_find(const struct carry *c, const struct vi_id *id);
/* Does this host carry the LAN for that one? */
bool carry_serves(const struct carry *c, const struct carry_host *h);
/* Tells the switch with whom frames are exchanged. `peers` must live as long as the event. */
struct switch_event carry_view(const struct carry *c, struct vi_id peers[SWITCH_PEERS]);

#endif
