/* What the files of the turns' core share. See turns.h. */
#ifndef POLICY_TURNS_INTERNAL_H
#define POLICY_TURNS_INTERNAL_H

#include "peer/base/assert.h"
#include "peer/base/index/id_index.h"
#include "policy/turns/wire.h"

#define TURN_HOSTS    (2 * TURN_IDLE_HOSTS) /* in the book, with those that have jobs' nodes */
#define TURN_ANY_HARM 1000                  /* more than parking all jobs does */
#define TURN_AMPLE_KB (INT64_MAX / 4)
/* So many of the jobs that wait get a reservation, and may have others saved, in one decision. */
#define TURN_RESERVED 16
#define TURN_HOLDS    8192 /* in a forecast; the CPUs and memory of further ones are never freed */
/* A head that Violin has prepared keeps its connections to saved nodes for over eight hours. This
 * leaves the time to make room for them. */
#define TURN_HEAD_WAITS (6 * VI_HOUR)
#define TURN_HOSTS_TOLD 16 /* of a job that has ended */

#define EACH_SPOT(j, x)        for (x = (j)->spot; x < (j)->spot + (j)->n_spots; x++)
#define EACH_BOOKED_HOST(b, h) for (h = (b)->host; h < (b)->host + (b)->n_hosts; h++)

static inline vi_time turn_sooner(vi_time a, vi_time b)
{
    return a < b ? a : b;
}

/* ---- a host's own parts ---- */

struct turn_share {
    struct vi_id id, env;
    uint32_t serial;
    struct turn_line line;
    struct turn_report is;
    struct turn_order order;
    struct turn_times times;

    /* Of the present look. */
    unsigned ran_before;
    double demand_pct;
    bool has_new_node, has_new_turn, has_migrating_node;
    unsigned held; /* nodes */

    vi_time active_until, busy_since; /* busy_since is 0 while its nodes are idle */
    vi_time caps_again;               /* when a cap that doesn't show yet is ordered again */
    unsigned sent_at;                 /* the `sends_at` of the last order that was carried out */
    vi_time saved_at;                 /* when the order to save was carried out; 0: it wasn't */
};

struct turn_asking {
    struct vi_id id, env;
    struct turn_line line;
    struct turn_wish wish;
    vi_time renewed;
    bool has_fitted; /* so it isn't refused because a host is away for a while */
    struct turn_answer answer;
    struct turn_place place;
    struct turn_times times;
};

/* ---- the representative's book ---- */

struct turn_host {
    bool used;
    bool is_known; /* it has a summary, a line or a job's nodes, so it stays in the book */
    struct vi_id id;
    struct turn_line line;
    struct turn_room is;
    struct place_host summary; /* for the matcher's filter */
    /* Until its next evaluation, its room lacks the memory that nodes have just given up. So no job
     * is saved there before `settles_at`, and a forecast expects `former_kb` back by then. */
    vi_time settles_at;
    uint64_t former_kb;
    vi_time reported_at; /* after a silence: when the reports of all its jobs will have come */
    vi_time keeps_guests_until; /* it has failed to make room for a job */
    unsigned most_cpus;         /* that it has had: a busy dom0 takes some only for a while */
    vi_time deaf_until;         /* it has left a plan unanswered, so it gets no nodes until then */
    unsigned unanswered;        /* plans, in a row */
    unsigned times_from;        /* the first of its lines whose times the next renewal tells */

    /* Within a decision. CPUs of jobs that come before the present one, and that run after it. */
    int ahead, behind;
    int lenders;        /* the part of `ahead` whose jobs don't yield */
    int parked_ahead;   /* CPUs that parked jobs before the present one will take */
    int promised;       /* CPUs that are left of the share of the present job's home */
    int64_t awaited_kb; /* memory that a waiting job needs, so jobs that yield don't get it */
    int spared;         /* while a job is packed: further threads that it leaves alone */
    int64_t free_kb;
    int64_t freeing_kb; /* the part of that whose jobs aren't completely saved yet */
    bool has_newcomer;  /* one of those ahead has only now got its turn */
    const struct turn_job *last;
    double busy_s; /* until the jobs so far are expected to have ended */
    /* The first job that waits gets the host in so many seconds; 0: it isn't reserved. Jobs that
     * end later get only what that one leaves. */
    double reserved_s;
    int spare_cpus;
    int64_t spare_kb;
    /* Within a forecast: what the job could have at the time that is being tried. */
    int later_cpus;
    int64_t later_kb;
    /* Within a quote. */
    bool is_avoided;
    int released, lacking;
    unsigned own, picks; /* nodes that the job has there, and would get */
    unsigned running;    /* of `own`: those that aren't stopped */
    unsigned seats;      /* while a job is packed: nodes that fit there */
    unsigned permitted;  /* nodes that the filter allows there, whatever is free */
};

