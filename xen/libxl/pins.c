/* See pins.h.
 *
 * Xen knows only the present affinities. So /libxl/N/violin/pins has the operator's, and the cores
 * that Violin has chosen. A vCPU is unpinned before that note changes, and pinned afterwards, so
 * the next agent can undo what this one leaves. Any other affinity that turns up is the operator's.
 * Neither a reboot nor a migration takes affinities along. */
#include "xen/libxl/pins.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"
#include "xen/libxl/internal.h"

#define NOTE_NODE "/libxl/%u/violin/pins"

/* Of 255. A vCPU that often sleeps isn't pinned, since another may have its core when it wakes. */
#define BUSY       216
#define STILL_BUSY 150
#define NOTICEABLE 50
#define SMOOTH     8 /* samples */
#define ANY_NODE   (-1)
#define THREADS    2 /* of a core */

/* What Xen says of a guest. */
struct look {
    struct backend_dom *dom;
    libxl_vcpuinfo *vcpu;
    int listed;
    unsigned n; /* of those that count */
    struct pinning_set pool;
    bool has_credit2;
};

void pins_sample(struct pins *p, unsigned vcpu, bool is_runnable)
{
    if (vcpu < PINS_VCPUS)
        p->load[vcpu] =
            (uint8_t)(((SMOOTH - 1) * p->load[vcpu] + (is_runnable ? 255 : 0)) / SMOOTH);
}

/* ---- the host ---- */

/* It is read once, because pins are recognised by it. A CPU that is offline has the socket of CPU
 * 0. */
static void read_cpus(struct backend *lx)
{
    int n = 0;
    libxl_cputopology *cpu = lx->topology.cpus ? NULL : libxl_get_cpu_topology(lx->ctx, &n);
    if (!cpu)
        return;

    for (int i = 0; i < n && n <= PINNING_CPUS; i++) {
        bool is_online = cpu[i].core != LIBXL_CPUTOPOLOGY_INVALID_ENTRY;

        pinning_host_add(&lx->topology, cpu[is_online ? i : 0].socket, cpu[i].core);
        lx->node_of[i] = is_online ? cpu[i].node : LIBXL_CPUTOPOLOGY_INVALID_ENTRY;
    }
    libxl_cputopology_list_free(cpu, n);

    /* With core scheduling, several vCPUs share one affinity. */
    const libxl_version_info *v = libxl_get_version_info(lx->ctx);
    lx->topology.has_runqueues &= v && v->commandline && !strstr(v->commandline, "sched-gran=");
}

/* libxl creates a guest in the pool 0 unless its configuration names another. */
static uint32_t count_pool_cpus(struct backend *lx)
{
    libxl_cpupoolinfo pool;

    libxl_cpupoolinfo_init(&pool);
    int n = libxl_cpupool_info(lx->ctx, &pool, 0) ? 0 : libxl_bitmap_count_set(&pool.cpumap);
    libxl_cpupoolinfo_dispose(&pool);
    return (uint32_t)n;
}

/* A hybrid CPU has cores with one thread beside cores with two. */
static uint32_t count_cores(const struct backend *lx, int node)
{
    uint32_t cores = 0;

    for (unsigned cpu = 0; cpu < lx->topology.cpus; cpu++)
        cores += lx->topology.cpu[cpu].first == cpu &&
                 lx->node_of[cpu] != LIBXL_CPUTOPOLOGY_INVALID_ENTRY &&
                 (node == ANY_NODE || lx->node_of[cpu] == (uint32_t)node);
    return cores;
}

void backend_topology(struct backend *lx, struct hv_host *host)
{
    int n = 0;

    read_cpus(lx);
    libxl_numainfo *node = lx->topology.cpus > 1 ? libxl_get_numainfo(lx->ctx, &n) : NULL;
    uint32_t pool_cpus = host->cpus > 1 ? count_pool_cpus(lx) : 0;
    host->pool_cpus = pool_cpus < host->cpus ? pool_cpus : 0;
    host->has_runqueues = lx->topology.has_runqueues;
    if (lx->topology.cpus)
        host->cores = count_cores(lx, ANY_NODE);
    for (int i = 0; node && n > 1 && i < n; i++) {
        uint32_t cores = count_cores(lx, i);

        host->node_cores = (uint32_t)vi_greater(host->node_cores, cores);
        if (cores && node[i].free != LIBXL_NUMAINFO_INVALID_ENTRY)
            host->node_free_kb = vi_greater(host->node_free_kb, node[i].free / 1024);
    }
    if (node)
        libxl_numainfo_list_free(node, n);
}

