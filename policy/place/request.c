/* See request.h. */
#include "policy/place/request.h"

#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/assert.h"
#include "peer/base/codec.h"

#define MOST_VCPUS 65535
#define MOST_KB    (UINT64_C(1) << 40)

/* clang-format off */
const struct codec place_request_codec = CODEC(place_request, PLACE_REQUEST_MAX, F_TUPLE(
    F_LIST(place_request, group, n_groups, F_TUPLE(
        F_UINT(place_request, group[0].guests, PLACE_GUESTS),
        F_CLAMPED(place_request, group[0].vcpus, MOST_VCPUS),
        F_CLAMPED(place_request, group[0].kb, MOST_KB),
        F_CLAMPED(place_request, group[0].disk_kb, MOST_KB),
        F_ANY(place_request, group[0].spread),
        F_UINT(place_request, group[0].unlisted, INT8_MAX))),
    F_LIST(place_request, entry, n_entries,
        F_ANY(place_request, entry[0].key),
        F_ANY(place_request, entry[0].groups),
        F_UINT(place_request, entry[0].reason, INT8_MAX),
        F_UINT(place_request, entry[0].most, PLACE_GUESTS)),
    F_LATER));
/* clang-format on */

/* ---- keys ---- */

static uint32_t key_of(uint64_t value)
{
    value = (value ^ value >> 32) * UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t)(value >> 32);
}

static uint32_t key_of_host(const struct vi_id *id)
{
    uint32_t key = 0;

    for (unsigned i = 0; i < VI_ID_SIZE; i++)
        key = (key ^ id->b[i]) * 16777619; /* FNV-1a */
    return key;
}

static bool is_about_cpu(unsigned reason)
{
    return reason == PLACE_FEATURES || reason == PLACE_XEN;
}

/* ---- making a request ---- */

/* The guests of a request while it is made. */
struct draft {
    struct place_request *r;
    const struct place_guest *guest;
    unsigned n, group_of[PLACE_GUESTS];
    const struct place_host *host;
    unsigned n_hosts;
};

static const struct vi_id *pin_of(const struct place_guest *g)
{
    const struct policy_rule *rule = policy_rule_pins(&g->rules, &g->env, g->tag, NULL);

    return rule ? &rule->host : NULL;
}

static bool are_alike(const struct draft *d, const struct place_guest *a,
                      const struct place_guest *b)
{
    if (a->vcpus != b->vcpus || a->kb != b->kb || a->disk_kb != b->disk_kb ||
        !pin_of(a) != !pin_of(b) ||
        policy_rule_spreads(&a->rules, &a->env, a->tag) !=
            policy_rule_spreads(&b->rules, &b->env, b->tag))
        return false;

    bool may_differ = a->rules.n || b->rules.n || a->exclusion != b->exclusion;
    for (unsigned i = 0; may_differ && !pin_of(a) && i < d->n_hosts; i++)
        if (!place_permits(a, &d->host[i]).reason != !place_permits(b, &d->host[i]).reason)
            return false;
    return true;
}

static unsigned count_choices(const struct draft *d, const struct place_guest *g)
{
    unsigned n = 0;

    for (unsigned i = 0; i < d->n_hosts; i++)
        n += !place_permits(g, &d->host[i]).reason;
    return n;
}

/* Sorts the guests into groups: those with the least choice of hosts first, and then the largest.
 */
static void form_groups(struct draft *d)
{
    struct place_request *r = d->r;
    unsigned choices[PLACE_GUESTS], order[PLACE_GUESTS], first[PLACE_GROUPS];

    for (unsigned i = 0; i < d->n; i++) {
        unsigned at = i;

        choices[i] = count_choices(d, &d->guest[i]);
        for (; at > 0; at--) {
            unsigned o = order[at - 1];
            if (choices[o] != choices[i] ? choices[o] < choices[i]
                                         : d->guest[o].kb >= d->guest[i].kb)
                break;
            order[at] = o;
        }
        order[at] = i;
    }

    for (unsigned i = 0; i < d->n; i++) {
        const struct place_guest *g = &d->guest[order[i]];
        unsigned k = 0;

        while (k < r->n_groups && k < PLACE_GROUPS - 1 && !are_alike(d, g, &d->guest[first[k]]))
            k++;
        if (k == r->n_groups)
            first[r->n_groups++] = order[i];

        struct place_group *group = &r->group[d->group_of[order[i]] = k];
        group->guests++;
        group->vcpus = (unsigned)vi_greater(group->vcpus, g->vcpus);
        group->kb = vi_greater(group->kb, g->kb);
        group->disk_kb = vi_greater(group->disk_kb, g->disk_kb);
        group->spread |= policy_rule_spreads(&g->rules, &g->env, g->tag);
    }
}