/* A job's share on one host. */
struct turn_spot {
    struct turn_host *host;
    struct turn_line line;
    struct turn_report is;
    struct turn_part part;
    /* What the plan keeps there for nodes of unequal size. 0: each counts as the largest. */
    int planned_cpus;
    int64_t planned_kb;
    /* While the host makes room for the job: where its guests go, and when it last gained CPUs. */
    struct vi_id vacates_to;
    vi_time vacated_at;
    unsigned vacated_cpus;
};

/* The sums and bounds of a job's reports, or what its wish says. */
struct turn_shape {
    unsigned nodes, running, hosts, vcpus;
    unsigned node_vcpus, talk_pct;
    unsigned least_hosts;
    uint64_t node_kb, copied_kb;
    uint32_t copy_s;
    bool is_active, is_movable, may_be_parked;
    unsigned saved;             /* of `running` */
    uint32_t save_s, restore_s; /* on its slowest host */
    uint64_t numbers;           /* the set of the nodes that its hosts report */
    bool is_pinned;             /* its running nodes keep their hosts while further ones come */
};

/* Jobs of an earlier class come first, whatever their ranks are. */
enum turn_class {
    TURN_CLASS_OVERDUE, /* it has been parked beside idle CPUs, or saved, for too long */
    TURN_CLASS_USUAL,
    TURN_CLASS_OVER_SHARE, /* its owner has had more than its share */
    TURN_CLASS_BROKEN,     /* it has lost nodes */
    TURN_CLASS_IDLE
};

/* What saving knows of a job. */
struct turn_saving {
    bool is_ordered;     /* its hosts are to save its nodes, and to keep them saved */
    bool wants_turn;     /* it was active when it was saved, or has been started since */
    bool has_head;       /* which runs on */
    bool is_chosen;      /* within a search for memory */
    enum turn_head head; /* as its home sees it */
    enum turn_unsaved obstacle;
    vi_time since;       /* of the last order, to save or to restore */
    vi_time rests_until; /* it isn't saved again before */
    unsigned failures;   /* in a row */
    vi_time fits_since;  /* an idle job's memory has been free since then; 0: it isn't */
};

/* What is in the way of a job that waits, as in struct turn_row. */
struct turn_hindrance {
    bool is_stuck, is_idle;
    struct vi_id job, host;
    enum turn_unsaved unsaved;
    enum place_reason reason;
};

/* What this representative asks of another domain's for a job. */
struct turn_ask {
    struct vi_id domain;
    struct turn_line line;
    enum { SAID_NOTHING, SAID_QUOTE, SAID_FIRM, SAID_END } said;
    struct turn_answer answer;
    uint32_t until_s;
    bool is_allowed;
    vi_time barred_until; /* it has refused the nodes after all, or has fallen silent */
    bool has_refused;
};

struct turn_away {
    vi_time since; /* it has wanted quotes; 0: it wants none */
    struct turn_request request;
    struct turn_ask *chosen;
    vi_time chosen_at;
    bool is_bound; /* to the chosen one, even while that has no place */
    double most_harm;
    struct turn_place place; /* that the chosen one has given */
    vi_time left_at;         /* its move has begun; 0: none has */
    vi_time led_at;          /* the move was last seen to go on */
    uint64_t leaving_kb;
    unsigned last_running; /* nodes, when it was last seen to go on */
    unsigned n;
    struct turn_ask ask[ENVMOVE_DOMAINS];
};