/* ---- sets of CPUs ---- */

static struct pinning_set set_of(const libxl_bitmap *map)
{
    struct pinning_set s = {{0}};

    memcpy(s.bits, map->map, vi_lesser(map->size, sizeof s.bits));
    return s;
}

static bool are_equal(struct pinning_set a, struct pinning_set b)
{
    return !memcmp(&a, &b, sizeof a);
}

static struct pinning_set common(struct pinning_set a, struct pinning_set b)
{
    for (unsigned i = 0; i < sizeof a.bits; i++)
        a.bits[i] &= b.bits[i];
    return a;
}

/* The hard affinity that the note says a vCPU has. */
static struct pinning_set noted(const struct backend *lx, const struct pins_note *note,
                                unsigned vcpu)
{
    const struct pinning_host *h = &lx->topology;
    unsigned pin = note->cpu[vcpu];
    struct pinning_set core = {{0}};
    if (!pin || pin > h->cpus)
        return note->own;

    for (unsigned cpu = 0; cpu < h->cpus; cpu++)
        if (h->cpu[cpu].first == h->cpu[pin - 1].first)
            pinning_add(&core, cpu);
    return common(core, note->own);
}

/* ---- pinning ---- */

static bool has_pins(const struct pins_note *note)
{
    return !sodium_is_zero((const uint8_t *)note->cpu, sizeof note->cpu);
}

static void recall(struct backend *lx, struct backend_dom *dom)
{
    struct pins_note *note = &dom->pins.note;
    char *text = dom->pins.is_recalled ? NULL : backend_xs_read(lx, NOTE_NODE, dom->domid);
    size_t len = 0;

    if (text &&
        (sodium_hex2bin((uint8_t *)note, sizeof *note, text, strlen(text), NULL, &len, NULL) ||
         len != sizeof *note))
        memset(note, 0, sizeof *note);
    dom->pins.is_recalled = true;
    free(text);
}

static bool set_affinity(struct backend *lx, const struct look *k, unsigned vcpu,
                         struct pinning_set s)
{
    const libxl_bitmap map = {.size = sizeof s.bits, .map = s.bits};

    return libxl_set_vcpuaffinity(lx->ctx, k->dom->domid, vcpu, &map, NULL) == 0;
}

static bool is_as_noted(const struct backend *lx, const struct look *k, unsigned vcpu)
{
    return are_equal(set_of(&k->vcpu[vcpu].cpumap), noted(lx, &k->dom->pins.note, vcpu));
}

/* After a failure the note is still true, so the next look tries again. */
static void pin(struct backend *lx, const struct look *k, const struct pins_note *wanted)
{
    struct pins_note *note = &k->dom->pins.note, was = *note;
    char text[2 * sizeof *note + 1];
    if (!memcmp(wanted->cpu, was.cpu, sizeof was.cpu))
        return;

    for (unsigned i = 0; i < k->n; i++)
        if (was.cpu[i] && wanted->cpu[i] != was.cpu[i] && is_as_noted(lx, k, i) &&
            !set_affinity(lx, k, i, was.own))
            return;

    sodium_bin2hex(text, sizeof text, (const uint8_t *)wanted, sizeof *wanted);
    if (!backend_xs_write(lx, has_pins(wanted) ? text : NULL, NOTE_NODE, k->dom->domid))
        return;

    *note = *wanted;
    for (unsigned i = 0; i < k->n; i++)
        if (note->cpu[i] && note->cpu[i] != was.cpu[i])
            (void)set_affinity(lx, k, i, noted(lx, note, i));
}

/* ---- looking ---- */

