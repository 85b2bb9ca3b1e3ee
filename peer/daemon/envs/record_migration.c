/* Encodes and decodes an environment's settings for migration, and its template: see record.h. The
 * label tells them from all other records in the store. */
#include "peer/daemon/envs/record.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/daemon/envs/record_internal.h"

/* clang-format off */
const struct codec env_annex_head_codec = CODEC(env_annex, ENV_BODY_MAX,
    F_VERSION(1),
    F_BYTES(env_annex, env),
    F_ANY(env_annex, version),
    F_BIN(env_annex, cert, cert_len));

const struct signed_codec env_annex_signed = {ENV_LABEL, 0,
    CODEC(env_annex, ENV_BODY_MAX, F_TUPLE(
        F_FIELDS_OF(env_annex_head_codec),
        F_LATER))};

const struct signed_codec env_migration_record_signed = {ENV_LABEL, 0,
    CODEC(env_migration_record, ENV_BODY_MAX, F_TUPLE(
        F_STRUCT(env_migration_record, head, env_annex_head_codec),
        F_LABEL("migration"),
        F_UINT(env_migration_record, is.max_pause_ms, ENV_PAUSE_MS_MAX),
        F_BOOL(env_migration_record, is.packing_off),
        F_BOOL(env_migration_record, is.sharing_off),
        F_OPTIONAL(F_UINT(env_migration_record, is.min_mib, ENV_MIN_MIB_MAX),
            F_OPTIONAL(F_ANY(env_migration_record, is.lost),
            F_OPTIONAL(F_ANY(env_migration_record, is.lock),
            F_OPTIONAL(F_LIST(env_migration_record, is.receiver, is.n_receivers, F_TUPLE(
                F_BYTES(env_migration_record, is.receiver[0].who),
                F_UINT(env_migration_record, is.receiver[0].may, RECEIVER_RECOVERS))),
            F_OPTIONAL(F_UINT(env_migration_record, is.run_time_s, ENV_RUN_TIME_MAX),
            F_OPTIONAL(F_BOOL(env_migration_record, is.all_features))))))),
        F_LATER))};

const struct signed_codec env_template_part_signed = {ENV_LABEL, 0,
    CODEC(env_template_part, ENV_BODY_MAX, F_TUPLE(
        F_STRUCT(env_template_part, head, env_annex_head_codec),
        F_LABEL("template"),
        F_BYTES(env_template_part, whole),
        F_UINT(env_template_part, number, ENV_TEMPLATE_PARTS - 1),
        F_BIN(env_template_part, bytes, len),
        F_LATER))};
/* clang-format on */

bool env_is_template(unsigned kind)
{
    return kind >= ENV_RECORD_TEMPLATE && kind < ENV_RECORD_TEMPLATE + ENV_TEMPLATE_PARTS;
}

void env_template_key(struct vi_id *out, const struct vi_id *env, unsigned kind)
{
    vi_id_hash(out, "violin template of an environment", env->b, sizeof env->b,
               &(uint8_t){(uint8_t)kind}, 1);
}

void env_migration_key(struct vi_id *out, const struct vi_id *env)
{
    vi_id_hash(out, "violin migration of an environment", env->b, sizeof env->b, NULL, 0);
}

/* n_receivers: it isn't among them. */
static unsigned place_of_receiver(const struct env_migration *m, const char *who,
                                  struct vi_id *hash)
{
    unsigned at = 0;

    vi_id_hash(hash, "violin receiver", who, strlen(who), NULL, 0);
    while (at < m->n_receivers && !vi_id_equal(&m->receiver[at].who, hash))
        at++;
    return at;
}

enum env_receiver env_receiver_may(const struct env_migration *m, const char *who)
{
    struct vi_id hash;
    unsigned at = place_of_receiver(m, who, &hash);

    return at < m->n_receivers ? m->receiver[at].may : RECEIVER_NOTHING;
}

bool env_receiver_set(struct env_migration *m, const char *who, enum env_receiver may)
{
    struct vi_id hash;
    unsigned at = place_of_receiver(m, who, &hash);

    if (at < m->n_receivers)
        m->receiver[at] = m->receiver[--m->n_receivers];
    if (may == RECEIVER_NOTHING)
        return true;
    if (m->n_receivers == ENV_RECEIVERS)
        return false;

    m->receiver[m->n_receivers].who = hash;
    m->receiver[m->n_receivers++].may = may;
    return true;
}
