/* Shared by the files of the store. */
#ifndef XEN_DISK_STORE_INTERNAL_H
#define XEN_DISK_STORE_INTERNAL_H

#include <stdio.h>

#include "peer/base/clock.h"
#include "xen/disks/store.h"

struct disk_store {
    char folder[DISK_PATH];
    int fd;                         /* the folder */
    bool plain;                     /* disks are plain files without devices */
    const struct disk_users *users; /* NULL: no guest uses a disk directly */
    vi_time tidy_again;             /* after a renaming that has failed */
    bool untidy;                    /* a copy has changed its kind since */
    unsigned n;
    struct disk_record disks[DISKS_MAX];
};

struct file {
    char name[VI_ID_TEXT + 12];
};

static inline struct file file_of(const struct vi_id *id, const char *suffix)
{
    char text[VI_ID_TEXT];
    struct file f;
    snprintf(f.name, sizeof f.name, "%s%s", vi_id_format(id, text), suffix);
    return f;
}

/* ---- store.c */

/* Writes "disk NAME: what" to why, and returns err. */
int store_said(char *why, size_t cap, int err, const struct disk_record *r, const char *what);
/* Saves the record, and then takes it over into the table. */
int store_put_record(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
void store_forget(struct disk_store *s, const struct disk_record *r);
/* Gives a new disk a suffix if its name is taken. */
int store_name(const struct disk_store *s, struct disk_record *r, char *why, size_t cap);
/* Removes old copies until the folder has so many free sectors for r. That moves the records. */
int store_make_room(struct disk_store *s, const struct disk_record *r, uint64_t sectors, char *why,
                    size_t cap);

/* ---- store_hold.c */

void store_remove_note(const struct disk_store *s, const struct disk_record *r);
/* Call it before r becomes the standby copy `copy`. Returns a token that is to be written to *next
 * afterwards, or 0. */
uint64_t store_pass_note_on(const struct disk_store *s, const struct disk_record *r,
                            const struct vi_id *copy, struct note *next);

/* ---- store_grow.c */

/* Gives a raw file at least the record's size. r must not point into the store. */
int store_enlarge_file(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* Call it before a copy that isn't the true one gets a larger size. A volume or qcow2 file that is
 * too small is removed if Violin has made it, and refused otherwise. */
int store_outgrow(const struct disk_store *s, const struct disk_record *r, uint64_t sectors,
                  char *why, size_t cap);

/* ---- store_device.c */

bool store_is_file(const char *path);
/* Removes the disk's device. VI_ESTATE while somebody has it open. Succeeds if there is no device,
 * or no device mapper. */
int store_release(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* The same, but also VI_ESTATE while a guest uses its bytes directly. */
int store_let_go(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap);

/* ---- store_swap.c: for a standby copy */

/* Lets it have a device for a guest that is being received. placing may be NULL. */
int store_await_guest(struct disk_store *s, const struct disk_record *there, uint64_t sectors,
                      const struct disk_placing *placing, char *why, size_t cap);
/* Removes the device that a migration has left on it. */
int store_end_swap(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* Makes such a device fit for a true copy. */
int store_renew_device(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);

/* ---- store_home.c */

/* Gives the record of a new copy its home, and the name under which it arrives there. */
int store_home_choose(struct disk_store *s, struct disk_record *r, const struct disk_placing *p,
                      char *why, size_t cap);
/* Has something else the name that a copy which is set aside would get back? */
bool store_home_is_taken(const struct disk_record *r);
#define NAME_IS_TAKEN "something else has taken its name there; rename that"
/* Can the old copy at a home be built on? If not, the record gives it up. */
bool store_home_reuse(struct disk_record *r);
/* Makes the volume or file if it is missing. */
int store_home_make(const struct disk_record *r, const struct disk_placing *p, char *why,
                    size_t cap);
/* Removes what Violin has made. Anything else becomes an old copy again. */
int store_home_discard(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);

#endif