static bool begin_look(struct backend *lx, struct backend_dom *dom, struct look *k)
{
    libxl_cpupoolinfo pool;
    libxl_dominfo info;
    int host_cpus;

    *k = (struct look){.dom = dom};
    if (backend_lookup(lx, dom->domid, &dom->uuid, &info))
        return false;

    libxl_cpupoolinfo_init(&pool);
    if (!libxl_cpupool_info(lx->ctx, &pool, info.cpupool)) {
        k->pool = set_of(&pool.cpumap);
        k->has_credit2 = pool.sched == LIBXL_SCHEDULER_CREDIT2;
        k->vcpu = libxl_list_vcpu(lx->ctx, dom->domid, &k->listed, &host_cpus);
        k->n = (unsigned)vi_lesser((uint64_t)k->listed, PINS_VCPUS);
    }
    libxl_cpupoolinfo_dispose(&pool);
    libxl_dominfo_dispose(&info);
    return k->vcpu != NULL;
}

static void unpin(struct backend *lx, struct backend_dom *dom)
{
    struct look k;

    if (has_pins(&dom->pins.note) && begin_look(lx, dom, &k)) {
        pin(lx, &k, &(struct pins_note){.own = dom->pins.note.own});
        libxl_vcpuinfo_list_free(k.vcpu, k.listed);
    }
}

static bool is_worth_a_look(const struct backend_dom *dom)
{
    for (unsigned i = 0; dom->state == HV_RUNNING && i < PINS_VCPUS; i++)
        if (dom->pins.load[i] >= NOTICEABLE)
            return true;
    return has_pins(&dom->pins.note);
}

/* The affinity that its operator gave a vCPU. */
static struct pinning_set own_of(const struct backend *lx, const struct look *k, unsigned vcpu)
{
    return is_as_noted(lx, k, vcpu) ? k->dom->pins.note.own : set_of(&k->vcpu[vcpu].cpumap);
}

static void note_confinement(const struct backend *lx, const struct look *k)
{
    struct pins *p = &k->dom->pins;
    unsigned of_pool = pinning_count(&k->pool), least = of_pool;

    for (unsigned i = 0; i < k->n; i++) {
        struct pinning_set allowed = common(own_of(lx, k, i), k->pool);
        least = (unsigned)vi_lesser(least, pinning_count(&allowed));
    }
    p->cpus = (int)least < libxl_get_online_cpus(lx->ctx) ? least : 0;
    p->has_whole_pool = least == of_pool;
}

/* Different affinities mean that an operator has pinned single vCPUs, perhaps just now. */
static bool may_pin(const struct backend *lx, const struct look *k)
{
    for (unsigned i = 0; i < k->n; i++)
        if (!is_as_noted(lx, k, i))
            return false;
    return k->dom->pins.is_allowed && k->has_credit2;
}

/* A parked or slowed guest wants to run, but hardly does. */
static bool is_busy(const struct backend_dom *dom, unsigned vcpu)
{
    return !dom->slowed && !dom->parked &&
           dom->pins.load[vcpu] >= (dom->pins.note.cpu[vcpu] ? STILL_BUSY : BUSY);
}

/* Reserves the CPUs of a vCPU's affinity, if that has no more cores than `n` such vCPUs need. */
static void reserve(struct backend *lx, struct pinning_set allowed, unsigned n)
{
    struct pinning_host *h = &lx->topology;
    unsigned cpus = pinning_count(&allowed);

    for (unsigned i = 0; cpus <= THREADS * n && cpus < h->cpus && i < sizeof allowed.bits; i++)
        h->reserved.bits[i] |= allowed.bits[i];
}

/* dom0 carries the guests' messages, so it needs its CPUs however idle it is now. */
static void reserve_for_dom0(struct backend *lx)
{
    int n = 0, host_cpus;
    libxl_vcpuinfo *vcpu = libxl_list_vcpu(lx->ctx, 0, &n, &host_cpus);
    if (!vcpu)
        return;

    for (int i = 0; i < n; i++)
        if (vcpu[i].online)
            reserve(lx, set_of(&vcpu[i].cpumap), (unsigned)n);
    libxl_vcpuinfo_list_free(vcpu, n);
}

