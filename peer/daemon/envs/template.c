/* Keeps an environment's template, whose bytes peer/daemon/provision/ writes and reads.
 *
 * Beside a long certificate it may not fit into one record, so it comes in parts. Each has the hash
 * of the whole, and a host keeps its former template until the parts agree. */
#include "peer/daemon/envs/internal.h"

#include <string.h>

#include "peer/base/err.h"

static struct vi_id hash_of(const uint8_t *bytes, size_t len)
{
    struct vi_id hash;
    vi_id_hash(&hash, "violin template", bytes, len, NULL, 0);
    return hash;
}

void envs_template_load(struct daemon *d, struct env *e)
{
    struct env_template whole = {0};
    struct env_template_part part;
    struct stored_annex s;

    for (unsigned kind = ENV_RECORD_TEMPLATE; env_is_template(kind); kind++) {
        if (!envs_annex_load(d, kind, e, &s) ||
            decode_signed(env_template_part, &part, s.bytes, s.len))
            return;
        memcpy(whole.bytes + whole.len, part.bytes, part.len);
        whole.len += part.len;

        struct vi_id hash = hash_of(whole.bytes, whole.len);
        if (vi_id_equal(&hash, &part.whole)) {
            e->template = whole;
            return;
        }
    }
}

void envs_template_came(struct daemon *d, const struct gossip_record *r)
{
    struct env_annex head;
    struct env *e =
        decode_signed(env_annex, &head, r->bytes, r->len) ? NULL : envs_by_id(d, &head.env);

    if (e && !daemon_store_put(d, STORE_RECORD, &r->key, r->bytes, r->len))
        envs_template_load(d, e);
}

/* All parts have one version, so that of two hosts' templates one wins as a whole. again: only
 * the signature is new, so a template that is still on its way must win. */
static int publish(struct daemon *d, struct env *e, const uint8_t *bytes, size_t len, bool again)
{
    struct env_template_part part = {.whole = hash_of(bytes, len)};
    struct stored_annex s;
    uint8_t b[ENV_RECORD_MAX];
    int err = envs_annex_begin(d, ENV_RECORD_TEMPLATE, e, &part.head);

    if (again && envs_annex_read(d, ENV_RECORD_TEMPLATE, e, &s))
        part.head.version = s.head.version + 1;
    for (size_t at = 0; !err && at < len; at += part.len, part.number++) {
        part.len = (unsigned)(len - at < sizeof part.bytes ? len - at : sizeof part.bytes);
        memcpy(part.bytes, bytes + at, part.len);
        err = envs_annex_publish(d, ENV_RECORD_TEMPLATE + part.number, e, part.head.version, b,
                                 encode_signed(env_template_part, &part, d->me.ed_sk, b, sizeof b));
    }
    return err;
}

int envs_set_template(struct daemon *d, struct env *e, const uint8_t *bytes, size_t len)
{
    bool same = len == e->template.len && !memcmp(bytes, e->template.bytes, len);
    return same ? 0 : publish(d, e, bytes, len, false);
}

void envs_template_resign(struct daemon *d, struct env *e, bool all)
{
    if (envs_annex_outdated(d, ENV_RECORD_TEMPLATE, e, all))
        (void)publish(d, e, e->template.bytes, e->template.len, true);
}

bool envs_template_has(const struct daemon *d, const uint8_t hash[HV_HASH_SIZE])
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (memmem(e->template.bytes, e->template.len, hash, HV_HASH_SIZE))
            return true;
    return false;
}
