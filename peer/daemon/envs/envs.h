/* The environments that this host knows: their signed definitions, their bridges here, and which
 * hosts take part in each. */
#ifndef PEER_ENVS_ENVS_H
#define PEER_ENVS_ENVS_H

#include "peer/daemon/authority/authority.h"
#include "peer/daemon/envs/change.h"
#include "peer/daemon/host/host.h"
#include "peer/daemon/net/net.h"

#define ENV_PARTICIPANTS 1024 /* other hosts of one environment that this host sends frames to */

/* What this host has of an environment that is an existing bridge. */
struct env_lan {
    char bridge[ENV_BRIDGE_MAX]; /* its name here; "": none */
    bool proved;                 /* that bridge is the environment's LAN */
    unsigned guests;             /* of local_guests: they have no card on Violin's own bridge */
    /* peer/daemon/ethernet/ keeps these: the bridge is proved and connected; this host carries the
     * LAN to others; hosts that lack the LAN take part */
    bool near, carries, others_lack;
    bool others_have; /* another host takes part, and isn't known to lack the LAN */
};

/* A set of an environment's nodes, by their numbers. The head has 0. */
#define ENV_NODE_WORDS 3
struct env_nodes {
    uint32_t word[ENV_NODE_WORDS];
};

static inline void env_nodes_add(struct env_nodes *set, unsigned number)
{
    if (number < ENV_NODE_WORDS * 32)
        set->word[number / 32] |= 1U << number % 32;
}

struct env_template {
    size_t len; /* 0: there is none */
    uint8_t bytes[ENV_TEMPLATE_MAX];
};

/* Guests that are promised or being made here, and that the hypervisor doesn't list yet. */
struct env_ordered {
    unsigned guests, vcpus;
    uint64_t kb;
};

/* What this host has seen leave an environment's grant. */
#define FORMER_KEYS 16
struct former_owners {
    char last[GRANT_OWNER];
    unsigned n_keys;
    uint8_t key[FORMER_KEYS][GRANT_KEY_SIZE]; /* the latest first */
};

/* An environment as this host knows it. */
struct env {
    bool used;          /* this place in the table is taken */
    bool open, opening; /* its bridge is there; the agent is creating it */
    bool removed;       /* from the domain, but it stays here while this host has guests of it */
    /* Loops over all environments read these, so they share a cache line with `used`. */
    unsigned place;     /* in the table; it stays when the environment is forgotten */
    vi_time retry_at;   /* when to try again to create the bridge */
    vi_time compare_at; /* when its records are compared with its changes; 0: they agree */
    vi_time step_in_at; /* from then on, this host restores changes in another signer's record */

    struct env_definition def;
    vi_time known_since;    /* to this process; its other records may still be on their way */
    char problem[120];      /* why it can't be created; "": it can */
    unsigned local_guests;  /* guests that are on this host now */
    unsigned local_vifs;    /* their interfaces on Violin's own bridge */
    unsigned presence_page; /* for federation/presence.c, from 1; 0: it is on none */
    unsigned kept;          /* guests that Violin made and this host keeps, running or not */
    struct env_nodes nodes; /* their numbers, while the environment is protected */
    bool is_sought;         /* another domain replicates it, and has a stopped guest to find here */
    unsigned expecting;     /* migrations that bring a guest to this host */
    bool attached;          /* a LAN is connected to it on this host */
    struct env_lan lan;
    struct env_template template;
    /* After its last guest has left, this host takes part until then, and passes on frames that
     * still arrive for the guest. */
    vi_time lingers_until;
    vi_time recalls_until; /* it also takes part until then, to be offered a recalled guest */
    vi_time invited_until; /* and until then, so that its home can make guests here */
    struct env_ordered ordered;
    vi_time exposed_since; /* it is protected, but a guest here isn't; 0: that isn't so */
    struct env_grant grant;
    struct former_owners former;
    struct env_protection protection; /* what an operator has ordered; it may not hold yet */
    struct env_migration migration;
    uint32_t priority; /* this and the rules are kept by peer/daemon/places/rules.c */
    unsigned n_rules;
    struct policy_rule rule[ENV_RULES];
    uint8_t rule_page[ENV_RULES]; /* the page of the record store that each rule is in */
    unsigned n_participants;
    struct vi_id participants[ENV_PARTICIPANTS]; /* other hosts that take part */
};

