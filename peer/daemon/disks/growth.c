/* Enlarges true copies: at `violin disk grow`, or because somebody has enlarged the volume or file
 * below one.
 *
 * Disks grow one after another. While it is a disk's turn, its growth is a job. Then its guest
 * isn't offered to another host, and peer/daemon/protect/ gives up its standby copy, because a
 * mirror has a fixed size. When the witnesses have recorded that, the agent enlarges the disk. The
 * turn ends when the list of disks shows the new size. */
#include "peer/daemon/disks/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/federation/visitors.h"

#define WHY         400
#define SECTORS_MIB 2048
#define WAIT_MOST   (30 * VI_SEC) /* for the end of a mirror */
#define ASK_AGAIN   (VI_SEC / 2)
/* After a failure. Each try may cost a protected guest its standby copy for a while. */
#define NOTICE_AGAIN (10 * VI_MIN)

/* ---- may it grow? ---- */

static int admit(struct daemon *d, const struct vi_id *disk, char why[WHY])
{
    return host_job_admit(d, job_for_disk(d, JOB_DISK_GROW, disk), why, WHY);
}

static int check_state(const struct disk_info *k, char why[WHY])
{
    const char *name = k->record.name;

    if (k->record.kind != DISK_TRUE)
        snprintf(why, WHY,
                 "only the primary copy of %s can grow: `violin disk show %s` says where it is",
                 name, name);
    else if (k->hold == DISK_OWN_FAILED)
        snprintf(why, WHY, "%s has failed on this host: wait until its guest has failed over",
                 name);
    else
        return 0;
    return VI_ESTATE;
}

static bool agent_can_enlarge(const struct disk_info *k)
{
    struct home_wish adopted;
    enum home_kind kind =
        home_wish_decode(&adopted, k->adopted) ? adopted.home.kind : k->record.home.kind;

    return k->in_file || k->volume[0] || kind == HOME_FILE || kind == HOME_LVM || kind == HOME_THIN;
}

static int check_size(struct daemon *d, const struct disk_info *k, uint64_t sectors, char why[WHY])
{
    const struct disk_record *r = &k->record;
    uint64_t room = host_disks(d)->room, promised = host_disk_room_promised(d, NULL);
    char advice[DISK_ADVICE];

    room = room > promised ? room - promised : 0;
    if (sectors < r->sectors)
        return vi_fail(VI_EINVAL, why, WHY,
                       "%s has %llu MiB, and a disk never shrinks: give its new, larger size",
                       r->name, (unsigned long long)r->sectors / SECTORS_MIB);
    if (sectors > r->sectors && !agent_can_enlarge(k) && (k->direct || sectors > k->capacity))
        return vi_fail(VI_EUNSUPPORTED, why, WHY, "Violin can't enlarge %s: %s, and %s", r->name,
                       disk_growth_advice(r, sectors, advice),
                       k->direct || disk_is_qcow2(r) ? "Violin notices the new size"
                                                     : "then repeat this command");
    /* `room` is that of the storage for new disks. The agent judges any other. */
    if (!r->below[0] && !k->volume[0] == !host_disks(d)->pool.name[0] &&
        sectors > k->capacity + room)
        return vi_fail(VI_EFULL, why, WHY, "%s needs %llu MiB more, and `%s` has room for %llu MiB",
                       r->name, (unsigned long long)(sectors - k->capacity) / SECTORS_MIB,
                       k->volume[0] ? "disk-pool" : "disk-folder",
                       (unsigned long long)room / SECTORS_MIB);
    return 0;
}

/* False: the call has its error. */
static bool fits_grant(struct daemon *d, struct rpc_call *call, const struct disk_info *k,
                       uint64_t bytes)
{
    const struct grant_size size = {.disk_mib = (uint32_t)(bytes >> 20)};
    struct found_guest g;
    char why[WHY];

    if (host_find_by_disk(d, &k->record.id, &g) && g.kept &&
        envs_check_limits(visitor_granted_env(d, &g.uuid, g.name), 0, &size, why, sizeof why))
        return rpc_refuse(call, VI_EAUTH, "%s", why);
    return true;
}

