/* The list of mirrors from and to this host, and the streams that come in for them. */
#include "peer/daemon/standby/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"

#define PURPOSE (2 * VI_ID_SIZE + 1) /* the copy, the way, the disk */

_Static_assert(BULK_LASTING_MAX >= DISK_WAYS * DISK_STANDBYS_MAX, "each stream needs a place");

struct standby *standby_new(void)
{
    return calloc(1, sizeof(struct standby));
}

struct mirror *mirror_of_copy(const struct daemon *d, const struct vi_id *copy, bool source)
{
    struct mirror *m;
    LIST_FOREACH (m, &d->standby->mirrors, link)
        if (!m->forgotten && m->source == source && vi_id_equal(&m->copy, copy))
            break;
    return m;
}

struct mirror *mirror_of_guest(const struct daemon *d, const struct vi_id *guest, bool source)
{
    struct mirror *m;
    LIST_FOREACH (m, &d->standby->mirrors, link)
        if (!m->forgotten && m->source == source && vi_id_equal(&m->guest, guest))
            break;
    return m;
}

struct mirror_disk *mirror_disk(struct mirror *m, const struct vi_id *id)
{
    for (unsigned i = 0; m && i < m->n; i++)
        if (vi_id_equal(&m->disk[i].disk.id, id))
            return &m->disk[i];
    return NULL;
}

struct vi_id standby_copy_of(const struct daemon *d, const struct vi_id *disk)
{
    struct mirror *m;
    LIST_FOREACH (m, &d->standby->mirrors, link)
        if (!m->forgotten && m->source && !m->succeeds && mirror_disk(m, disk))
            return m->copy;
    return (struct vi_id){0};
}

static void on_listed(void *arg, int err)
{
    struct mirror *m = arg;

    (void)err;
    m->unsure = false;
    m->d->standby->changes++;
    mirror_unref(m);
}

/* A frozen successor takes the present standby with it. If this host's disk has made it fail, that
 * must be known first, so that the standby gets the guest instead. */
static void find_cause(struct mirror *m)
{
    m->unsure = true;
    m->refs++;
    if (host_disks_ask(m->d, on_listed, m)) {
        m->unsure = false;
        m->refs--;
    }
}

void mirror_break(struct mirror *m, const char *why)
{
    if (m->state == STANDBY_BROKEN)
        return;

    m->state = STANDBY_BROKEN;
    snprintf(m->why, sizeof m->why, "%s", why ? why : "the mirror was ended");
    if (why)
        vi_log(VI_LOG_INFO, "standby", "the mirror of disk %s %s %s has ended: %s",
               m->disk[0].disk.name, m->source ? "to" : "from", net_member_name(m->d, &m->peer),
               why);

    for (unsigned i = 0; i < m->n; i++)
        disk_line_end(&m->disk[i].line);
    if (why && m->frozen)
        find_cause(m);
    m->d->standby->changes++;
    host_disks_changed(m->d);
}

void mirror_unref(struct mirror *m)
{
    if (--m->refs)
        return;
    LIST_REMOVE(m, link);
    free(m);
}

void mirror_forget(struct mirror *m)
{
    if (!m)
        return;
    mirror_break(m, NULL);
    m->forgotten = true;
    mirror_unref(m);
}

void mirrors_forget(struct daemon *d, const struct vi_id *guest, const struct mirror *kept)
{
    for (struct mirror *m = LIST_FIRST(&d->standby->mirrors), *next; m; m = next) {
        next = LIST_NEXT(m, link);
        if (m != kept && m->source && !m->forgotten && vi_id_equal(&m->guest, guest))
            mirror_forget(m);
    }
}

static void on_stream_done(void *arg, enum disk_way way, int err, const char *why)
{
    (void)way;
    mirror_break(arg, err ? why : "a root process has closed the stream");
    mirror_unref(arg);
}

