/* The moves that this host measures, and what the latest ones have gained. Pure.
 *
 * The first report of a migration opens a move of its environment, and a round of questions finds
 * what the guests got until then. Further migrations belong to the same move. When none was
 * reported for a while, a second round finds what the guests get now. */
#ifndef PEER_GAINS_TALLY_H
#define PEER_GAINS_TALLY_H

#include "peer/daemon/gains/wire.h"

#define TALLY_MOVES     128 /* the oldest that has ended gives way; open ones don't */
#define TALLY_ANNOUNCED 16  /* the oldest gives way */
#define TALLY_TRIES     3   /* rounds in which a host may be missing */
/* Guests catch up after their pause, so the measurement begins a little later. */
#define TALLY_SETTLES (2 * VI_SEC)
#define TALLY_LONGEST (12 * VI_HOUR) /* of a move */
/* From the policy's decision to the first migration: another domain may take 10 min for its yes. */
#define TALLY_ANNOUNCED_FOR (15 * VI_MIN)

/* What the policy expects of a move to another domain that it has begun. */
struct tally_announced {
    struct vi_id env;
    vi_time until;
    double before, expected;
};

struct tally_move {
    struct gain_record is; /* state 0: this place is free */
    bool is_unsaved, is_untold;

    /* While it is GAIN_MEASURING. */
    bool has_moved; /* a guest has arrived; until then nobody sees the move */
    bool lacks_before;
    uint64_t id;
    unsigned reports, tries;
    vi_time began, due;               /* due is VI_NEVER during the second round */
    struct vi_id to;                  /* the latest destination */
    struct tally_announced announced; /* it counts once a guest has crossed */
};

/* All zeros at first. */
struct tally {
    unsigned span_s; /* of a measurement; the owner sets it */
    uint64_t last_id;
    struct tally_move move[TALLY_MOVES];
    struct tally_announced announced[TALLY_ANNOUNCED];
};

/* One question to all hosts of an environment. The owner fills in the last three fields. */
struct tally_round {
    uint64_t id;
    unsigned reports;
    bool is_before;
    struct vi_id env;
    struct vi_id to; /* ask this host, too, if it isn't zero: it may have died with the guests */
    unsigned span_s;

    struct gain_reading all;
    enum gain_state lack; /* GAIN_SILENT, or 0: all have answered */
    char host[GAIN_HOST]; /* one that hasn't */
};

/* The load that has caused a move may be new, so the look back is shorter than a measurement. */
unsigned tally_span_before_s(const struct tally *t);

/* Takes a report about the environment of that name. A repeated one does no harm. Returns 0, or
 * VI_EFULL if too many moves are open. */
int tally_report(struct tally *t, vi_time now, vi_time wall, const struct gain_message *m,
                 const char *name);
/* Finds a round that is due. Each must be given to tally_round_ended(). */
bool tally_round_due(struct tally *t, vi_time now, struct tally_round *out);
void tally_round_ended(struct tally *t, vi_time now, const struct tally_round *r);

/* A place has changed: store it, or delete it if it is free. *is_news: its move has just ended, and
 * belongs into the history. */
bool tally_next_change(struct tally *t, unsigned *place, bool *is_news);
/* At the start: takes what was stored for a place. A move that was open ends as GAIN_RESTARTED. */
void tally_load(struct tally *t, unsigned place, const struct gain_record *r);

void tally_list(const struct tally *t, const struct vi_id *env, struct gain_list *out);
/* Adds a move to a list, if it is among the latest. */
void tally_list_add(struct gain_list *list, const struct gain *g);

#endif