/* Questions about other domains, which folders above this one answer. */
struct envs_foreign {
    /* Was this environment of another domain signed there, and is it allowed here? If so, *c gets
     * the signer's certificate. */
    bool (*may_define)(struct daemon *d, const struct env_definition *e, struct cert *c);
    /* Is there room for another environment of its domain? */
    bool (*has_room_for)(struct daemon *d, const struct gossip *g, const struct env_definition *e);
    /* Writes up to `most` hosts of other domains that take part, and returns how many. */
    unsigned (*participants)(struct daemon *d, const struct env *e, struct vi_id *out,
                             unsigned most);
    /* Does this domain trust the other one? */
    bool (*known)(struct daemon *d, const char *domain);
};

/* What other folders do when an environment changes. peer/daemon/wiring.c fills them in. */
struct envs_hooks {
    /* This host hears of the environment for the first time. */
    void (*known)(struct daemon *d, struct env *e);
    /* Its bridge is there. The receiver owns the descriptor `tap`. */
    void (*opened)(struct daemon *d, struct env *e, int tap, bool vnet);
    void (*changed)(struct daemon *d, struct env *e);
    void (*closing)(struct daemon *d, struct env *e);
    /* Other hosts may have begun or ceased to take part. */
    void (*participants)(struct daemon *d, struct env *e);
    /* This host may have begun or ceased to take part in environments. */
    void (*away)(struct daemon *d);
    /* Has this host guests of it that its home may not take away, even if they are off? */
    bool (*withholds)(const struct daemon *d, const struct vi_id *env);
    /* Sets its priority, or adds or removes a rule. Returns 0, or a vi_err with why. */
    int (*set_rules)(struct daemon *d, struct env *e, const struct env_value *v, char *why,
                     size_t cap);
    struct envs_foreign foreign;
    /* Gives the MAC address of the node with this number. */
    void (*node_mac)(const struct vi_id *env, unsigned number, uint8_t mac[6]);
};

/* ---- finding an environment; NULL if this host knows none like it ---- */
struct env *envs_by_id(const struct daemon *d, const struct vi_id *id);
/* NAME or NAME@DOMAIN, or the name of its bridge. Without a domain, the own domain's environment
 * comes before others. If several share a name, all hosts choose the same. */
struct env *envs_by_name(struct daemon *d, const char *name);
/* Is it at home in another domain? False for NULL. */
bool envs_is_foreign(const struct daemon *d, const struct env *e);
/* Has `typed` led to another domain's environment by its bare name? That is enough to look at it,
 * but not to put anything there. Then this returns VI_ENOTFOUND with why, and otherwise 0. */
#define ENVS_NAMED_WHY 320
int envs_check_named(const struct daemon *d, const struct env *e, const char *typed, char *why,
                     size_t cap);
/* The home of a guest that would be a visitor here, or NULL. */
const char *envs_home_of_described(const struct daemon *d, const struct hv_description *guest);
/* Sets guest->home to that, for the hypervisor. */
void envs_note_home(const struct daemon *d, struct hv_description *guest);
/* By its own bridge, or by a declared one. */
struct env *envs_by_bridge(const struct daemon *d, const char *bridge);
/* The one whose rules, or whose settings for migration, this record has. */
const struct env *envs_ruled_by(struct daemon *d, const struct gossip_record *r);
/* Does it have settings of an environment that is gone? */
bool envs_is_orphaned(struct daemon *d, const struct gossip_record *r);
/* Another environment with the name and home of e. */
const struct env *envs_same_name(const struct daemon *d, const struct env *e);
/* The environment that a guest belongs to: that of its first interface's bridge, or the one for
 * guests without any. */
struct env *envs_of_guest(const struct daemon *d, const struct hv_guest *g);
/* Does the guest have an interface in this environment? */
bool envs_has_guest(struct daemon *d, const struct env *e, const struct hv_guest *g);
/* Does it have interfaces in several environments? */
bool envs_joined_by(struct daemon *d, const struct hv_guest *g);
/* Is that other host among its participants? */
bool envs_has_host(const struct env *e, const struct vi_id *host);
/* The environments that this host knows; NULL after the last. */
struct env *envs_first(const struct daemon *d);
struct env *envs_next(const struct daemon *d, const struct env *e);
/* How many places of the table were ever used. Loops end there, since many run at each turn. */
unsigned envs_places(const struct daemon *d);
/* Place i (0 to ENV_MAX - 1) of the table. Don't write there unless it is `used`. */
struct env *envs_at(const struct daemon *d, unsigned i);

