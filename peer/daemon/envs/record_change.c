/* The change of one part of an environment: its encoding, its key, and when it counts. See
 * change.h. */
#include "peer/daemon/envs/change.h"

#include <stdlib.h>
#include <string.h>

#include "overlay/overlay.h"
#include "peer/base/err.h"
#include "peer/daemon/envs/record_internal.h"

#define MARK_SPAN (UINT64_C(1) << 16)
#define MARK      0x7669
/* The gossip tells keys apart by their beginning, so the environment's tag is at the end. */
#define TAG_AT (VI_ID_SIZE - ENV_TAG_SIZE)

static const struct {
    const char *name;
    unsigned record;
    uint64_t most;
} parts[ENV_PARTS] = {
    [ENV_PART_BANDWIDTH] = {"bandwidth limit", ENV_RECORD_DEFINITION, ENV_BANDWIDTH_MAX},
    [ENV_PART_ALLOWED] = {"allowed domains", ENV_RECORD_DEFINITION, 1},
    [ENV_PART_PRIORITY] = {"priority", ENV_RECORD_RULES, ENV_PRIORITY_MAX},
    [ENV_PART_RULE] = {"rules", ENV_RECORD_RULES, 1},
    [ENV_PART_PROTECTION] = {"protection", ENV_RECORD_PROTECTION, ENV_PROTECTED_WITH_DISKS},
    [ENV_PART_WITNESSES] = {"number of witnesses", ENV_RECORD_PROTECTION, ENV_WITNESSES_MAX},
    [ENV_PART_CHOSEN] = {"protected guests", ENV_RECORD_PROTECTION, 0},
    [ENV_PART_MAX_PAUSE] = {"downtime limit", ENV_RECORD_MIGRATION, ENV_PAUSE_MS_MAX},
    [ENV_PART_PACKING_OFF] = {"compression", ENV_RECORD_MIGRATION, 1},
    [ENV_PART_SHARING_OFF] = {"deduplication", ENV_RECORD_MIGRATION, 1},
    [ENV_PART_MIN_MEMORY] = {"minimum memory", ENV_RECORD_MIGRATION, ENV_MIN_MIB_MAX},
    [ENV_PART_RUN_TIME] = {"run time", ENV_RECORD_MIGRATION, ENV_RUN_TIME_MAX},
    [ENV_PART_ALL_FEATURES] = {"CPU features", ENV_RECORD_MIGRATION, 1},
    [ENV_PART_LOST] = {"lost guests", ENV_RECORD_MIGRATION, UINT64_MAX},
    [ENV_PART_RECEIVER] = {"receivers of replicas", ENV_RECORD_MIGRATION, RECEIVER_RECOVERS},
    [ENV_PART_OWNER] = {"owner", ENV_RECORD_GRANT, 0},
    [ENV_PART_KEYS] = {"owner's keys", ENV_RECORD_GRANT, 0},
    [ENV_PART_MAX_GUESTS] = {"owner's guest limit", ENV_RECORD_GRANT, GRANT_GUESTS_MAX},
    [ENV_PART_MAX_MEMORY] = {"owner's memory limit", ENV_RECORD_GRANT, UINT32_MAX},
    [ENV_PART_MAX_VCPUS] = {"owner's vCPU limit", ENV_RECORD_GRANT, GRANT_VCPUS_MAX},
    [ENV_PART_MAX_DISK] = {"owner's disk limit", ENV_RECORD_GRANT, UINT32_MAX},
    [ENV_PART_UNTIL] = {"grant's end date", ENV_RECORD_GRANT, GRANT_UNTIL_MAX},
    [ENV_PART_GUESTS] = {"owner's guests", ENV_RECORD_GRANT, 0},
    [ENV_PART_REBUILD] = {"owner's right to rebuild", ENV_RECORD_GRANT, 1},
    [ENV_PART_MAX_SNAPSHOTS] = {"owner's snapshot limit", ENV_RECORD_GRANT, GRANT_SNAPSHOTS_MAX},
    [ENV_PART_SHARES] = {"shares", ENV_RECORD_DEFINITION, ENV_SHARES_MAX},
    [ENV_PART_RUNNING_VCPUS] = {"owner's running vCPUs", ENV_RECORD_GRANT, GRANT_RUNNING_MAX},
    [ENV_PART_OWNERS_RUN_TIME] = {"owner's run time", ENV_RECORD_GRANT, ENV_RUN_TIME_MAX},
    [ENV_PART_MAX_RUN_TIME] = {"owner's longest run time", ENV_RECORD_GRANT, ENV_RUN_TIME_MAX},
};

unsigned env_part_record(enum env_part part)
{
    return parts[part].record;
}

const char *env_part_name(enum env_part part)
{
    return parts[part].name;
}

/* ---- encoding ---- */

/* clang-format off */
const struct signed_codec env_change_signed = {ENV_LABEL, 0,
    CODEC(env_change, ENV_BODY_MAX, F_TUPLE(
        F_STRUCT(env_change, head, env_annex_head_codec),
        F_LABEL("change"),
        F_ANY(env_change, record_version),
        F_UINT(env_change, is.part, ENV_PARTS - 1),
        F_ANY(env_change, is.number),
        F_TEXT(env_change, is.owner),
        F_WHEN(env_change, is.part, IS(ENV_PART_ALLOWED) | IS(ENV_PART_RECEIVER),
            F_NAME(env_change, is.domain, cert_name_ok)),
        F_WHEN(env_change, is.part, IS(ENV_PART_RULE),
            F_RANGE(env_change, is.rule.kind, POLICY_RULE_SPREAD, POLICY_RULE_NEVER),
            F_BYTES(env_change, is.rule.host),
            F_BIN(env_change, is.rule.guest, is.rule.n)),
        F_WHEN(env_change, is.part, IS(ENV_PART_KEYS),
            F_BIN(env_change, is.key, is.n_keys)),
        F_WHEN(env_change, is.part, IS(ENV_PART_GUESTS),
            F_BOOL(env_change, is.guests.only_named),
            F_BIN(env_change, is.guests.named, is.guests.n)),
        F_WHEN(env_change, is.part, IS(ENV_PART_CHOSEN),
            F_STRUCT(env_change, is.chosen, guest_choice_codec)),
        F_LATER))};
