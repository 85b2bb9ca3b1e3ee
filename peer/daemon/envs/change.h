/* Why no change of an environment is lost.
 *
 * A record of record.h has several parts, and a host that changes one signs the whole record. If
 * two hosts do so before they have heard of each other, one record wins and lacks the other's
 * change. A lock would need a quorum.
 *
 * So each change is also published by itself, as ENV_RECORD_CHANGE. Its key stands for the part, so
 * the gossip keeps the latest change of each part. A record that lacks such a change is signed
 * again with it. Only the whole records take effect, in other domains, too.
 *
 * A stored record may have a version without the mark of env_version_marked(). Its signer has
 * published no changes, so what it lacks must not be taken for a loss. Pure. */
#ifndef PEER_ENVS_CHANGE_H
#define PEER_ENVS_CHANGE_H

#include "peer/daemon/envs/record.h"

#define ENV_CHANGE_LIFE (30 * 24 * VI_HOUR) /* then it is ignored, so that stores don't grow */

/* These numbers are sent and stored. */
enum env_part {
    ENV_PART_BANDWIDTH,
    ENV_PART_ALLOWED, /* one for each domain; 1: it is allowed */
    ENV_PART_PRIORITY,
    ENV_PART_RULE,       /* one for each rule, whatever its number; 1: it exists */
    ENV_PART_PROTECTION, /* enum env_protection_level */
    ENV_PART_WITNESSES,  /* 0: no number was asked for */
    ENV_PART_MAX_PAUSE,
    ENV_PART_PACKING_OFF,
    ENV_PART_SHARING_OFF,
    ENV_PART_MIN_MEMORY,
    ENV_PART_LOST,
    ENV_PART_OWNER,
    /* These belong to the grant of one owner, and never pass to the next. */
    ENV_PART_KEYS,
    ENV_PART_MAX_GUESTS,
    ENV_PART_MAX_MEMORY,
    ENV_PART_MAX_VCPUS,
    ENV_PART_MAX_DISK,
    ENV_PART_UNTIL,
    ENV_PART_GUESTS,
    ENV_PART_REBUILD,
    ENV_PART_MAX_SNAPSHOTS,

    ENV_PART_RECEIVER, /* one for each, named as `domain`; enum env_receiver */
    ENV_PART_CHOSEN,   /* the guests that the protection covers */
    ENV_PART_RUN_TIME,
    ENV_PART_ALL_FEATURES,
    ENV_PART_SHARES,
    /* These belong to one owner's grant, too. */
    ENV_PART_RUNNING_VCPUS,
    ENV_PART_OWNERS_RUN_TIME,
    ENV_PART_MAX_RUN_TIME,
    ENV_PARTS
};

enum env_protection_level { ENV_UNPROTECTED, ENV_PROTECTED, ENV_PROTECTED_WITH_DISKS };

/* One part and its value. What a part doesn't use is zero. */
struct env_value {
    enum env_part part;
    uint64_t number;
    char domain[ENV_DOMAIN_MAX];
    struct policy_rule rule;
    char owner[GRANT_OWNER];
    unsigned n_keys;
    uint8_t key[GRANT_KEYS][GRANT_KEY_SIZE];
    struct grant_guests guests;
    struct guest_choice chosen;
};

struct env_change {
    struct env_annex head;   /* its version is the time of the command */
    uint64_t record_version; /* of the whole record that first had this value */
    struct env_value is;
};

/* The kind of record that has this part, and the part's name for messages. */
unsigned env_part_record(enum env_part part);
const char *env_part_name(enum env_part part);
/* Do they say the same, whatever their numbers and the order of their guests? */
bool env_rules_alike(const struct policy_rule *a, const struct policy_rule *b);

extern const struct signed_codec env_change_signed;
/* As env_definition_decode(). It refuses a value that the whole record couldn't have. */
int env_change_decode(struct env_change *c, const uint8_t *data, size_t len);
void env_change_key(struct vi_id *out, const struct vi_id *env, const struct env_value *v);
/* Can this be the key of a change of that environment? It spares decoding all others. */
bool env_change_key_is_of(const struct vi_id *key, const struct vi_id *env);
bool env_change_has_expired(const struct env_change *c, vi_time wall);

/* The first version from `least` on that says: its signer publishes its changes. */
uint64_t env_version_marked(uint64_t least);

enum env_remedy {
    ENV_REMEDY_NONE,    /* the change has expired, or its record is still on the way */
    ENV_REMEDY_RESTORE, /* the record is signed again, with the change */
    ENV_REMEDY_YIELD    /* the record has no mark, so its value counts */
};
/* What is to be done if the record with this version lacks the change. */
enum env_remedy env_change_remedy(const struct env_change *c, uint64_t record_version,
                                  vi_time wall);

#endif
