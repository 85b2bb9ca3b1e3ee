/* Hosts that sleep and wake by themselves, as a pure core. Every host runs one. The cores talk only
 * through notes: each host publishes one about itself, and all hosts get all notes.
 * policy/sleep/README.md has the protocol and the reserve.
 *
 * Units: memory in KiB, CPU in percent of one CPU. Names that end in _s are seconds, and as points
 * in time they count from 1970. */
#ifndef POLICY_SLEEP_SLEEP_H
#define POLICY_SLEEP_SLEEP_H

#include "policy/host/host.h"

#define SLEEP_HOSTS 4096 /* with a note, which must leave room for other records */
#define SLEEP_CALLS 24   /* in one note */
#define SLEEP_NOTE  800  /* most bytes of a note */

/* ---- notes (note.c, hostile input) ---- */

struct sleep_room {
    uint64_t kb;
    double pct;
};

/* How a host can be woken, and how it can wake others. */
struct sleep_ways {
    bool command;   /* it has `power-on` */
    uint8_t mac[6]; /* of its card that listens for Wake-on-LAN; zero: none does */
    uint8_t family; /* of its LAN: 4, 6, or 0 if that isn't known */
    uint8_t prefix; /* bits */
    uint8_t network[16];
};

/* The numbers of both enums are the protocol's. */
enum sleep_state { SLEEP_AWAKE, SLEEP_READY, SLEEP_ASLEEP };
enum sleep_call_kind {
    SLEEP_NO_CALL,
    SLEEP_CALL_ALLOW,  /* it may take its next step towards sleep */
    SLEEP_CALL_FAILED, /* it did not wake */
    /* All further ones say why it shall wake. */
    SLEEP_FOR_RESERVE,
    SLEEP_FOR_GUEST,
    SLEEP_FOR_OPERATOR,
    SLEEP_FOR_NEIGHBOURS,
    SLEEP_FOR_CERTIFICATE,
    SLEEP_FOR_GOOD,
    SLEEP_FOR_RETRY,
    SLEEP_FOR_WITNESSES
};
/* Why a host is woken, as a sentence without a full stop. */
const char *sleep_call_text(enum sleep_call_kind kind);

/* What one host says about another. It counts only while that host's note has this version. */
struct sleep_call {
    struct vi_id host;
    uint64_t version;
    enum sleep_call_kind kind;
};

struct sleep_note {
    uint64_t version;
    enum sleep_state state;
    bool on, automatic, suspends; /* as in its struct sleep_config */
    uint32_t since_s;             /* when it woke; if ASLEEP, when it fell asleep */
    uint32_t empty_s;             /* ASLEEP: for how long it was empty before */
    uint32_t until_s;             /* ASLEEP: when it must be woken at the latest; 0: never */
    struct sleep_room room;       /* ASLEEP: what it has for guests */
    uint64_t cpu;                 /* ASLEEP: as in struct policy_load */
    struct sleep_ways ways;
    unsigned n_calls; /* 0 if ASLEEP */
    struct sleep_call call[SLEEP_CALLS];
};

/* Returns the length, or VI_EFULL. */
int sleep_note_encode(const struct sleep_note *n, uint8_t *out, size_t cap);
/* Returns 0 or VI_EPROTO. */
int sleep_note_decode(struct sleep_note *n, const uint8_t *data, size_t len);

/* ---- settings, events and effects ---- */

struct sleep_config {
    bool on;         /* hosts may sleep */
    bool automatic;  /* this host acts by itself; if not, it only wakes those that others call */
    bool suspends;   /* this process lives through the sleep */
    vi_time period;  /* between two plans */
    vi_time after;   /* a host must be empty, and not needed, for so long */
    vi_time timeout; /* for a host to wake, or to go down */
    double rise;     /* by which the use of all hosts may suddenly grow: 0.2 is a fifth */
    double fill;     /* the part of its CPU up to which a host takes guests */
    /* Lists the living hosts that have a summary, this one included. *pos begins at 0. */
    bool (*next_load)(void *arg, size_t *pos, struct place_host *out);
    /* As in struct policy_config. May be NULL. */
    unsigned (*exclusions)(void *arg, const struct vi_id *guest,
                           const struct place_exclusion **out);
    void *arg;
};

