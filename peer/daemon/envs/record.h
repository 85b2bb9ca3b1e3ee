/* Records about environments that hosts exchange through the gossip's record store. This file only
 * encodes and decodes them (no I/O).
 *
 * ENV_RECORD_DEFINITION has an environment's name, shares and limits. Its key is the environment's
 * id. A host of the home domain whose certificate has the capability `env` signs it. All but a
 * creation also needs `operate`, and so do the other records, except for the template: judge.c.
 *
 * ENV_RECORD_RULES has an environment's priority, and rules on where its guests may run. Each page
 * of rules that is in use is a record. They are signed like a definition.
 *
 * ENV_RECORD_PROTECTION says whether its guests are restarted elsewhere when their host dies. It is
 * signed like a definition, and stays in the home domain.
 *
 * ENV_RECORD_MIGRATION says how its guests migrate, and how much memory they lend. It is signed
 * like a definition, and goes to the domains that the environment is allowed in.
 *
 * ENV_RECORD_GRANT names its owner, with the owner's limits. It travels like ENV_RECORD_MIGRATION.
 *
 * ENV_RECORD_TEMPLATE and the next kinds have the parts of what its new guests are made from. They
 * are signed like a definition, and stay in the home domain.
 *
 * ENV_RECORD_CHANGE has the latest change of one part of these records: see change.h. It is signed
 * like the record that has the part, and stays in the home domain.
 *
 * ENV_RECORD_TAKES_PART lists the environments in which a peer takes part. Its key is the peer's
 * id, and that peer signs it. If they are too many for one record, ENV_RECORD_ALSO_TAKES_PART lists
 * the others. Its keys are those of env_list_key().
 *
 * A newer version of a record replaces the older one. The definition of a removed environment
 * stays, with `removed` set, so that old copies of it can't bring the environment back.
 *
 * Rules and settings have records of their own. A host refuses a record of an unknown kind without
 * harm, but it would lose the environment if it refused a definition for an unknown field. */
#ifndef PEER_ENVDEF_H
#define PEER_ENVDEF_H

#include "peer/base/id.h"
#include "peer/base/signed.h"
#include "peer/common/keeper/choice.h"
#include "policy/policy.h"

#define ENV_RECORD_DEFINITION      1
#define ENV_RECORD_TAKES_PART      2
#define ENV_RECORD_RULES           3
#define ENV_RECORD_ALSO_TAKES_PART 4
#define ENV_RECORD_PROTECTION      5
#define ENV_RECORD_MIGRATION       6
#define ENV_RECORD_GRANT           9
#define ENV_RECORD_CHANGE          10

#define ENV_RECORD_TEMPLATE 12 /* to 15 */
#define ENV_TEMPLATE_PARTS  4
#define ENV_TEMPLATE_PART   160 /* bytes that fit beside the longest certificate */
#define ENV_TEMPLATE_MAX    (ENV_TEMPLATE_PARTS * ENV_TEMPLATE_PART)

#define ENV_NAME_MAX      32 /* with NUL; letters, digits, . _ - ; begins with a letter or digit */
#define ENV_DOMAIN_MAX    64
#define ENV_MAX           512 /* environments that a host knows, and that a domain may have */
#define ENV_SHARES_MAX    10000
#define ENV_BANDWIDTH_MAX 100000
#define ENV_RECORD_MAX    880 /* bytes of any record; fits the gossip's store */
#define ENV_CERT_MAX      576
#define ENV_TAG_SIZE      8  /* bytes of an environment's id that stand for it in TAKES_PART */
#define ENV_TAGS          64 /* environments in one list */
#define ENV_LISTS         (ENV_MAX / ENV_TAGS)
#define ENV_LIST_PARTS    8 /* records of one list: a full one goes on in the next */
#define ENV_BRIDGE_MAX    16
#define ENV_BRIDGE_BYTES  4  /* bytes of an environment's id that its bridge's name has */
#define ENV_RULES         32 /* rules of one environment */
#define ENV_PAGES         8  /* pages of rules; a page has as many as fit into a record */
#define ENV_PRIORITY_MAX  100
#define ENV_PRIORITY      50 /* the default; when a host is short, lower ones give way first */
#define ENV_ALLOWED       8  /* other domains that an environment's guests are allowed in */
#define ENV_WITNESSES     3  /* of a protected environment, by default */
#define ENV_WITNESSES_MAX 5
#define ENV_MIN_MIB_MAX   1048576
#define ENV_PAUSE_MS_MAX  86400000
#define ENV_RUN_TIME_MAX  (365 * 24 * 3600) /* seconds */