struct turn_job {
    struct vi_id id, env;
    uint32_t serial;
    uint64_t numbers; /* the set of its nodes, with lost ones and those that are to come */
    unsigned slot;    /* in the book's index */
    vi_time known_since;
    struct turn_terms terms;
    struct envmove_env is;
    double used_s, waited_s;
    double parked_s;       /* of `waited_s` */
    double wasted_s;       /* of `waited_s`: it was parked, and most of its CPUs were idle */
    vi_time active_at;     /* when it was last active */
    uint32_t estimate_s;   /* its `run-time` then */
    double charged_cpu_s;  /* the part of its account's use that is of this turn */
    double recalled_cpu_s; /* of its account, as the last representative has counted it */
    double account_cpu_s;
    /* A visitor's rank goes by these, since its home can state any times, and change `run-time`. */
    struct turn_seen {
        double used_s, waited_s;   /* in this domain */
        uint32_t run_time_s;       /* when its turn began */
        uint32_t least_run_time_s; /* since then; this counts for an own job, too */
    } seen;

    unsigned n_spots;
    struct turn_spot *spot;
    struct turn_shape shape;
    bool has_lost_host; /* a silent host runs its nodes, so at first all do */
    bool is_broken;     /* that has lasted, so the job gives up its CPUs to any other */
    unsigned nodes_known, lost_nodes;
    vi_time whole_at; /* when it last had them all */

    /* Somebody wants a place for it. */
    struct turn_line wish_line;
    struct turn_wish wish;
    struct vi_id asker; /* that one's domain; zero: this one */
    struct turn_answer answer;
    vi_time wished_at;    /* since when; after the wish, when it has ended */
    vi_time offered_at;   /* since when a place is free for its quote; 0: none is */
    unsigned ran_at_wish; /* nodes */
    enum turn_why never;  /* why it can't fit this domain, as of `judged_at` */
    vi_time judged_at;
    struct turn_hindrance never_for;
    bool has_lost_asker;               /* its wish has lapsed with the host that has its order */
    unsigned asked_nodes, asked_vcpus; /* by that wish */
    enum turn_why overlap; /* why other jobs of its environment hold its start up; or NONE */
    uint32_t joined_s;     /* the longest run time of the starts that wait to join it */

    /* For the history. */
    uint64_t ran_numbers;
    unsigned n_ran_on;
    struct vi_id ran_on[TURN_HOSTS_TOLD];

    /* The latest decision. */
    enum turn_class class;
    double rank;
    bool has_turn, is_parked;
    bool is_on_trial; /* it may run for a few minutes, whatever its `run-time` is */
    bool is_wasted;   /* it is parked, and most of its CPUs are idle */
    struct turn_saving saving;
    struct turn_hindrance hindrance;
    enum turn_why why;
    struct vi_id parked_for;
    double until_s;

    /* CPUs are kept for nodes that are to be made, started or migrated. */
    bool is_planned, is_confirmed, has_failed;
    bool is_plan_older; /* than the start that is wished, which waits for its end */
    bool plans_start;   /* the plan is for nodes that don't run yet */
    /* The plan waits for memory of jobs that are being saved, at most until then. 0: it doesn't. */
    vi_time awaits_memory_until;
    vi_time planned_at, progress_at;
    unsigned to_arrive;     /* nodes, at `progress_at` */
    vi_time stays_until;    /* it doesn't look for another place before */
    vi_time looks_at;       /* the same while it runs */
    unsigned failures;      /* of its moves, in a row */
    vi_time crowded_since;  /* other guests take CPUs from it; 0: none do */
    vi_time moved_at;       /* when its last migrations began; 0: never */
    struct turn_place left; /* the hosts that it has sent nodes away from then */
    bool shuns_left;        /* within a search for a place */

    struct turn_away *away; /* NULL until it has asked another domain */
    vi_time listed_at;      /* the domains in which it may be */
    struct turn_row abroad; /* at its home: how its lender has last described it */
    vi_time abroad_at;
    struct {
        enum turn_state state;
        unsigned nodes;
        vi_time at;
    } told; /* at its lender: the same */
};

/* CPUs and memory of a host that a job is expected to give up after so many seconds. */
struct turn_hold {
    struct turn_host *host;
    int cpus;
    int64_t kb;
    double until_s;
};

/* A binary heap, whose first hold ends first. Most forecasts need only the first few. */
struct turn_holds {
    unsigned n;
    /* Beside the jobs' holds: one of each host for memory that is being freed, and the reserved
     * ones. */
    struct turn_hold at[TURN_HOLDS + TURN_HOSTS + TURN_RESERVED * TURN_NODES];
};

/* An owner's, or an environment's, recent use of the domain. */
struct turn_account {
    bool used;
    double cpu_s; /* while jobs of others were waiting; it fades */
    /* Of its jobs, within a decision. */
    unsigned wanted_vcpus, shares;
    bool waits;
};

