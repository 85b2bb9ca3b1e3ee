/* Encodes and decodes a page of an environment's rules: see record.h. A definition's tuple is
 * always longer, so that neither is taken for the other. */
#include "peer/daemon/envs/record.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "peer/daemon/envs/record_internal.h"

static bool names_host(const struct policy_rule *r)
{
    return r->kind == POLICY_RULE_PIN || r->kind == POLICY_RULE_NEVER;
}

static bool is_known(const struct policy_rule *r)
{
    return r->kind >= POLICY_RULE_SPREAD && r->kind <= POLICY_RULE_NEVER;
}

static void write_host(struct vi_writer *w, const void *rule)
{
    const struct policy_rule *r = rule;
    vi_write_bin(w, r->host.b, names_host(r) ? VI_ID_SIZE : 0);
}

static void read_host(struct vi_reader *in, void *rule)
{
    struct policy_rule *r = rule;
    size_t len;
    const uint8_t *host = vi_read_bin(in, VI_ID_SIZE, &len);
    memcpy(r->host.b, host, len);
    if (is_known(r) && len != (names_host(r) ? VI_ID_SIZE : 0))
        in->err = VI_EPROTO;
}

/* clang-format off */
const struct signed_codec env_rules_signed = {ENV_LABEL, 0,
    CODEC(env_rules, ENV_BODY_MAX, F_TUPLE(
        F_VERSION(1),
        F_BYTES(env_rules, env),
        F_UINT(env_rules, page, ENV_PAGES - 1),
        F_ANY(env_rules, version),
        F_BIN(env_rules, cert, cert_len),
        F_UINT(env_rules, priority, ENV_PRIORITY_MAX),
        F_LIST(env_rules, rule, n, F_TUPLE(
            F_UINT(env_rules, rule[0].number, ENV_RULES),
            F_UINT(env_rules, rule[0].kind, 255),
            F_CUSTOM(env_rules, rule[0], write_host, read_host),
            F_BIN(env_rules, rule[0].guest, rule[0].n)))))};
/* clang-format on */

void env_rules_key(struct vi_id *out, const struct vi_id *env, unsigned page)
{
    uint8_t b = (uint8_t)page;
    vi_id_hash(out, "violin rules of an environment", env->b, sizeof env->b, &b, 1);
}

int env_rules_decode(struct env_rules *out, const uint8_t *data, size_t len)
{
    int err = decode_signed(env_rules, out, data, len);
    unsigned kept = 0;
    for (struct policy_rule *r = out->rule; r < out->rule + out->n; r++) {
        if (!is_known(r))
            continue; /* a later release's kind of rule is left out */
        if (r->number == 0 || (names_host(r) ? r->n != 1 : r->n < 2))
            return codec_refuse(&env_rules_signed.body, out, VI_EPROTO);
        r->env = out->env;
        out->rule[kept++] = *r;
    }

    out->n = kept;
    return err;
}
