/* Encodes and decodes whether an environment is protected: see record.h. No other record's tuple
 * has these fields. */
#include "peer/daemon/envs/record.h"

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/daemon/envs/record_internal.h"

/* clang-format off */
static const struct signed_codec body_codec = {ENV_LABEL, 0,
    CODEC(env_protection_record, ENV_BODY_MAX, F_TUPLE(
        F_VERSION(1),
        F_BYTES(env_protection_record, env),
        F_ANY(env_protection_record, version),
        F_BIN(env_protection_record, cert, cert_len),
        F_UINT(env_protection_record, is.witnesses, ENV_WITNESSES_MAX), /* 0: it isn't protected */
        F_BOOL(env_protection_record, is.disks),
        F_OPTIONAL(F_STRUCT(env_protection_record, is.chosen, guest_choice_codec))))};
/* clang-format on */

bool env_witnesses_valid(uint64_t n)
{
    return n == ENV_WITNESSES || n == ENV_WITNESSES_MAX;
}

bool env_protects(const struct env_protection *p, const struct vi_id *uuid, const char *name)
{
    return p->on && choice_covers(&p->chosen, uuid, name);
}

void env_protection_key(struct vi_id *out, const struct vi_id *env)
{
    vi_id_hash(out, "violin protection of an environment", env->b, sizeof env->b, NULL, 0);
}

int env_protection_encode(const struct env_protection_record *p, const uint8_t sk[64], uint8_t *out,
                          size_t cap)
{
    struct env_protection_record told = *p;
    if (!p->is.on)
        told.is.witnesses = 0;
    return signed_encode(&body_codec, &told, sk, out, cap);
}

int env_protection_decode(struct env_protection_record *p, const uint8_t *data, size_t len)
{
    int err = signed_decode(&body_codec, p, data, len);
    p->is.on = p->is.witnesses != 0;

    bool is_whole =
        p->is.on ? env_witnesses_valid(p->is.witnesses) : !p->is.disks && !p->is.chosen.n;
    return is_whole && choice_is_valid(&p->is.chosen) ? err : VI_EPROTO;
}
