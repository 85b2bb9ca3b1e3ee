/* A mirror at the guest's host, from its first stream until it is whole, and the watch for a silent
 * standby. No disk holds before all of the guest's disks are in sync. */
#include "peer/daemon/standby/internal.h"

#include <stdio.h>

#include "peer/base/log.h"
#include "peer/base/text.h"

/* The agent asks the standby something every 2 s, and a slow one sends signs of life. */
#define SILENCE      (8 * VI_SEC)
#define OPENING      (45 * VI_SEC) /* each host may have to try every way to the other */
#define LOOK_EVERY   (VI_SEC / 2)
#define LONG_WAIT    (40 * VI_MSEC)
#define LOOKS        24 /* by which a standby's speed is judged */
#define DIALS        8  /* disks between two looks; agents and listeners refuse large bursts */
#define SLOW_FROM    (LOOKS / 2) /* looks with a long wait make a standby slow */
#define SLOW_DOWN_TO (LOOKS / 4) /* and so many keep it so */
/* After a longer gap this process has stood still, which isn't the standby's fault. */
#define GAP_MAX (2 * VI_SEC)

static void on_held(void *arg, int err, const char *detail)
{
    struct mirror *m = arg;

    if (err)
        mirror_break(m, detail);
    if (m->state == STANDBY_COPYING && ++m->held == m->n) {
        m->state = STANDBY_WHOLE;
        m->d->standby->changes++;
        host_disks_changed(m->d);
    }
    mirror_unref(m);
}

static void hold_all(struct mirror *m)
{
    struct disks *s = host_disks(m->d)->ops;

    for (unsigned i = 0; i < m->n && m->state == STANDBY_COPYING; i++)
        if (s->ops->standby_step(s, &m->copy, &m->disk[i].disk.id, DISK_STEP_HOLD, on_held, m))
            mirror_break(m, STANDBY_NO_AGENT);
        else
            m->refs++;
}

static void on_synced(void *arg, int err, const char *detail)
{
    struct mirror_disk *k = arg;
    struct mirror *m = k->mirror;

    if (err)
        mirror_break(m, detail);
    if (m->state == STANDBY_COPYING) {
        k->in_sync = k->disk.sectors;
        net_dial_limit(disk_line_data(&k->line), 0);
        vi_log(VI_LOG_INFO, "standby", "disk %s is in sync on %s, after %llu KiB", k->disk.name,
               net_member_name(m->d, &m->peer),
               (unsigned long long)disk_line_bytes(&k->line, DISK_DATA) / 1024);
        if (++m->synced == m->n && !m->succeeds)
            hold_all(m);
        m->d->standby->changes += m->succeeds;
    }
    mirror_unref(m);
}

static void on_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    (void)to_copy;
    ((struct mirror_disk *)arg)->in_sync = in_sync < sectors ? in_sync : sectors;
}

void mirror_begin_copy(struct mirror_disk *k)
{
    struct mirror *m = k->mirror;
    struct disks *s = host_disks(m->d)->ops;
    int fd, signs;

    if (!disk_line_take(&k->line, &fd, &signs))
        return;

    if (s->ops->standby_mirror(s, &m->copy, &k->disk.id, fd, signs, on_progress, on_synced, k))
        mirror_break(m, STANDBY_NO_AGENT);
    else
        m->refs++;
}

static void dial(struct mirror *m)
{
    char why[HANDOVER_WHY];

    if (m->d->standby->dialed >= DIALS)
        return;

    m->d->standby->dialed += m->n;
    m->begun = true;
    for (unsigned i = 0; i < m->n && m->state == STANDBY_COPYING; i++) {
        m->disk[i].line.bandwidth = (uint64_t)m->d->cfg.migration_bandwidth * 1024 / m->n;
        if (disk_line_dial(&m->disk[i].line, why, sizeof why))
            mirror_break(m, why);
    }
}

static unsigned mirrored_disks(const struct daemon *d)
{
    const struct mirror *m;
    unsigned n = 0;
    LIST_FOREACH (m, &d->standby->mirrors, link)
        n += m->source && m->state != STANDBY_BROKEN ? m->n : 0;
    return n;
}

static void begin(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                  const struct vi_id *host, enum mirror_side side)
{
    struct mirror *m = mirror_of_copy(d, copy, true);
    char full[HANDOVER_WHY];

    if ((m && m->state != STANDBY_BROKEN) || !(m = mirror_new(d, disks, copy, host, side)))
        return;

    snprintf(full, sizeof full, "a host can't mirror more than %d disks to standbys",
             DISK_STANDBYS_MAX);
    if (!m->n)
        m->state = STANDBY_WHOLE;
    else if (!host_disks(d)->ops)
        mirror_break(m, STANDBY_NO_AGENT);
    else if (mirrored_disks(d) > DISK_STANDBYS_MAX)
        mirror_break(m, full);
    else
        dial(m);
}

void standby_mirror(struct daemon *d, const struct standby_disks *disks, const struct vi_id *copy,
                    const struct vi_id *host)
{
    begin(d, disks, copy, host, MIRROR_SOURCE);
}

/* ---- a successor ---- */

void standby_mirror_beside(struct daemon *d, const struct standby_disks *disks,
                           const struct vi_id *copy, const struct vi_id *host)
{
    begin(d, disks, copy, host, MIRROR_SUCCESSOR);
}

void standby_abandon(struct daemon *d, const struct vi_id *copy)
{
    mirror_forget(mirror_of_copy(d, copy, true));
}

