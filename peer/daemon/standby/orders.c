/* Asks the agent to do the same to all disks of a guest. An order is answered when this host's list
 * of disks shows its result. */
#include "peer/daemon/standby/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/base/err.h"

#define SECTORS_A_MIB 2048

struct order {
    struct daemon *d;
    struct mirror *prepares; /* NULL for any other order */
    unsigned left;           /* missing answers, and one while it is being asked */
    int err;
    char why[HANDOVER_WHY];
    hv_done *done;
    void *arg;
};

/* Returns NULL if it has called done already. */
static struct order *order_new(struct daemon *d, const struct standby_disks *disks, hv_done *done,
                               void *arg)
{
    struct order *o = NULL;

    if (!disks->n)
        done(arg, 0, "");
    else if (!host_disks(d)->ops)
        done(arg, VI_EUNSUPPORTED, "this host has no writable disks");
    else if (!(o = malloc(sizeof *o)))
        done(arg, VI_ENOMEM, "out of memory");
    else
        *o = (struct order){.d = d, .left = 1, .done = done, .arg = arg};
    return o;
}

static void note(struct order *o, int err, const char *why)
{
    if (!err || o->err)
        return;
    o->err = err;
    snprintf(o->why, sizeof o->why, "%s", why);
}

static void on_listed(void *arg, int err)
{
    struct order *o = arg;

    note(o, err, STANDBY_NO_AGENT);
    if (o->prepares) {
        o->prepares->begun |= !o->err;
        mirror_unref(o->prepares);
    }

    o->done(o->arg, o->err, o->why);
    free(o);
}

static void on_answer(void *arg, int err, const char *detail)
{
    struct order *o = arg;

    note(o, err, detail);
    if (--o->left)
        return;
    err = o->err == VI_ECANCELED ? o->err : host_disks_ask(o->d, on_listed, o);
    if (err)
        on_listed(o, err);
}

static void asked(struct order *o, int err)
{
    o->left += !err;
    note(o, err, STANDBY_NO_AGENT);
}

static void ask_all(struct order *o, const struct standby_disks *disks, const struct vi_id *copy,
                    enum disk_step step)
{
    struct disks *s = host_disks(o->d)->ops;

    for (unsigned i = 0; i < disks->n; i++) {
        const struct vi_id *id = &disks->disk[i].id;
        asked(o, s->ops->standby_step(s, copy && !vi_id_is_zero(copy) ? copy : id, id, step,
                                      on_answer, o));
    }
    on_answer(o, 0, "");
}

static void step_all(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                     enum disk_step step, hv_done *done, void *arg)
{
    struct order *o = order_new(d, disks, done, arg);
    if (o)
        ask_all(o, disks, copy, step);
}

void standby_stay(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                  const struct vi_id *owner, bool equal, hv_done *done, void *arg)
{
    struct order *o = order_new(d, disks, done, arg);

    if (!o)
        return;

    mirrors_forget(d, &disks->guest, NULL);
    o->prepares = mirror_new(d, disks, copy, owner, MIRROR_STANDBY);
    if (o->prepares)
        o->prepares->refs++;
    else
        note(o, VI_ENOMEM, "out of memory");
    ask_all(o, disks, copy, equal ? DISK_STEP_STAY_EQUAL : DISK_STEP_STAY);
}

void standby_unmirror(struct daemon *d, const struct standby_disks *disks, hv_done *done, void *arg)
{
    mirrors_forget(d, &disks->guest, NULL);
    step_all(d, disks, NULL, DISK_STEP_RELEASE, done, arg);
}

void standby_switch(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                    hv_done *done, void *arg)
{
    struct mirror *m = mirror_of_copy(d, copy, true);

    if (m)
        m->succeeds = m->frozen = false;
    mirrors_forget(d, &disks->guest, m);
    step_all(d, disks, copy, DISK_STEP_SWITCH, done, arg);
}

void standby_retire(struct daemon *d, const struct standby_disks *disks, hv_done *done, void *arg)
{
    mirrors_forget(d, &disks->guest, NULL);
    step_all(d, disks, NULL, DISK_STEP_RETIRE, done, arg);
}

void standby_promote(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                     hv_done *done, void *arg)
{
    mirror_forget(mirror_of_copy(d, copy, false));
    step_all(d, disks, copy, DISK_STEP_PROMOTE, done, arg);
}

void standby_discard(struct daemon *d, const struct standby_disks *disks, hv_done *done, void *arg)
{
    mirror_forget(mirror_of_guest(d, &disks->guest, false));
    step_all(d, disks, NULL, DISK_STEP_DISCARD, done, arg);
}

/* The agent doesn't know which room is promised to guests that are on their way. It finds out
 * itself whether a disk's home has room. */
static void check_room(struct order *o, const struct standby_disks *disks)
{
    uint64_t needed = 0, room = host_disks(o->d)->room,
             promised = host_disk_room_promised(o->d, NULL);
    char why[HANDOVER_WHY];

    for (unsigned i = 0; i < disks->n; i++) {
        const struct disk_info *k = host_disk(o->d, &disks->disk[i].id);
        if (k && k->record.sectors <= disks->disk[i].sectors && host_disk_is_beside_pool(o->d, k))
            continue;
        if (k ? disk_gives_way(&k->record) : !*disk_demand_read(disks->disk[i].wish, NULL))
            needed += disks->disk[i].sectors;
    }

    room = room > promised ? room - promised : 0;
    snprintf(why, sizeof why, "its disks need %llu MiB, and this host has %llu MiB free for disks",
             (unsigned long long)needed / SECTORS_A_MIB, (unsigned long long)room / SECTORS_A_MIB);
    if (host_disks(o->d)->known && needed > room)
        note(o, VI_EFULL, why);
}

void standby_prepare(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                     const struct vi_id *owner, hv_done *done, void *arg)
{
    struct disks *s = host_disks(d)->ops;
    struct mirror *m = mirror_of_copy(d, copy, false);
    struct order *o = order_new(d, disks, done, arg);

    if (!o)
        return;

    if (!m || m->state == STANDBY_BROKEN || !vi_id_equal(&m->peer, owner))
        m = mirror_new(d, disks, copy, owner, MIRROR_STANDBY);
    if (m)
        m->refs++;
    else
        note(o, VI_ENOMEM, "out of memory");

    o->prepares = m;
    check_room(o, disks);
    for (unsigned i = 0; i < disks->n && !o->err; i++) {
        const struct handover_disk *k = &disks->disk[i];
        asked(o, s->ops->standby_place(s, copy, &k->id, k->name, k->sectors, k->generation, k->wish,
                                       on_answer, o));
    }
    on_answer(o, 0, "");
}

bool standby_has(const struct daemon *d, const struct standby_disks *disks,
                 const struct vi_id *copy)
{
    for (unsigned i = 0; i < disks->n; i++) {
        const struct disk_info *k = host_disk(d, &disks->disk[i].id);
        /* A takeover that was interrupted has made some of them true copies already. */
        if (!k || (k->record.kind != DISK_STANDBY && k->record.kind != DISK_TRUE) ||
            !vi_id_equal(&k->record.by, copy))
            return false;
    }
    return true;
}
