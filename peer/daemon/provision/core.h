/* Makes guests of environments from images, and orders them started, stopped and removed: a pure
 * core, without I/O or a clock. Every host has one, which plays two parts:
 *
 *   job    At the host where somebody asked. It chooses a host for each guest, and repeats its
 *          question to that host until the answer is the wanted one.
 *   guest  At the host that gets the guest. It promises room (a lease), makes the guest, and hands
 *          it to the keeper (peer/common/keeper/), to which it passes later orders.
 *
 * All guests of an order are made or none, by a two-phase commit with presumed abort (Gray and
 * Reuter, "Transaction Processing", 1993, §10.3; Mohan, Lindsay, Obermarck, "Transaction Management
 * in the R* Distributed Database Management System", 1986, §3):
 *
 *   CENSUS The job waits for its turn (core_lock.c), and leaves out guests that exist
 *          (core_census.c).
 *   WAIT   An environment with a `run-time` waits for CPUs (place/core_turn.c).
 *   LEASE  The job writes that it has begun. Each host says whether it has room and the images.
 *   MAKE   The job writes PLANNED, with the guests' hosts. Each host writes its guest down, makes
 *          it, and leaves it paused.
 *   RUN    All guests are made, and the job writes COMMITTED. Each host writes that it keeps its
 *          guest, and starts it.
 *   DROP   Something failed before COMMITTED. Each host destroys its guest and forgets it.
 *
 * After a restart of its host, a job that is PLANNED is dropped, and one that is COMMITTED
 * completed. A host that doesn't hear from a job any more asks it (WHAT); if the job is unknown, it
 * was dropped. If nobody answers for PROVISION_GIVEN_UP, the host drops its paused guest by itself,
 * and a committed job that finds it gone has it made there again. Since only the host that the job
 * wrote down ever makes a guest, there are never two of it.
 *
 * The hosts may be those of another domain that the environment is allowed in
 * (place/core_domain.c). If the job fails there before COMMITTED, it drops all guests and begins
 * anew without that domain, unless a host that may have made one is silent. */
#ifndef PEER_ENVMAKE_H
#define PEER_ENVMAKE_H

#include "peer/base/clock.h"
#include "peer/common/keeper/keeper.h"
#include "policy/policy.h"
#include "policy/turns/request.h"
#include "xen/disks/disk.h"
#include "xen/hypervisor.h"

/* Guests of one environment have the numbers 1 to 64. It may also have a head, with the number 0: a
 * guest with a second network card that is outside of the environment. */
#define PROVISION_GUESTS    64
#define PROVISION_JOBS      8   /* at work on one host, and as many that have waited for a turn */
#define PROVISION_QUEUED    512 /* for a place among those */
#define PROVISION_WAITING   512 /* for their turns */
#define PROVISION_HERE      128 /* guests that are being made or promised on one host at a time */
#define PROVISION_HOSTS     64  /* that one job looks at: those that suit its guests best */
#define PROVISION_LOOKED_AT 128 /* hosts that list one environment's nodes for a job */
#define PROVISION_FOUND     128 /* guests of one survey */
#define PROVISION_ARBITERS  5   /* hosts that grant one lock */
#define PROVISION_CMDLINE   192 /* with NUL, before %n, %N, %a and %p are replaced */
#define PROVISION_NAME      32  /* of an environment, with NUL */
#define PROVISION_DOMAIN    64  /* the name of a domain, with NUL */
#define PROVISION_DOMAINS   8   /* that an environment is allowed in */

/* Bytes. A question with a guest's description must fit into a datagram. */
#define PROVISION_DESCRIPTION  GUEST_MADE_DESCRIPTION
#define PROVISION_QUESTION_MAX 1000 /* with four writable disks; 833 without */
#define PROVISION_ANSWER_MAX   900
#define PROVISION_RECORD_MAX   3072
#define PROVISION_WHY          GUEST_WHY
#define PROVISION_LISTED       14 /* guests in one answer; the others are asked for next */
#define PROVISION_COMPARED     12 /* the same with what LOOK compares */
#define PROVISION_MEASURED     8  /* the same with what places a START */

