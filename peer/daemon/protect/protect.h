/* Protected guests: carries out what policy/survive/ decides, and says how each guest stands. */
#ifndef PEER_PROTECT_PROTECT_H
#define PEER_PROTECT_PROTECT_H

#include "peer/daemon/power/power.h"
#include "policy/survive/survive.h"

#define PROTECT_WHY 240

/* ---- protect.c: the daemon's life ---- */

int protect_open(struct daemon *d, char *why, size_t cap);
/* The host's boot id is known, and the handovers have read their journal. */
void protect_boot(struct daemon *d);
void protect_turn(struct daemon *d, vi_time now);
vi_time protect_deadline(const struct daemon *d);
/* Calls daemon_stop() once the protected guests can do without this process, or after some
 * seconds. */
void protect_stop(struct daemon *d);
/* This host shuts down. False: it should wait, so that protected guests keep their standbys. */
bool protect_may_leave(struct daemon *d);
void protect_free(struct daemon *d);
void protect_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len);
/* For handover_config.allows. */
bool protect_allows(void *d, const struct vi_id *handover, const struct vi_id *guest,
                    enum handover_gate gate);

/* ---- own.c, protected.c and fitness.c: for other folders and hosts ---- */

/* A new list of guests, before any other folder has marked one as not movable. */
void protect_guests_listed(struct daemon *d, const struct hv_guest *guests, unsigned n);
/* Does the register list a standby copy of this disk, or is one being made? */
bool protect_has_standby(struct daemon *d, const struct vi_id *disk);
/* Answers CALL_RECIPE. Returns the answer's length or an error. */
int protect_recipe_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);
/* The same for CALL_HOME. */
int protect_home_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);
/* The name of a guest that this host may have to start from that image, or NULL. */
const char *protect_needs_image(const struct daemon *d, const uint8_t hash[IMAGE_HASH]);
/* Does that host need it as a standby of one of this host's guests? */
bool protect_offers_image(const struct daemon *d, const struct vi_id *to,
                          const uint8_t hash[IMAGE_HASH]);
/* Memory for guests that this host is taking over. */
uint64_t protect_promised_kb(const struct daemon *d);
/* For host_failovers(). Guests whose memory is promised already are left out. */
unsigned protect_failovers(const struct daemon *d, struct policy_failover out[POLICY_GUESTS]);

/* ---- follow.c ---- */

/* Ends the protection of a guest that is off, until its restore is over. True: it has ended. */
bool protect_interrupt(struct daemon *d, const struct vi_id *guest);
/* Passes the guest's record on to its standbys. True: one could still start it as it was. */
bool protect_is_outdated(struct daemon *d, const struct vi_id *guest);

/* ---- report.c: for people ---- */

/* How a guest of this host stands. */
struct protect_report {
    struct vi_id guest, env;
    char name[HV_NAME_MAX];
    bool holds;                /* it would run elsewhere if this host died now */
    bool off;                  /* then it would wait for an order; only this host knows that */
    bool ends;                 /* it is no longer to be protected; only this host knows that */
    bool no_room;              /* it wouldn't, because no host has room or may take it */
    vi_time lasting;           /* for how long `holds` has been as it is */
    vi_time wait;              /* from this host's death until the guest is started elsewhere */
    char missing[PROTECT_WHY]; /* why it wouldn't; if it holds, what a failover would lose */
    unsigned n_witnesses, n_standbys;
    struct vi_id witness[SURVIVE_VOTERS], standby[SURVIVE_STANDBYS];
    unsigned answering; /* mask of `witness` */
};
/* A rehearsal costs a guest its memory, so it spares one whose protection is only being ended. */
static inline bool protect_rehearses(const struct protect_report *r)
{
    return !r->off && !r->ends;
}
/* Goes through this host's guests that should be protected, or still are. *pos begins at 0. */
bool protect_report_next(struct daemon *d, unsigned *pos, struct protect_report *out);

struct protect_host {
    bool watchdog;
    vi_time wait;
    unsigned witnesses, stands_by; /* for how many guests */
};
void protect_host(const struct daemon *d, struct protect_host *out);
/* For host_relieved_next(). */
const char *protect_relieved_next(const struct daemon *d, unsigned *pos);
/* Why other hosts' guests need this host awake; NULL: they don't. */
const char *protect_needs_host(const struct daemon *d);
/* Is it impossible to protect this guest of this host, with or without standby copies of disks? */
bool protect_impossible(struct daemon *d, const struct hv_guest *g, bool disks,
                        char why[PROTECT_WHY]);

/* ---- absent.c: guests of absent hosts, which this host starts at an order ---- */

/* Orders those that Violin made for an environment, unless that needs a confirmation. */
void protect_start_waiting(struct daemon *d, const struct vi_id *env);
/* For provision_use_standbys(). */
bool protect_say_orphaned_node(struct daemon *d, const struct vi_id *env, char *why, size_t cap);
/* Goes through those that were ordered, and don't run yet. `missing` says why. */
bool protect_starting_next(struct daemon *d, unsigned *pos, struct protect_report *out);
/* The same for those that fail over to this host, and that it doesn't list yet. */
bool protect_orphan_next(struct daemon *d, unsigned *pos, struct protect_report *out);
/* The name of a guest that this host protects or stands by for, or "". */
const char *protect_guest_name(const struct daemon *d, const struct vi_id *guest);
/* `guest.start`, `guest.stop` and `guest.show`. They leave this host's own guests to guests/. */
void protect_do_guest_start(struct daemon *d, struct rpc_call *call);
void protect_do_guest_stop(struct daemon *d, struct rpc_call *call);
void protect_do_guest_show(struct daemon *d, struct rpc_call *call);

/* ---- orders.c: both return for how many guests it was done, or an error with why ---- */

/* This host acts as if it had died, for its guests of one environment: all, or none. */
int protect_rehearse(struct daemon *d, const struct vi_id *env, char why[PROTECT_WHY]);
/* Lets this host's guests of an environment run without their witnesses, which are gone for good.
 */
int protect_release(struct daemon *d, const struct vi_id *env, char why[PROTECT_WHY]);

#endif