/* This host at the moment. */
struct sleep_facts {
    uint32_t wall_s, until_s;
    bool needed; /* it has guests, or another reason to stay awake */
    struct sleep_room room;
    uint64_t cpu;
    struct sleep_ways ways;
    unsigned witnesses;      /* so many hosts must be awake for protected environments */
    struct vi_id guest;      /* one that should leave, and has found no host; zero: none */
    struct sleep_room wants; /* what that guest needs */
    unsigned nodes;          /* of a waiting job, for which the awake hosts have no room */
    struct sleep_room node;  /* what each of those needs */
};

enum sleep_event_kind {
    SLEEP_EV_TICK,     /* once a second, with `facts` */
    SLEEP_EV_NOTE,     /* `host` has published `note`, and is `alive` or not */
    SLEEP_EV_MEMBER,   /* `host` is `alive` now, or no longer */
    SLEEP_EV_FORGET,   /* `host` is gone for good */
    SLEEP_EV_WAKE,     /* an operator wants `host` awake */
    SLEEP_EV_STAYED_UP /* SLEEP_FX_DOWN has failed */
};

struct sleep_event {
    enum sleep_event_kind kind;
    struct vi_id host;
    bool alive;
    const struct sleep_note *note;
    const struct sleep_facts *facts;
};

enum sleep_effect_kind {
    SLEEP_FX_PUBLISH, /* bring sleep_own_note() to all hosts */
    SLEEP_FX_CLOSE,   /* take no guests any more */
    SLEEP_FX_DOWN,    /* say good-bye, and suspend or power off */
    SLEEP_FX_BACK,    /* be a member again; `failed`: this host never went down */
    SLEEP_FX_OPEN,    /* take guests again */
    SLEEP_FX_PACKET,  /* send the Wake-on-LAN packet for `host` */
    SLEEP_FX_COMMAND, /* run `power-on` for `host` */
    SLEEP_FX_CALLED   /* for people: this host calls `host` for `why`, or says that it failed */
};

struct sleep_effect {
    enum sleep_effect_kind kind;
    struct vi_id host;
    enum sleep_call_kind why;
    bool failed;
};

/* ---- the core ---- */

struct sleep;
/* Returns NULL if there is no memory. */
struct sleep *sleep_new(const struct sleep_config *cfg, const struct vi_id *self, vi_time now);
void sleep_configure(struct sleep *s, const struct sleep_config *cfg);
void sleep_free(struct sleep *s);
/* Returns 0. For NOTE also VI_EFULL or VI_ENOMEM. For WAKE also VI_ENOTFOUND (it doesn't sleep),
 * VI_EUNSUPPORTED (no awake host has a way to wake it), VI_ESTATE (this host falls asleep itself)
 * or VI_EFULL (this host calls too many already). */
int sleep_step(struct sleep *s, vi_time now, const struct sleep_event *ev);
/* Takes the oldest effect. False: there is none. Take all after each step. */
bool sleep_effect(struct sleep *s, struct sleep_effect *out);

/* ---- questions; pointers are valid until the next step ---- */

/* What this host knows of another one, or of itself. */
struct sleep_host {
    struct vi_id id;
    bool alive;
    bool failed;                 /* it was called in this sleep, and did not come */
    enum sleep_call_kind called; /* why it is being woken, or SLEEP_NO_CALL */
    vi_time called_at;           /* when its latest call began, or its failure was heard of */
    unsigned signals;            /* turns to signal it that have begun since then */
    vi_time woke_at;             /* 0: this host has not seen it wake */
    struct sleep_room spare;     /* what it adds to the reserve while it is awake */
    bool counted, leaving;       /* marks that only last for a step */
    struct sleep_note note;
};

const struct sleep_note *sleep_own_note(const struct sleep *s);
/* Both return NULL if there is no such host. */
const struct sleep_host *sleep_host_at(const struct sleep *s, unsigned i);
const struct sleep_host *sleep_host_of(const struct sleep *s, const struct vi_id *id);
/* Is it down on purpose? h may be NULL. */
bool sleep_is_asleep(const struct sleep_host *h);
/* Returns whether a host with this room is being woken, or would be for a guest of this host. */
bool sleep_wakes_host(const struct sleep *s, struct sleep_room wants);
/* Returns how many guests of that size fit the hosts that this one may wake, or that are coming. */
unsigned sleep_slots(const struct sleep *s, struct sleep_room each);
/* Why is this host awake although it isn't `needed`? A sentence without a full stop. */
const char *sleep_why_awake(const struct sleep *s, vi_time now);

#endif