/* At the guest's host. */
#define PROVISION_TERM     (60 * VI_SEC)  /* of a lease, since the job has last asked for it */
#define PROVISION_SILENT   (10 * VI_SEC)  /* without a word from the job; then it is asked */
#define PROVISION_GIVEN_UP (120 * VI_SEC) /* without an answer; then the guest is dropped */
/* At the job's host. */
#define PROVISION_NEWCOMER     (15 * VI_SEC) /* until a host that has come says its load */
#define PROVISION_PLACING_MOST (60 * VI_SEC) /* until all hosts have promised room */
#define PROVISION_FETCH_MOST   (30 * VI_MIN) /* the same, while hosts fetch images */
#define PROVISION_NO_ANSWER    (20 * VI_SEC) /* before COMMITTED; then the job is dropped */
#define PROVISION_STOP_MOST    (60 * VI_SEC) /* that a guest may take to power off */

/* ---- what guests are made from ---- */

/* A rule that the environment is to get, about nodes that may have no UUIDs yet. */
#define PROVISION_RULES 64
struct provision_rule {
    uint8_t kind, n, number[POLICY_RULE_GUESTS];
    struct vi_id host; /* of `pin` and `never` */
};

/* The order for all guests of an environment. */
struct provision_spec {
    uint32_t vcpus;      /* 1 to 128 */
    uint64_t kb, max_kb; /* 16 MiB ≤ kb ≤ max_kb */
    uint32_t weight;     /* 1 to 65535 */
    uint32_t head_vcpus; /* at most a node's; 0: the same */
    uint64_t head_kb;    /* likewise; its maximum is in a node's proportion */
    /* An HVM guest, with a device model. Without a kernel it boots from its first disk. */
    bool hvm, no_kernel;
    bool uefi;
    /* The first disk is converted from a cloud image, and the last is the guest's seed, whose image
     * is the template (seed.h). A PVH guest's kernel is GRUB then. */
    bool cloud;
    bool disc; /* the last disk is an image in a CD-ROM drive */
    /* LOOK: nobody has chosen max_kb, so an HVM guest may also have twice its memory. */
    bool usual_max;
    bool has_ramdisk;
    uint8_t kernel[HV_HASH_SIZE], ramdisk[HV_HASH_SIZE];
    unsigned n_disks; /* xvda, xvdb, … */
    /* The image of each disk; zero: none. */
    uint8_t disk[GUEST_DISKS][HV_HASH_SIZE];
    /* 0: the disk is the image itself, read-only. Else each guest gets a writable disk of that
     * size, which begins with a copy of the image and goes on with zeros. */
    uint64_t sectors[GUEST_DISKS];
    /* Printable. %n is the guest's number, %N its name, %a its address, %p the prefix, %% a %. */
    char cmdline[PROVISION_CMDLINE];
    bool net;        /* guests have addresses: net4 + 10 + number, and the head net4 + 1 */
    uint8_t net4[4]; /* the network's address */
    unsigned prefix; /* 8 to 28 */
    enum hv_action on_poweroff, on_reboot, on_crash;
    bool crash_ends;  /* see FACT_CRASH_ENDS */
    uint64_t source;  /* see GUEST_SOURCE; 0: no disk is a copy */
    bool spread;      /* a rule keeps the guests on different hosts */
    bool on_lan;      /* the environment is an existing bridge */
    bool cluster;     /* see FACT_CLUSTER; the job finds that out */
    bool keyed;       /* see FACT_KEYED; it counts only for a cluster */
    bool owners_seed; /* a grant has chosen the seed, or has all of its keys */
    char gateway[16]; /* no guest may get this address */
    unsigned n_rules; /* they only choose the hosts, and are neither sent nor stored */
    struct provision_rule rule[PROVISION_RULES];
};

/* As an environment's template. The encoder returns the length; the decoder 0 or an error. */
int provision_spec_encode(const struct provision_spec *s, uint8_t *out, size_t cap);
int provision_spec_decode(struct provision_spec *s, const uint8_t *data, size_t len);

