/* What the files about protected guests share. A survey asks the domain's hosts how their guests
 * stand, and gathers the answers for one client. */
#ifndef PEER_ANSWERS_PROTECTION_H
#define PEER_ANSWERS_PROTECTION_H

#include "peer/daemon/answers/internal.h"
#include "peer/daemon/answers/protection/protection_wire.h"

#define PROTECTION_REHEARSALS 8 /* orders that are remembered, because they may be repeated */

enum protection_reply { PROTECTION_SILENT, PROTECTION_ANSWERS };

struct protection_host {
    struct vi_id id, after;
    unsigned pages;
    enum protection_reply reply;
    struct protect_host is;
    bool shared; /* as in a page */
    char refusal[PROTECT_WHY];
};

struct protection_survey;

/* Answers s->call. The survey is freed afterwards. */
typedef void protection_done(const struct protection_survey *s);

struct protection_survey {
    /* The caller's. */
    struct daemon *d;
    struct rpc_call *call;
    protection_done *done;
    enum protection_ask ask;
    struct vi_id env;             /* zero: all */
    struct vi_id only;            /* the one host to ask; zero: the domain */
    struct env_protection wanted; /* for a check, and for `done` */
    bool chooses;                 /* the command has named `wanted.chosen` */

    /* The result. Each guest is there once, and they are sorted by name. */
    unsigned n_hosts, n_guests, unasked;
    struct protection_host *host;
    struct protection_guest *guest;
    unsigned n_left_out; /* running guests that no choice covers; they follow the others */

    struct vi_id id;
};

struct protection_surveys {
    unsigned n_rehearsed;
    struct vi_id rehearsed[PROTECTION_REHEARSALS];
};

/* protection_survey.c */
/* Made at the first question; NULL if there is no memory. */
struct protection_surveys *protection_surveys(struct daemon *d);
/* Begins a survey as the caller's fields of `plan` say. `done` is called later, unless
 * the call has been answered with an error. A named environment exists then. */
void protection_survey(const struct protection_survey *plan);
bool protection_may_survey(struct daemon *d); /* or are too many under way? */

/* protection_tell.c */
/* As protect_host(), but `wait` is 0 on a host that is only a witness. */
struct protect_host protection_own_host(const struct daemon *d);
/* One of this host's reports, as it is told to others. */
struct protection_guest protection_own(struct daemon *d, const struct protect_report *r);

/* protection_verdict.c */
#define PROTECTION_LINES 5
#define PROTECTION_LINE  400

/* How an environment stands as a whole. */
struct protection_verdict {
    const char *state; /* off, ending, waits, incomplete, holds */
    bool holds;
    unsigned guests, holding;
    vi_time lasting, wait; /* as in a report; 0: not known */
    char summary[PROTECTION_LINE];
    unsigned n_missing; /* what concerns hosts, and not single guests */
    char missing[PROTECTION_LINES][PROTECTION_LINE];
};
void protection_judge(const struct protection_survey *s, const struct env *e,
                      struct protection_verdict *v);

/* protection_show.c; each but the first writes one field */
/* Writes the result of the method `protection`. */
void protection_write(struct vi_writer *w, const struct protection_survey *s);
void protection_write_guests(struct vi_writer *w, const struct protection_survey *s);
void protection_write_missing(struct vi_writer *w, const struct protection_verdict *v);
void protection_write_order(struct vi_writer *w, const struct env *e); /* `protect` */
/* `protect_only` or `protect_without`, if there is a choice. s may be NULL. */
void protection_write_choice(struct vi_writer *w, const struct env *e,
                             const struct protection_survey *s);
void protection_write_status(struct daemon *d, struct vi_writer *w);
void protection_write_own(struct daemon *d, struct vi_writer *w, const struct vi_id *guest);

#endif
