/* Answers the source's questions about the snapshots of a copy. See history.h. */
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/copy/history.h"

#define WHY 160

static void mark(void *marks, struct disk_range r)
{
    struct marks *m = marks;
    uint64_t end = MIN(r.first + r.sectors, m->regions * DISK_REGION);

    if (r.first < end)
        marks_add(m, r.first * DISK_SECTOR, (end - r.first) * DISK_SECTOR);
}

/* The snapshot may have given way since the source asked for it. */
static int find_changes(struct marks *changed, const struct disk_target *to,
                        const struct disk_snap *since)
{
    struct history_pin base = {.snap = *since, .fd = -1};
    char why[WHY];

    if (changed->bits)
        return VI_EPROTO;
    if (!marks_init(changed, to->sectors))
        return VI_ENOMEM;

    if (since->sectors && to->history->pin(to->arg, &base, why, sizeof why))
        mark(changed, (struct disk_range){0, to->sectors});
    else
        (void)to->history->changes(to->arg, &base, NULL, mark, changed);
    file_close(base.fd);
    return 0;
}

int history_answer(struct history_server *s, const struct disk_target *to,
                   const struct disk_request *q, const char *record, uint32_t *answer)
{
    const struct history_store *store = to->history;
    bool names_one = q->flags == HISTORY_HAS || q->flags >= HISTORY_TAKE || q->length;
    struct disk_snap snap = {0};

    if (names_one &&
        (!snap_decode(&snap, record, q->length) || !snap.sectors || snap.taken > INT64_MAX / 2))
        return VI_EPROTO;

    *answer = 1;
    switch (q->flags) {
    case HISTORY_HAS: *answer = store->confirm(to->arg, &snap); break;
    case HISTORY_FITS: *answer = q->token <= SNAPS_A_DISK && store->fits(to->arg, q->token); break;
    case HISTORY_CHANGES: return find_changes(&s->changed, to, &snap);
    case HISTORY_LENGTH: *answer = (uint32_t)marks_take(&s->changed, UINT32_MAX, &s->first); break;
    case HISTORY_FIRST: *answer = (uint32_t)s->first; break;
    case HISTORY_TAKE:
        *answer = snap.sectors <= to->sectors && store->take(to->arg, &snap, q->token != 0);
        break;
    case HISTORY_DROP: store->drop(to->arg, &snap.id); break;
    default: return VI_EPROTO;
    }
    return 0;
}
