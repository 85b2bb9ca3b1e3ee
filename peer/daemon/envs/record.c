/* Encodes, signs and verifies records about environments: see record.h. A record is a msgpack body
 * and a 64-byte Ed25519 signature over a label and the body. */
#include "peer/daemon/envs/record.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "overlay/overlay.h"
#include "peer/base/err.h"
#include "peer/daemon/envs/record_internal.h"
#include "peer/common/link/iface.h"

/* clang-format off */
const struct signed_codec env_definition_signed = {ENV_LABEL, 0,
    CODEC(env_definition, ENV_BODY_MAX, F_TUPLE(
        F_VERSION(1),
        F_TEXT(env_definition, name),
        F_TEXT(env_definition, home),
        F_BYTES(env_definition, nonce),
        F_UINT(env_definition, shares, ENV_SHARES_MAX),
        F_BOOL(env_definition, removed),
        F_ANY(env_definition, version),
        F_BIN(env_definition, cert, cert_len),
        F_ADDED(
            F_LIST(env_definition, allowed, n_allowed,
                F_NAME(env_definition, allowed[0], cert_name_ok)),
            F_OPTIONAL(
                F_BOOL(env_definition, strict),
                F_OPTIONAL(
                    F_UINT(env_definition, bandwidth, ENV_BANDWIDTH_MAX),
                    F_OPTIONAL(
                        F_NAME(env_definition, bridge, iface_may_be_declared),
                        F_BYTES(env_definition, origin)))))))};

const struct signed_codec env_takes_part_signed = {ENV_LABEL, 0,
    CODEC(env_takes_part, ENV_BODY_MAX, F_TUPLE(
        F_VERSION(1),
        F_BYTES(env_takes_part, key),
        F_ANY(env_takes_part, version),
        F_BIN(env_takes_part, envs, n)))};
/* clang-format on */

bool env_name_valid(const char *name)
{
    size_t n = strlen(name);
    if (n == 0 || n >= ENV_NAME_MAX)
        return false;
    for (size_t i = 0; i < n; i++) {
        char c = name[i];
        bool alnum = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!alnum && (i == 0 || !strchr("._-", c)))
            return false;
    }
    return true;
}

void env_definition_identify(struct env_definition *d)
{
    uint8_t b[ENV_NAME_MAX + VI_ID_SIZE];
    size_t n = strlen(d->name);
    memcpy(b, d->name, n);
    memcpy(b + n, d->nonce.b, VI_ID_SIZE);
    vi_id_hash(&d->id, "violin environment", d->home, strlen(d->home), b, n + VI_ID_SIZE);
}

char *env_bridge_name(const struct vi_id *env, char out[ENV_BRIDGE_MAX])
{
    memcpy(out, "vi-", sizeof "vi-");
    sodium_bin2hex(out + 3, ENV_BRIDGE_MAX - 3, env->b, ENV_BRIDGE_BYTES);
    return out;
}

bool env_bridge_reads(const char *bridge, uint8_t id[ENV_BRIDGE_BYTES])
{
    struct vi_id whole = {.b = {0}};
    size_t n;
    if (strlen(bridge) != 3 + 2 * ENV_BRIDGE_BYTES ||
        sodium_hex2bin(whole.b, ENV_BRIDGE_BYTES, bridge + 3, 2 * ENV_BRIDGE_BYTES, NULL, &n, NULL))
        return false;
    memcpy(id, whole.b, ENV_BRIDGE_BYTES);
    return !strcmp(ENV_BRIDGE_OF(&whole), bridge);
}

int env_record_verify(const uint8_t *data, size_t len, const uint8_t pk[32])
{
    return signed_verify(ENV_LABEL, 0, data, len, pk);
}

bool env_allows(const struct env_definition *d, const char *domain)
{
    bool yes = !strcmp(d->home, domain);
    for (unsigned i = 0; i < d->n_allowed; i++)
        yes |= !strcmp(d->allowed[i], domain);
    return yes;
}

bool env_is_cardless(const struct env_definition *d)
{
    return !strcmp(d->bridge, IFACE_NO_BRIDGE);
}

bool env_is_lan(const struct env_definition *d)
{
    return d->bridge[0] && !env_is_cardless(d);
}

int env_definition_decode(struct env_definition *d, const uint8_t *data, size_t len)
{
    int err = decode_signed(env_definition, d, data, len);
    if (err)
        return err;
    if (!env_name_valid(d->name) || d->shares == 0 ||
        (d->bridge[0] && (d->strict || vi_id_is_zero(&d->origin))))
        return VI_EINVAL;

    env_definition_identify(d);
    return 0;
}

void env_list_key(struct vi_id *out, const struct vi_id *peer, unsigned list)
{
    uint8_t b = (uint8_t)list;
    *out = *peer;
    if (list)
        vi_id_hash(out, "violin list of environments", peer->b, sizeof peer->b, &b, 1);
}
