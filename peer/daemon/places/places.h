/* Where guests are, and where they may be: the rules of environments, what other hosts tell about
 * themselves in detail, and the names of guests on other hosts. */
#ifndef PEER_PLACES_PLACES_H
#define PEER_PLACES_PLACES_H

#include "peer/daemon/envs/envs.h"
#include "peer/daemon/places/host_wire.h"
#include "peer/daemon/places/whose.h"

/* ---- rules.c: where guests may be ---- */
/* The rule that forbids the guest to be on that host, or NULL. `text` gets it in words. */
const struct policy_rule *places_rules_against(struct daemon *d, const struct env *e,
                                               const struct vi_id *guest, const struct vi_id *host,
                                               char text[POLICY_RULE_TEXT]);
/* Must this host refuse a guest that `from` wants to migrate here? It must if a rule forbids it,
 * but not if an operator has ordered that migration. why gets the rule in words. */
bool places_rules_refuse(struct daemon *d, const struct env *e, const struct vi_id *guest,
                         const struct vi_id *from, char why[POLICY_RULE_TEXT]);
/* Answers CALL_TAKE_IN: an operator on the host `from` orders this host to accept a guest against a
 * rule, or although its CPU is short. The order holds for a minute. */
int places_rules_ordered(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                         size_t len);
/* Does such an order hold for this guest? */
bool places_rules_forced(const struct daemon *d, const struct vi_id *from,
                         const struct vi_id *guest);
/* Does a rule pin the guest to this host? */
bool places_rules_pinned(struct daemon *d, const struct env *e, const struct vi_id *guest);
/* Is a guest with this tag on any host, as far as this host knows? */
bool places_rules_placed(struct daemon *d, const struct env *e, const uint8_t tag[POLICY_RULE_TAG]);
void places_keep_guest_name(struct daemon *d, const struct vi_id *guest, const char *name);

/* Does a guest on this host break the rule? */
bool places_rules_broken(struct daemon *d, const struct env *e, const struct policy_rule *rule);
/* The rules as the cores want them. A result is valid until the same function is called again. */
/* The rules of one environment and the places of its guests; NULL if it has no rules. */
const struct policy_rules *places_rules_of(void *arg, const struct vi_id *env);
/* The rules of all environments, without places. */
const struct policy_rules *places_rules_all(void *arg);
void places_rules_snapshot(struct daemon *d, struct policy_snapshot *s);

/* Changes that operators order. Only environments of the own domain can be changed. Return 0, or
 * VI_ENOTFOUND, VI_EAUTH or VI_EFULL with why. */
int places_rules_add(struct daemon *d, const char *name, struct policy_rule *rule, char *why,
                     size_t cap);
int places_rules_remove(struct daemon *d, const char *name, unsigned number, char *why, size_t cap);
/* Gives all rules that name one guest another in its place. */
int places_rules_replace_guest(struct daemon *d, struct env *e,
                               const uint8_t former[POLICY_RULE_TAG], const struct vi_id *guest,
                               char *why, size_t cap);
/* Has this host signed the page with the environment's i-th rule? */
bool places_rules_signed_here(struct daemon *d, const struct env *e, unsigned i);
/* The hook `set_rules` of envs/. */
int places_rules_set(struct daemon *d, struct env *e, const struct env_value *v, char *why,
                     size_t cap);
int places_rules_priority(struct daemon *d, const char *name, unsigned priority, char *why,
                          size_t cap);

/* Reads the store. The definitions of the environments must be known before. */
void places_rules_load(struct daemon *d);
/* The gossip has a new record. */
void places_rules_record(struct daemon *d, unsigned kind, const struct vi_id *key);
/* Puts the rules and the priority that the gossip has into *e. */
void places_rules_reload(struct daemon *d, struct env *e);
void places_rules_forget(struct daemon *d, const struct vi_id *env);
/* Signs rules again that new members would not believe: see envs_resign(). */
void places_rules_resign(struct daemon *d, bool all);

/* ---- rules_rpc.c: methods of the control socket ---- */
void places_do_env_rules(struct daemon *d, struct rpc_call *call);
void places_do_env_rule(struct daemon *d, struct rpc_call *call);
void places_do_env_rule_remove(struct daemon *d, struct rpc_call *call);
void places_do_env_priority(struct daemon *d, struct rpc_call *call);
/* Writes the fields `priority` and `rules` of an environment. */
void places_rules_write(struct daemon *d, struct vi_writer *w, const struct env *e);
/* Answers another host that asks for the UUID of a guest by its name (CALL_GUEST). */
int places_rules_named(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

/* ---- hosts.c: hosts in detail ---- */
#define VIEWS_MOST 64 /* hosts that one question goes to */

/* What one host has told. */
struct places_host {
    struct vi_id id;
    char name[CERT_NAME_MAX + 1];
    bool known; /* it has answered, and `host` and all its guests are here */
    struct hostview host;
    unsigned n;                   /* guests of environments */
    unsigned n_unmanaged;         /* they stand after those */
    struct hostview_guest *guest; /* [HOSTVIEW_GUESTS] */
};

/* One question to several hosts, and their answers. */
struct places_hosts {
    struct daemon *d;
    unsigned n;       /* hosts in `view` */
    unsigned unasked; /* members that aren't asked because there are more than VIEWS_MOST */
    struct places_host view[VIEWS_MOST];
    void (*done)(struct places_hosts *v);
    void *arg;
};

/* Is the question about this member? Such members are asked first if not all can be asked. */
typedef bool places_hosts_wanted(void *arg, struct daemon *d, const struct vi_id *id,
                                 const char *name);

/* Asks this host and the living members of its domain, and calls done when all have answered or
 * failed to, but never before this function has returned. If there are more than VIEWS_MOST, it
 * asks the members that `wanted` (which may be NULL) names, then those with the most free memory.
 *
 * done gets a copy of the size bytes at arg. VI_EFULL: there are too many questions at a time. */
int places_hosts_ask(struct daemon *d, places_hosts_wanted *wanted,
                     void (*done)(struct places_hosts *v), const void *arg, size_t size);
/* The same question to one host. */
int places_hosts_ask_one(struct daemon *d, const struct vi_id *host,
                         void (*done)(struct places_hosts *v), const void *arg, size_t size);
/* Describes a host for the matcher by its answer, and otherwise by its summary. */
struct place_host places_host_of(struct daemon *d, const struct places_host *v);
/* Writes the fields `silent`, with the names, and `unasked`. */
void places_write_missing(struct vi_writer *w, const struct places_hosts *v);
/* Answers such a question of another host (CALL_VIEW). */
int places_host_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

struct places *places_new(void);

/* ---- cpus.c: where a guest can run, by its CPU features and Xen's version ---- */
/* What this host offers guests, for its summary; 0: not known yet. */
uint64_t places_cpu_digest(struct daemon *d);
/* Answers CALL_CPU: the same in full. A question with an environment's id is answered with the
 * level of its guests as `most`, which is empty if they have none. */
int places_cpu_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);
void places_cpu_turn(struct daemon *d, vi_time now);
/* Of struct policy_config. */
bool places_slows_clock(void *daemon, const struct vi_id *guest, const struct vi_id *host);