static bool is_pinned(const struct draft *d, unsigned group)
{
    for (unsigned i = 0; i < d->n; i++)
        if (d->group_of[i] == group && !pin_of(&d->guest[i]))
            return false;
    return true;
}

/* Returns the verdict on a host for one group. A pinned group counts its guests that may be there,
 * and any other needs the host to suit all its guests. */
static struct place_entry judge(const struct draft *d, unsigned group, const struct place_host *h)
{
    struct place_entry e = {key_of_host(&h->id), .groups = (uint8_t)(1U << group)};
    struct place_verdict worst = {0};
    uint8_t permitted = 0;

    for (unsigned i = 0; i < d->n; i++) {
        if (d->group_of[i] != group)
            continue;

        struct place_verdict v = place_permits(&d->guest[i], h);
        if (!v.reason)
            permitted++;
        worst = v.reason ? v : worst;
    }

    if (permitted && is_pinned(d, group)) {
        e.most = permitted;
    } else if (worst.exclusion && worst.exclusion->cpu && is_about_cpu(worst.reason)) {
        e.key = key_of(h->load.cpu);
        e.reason = (uint8_t)worst.reason;
    } else {
        e.reason = (uint8_t)(is_about_cpu(worst.reason) ? PLACE_REFUSED : worst.reason);
    }
    return e;
}

static bool add_entry(struct place_request *r, struct place_entry e, unsigned most)
{
    for (struct place_entry *x = r->entry; x < r->entry + r->n_entries; x++)
        if (x->key == e.key && x->reason == e.reason && x->most == e.most) {
            x->groups |= e.groups;
            return true;
        }
    if (r->n_entries == most)
        return false;

    r->entry[r->n_entries++] = e;
    return true;
}

/* Lists the excluded hosts for groups whose `unlisted` is PLACE_FITS, and the permitted ones for
 * the others. Returns a bit for each group whose list is incomplete. */
static unsigned list_hosts(const struct draft *d, unsigned most)
{
    struct place_request *r = d->r;
    unsigned incomplete = 0;

    r->n_entries = 0;
    for (unsigned i = 0; i < d->n_hosts; i++)
        for (unsigned k = 0; k < r->n_groups; k++) {
            struct place_entry e = judge(d, k, &d->host[i]);

            if (!e.reason != !r->group[k].unlisted && !add_entry(r, e, most))
                incomplete |= e.groups;
        }
    return incomplete;
}

void place_request_of(struct place_request *r, const struct place_guest *guests, unsigned n,
                      const struct place_host *hosts, unsigned n_hosts, size_t bytes)
{
    VI_ASSERT(n <= PLACE_GUESTS && bytes >= PLACE_REQUEST_LEAST);
    struct draft d = {r, guests, n, .host = hosts, .n_hosts = n_hosts};
    bool excludes = false;

    memset(r, 0, sizeof *r);
    form_groups(&d);
    for (unsigned k = 0; k < r->n_groups; k++)
        r->group[k].unlisted = is_pinned(&d, k) ? PLACE_RULE : PLACE_FITS;

    size_t left = bytes - PLACE_FRAME_BYTES - r->n_groups * (size_t)PLACE_GROUP_BYTES;
    unsigned most = (unsigned)vi_lesser(left / PLACE_ENTRY_BYTES, PLACE_ENTRIES);
    do {
        unsigned incomplete = list_hosts(&d, most);

        excludes = false;
        for (unsigned k = 0; k < r->n_groups; k++)
            if (incomplete >> k & 1) {
                excludes |= r->group[k].unlisted == PLACE_FITS;
                r->group[k].unlisted = PLACE_UNLISTED;
            }
    } while (excludes);
}

