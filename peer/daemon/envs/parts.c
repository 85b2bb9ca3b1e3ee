/* Reads and sets each part of an environment that change.h names. A part is set by the same
 * function as a command uses, so the same checks apply. */
#include "peer/daemon/envs/internal.h"
#include "peer/daemon/envs/receivers.h"

#include <string.h>

const struct policy_rule *envs_rule_like(const struct env *e, const struct policy_rule *rule)
{
    for (unsigned i = 0; i < e->n_rules; i++)
        if (env_rules_alike(&e->rule[i], rule))
            return &e->rule[i];
    return NULL;
}

static enum env_protection_level level_of(const struct env_protection *p)
{
    if (!p->on)
        return ENV_UNPROTECTED;
    return p->disks ? ENV_PROTECTED_WITH_DISKS : ENV_PROTECTED;
}

static uint64_t number_of(const struct env *e, const struct env_value *v)
{
    switch (v->part) {
    case ENV_PART_BANDWIDTH: return e->def.bandwidth;
    case ENV_PART_SHARES: return e->def.shares;
    case ENV_PART_RUNNING_VCPUS: return e->grant.max_running_vcpus;
    case ENV_PART_OWNERS_RUN_TIME: return e->grant.run_time_s;
    case ENV_PART_MAX_RUN_TIME: return e->grant.max_run_time_s;
    case ENV_PART_ALLOWED: return env_allows(&e->def, v->domain);
    case ENV_PART_PRIORITY: return e->priority;
    case ENV_PART_RULE: return envs_rule_like(e, &v->rule) != NULL;
    case ENV_PART_PROTECTION: return level_of(&e->protection);
    case ENV_PART_WITNESSES: return e->protection.witnesses;
    case ENV_PART_MAX_PAUSE: return e->migration.max_pause_ms;
    case ENV_PART_PACKING_OFF: return e->migration.packing_off;
    case ENV_PART_SHARING_OFF: return e->migration.sharing_off;
    case ENV_PART_MIN_MEMORY: return e->migration.min_mib;
    case ENV_PART_ALL_FEATURES: return e->migration.all_features;
    case ENV_PART_RUN_TIME: return e->migration.run_time_s;
    case ENV_PART_LOST: return e->migration.lost;
    case ENV_PART_RECEIVER: return env_receiver_may(&e->migration, v->domain);
    case ENV_PART_MAX_GUESTS: return e->grant.max_guests;
    case ENV_PART_MAX_MEMORY: return e->grant.max.memory_mib;
    case ENV_PART_MAX_VCPUS: return e->grant.max.vcpus;
    case ENV_PART_MAX_DISK: return e->grant.max.disk_mib;
    case ENV_PART_UNTIL: return e->grant.until;
    case ENV_PART_REBUILD: return e->grant.may_rebuild;
    case ENV_PART_MAX_SNAPSHOTS: return e->grant.max_snapshots;
    case ENV_PART_CHOSEN:
    case ENV_PART_GUESTS:
    case ENV_PART_OWNER:
    case ENV_PART_KEYS:
    case ENV_PARTS: break;
    }
    return 0;
}

void envs_part_read(const struct env *e, struct env_value *v)
{
    v->number = number_of(e, v);
    if (env_part_record(v->part) == ENV_RECORD_GRANT)
        memcpy(v->owner, e->grant.owner, sizeof v->owner);
    if (v->part == ENV_PART_GUESTS)
        v->guests = e->grant.guests;
    if (v->part == ENV_PART_CHOSEN)
        v->chosen = e->protection.chosen;
    if (v->part == ENV_PART_KEYS) {
        v->n_keys = e->grant.n_keys;
        memcpy(v->key, e->grant.key, sizeof v->key);
    }
}

bool envs_part_lacks(const struct env *e, const struct env_value *v)
{
    uint64_t has = number_of(e, v);

    if (env_part_record(v->part) == ENV_RECORD_GRANT && strcmp(v->owner, e->grant.owner))
        return v->part == ENV_PART_OWNER; /* another owner's keys and limits don't matter */

    switch (v->part) {
    case ENV_PART_KEYS:
        return v->n_keys != e->grant.n_keys ||
               memcmp(v->key, e->grant.key, v->n_keys * sizeof v->key[0]);
    case ENV_PART_WITNESSES: return e->protection.on && v->number && has != v->number;
    case ENV_PART_CHOSEN:
        return e->protection.on && !choice_is_like(&v->chosen, &e->protection.chosen);
    case ENV_PART_GUESTS: return !grant_guests_equal(&v->guests, &e->grant.guests);
    case ENV_PART_LOST: return has < v->number;
    default: return has != v->number;
    }
}

