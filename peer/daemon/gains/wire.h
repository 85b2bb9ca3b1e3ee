/* What hosts tell each other about the CPU time that an environment's move has gained (CALL_GAIN),
 * and what they store of it. All of it may be hostile.
 *
 * A share is the CPU time that a guest got, as a part of what it wanted: used ÷ (used + waited).
 * 0 means that it isn't known. */
#ifndef PEER_GAINS_WIRE_H
#define PEER_GAINS_WIRE_H

#include "peer/base/clock.h"
#include "peer/base/codec.h"
#include "peer/base/id.h"

#define GAIN_NAME        64  /* of an environment, a domain or a guest, with its NUL */
#define GAIN_HOST        136 /* of a host with its domain */
#define GAIN_TOLD        3   /* moves of one environment that a host keeps, and tells */
#define GAIN_SPAN_MOST_S 30
#define GAIN_SHARE_LEAST 0.001
/* A guest on a faster host may be expected to get more than it wanted on its former one. */
#define GAIN_EXPECTED_MOST 16

enum gain_what {
    /* Reports to the host that measures. They have an empty answer. */
    GAIN_ANNOUNCED =
        1,       /* the policy begins a move to another domain; without shares: gives it up */
    GAIN_BEGINS, /* a guest begins to leave the sender */
    GAIN_LEFT,   /* it has left the sender */
    GAIN_CAME,   /* it has come to the sender */
    /* Questions. */
    GAIN_READ, /* what have its guests got lately? A struct gain_reading. */
    GAIN_LIST  /* what have its moves gained? A struct gain_list. */
};

struct gain_message {
    enum gain_what what;
    struct vi_id env;
    struct vi_id to;        /* the guest's destination */
    char domain[GAIN_NAME]; /* that host's; "": the guest stays in its domain */
    double before, expected;
    unsigned span_s; /* READ: how far back to look */
};

/* An environment's guests on one host, or on all. */
struct gain_reading {
    bool migrating; /* one of them does, or waits for its turn */
    bool running;   /* there is one */
    bool young;     /* one hasn't been watched for long enough, and is left out */
    double share;   /* of the slowest one that isn't idle */
    char guest[GAIN_NAME];
};

/* The numbers are stored. From GAIN_IDLE on, they say why nothing was measured. */
enum gain_state {
    GAIN_MEASURING = 1,
    GAIN_MEASURED,
    GAIN_IDLE,
    GAIN_ENDED,
    GAIN_SILENT,
    GAIN_REFUSED, /* only read: it means the same as SILENT */
    GAIN_UNSETTLED,
    GAIN_RESTARTED
};

/* One move, which may consist of many migrations. */
struct gain {
    enum gain_state state;
    vi_time at;             /* wall clock: when the last guest arrived */
    char domain[GAIN_NAME]; /* where it went; "": its guests migrated within a domain */
    double before, expected, measured;
    unsigned span_s;     /* of the measurement */
    char who[GAIN_HOST]; /* MEASURED: the slowest guest. SILENT, REFUSED: the host. */
};

struct gain_list {
    unsigned n;
    struct gain gain[GAIN_TOLD]; /* the latest first */
};

/* STORE_GAIN */
struct gain_record {
    struct vi_id env;
    char name[GAIN_NAME]; /* the environment may be gone when its move is recorded */
    struct gain gain;
};
#define GAIN_RECORD_MAX 400

extern const struct codec gain_message_codec, gain_reading_codec, gain_list_codec,
    gain_record_codec;

#endif