/* The right that a member needs for an encoded question. */
enum provision_right { PROVISION_ANYBODY, PROVISION_NEEDS_ENV, PROVISION_NEEDS_OPERATE };
enum provision_right provision_question_needs(const uint8_t *data, size_t len);

/* The images that its guests are made from. Returns how many. */
#define PROVISION_IMAGES (2 + GUEST_DISKS)
unsigned provision_spec_images(const struct provision_spec *s,
                               const uint8_t *out[PROVISION_IMAGES]);

/* Returns 0, or VI_EINVAL with a sentence in why. */
int provision_spec_check(const struct provision_spec *s, char *why, size_t cap);
/* Describes one guest for its host. Its UUID follows from the job and the number. Returns VI_EINVAL
 * or VI_EFULL if the description would be too long. */
int provision_describe(const struct provision_spec *s, const struct vi_id *job,
                       const struct vi_id *env, const char *env_name, unsigned number,
                       struct hv_description *out);
/* A guest's IPv4 address, in the host's byte order. The spec must have a network. */
uint32_t provision_address(const struct provision_spec *s, unsigned number);
/* Reads the one in a guest's record, and returns the length of its prefix. 0: it has none. */
unsigned provision_given_address(const struct guest_record *g, uint8_t out[4]);
/* The MAC of a guest's first network card. It follows from the environment and the number, so that
 * a guest which is made anew has the old one. */
void provision_mac(const struct vi_id *env, unsigned number, uint8_t mac[6]);
/* NAME-1 and so on, or NAME-head. */
void provision_guest_name(const char *env_name, unsigned number, char out[HV_NAME_MAX]);
/* NAME-1-xvda and so on. */
void provision_disk_name(const char *guest_name, unsigned place, char out[HV_NAME_MAX]);
/* A hash of what a guest is made of, to find out whether it differs from a spec. It leaves out the
 * UUID, the present memory, the weight, the content of writable disks, disks that were attached
 * later, a disc, and which GRUB boots a cloud image. */
uint64_t provision_spec_hash(const struct hv_description *d, const struct guest_disks *disks);
/* Notes in *source that the disk at this place is a copy of this image. */
void provision_source_add(uint64_t *source, unsigned place, const char *name,
                          const uint8_t hash[HV_HASH_SIZE]);

/* In what a guest differs from a spec: a bit for each. */
enum provision_difference {
    DIFFERS_MEMORY,
    DIFFERS_VCPUS,
    DIFFERS_WEIGHT,
    DIFFERS_DISC,
    DIFFERS_SOURCE,
    DIFFERS_MAX_MEMORY,
    DIFFERS_ON_CRASH,
    DIFFERS_OTHERWISE, /* in anything else that provision_spec_hash() has */
    DIFFERENCES
};

/* ---- what the core asks of its owner ---- */

/* Another domain that might get guests, by its summary. */
struct provision_domain {
    char name[PROVISION_DOMAIN];
    struct place_domain is;
};

/* What a job seeks hosts for. */
struct provision_search {
    struct vi_id job, env;
    const struct provision_spec *spec;
    unsigned nodes;                 /* its guests but for the head */
    const char *domain;             /* "": this one */
    const struct turn_place *place; /* that its turn has given it, or that it has; or NULL */
};

struct provision_verdict {
    struct turn_verdict is;
    char domain[PROVISION_DOMAIN]; /* of its place; "": this one */
    const char *why;               /* for people; a constant */
};

/* What an environment's starts go by. */
struct provision_terms {
    bool may_send;     /* this host has the right to let stopped nodes migrate */
    bool is_automatic; /* its mode is `auto`, so they migrate for CPUs, too */
    bool on_lan;
    bool grant_has_ended;
    struct vi_id receiver;          /* has the only replicas of new guests; zero: no host has */
    uint32_t run_time_s;            /* 0: it is no job */
    unsigned most_vcpus;            /* that may run beside the head, by its grant; 0: any */
    char sent_to[PROVISION_DOMAIN]; /* the other domain that an operator has moved it to, or "" */
};

/* It takes the environment, its `most_vcpus`, those that run, and those that are to start. */
#define PROVISION_VCPUS_REFUSAL "the grant of %s lets %u vCPUs run: %u run, and this needs %u more"

