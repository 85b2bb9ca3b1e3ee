/* Decides which copy of a guest yields after a recovery, and which hosts are kept apart until then.
 * Pure. ../recovery/README.md has the reasons.
 *
 * A *claim* is what one host knows of one recovery. Guests whose epoch is at least the claim's are
 * the *recovered* ones. Their hosts keep asking all others for *rivals*: other copies of them. */
#ifndef PEER_APART_CLAIM_H
#define PEER_APART_CLAIM_H

#include "peer/base/clock.h"
#include "peer/base/codec.h"
#include "peer/base/id.h"

#define CLAIM_DOMAIN  64
#define CLAIM_PAGE    14 /* guests in a question; a mask has a bit for each */
#define CLAIM_PEERS   256
#define CLAIM_FORMERS 128
#define CLAIM_ROW_MAX (128 + CLAIM_FORMERS * 40)
#define CLAIM_CALM    VI_MIN /* for which nothing must be left to decide before a claim closes */

/* The numbers are stored. */
enum claim_choice {
    CHOICE_NONE,
    CHOICE_PERMITTED, /* the home had allowed the recovery */
    CHOICE_RECOVERED, /* this and the next are an operator's */
    CHOICE_ORIGINAL
};

/* STORE_RECOVERY */
struct claim_record {
    struct vi_id env;
    uint64_t epoch;
    char domain[CLAIM_DOMAIN]; /* the receiver's */
    bool is_own;               /* this host is the receiver */
    bool is_closed;
    enum claim_choice choice;
    unsigned n_formers;
    struct claim_former {
        struct vi_id guest, host; /* of its original */
    } former[CLAIM_FORMERS];
    /* The home has chosen or has permitted the recovery, and no original has turned up since. */
    bool has_consent;
};

/* CALL_RECOVERY */
struct claim_question {
    struct vi_id env;
    uint64_t epoch; /* 0: it makes no claim, and only wants to know who has the guests */
    char domain[CLAIM_DOMAIN];
    bool is_accepted; /* by the asker, for the home */
    unsigned n;
    struct claim_guest {
        struct vi_id uuid, likeness, former; /* see ../replicas/likeness.h */
    } guest[CLAIM_PAGE];
};

struct claim_answer {
    bool joins;    /* the recovered guests are welcome on its Ethernet, once they have no rivals */
    bool is_whole; /* it is of the home, where no host that may have originals is absent */
    /* Masks: its rivals; those that run; those that yield; those that the asker's must yield to. */
    uint16_t rivals, running, yields, insists;
    uint16_t twins; /* rivals for which no choice makes either copy yield */
    /* To a question without an epoch: the guests that its domain has recovered, and with which. */
    bool tells_recovered;
    uint16_t recovered;
    uint64_t epoch;
};

extern const struct codec claim_record_codec, claim_question_codec, claim_answer_codec;

/* From CLEAR on, the greatest of a peer's pages counts. */
enum claim_standing {
    STANDING_UNKNOWN,
    STANDING_CLEAR,
    STANDING_UNDECIDED, /* it has no rival, but waits for an operator */
    STANDING_SETTLES,   /* each rival yields, or is yielded to */
    STANDING_TWICE,     /* the other rivals are twins */
    STANDING_CONTESTS
};

struct claim_peer {
    struct vi_id id;
    bool is_foreign, is_of_home, takes_part, is_whole;
    enum claim_standing standing;
};

struct claim {
    struct claim_record is;
    /* From the caller: facts about this host. */
    bool at_home, in_its_domain;
    bool may_recover;    /* it is of the home, which has given it that permission */
    bool has_guests;     /* with such an epoch */
    bool restores;       /* more of them are coming */
    bool is_whole;       /* as in an answer */
    vi_time next_survey; /* for the caller; VI_NEVER: one is under way */

    vi_time needed_at;     /* when this host or an asker last had recovered guests */
    vi_time unsettled_at;  /* when something was last left to decide */
    vi_time opposed_until; /* this host has originals, or doesn't join */
    vi_time undecided_until;
    vi_time twice_until; /* a third domain has some of the guests, too */
    unsigned n_peers;
    struct claim_peer peer[CLAIM_PEERS];
};

/* ---- a host that is asked ---- */

struct claim_asked {
    bool has_guests;   /* the question names some */
    bool is_permitted; /* the home's permission covers the asker */
    uint16_t originals;
    uint16_t strays; /* those of them that are in another environment by now */
    uint16_t twins;  /* rivals that aren't older than the recovery, so that neither yields */
    uint16_t abroad; /* rivals in a third domain, which don't yield either */
};
/* Store c->is before the answer is sent, or any guest yields. */
struct claim_answer claim_hear(struct claim *c, vi_time now, const struct claim_asked *a);
/* For a claim that a member has named, or that a restart has read. Until it is asked again, its
 * choice lasts, and no guest of its environment leaves the domain. */
void claim_expect_questions(struct claim *c, vi_time now);
/* An operator's choice. False: the opposite one holds, and guests may have yielded to it. */
bool claim_choose(struct claim *c, enum claim_choice choice);
bool claim_is_accepted(const struct claim *c);

/* ---- a host that asks ---- */

/* Does this host stand for the recovered guests? A mere claim of another host doesn't make it. */
bool claim_asks(const struct claim *c);
/* here: the guests of the question that this host still has. */
enum claim_standing claim_standing_of(const struct claim_answer *a, uint16_t here);
/* NULL: it isn't listed. */
const struct claim_peer *claim_peer_of(const struct claim *c, const struct vi_id *host);

/* ---- both ---- */

/* Must no frame pass between this host and that one? */
bool claim_keeps_apart(const struct claim *c, const struct vi_id *host);
bool claim_bars_migration(const struct claim *c, vi_time now, const struct vi_id *to,
                          bool is_foreign);
/* Must the home's commands leave this host's recovered guests alone? */
bool claim_withholds(const struct claim *c);
/* Brings c->is.has_consent up to date, after the facts or a peer's standing have changed. */
void claim_weigh_consent(struct claim *c);
/* Have all hosts that could have a rival answered that they have none? */
bool claim_is_settled(const struct claim *c, vi_time now);
/* Closes it when it is no longer needed. Call it only while the facts are known. */
void claim_tick(struct claim *c, vi_time now);

/* Beyond CLAIM_FORMERS, a guest has none. */
void claim_set_former(struct claim_record *r, const struct vi_id *guest, const struct vi_id *host);
struct vi_id claim_former_of(const struct claim_record *r, const struct vi_id *guest);
/* Was the guest recovered, as far as the formers tell? */
bool claim_covers(const struct claim_record *r, const struct vi_id *guest);

#endif