/* Each change adds this much to a definition's version, which is more than the milliseconds since
 * 1970 until the year 2109. Of several creations of one environment the earliest counts, and any
 * change counts more than any creation: a host that has just joined, and doesn't know the
 * environment yet, must not set back what others have made of it. */
#define ENV_CHANGE_COUNTS (UINT64_C(1) << 42)

struct env_definition {
    struct vi_id id; /* BLAKE2b-128 of home domain, name and nonce */
    char name[ENV_NAME_MAX];
    char home[ENV_DOMAIN_MAX];
    struct vi_id nonce;
    uint32_t shares; /* weight against other environments: 1 to ENV_SHARES_MAX, 100 by default */
    bool removed;
    unsigned n_allowed; /* other domains that its guests are allowed in; 0: only the home domain */
    char allowed[ENV_ALLOWED][ENV_DOMAIN_MAX];
    bool strict; /* guests may only use their own MAC and IP addresses */
    /* MiB/s that its guests on one host may send to other hosts, up to ENV_BANDWIDTH_MAX; 0: no
     * limit */
    uint32_t bandwidth;
    char bridge[ENV_BRIDGE_MAX]; /* the existing bridge that it is; "": it has only its own */
    struct vi_id origin;         /* the host whose bridge of that name is its LAN */
    uint64_t version;            /* grows with each change */
    unsigned cert_len;           /* the signer's certificate, encoded, shows that it may sign */
    uint8_t cert[ENV_CERT_MAX];
};

struct env_takes_part {
    uint8_t key[32]; /* the peer's Ed25519 public key; its id is the key's */
    uint64_t version;
    unsigned n;
    uint8_t envs[ENV_TAGS][ENV_TAG_SIZE]; /* the first bytes of each environment's id */
};

/* One page of an environment's rules. A changed rule's whole page is written and signed again. */
struct env_rules {
    struct vi_id env;
    unsigned page; /* < ENV_PAGES */
    uint64_t version;
    uint32_t priority; /* counts on page 0 only; other pages have ENV_PRIORITY */
    unsigned n;
    struct policy_rule rule[ENV_RULES]; /* numbered 1 to ENV_RULES over all pages */
    unsigned cert_len;                  /* the signer's, as in a definition */
    uint8_t cert[ENV_CERT_MAX];
};

struct env_protection {
    bool on;
    bool disks;         /* writable disks get standby copies */
    unsigned witnesses; /* 3 or 5; 0 if it isn't on */
    struct guest_choice chosen;
};

struct env_protection_record {
    struct vi_id env;
    uint64_t version;
    struct env_protection is;
    unsigned cert_len; /* the signer's, as in a definition */
    uint8_t cert[ENV_CERT_MAX];
};

/* What a receiver of replicas may do. Each includes those before it. The numbers are sent. */
enum env_receiver { RECEIVER_NOTHING, RECEIVER_READS, RECEIVER_RECOVERS };

#define ENV_RECEIVERS 6

/* All zeros are the defaults. */
struct env_migration {
    uint32_t max_pause_ms; /* 0: each host's `max-pause` counts */
    bool packing_off, sharing_off;
    uint32_t min_mib; /* its `min-memory`; 0: each host's counts */
    uint64_t lost;    /* see abroad_lose() */
    uint64_t lock;    /* grows with each `env lock` and `env unlock`; odd: it is locked */
    unsigned n_receivers;
    struct {
        struct vi_id who; /* a hash of a domain's name, or of a member's id */
        enum env_receiver may;
    } receiver[ENV_RECEIVERS];
    uint32_t run_time_s; /* its `run-time`, which makes it a job; 0: none */
    bool all_features;   /* its guests see all CPU features of the host that starts them */
};

