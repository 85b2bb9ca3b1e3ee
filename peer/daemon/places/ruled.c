/* See ruled.h. */
#include "peer/daemon/places/ruled.h"

#include <string.h>

/* It begins with the environment's id, so that rows of removed ones can be found. */
static struct vi_id key_of(const struct env *e, const uint8_t tag[POLICY_RULE_TAG])
{
    struct vi_id key = e->def.id;

    memcpy(key.b + VI_ID_SIZE - POLICY_RULE_TAG, tag, POLICY_RULE_TAG);
    return key;
}

bool ruled_recall(struct daemon *d, const struct env *e, const uint8_t *tag, char out[HV_NAME_MAX])
{
    const struct vi_id key = key_of(e, tag);
    size_t len = 0;
    bool is_stored = !store_get(d->store, STORE_RULED, &key, out, HV_NAME_MAX - 1, &len);

    out[is_stored ? len : 0] = '\0';
    return is_stored;
}

void ruled_remember(struct daemon *d, const struct env *e, const uint8_t *tag, const char *name)
{
    const struct vi_id key = key_of(e, tag);
    char known[HV_NAME_MAX];

    if (!ruled_recall(d, e, tag, known) || strcmp(known, name) != 0)
        (void)daemon_store_put(d, STORE_RULED, &key, name, strlen(name));
}

bool ruled_by(const struct env *e, const uint8_t *tag)
{
    for (const struct policy_rule *r = e->rule; r < e->rule + e->n_rules; r++)
        for (unsigned i = 0; i < r->n; i++)
            if (!memcmp(r->guest[i], tag, POLICY_RULE_TAG))
                return true;
    return false;
}

void ruled_sweep(struct daemon *d, const struct vi_id *env, const struct env *e)
{
    const size_t tag_at = VI_ID_SIZE - POLICY_RULE_TAG;
    struct vi_id stale[ENV_RULES * POLICY_RULE_GUESTS];
    unsigned n = 0;

    for (struct store_rows r = store_rows(d->store, STORE_RULED); store_next(&r);)
        if (n < ENV_RULES * POLICY_RULE_GUESTS && !memcmp(r.key.b, env->b, tag_at) &&
            !(e && ruled_by(e, r.key.b + tag_at)))
            stale[n++] = r.key;
    while (n)
        (void)daemon_store_delete(d, STORE_RULED, &stale[--n]);
}