/* clang-format on */

static bool is_valid_rule(const struct policy_rule *r)
{
    bool names_host = r->kind == POLICY_RULE_PIN || r->kind == POLICY_RULE_NEVER;

    return names_host ? r->n == 1 : r->n >= 2 && vi_id_is_zero(&r->host);
}

static bool is_valid(const struct env_value *v)
{
    if (v->number > parts[v->part].most || (v->part == ENV_PART_SHARES && !v->number))
        return false;
    if (parts[v->part].record == ENV_RECORD_GRANT)
        return grant_owner_valid(v->owner) || (v->part == ENV_PART_OWNER && !v->owner[0]);
    if (v->owner[0])
        return false;
    if (v->part == ENV_PART_CHOSEN)
        return choice_is_valid(&v->chosen);
    if (v->part == ENV_PART_WITNESSES)
        return !v->number || env_witnesses_valid(v->number);
    return v->part != ENV_PART_RULE || is_valid_rule(&v->rule);
}

int env_change_decode(struct env_change *c, const uint8_t *data, size_t len)
{
    int err = decode_signed(env_change, c, data, len);

    if (!err && !is_valid(&c->is))
        return codec_refuse(&env_change_signed.body, c, VI_EPROTO);
    return err;
}

/* ---- which part it is ---- */

static int compare_tags(const void *a, const void *b)
{
    return memcmp(a, b, POLICY_RULE_TAG);
}

static struct vi_id hash_of_rule(struct policy_rule r)
{
    uint8_t kind_and_host[1 + VI_ID_SIZE] = {(uint8_t)r.kind};
    struct vi_id hash;

    memcpy(kind_and_host + 1, r.host.b, VI_ID_SIZE);
    qsort(r.guest, r.n, POLICY_RULE_TAG, compare_tags);
    vi_id_hash(&hash, "violin rule", kind_and_host, sizeof kind_and_host, r.guest,
               r.n * sizeof r.guest[0]);
    return hash;
}

bool env_rules_alike(const struct policy_rule *a, const struct policy_rule *b)
{
    struct vi_id of_a = hash_of_rule(*a), of_b = hash_of_rule(*b);

    return vi_id_equal(&of_a, &of_b);
}

void env_change_key(struct vi_id *out, const struct vi_id *env, const struct env_value *v)
{
    uint8_t which[1 + ENV_DOMAIN_MAX] = {(uint8_t)v->part};

    if (v->part == ENV_PART_RULE) {
        struct vi_id rule = hash_of_rule(v->rule);
        memcpy(which + 1, rule.b, VI_ID_SIZE);
    } else if (v->part != ENV_PART_OWNER) {
        bool names_domain = v->part == ENV_PART_ALLOWED || v->part == ENV_PART_RECEIVER;
        const char *name = names_domain ? v->domain : v->owner;
        memcpy(which + 1, name, strlen(name) + 1);
    }

    vi_id_hash(out, "violin change of an environment", env->b, VI_ID_SIZE, which, sizeof which);
    memcpy(out->b + TAG_AT, env->b, ENV_TAG_SIZE);
}

bool env_change_key_is_of(const struct vi_id *key, const struct vi_id *env)
{
    return !memcmp(key->b + TAG_AT, env->b, ENV_TAG_SIZE);
}

/* ---- when it counts ---- */

bool env_change_has_expired(const struct env_change *c, vi_time wall)
{
    return wall > ENV_CHANGE_LIFE && c->head.version < (uint64_t)(wall - ENV_CHANGE_LIFE);
}

/* The mark is in the lowest bits. Adding 1 or ENV_CHANGE_COUNTS to a version spoils it, and a plain
 * time has it once in MARK_SPAN times. */
static uint64_t with_mark(uint64_t version)
{
    return version - version % MARK_SPAN + (MARK + version / ENV_CHANGE_COUNTS) % MARK_SPAN;
}

uint64_t env_version_marked(uint64_t least)
{
    return with_mark(least) >= least ? with_mark(least) : with_mark(least + MARK_SPAN);
}

enum env_remedy env_change_remedy(const struct env_change *c, uint64_t record_version, vi_time wall)
{
    if (env_change_has_expired(c, wall) || record_version < c->record_version)
        return ENV_REMEDY_NONE;
    if (c->is.part == ENV_PART_GUESTS) /* an unmarked record lacks it, which widens the grant */
        return ENV_REMEDY_RESTORE;
    if (c->is.part == ENV_PART_RECEIVER || c->is.part == ENV_PART_RUN_TIME ||
        c->is.part == ENV_PART_ALL_FEATURES)
        return ENV_REMEDY_RESTORE; /* it lacks these, too, and no operator means that */
    return record_version == with_mark(record_version) ? ENV_REMEDY_RESTORE : ENV_REMEDY_YIELD;
}
