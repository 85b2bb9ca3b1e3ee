/* The state of envmove/, and what its files share. */
#ifndef PEER_ENVMOVE_INTERNAL_H
#define PEER_ENVMOVE_INTERNAL_H

#include "peer/daemon/envmove/envmove.h"

#define ENVMOVE_NOTES 64 /* decisions kept for `violin explain`; then the oldest is replaced */
/* The first byte of this folder's records in the journal. Records of handovers begin with another
 * one. */
#define ENVMOVE_MARK 0x00

/* One end of a stream that measures a link. */
struct probe {
    struct daemon *d;
    int fd;
    uv_poll_t poll;
    bool is_open;
    uint64_t bytes;
    /* The rest is the sender's. */
    struct dial *dial;
    struct vi_id domain;
    vi_time began, marked_at; /* when the first byte went, and when TCP had reached its speed */
    uint64_t marked;          /* bytes that had arrived then */
};

struct envmove_daemon {
    struct probe sent, received;
    struct {
        struct vi_id domain;
        vi_time at;
    } probed[FEDERATION_DOMAINS];
    struct envmoves *core;
    struct quotas *quotas;
    envmove_planned *planned;
    envmove_divides *divides;
    bool represents; /* this host represents its domain, as the core was told */
    vi_time warn_at, lending_at;
    unsigned lending_open; /* gatherings of lending.c */
    uint64_t leased_kb;    /* what leases kept when the policy last evaluated */
    unsigned next_note;
    struct envmove_note note[ENVMOVE_NOTES];
};

/* What a member asks of the domain's representative (CALL_ENVMOVE). */
enum { ENVMOVE_ASK_START = 1, ENVMOVE_ASK_SHOW = 2, ENVMOVE_ASK_CANCEL = 3 };

/* Does that member take part in an environment of that other domain? Its guests may count against
 * that domain's limits then. */
bool envmove_takes_in(struct daemon *d, const struct vi_id *peer, const struct vi_id *home);
void lending_turn(struct daemon *d, vi_time now);

/* probe.c: the hooks `link` and `measure` */
double envmove_link_speed(void *arg, const struct vi_id *domain);
bool envmove_measure(void *arg, const struct vi_id *domain);
void envmove_probe_turn(struct daemon *d, vi_time now);

/* Has this move taken some of its guests, and left others behind? */
bool envmove_has_split(const struct envmove_view *v);

#endif
