/* The messages about turns, and the lines that carry them.
 *
 * A line joins two sides, each of which has one state to tell the other. A side sends its state
 * when that changes, and repeats it until it is acknowledged. The client also sends it once a
 * period, and repeats that until the server answers, unless renewal.c has done that for all its
 * lines at once. So a line that has been silent for a lease is broken. */
#ifndef POLICY_TURNS_WIRE_H
#define POLICY_TURNS_WIRE_H

#include "policy/turns/turns.h"

/* What a host has for jobs, whatever they use of it. */
struct turn_room {
    unsigned cpus; /* that this domain's other guests leave */
    unsigned lent; /* of those, to visitors without a `run-time`, which give way to own jobs */
    unsigned all_cpus;
    unsigned threads, yield_pct; /* so many of those are further threads of a core */
    uint64_t kb, all_kb;
    uint32_t speed;
    bool parks;         /* its mode is `auto`, and it doesn't lack parking */
    bool lacks_parking; /* its scheduler can't park one of its nodes */
    bool takes_nodes;
    bool knows_saving; /* so it reports heads, and what keeps its nodes from being saved */
};

/* A host's part in a job's plan. The host only keeps it for the next representative. */
struct turn_part {
    bool is_planned;
    unsigned had, gets; /* nodes */
};

/* A job's nodes on one host. Those that the queue has saved count as running without memory. */
struct turn_report {
    unsigned running;
    unsigned vcpus;      /* of all of them */
    uint64_t kb;         /* that the host gains if they stop */
    unsigned node_vcpus; /* the most that one has */
    uint64_t node_kb;
    uint64_t copied_kb; /* if one migrates */
    uint32_t copy_s;    /* for that, within the domain */
    unsigned talk_pct;  /* of its time that a node's traffic takes between two hosts */
    bool is_active;     /* they are busy or parked, or have only just started */
    bool is_movable, is_parked;
    unsigned failures; /* of ordered migrations, since this host has had the job */
    /* These repeat the last order. */
    struct turn_part part;
    unsigned all_nodes;

    unsigned saved;    /* nodes that are saved, or being restored */
    uint64_t saved_kb; /* that those need */
    bool is_held;      /* the host saves the nodes, or keeps them saved, until it is told not to */
    uint32_t save_s, restore_s; /* of all nodes */
    enum turn_unsaved obstacle; /* of the nodes, or of the head */
    bool has_head;              /* the job is known to have one */
    bool is_head_here;
    bool is_called; /* a user waits for a saved node */
    struct place_request needs;
    uint64_t numbers;    /* the set of those nodes */
    uint32_t run_time_s; /* the longest that their starts have given them */
};

struct turn_order {
    bool has_turn, parks;
    struct vi_id parked_for;
    struct turn_part part;
    unsigned all_nodes; /* of the job that run, on any host */
    /* While the host has `sends_at` nodes, it migrates one of them there. Zero: none. */
    struct vi_id sends_to;
    unsigned sends_at;
    bool saves; /* without this, the host restores the nodes that it has saved */
    /* The host sends small ordinary guests there, which keep the job out. Zero: none. */
    struct vi_id vacates_to;
    uint64_t numbers; /* the set of the job's nodes on all hosts */
};

/* What a place costs a job and others. */
struct turn_quote {
    uint32_t speed;      /* of its slowest host */
    double sharing_loss; /* the part of its pace that shared cores take */
    unsigned hosts;
    double harm;     /* the sum of turn_urgency() of the jobs that would be parked */
    uint32_t wait_s; /* until other jobs are saved, whose memory it gets */
};

/* What a job's home knows of its head, which the lender can't see. The numbers are sent. */
enum turn_head { TURN_HEAD_UNKNOWN, TURN_HEAD_NONE, TURN_HEAD_PREPARED };