struct turn_book {
    vi_time refreshed, decided;
    vi_time decide_at, send_at;
    bool has_news; /* that no decision has seen, so no line is answered until then */

    unsigned n_jobs;
    struct turn_job *order[TURN_JOBS], *by_slot[TURN_JOBS];
    unsigned n_slots; /* no later one was ever used */
    struct id_index jobs;
    bool has_serials; /* otherwise no environment has several jobs */

    unsigned n_hosts; /* places that were ever used */
    struct turn_host host[TURN_HOSTS];
    struct id_index hosts;
    unsigned hosts_left_out;
    uint32_t top_speed;
    unsigned widest; /* the most CPUs of a host */
    unsigned cpus;   /* of all hosts, for jobs */

    /* Within a decision: for each size of a node, a bound on how many still fit; -1: not known. */
    int most_nodes[TURN_VCPUS + 1];
    int most_alone[TURN_VCPUS + 1]; /* the same without any job */
    /* Within a decision: the jobs so far that wait, and what they are expected to take. */
    unsigned n_reserved, n_reserved_holds, n_stuck;
    unsigned n_searches; /* for jobs to save */
    bool has_reserved_hosts;
    struct turn_waking wakes;
    struct turn_hold reserved[TURN_RESERVED * TURN_NODES];
    unsigned n_listed_ahead; /* jobs, in `holds_ahead` and the hosts' `parked_ahead` */
    struct turn_holds holds_ahead, holds;
    struct place_allocation allocation[TURN_HOSTS];
    struct turn_host *with_seats[TURN_HOSTS]; /* while a job is packed */

    unsigned n_accounts; /* places that were ever used */
    struct turn_account account[TURN_JOBS];
    struct id_index accounts;

    unsigned n_links;
    struct turn_link {
        struct vi_id domain;
        double kb_s;
    } link[ENVMOVE_DOMAINS];
};

struct turn_queue {
    struct turns_effect *at;
    unsigned first, n, room;
};

struct turns {
    struct turns_config cfg;
    struct turn_queue effects, to_self;
    struct vi_id rep; /* zero: none is known */
    vi_time represents_since;

    bool has_looked;
    vi_time look_at;
    vi_time tells_room_until;
    struct turn_room room;
    struct turn_line room_line;
    uint64_t renewal_digest; /* that the latest room had */
    unsigned n_shares, n_askings;
    struct turn_share *share;
    struct turn_asking *asking;
    vi_time ask_at;
    bool has_new_verdicts;
    vi_time vacates_at; /* no ordinary guest is sent away before */
    unsigned vacated;   /* counts those */

    struct turn_book *book; /* NULL unless it represents a domain that has jobs */
};

/* turns.c */
/* How long an order or a report holds without being repeated. */
vi_time turn_lease(const struct turns *s);
struct turns_effect *turn_push(struct turns *s, enum turns_effect_kind kind); /* NULL: no memory */
void turn_send(struct turns *s, const struct vi_id *to, const struct turn_msg *m);
/* Returns the array with one more element, which is zeros. NULL: no memory, and nothing changed. */
void *turn_grown(void *array, unsigned n, size_t size);

/* share.c */
struct turn_room turn_room_of(const struct policy_load *l, double claimed_pct, double yielding_pct);
void turn_shares_look(struct turns *s, vi_time now);
void turn_shares_ordered(struct turns *s, vi_time now, const struct turn_msg *m);
void turn_shares_stayed(struct turns *s, const struct vi_id *env, uint32_t serial);

/* wish.c */
void turn_wish_made(struct turns *s, vi_time now, const struct vi_id *env,
                    const struct turn_request *r);
void turn_wish_answered(struct turns *s, vi_time now, const struct turn_msg *m);
void turn_wishes_say(struct turns *s, vi_time now);

/* renewal.c */
/* Tells the representative this host's room if that is due. Returns when it is due next. */
vi_time turn_say_room(struct turns *s, vi_time now);
/* Fills in the answer to a room's digest. `out` comes as zeros. */
void turn_renewal_grant(struct turns *s, vi_time now, struct turn_host *h, uint64_t digest,
                        struct turn_renewal *out);
void turn_renewal_answered(struct turns *s, vi_time now, const struct turn_renewal *r);

