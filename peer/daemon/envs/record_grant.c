/* An environment's grant: its encoding, and what it allows. See record.h. */
#include "peer/daemon/envs/record.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/envs/record_internal.h"

bool grant_owner_valid(const char *name)
{
    size_t n = 0;
    while (isalnum((unsigned char)name[n]) || (n && name[n] && strchr("._-@+", name[n])))
        n++;
    return n && n < GRANT_OWNER && !name[n];
}

static bool is_owner_or_nobody(const char *name)
{
    return !name[0] || grant_owner_valid(name);
}

/* clang-format off */
const struct signed_codec env_grant_record_signed = {ENV_LABEL, 0,
    CODEC(env_grant_record, ENV_BODY_MAX, F_TUPLE(
        F_STRUCT(env_grant_record, head, env_annex_head_codec),
        F_LABEL("grant"),
        F_NAME(env_grant_record, is.owner, is_owner_or_nobody),
        F_BIN(env_grant_record, is.key, is.n_keys),
        F_UINT(env_grant_record, is.max_guests, GRANT_GUESTS_MAX),
        F_ANY(env_grant_record, is.max.memory_mib),
        F_UINT(env_grant_record, is.max.vcpus, GRANT_VCPUS_MAX),
        F_ANY(env_grant_record, is.max.disk_mib),
        F_ANY(env_grant_record, is.until),
        F_ADDED(
            F_FLAGS(127, F_BOOL(env_grant_record, is.guests.only_named),
                F_BOOL(env_grant_record, is.may_rebuild)),
            F_BIN(env_grant_record, is.guests.named, is.guests.n),
            F_UINT(env_grant_record, is.max_snapshots, GRANT_SNAPSHOTS_MAX),
            F_ANY(env_grant_record, is.lapsed),
            F_OPTIONAL(F_UINT(env_grant_record, is.max_running_vcpus, GRANT_RUNNING_MAX),
                F_OPTIONAL(F_UINT(env_grant_record, is.run_time_s, ENV_RUN_TIME_MAX),
                    F_UINT(env_grant_record, is.max_run_time_s, ENV_RUN_TIME_MAX)))),
        F_LATER))};
/* clang-format on */

void env_grant_key(struct vi_id *out, const struct vi_id *env)
{
    vi_id_hash(out, "violin grant of an environment", env->b, sizeof env->b, NULL, 0);
}

bool grant_has_key(const struct env_grant *g, const uint8_t key[GRANT_KEY_SIZE])
{
    for (unsigned i = 0; g->owner[0] && i < g->n_keys; i++)
        if (!memcmp(g->key[i], key, GRANT_KEY_SIZE))
            return true;
    return false;
}

static const char start_mark[GRANT_KEY_SIZE - GRANT_START_KEY_SIZE] = "starts!";

void grant_mark_start_key(uint8_t key[GRANT_KEY_SIZE])
{
    memcpy(key + GRANT_START_KEY_SIZE, start_mark, sizeof start_mark);
}

bool grant_is_start_key(const uint8_t key[GRANT_KEY_SIZE])
{
    return !memcmp(key + GRANT_START_KEY_SIZE, start_mark, sizeof start_mark);
}

bool grant_has_start_key(const struct env_grant *g, const uint8_t key[GRANT_KEY_SIZE])
{
    uint8_t marked[GRANT_KEY_SIZE];

    memcpy(marked, key, sizeof marked);
    grant_mark_start_key(marked);
    return grant_has_key(g, marked);
}

int grant_node_number(const char *env, const char *guest)
{
    size_t len = strlen(env);
    uint64_t number;
    if (strncmp(guest, env, len) || guest[len] != '-')
        return -1;

    const char *rest = guest + len + 1;
    if (!strcmp(rest, "head"))
        return 0;
    return rest[0] != '0' && vi_text_number(rest, GRANT_GUESTS_MAX, &number) ? (int)number : -1;
}

static struct vi_id hash_of_name(const char *guest)
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin guest of a grant", guest, strlen(guest), NULL, 0);
    return hash;
}

static bool is_named(const struct grant_guests *list, const char *guest)
{
    struct vi_id hash = hash_of_name(guest);

    for (unsigned i = 0; i < list->n; i++)
        if (!memcmp(list->named[i], hash.b, GRANT_NAME_TAG))
            return true;
    return false;
}

bool grant_covers(const struct env_grant *g, const char *env, const char *guest)
{
    return g->owner[0] && (!g->guests.only_named || grant_node_number(env, guest) >= 0 ||
                           is_named(&g->guests, guest));
}

bool grant_name_guest(struct grant_guests *list, const char *guest)
{
    struct vi_id hash = hash_of_name(guest);
    if (is_named(list, guest))
        return true;
    if (list->n == GRANT_NAMED)
        return false;

    memcpy(list->named[list->n++], hash.b, GRANT_NAME_TAG);
    return true;
}

bool grant_guests_equal(const struct grant_guests *a, const struct grant_guests *b)
{
    return a->only_named == b->only_named && a->n == b->n &&
           !memcmp(a->named, b->named, a->n * sizeof a->named[0]);
}

bool grant_equal(const struct env_grant *a, const struct env_grant *b)
{
    bool same_keys =
        a->n_keys == b->n_keys && !memcmp(a->key, b->key, a->n_keys * sizeof a->key[0]);
    bool same_limits = a->max_guests == b->max_guests && !memcmp(&a->max, &b->max, sizeof a->max) &&
                       a->until == b->until && a->max_running_vcpus == b->max_running_vcpus &&
                       a->run_time_s == b->run_time_s && a->max_run_time_s == b->max_run_time_s;
    bool same_rights = a->may_rebuild == b->may_rebuild && a->max_snapshots == b->max_snapshots;

    return !strcmp(a->owner, b->owner) && same_keys && same_limits && same_rights &&
           grant_guests_equal(&a->guests, &b->guests);
}

uint32_t grant_default_run_time(const struct env_grant *g, uint32_t of_env)
{
    uint32_t usual = g->run_time_s ? g->run_time_s : of_env;

    if (!g->max_run_time_s)
        return g->run_time_s;
    return usual && usual < g->max_run_time_s ? usual : g->max_run_time_s;
}

bool grant_never_ended(const struct env_grant *g, uint32_t until)
{
    bool clock_was_wrong = g->until == until;
    bool changed_in_time = g->lapsed && g->lapsed < until;

    return clock_was_wrong || changed_in_time;
}

bool grant_has_ended(const struct env_grant *g, vi_time wall)
{
    return g->owner[0] && g->until && wall >= g->until * VI_SEC;
}

bool grant_is_exceeded(const struct env_grant *g, unsigned number, const struct grant_size *s,
                       char limit[GRANT_LIMIT_TEXT])
{
    if (!g->owner[0])
        return false;

    if (number > g->max_guests)
        snprintf(limit, GRANT_LIMIT_TEXT, "%u guest(s)", g->max_guests);
    else if (g->max.memory_mib && s->memory_mib > g->max.memory_mib)
        snprintf(limit, GRANT_LIMIT_TEXT, "%u MiB of memory for a guest", g->max.memory_mib);
    else if (g->max.vcpus && s->vcpus > g->max.vcpus)
        snprintf(limit, GRANT_LIMIT_TEXT, "%u vCPU(s) for a guest", g->max.vcpus);
    else if (g->max.disk_mib && s->disk_mib > g->max.disk_mib)
        snprintf(limit, GRANT_LIMIT_TEXT, "%u MiB for a disk", g->max.disk_mib);
    else
        return false;
    return true;
}