/* ---- what operators order: 0, or a vi_err with why ---- */
/* May this host remove it with its guests? e may be NULL. */
int envs_may_remove(struct daemon *d, const struct env *e, char *why, size_t cap);
/* For a host that goes on to make guests: no other host creates the same environment. */
int envs_create(struct daemon *d, const char *name, unsigned shares, bool strict, char *why,
                size_t cap);
/* Hosts that create environments of one name at the same moment create the same environment.
 * bridge: the existing one that it is, or "". */
int envs_create_alike(struct daemon *d, const char *name, unsigned shares, bool strict,
                      const char *bridge, char *why, size_t cap);
/* Creates the environment of this domain that takes over the guests of another domain's. Its nonce
 * follows from that one's id, so its signed definition tells every member of the adoption. */
int envs_create_successor(struct daemon *d, const struct env_definition *former, const char *name,
                          char *why, size_t cap);
/* NULL: this domain hasn't adopted that environment. */
struct env *envs_successor(const struct daemon *d, const struct vi_id *former);
/* If several environments share the name, the last one that nobody uses is removed. */
int envs_remove(struct daemon *d, const char *name, char *why, size_t cap);
/* Allows or denies the environment's guests another domain. */
int envs_allow(struct daemon *d, const char *name, const char *domain, bool allow, char *why,
               size_t cap);
/* Limits what its guests on one host may send to other hosts, in MiB/s; 0 means no limit.
 * For ENV_PART_SHARES, sets those instead. */
int envs_limit(struct daemon *d, const char *name, enum env_part part, unsigned value, char *why,
               size_t cap);
/* May this host change the environment's protection? */
int envs_may_protect(const struct daemon *d, const struct env *e, char *why, size_t cap);
int envs_protect(struct daemon *d, struct env *e, const struct env_protection *p, char *why,
                 size_t cap);
/* If the choice of protected guests names this one, it gets the guest's new name. */
int envs_rename_chosen(struct daemon *d, struct env *e, const struct vi_id *guest,
                       const char *former, const char *name, char *why, size_t cap);
/* `parts` has IS(part) for each part that the command names. The others must be as they were. */
int envs_set_migration(struct daemon *d, struct env *e, const struct env_migration *m,
                       uint64_t parts, char *why, size_t cap);

/* ---- changes.c and parts.c: whoever signs a record with parts calls the first two ---- */
/* Before signing: returns the version for the record, which is `least` or a little more. */
uint64_t envs_begin_version(struct daemon *d, struct env *e, uint64_t least);
/* Afterwards: a command wants the value that this part has now. Call it even if the value is the
 * same as before, since another host's earlier command may still be on its way. */
void envs_part_ordered(struct daemon *d, const struct env *e, struct env_value which);
/* Its rule that says the same, or NULL. */
const struct policy_rule *envs_rule_like(const struct env *e, const struct policy_rule *rule);

/* ---- grant.c ---- */
/* The owner's name, also after the grant's end date; "": it has none. e may be NULL. */
const char *envs_owner(const struct env *e);
/* Returns e, which may be NULL, if its grant covers the guest of this name; otherwise NULL. */
const struct env *envs_if_granted(const struct env *e, const char *guest);
/* May a guest that isn't the owner's get this name in e, which may be NULL? 0, or VI_EAUTH with why
 * if the grant would take it for the guest that it knows by that name. */
int envs_check_newcomer(const struct env *e, const char *guest, char *why, size_t cap);
bool envs_is_former_key(const struct env *e, const uint8_t key[GRANT_KEY_SIZE]);
/* Has it an owner, or has it had one? */
bool envs_ever_granted(struct daemon *d, const struct env *e);
/* Does its grant, if it has one, let a guest of this number and size run? 0, or VI_EAUTH with why.
 * e and size may be NULL. */
