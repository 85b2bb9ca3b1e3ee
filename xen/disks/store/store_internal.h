/* Shared by the files of the store. */
#ifndef XEN_DISK_STORE_INTERNAL_H
#define XEN_DISK_STORE_INTERNAL_H

#include <stdio.h>

#include "peer/base/index/id_index.h"
#include "peer/base/clock.h"
#include "xen/disks/snap.h"
#include "xen/disks/store/storage.h"
#include "xen/disks/store/store_devices.h"

#define FOLDER_FAILS "disk-folder can't be written to"
#define NO_SNAPSHOT  "this host has no such snapshot"

struct store_snap {
    struct disk_snap is; /* first */
    struct vi_id key;    /* names its files */
    bool unwanted;       /* see disk_snaps_keep_only(); it isn't stored */
    bool unreadable;     /* see disk_history_note_unreadable(); it isn't stored */
};

struct disk_store {
    char folder[DISK_PATH];
    int fd; /* the folder */
    const struct store_devices *devices;
    const struct storage *pooled;   /* what `disk-pool` names on this host */
    const struct disk_users *users; /* NULL: no guest uses a disk directly */
    struct foreign *foreign;
    struct store_pool *pool;
    struct seals seals;
    bool opens;          /* the devices of an earlier agent aren't settled yet */
    vi_time tidy_again;  /* after a renaming that has failed */
    bool untidy;         /* a copy has changed its kind since */
    bool rolls_back;     /* a rollback isn't settled */
    struct vi_id clears; /* see disk_store_extend_volume() */
    struct store_point *points;
    struct catalog *catalog; /* NULL: none has been read */
    unsigned n, n_snaps, n_points;
    struct disk_record disks[DISKS_MAX];
    struct id_index by_id;
    struct store_snap snaps[SNAPS_MAX];
};

/* Files beside a record: see store_identity.c and store_old.c. */
#define FORMER   ".former"
#define IDENTITY ".identity"
#define MOVING   ".moving"
#define PARTIAL  ".partial"
#define RENAMING ".renaming"
#define SAVED    ".saved"
#define THROUGH  ".through"
#define VISITOR  ".visitor"

/* The same for store_grow.c. */
#define UNCLEARED ".uncleared"

/* The same for store_history.c. */
#define FALLBACK       ".fallback"
#define WITH_SNAPSHOTS ".with-snapshots"

struct file {
    char name[DISK_PATH - 16];
};

static inline struct file file_of(const struct vi_id *id, const char *suffix)
{
    char text[VI_ID_TEXT];
    struct file f;
    snprintf(f.name, sizeof f.name, "%s%s", vi_id_format(id, text), suffix);
    return f;
}

static inline struct file file_of_volume(const char *volume, const char *suffix)
{
    struct file f;
    snprintf(f.name, sizeof f.name, "%.96s%s", home_leaf(volume), suffix);
    return f;
}

/* ---- store.c */