/* book.c */
/* Returns whether a member has a wish for the job, and may still have it. */
bool turn_wish_holds(const struct turns *s, const struct turn_job *j);
void turn_book_close(struct turns *s);
struct turn_job *turn_job_find(const struct turn_book *b, const struct vi_id *id);
/* Adds it if the job has none there. NULL: there is no memory. */
struct turn_spot *turn_spot_of(struct turn_job *j, struct turn_host *h, vi_time now);
/* `domain` is the sender's, or NULL for a member. */
void turn_book_message(struct turns *s, vi_time now, const struct vi_id *from,
                       const struct vi_id *domain, const struct turn_msg *m);
void turn_book_tick(struct turns *s, vi_time now);
/* Updates all jobs and decides, but sends nothing. */
void turn_book_decide(struct turns *s, vi_time now);
/* Sees to it that there is a decision at that time, unless it has passed. */
void turn_decide_by(struct turn_book *b, vi_time when);

/* job.c */
/* Brings a job's shape, times and plan up to date with its reports. */
void turn_job_update(struct turns *s, vi_time now, struct turn_job *j, double passed_s);
/* Does somebody wait for a place for it, or for a quote? */
bool turn_job_is_wished(const struct turn_job *j);
bool turn_job_starts_nodes(const struct turn_job *j);
/* Returns whether nodes are to be made or started, and the asker hasn't got their place yet. */
bool turn_job_awaits_place(const struct turn_job *j);
/* Returns whether its stopped nodes can only start on the hosts that have them. */
bool turn_job_stays(const struct turn_job *j);
/* Returns the CPUs that the job takes on the spot's host while it has its turn. */
int turn_claim_at(const struct turn_job *j, const struct turn_spot *x);
/* Returns the memory that the job's plan keeps on the spot's host. */
int64_t turn_planned_kb(const struct turn_job *j, const struct turn_spot *x);
/* Keeps the hosts' `picks` for it. False: there is no memory. */
bool turn_plan_begin(struct turn_book *b, vi_time now, struct turn_job *j);
void turn_plan_end(struct turn_job *j);
/* Is it confirmed, and are the nodes that exist in their places? */
bool turn_plan_is_ready(const struct turn_job *j);
/* After a move, whether it has worked or not. */
void turn_job_rest(const struct turns *s, vi_time now, struct turn_job *j, bool has_failed);
/* Returns the times that go along with the answers to a REPORT or a WISH. */
struct turn_times turn_times_to_tell(const struct turn_job *j, enum turn_kind kind);
/* Tells its hosts and whoever has asked for it what is decided. Returns when more is due. */
vi_time turn_job_say(struct turns *s, vi_time now, struct turn_job *j);

/* overlap.c */
/* Sets each job's `overlap` and `joined_s`. */
void turn_find_overlaps(struct turn_book *b);
/* Returns whether another job of its environment has nodes in this domain, or is to get some. */
bool turn_has_siblings(const struct turn_book *b, const struct turn_job *j);

/* ended.c */
/* Notes where the job runs, and tells of it once its nodes have stopped. */
void turn_watch_end(struct turns *s, struct turn_job *j);
/* Tells of a job whose turn is over, unless it hasn't run since it was last told of. */
void turn_tell_end(struct turns *s, struct turn_job *j);

/* rank.c */
/* Returns whether the job is a visitor without equal turns, which comes after all others. */
bool turn_yields(const struct turn_job *j);
/* Returns whether the job yields, but may run beside the others within its home's CPU share. */
bool turn_has_share(const struct turn_job *j);
double turn_left_s(const struct turn_job *j);
/* Returns the time left that counts against other jobs. A visitor's word counts only in part. */
double turn_believed_left_s(const struct turn_job *j);
/* Ranks all jobs, and brings them into their order. */
void turn_sort_jobs(struct turn_book *b);
/* Returns the job's class, but for its owner's share, which accounts.c judges. */
enum turn_class turn_class_of(const struct turn_job *j, vi_time now);
/* Returns whether the job would still come before `other` if it had so many vCPUs. */
bool turn_outranks_as(const struct turn_job *j, unsigned vcpus, const struct turn_job *other);
/* How long it probably takes until jobs end whose `run-time` leaves so much. */
double turn_expected_s(double left_s);
/* What each second of its delay costs. */
double turn_urgency(const struct turn_job *j);
/* Returns the `harm` that costs as much, in the job's quote, as this delay of another job. */
double turn_harm_of_delay(const struct turn_job *j, const struct turn_job *other, double delay_s);
/* What it costs everybody if the job runs at that place after a delay. */
double turn_cost(const struct turn_book *b, const struct turn_job *j, const struct turn_quote *q,
                 double delay_s);