/* Those that a START or STOP is for, by their numbers. If none is named, it is for all. */
struct provision_nodes {
    uint8_t is_named[PROVISION_GUESTS + 1];
};

enum provision_kind {
    PROVISION_MAKE = 1,
    PROVISION_START,
    PROVISION_STOP,
    PROVISION_REMOVE,
    PROVISION_LOOK,
    PROVISION_RESERVE
};

enum provision_record {
    PROVISION_RECORD_GUEST = 1,
    PROVISION_RECORD_JOB,
    PROVISION_RECORD_TAKEN /* of an order that this host has taken over as a deputy */
};

struct provision_hooks {
    void *arg;
    /* Stores a record, and replaces the one with the same key. It is on the disk when this returns
     * 0. */
    int (*save)(void *arg, enum provision_record kind, const struct vi_id *key, const uint8_t *data,
                size_t len);
    int (*forget)(void *arg, enum provision_record kind, const struct vi_id *key);
    /* Is the environment known here, with its bridge? */
    bool (*env_open)(void *arg, const struct vi_id *env);
    /* Is there memory for a guest beside what the core has given away already? Returns 0 or an
     * error with its reason. */
    int (*can_take)(void *arg, uint64_t kb, uint64_t promised_kb, char *why, size_t cap);
    /* What the hypervisor needs for that guest beside its memory. May be NULL. */
    uint64_t (*tables_kb)(void *arg, const struct hv_description *d);
    /* Living hosts of that domain that take guests, as they are now. Returns how many, or VI_EAGAIN
     * while they are being asked. Another domain may refuse: then it returns an error with why. */
    int (*candidates)(void *arg, const struct provision_search *s,
                      struct place_host out[PROVISION_HOSTS], char why[PROVISION_WHY]);
    /* The other domains in which the environment may get new guests. The figures of a silent one
     * are 0. Without this hook and the next two, all guests are made at home. */
    unsigned (*domains)(void *arg, const struct vi_id *env,
                        struct provision_domain out[PROVISION_DOMAINS]);
    /* Is it a host of another domain? Then this fills in the domain's name. */
    bool (*is_abroad)(void *arg, const struct vi_id *host, char domain[PROVISION_DOMAIN]);
    /* The job is about to commit the environment's first nodes in that domain. */
    void (*made_abroad)(void *arg, const struct vi_id *job, const struct vi_id *env,
                        const char *domain, unsigned vcpus);
    /* Has the environment a `run-time`? Without this hook and the next four, no job waits. */
    bool (*is_job)(void *arg, const struct vi_id *env);
    /* Changes that run time. Returns 0, or an error with why. Only a START that has one needs it.
     */
    int (*set_run_time)(void *arg, const struct vi_id *env, uint32_t seconds, char *why,
                        size_t cap);
    /* As TURNS_EV_WISH. `domain` is where the nodes of a START are; "": this one. */
    void (*wish)(void *arg, const struct vi_id *env, const struct turn_request *r,
                 const char *domain);
    void (*verdict)(void *arg, const struct vi_id *env, uint32_t serial,
                    struct provision_verdict *out);
    /* Do all hosts that it may use keep its jobs apart? Otherwise all its nodes are one job. This
     * hook and the next may be NULL. */
    bool (*knows_serials)(void *arg, const struct vi_id *env);
    /* A node here has changed its job, or its job's turn has come. */
    void (*job_changed)(void *arg);
    /* As places_request(). Without it, a wish describes the nodes only by their size. */
    void (*request)(void *arg, const struct vi_id *env, struct place_guest *nodes, unsigned n,
                    size_t bytes, struct place_request *out);
    /* The time since 1970, by which a job knows after a restart how long it has waited. */
    vi_time (*wall)(void *arg);
    /* Without this hook and the next two, nodes start where they are. */
    void (*terms)(void *arg, const struct vi_id *env, struct provision_terms *out);
    /* Could this stopped node migrate, and with how large disks? */
    bool (*may_leave)(void *arg, const struct vi_id *guest, uint32_t *disk_mib);
    /* Lets it migrate to that host, which may be this one: then that gets ready for it. Returns
     * VI_EAGAIN while it is on its way, 0 if it isn't here, or an error with why. */
    int (*send)(void *arg, const struct vi_id *env, const struct vi_id *guest,
                const struct vi_id *to, char why[PROVISION_WHY]);
    /* Has that member died, or left? Without this hook, a job that waits has no deputy. With it,
     * `arbiters` and `knows_serials` are needed. */
    bool (*is_away)(void *arg, const struct vi_id *host);
    /* Will it never answer again? May be NULL. */
    bool (*is_revoked)(void *arg, const struct vi_id *host);
    /* Has a host only just come, and not said yet how much room it has? May be NULL. */
    bool (*newcomers)(void *arg);
    /* For a census: hosts that may have guests of the environment, this one too. */
    unsigned (*hosts)(void *arg, const struct vi_id *env, struct vi_id *out, unsigned most);
    /* Further hosts, on which another job may be making one. May be NULL. */
    unsigned (*others)(void *arg, const struct vi_id *env, struct vi_id *out, unsigned most);
    /* May it have guests where no job can ask? Then why says so. A new one has none abroad.
     * May be NULL. */
    bool (*unsure)(void *arg, const struct vi_id *env, bool is_new, char *why, size_t cap);
    /* Fills in, by their numbers, its guests that run, migrate or are restored here, with or
     * without a record. May be NULL. */
    void (*present)(void *arg, const struct vi_id *env, struct vi_id out[PROVISION_GUESTS + 1]);
    /* The hosts that grant the lock with this provision_lock_key(): at least one, in an order that
     * is the same everywhere. Without this hook and the next, jobs take no lock. */
    unsigned (*arbiters)(void *arg, const struct vi_id *key, struct vi_id out[PROVISION_ARBITERS]);
    /* Has the name of one of this domain's environments that key? */
    bool (*named)(void *arg, const struct vi_id *key);
    /* May a resize make the guest with this number? 0, or an error with why. May be NULL. */
    int (*may_make)(void *arg, const struct vi_id *env, const struct provision_spec *s,
                    unsigned number, char *why, size_t cap);
    /* Adds guests to the environment's rule `spread`. Only a spec with `spread` needs it. */
    int (*spread)(void *arg, const struct vi_id *env, const struct vi_id *guests, unsigned n,
                  char *why, size_t cap);
    /* Reaches a named fault point, which may end the process. May be NULL. */
    void (*fault)(void *arg, const char *name);
    /* The environment's rules, and where its guests are; NULL: it has none. The pointer is valid
     * until the next call. The hook may be NULL. */
    const struct policy_rules *(*rules)(void *arg, const struct vi_id *env);
    /* The next guest that runs here and keeps the environment from being removed, from *pos = 0 on;
     * NULL is the end. The hook may be NULL. */
    const struct hv_guest *(*next_user)(void *arg, const struct vi_id *env, unsigned *pos);
    /* A host's name, valid until the next call. May be NULL. */
    const char *(*name)(void *arg, const struct vi_id *host);
    /* Would snapshots go with the disks that were made for this guest? May be NULL. */
    bool (*has_snapshots)(void *arg, const struct vi_id *guest);
    /* As host_job_admit() and host_job_admit_env_removal(). Both may be NULL. */
    int (*admit_want)(void *arg, const struct vi_id *guest, enum guest_want want, char *why,
                      size_t cap);
    int (*admit_removal)(void *arg, const struct vi_id *env, char *why, size_t cap);
    /* Is it a recovered guest that jobs must leave alone until somebody chooses? With NULL for the
     * guest: has the environment any here? The hook may be NULL. */
    bool (*withholds)(void *arg, const struct vi_id *env, const struct vi_id *guest);
    /* May this host give such an order for guests of other hosts? 0, or an error with why. May be
     * NULL. */
    int (*may_order_others)(void *arg, enum provision_kind kind, char *why, size_t cap);
    /* As host_save() for a command. May be NULL. */
    int (*save_guest)(void *arg, const struct vi_id *guest, char *why, size_t cap);
    /* As host_stop_is_unconfirmed(). May be NULL. */
    bool (*stop_is_unconfirmed)(void *arg, const struct vi_id *guest);
};