int envs_check_grant(const struct env *e, unsigned number, const struct grant_size *size, char *why,
                     size_t cap);
/* The same whatever its end date is, for a change that starts nothing. */
int envs_check_limits(const struct env *e, unsigned number, const struct grant_size *size,
                      char *why, size_t cap);
/* Both return 0, or a vi_err with why. A grant of zeros withdraws it. */
int envs_may_grant(const struct daemon *d, const struct env *e, char *why, size_t cap);
int envs_set_grant(struct daemon *d, struct env *e, const struct env_grant *g, char *why,
                   size_t cap);

/* ---- migration.c ---- */
/* Lets its guests see all CPU features of their hosts. */
int envs_show_all_features(struct daemon *d, struct env *e, char *why, size_t cap);
/* Does nothing if the environment has this `run-time` already. */
#define ENV_RUN_TIME_STAYS UINT64_MAX
int envs_set_run_time(struct daemon *d, struct env *e, uint64_t seconds, char *why, size_t cap);
/* The environment's `max-pause`, or else this host's; 0: neither has one. e may be NULL. */
vi_time envs_max_pause(const struct daemon *d, const struct env *e);
/* What the policy allows as the guest's host_standstill_of(). */
vi_time envs_standstill_limit(struct daemon *d, const struct hv_guest *g);
/* Would it stand still for longer, so that the policy leaves it where it is? */
bool envs_stands_too_long(struct daemon *d, const struct hv_guest *g);

/* ---- template.c ---- */
int envs_set_template(struct daemon *d, struct env *e, const uint8_t *bytes, size_t len);
/* Does any environment's template name this image? */
bool envs_template_has(const struct daemon *d, const uint8_t hash[HV_HASH_SIZE]);

/* ---- who takes part ---- */
/* Does this host take part, so that other hosts send it the environment's frames? */
bool envs_takes_part(const struct env *e);
/* Tells the domain in which environments this host takes part, if that has changed. */
void envs_publish(struct daemon *d);
/* The same in the next envs_publish_turn(), for a caller whose change isn't complete yet. */
void envs_publish_soon(struct daemon *d);
void envs_publish_turn(struct daemon *d);
/* Finds out which other hosts take part in which environments. */
void envs_participants(struct daemon *d);
/* The same after a change of a member or its list. In a large domain it waits for further changes.
 */
void envs_participants_changed(struct daemon *d);
/* Before the good-bye: a host whose last guest has just left must not be missed for it. */
void envs_leave(struct daemon *d);

struct absent_host {
    struct vi_id id;
    char name[CERT_NAME_MAX + 1];
    bool guests;  /* it may have guests of the environment, */
    bool exposed; /* such that no other host starts, */
    bool made;    /* and such that Violin made */
    bool has_unprotected_nodes;
    struct env_nodes nodes; /* as in struct env */
};
/* As net_member_name(), but also for a host that this process has never heard. */
void envs_absent_name(struct daemon *d, const struct vi_id *host, char out[CERT_NAME_MAX + 1]);
typedef void envs_absent_each(void *arg, const struct absent_host *h, const struct env *e);
/* Calls `each` for every member that isn't alive, with every environment that it last took part in.
 * Returns 0 or the store's error. */
int envs_absent(struct daemon *d, envs_absent_each *each, void *arg);
/* May such a host have guests of e that Violin made? Then why names it, and what to do. */
bool envs_say_absent(struct daemon *d, const struct env *e, char *why, size_t cap);
/* Has an absent host had a node of that protected environment which no other host has taken over?
 * Its number may not be known. */
#define ENV_ANY_NODE UINT32_MAX
bool envs_find_absent_node(struct daemon *d, const struct env *e, const struct env_nodes *found,
                           unsigned *number, struct vi_id *host);
/* Adds the guests that ran on a host to a list of names. */
typedef void envs_guest_namer(struct daemon *d, const struct vi_id *host, char *names, size_t cap);
/* Tells the members which environments this host takes part in, although they know. */
void envs_repeat_list(struct daemon *d);
/* Warns of an absent host that may have guests which no other host starts. */
void envs_warn_of_absent(struct daemon *d, vi_time now, envs_guest_namer *name,
                         bool (*sleeps)(const struct daemon *d, const struct vi_id *host));