/* Can no other member run this guest? Then why has the reason of one. */
bool places_is_stuck(struct daemon *d, const struct hv_guest *g, char *why, size_t cap);

/* Has Violin made this guest, and is it to see only what all hosts of its home have? */
bool places_is_levelled(struct daemon *d, const struct hv_description *desc);
/* Gives such a guest that is about to start its HV_OPTION_LEVEL, and calls `then`, perhaps at once.
 * `maker` is the host that has ordered it, or zero. */
void places_level(struct daemon *d, struct hv_description *desc, const struct vi_id *maker,
                  void (*then)(void *arg), void *arg);
/* Names the features that new guests of the environment won't see. */
struct objections;
void places_warn_of_hidden(struct daemon *d, const struct env *e, struct objections *found);

/* Could a node of the environment that is made on a host of another domain, at its home's level,
 * migrate to a host of this one? `cpu` is that host's digest. Returns 0, VI_EUNSUPPORTED with why,
 * or VI_EAGAIN while that host is asked. */
int places_way_back(struct daemon *d, const struct env *e, const struct vi_id *host, uint64_t cpu,
                    char *why, size_t cap);

/* What a destination says before a guest is offered to it. */
struct places_fit {
    int err; /* 0, or VI_EUNSUPPORTED: the guest can't run there, see why */
    char why[POLICY_REASON];
    char cost[POLICY_REASON];      /* what will be worse for the guest there; "": nothing */
    char no_return[POLICY_REASON]; /* why it would lose its way home there; "": it wouldn't */
    /* Its CPU features were compared. `features` must be cpu_features in its description then. */
    bool judged;
    uint8_t features[HV_OFFER_HASH];
};
typedef void places_fits(void *arg, const struct places_fit *fit);
/* Asks a host whether a guest of this host can run there. Calls then later, never before it
 * returns; not at all if it returns an error. If the host doesn't answer, nothing speaks against
 * it. */
int places_fit_ask(struct daemon *d, const struct vi_id *guest, const struct vi_id *host,
                   places_fits *then, void *arg);

/* ---- asks.c: what guests ask of hosts, for the matcher (policy/place/) ----
 * Each list of exclusions is valid until the next call of any of these functions. */

/* Keeps a guest, or all guests of an environment, from that host for a while. The reason must be a
 * lasting one. `text` may be "". */
void places_exclude(struct daemon *d, const struct vi_id *guest_or_env, const struct vi_id *host,
                    enum place_reason reason, const char *text);
void places_forget_exclusions(struct daemon *d);
/* Lists the exclusions of a guest that runs here: those above, and by CPU features and Xen. */
unsigned places_exclusions(void *daemon, const struct vi_id *guest,
                           const struct place_exclusion **out);
/* Lists the kinds of CPU and Xen to which a guest couldn't migrate that was made on `from`. */
unsigned places_exclusions_of_new(struct daemon *d, const struct place_host *from, bool is_levelled,
                                  const struct place_exclusion **out);
/* Describes a guest that is off or new by its rules, its replica and its exclusions. The caller
 * adds its size. */
struct place_guest places_asks(struct daemon *d, const struct vi_id *env, const struct vi_id *guest,
                               const char *name);
/* Calls place_request_of() for nodes that don't run, with the first node's exclusions, the
 * environment's, and all hosts that are known here. */
void places_request(void *daemon, const struct vi_id *env, struct place_guest *nodes, unsigned n,
                    size_t bytes, struct place_request *out);
/* Describes the environment's nodes that run on this host, for a migration. */
void places_request_running(struct daemon *d, const struct vi_id *env, size_t bytes,
                            struct place_request *out);

/* ---- guest_names.c: names of guests on any host ---- */
/* Finds a guest's name by its tag (policy/place/rules.h). Returns NULL if the name isn't known
 * here. The result is valid until the event loop's next iteration. */
const char *places_guest_name(const struct daemon *d, const uint8_t tag[POLICY_RULE_TAG]);
typedef void places_names_then(struct daemon *d, struct rpc_call *call, const struct env *e);
/* Asks the environment's hosts for the names of its guests, then calls `then`. */
void places_names_ask(struct daemon *d, struct rpc_call *call, const struct env *e,
                      places_names_then *then);

#endif