void standby_freeze(struct daemon *d, const struct vi_id *copy)
{
    struct mirror *m = mirror_of_copy(d, copy, true);

    if (!m || m->frozen)
        return;
    m->frozen = true;
    hold_all(m);
}

/* ---- watching ---- */

static void listen_to(struct mirror_disk *k, vi_time passed)
{
    uint64_t heard =
        disk_line_bytes(&k->line, DISK_REPLIES) + disk_line_bytes(&k->line, DISK_HASHES);

    k->silent = heard == k->heard ? k->silent + passed : 0;
    k->heard = heard;
    if (k->silent >= (heard ? SILENCE : OPENING))
        mirror_break(k->mirror, "the standby doesn't answer");
}

static void judge_speed(struct mirror *m, vi_time now)
{
    bool waits = false, was_slow = m->slow;

    for (unsigned i = 0; i < m->n; i++)
        waits |= disk_line_waits(&m->disk[i].line, now) > LONG_WAIT;

    m->waited = (m->waited << 1 | waits) & ((1U << LOOKS) - 1);
    m->slow = __builtin_popcount(m->waited) >= (was_slow ? SLOW_DOWN_TO : SLOW_FROM);
    m->d->standby->changes += m->slow != was_slow;
}

static void count_failed(struct daemon *d)
{
    const struct host_disks *all = host_disks(d);
    unsigned n = 0;

    for (unsigned i = 0; i < all->n; i++)
        n += all->disk[i].hold == DISK_OWN_FAILED;
    d->standby->changes += n != d->standby->own_failed;
    d->standby->own_failed = n;
}

void standby_turn(struct daemon *d, vi_time now)
{
    vi_time passed = now - d->standby->looked_at;
    struct mirror *m;

    if (passed < LOOK_EVERY)
        return;

    if (passed > GAP_MAX)
        passed = GAP_MAX;
    d->standby->looked_at = now;
    d->standby->dialed = 0;
    count_failed(d);
    mirrors_return(d, now);

    LIST_FOREACH (m, &d->standby->mirrors, link) {
        if (!m->source || m->state == STANDBY_BROKEN)
            continue;
        for (unsigned i = 0; m->begun && i < m->n; i++)
            listen_to(&m->disk[i], passed);
        if (m->state == STANDBY_WHOLE)
            judge_speed(m, now);
        if (!m->begun)
            dial(m);
    }
}

/* ---- telling ---- */

void standby_figures(const struct daemon *d, const struct vi_id *copy, struct standby_figures *out)
{
    const struct mirror *m = mirror_of_copy(d, copy, true);

    *out = (struct standby_figures){.state = m ? m->state : STANDBY_BROKEN, .slow = m && m->slow};
    snprintf(out->why, sizeof out->why, "%s", m ? m->why : "");
    if (m && m->unsure)
        out->state = STANDBY_COPYING;
    out->synced = m && m->succeeds && m->state == STANDBY_COPYING && m->synced == m->n;

    for (unsigned i = 0; m && i < m->n; i++) {
        out->bytes += disk_line_bytes(&m->disk[i].line, DISK_DATA);
        out->in_sync += m->disk[i].in_sync;
        out->sectors += m->disk[i].disk.sectors;
    }
}

bool standby_is_mirrored(const struct daemon *d, const struct vi_id *guest)
{
    return mirror_of_guest(d, guest, true) != NULL;
}

bool standby_own_failed(const struct daemon *d, const struct vi_id *guest)
{
    const struct host_disks *all = host_disks(d);

    for (unsigned i = 0; i < all->n; i++) {
        const struct vi_id *id = &all->disk[i].record.id;
        const struct hv_guest *g;
        if (all->disk[i].hold != DISK_OWN_FAILED)
            continue;
        g = host_disk_guest(d, id);
        if ((g && vi_id_equal(&g->uuid, guest)) || mirror_disk(mirror_of_guest(d, guest, true), id))
            return true;
    }
    return false;
}

static const struct mirror_disk *sent(struct daemon *d, const struct vi_id *disk, bool succeeds)
{
    struct mirror *m;

    LIST_FOREACH (m, &d->standby->mirrors, link)
        if (m->source && m->succeeds == succeeds && m->state != STANDBY_BROKEN &&
            mirror_disk(m, disk))
            break;
    return mirror_disk(m, disk);
}

static void add_progress(struct daemon *d, const struct mirror_disk *k, char *out, size_t cap)
{
    vi_text_add(out, cap, ", being mirrored to %s, %llu %%", net_member_name(d, &k->mirror->peer),
                (unsigned long long)(100 * k->in_sync / k->disk.sectors));
}

void standby_text(struct daemon *d, const struct disk_info *disk, char *out, size_t cap)
{
    const struct mirror_disk *k = sent(d, &disk->record.id, false),
                             *next = sent(d, &disk->record.id, true);

    out[0] = '\0';
    if (disk->hold == DISK_OWN_FAILED)
        snprintf(out, cap, ", has failed");
    else if (!k)
        snprintf(out, cap, "%s",
                 disk->hold == DISK_HELD ? ", its standby is lost: writes wait" : "");
    else if (k->mirror->state == STANDBY_WHOLE)
        snprintf(out, cap, ", mirrored to %s", net_member_name(d, &k->mirror->peer));
    else
        add_progress(d, k, out, cap);

    if (next)
        add_progress(d, next, out, cap);
}