static int check(struct daemon *d, const struct disk_info *k, uint64_t sectors, char why[WHY])
{
    if (!k)
        return vi_fail(VI_ENOTFOUND, why, WHY, "the disk was removed meanwhile");
    int err = check_state(k, why);
    return err ? err : check_size(d, k, sectors, why);
}

/* ---- the end of a turn ---- */

static void answer(struct daemon *d, const struct disk_growth *g, const struct disk_info *k)
{
    struct vi_writer *w = rpc_begin_map(g->call);
    disks_write(d, w, k);
    put_uint(w, "former_size", g->former * DISK_SECTOR);
    put_bool(w, "standby_renewed", g->had_standby);
    put_bool(w, "changed", k->record.sectors != g->former);
    rpc_end(g->call);
}

static void next(struct daemon *d)
{
    struct disk_orders *o = d->disk_orders;

    memmove(o->growth, o->growth + 1, --o->n_growths * sizeof *o->growth);
}

static void fail(struct daemon *d, int err, const char *why)
{
    const struct disk_growth *g = d->disk_orders->growth;

    if (g->call) {
        const struct disk_info *k = host_disk(d, &g->id);
        bool is_elsewhere = !k || k->record.kind != DISK_TRUE;

        rpc_error_for(g->call, is_elsewhere ? VI_DISK_NOT_HERE : VI_BY_CODE, err, "%s", why);
    } else if (err != VI_ECANCELED) {
        daemon_tell(d, EVENT_OF_DISK, g->name, "disk %s can't take its new size yet: %s", g->name,
                    why);
        d->disk_orders->next_notice = daemon_now() + NOTICE_AGAIN;
    }
    next(d);
}

static void succeed(struct daemon *d, const struct disk_info *k)
{
    const struct disk_growth *g = d->disk_orders->growth;

    if (k->record.sectors > g->former)
        daemon_tell(d, EVENT_OF_DISK, g->name, "disk %s has grown to %llu MiB%s%s", g->name,
                    (unsigned long long)k->record.sectors / SECTORS_MIB,
                    g->call ? "" : ", as its volume or file has",
                    g->had_standby ? "; its standby copy must catch up" : "");
    if (g->call)
        answer(d, g, k);
    next(d);
}

/* ---- a turn ---- */

static void on_listed(void *arg, int err)
{
    struct daemon *d = arg;
    struct disk_growth *g = d->disk_orders->growth;
    const struct disk_info *k = host_disk(d, &g->id);

    g->asking = false;
    if (err)
        g->again = daemon_now() + ASK_AGAIN;
    else if (g->err || !k)
        fail(d, g->err ? g->err : VI_ENOTFOUND, g->err ? g->why : "the disk was removed meanwhile");
    else
        succeed(d, k);
}

/* The disk may have grown even after an error, so the list is needed in any case. */
static void on_grown(void *arg, int err, const char *detail)
{
    struct disk_growth *g = ((struct daemon *)arg)->disk_orders->growth;

    g->asking = false;
    g->answered = err != VI_EAGAIN;
    g->again = g->answered ? 0 : daemon_now() + ASK_AGAIN;
    g->err = err;
    snprintf(g->why, sizeof g->why, "%s", detail[0] ? detail : vi_strerror(err));
}

/* After a success the turn goes on as for any other disk. */
static void on_rebound(void *arg, int err, const char *detail)
{
    struct disk_growth *g = ((struct daemon *)arg)->disk_orders->growth;

    if (err)
        on_grown(arg, err, detail);
    else
        g->asking = false;
}

/* From then on, other jobs must make way for it. */
static bool is_a_job(const struct disk_growth *g)
{
    return g->until && g->sectors > g->former;
}