static bool runs_at_times(const struct backend_dom *dom, unsigned vcpu)
{
    return !dom->parked && !is_busy(dom, vcpu) && dom->pins.load[vcpu] >= NOTICEABLE;
}

static void reserve_for_guest(struct backend *lx, const struct look *k)
{
    unsigned n = 0;

    for (unsigned i = 0; i < k->n; i++)
        n += runs_at_times(k->dom, i);
    for (unsigned i = 0; i < k->n; i++)
        if (runs_at_times(k->dom, i))
            reserve(lx, common(own_of(lx, k, i), k->pool), n);
}

static struct pinning_vcpu *list_busy(const struct backend *lx, const struct look *k,
                                      struct pinning_vcpu *out)
{
    struct pins_note *note = &k->dom->pins.note;

    if (!has_pins(note))
        note->own = set_of(&k->vcpu[0].cpumap);
    note_confinement(lx, k);

    bool is_fixed = !may_pin(lx, k);
    for (unsigned i = 0; i < k->n; i++)
        if (is_busy(k->dom, i))
            *out++ = (struct pinning_vcpu){.allowed = common(own_of(lx, k, i), k->pool),
                                           .near = set_of(&k->vcpu[i].cpumap_soft),
                                           .is_fixed = is_fixed,
                                           .had = note->cpu[i] ? (uint16_t)(note->cpu[i] - 1)
                                                               : PINNING_NONE};
    return out;
}

/* Takes the results in the order of list_busy(). */
static const struct pinning_vcpu *follow_plan(struct backend *lx, const struct look *k,
                                              const struct pinning_vcpu *v)
{
    struct pins_note wanted = {.own = k->dom->pins.note.own};

    for (unsigned i = 0; i < k->n; i++)
        if (is_busy(k->dom, i)) {
            wanted.cpu[i] = v->gets == PINNING_NONE ? 0 : (uint16_t)(v->gets + 1);
            v++;
        }
    pin(lx, k, &wanted);
    return v;
}

void backend_pins_look(struct backend *lx)
{
    read_cpus(lx);
    if (lx->topology.cpus < 2)
        return;

    struct look *looks = calloc(lx->n_doms + 1, sizeof *looks);
    unsigned n = 0, n_vcpus = 0;
    for (struct backend_dom *dom = lx->doms; looks && dom < lx->doms + lx->n_doms; dom++) {
        recall(lx, dom);
        if (is_worth_a_look(dom) && begin_look(lx, dom, &looks[n]))
            n_vcpus += looks[n++].n;
    }

    struct pinning_vcpu *busy = calloc(n_vcpus + 1, sizeof *busy), *end = busy;
    for (unsigned i = 0; busy && i < n; i++)
        end = list_busy(lx, &looks[i], end);

    lx->topology.reserved = (struct pinning_set){{0}};
    if (end != busy && lx->topology.has_runqueues)
        reserve_for_dom0(lx);
    for (unsigned i = 0; i < n; i++)
        reserve_for_guest(lx, &looks[i]);
    if (busy)
        pinning_plan(&lx->topology, busy, (unsigned)(end - busy));

    const struct pinning_vcpu *next = busy;
    for (unsigned i = 0; i < n; i++) {
        if (busy)
            next = follow_plan(lx, &looks[i], next);
        libxl_vcpuinfo_list_free(looks[i].vcpu, looks[i].listed);
    }
    free(busy);
    free(looks);
}

void backend_pins_allow(struct backend_op *op)
{
    struct backend_dom *dom = backend_find(op->lx, op->domid);

    if (dom)
        dom->pins.is_allowed = op->value != 0;
    if (dom && !op->value)
        unpin(op->lx, dom);
    backend_finish(op, 0, "%s", "");
}

void backend_unpin_all(struct backend *lx)
{
    for (struct backend_dom *dom = lx->doms; dom < lx->doms + lx->n_doms; dom++) {
        dom->pins.is_allowed = false;
        unpin(lx, dom);
    }
}