/* ---- a new list of guests: see struct host_hooks ---- */
/* Records an event for each guest that has come or gone. */
void envs_say_changes(struct daemon *d, const struct hv_guest *guests, unsigned n);
void envs_count_guests(struct daemon *d);

/* ---- the daemon's life ---- */
struct envs *envs_new(const struct envs_hooks *hooks);
void envs_free(struct daemon *d);
void envs_load(struct daemon *d);
void envs_turn(struct daemon *d, vi_time now);
/* Of struct gossip_config: removed environments are forgotten when there are too many, those first
 * that were created first. */
uint64_t envs_spent(void *d, uint8_t kind, const uint8_t *bytes, size_t len);
/* The gossip has a new record. */
void envs_record(struct daemon *d, unsigned kind, const struct vi_id *key);
/* Signs definitions and protections again that new members would not believe, with this host's
 * present certificate: those of hosts that are revoked or have lost the right, and those that this
 * host signed under an older authority key. With `all`, also those that others signed under an
 * older key. */
void envs_resign(struct daemon *d, bool all);
/* The same without `all`, if a record or a statement about a key has come since the last time,
 * and otherwise every five minutes. */
void envs_resign_if_due(struct daemon *d, vi_time now);
/* Is a record with this signer one of these? */
bool envs_signature_outdated(const struct daemon *d, const struct cert *c, bool all);

/* ---- judge.c: is a record about an environment valid, and may its signer sign it? ---- */
bool envs_accept(struct daemon *d, const struct gossip_record *in);
bool envs_good_definition(struct daemon *d, const struct gossip *g, const struct gossip_record *in);
bool envs_good_rules(struct daemon *d, const struct gossip_record *in);
bool envs_good_grant(struct daemon *d, const struct gossip_record *in);
bool envs_good_migration(struct daemon *d, const struct gossip_record *in);

/* ---- bridges.c: bridges that exist already, and are declared for an environment ---- */

struct env *envs_by_declared(const struct daemon *d, const char *bridge);
/* Is the card on a declared bridge that isn't proved to be its environment's LAN? */
bool envs_card_is_apart(struct daemon *d, const struct hv_vif *card);
/* Marks the guests with such a card as not movable: their LAN wouldn't follow them. */
void envs_pin_apart(struct daemon *d, struct hv_guest *guests, unsigned n);
bool envs_bridge_allowed(const struct daemon *d, const char *bridge); /* by root's settings */
/* Could this bridge of this host be declared? 0, or a vi_err with why. */
int envs_may_declare(struct daemon *d, const char *bridge, char *why, size_t cap);
/* Does a guest of it migrate from or to this host? Then why says so. */
bool envs_say_migrating(struct daemon *d, const struct env *e, char *why, size_t cap);
/* May it be removed, with its guests left where they are? 0, or VI_EREFUSED with why. */
int envs_may_undeclare(struct daemon *d, const struct env *e, char *why, size_t cap);
/* Stores which bridge this host has for the environment, or "". Returns 0 or VI_EIO. */
int envs_bridge_set(struct daemon *d, struct env *e, const char *bridge, bool proved);

/* ---- unmanaged.c: guests that are in no environment ---- */

/* Is it a head whose second card is on `outside-bridge`, which nobody has declared? Its next host
 * puts that card on its own. */
bool envs_leads_outside(struct daemon *d, const struct hv_guest *g);
bool envs_described_outside(const struct hv_description *g);
/* Adds an obstacle for each other card outside all environments: its network is only
 * on this host. Also for a guest without any, until such guests are declared. */
void envs_pin_undeclared(struct daemon *d, struct hv_guest *guests, unsigned n);
bool envs_is_unmanaged(struct daemon *d, const struct hv_guest *g);
/* After each new list of guests. */
void envs_measure_unmanaged(struct daemon *d);
/* What it used lately, in percent of one CPU. False, and 0: that isn't known yet. */
bool envs_unmanaged_cpu(const struct daemon *d, const struct hv_guest *g, double *pct);
/* How long it has waited for a CPU, in the same unit. */
double envs_unmanaged_steal(const struct daemon *d, const struct hv_guest *g);
/* Returns out. */
const char *envs_why_unmanaged(const struct hv_guest *g, char *out, size_t cap);

#endif
