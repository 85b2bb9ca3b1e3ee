/* The agent's part in replicas: both ends of a round, and the restore points. The design is in
 * peer/daemon/replicas/README.md. */
#ifndef XEN_DISK_HOST_POINTS_H
#define XEN_DISK_HOST_POINTS_H

#include "xen/disks/copy/marks.h"
#include "xen/disks/host/host_set.h"
#include "xen/disks/host/points/wire.h"
#include "xen/disks/store/points/store_points.h"

/* ---- orders.c */

int disk_point_order(struct disks *s, const struct point_order *o, const struct disk_set *set,
                     int fd, disks_progress *progress, hv_done *done, void *arg);
int disk_point_list(struct disks *s, disks_points_done *done, void *arg);
int disk_point_list_of(struct disks *s, const struct vi_id *replica, disks_points_done *done,
                       void *arg);
/* notes.c */
int disk_point_write_note(struct disks *s, const struct point_note *note, hv_done *done, void *arg);
int disk_point_read_note(struct disks *s, const struct vi_id *point, disks_note_done *done,
                         void *arg);
/* Replaces the estimates of what a replica's points use. Call it without store_lock. */
void points_measure(struct disk_host *h, const struct vi_id *replica);

/* ---- uses.c: backups and restores of a point. Call these with store_lock. */

/* The point's volumes take the place of thin snapshots. */
void point_backup_begin(struct disk_set_work *w);
void point_backup_end(struct disk_set_work *w);
/* Gives each disk that has got its former id the snapshot that it has in common with its source. */
void point_restored(struct disk_set_work *w);

/* ---- line.c: one end of a round's stream. After false the job has its result. */

struct round_line {
    struct disk_job *job;
    int fd;
    bool (*may_wait)(struct disk_job *j); /* may be NULL */
    uint64_t sectors;                     /* of the disk whose turn it is */
    uint64_t bytes;                       /* that have passed, both ways */
    bool is_torn;
    struct disk_hasher hasher;
    struct round_record heard;
    uint8_t brought[ROUND_BRINGS];
};

bool round_is_out_of_order(struct round_line *l);
bool round_pass(struct round_line *l, bool sends, void *data, size_t len);
bool round_say(struct round_line *l, struct round_record r, const void *brings);
/* Both set `heard` and `brought`. */
bool round_hear(struct round_line *l);
bool round_expect(struct round_line *l, enum round_kind kind);
bool round_use_key(struct round_line *l, const uint8_t key[DISK_KEY]);

/* Marks whole chunks, as far as they are inside the disk. */
delta_visitor round_mark;
/* Marks where two volumes of the pool differ. base: NULL for zeros. False: that isn't known, so all
 * is marked. */
bool round_mark_changes(struct round_line *l, struct marks *m, const char *base,
                        const char *volume);
/* Takes the next range of marks, of at most so many bytes. False: none is left. */
bool round_take_range(const struct round_line *l, struct marks *m, uint32_t most,
                      struct round_record *r);

/* ---- send.c: a backup's work with another stream */

struct round_source {
    struct vi_id receiver;
    bool is_pooled;
    unsigned failures; /* disk_history_failures() before its snapshots */
    atomic_int stage;  /* enum point_stage */
    /* The loop's thread has these. */
    int told;
    bool stops_guest;         /* a simulated one, whose files are being copied */
    struct disk_job *delayed; /* until its disks are free */
};

/* With store_lock, once the drafts have their disks. */
void round_prepare(struct disk_set_work *w);
/* The snapshots are taken, unless the job has an error. It ends them. */
void round_send(struct disk_job *j);

/* ---- yield.c: how rounds keep out of the way, in the loop's thread */

/* True: a round has the job's disk. It lets go at once, and then `go` is called. */
bool rounds_delay(struct disk_job *j, void (*go)(struct disk_job *j));
bool rounds_stop_guest(const struct disk_host *h, const struct vi_id *disk);
/* Reports their stages, and lets delayed jobs go on. */
void rounds_look(struct disk_host *h);
void round_release(struct round_source *r);

/* ---- receive.c */

int round_receive(struct disk_host *h, const struct point_order *o, const struct disk_set *set,
                  int fd, disks_progress *progress, hv_done *done, void *arg);
void rounds_report_progress(struct disk_host *h);

/* ---- pull.c: makes ranges of an unfinished volume equal to the source's */

struct pull {
    /* From the caller. */
    struct round_line *line;
    struct point_volume volume;
    uint64_t quota;
    _Atomic uint64_t *done; /* counts sectors */

    uint64_t compared, differed; /* bytes, in the latest pull_marked() */
    int reader, writer;
    bool discards;
    uint64_t chunk;      /* the pool's, in bytes */
    uint64_t charged_to; /* the end of the last chunk that was paid for */
    uint64_t credit;     /* sectors that are charged, and not taken yet */
    uint8_t *scratch;
};

/* Call pull_close() after a failure, too. */
bool pull_open(struct pull *p);
bool pull_marked(struct pull *p, struct marks *m);
void pull_close(struct pull *p);

#endif