struct mirror *mirror_new(struct daemon *d, const struct standby_disks *disks,
                          const struct vi_id *copy, const struct vi_id *peer, enum mirror_side side)
{
    struct mirror *m = malloc(sizeof *m);
    bool source = side != MIRROR_STANDBY;

    if (side == MIRROR_SOURCE)
        mirrors_forget(d, &disks->guest, NULL);
    if (side == MIRROR_STANDBY)
        mirror_forget(mirror_of_guest(d, &disks->guest, false));
    if (!m)
        return NULL;

    *m = (struct mirror){.d = d,
                         .guest = disks->guest,
                         .copy = *copy,
                         .peer = *peer,
                         .source = source,
                         .succeeds = side == MIRROR_SUCCESSOR,
                         .refs = 1,
                         .state = STANDBY_COPYING,
                         .n = disks->n};

    for (unsigned i = 0; i < m->n; i++) {
        struct mirror_disk *k = &m->disk[i];

        k->mirror = m;
        k->disk = disks->disk[i];
        k->line = (struct disk_line){.d = d,
                                     .peer = *peer,
                                     .source = source,
                                     .hashes = true,
                                     .refs = &m->refs,
                                     .ended = on_stream_done,
                                     .arg = m};
        disk_line_init(&k->line, copy, k->disk.id.b, VI_ID_SIZE);
    }

    LIST_INSERT_HEAD(&d->standby->mirrors, m, link);
    d->standby->changes++;
    return m;
}

uint64_t standby_changes(const struct daemon *d)
{
    return d->standby->changes;
}

void standby_drop_peer(struct daemon *d, const struct vi_id *peer)
{
    struct mirror *m;
    LIST_FOREACH (m, &d->standby->mirrors, link)
        if (vi_id_equal(&m->peer, peer))
            mirror_break(m, "the other host was revoked");
}

void standby_close(struct daemon *d)
{
    struct mirror *m;
    LIST_FOREACH (m, &d->standby->mirrors, link)
        mirror_break(m, NULL);
}

void standby_free(struct daemon *d)
{
    for (struct mirror *m = LIST_FIRST(&d->standby->mirrors), *next; m; m = next) {
        next = LIST_NEXT(m, link);
        free(m);
    }
    free(d->standby);
}

/* ---- incoming streams ---- */

static struct mirror_disk *awaited(struct daemon *d, const struct vi_id *peer,
                                   const uint8_t *purpose)
{
    enum disk_way way = purpose[VI_ID_SIZE];
    struct vi_id copy, disk;
    struct mirror_disk *k;

    memcpy(copy.b, purpose, VI_ID_SIZE);
    memcpy(disk.b, purpose + VI_ID_SIZE + 1, VI_ID_SIZE);
    k = mirror_disk(mirror_of_copy(d, &copy, way != DISK_DATA), &disk);
    if (!k || !k->mirror->begun || k->mirror->state == STANDBY_BROKEN || k->line.asked ||
        !vi_id_equal(&k->mirror->peer, peer))
        return NULL;
    return way == DISK_DATA || disk_line_awaits(&k->line, peer, way) ? k : NULL;
}

bool standby_expects(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose, size_t len)
{
    return len == PURPOSE && awaited(d, peer, purpose);
}

static void on_served(void *arg, int err, const char *detail)
{
    struct mirror *m = arg;
    mirror_break(m, err ? detail : NULL);
    host_disks_changed(m->d);
    mirror_unref(m);
}

static bool serve(struct mirror_disk *k)
{
    struct mirror *m = k->mirror;
    struct disks *s = host_disks(m->d)->ops;
    char why[HANDOVER_WHY];
    int fd, signs;

    if (disk_line_dial(&k->line, why, sizeof why) || !disk_line_take(&k->line, &fd, &signs))
        mirror_break(m, why);
    else if (s->ops->standby_serve(s, &m->copy, &k->disk.id, fd, signs, on_served, m))
        mirror_break(m, STANDBY_NO_AGENT);
    else
        m->refs++;

    host_disks_changed(m->d);
    return m->state != STANDBY_BROKEN;
}

int standby_stream(struct daemon *d, const struct vi_id *peer, const uint8_t *purpose,
                   bulk_done **done, void **done_arg)
{
    enum disk_way way = purpose[VI_ID_SIZE];
    struct mirror_disk *k = awaited(d, peer, purpose);
    int fd;

    if (!k || (way == DISK_DATA && !serve(k)))
        return -1;

    fd = disk_line_let_in(&k->line, way, done, done_arg);
    if (fd < 0)
        mirror_break(k->mirror, "this process has no file descriptor left");
    else if (way != DISK_DATA)
        mirror_begin_copy(k);
    return fd;
}
