/* Finds out in what a guest differs from a spec. Pure; see core.h. */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#define EMPTY_DRIVE 1
/* A source has this many bits for its images' contents, and above them as many for their names. */
#define SOURCE_BITS 24

static uint32_t short_hash(const void *data, size_t len, unsigned place)
{
    struct vi_id h;
    vi_id_hash(&h, "violin guest's source", data, len, &(uint8_t){(uint8_t)place}, 1);
    return (uint32_t)(h.b[0] << 16 | h.b[1] << 8 | h.b[2]);
}

void provision_source_add(uint64_t *source, unsigned place, const char *name,
                          const uint8_t hash[HV_HASH_SIZE])
{
    *source ^= (uint64_t)short_hash(name, strlen(name), place) << SOURCE_BITS |
               short_hash(hash, HV_HASH_SIZE, place);
}

/* A newer image under the same name is no difference, nor is another name for the same image. */
static bool source_differs(uint64_t has, uint64_t wanted)
{
    return has && (has ^ wanted) >> SOURCE_BITS && (has ^ wanted) % (1 << SOURCE_BITS);
}

struct provision_traits provision_traits_of(const struct hv_description *d)
{
    struct provision_traits t = {(uint32_t)(d->target_kb / 1024),
                                 (uint32_t)(d->max_kb / 1024),
                                 d->vcpus,
                                 d->weight,
                                 .source = guest_source(d->options),
                                 .on_crash = d->on_crash,
                                 .crash_ends = guest_has_fact(d->options, FACT_CRASH_ENDS)};

    for (unsigned i = 0; d->type == HV_HVM && i < d->n_disks; i++) {
        if (d->disks[i].kind == HV_DISK_IMAGE)
            t.disc = EMPTY_DRIVE + 1 + short_hash(d->disks[i].hash, HV_HASH_SIZE, 0);
        else if (hv_drive_is_empty(&d->disks[i]))
            t.disc = EMPTY_DRIVE;
    }
    return t;
}

static unsigned bit(enum provision_difference what, bool differs)
{
    return differs ? 1U << what : 0;
}

/* An empty drive is as good as none. */
static unsigned compare_traits(const struct provision_spec *s, const struct provision_traits *has,
                               struct provision_traits wanted)
{
    bool is_usually_fixed = s->hvm || s->cloud;
    bool usual = s->usual_max &&
                 (has->max_mib == 2 * has->mib || (is_usually_fixed && has->max_mib == has->mib));

    return bit(DIFFERS_MEMORY, has->mib != wanted.mib) |
           bit(DIFFERS_MAX_MEMORY, has->max_mib != wanted.max_mib && !usual) |
           bit(DIFFERS_VCPUS, has->vcpus != wanted.vcpus) |
           bit(DIFFERS_WEIGHT, has->weight != wanted.weight) |
           bit(DIFFERS_DISC,
               has->disc != wanted.disc && (wanted.disc || has->disc != EMPTY_DRIVE)) |
           bit(DIFFERS_ON_CRASH,
               has->on_crash != wanted.on_crash || has->crash_ends != wanted.crash_ends) |
           bit(DIFFERS_SOURCE, source_differs(has->source, s->source));
}

unsigned provision_differences(const struct provision_job *j, const struct provision_listed *l)
{
    struct hv_description d;
    struct guest_disks disks;
    unsigned found = 0;

    provision_disks_of_spec(&j->spec, &disks);
    if (provision_describe(&j->spec, &j->id, &j->env, j->name, l->number, &d))
        return bit(DIFFERS_OTHERWISE, true);

    if (l->traits.mib) {
        found = compare_traits(&j->spec, &l->traits, provision_traits_of(&d));
        d.max_kb = (uint64_t)l->traits.max_mib * 1024;
        d.vcpus = l->traits.vcpus;
        d.on_crash = (enum hv_action)l->traits.on_crash;
    } else if (j->spec.usual_max && provision_spec_hash(&d, &disks) != l->print) {
        d.max_kb = 2 * j->spec.kb;
    }
    return found | bit(DIFFERS_OTHERWISE, provision_spec_hash(&d, &disks) != l->print);
}
