/* What `violin guest backup` and `restore` share. Their archive has a folder of the guest's name,
 * with these files. They are written in this order, and read in any. */
#ifndef PEER_COMMANDS_BACKUP_INTERNAL_H
#define PEER_COMMANDS_BACKUP_INTERNAL_H

#include <limits.h>

#include "peer/client/commands/backup/checksum.h"
#include "peer/client/commands/backup/tar.h"
#include "peer/client/commands/internal.h"
#include "peer/common/keeper/manifest.h"

#define MEMBER_MANIFEST "backup.json"
#define MEMBER_FILE     "guest.cfg" /* if the guest has a file of its own */
#define MEMBER_IMAGE    "image-"    /* and its hash, for each one that could be had */
#define MEMBER_DISK     ".img"      /* after each disk's vdev */
#define MEMBER_END      "end.json"  /* the time, and each disk's sector size and checksum */

#define MEMBER_NAME 160

/* calls.c */
void backup_new_stream(char id[VI_ID_TEXT]);
/* Makes *line a connection to this host's peer that carries the stream: from a guest's host, or to
 * the host `to`. own gets this host's id. After any result, use cli_disconnect(). */
int backup_open_stream(const struct cli_client *c, struct cli_client *line, const char *stream,
                       const char *to, char own[VI_ID_TEXT]);
/* Has the connection's host fetch the image, and waits. False, with c->error: it can't. */
bool backup_fetch_image(struct cli_client *c, const struct args *a, const char *hash,
                        char path[PATH_MAX]);

/* point.c */
struct named_point {
    char guest[MEMBER_NAME], point[MEMBER_NAME];
    time_t taken_at;
    char file[HV_FILE_MAX + 1]; /* the guest's own */
};

/* Is it GUEST@POINT? */
bool point_is_named(struct named_point *p, const char *text);
/* These return 0, or an exit status with the reason printed. After the first, `point` is an id. */
int point_look_up(struct cli_client *c, struct named_point *p, char manifest[MANIFEST_MAX + 1],
                  struct manifest *m);
/* Reads the i-th disk into memory that has its size, and zeros. */
int point_read_disk(struct cli_client *c, const struct named_point *p, const struct manifest *m,
                    unsigned i, uint8_t *disk);

/* Passes the records of a backup of the point on, but for the last one. */
typedef int point_sink(void *arg, struct backup_record record, const void *bytes);
int point_send(struct cli_client *c, const struct named_point *p, const struct manifest *m,
               point_sink *sink, void *arg);

/* attached.c. `host` is read at each report. A cancellation ends the process. */
void attached_begin(const struct cli_client *c, const struct args *a, const char *method,
                    const char *subject, const char *host);
void attached_progress(const struct disk_set *disks, unsigned disk, uint64_t at);
/* The point of no return. */
void attached_commit(void);
/* Returns the status. */
int attached_end(int status);

/* output.c: a file that gets its name only when it is whole; or a pipe or a device. */
struct output {
    int fd;
    const char *path;
    bool replaces;             /* what has that name at the end */
    char unfinished[PATH_MAX]; /* its name until it is whole; "": it is written in place */
    bool has_former;           /* the file or device may have an earlier backup */
    char beside[PATH_MAX];
};
/* These return 0, or an exit status with the reason printed. path may be "-". */
int output_open(struct output *o, const struct cli_client *c, const char *path, bool replace);
/* Before anything is written: spares an earlier backup, by giving this one's name the suffix. */
int output_spare_former(struct output *o, const char *suffix);
/* Ends it, and removes a file unless `status` is 0. Returns that, or a failure of its own. */
int output_close(struct output *o, int status);
/* For a signal's handler that ends the process. */
void output_abandon(void);

/* input.c: the members of a backup. These return as those of output.c do. */
struct input {
    const char *path;
    int fd;
    struct archive *archive;
    struct archive_entry *entry;
    const char *member;  /* the name of `entry`, without its folder; NULL: the archive has ended */
    bool knows_manifest; /* it was read in an earlier pass */
};
/* Reads the manifest, wherever it is. After any result, use input_close(). */
int input_open(struct input *in, const char *path, char manifest[MANIFEST_MAX + 1]);
/* Goes to the next of the other members. */
int input_next(struct input *in);
int input_text(struct input *in, char *out, size_t cap);
/* Says that the backup isn't whole: because it lacks that member, or else as libarchive does. */
int input_damaged(const struct input *in, const char *lacks);
void input_close(struct input *in);

/* restore.c: sends the manifest or the guest's file, and reads the answer of `guest.restore`. */
struct reseed;
int restore_send_text(struct cli_client *c, const char *stream, const char *text, bool is_file);
/* For an error of `guest.restore.end` after the last record: a host that is restarted then may have
 * finished the guest. Returns err. */
int restore_doubt_end(const struct cli_client *c, int err);
void restore_read_copy(struct reseed *copy, const msgpack_object *r);

/* restore_report.c */
/* Prints the answer of `guest.restore.end`. */
void restore_report(const msgpack_object *r, const struct manifest *m, bool reseeded);
void restore_report_owner(const msgpack_object *r);
/* Prints the result of `--check` for an undamaged archive, and returns its status. */
int restore_report_check(const struct args *a, const struct manifest *m, const bool *has_image);

/* restore_image.c: makes the archive's present member an image of this host, unless it has it. */
int restore_image(const struct cli_client *c, struct archive *from, const struct manifest_image *m,
                  bool only_check);

#endif