/* ---- using a request ---- */

/* Returns the verdict on a host for one group. An exclusion outweighs any other entry. */
static struct place_entry entry_for(const struct place_request *r, unsigned group,
                                    const struct place_host *h)
{
    struct place_entry found = {.reason = (uint8_t)r->group[group].unlisted};
    uint32_t key = r->n_entries ? key_of_host(&h->id) : 0;

    for (const struct place_entry *e = r->entry; e < r->entry + r->n_entries; e++) {
        if (!(e->groups >> group & 1) ||
            e->key != (is_about_cpu(e->reason) ? key_of(h->load.cpu) : key))
            continue;
        if (e->reason)
            return *e;
        found = *e;
    }
    return found;
}

static uint64_t disk_kb_of(const struct place_host *h)
{
    return h->load.disk_known ? h->load.disk_free_kb : UINT64_MAX / 2;
}

enum place_reason place_request_filter(const struct place_request *r, const struct place_host *h)
{
    enum place_reason first = PLACE_FITS;

    for (unsigned k = r->n_groups; k-- > 0;) {
        first = entry_for(r, k, h).reason;
        if (!first && r->group[k].disk_kb > disk_kb_of(h))
            first = PLACE_DISK;
        if (!first)
            break;
    }
    return first < PLACE_REASONS ? first : PLACE_REFUSED;
}

static uint64_t times(uint64_t has, uint64_t each)
{
    return each ? has / each : PLACE_GUESTS;
}

/* What the guests that are assigned to a host so far take of it. */
struct use {
    unsigned guests, cpus, spread;
    uint64_t kb, disk_kb;
};

/* Returns how many guests of the group the host can take beside `used`. */
static unsigned slots_for(const struct place_request *r, unsigned k,
                          const struct place_allocation *a, const struct use *used)
{
    const struct place_group *g = &r->group[k];
    const struct place_entry e = entry_for(r, k, a->host);
    if (e.reason || used->spread & g->spread)
        return 0;

    uint64_t n = g->spread ? 1 : e.most ? e.most : g->guests;
    uint64_t by_disk = times(disk_kb_of(a->host) - used->disk_kb, g->disk_kb);
    n = vi_lesser(n, vi_lesser(g->guests, a->most - used->guests));
    n = vi_lesser(n,
                  vi_lesser(times(a->cpus - used->cpus, g->vcpus), times(a->kb - used->kb, g->kb)));
    return (unsigned)vi_lesser(n, by_disk + vi_excess(a->present, used->guests));
}

unsigned place_slots(const struct place_request *r, const struct place_allocation *a)
{
    unsigned n = 0;

    for (unsigned k = 0; k < r->n_groups; k++)
        n += slots_for(r, k, a, &(struct use){0});
    return (unsigned)vi_lesser(n, a->most);
}

bool place_assign(const struct place_request *r, struct place_allocation *a, unsigned n)
{
    unsigned left[PLACE_GROUPS], all = 0;

    for (unsigned k = 0; k < r->n_groups; k++)
        all += left[k] = r->group[k].guests;

    for (unsigned i = 0; i < n; i++) {
        struct use used = {0};

        for (unsigned k = 0; k < r->n_groups; k++) {
            const struct place_group *g = &r->group[k];
            unsigned taken =
                left[k] ? (unsigned)vi_lesser(slots_for(r, k, &a[i], &used), left[k]) : 0;

            used.disk_kb += vi_excess(taken, vi_excess(a[i].present, used.guests)) * g->disk_kb;
            used.guests += taken;
            used.cpus += taken * g->vcpus;
            used.kb += taken * g->kb;
            used.spread |= taken ? g->spread : 0U;
            left[k] -= taken;
        }
        all -= a[i].guests = used.guests;
    }
    return all == 0;
}