struct turn_wish {
    struct turn_request request;
    /* Without this it only asks for a quote. With it, it takes a place of at most `most_harm`. */
    bool is_firm;
    double most_harm;
    enum turn_head head;
    bool is_taken;       /* the asker has heard of its place, so it wants no other */
    bool is_parked;      /* MOVE: the nodes that have arrived must wait for the others */
    uint32_t run_time_s; /* as the asker knows it; 0: not told */
};

struct turn_answer {
    uint64_t attempt;
    enum turn_answer_kind {
        ANSWER_UNKNOWN, /* the environment isn't known as a job yet */
        ANSWER_WAITS,
        ANSWER_NEVER,
        ANSWER_QUOTE,
        ANSWER_PLACING, /* the hosts haven't confirmed it yet */
        ANSWER_PLACED
    } is;
    enum turn_why why;
    enum place_reason reason;
    struct turn_quote quote;
    struct vi_id domain;
};

enum turn_kind {
    TURN_MSG_ROOM = 1, /* host to representative; an empty ORDER without an environment answers */
    TURN_MSG_REPORT,
    TURN_MSG_ORDER,
    TURN_MSG_WISH, /* host to representative, and that to another domain's */
    TURN_MSG_ANSWER,
    TURN_MSG_ROW /* a lender tells a job's home how it is, without a line */
};

/* These change all the time, so they go along with messages, and cause none. */
struct turn_times {
    uint32_t used_s, waited_s, until_s;
    /* Hosts and askers only keep these for the next representative. */
    uint32_t parked_s;      /* of `waited_s` */
    uint32_t account_cpu_s; /* the recent use of the job's owner */
};

#define TURN_RENEWED_TIMES 24 /* as many as always fit a message */

/* Goes along with a room, and with the answer to that. See renewal.c. */
struct turn_renewal {
    uint64_t digest; /* 0: no line is renewed */
    unsigned n_jobs;
    struct turn_renewed {
        uint64_t tag; /* of a line */
        struct turn_times times;
    } job[TURN_RENEWED_TIMES];
};

struct turn_msg {
    enum turn_kind kind;
    struct vi_id env;
    vi_time stamp; /* when the sender's state became this one, by its own clock */
    vi_time ack;   /* the stamp that it has last heard */
    bool wants_answer;
    struct turn_times times;
    uint32_t serial; /* of the job */

    struct turn_room room;
    struct turn_renewal renewal;
    struct turn_report report;
    struct turn_order order;
    struct turn_wish wish;
    struct turn_answer answer;
    struct turn_place place; /* of a PLACED answer */
    struct turn_row row;
    /* A host refuses a message whose reason or state it doesn't know. So the newer ones travel in
     * these optional fields, beside a stand-in. Only the encoder and the decoder use them. */
    uint8_t exact_why, exact_state;
};

/* The encoder returns the length, the decoder 0, or both an error. */
int turn_encode(const struct turn_msg *m, uint8_t out[TURN_MESSAGE_MAX]);
int turn_decode(struct turn_msg *m, const uint8_t *data, size_t len);

/* ---- lines; zeros are a new one ---- */

struct turn_line {
    struct vi_id peer;
    uint64_t digest; /* of this side's state */
    vi_time stamp, acked, sent_at;
    vi_time heard_stamp, heard_at;
    bool owes_answer;
    uint64_t tag;       /* its part of the latest digest; 0: none */
    vi_time renewed_at; /* of a client; 0: it must repeat its state itself */
};

enum turn_side { TURN_SERVER, TURN_CLIENT };
enum turn_news { TURN_OUTDATED, TURN_SAME, TURN_NEWS };

/* Sends m, which has this side's state, if that is due. Returns when the next message is. */
vi_time turn_line_say(struct turns *s, vi_time now, struct turn_line *l, enum turn_side side,
                      const struct vi_id *peer, struct turn_msg *m);
enum turn_news turn_line_hear(struct turn_line *l, vi_time now, const struct vi_id *from,
                              const struct turn_msg *m);
/* Has the other side heard the state that was said last? */
bool turn_line_is_acked(const struct turn_line *l);
bool turn_line_is_up(const struct turns *s, vi_time now, const struct turn_line *l);

#endif
