/* Migrations that an operator has allowed to leave behind what a disk can't give any more, and what
 * they have lost. Only this process knows of the order: a restart gives the copy up anyway. */
#include "peer/daemon/handover/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"

#define RANGES_IN_A_RECORD 4 /* so that they fit its text, whatever the names are */
#define RANGE_TEXT         32

struct salvage {
    LIST_ENTRY(salvage) link;
    struct vi_id handover;
    unsigned n; /* disks that have lost something */
    struct {
        char name[DISK_NAME];
        struct disk_damage damage;
    } disk[HANDOVER_DISKS];
};

static struct salvage *find_salvage(const struct daemon *d, const struct vi_id *handover)
{
    struct salvage *s;
    LIST_FOREACH (s, &d->streams->salvages, link)
        if (vi_id_equal(&s->handover, handover))
            break;
    return s;
}

void salvage_forget(struct daemon *d, bool all)
{
    struct handover_view v;
    for (struct salvage *s = LIST_FIRST(&d->streams->salvages), *next; s; s = next) {
        next = LIST_NEXT(s, link);
        if (all || !handover_find(d->handovers, &s->handover, &v)) {
            LIST_REMOVE(s, link);
            free(s);
        }
    }
}

int salvage_order(struct daemon *d, const struct vi_id *handover)
{
    struct salvage *s = calloc(1, sizeof *s);
    if (!s)
        return VI_ENOMEM;
    salvage_forget(d, false);
    s->handover = *handover;
    LIST_INSERT_HEAD(&d->streams->salvages, s, link);
    return 0;
}

bool salvage_is_ordered(const struct daemon *d, const struct vi_id *handover)
{
    return find_salvage(d, handover) != NULL;
}

bool handover_salvages(const struct daemon *d, const struct vi_id *guest)
{
    const struct salvage *s;
    struct handover_view v;

    LIST_FOREACH (s, &d->streams->salvages, link)
        if (handover_find(d->handovers, &s->handover, &v) && !v.over &&
            vi_id_equal(&v.guest->uuid, guest))
            return true;
    return false;
}

/* ---- what is lost */

static void record(struct daemon *d, const struct handover_view *v, const char *disk,
                   const char *what)
{
    struct event *ev = daemon_event(d, EVENT_OF_DISK, v->guest->name, "%s: disk %s is salvaged %s",
                                    v->guest->name, disk, what);
    event_word(ev, "disk", disk);
    vi_log(VI_LOG_WARN, "disk", "%s", ev->text);
    daemon_history(d, ev);
}

static void record_ranges(struct daemon *d, const struct handover_view *v, const char *disk,
                          const struct disk_range *r, unsigned n)
{
    char text[32 + RANGES_IN_A_RECORD * RANGE_TEXT] = "with zeros for the bytes";
    for (unsigned i = 0; i < n; i++) {
        vi_text_add(text, sizeof text, "%s %" PRIu64 "-%" PRIu64, i ? "," : "",
                    r[i].first * DISK_SECTOR, (r[i].first + r[i].sectors) * DISK_SECTOR - 1);
    }
    record(d, v, disk, text);
}

void salvage_lost(struct daemon *d, const struct vi_id *handover, const char *disk,
                  const struct disk_damage *damage)
{
    struct salvage *s = find_salvage(d, handover);
    struct handover_view v;
    if (!s || s->n == HANDOVER_DISKS || !handover_find(d->handovers, handover, &v))
        return;
    snprintf(s->disk[s->n].name, DISK_NAME, "%s", disk);
    s->disk[s->n++].damage = *damage;

    for (unsigned i = 0; i < damage->n; i += RANGES_IN_A_RECORD)
        record_ranges(d, &v, disk, damage->unreadable + i,
                      damage->n - i < RANGES_IN_A_RECORD ? damage->n - i : RANGES_IN_A_RECORD);
    if (damage->writes_lost)
        record(d, &v, disk, "without some writes that its storage has lost");
}

void salvage_write(const struct daemon *d, const struct vi_id *handover, struct vi_writer *w)
{
    const struct salvage *s = find_salvage(d, handover);
    vi_write_str(w, "lost");
    vi_write_array(w, s->n);
    for (unsigned i = 0; i < s->n; i++) {
        const struct disk_damage *damage = &s->disk[i].damage;
        vi_open_map(w);
        put_text(w, "disk", s->disk[i].name);
        put_bool(w, "writes_lost", damage->writes_lost);
        vi_write_str(w, "ranges");
        vi_write_array(w, damage->n);
        for (unsigned k = 0; k < damage->n; k++) {
            vi_open_map(w);
            put_uint(w, "offset", damage->unreadable[k].first * DISK_SECTOR);
            put_uint(w, "bytes", damage->unreadable[k].sectors * DISK_SECTOR);
            vi_close(w);
        }
        vi_close(w);
    }
}
