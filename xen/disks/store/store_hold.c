/* Whether a disk's writes wait for its standby, and what the next mirror may rely on. See store.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "xen/disks/store/store_internal.h"

/* The file is empty, unless the disk has failed. */
enum disk_hold disk_store_file_hold(const struct disk_store *s, const struct vi_id *id)
{
    struct file f = file_of(id, ".held");
    struct stat st;
    if (fstatat(s->fd, f.name, &st, AT_SYMLINK_NOFOLLOW))
        return errno == ENOENT ? DISK_FREE : DISK_HELD;
    return st.st_size ? DISK_OWN_FAILED : DISK_HELD;
}

int disk_store_set_file_hold(const struct disk_store *s, const struct vi_id *id,
                             enum disk_hold hold)
{
    struct file f = file_of(id, ".held");
    int fd, err;
    if (hold == DISK_FREE)
        return unlinkat(s->fd, f.name, 0) && errno != ENOENT ? VI_EIO : 0;
    fd = openat(s->fd, f.name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return VI_EIO;
    err = hold == DISK_OWN_FAILED && ftruncate(fd, 1) ? VI_EIO : 0;
    close(fd);
    return err;
}

int disk_store_holds(struct disk_store *s, const struct vi_id *id, enum disk_hold *hold, char *why,
                     size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    char name[DISK_NAME];
    *hold = r && s->plain ? disk_store_file_hold(s, id) : DISK_FREE;
    if (!r || s->plain)
        return 0;
    disk_device_name(r->name, name);
    return disk_holds(name, hold, why, cap);
}

int disk_store_unhold(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    char name[DISK_NAME];
    enum disk_hold hold;
    int err = disk_store_holds(s, id, &hold, why, cap);
    if (err || hold == DISK_FREE)
        return err;
    if (s->plain && hold == DISK_OWN_FAILED)
        unlink(disk_store_written(s, id).path);
    if (s->plain)
        return disk_store_set_file_hold(s, id, DISK_FREE);
    disk_device_name(r->name, name);
    err = disk_settle(name, r->sectors, why, cap);
    if (hold == DISK_OWN_FAILED) /* perhaps while no mirror ran, which would have noted it */
        seals_break(&s->seals);
    return err;
}

struct disk_file disk_store_written(const struct disk_store *s, const struct vi_id *id)
{
    struct disk_file f;
    snprintf(f.path, sizeof f.path, "%s/%s", s->folder, file_of(id, ".written").name);
    return f;
}

/* A note must go when its disk fails, and the folder may not allow that then. */
void disk_store_note_of(const struct disk_store *s, const struct disk_record *r, struct note *out)
{
    char bytes[DISK_PATH * 2];

    snprintf(out->path, sizeof out->path, "%s/%s%s", s->plain ? s->folder : "/run",
             s->plain ? "" : "violin-", file_of(&r->id, ".note").name);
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
