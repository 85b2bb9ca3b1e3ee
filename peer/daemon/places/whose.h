/* The question which of some guests another host has (CALL_WHOSE), and its answer. A host asks it
 * before it starts a guest again that may have migrated away, and when another host states the MAC
 * address of a guest here. This file only encodes and decodes (no I/O), and trusts no input. */
#ifndef PEER_PLACES_WHOSE_H
#define PEER_PLACES_WHOSE_H

#include "peer/base/codec.h"

#define WHOSE_GUESTS 12 /* in one question */
#define WHOSE_NAME   40 /* with NUL; longer names are cut */

struct whose_question {
    /* What the asker has of them. */
    enum whose_here { WHOSE_NOT_HERE, WHOSE_RUNS_HERE, WHOSE_PAUSED_HERE } here;
    unsigned n;
    struct {
        struct vi_id uuid;
        uint8_t mac[6]; /* also asks for another guest with this address; all zero: doesn't */
        /* Of whose_named(): also asks for another guest that runs under this name. Zero: doesn't.
         */
        struct vi_id named;
    } guest[WHOSE_GUESTS];
};

enum whose_state {
    WHOSE_NONE, /* the host has no such guest */
    WHOSE_RUNS,
    WHOSE_RESTS, /* it is there, but being built, paused, suspended or shut down */
    WHOSE_KEPT,  /* it will be started there */
    WHOSE_GIVEN, /* it has migrated to the host `to` */
    WHOSE_STATES
};

struct whose_answer {
    uint32_t age_ms; /* since the host has looked at its guests */
    unsigned n;      /* as many as were asked for, in the same order */
    struct whose_found {
        enum whose_state state;
        struct vi_id uuid; /* which may be another one, with the same MAC address */
        struct vi_id to;   /* GIVEN */
        uint64_t epoch;    /* grows whenever the guest changes its owner */
        uint32_t for_ms;   /* how long it has been there; UINT32_MAX: longer than is known */
        char name[WHOSE_NAME];
    } guest[WHOSE_GUESTS];
};

/* Stands for the name of a guest in its environment. `xl create` gives a guest another UUID and
 * another MAC address each time, if its configuration has none. */
struct vi_id whose_named(const struct vi_id *env, const char *name);

extern const struct codec whose_question_codec, whose_answer_codec;

#endif