/* Writes "disk NAME: what" to why, and returns err. */
int store_said(char *why, size_t cap, int err, const struct disk_record *r, const char *what);
bool store_read_record(const struct disk_store *s, const char *file, struct disk_record *r);
/* Saves the record, and then takes it over into the table. */
int store_put_record(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
void store_forget(struct disk_store *s, const struct disk_record *r);
/* Removes a file beside the record. */
void store_remove_file(const struct disk_store *s, const struct disk_record *r, const char *suffix);
/* Gives a new disk a suffix if its name is taken. */
int store_name(const struct disk_store *s, struct disk_record *r, char *why, size_t cap);
/* Renames the copy that has this name, if disk_yields_name() says so. */
void store_free_name(struct disk_store *s, const char *name);
/* disk_store_begin() in that storage. With NULL the disk gets no bytes yet. */
int store_begin_in(struct disk_store *s, const struct storage *in, struct disk_record *r,
                   const struct vi_id *id, const char *name, uint64_t sectors, char *why,
                   size_t cap);
/* A record for further bytes of r, with a random id. */
struct disk_record store_draft_for(const struct disk_record *r, uint64_t sectors);
/* Is it certain that the folder has no such file or link? */
bool store_lacks(const struct disk_store *s, const char *name);

/* ---- store_snaps.c */

/* Call the first for each file of the folder, and then the second. */
void snaps_read_file(struct disk_store *s, const struct vi_id *key, const char *ending);
void snaps_recover(struct disk_store *s);
void snaps_forget(struct disk_store *s, const struct vi_id *disk);
/* Is it known to have lost data? */
bool snaps_is_damaged(const struct disk_store *s, const struct disk_snap *snap);
/* Their copy has got another id. */
void snaps_follow(struct disk_store *s, const struct vi_id *from, const struct vi_id *to);
/* Call it before the copy becomes the true one: see disk_snap.by. */
void snaps_disown(struct disk_store *s, const struct disk_record *copy);
void snaps_drop_unwanted(struct disk_store *s);
/* The sectors of their volumes that need no reservation. */
uint64_t snaps_excess(const struct disk_store *s);
/* For those that give way. */
uint64_t snaps_yielding(const struct disk_store *s);
bool snaps_drop_oldest(struct disk_store *s);

/* ---- store_points.c */

#define POINT_BYTES ".point-"

/* Call it for each file of the folder. */
void points_read_file(struct disk_store *s, const struct vi_id *key, const char *ending);
bool points_are_pinned(const struct disk_store *s);
void points_free(struct disk_store *s);
/* The sectors of their volumes in the pool, and how many of those they have to pay for. */
struct points_space {
    uint64_t size, used;
};
struct points_space points_space(const struct disk_store *s);
struct file points_link_of(const struct vi_id *key, unsigned place);
struct disk_point;
/* Gives a point of the catalog its record, but no links yet. NULL: that isn't possible. */
struct store_point *points_take_in(struct disk_store *s, const struct vi_id *key,
                                   const struct disk_point *is);

/* ---- store_catalog.c */

/* Call the first before a point is removed, and the second afterwards. */
int catalog_erase(struct disk_store *s, struct store_point *p, char *why, size_t cap);
void catalog_drop_if_empty(struct disk_store *s);
/* The next review reads it anew. */
void catalog_forget(struct disk_store *s);
struct points_space catalog_space(const struct disk_store *s);

/* ---- store_rollback.c */

/* Finishes or undoes one that was cut short. False: its disks still wait for that. */
bool store_settle_rollback(struct disk_store *s);
bool store_rolls_back(const struct disk_store *s, const struct vi_id *id);

/* ---- store_identity.c */

/* What is at a record's path. */
enum copy_identity { COPY_SAME, COPY_GONE, COPY_REPLACED, COPY_UNPROVEN };

enum copy_identity store_identify(const struct disk_store *s, const struct disk_record *r);
enum copy_identity store_identify_volume(const struct disk_store *s, const char *volume);
bool store_has_identity(const struct disk_store *s, const struct disk_record *r);
/* What is at its path is the copy from now on. False: that can't be stored. */
bool store_record_identity(const struct disk_store *s, const struct disk_record *r);
bool store_record_volume(const struct disk_store *s, const char *volume);
/* Call it when r has become an old copy. */
void store_record_contents(const struct disk_store *s, const struct disk_record *r);
/* A guest is started on this true copy, so what is at its path is the disk. */
int store_accept(struct disk_store *s, const struct disk_record *there, char *why, size_t cap);
/* VI_ESTATE: something else on this host uses the copy's bytes. */
int store_check_unused(const struct disk_store *s, const struct disk_record *r, char *why,
                       size_t cap);
/* Ask it before a copy's bytes are overwritten or deleted. VI_EREFUSED: they may be somebody
 * else's. VI_ESTATE: they are in use. VI_ENOTFOUND: they are gone. */
int store_may_overwrite(const struct disk_store *s, const struct disk_record *r, char *why,
                        size_t cap);
/* Deletes the volume or file that Violin has made. Anything else at its path stays. */
int store_destroy(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap);

/* ---- store_old.c */

bool store_has_mark(const struct disk_store *s, const struct vi_id *id, const char *mark);
void store_set_mark(const struct disk_store *s, const struct vi_id *id, const char *mark, bool has);
/* Of a record that was just read. */
enum disk_worth store_worth_of(const struct disk_store *s, const struct disk_record *r);

/* False: the mark can't be written. */
bool store_set_writes_through(const struct disk_store *s, const struct vi_id *id, bool does);

/* ---- store_properties.c. A placing may be NULL. */

static inline bool store_wishes_home(const struct disk_placing *p)
{
    return p && p->wish.home.kind != HOME_NONE;
}

static inline bool store_wishes_snapshots(const struct disk_placing *p)
{
    return p && p->wish.demand.snapshots;
}

struct store_need {
    struct home_need is;
    const struct disk_store *store;
    struct vi_id disk;
};

struct store_need store_need_of(const struct disk_store *s, const struct disk_record *r,
                                const struct disk_placing *p);
/* Where the bytes of a copy without `below` are going to be. base: it keeps those that it has. */
const struct storage *store_storage_of(const struct disk_store *s, const struct disk_record *r,
                                       bool base, const struct disk_placing *p);
/* May the disk come to the place that r names? A missing volume is judged when it is made. */
int store_admit(const struct disk_store *s, const struct disk_record *r, bool base,
                const struct disk_placing *p, char *why, size_t cap);
/* Notes whether the copy is to write through once it is the true one. */
int store_choose_caching(const struct disk_store *s, const struct disk_record *r, bool base,
                         const struct disk_placing *p, char *why, size_t cap);
/* Makes it so, or ends it for good. False: the file refuses. */
bool store_apply_caching(const struct disk_store *s, const struct disk_record *r, bool begins);

/* ---- store_history.c. These may move the records. */

struct disk_snap;

/* Call it before another host overwrites a copy. */
void store_keep_fallback(struct disk_store *s, const struct disk_record *r);
/* Rolls a partial old copy back, and removes a fallback that is no longer needed. */
void store_settle_fallback(struct disk_store *s, struct vi_id disk);
void store_tend_history(struct disk_store *s);
/* May it be all that is left of a disk? Then it gives way to guests' writes, but to no reservation.
 */
bool store_needs_fallback(const struct disk_store *s, const struct disk_snap *snap);

/* ---- store_copies.c */

/* Notes whether the operator's snapshots come with an arriving copy. */
int store_expect_snapshots(const struct disk_store *s, const struct disk_record *r,
                           const struct disk_placing *placing, char *why, size_t cap);

/* ---- store_hold.c */

void store_remove_note(const struct disk_store *s, const struct disk_record *r);
/* Call it before r becomes the standby copy `copy`. Returns a token for store_write_note()
 * afterwards, or 0. */
uint64_t store_pass_note_on(const struct disk_store *s, const struct disk_record *r,
                            const struct vi_id *copy);
void store_write_note(const struct disk_store *s, const struct disk_record *r, uint64_t token);

/* ---- store_grow.c */

/* Gives a raw file at least the record's size. r must not point into the store. */
int store_enlarge_file(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* The same for any copy. One that Violin can't enlarge stays as it is. */
int store_enlarge(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* Call it before a copy that isn't the true one gets a larger size. A volume or qcow2 file that is
 * too small is removed if Violin has made it, and refused otherwise. */
int store_outgrow(const struct disk_store *s, const struct disk_record *r, uint64_t sectors,
                  char *why, size_t cap);

/* ---- store_device.c */

bool store_is_file(const char *path);
/* Gives the device for a copy in the pool to lie on. The caller then closes *held, unless it is -1.
 */
int store_open_volume(const struct disk_store *s, const struct disk_record *r, bool through,
                      char below[DISK_PATH], int *held, char *why, size_t cap);
/* Is it in the pool, with a device that flushes each write? */
bool store_is_served(const struct disk_store *s, const struct disk_record *r);
/* A stray device lies on something else than what is at the copy's path now. */
enum device_state { DEVICE_NONE, DEVICE_FITS, DEVICE_STRAY };
enum device_state store_device_state(const struct disk_store *s, const struct disk_record *r);
/* Has the server of a qcow2 file write its tables, unless another program has taken the file. */
void store_flush_server(const struct disk_store *s, const struct disk_record *r);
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
bool store_home_reuse(const struct disk_store *s, struct disk_record *r);
/* Makes the volume or file if it is missing. */
int store_home_make(const struct disk_store *s, const struct disk_record *r,
                    const struct disk_placing *p, char *why, size_t cap);
/* Removes what Violin has made. Anything else becomes an old copy again. */
int store_home_discard(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);

#endif