enum env_receiver env_receiver_may(const struct env_migration *m, const char *who);
/* False: the list is full. */
bool env_receiver_set(struct env_migration *m, const char *who, enum env_receiver may);

/* What the records of an environment's protection and migration begin with. */
struct env_annex {
    struct vi_id env;
    uint64_t version;
    unsigned cert_len; /* the signer's, as in a definition */
    uint8_t cert[ENV_CERT_MAX];
};

struct env_migration_record {
    struct env_annex head;
    struct env_migration is;
};

#define GRANT_OWNER          32 /* with NUL */
#define GRANT_KEYS           4  /* no more fit beside the longest certificate */
#define GRANT_KEY_SIZE       32
#define GRANT_START_KEY_SIZE 24 /* that remain of it */
#define GRANT_GUESTS_MAX     64
#define GRANT_VCPUS_MAX      128
#define GRANT_RUNNING_MAX    UINT16_MAX
#define GRANT_UNTIL_MAX      UINT32_MAX
#define GRANT_SNAPSHOTS_MAX  16
#define GRANT_NAMED          8 /* fit beside the longest certificate that is issued */
#define GRANT_NAME_TAG       4
#define GRANT_NEVER_LAPSED   1

/* Of one guest. As a limit, 0 means none. */
struct grant_size {
    uint32_t memory_mib; /* the most that it can grow to */
    uint32_t vcpus;
    uint32_t disk_mib; /* of each writable disk */
};

/* The guests that a grant covers beside the nodes and the head. They are known by hashes of their
 * names, since a guest of `xl` may have another UUID at each start. */
struct grant_guests {
    bool only_named; /* false: all guests of the environment */
    unsigned n;
    uint8_t named[GRANT_NAMED][GRANT_NAME_TAG];
};

/* Without an owner there is none, or it was withdrawn. */
struct env_grant {
    char owner[GRANT_OWNER];
    unsigned n_keys;
    uint8_t key[GRANT_KEYS][GRANT_KEY_SIZE]; /* SHA-256, as in OpenSSH's fingerprints */
    unsigned max_guests;                     /* the highest number of a guest; a head has 0 */
    struct grant_size max;
    uint32_t until; /* seconds since 1970; 0: it has no end */
    struct grant_guests guests;
    bool may_rebuild;
    unsigned max_snapshots; /* that the owner may have of each guest */
    /* The last time that it was changed after its end, like `until`. So a host that was away can
     * tell whether an extension came in time. 0: its record ends before `guests`. */
    uint32_t lapsed;
    unsigned max_running_vcpus; /* of all its guests, which only holds starts back; 0: any */
    /* Of the owner's jobs: the default, and the longest. With either, they all take turns. */
    uint32_t run_time_s, max_run_time_s;
};

struct env_grant_record {
    struct env_annex head;
    struct env_grant is;
};

extern const struct signed_codec env_grant_record_signed;
void env_grant_key(struct vi_id *out, const struct vi_id *env);
/* Letters, digits and . _ - @ +, beginning with a letter or digit. */
bool grant_owner_valid(const char *name);
/* Returns the run time of an owner's start that names none, if the environment's is `of_env`.
 * 0: the grant says nothing of run times. */
uint32_t grant_default_run_time(const struct env_grant *g, uint32_t of_env);
/* Turns a key into the form in which a grant keeps it if it may only show, start and stop. Its last
 * bytes become a mark, so no host can take it for an owner's key. */