struct provision_config {
    struct vi_id self;
    struct keeper *keeper;
    struct provision_hooks hooks;
};

/* ---- what the core wants done ---- */

enum provision_effect_kind {
    PROVISION_FX_ASK, /* send data to peer; answer with provision_answered() and the token */
    /* Do op on guest; answer with provision_done(). CHECK, CREATE, DISKS and WIPE have the guest's
     * description in data, and its disks. peer has asked for the guest, and has its images.
     * CHECK may answer VI_EAGAIN with a sentence: images are being fetched. It comes again after a
     * second then. */
    PROVISION_FX_HV,
    PROVISION_FX_SURVEY, /* find env's guests; answer with provision_surveyed() and the token */
    PROVISION_FX_OVER    /* a job has ended: id, err, text */
};

struct provision_effect {
    enum provision_effect_kind kind;
    struct vi_id peer, guest, env, id;
    enum keeper_op op;
    enum provision_kind job; /* OVER */
    bool fresh;              /* OVER of a MAKE: the environment was created for this job */
    uint32_t domid;
    uint64_t token;
    int err;
    struct guest_disks disks;
    char text[PROVISION_WHY];
    size_t len;
    uint8_t data[PROVISION_QUESTION_MAX];
};

/* Where an environment's guests are: peer/daemon/remote/roster/roster.h. */
struct provision_survey {
    /* Hosts that have answered. The first n_needed may have guests. */
    unsigned n_hosts, n_needed;
    struct vi_id host[PROVISION_LOOKED_AT];
    char missing[PROVISION_WHY]; /* names one that may have further guests; "": there is none */
    char absent[PROVISION_WHY];  /* the same for one that is known to have nodes, and to be away */
    char absent_node[PROVISION_WHY]; /* names one that no failover has brought from such a host */