/* accounts.c */
/* Charges the jobs that have run to their accounts, and demotes those of owners over their share.
 */
void turn_accounts_update(struct turn_book *b, double passed_s);

/* saving.c */
/* Brings what the job's reports say of saving up to date, and gives up a save that has failed. */
void turn_saving_update(const struct turns *s, vi_time now, struct turn_job *j);
/* Returns whether all nodes are saved, and are to stay so. */
bool turn_is_saved(const struct turn_job *j);
/* Returns whether the job at `position` fits, and then has its place in the hosts' `picks`. */
typedef bool turn_fits_fn(void *arg);
/* Finds the cheapest place for which jobs behind `position` must be saved, and has those saved if
 * its harm is at most `most_harm`. The place is in the hosts' `picks`. */
enum turn_save_result {
    TURN_SAVING_FAILS, /* or doesn't pay; the job's `why` and `hindrance` have the cause */
    TURN_SAVING_QUOTED,
    TURN_SAVING_ORDERED
};
enum turn_save_result turn_save_others(struct turns *s, vi_time now, unsigned position,
                                       turn_fits_fn *fits, void *arg, double most_harm,
                                       struct turn_quote *out);
/* Returns why a host doesn't give the job's saved nodes their memory, or TURN_WHY_NONE. */
enum turn_why turn_why_not_restored(const struct turn_job *j);
/* Returns whether the memory that the job is to get is still in use. */
bool turn_lacks_freed_memory(const struct turn_job *j);
void turn_restore(vi_time now, struct turn_job *j);
/* Has a job saved again whose restore can't end, because other guests have taken the memory. */
void turn_check_restore(const struct turns *s, vi_time now, struct turn_job *j);

/* reserve.c */
/* Returns the seconds until the job fits if the others keep to their run times, or INFINITY. With
 * `may_save`, the memory of jobs behind it counts as free where they could be saved. */
double turn_forecast_s(struct turn_book *b, unsigned position, bool may_save);
/* Sets the `until_s` of a job that waits. The first such job keeps its hosts from jobs that would
 * delay it. `parks` says whether it will be able to park those. */
void turn_reserve(struct turn_book *b, unsigned position, bool parks);
/* Returns whether the job would still run on the host when the reservation there begins. */
bool turn_outlasts_reservation(const struct turn_job *j, const struct turn_host *h);
/* Counts CPUs and memory that the job takes against what a reservation leaves. */
void turn_backfill(const struct turn_job *j, struct turn_host *h, int cpus, int64_t kb);

/* vacate.c */
/* Has small ordinary guests migrate, if the job then fits. Returns whether they do. */
bool turn_vacate_hosts(struct turns *s, vi_time now, struct turn_job *j);

/* wake.c */
/* Returns whether the job would fit the domain without any guest, once all its hosts are awake. */
bool turn_fits_once_awake(struct turns *s, const struct turn_job *j);
/* Has hosts woken for a job that has just been found to wait, if it then fits. */
void turn_wake_hosts(struct turns *s, struct turn_job *j);

/* needs.c */
/* Applies the matcher's filter: sets the hosts' `own` and `permitted` for this job. */
void turn_match_hosts(struct turn_book *b, const struct turn_job *j);
/* Returns why the filter keeps all further nodes of the job from the host, or PLACE_FITS. */
enum place_reason turn_reason_against(const struct turn_job *j, const struct turn_host *h);
struct place_allocation turn_allocation_on(const struct turn_host *h, int cpus, int64_t kb);
/* Returns whether the job's nodes differ in their size, or in the hosts that may take them. */
bool turn_has_unequal_nodes(const struct turn_job *j);
/* Both return the most that so many of the job's nodes can need. */
int turn_cpus_of(const struct turn_job *j, unsigned nodes);
int64_t turn_kb_of(const struct turn_job *j, unsigned nodes);

