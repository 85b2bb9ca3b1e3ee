/* Whether a disk's writes wait for its standby, and what the next mirror may rely on. See store.h.
 */
#include "xen/disks/store/store_internal.h"

int disk_store_holds(struct disk_store *s, const struct vi_id *id, enum disk_hold *hold, char *why,
                     size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);

    *hold = DISK_FREE;
    return r ? s->devices->holds(s, r, hold, why, cap) : 0;
}

int disk_store_unhold(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    enum disk_hold hold;
    int err = disk_store_holds(s, id, &hold, why, cap);
    if (err || hold == DISK_FREE)
        return err;
    return s->devices->unhold(s, r, hold, why, cap);
}

void disk_store_note_of(const struct disk_store *s, const struct disk_record *r, struct note *out)
{
    char bytes[DISK_PATH * 2];

    s->devices->place_note(s, r, out);
    disk_store_bytes(s, r, bytes);
    note_about(out, &r->by, bytes);
}

void store_remove_note(const struct disk_store *s, const struct disk_record *r)
{
    struct note note;

    disk_store_note_of(s, r, &note);
    (void)note_remove(&note);
}

/* An agent that was killed has left no seal. Only in the folder may that mean that nobody came. And
 * outside it, an old copy is the operator's to roll back, which no seal shows. */
static uint64_t token_if_untouched(const struct disk_store *s, const struct disk_record *r,
                                   const struct note *note)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(s, r, bytes);
    enum note_seal seal = note_check_seal(note, bytes);
    if (seal == NOTE_BROKEN || disk_kind_has_device(r->kind) ||
        foreign_writes(s->foreign, &r->id) == FOREIGN_SEEN)
        return 0;
    return !disk_store_outside(s, r).path[0] || (r->kind == DISK_STANDBY && seal == NOTE_INTACT)
               ? note_read(note)
               : 0;
}

uint64_t store_pass_note_on(const struct disk_store *s, const struct disk_record *r,
                            const struct vi_id *copy)
{
    struct note note;

    disk_store_note_of(s, r, &note);
    if (r->kind == DISK_STANDBY && vi_id_equal(&r->by, copy) && note.subject[0])
        return 0; /* it stays what it is, and its server may be using the note */

    uint64_t token = token_if_untouched(s, r, &note);
    return note_remove(&note) ? token : 0;
}

void store_write_note(const struct disk_store *s, const struct disk_record *r, uint64_t token)
{
    char bytes[DISK_PATH * 2];
    struct note note;

    disk_store_bytes(s, r, bytes);
    disk_store_note_of(s, r, &note);
    note_write(&note, token);
    note_seal(&note, bytes);
}

void disk_store_watch_standby(const struct disk_store *s, const struct disk_record *r)
{
    char bytes[DISK_PATH * 2];
    struct note note;

    disk_store_bytes(s, r, bytes);
    disk_store_note_of(s, r, &note);
    uint64_t token = token_if_untouched(s, r, &note);
    (void)note_remove(&note);
    note_write(&note, token);

    foreign_watch(s->foreign, &r->id, bytes);
    foreign_lock_out(s->foreign, &r->id, bytes);
}