void grant_mark_start_key(uint8_t key[GRANT_KEY_SIZE]);
bool grant_is_start_key(const uint8_t key[GRANT_KEY_SIZE]);
bool grant_has_start_key(const struct env_grant *g, const uint8_t key[GRANT_KEY_SIZE]);
bool grant_has_key(const struct env_grant *g, const uint8_t key[GRANT_KEY_SIZE]);
/* N for the guest ENV-N, 0 for ENV-head, and -1 for any other. */
int grant_node_number(const char *env, const char *guest);
bool grant_covers(const struct env_grant *g, const char *env, const char *guest);
/* False: the list is full. */
bool grant_name_guest(struct grant_guests *list, const char *guest);
bool grant_equal(const struct env_grant *a, const struct env_grant *b);
bool grant_guests_equal(const struct grant_guests *a, const struct grant_guests *b);
/* A guest was stopped for the end date `until`, and the grant holds now. Has it held all along? */
bool grant_never_ended(const struct env_grant *g, uint32_t until);
bool grant_has_ended(const struct env_grant *g, vi_time wall);
/* Is a guest of this number and size beyond it? Then `limit` has a phrase such as "8 guests". */
#define GRANT_LIMIT_TEXT 64
bool grant_is_exceeded(const struct env_grant *g, unsigned number, const struct grant_size *s,
                       char limit[GRANT_LIMIT_TEXT]);

struct env_template_part {
    struct env_annex head;
    struct vi_id whole; /* the hash of all parts' bytes */
    unsigned number, len;
    uint8_t bytes[ENV_TEMPLATE_PART];
};
extern const struct signed_codec env_template_part_signed;
bool env_is_template(unsigned kind);
void env_template_key(struct vi_id *out, const struct vi_id *env, unsigned kind);

/* Are the environment's guests allowed in this domain? */
bool env_allows(const struct env_definition *d, const char *domain);
/* Is it an existing bridge? Or is it for the guests that have no network card? */
bool env_is_lan(const struct env_definition *d);
bool env_is_cardless(const struct env_definition *d);
bool env_name_valid(const char *name);
bool env_witnesses_valid(uint64_t n);
/* Is this guest of the environment to be protected? */
bool env_protects(const struct env_protection *p, const struct vi_id *uuid, const char *name);
/* Fills in the id from home, name and nonce. */
void env_definition_identify(struct env_definition *d);
/* The name of its bridge on every host: "vi-" and the first eight hex digits of the id. Returns
 * out. */
char *env_bridge_name(const struct vi_id *env, char out[ENV_BRIDGE_MAX]);
#define ENV_BRIDGE_OF(env) env_bridge_name(env, (char[ENV_BRIDGE_MAX]){""})
/* Can this be such a name? Then `id` has the first bytes of the environment's id. */
bool env_bridge_reads(const char *bridge, uint8_t id[ENV_BRIDGE_BYTES]);

/* For encode_signed(), and for decode_signed() where no function follows. */
extern const struct signed_codec env_definition_signed, env_rules_signed;
extern const struct signed_codec env_migration_record_signed, env_takes_part_signed;
/* Reads only the beginning of a record about protection or migration. */
extern const struct signed_codec env_annex_signed;
/* As encode_signed(). */
int env_protection_encode(const struct env_protection_record *p, const uint8_t sk[64], uint8_t *out,
                          size_t cap);

/* Decode a record without verifying its signature. Return 0, VI_EPROTO, VI_EVERSION or VI_EINVAL.
 * The id in a definition is always computed from its other fields. */
int env_definition_decode(struct env_definition *d, const uint8_t *data, size_t len);
/* Leaves out rules of a kind that this version doesn't know. */
int env_rules_decode(struct env_rules *r, const uint8_t *data, size_t len);
int env_protection_decode(struct env_protection_record *p, const uint8_t *data, size_t len);

/* Has this key signed the record, whatever its kind? Returns 0 or VI_EAUTH. */
int env_record_verify(const uint8_t *data, size_t len, const uint8_t pk[32]);
/* The key under which the record store has a peer's list number `list`. The first is 0. */
void env_list_key(struct vi_id *out, const struct vi_id *peer, unsigned list);
/* The key under which the record store has a page of rules. */
void env_rules_key(struct vi_id *out, const struct vi_id *env, unsigned page);
/* The same for its protection, and for its settings for migration. */
void env_protection_key(struct vi_id *out, const struct vi_id *env);
void env_migration_key(struct vi_id *out, const struct vi_id *env);

#endif