    unsigned running_vcpus; /* of the guests that its grant covers, without the head */

    /* The nodes. */
    unsigned n_guests;
    struct provision_found {
        struct vi_id uuid, host;
        uint64_t epoch;
        bool is_abroad;
        unsigned number;
        bool in_transit;        /* no host has it just now */
        char name[HV_NAME_MAX]; /* "": it isn't known */
    } guest[PROVISION_FOUND];
};

/* ---- the core's life ---- */

struct provision;
struct provision *provision_new(const struct provision_config *cfg); /* NULL: out of memory */
void provision_free(struct provision *m);

/* Before anything else, each saved record is handed in, and then provision_loaded() is called once.
 * provision_load() returns VI_EPROTO or VI_EFULL for a record that it can't use. */
int provision_load(struct provision *m, vi_time now, enum provision_record kind,
                   const struct vi_id *key, const uint8_t *data, size_t len);
void provision_loaded(struct provision *m, vi_time now);

void provision_tick(struct provision *m, vi_time now);
/* The hypervisor has given a new list, for which a guest's next step may wait. */
void provision_list_came(struct provision *m, vi_time now);
/* The queue has a new answer to one of the wishes. */
void provision_verdicts_changed(struct provision *m, vi_time now);
vi_time provision_deadline(const struct provision *m);
/* Returns the oldest effect that wasn't taken yet, or NULL. The pointer is valid until the next
 * call. At most 256 effects wait; beyond that a question counts as unanswered and an operation as
 * failed. */
const struct provision_effect *provision_effect(struct provision *m);
void provision_answered(struct provision *m, vi_time now, uint64_t token, int err,
                        const uint8_t *data, size_t len);
/* s is NULL if the survey couldn't begin. */
void provision_surveyed(struct provision *m, vi_time now, uint64_t token,
                        const struct provision_survey *s);
void provision_done(struct provision *m, vi_time now, const struct vi_id *guest, enum keeper_op op,
                    int err, const char *why);
/* How far KEEPER_OP_DISKS is. */
void provision_copied(struct provision *m, const struct vi_id *guest, unsigned percent);

/* If the question would change a guest here, returns how, such as "guest.stop", and the guest's
 * name. NULL: it only asks, or was followed already. */
