/* Why members were suspected, for `violin members --why`: who accused them, why, through whom the
 * news came, who confirmed it, and how it ended. It is kept after the suspicion is over, and after
 * the member is forgotten, but not over a restart. Pure. */
#ifndef PEER_DOUBTS_H
#define PEER_DOUBTS_H

#include "gossip/gossip.h"

#define DOUBTS_EACH      8 /* latest doubts that are kept of one member */
#define DOUBT_CONFIRMERS 8

enum doubt_end {
    DOUBT_LASTS,
    DOUBT_REFUTED,  /* the member lived, and was never held dead */
    DOUBT_BACK,     /* the member was dead or had left, and came back */
    DOUBT_FORGOTTEN /* the member was revoked, or has been away for long */
};

/* One doubt lasts from the suspicion, or the member's good-bye, until the member is held alive
 * again. */
struct doubt {
    struct gossip_why why;            /* how it began; reason SELF: the member said good-bye */
    vi_time wall;                     /* when it began, µs since 1970 */
    vi_time began, died, left, ended; /* on the clock of `now`; 0: that didn't happen */
    unsigned health;                  /* this host's own health when it began; 0 is good */
    unsigned n_confirmers;            /* at most DOUBT_CONFIRMERS, without the accuser */
    struct vi_id confirmers[DOUBT_CONFIRMERS];
    enum doubt_end end;
    struct vi_id end_via; /* who passed the member's answer on; zero: itself, or there was none */
};

struct doubted {
    struct vi_id id;
    char name[GOSSIP_NAME_MAX + 1];
    unsigned n;     /* doubts that are kept */
    uint64_t total; /* doubts that there were */
    vi_time last;   /* the latest change */
    struct doubt ring[DOUBTS_EACH];
};

struct doubts;
/* Keeps the doubts about so many members. Beyond that, the member whose doubts ended longest ago
 * makes room, or, if all of them last, the one that changed longest ago. Returns NULL if there
 * is no memory. */
struct doubts *doubts_new(unsigned members);
void doubts_free(struct doubts *s); /* NULL does nothing */
/* Takes one GOSSIP_FX_MEMBER. name is the member's, or "" if it isn't known. now must be above 0.
 * Returns the doubt that the change began, continued or ended, valid until the next call. Returns
 * NULL if the change concerns no doubt, or if there is no memory to keep it. */
const struct doubt *doubts_note(struct doubts *s, const struct gossip_effect *fx, const char *name,
                                vi_time now, vi_time wall, unsigned health);
const struct doubted *doubts_find(const struct doubts *s, const struct vi_id *id);
/* Goes through all members that are kept: *pos starts at 0, and NULL is the end. */
const struct doubted *doubts_next(const struct doubts *s, size_t *pos);
/* The member's i-th doubt, the oldest first; NULL if i is n or more. */
const struct doubt *doubted_at(const struct doubted *m, unsigned i);

#endif