static void try_to_grow(struct daemon *d, struct disk_growth *g, vi_time now,
                        disks_has_standby *has_standby)
{
    struct disks *all = host_disks(d)->ops;
    const struct disk_info *k = host_disk(d, &g->id);
    char why[WHY];
    int err = is_a_job(g) ? 0 : admit(d, &g->id, why);

    if (!err)
        err = check(d, k, g->sectors, why);
    if (err) {
        fail(d, err, why);
        return;
    }
    if (!g->until) {
        g->until = now + WAIT_MOST;
        g->former = k->record.sectors;
        g->guest = job_for_disk(d, JOB_DISK_GROW, &g->id).job.guest;
    }

    bool waits = g->sectors > g->former && has_standby(d, &g->id);
    g->had_standby |= waits;
    if (now > g->until)
        fail(d, VI_ETIMEDOUT,
             waits ? "its standby copy can't be given up, because its witnesses don't answer: see "
                     "`violin status`"
                   : "it is still being copied: try again in a moment");
    else if (g->sectors == g->former && (k->hold != DISK_FREE || k->direct))
        succeed(d, k);
    else if (!waits && k->direct)
        g->asking = !host_disk_rebind(d, &g->id, on_rebound, d);
    else if (!waits)
        g->asking = !all->ops->grow(all, &g->id, g->sectors, on_grown, d);
}

static bool enqueue(struct daemon *d, const struct disk_info *k, uint64_t sectors,
                    struct rpc_call *call)
{
    struct disk_orders *o = d->disk_orders;

    if (o->n_growths == DISK_GROWTHS)
        return false;
    struct disk_growth *g = &o->growth[o->n_growths++];
    *g = (struct disk_growth){.id = k->record.id, .sectors = sectors, .call = call};
    memcpy(g->name, k->record.name, sizeof g->name);
    return true;
}

/* A volume that Violin has made may be larger than it was asked for. */
static bool was_enlarged(const struct disk_info *k)
{
    return k->capacity >
           k->record.sectors + (k->record.made && !k->in_file ? HOME_ROUNDED_MOST : 0);
}

static void notice(struct daemon *d)
{
    const struct host_disks *all = host_disks(d);
    char why[WHY];

    for (const struct disk_info *k = all->disk; k < all->disk + all->n; k++)
        if (!k->direct && was_enlarged(k) && !check(d, k, k->capacity, why) &&
            !admit(d, &k->record.id, why))
            (void)enqueue(d, k, k->capacity, NULL);
}

void disks_growth_turn(struct daemon *d, vi_time now, disks_has_standby *has_standby)
{
    struct disk_orders *o = d->disk_orders;
    struct disk_growth *g = o->growth;

    if (!o->n_growths && now >= o->next_notice)
        notice(d);
    if (!o->n_growths || g->asking || now < g->again)
        return;
    if (g->answered)
        g->asking = !host_disks_ask(d, on_listed, d);
    else
        try_to_grow(d, g, now, has_standby);
}

void disks_report_growth(const struct daemon *d, const struct guest_job *about,
                         struct job_search *s)
{
    const struct disk_growth *g = d->disk_orders->growth;

    (void)about;
    if (d->disk_orders->n_growths && is_a_job(g))
        host_job_report(s, &(struct host_job){.is = {JOB_DISK_GROW, g->guest, 1, {g->id}}});
}

void disks_growth_close(struct daemon *d)
{
    struct disk_orders *o = d->disk_orders;

    for (unsigned i = 0; o && i < o->n_growths; i++) {
        if (o->growth[i].call)
            rpc_error(o->growth[i].call, VI_ECANCELED, "the peer is ending");
        o->growth[i].call = NULL;
    }
}

/* ---- the method ---- */

void disks_do_disk_grow(struct daemon *d, struct rpc_call *call)
{
    const char *text = rpc_text(call, "disk");
    uint64_t size = rpc_number(call, "size");
    const struct disk_info *k;

    if (!(k = disks_named(d, call, text)) || !fits_grant(d, call, k, size))
        return;
    if (!size)
        rpc_error(call, VI_EINVAL, "how large? Give the disk's new size, such as 20G");
    else if (!enqueue(d, k, disks_sectors_for(size), call))
        rpc_error(call, VI_EFULL, "%d disks are growing already: try again when one is done",
                  DISK_GROWTHS);
}