/* fit.c */
/* Returns how many nodes fit into so many CPUs and so much memory of a matched host. */
unsigned turn_slots_in(const struct turn_job *j, const struct turn_host *h, int cpus, int64_t kb);
/* Sets the hosts' `picks` from their `later_cpus` and `later_kb`. False: those don't suffice. */
bool turn_fit_later(struct turn_book *b, const struct turn_job *j);
/* Sets the hosts' `picks` to the job's own nodes. */
void turn_pick_own(struct turn_book *b, const struct turn_job *j);
/* Returns a job that the hosts' `picks` would park or save, although a job of `vcpus` leaves too
 * many of its CPUs idle for that. NULL: there is none. */
const struct turn_job *turn_wasted_by(struct turn_book *b, unsigned position, unsigned vcpus);
/* Prices the hosts' `picks`: their speed, and the jobs that would be parked or saved. */
struct turn_quote turn_quote_picks(struct turn_book *b, unsigned position);
/* The best place for the job at `position` of the order, in the hosts' `picks`. False: there is
 * none, and the job's `why` has the cause. */
bool turn_fit(struct turn_book *b, unsigned position, struct turn_quote *out);
/* The same for the hosts of its stopped nodes. If they `stay`, they may be too many for a host. */
bool turn_fit_in_place(struct turn_book *b, unsigned position, bool stay, struct turn_quote *out);
/* Picks a place as if there were no other job. */
bool turn_fit_alone(struct turn_book *b, const struct turn_job *j);
/* TURN_WHY_NONE if it would fit the domain without any guest. */
enum turn_why turn_never_fits(struct turn_book *b, struct turn_job *j);
/* Returns how many of its nodes have no place beside the jobs ahead, or on hosts that `are_empty`.
 */
unsigned turn_lacking_slots(struct turn_book *b, const struct turn_job *j, bool are_empty);
/* The best quote that the domain could ever give it. */
struct turn_quote turn_ideal(const struct turn_book *b, const struct turn_job *j);
/* The CPUs of a host that this job could have without other jobs. */
int turn_cpus_for(const struct turn_job *j, const struct turn_host *h);
/* Adds a host to a quote, on which jobs would have so many vCPUs. */
void turn_quote_host(struct turn_quote *q, const struct turn_host *h, int vcpus);

/* cpus.c */
void turn_count_share(struct turn_book *b, unsigned position);
bool turn_is_displaced(const struct turn_job *j);
bool turn_has_its_cpus(struct turn_job *j);
void turn_wait_in_place(struct turn_job *j);
/* Sets each job's `is_parked`, once all have their turns. */
void turn_choose_who_runs(struct turn_book *b);

/* decide.c */
void turn_decide(struct turns *s, vi_time now);

/* away.c */
/* The job wants quotes of other domains. False: it should wait a moment for their answers. */
bool turn_away_ask(struct turns *s, vi_time now, struct turn_job *j);
/* Asks the cheapest one firmly, if that costs less than `cost`. Returns whether it does. */
bool turn_away_choose(struct turns *s, vi_time now, struct turn_job *j, double cost);
/* The least that going to any other domain delays it. */
double turn_away_least_s(const struct turns *s, const struct turn_job *j);
/* Its nodes must be in that domain, so it waits there. */
void turn_away_bind(vi_time now, struct turn_job *j, const struct vi_id *domain);
/* It wants nothing of other domains any more. `is_refused`: the chosen one has let it down. */
void turn_away_end(const struct turns *s, vi_time now, struct turn_job *j, bool is_refused);
/* Goes on with the chosen domain. False: there is none, or no longer. */
bool turn_away_follow(struct turns *s, vi_time now, struct turn_job *j);
/* Why it waits for another domain. TURN_WHY_NONE: none could ever take it. */
enum turn_why turn_away_why(const struct turn_job *j);
bool turn_away_is_chosen(const struct turn_job *j);
bool turn_away_is_leaving(const struct turn_job *j);
bool turn_away_is_over(const struct turn_job *j);
/* Returns whether a domain that had offered the job a place has refused its nodes lately. */
bool turn_away_has_refused(const struct turn_job *j, vi_time now);
enum turn_news turn_away_answered(struct turn_job *j, vi_time now, const struct vi_id *from,
                                  const struct vi_id *domain, const struct turn_msg *m);
vi_time turn_away_say(struct turns *s, vi_time now, struct turn_job *j);

/* view.c */
struct turn_times turn_times_of(const struct turn_job *j);
/* False: it has no turn here, and doesn't wait for one. */
bool turn_row_of(const struct turn_job *j, struct turn_row *out);

#endif