const char *provision_would_change(struct provision *m, const uint8_t *data, size_t len,
                                   const char **guest);
/* Answers a question of another member, whose right to ask the caller has checked. Returns the
 * answer's length, VI_EPROTO, or VI_EAGAIN before provision_loaded(). */
int provision_asked(struct provision *m, vi_time now, const struct vi_id *from, const uint8_t *data,
                    size_t len, uint8_t out[PROVISION_ANSWER_MAX]);

/* ---- jobs ---- */

struct vi_id provision_lock_key(const char *env_name);
/* Begins a job that is over when this host alone may create an environment of that name, or when
 * it knows one. The job that makes its guests takes the same id. The `peer` of its OVER is an
 * arbiter that didn't answer, or zero. */
int provision_reserve(struct provision *m, vi_time now, const struct vi_id *id,
                      const char *env_name, char *why, size_t cap);
/* Begins to make the missing guests, numbered from `first` on, and with `head` also the
 * environment's head: at head_host, unless that is zero. Without a head, all guests go there.
 * fresh: the environment was created for this job, and is removed if the job fails. Returns 0, or
 * with why: VI_EINVAL, VI_EFULL, VI_EIO, VI_EEXIST (the environment has a job already), or
 * VI_ESTATE (before provision_loaded()). */
int provision_begin(struct provision *m, vi_time now, const struct vi_id *id,
                    const struct vi_id *env, const char *env_name,
                    const struct provision_spec *spec, unsigned first, unsigned guests, bool head,
                    const struct vi_id *head_host, bool fresh, char *why, size_t cap);
/* Begins to make the missing ones of the guests 1 to `guests`, and then becomes a REMOVE of those
 * beyond. It does nothing if one is missing and spec is NULL, or is beyond and force isn't set.
 * Unless `confirmed` is zero, force counts only for the guests with that `surplus_id`. */
int provision_resize(struct provision *m, vi_time now, const struct vi_id *id,
                     const struct vi_id *env, const char *env_name,
                     const struct provision_spec *spec, unsigned guests, bool force,
                     const struct vi_id *confirmed, char *why, size_t cap);
/* Begins a resize that makes the guest of this number if it is missing, and no other change. */
int provision_add_node(struct provision *m, vi_time now, const struct vi_id *id,
                       const struct vi_id *env, const char *env_name,
                       const struct provision_spec *spec, unsigned number, char *why, size_t cap);
/* Begins another job for the guests that Violin made of an environment. Errors are the same.
 *   START   The head comes first.
 *   STOP    The head comes last. force: destroys guests that don't stop in PROVISION_STOP_MOST.
 *   REMOVE  Only guests with the number `least` or a higher one; 0: all. force: also those that
 * run. It ends a MAKE of the environment that isn't committed. LOOK    Lists the guests. With a
 * spec, it says which of them aren't made by that. force: it waits until no other host makes any.
 */
int provision_order(struct provision *m, vi_time now, const struct vi_id *id,
                    const struct vi_id *env, const char *env_name, enum provision_kind kind,
                    bool force, unsigned least, const struct provision_spec *spec, char *why,
                    size_t cap);
/* A START or STOP of some nodes. Several may be under way if they have no node in common, or if the
 * queue orders them. */
int provision_order_nodes(struct provision *m, vi_time now, const struct vi_id *id,
                          const struct vi_id *env, const char *env_name, enum provision_kind kind,
                          bool force, const struct provision_nodes *nodes, char *why, size_t cap);
/* The START that has just begun has this run time. Unless it is refused, its environment gets that,
 * too, if it has none or if the start is no job of its own (place/core_own_job.c). */
void provision_order_run_time(struct provision *m, const struct vi_id *id, uint32_t seconds);
/* The STOP that has just begun saves its guests, all at once. */
void provision_order_save(struct provision *m, const struct vi_id *id);
/* The START that has just begun needn't fail for absent hosts: their guests have failed over. */
void provision_order_ignore_absent(struct provision *m, const struct vi_id *id);

