/* An environment's grant: its encoding, and what it allows. See record.h. */
#include "peer/daemon/envs/record.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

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
