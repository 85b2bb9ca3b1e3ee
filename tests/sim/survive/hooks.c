/* A host's store, and what the survive core asks about the host and its domain. */
#include <stdio.h>

#include "tests/sim/survive/world.h"

#define BELIEVED_ALIVE (8 * VI_SEC) /* the membership lags behind by so much */

const char *const sv_roles[SV_ROLES] = {"STANDBY", "TAKING", "OWNER", "EVICTED", "DISMISSED"};
const char *const sv_phases[SV_PHASES] = {"WATCHING", "PREPARING", "SETTLING", "HOLDING"};

int sv_store(struct sv_host *h, int kind, const struct vi_id *key, const uint8_t *data, size_t len)
{
    if (h->dying || (h->store_full && (kind == RECORD_HANDOVER || vi_rng_below(h->w->rng, 4))))
        return VI_EIO;
    if (len)
        records_put(&h->store, kind, key, data, len);
    else
        records_forget(&h->store, kind, key);
    return h->store_full ? VI_EIO : 0; /* a write that fails may be on the disk all the same */
}

static int save(void *arg, const struct survive_record *records, unsigned n)
{
    bool failed = false;
    for (const struct survive_record *r = records; r < records + n; r++)
        failed |= sv_store(arg, (int)r->kind, &r->key, r->data, r->len) != 0;
    return failed ? VI_EIO : 0;
}

static void facts(void *arg, const struct vi_id *id, struct survive_facts *out)
{
    const struct sv_host *h = arg;
    const struct sv_guest *guest = &h->w->guest[sv_guest_of(id)];
    const struct sv_place *p = &h->place[sv_guest_of(id)];
    *out = (struct survive_facts){
        .known = true,
        .wanted = guest->wanted,
        .here = p->domain != SV_ABSENT,
        .suspended = p->domain == SV_SUSPENDED,
        .kept = guest->kept && p->home,
        .starting = guest->kept && p->home && !p->domain && !guest->off,
        .ended = guest->off,
        .disks = guest->disks,
        .disk_failed = p->disk.failed || (guest->disks && !p->domain && p->disk.mark != SV_TRUE),
        .needs_copy = h->w->homes,
        .env = {{h->w->lives_apart ? (uint8_t)(7 * id->b[0]) : 0, 'e'}},
        .witnesses = h->w->witnesses,
        .order = guest->order,
        .epoch = p->epoch,
        .recipe = guest->recipe,
        .amends = guest->amends};
}

static unsigned propose(const struct sv_host *h, unsigned first, bool for_guests, struct vi_id *out)
{
    const struct sv_world *w = h->w;
    unsigned n = 0;
    for (unsigned i = 0; i < w->n_hosts && n < SURVIVE_CANDIDATES; i++) {
        const struct sv_host *o = &w->host[(first + i) % w->n_hosts];
        if ((o == h || sv_now(w) - o->heard_at < BELIEVED_ALIVE) &&
            !(for_guests && (o->no_hypervisor || o->drained)))
            out[n++] = o->id;
    }
    return n;
}

static unsigned witnesses(void *arg, const struct vi_id *env, struct vi_id *out)
{
    const struct sv_host *h = arg;
    return propose(h, h->w->first_witness + env->b[0], false, out);
}

static unsigned standbys(void *arg, const struct vi_id *guest, struct vi_id *out)
{
    const struct sv_host *h = arg;
    (void)guest;
    return propose(h, h->n + 1, true, out);
}

static enum survive_fitness fitness(void *arg, const struct survive_view *v, char why[SURVIVE_WHY])
{
    struct sv_host *h = arg;
    struct sv_place *p = &h->place[sv_guest_of(&v->entry->guest)];
    bool needs_copy = v->entry->disks && !vi_id_is_zero(&v->copy);
    bool has_copy = p->disk.mark == SV_STANDBY && vi_id_equal(&p->disk.id, &v->copy);
    /* A domain that a handover has brought since isn't one that the store has forgotten. */
    bool has_stray =
        p->forgotten && p->domain && !handover_has_guest(h->handovers, &v->entry->guest);
    if (needs_copy && !has_copy && !survive_lists(v->entry, &h->id, &v->copy) &&
        p->disk.mark != SV_TRUE && !handover_has_disk(h->handovers, &v->entry->guest)) {
        if (!h->dying)
            p->disk = (struct sv_disk){SV_STANDBY, v->copy, SV_TORN, .accepts = true};
        return SURVIVE_GETTING_READY;
    }
    if ((needs_copy && (!has_copy || p->disk.failed)) || has_stray) {
        snprintf(why, SURVIVE_WHY, "it can't have a copy");
        return SURVIVE_UNFIT;
    }
    if (v->as_target ? h->unready_target : h->unready_standby)
        return SURVIVE_GETTING_READY;
    return h->crowded || (h->drained && !v->entry->disks) ? SURVIVE_CROWDED : SURVIVE_FIT;
}

static enum survive_mirror mirror(void *arg, const struct vi_id *guest, const struct vi_id *copy,
                                  char why[SURVIVE_WHY])
{
    (void)why;
    const struct sv_place *p = &((struct sv_host *)arg)->place[sv_guest_of(guest)];
    const struct sv_mirror *m = vi_id_equal(&p->mirror.id, copy) ? &p->mirror : &p->successor;
    if (!vi_id_equal(&m->id, copy) || m->flow == SV_NO_MIRROR || m->flow == SV_HOLDS)
        return SURVIVE_MIRROR_BROKEN;
    if (m->flow == SV_SYNCED)
        return SURVIVE_MIRROR_SYNCED;
    return m->flow == SV_WHOLE ? SURVIVE_MIRROR_WHOLE : SURVIVE_MIRROR_COPYING;
}

static bool owner_is_absent(void *arg, const struct survive_entry *e)
{
    const struct sv_host *h = arg;
    return sv_now(h->w) - sv_host_of(h->w, &e->owner.host)->heard_at >= BELIEVED_ALIVE;
}

static vi_time wall(void *arg)
{
    return sv_now(((struct sv_host *)arg)->w) + 1;
}

static void fault(void *arg, const char *name)
{
    struct sv_host *h = arg;
    if (h->w->reached && !h->dying)
        h->w->reached(h->w->arg, h, name);
}

static void changed(void *arg, enum survive_role was_role, enum survive_phase was_phase,
                    enum survive_role role, enum survive_phase phase)
{
    struct sv_host *h = arg;
    sv_trace(h, "%s, %s", sv_roles[role], sv_phases[phase]);
    h->w->steps.role[was_role] |= (unsigned)(role != was_role) << role;
    h->w->steps.phase[was_phase] |= (unsigned)(phase != was_phase) << phase;
}

struct survive_hooks sv_hooks(struct sv_host *h)
{
    return (struct survive_hooks){.arg = h,
                                  .save = save,
                                  .facts = facts,
                                  .witnesses = witnesses,
                                  .standbys = standbys,
                                  .fitness = fitness,
                                  .mirror = mirror,
                                  .owner_is_absent = owner_is_absent,
                                  .wall = wall,
                                  .fault = fault,
                                  .changed = changed};
}
