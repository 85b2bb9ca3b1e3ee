/* Environment records from the gossip's store. */
#include <stdint.h>
#include <stddef.h>

#include "peer/daemon/envs/change.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t pk[32] = {1};
    struct env_definition d;
    struct env_takes_part t;
    struct env_rules r;
    struct env_protection_record p;
    struct env_migration_record m;
    struct env_annex a;
    struct env_grant_record g;
    struct env_change c;
    struct vi_id key;
    if (!env_change_decode(&c, data, size))
        env_change_key(&key, &c.head.env, &c.is);
    if (!decode_signed(env_grant_record, &g, data, size) &&
        (g.is.n_keys > GRANT_KEYS || (g.is.owner[0] && !grant_owner_valid(g.is.owner))))
        __builtin_trap();
    if (!decode_signed(env_migration_record, &m, data, size) &&
        (m.is.max_pause_ms > ENV_PAUSE_MS_MAX || decode_signed(env_annex, &a, data, size)))
        __builtin_trap();
    if (!env_protection_decode(&p, data, size) && p.is.on != env_witnesses_valid(p.is.witnesses))
        __builtin_trap();
    env_definition_decode(&d, data, size);
    decode_signed(env_takes_part, &t, data, size);
    if (env_rules_decode(&r, data, size) == 0)
        for (unsigned i = 0; i < r.n; i++)
            if (r.rule[i].number == 0 || r.rule[i].number > ENV_RULES || r.rule[i].n == 0 ||
                r.rule[i].n > POLICY_RULE_GUESTS)
                __builtin_trap();
    env_record_verify(data, size, pk);
    return 0;
}
