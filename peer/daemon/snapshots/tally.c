/* See tally.h. */
#include "peer/daemon/snapshots/tally.h"

#include <string.h>

/* clang-format off */
static const struct codec row_codec = CODEC(tally_row, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(tally_row, id),
    F_NAME(tally_row, name, snap_name_ok),
    F_ANY(tally_row, taken),
    F_ANY(tally_row, sectors),
    F_ANY(tally_row, guests),
    F_ANY(tally_row, of_guests),
    F_ANY(tally_row, disks),
    F_ANY(tally_row, of_disks),
    F_LATER));

const struct codec tally_codec = CODEC(tally, CODEC_UNBOUNDED, F_TUPLE(
    F_ANY(tally, guests),
    F_ANY(tally, with_disks),
    F_ANY(tally, disks),
    F_ANY(tally, protected),
    F_LIST(tally, row, n, F_STRUCT(tally, row[0], row_codec)),
    F_ADDED(F_ANY(tally, covered), F_ANY(tally, wait_ms), F_ADDED(F_BOOL(tally, has_halves))),
    F_LATER));
/* clang-format on */

static struct tally_row *row_for(struct tally *t, const struct vi_id *id,
                                 const char name[SNAP_NAME], uint64_t taken, uint32_t of_guests)
{
    struct tally_row *row = t->row;

    for (; row < t->row + t->n; row++)
        if (vi_id_equal(&row->id, id))
            return row;
    if (t->n == TALLY_ROWS)
        return NULL;

    for (t->n++; row > t->row && row[-1].taken > taken; row--)
        row[0] = row[-1];
    *row = (struct tally_row){.id = *id, .taken = taken, .of_guests = of_guests};
    memcpy(row->name, name, SNAP_NAME);
    return row;
}

void tally_add(struct tally *t, const struct vi_id *guest, const struct disk_snap *snap,
               bool attached)
{
    struct tally_row *row = row_for(t, &snap->id, snap->name, snap->taken, snap->guests);
    if (!row)
        return;

    row->sectors += snap->sectors;
    row->disks += attached;
    if (vi_id_equal(&row->counted, guest))
        return;
    row->counted = *guest;
    row->guests++;
    row->of_disks += snap->disks;
}

void tally_merge(struct tally *t, const struct tally *more)
{
    if (more->wait_ms > t->wait_ms) /* the hosts work side by side */
        t->wait_ms = more->wait_ms;
    t->guests += more->guests;
    t->with_disks += more->with_disks;
    t->disks += more->disks;
    t->protected += more->protected;
    t->covered += more->covered;

    for (const struct tally_row *m = more->row; m < more->row + more->n; m++) {
        struct tally_row *row = row_for(t, &m->id, m->name, m->taken, m->of_guests);
        if (!row)
            continue;
        row->sectors += m->sectors;
        row->guests += m->guests;
        row->disks += m->disks;
        row->of_disks += m->of_disks;
    }
}

unsigned tally_find(const struct tally *t, const char *text, const struct tally_row **found)
{
    unsigned n = 0;

    for (const struct tally_row *row = t->row; row < t->row + t->n; row++)
        if (!strcmp(row->name, text) || !strcmp(ID_TEXT_OF(&row->id), text)) {
            *found = row;
            n++;
        }
    return n;
}

const char *tally_gap(const struct tally *t, const struct tally_row *row, bool of_env)
{
    if (of_env && row->guests < row->of_guests)
        return "some of its guests are gone, or no longer have it";
    if (row->disks < row->of_disks)
        return "some of its disks were detached, or no longer have it";
    return row->disks < t->disks ? "disks were added since" : NULL;
}
