/* See pinning.h. */
#include "xen/pinning.h"

#include "peer/base/array.h"
#include "peer/base/assert.h"

struct wish {
    bool whole_core, is_unreserved, is_near;
};

struct plan {
    const struct pinning_host *host;
    struct pinning_set taken, busy_cores, reserved_cores; /* a core goes by its first CPU */
};

unsigned pinning_count(const struct pinning_set *s)
{
    unsigned n = 0;

    for (unsigned i = 0; i < sizeof s->bits; i++)
        for (unsigned bits = s->bits[i]; bits; bits &= bits - 1)
            n++;
    return n;
}

void pinning_host_add(struct pinning_host *h, uint32_t socket, uint32_t core)
{
    uint16_t first = 0;

    VI_ASSERT(h->cpus < PINNING_CPUS);
    while (first < h->cpus && (h->cpu[first].socket != socket || h->cpu[first].core != core))
        first++;
    h->cpu[h->cpus++] = (struct pinning_cpu){socket, core, first};
    h->has_runqueues |= h->cpus > PINNING_RUNQUEUE || socket != h->cpu[0].socket;
}

static bool is_reserved(const struct plan *p, unsigned cpu)
{
    return pinning_has(&p->reserved_cores, p->host->cpu[cpu].first);
}

static bool may_use_unreserved(const struct plan *p, const struct pinning_vcpu *v)
{
    for (unsigned cpu = 0; cpu < p->host->cpus; cpu++)
        if (pinning_has(&v->allowed, cpu) && !is_reserved(p, cpu))
            return true;
    return false;
}

static bool suits(const struct plan *p, const struct pinning_vcpu *v, const struct wish *w,
                  unsigned cpu)
{
    return cpu < p->host->cpus && pinning_has(&v->allowed, cpu) && !pinning_has(&p->taken, cpu) &&
           !(w->whole_core && pinning_has(&p->busy_cores, p->host->cpu[cpu].first)) &&
           !(w->is_unreserved && is_reserved(p, cpu)) &&
           !(w->is_near && !pinning_has(&v->near, cpu));
}

/* A socket's last cores make its smallest runqueue, to which Xen sends dom0 and all vCPUs that
 * aren't pinned. So those are taken last. */
static unsigned best_cpu(const struct plan *p, const struct pinning_vcpu *v, const struct wish *w)
{
    const struct pinning_cpu *of = p->host->cpu;
    unsigned best = PINNING_NONE;

    for (unsigned cpu = 0; cpu < p->host->cpus; cpu++)
        if (suits(p, v, w, cpu) && (best == PINNING_NONE || of[cpu].core < of[best].core))
            best = cpu;
    return best;
}

static void give(struct plan *p, struct pinning_vcpu *v, const struct wish *w, unsigned cpu)
{
    if (!suits(p, v, w, cpu))
        return;

    v->gets = (uint16_t)cpu;
    pinning_add(&p->taken, cpu);
    pinning_add(&p->busy_cores, p->host->cpu[cpu].first);
}

/* Only among vCPUs with as many CPUs to choose from does the former owner come first. */
static void serve(struct plan *p, const struct wish *w, struct pinning_vcpu **v, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (v[i]->gets == PINNING_NONE)
            give(p, v[i], w, v[i]->had);
    for (unsigned i = 0; i < n; i++)
        if (v[i]->gets == PINNING_NONE)
            give(p, v[i], w, best_cpu(p, v[i], w));
}

/* Those with the fewest CPUs choose first, and of those the ones that will be pinned. */
static void sort(struct pinning_vcpu *vcpus, unsigned n, struct pinning_vcpu **order, unsigned *key)
{
    for (unsigned i = 0; i < n; i++) {
        unsigned at = i, its = 2 * pinning_count(&vcpus[i].allowed) + vcpus[i].is_fixed;

        for (; at > 0 && key[at - 1] > its; at--) {
            key[at] = key[at - 1];
            order[at] = order[at - 1];
        }
        key[at] = its;
        order[at] = &vcpus[i];
    }
}

void pinning_plan(const struct pinning_host *h, struct pinning_vcpu *vcpus, unsigned n)
{
    static const struct wish wishes[] = {
        {true, true, true},  {true, true, false},  {true, false, true},  {true, false, false},
        {false, true, true}, {false, true, false}, {false, false, true}, {false, false, false}};
    struct pinning_vcpu *order[PINNING_CPUS];
    unsigned key[PINNING_CPUS];
    struct plan p = {.host = h};
    struct pinning_set contended = {{0}};

    for (unsigned i = 0; i < n; i++)
        vcpus[i].gets = PINNING_NONE;
    if (!h->has_runqueues || n > PINNING_CPUS)
        return;

    for (unsigned cpu = 0; cpu < h->cpus; cpu++)
        if (pinning_has(&h->reserved, cpu))
            pinning_add(&p.reserved_cores, h->cpu[cpu].first);

    sort(vcpus, n, order, key);
    for (const struct wish *w = wishes; w < wishes + ARRAY_SIZE(wishes); w++)
        for (unsigned first = 0, end = 0; first < n; first = end) {
            while (end < n && key[end] == key[first])
                end++;
            serve(&p, w, order + first, end - first);
        }

    for (const struct pinning_vcpu *v = vcpus; v < vcpus + n; v++)
        for (unsigned i = 0; v->gets == PINNING_NONE && i < sizeof contended.bits; i++)
            contended.bits[i] |= v->allowed.bits[i];
    for (struct pinning_vcpu *v = vcpus; v < vcpus + n; v++)
        if (v->gets != PINNING_NONE && (v->is_fixed || pinning_has(&contended, v->gets) ||
                                        (is_reserved(&p, v->gets) && may_use_unreserved(&p, v))))
            v->gets = PINNING_NONE;
}
