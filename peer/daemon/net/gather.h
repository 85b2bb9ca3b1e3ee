/* One question to many hosts: a few at a time, each page after page, and one call at the end.
 *
 * The asker says in a struct gather_kind what is asked and what becomes of the answers. Its state
 * comes from gather_new() and is freed here. Hosts are numbers to this file: the asker keeps the
 * list. While the table of calls is full, a gathering waits; no host counts as silent for that.
 * Pure. */
#ifndef PEER_NET_GATHER_H
#define PEER_NET_GATHER_H

#include "peer/daemon/net/call.h"

#define GATHER_AT_ONCE_MAX 32

/* What `question` returns instead of a length. An error of an encoder counts as GATHER_SKIP. */
enum { GATHER_SKIP = -100, GATHER_ENOUGH = -101 /* this host and all later ones aren't asked */ };

struct gather_kind {
    enum call_method method;
    unsigned at_once;  /* hosts of one gathering, so that there is room for other calls */
    unsigned open_max; /* gatherings of this kind at the same time; 0: no limit */
    size_t size;       /* of the asker's state */
    /* Writes the next question for that host, of call_size_max() bytes at most, and says who it
     * is. */
    int (*question)(void *state, unsigned host, struct vi_id *to, uint8_t *out);
    /* Takes an answer or an error, as call_done. True: the host is asked again, for its next
     * page. */
    bool (*answer)(void *state, unsigned host, int err, const uint8_t *body, size_t len);
    /* All have answered or failed to. Only gathers_turn() calls it. */
    void (*done)(void *state);
    /* Frees what the state points to: after `done`, a cancel, or when the daemon ends. May be
     * NULL. */
    void (*release)(void *state);
};

struct gathers;
struct gathers *gathers_new(struct calls *calls);
/* Only when no answer can come any more. Releases all gatherings, without `done`. */
void gathers_free(struct gathers *all);
/* Asks the next hosts, and ends the gatherings that are complete. */
void gathers_turn(struct gathers *all, vi_time now);
vi_time gathers_deadline(const struct gathers *all);

bool gather_has_room(const struct gathers *all, const struct gather_kind *kind);
/* The asker's state, all zeros; NULL if too many are open or there is no memory. Call
 * gather_begin() or gather_cancel() with it. */
void *gather_new(struct gathers *all, const struct gather_kind *kind);
/* The hosts 0 to n - 1 are asked in this order, from the next turn on. */
void gather_begin(void *state, unsigned n);
/* Ends it without another call but `release`. `answer` may call this, too. */
void gather_cancel(void *state);

#endif
