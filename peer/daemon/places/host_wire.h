/* What a host tells other members of its domain about itself and each of its guests (CALL_VIEW). An
 * answer is one datagram, so the guests come in pages. This file only encodes and decodes (no I/O),
 * and trusts no input. */
#ifndef PEER_HOSTVIEW_H
#define PEER_HOSTVIEW_H

#include "peer/base/codec.h"
#include "policy/place/host.h"

#define HOSTVIEW_GUESTS 1024 /* guests of one host */
#define HOSTVIEW_NAME   64
#define HOSTVIEW_WHY    60
#define HOSTVIEW_PAGE   16 /* guests on one page */

struct hostview_guest {
    struct vi_id uuid, env;
    char name[HOSTVIEW_NAME];
    uint64_t kb;      /* memory that it should have, in KiB */
    uint64_t size_kb; /* memory that it has, which a migration would copy */
    uint64_t max_kb;
    double pct; /* CPU that it wants, in percent of one CPU */
    bool movable, running, moving, short_of_memory, short_of_cpu;
    /* It can't migrate live; and its pause is too long for its host's policy; and more keeps it
     * than why_not. */
    bool pauses, by_order, more_obstacles;
    char why_not[HOSTVIEW_WHY]; /* why it isn't movable */

    /* What else a destination is chosen by, as in struct policy_guest. Zeros in a short answer. */
    unsigned vcpus;
    uint64_t extra_kb, space_kb;
    bool is_visitor;
    struct vi_id standby, receiver;
};

struct hostview {
    /* Of this, only the mode and the figures in page_codec are sent. `demand_pct` includes what is
     * promised, and `guests` counts those on all pages. */
    struct policy_load load;
    /* Its configuration has no `outside-bridge`, so no head can be made there. */
    bool no_outside;
    unsigned arrivals_most;       /* guests that may migrate here at the same time */
    unsigned departures_most;     /* see policy_departures_most(); 0 in a short answer */
    double range_low, range_high; /* utilisation that the policy aims at, 0 to 1 */
};

struct hostview_page {
    struct hostview host;
    unsigned first, n; /* the number of its first guest, and how many it has */
    struct hostview_guest guest[HOSTVIEW_PAGE];
};

/* Encodes a page: the host, and as many of all its guests as fit, from number `first` on.
 * Returns its length, or VI_EFULL. */
int hostview_encode(const struct hostview *h, const struct hostview_guest *guests, unsigned first,
                    uint8_t *out, size_t cap);
/* Returns 0, VI_EPROTO, VI_EVERSION, or VI_EINVAL if the figures contradict each other. */
int hostview_decode(struct hostview_page *p, const uint8_t *data, size_t len);

/* Guests that are in no environment come last, with an `env` of zero. */
struct hostview_question {
    unsigned first;
    bool is_short; /* the asker reads no optional fields */
};
extern const struct codec hostview_question_codec;

/* Reads an amount as people write it for `violin plan`: "x2", "+50%", "-25%", "+512M", or a number.
 * Memory is in MiB, or has the unit M or G. CPU (percent) is in percent of one CPU, without a unit.
 * now: the present amount. Returns 0 or VI_EINVAL. */
int hostview_amount(const char *text, double now, bool percent, double *out);

#endif