static struct env_protection protection_with(struct env_protection p, const struct env_value *v)
{
    if (v->part == ENV_PART_WITNESSES) {
        p.witnesses = (unsigned)v->number;
        return p;
    }
    if (v->part == ENV_PART_CHOSEN) {
        p.chosen = v->chosen;
        return p;
    }
    if (v->number == ENV_UNPROTECTED)
        return (struct env_protection){.on = false};
    return (struct env_protection){.on = true,
                                   .disks = v->number == ENV_PROTECTED_WITH_DISKS,
                                   .witnesses = p.on ? p.witnesses : ENV_WITNESSES,
                                   .chosen = p.chosen};
}

static struct env_migration migration_with(struct env_migration m, const struct env_value *v)
{
    switch (v->part) {
    case ENV_PART_MAX_PAUSE: m.max_pause_ms = (uint32_t)v->number; break;
    case ENV_PART_PACKING_OFF: m.packing_off = v->number; break;
    case ENV_PART_SHARING_OFF: m.sharing_off = v->number; break;
    case ENV_PART_MIN_MEMORY: m.min_mib = (uint32_t)v->number; break;
    case ENV_PART_ALL_FEATURES: m.all_features = v->number; break;
    case ENV_PART_RUN_TIME: m.run_time_s = (uint32_t)v->number; break;
    case ENV_PART_LOST: m.lost = v->number; break;
    default: break;
    }
    return m;
}

static struct env_grant grant_with(struct env_grant g, const struct env_value *v)
{
    switch (v->part) {
    case ENV_PART_OWNER:
        memset(&g, 0, sizeof g);
        memcpy(g.owner, v->owner, sizeof g.owner);
        g.guests.only_named = true;
        break;
    case ENV_PART_KEYS:
        g.n_keys = v->n_keys;
        memcpy(g.key, v->key, sizeof g.key);
        break;
    case ENV_PART_MAX_GUESTS: g.max_guests = (unsigned)v->number; break;
    case ENV_PART_MAX_MEMORY: g.max.memory_mib = (uint32_t)v->number; break;
    case ENV_PART_MAX_VCPUS: g.max.vcpus = (uint32_t)v->number; break;
    case ENV_PART_MAX_DISK: g.max.disk_mib = (uint32_t)v->number; break;
    case ENV_PART_UNTIL: g.until = (uint32_t)v->number; break;
    case ENV_PART_GUESTS: g.guests = v->guests; break;
    case ENV_PART_RUNNING_VCPUS: g.max_running_vcpus = (unsigned)v->number; break;
    case ENV_PART_OWNERS_RUN_TIME: g.run_time_s = (uint32_t)v->number; break;
    case ENV_PART_MAX_RUN_TIME: g.max_run_time_s = (uint32_t)v->number; break;
    case ENV_PART_REBUILD: g.may_rebuild = v->number; break;
    case ENV_PART_MAX_SNAPSHOTS: g.max_snapshots = (unsigned)v->number; break;
    default: break;
    }
    return g;
}

int envs_part_set(struct daemon *d, struct env *e, const struct env_value *v, char *why, size_t cap)
{
    unsigned record = env_part_record(v->part);

    if (record == ENV_RECORD_RULES)
        return d->envs->hooks->set_rules(d, e, v, why, cap);
    if (record == ENV_RECORD_PROTECTION) {
        struct env_protection p = protection_with(e->protection, v);
        return envs_protect(d, e, &p, why, cap);
    }
    if (v->part == ENV_PART_RECEIVER)
        return envs_set_receiver(d, e, v->domain, (enum env_receiver)v->number, why, cap);
    if (record == ENV_RECORD_MIGRATION) {
        struct env_migration m = migration_with(e->migration, v);
        return envs_set_migration(d, e, &m, IS(v->part), why, cap);
    }
    if (record == ENV_RECORD_GRANT) {
        struct env_grant g = grant_with(e->grant, v);
        return envs_set_grant(d, e, &g, why, cap);
    }

    const char *bridge = ENV_BRIDGE_OF(&e->def.id); /* its name may also be another environment's */
    if (v->part == ENV_PART_ALLOWED)
        return envs_allow(d, bridge, v->domain, v->number, why, cap);
    return envs_limit(d, bridge, v->part, (unsigned)v->number, why, cap);
}