/* In which domain a job makes its nodes, and why. */
struct provision_site {
    enum {
        SITE_HOME,    /* there was no reason to look elsewhere */
        SITE_CROWDED, /* at home, which lacks capacity: no other domain has more */
        SITE_ROOMIER, /* in `domain`, since the home lacks capacity */
        SITE_JOINED   /* in `domain`, where the other nodes are */
    } kind;
    char domain[PROVISION_DOMAIN];
    char refuser[PROVISION_DOMAIN]; /* the last domain that was tried in vain; "": none */
    char refusal[PROVISION_WHY];
};

struct provision_item_view {
    unsigned number;
    bool head, placed, done, failed;
    unsigned differs; /* LOOK: bits of enum provision_difference */
    struct vi_id uuid, host;
    const char *state; /* in words, such as "being made" or "running" */
    const char *why;
};
struct provision_job_view {
    struct vi_id id, env;
    enum provision_kind kind;
    /* "waiting", "placing", "making", "starting", "dropping", "looking", "moving", "working",
     * "done" or "failed" */
    const char *phase;
    char env_name[PROVISION_NAME];
    char why[PROVISION_WHY];
    bool over, committed;
    uint32_t until_s; /* that it is expected to wait; 0: not known */
    struct {
        unsigned nodes, vcpus; /* 0: it is no START that waits outside the queue */
        vi_time since;
        uint64_t numbers;
        struct node_job job;
    } held;
    bool has_list;
    bool is_own_fault; /* `why` is about the order alone, so an owner may read it */
    bool part;         /* REMOVE: only of some guests */
    bool surplus[PROVISION_GUESTS + 1];    /* by number: a resize has failed for want of `force` */
    struct vi_id surplus_id;               /* a hash of those guests' UUIDs */
    struct vi_id withholder;               /* has recovered guests that it left alone; zero: none */
    bool misses_node;                      /* see provision_survey.absent_node */
    const struct provision_spec *template; /* what further guests should be made from, or NULL */
    struct provision_site site;
    int err;
    unsigned n, done;
    struct provision_item_view item[PROVISION_GUESTS + 1];
    char node_name[PROVISION_GUESTS + 1][HV_NAME_MAX]; /* by number; a node may be renamed */
};
bool provision_find_job(const struct provision *m, const struct vi_id *id,
                        struct provision_job_view *out);
/* Ends a job that waits or moves nodes, or drops the guests that it is making. VI_EEXPIRED: it is
 * committed, or no such job. */
int provision_cancel(struct provision *m, vi_time now, const struct vi_id *id);
bool provision_job_next(const struct provision *m, unsigned *pos, struct provision_job_view *out);

/* Has a job asked that host to make a guest from this image? */
bool provision_orders_image(const struct provision *m, const struct vi_id *host,
                            const uint8_t hash[HV_HASH_SIZE]);

/* ---- guests that are made or kept here ---- */

/* The name of a guest that is being made here, or NULL. */
const char *provision_making(const struct provision *m, const struct vi_id *guest);
/* How many guests of the environment are made or kept here, running or not. */
unsigned provision_kept_of(const struct provision *m, const struct vi_id *env);

/* Room that is promised to guests which aren't in the hypervisor's list yet. */
void provision_promised(const struct provision *m, uint64_t *kb, double *pct);
/* The same without guests that are only to be started, for one environment. Returns how many. */
unsigned provision_ordered_of(const struct provision *m, const struct vi_id *env, uint64_t *kb,
                              unsigned *vcpus);
/* Sectors that are promised to disks which aren't made yet, without those of `guest` (NULL: of
 * all). If two guests are checked at the same time, only one of them sees the other's disks, so
 * that they can't refuse each other. */
uint64_t provision_disks_promised(const struct provision *m, const struct vi_id *guest);

struct provision_guest_view {
    struct vi_id uuid, env;
    unsigned number;
    bool head;
    bool run; /* it should run */
    const char *state;
    const char *why; /* "" if nothing is wrong */
    struct hv_description description;
};
bool provision_guest_next(const struct provision *m, unsigned *pos,
                          struct provision_guest_view *out);
/* The first of them that should run, and has a `why`. False: there is none. */
bool provision_guest_hindered(const struct provision *m, struct provision_guest_view *out);

#endif
