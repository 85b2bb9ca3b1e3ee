/* See meter.h. */
#include "peer/daemon/usage/meter.h"

#include <math.h>
#include <string.h>

#define TAG(g)         ((g)->uuid.b + VI_ID_SIZE - 4)
#define ROUNDING_MIB_S 1

/* clang-format off */
const struct codec usage_meter_codec = CODEC(usage_meter, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BYTES(usage_meter, boot),
    F_CLAMPED(usage_meter, at, INT64_MAX / 2),
    F_CLAMPED(usage_meter, wall, INT64_MAX / 2),
    F_ANY(usage_meter, disk_kb),
    F_LIST(usage_meter, guest, n, F_TUPLE(
        F_ANY(usage_meter, guest[0].domid),
        F_BYTES(usage_meter, guest[0].tag),
        F_ANY(usage_meter, guest[0].cpu_ns))),
    F_LATER));
/* clang-format on */

void usage_add(struct usage_amount *to, const struct usage_amount *a, double part)
{
    to->cpu_s += a->cpu_s * part;
    to->memory_mib_s += a->memory_mib_s * part;
    to->disk_mib_s += a->disk_mib_s * part;
    to->vcpu_s += a->vcpu_s * part;
    to->with_vcpus_mib_s += a->with_vcpus_mib_s * part;
}

bool usage_lacks_vcpus(const struct usage_amount *a)
{
    return a->memory_mib_s - a->with_vcpus_mib_s > ROUNDING_MIB_S;
}

bool usage_raise(struct usage_amount *to, const struct usage_amount *a)
{
    bool rises = a->cpu_s > to->cpu_s || a->memory_mib_s > to->memory_mib_s ||
                 a->disk_mib_s > to->disk_mib_s || a->vcpu_s > to->vcpu_s ||
                 a->with_vcpus_mib_s > to->with_vcpus_mib_s;

    to->cpu_s = fmax(to->cpu_s, a->cpu_s);
    to->memory_mib_s = fmax(to->memory_mib_s, a->memory_mib_s);
    to->disk_mib_s = fmax(to->disk_mib_s, a->disk_mib_s);
    to->vcpu_s = fmax(to->vcpu_s, a->vcpu_s);
    to->with_vcpus_mib_s = fmax(to->with_vcpus_mib_s, a->with_vcpus_mib_s);
    return rises;
}

vi_time meter_span(const struct usage_meter *m, const struct meter_sample *s)
{
    bool rebooted = !vi_id_equal(&m->boot, &s->boot);
    vi_time span = rebooted ? s->wall - m->wall : s->at - m->at;

    if (vi_id_is_zero(&m->boot) || span < 0)
        return 0;
    return rebooted && span > METER_OFF_MOST ? METER_OFF_MOST : span;
}

static bool is_same(const struct meter_guest *known, const struct hv_guest *g)
{
    return known->domid == g->domid && !memcmp(known->tag, TAG(g), sizeof known->tag);
}

static const struct meter_guest *find(const struct usage_meter *m, const struct meter_sample *s,
                                      const struct hv_guest *g)
{
    for (unsigned i = 0; i < m->n; i++) { /* mostly it has kept its place */
        const struct meter_guest *known = &m->guest[(i + (unsigned)(g - s->guest)) % m->n];
        if (is_same(known, g))
            return vi_id_equal(&m->boot, &s->boot) ? known : NULL;
    }
    return NULL;
}

struct usage_amount meter_used(const struct usage_meter *m, const struct meter_sample *s,
                               const struct hv_guest *g)
{
    const struct meter_guest *known = find(m, s, g);
    double span = (double)meter_span(m, s) / VI_SEC, vcpus = fmax(g->vcpus, 1);
    double cpu = (double)g->cpu_time_ns / 1e9;

    if (known) {
        cpu = fmax(cpu - (double)known->cpu_ns / 1e9, 0);
    } else { /* Xen counts from zero for each domain, which is at least as old as its CPU time */
        cpu = fmin(cpu, span * vcpus);
        span = fmax(fmin(span, 1), cpu / vcpus);
    }

    if (g->incoming) /* the source counts a migrating guest's memory and vCPUs */
        return (struct usage_amount){.cpu_s = cpu};

    double memory = (double)g->current_kb / 1024 * span;
    bool has_cpus = g->state == HV_RUNNING && !g->parked; /* otherwise others may have them */
    return (struct usage_amount){.cpu_s = cpu,
                                 .memory_mib_s = memory,
                                 .vcpu_s = has_cpus ? vcpus * span : 0,
                                 .with_vcpus_mib_s = memory};
}

bool meter_advance(struct usage_meter *m, const struct meter_sample *s)
{
    bool changed = m->n != s->n;

    for (unsigned i = 0; i < s->n; i++) {
        const struct hv_guest *g = &s->guest[i];
        changed |= !is_same(&m->guest[i], g);
        m->guest[i] = (struct meter_guest){.domid = g->domid, .cpu_ns = g->cpu_time_ns};
        memcpy(m->guest[i].tag, TAG(g), sizeof m->guest[i].tag);
    }
    m->n = s->n;
    m->boot = s->boot;
    m->at = s->at;
    m->wall = s->wall;
    return changed;
}

double meter_part_of_day(vi_time wall, vi_time span, uint32_t day)
{
    vi_time from = day * USAGE_DAY, to = from + USAGE_DAY;

    from = from > wall - span ? from : wall - span;
    to = to < wall ? to : wall;
    return to > from ? (double)(to - from) / (double)span : 0;
}
