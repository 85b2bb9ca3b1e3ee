/* The peer's implementation of disks.h, over the agent link. See client_internal.h. */
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/common/link/client_internal.h"

static struct agent_client *client_of(struct disks *s)
{
    return (struct agent_client *)(void *)((char *)s - offsetof(struct agent_client, disks));
}

static int op_list(struct disks *s, disks_list_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_LIST};
    return agent_call(client_of(s), &q, &(struct call){R_DISKS, .cb.disks = done, .arg = arg}, -1);
}

static int create(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                  const uint8_t image[HV_HASH_SIZE], bool converts, disks_progress *progress,
                  hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_CREATE,
                              .disk = *id,
                              .sectors = sectors,
                              .has_image = image != NULL,
                              .converts = converts};
    if (image)
        memcpy(q.hash, image, sizeof q.hash);
    if (!SET_TEXT(q.name, name))
        return VI_EINVAL;
    return agent_call(client_of(s), &q,
                      &(struct call){R_DONE, .cb.done = done, .arg = arg, .progress = progress},
                      -1);
}

static int op_create(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                     const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                     void *arg)
{
    return create(s, id, name, sectors, image, false, progress, done, arg);
}

static int op_convert(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                      const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                      void *arg)
{
    return create(s, id, name, sectors, image, true, progress, done, arg);
}

static int op_adopt(struct disks *s, const struct vi_id *id, const char *name, const char *path,
                    hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_ADOPT, .disk = *id};
    if (!SET_TEXT(q.name, name) || !SET_TEXT(q.path, path))
        return VI_EINVAL;
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_remove(struct disks *s, const struct vi_id *id, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_REMOVE, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_grow(struct disks *s, const struct vi_id *id, uint64_t sectors, hv_done *done,
                   void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_GROW, .disk = *id, .sectors = sectors};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_move(struct disks *s, const struct vi_id *move, const struct vi_id *id, bool forced,
                   disks_progress *progress, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_DISK_MOVE, .handover = *move, .disk = *id, .forced = forced};
    return agent_call(client_of(s), &q,
                      &(struct call){R_DONE, .cb.done = done, .arg = arg, .progress = progress},
                      -1);
}

static int op_rebind(struct disks *s, const struct vi_id *id, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_REBIND, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_revive(struct disks *s, const struct vi_id *id, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_REVIVE, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_set_worth(struct disks *s, const struct vi_id *id, enum disk_worth worth,
                        hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_WORTH, .disk = *id, .worth = worth};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_snapshot(struct disks *s, const struct snap_order *order, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_SNAPSHOT, .snap = *order};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_snapshots(struct disks *s, disks_snaps_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_SNAPSHOTS};
    return agent_call(client_of(s), &q, &(struct call){R_SNAPS, .cb.snaps = done, .arg = arg}, -1);
}

static int op_backup(struct disks *s, const struct disk_set *set, int fd, disks_progress *taken,
                     hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_BACKUP, .set = *set};
    return agent_call_with_stream(
        client_of(s), &q, &(struct call){R_DONE, .cb.done = done, .arg = arg, .progress = taken},
        fd);
}

static int op_restore(struct disks *s, const struct disk_set *set, int fd, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_RESTORE, .set = *set};
    return agent_call_with_stream(client_of(s), &q, DONE_CALL(done, arg), fd);
}

static int op_point(struct disks *s, const struct point_order *order, const struct disk_set *set,
                    int fd, disks_progress *progress, hv_done *done, void *arg)
{
    struct agent_request q = {.method = set ? AGENT_DISK_ROUND : AGENT_DISK_POINT, .point = *order};
    const struct call how = {R_DONE, .cb.done = done, .arg = arg, .progress = progress};

    if (!set)
        return agent_call(client_of(s), &q, &how, -1);
    q.set = *set;
    return agent_call_with_stream(client_of(s), &q, &how, fd);
}

static int op_points(struct disks *s, disks_points_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_POINTS};
    return agent_call(client_of(s), &q, &(struct call){R_POINTS, .cb.points = done, .arg = arg},
                      -1);
}

static int op_points_of(struct disks *s, const struct vi_id *replica, disks_points_done *done,
                        void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_POINTS_OF, .point.replica = *replica};
    return agent_call(client_of(s), &q, &(struct call){R_POINTS, .cb.points = done, .arg = arg},
                      -1);
}

static int op_write_note(struct disks *s, const struct point_note *note, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_NOTE_WRITE,
                              .point.id = note->point,
                              .note_revision = note->revision,
                              .note_len = note->len,
                              .note = note->bytes};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_read_note(struct disks *s, const struct vi_id *point, disks_note_done *done,
                        void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_NOTE_READ, .point.id = *point};
    return agent_call(client_of(s), &q, &(struct call){R_NOTE, .cb.note = done, .arg = arg}, -1);
}

/* The second descriptor goes first, in a message of its own. If the agent can't take it, the answer
 * to the copy's request says so. */
static int copy(struct disks *s, struct agent_request *q, int fd, int hashes,
                const struct call *how)
{
    struct agent_request first = {
        .method = AGENT_DISK_HASHES, .handover = q->handover, .disk = q->disk};
    int err = 0;
    q->hashes = hashes >= 0;
    if (q->hashes)
        err =
            agent_call_with_stream(client_of(s), &first, &(struct call){.kind = R_IGNORED}, hashes);
    if (!err)
        return agent_call_with_stream(client_of(s), q, how, fd);

    close(fd);
    return err;
}

static int op_mirror(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                     int hashes, disks_progress *progress, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_MIRROR, .handover = *handover, .disk = *id};
    return copy(s, &q, fd, hashes,
                &(struct call){R_DONE, .cb.done = done, .arg = arg, .progress = progress});
}

static int op_salvage(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                      int hashes, disks_progress *progress, disks_lost *lost, hv_done *done,
                      void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_SALVAGE, .handover = *handover, .disk = *id};
    return copy(
        s, &q, fd, hashes,
        &(struct call){R_DONE, .cb.done = done, .arg = arg, .progress = progress, .lost = lost});
}

static int op_serve(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                    int hashes, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_SERVE, .handover = *handover, .disk = *id};
    return copy(s, &q, fd, hashes, DONE_CALL(done, arg));
}

static int op_lend(struct disks *s, int fd, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_LEND};
    return agent_call_with_stream(client_of(s), &q, DONE_CALL(done, arg), fd);
}

static int op_finish(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                     hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_FINISH, .handover = *handover, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_unmirror(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                       hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_UNMIRROR, .handover = *handover, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_complete(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                       hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_COMPLETE, .handover = *handover, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_discard(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                      hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_DISCARD, .handover = *handover, .disk = *id};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_retire(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                     uint64_t generation, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_DISK_RETIRE, .handover = *handover, .disk = *id, .generation = generation};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_own(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                  uint64_t generation, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_DISK_OWN, .handover = *handover, .disk = *id, .generation = generation};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_place(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                    const char *name, uint64_t sectors, bool base, const char *wish, hv_done *done,
                    void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_MAKE,
                              .handover = *handover,
                              .disk = *id,
                              .sectors = sectors,
                              .base = base};
    if (!SET_TEXT(q.name, name) || !SET_TEXT(q.wish, wish))
        return VI_EINVAL;
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_standby_place(struct disks *s, const struct vi_id *standby, const struct vi_id *id,
                            const char *name, uint64_t sectors, uint64_t generation,
                            const char *wish, hv_done *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_STANDBY_MAKE,
                              .handover = *standby,
                              .disk = *id,
                              .sectors = sectors,
                              .generation = generation};
    if (!SET_TEXT(q.name, name) || !SET_TEXT(q.wish, wish))
        return VI_EINVAL;
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_standby_mirror(struct disks *s, const struct vi_id *standby, const struct vi_id *id,
                             int fd, int signs, disks_progress *progress, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_DISK_STANDBY_MIRROR, .handover = *standby, .disk = *id};
    return copy(s, &q, fd, signs,
                &(struct call){R_DONE, .cb.done = done, .arg = arg, .progress = progress});
}

static int op_standby_serve(struct disks *s, const struct vi_id *standby, const struct vi_id *id,
                            int fd, int signs, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_DISK_STANDBY_SERVE, .handover = *standby, .disk = *id};
    return copy(s, &q, fd, signs, DONE_CALL(done, arg));
}

static int op_standby_step(struct disks *s, const struct vi_id *standby, const struct vi_id *id,
                           enum disk_step step, hv_done *done, void *arg)
{
    struct agent_request q = {
        .method = AGENT_DISK_STANDBY_STEP, .handover = *standby, .disk = *id, .step = step};
    return agent_call(client_of(s), &q, DONE_CALL(done, arg), -1);
}

static int op_verify(struct disks *s, const struct vi_id *id, const struct verify_order *order,
                     disks_verified *done, void *arg)
{
    struct agent_request q = {.method = AGENT_DISK_VERIFY, .disk = *id, .verify = *order};
    return agent_call(client_of(s), &q, &(struct call){R_VERIFIED, .cb.verified = done, .arg = arg},
                      -1);
}

const struct disks_ops agent_disks_ops = {
    .list = op_list,
    .create = op_create,
    .convert = op_convert,
    .adopt = op_adopt,
    .remove = op_remove,
    .grow = op_grow,
    .rebind = op_rebind,
    .move = op_move,
    .revive = op_revive,
    .set_worth = op_set_worth,
    .snapshot = op_snapshot,
    .snapshots = op_snapshots,
    .backup = op_backup,
    .restore = op_restore,
    .point = op_point,
    .points = op_points,
    .points_of = op_points_of,
    .write_note = op_write_note,
    .read_note = op_read_note,
    .mirror = op_mirror,
    .salvage = op_salvage,
    .finish = op_finish,
    .unmirror = op_unmirror,
    .retire = op_retire,
    .place = op_place,
    .serve = op_serve,
    .complete = op_complete,
    .own = op_own,
    .discard = op_discard,
    .lend = op_lend,
    .standby_place = op_standby_place,
    .standby_mirror = op_standby_mirror,
    .standby_serve = op_standby_serve,
    .standby_step = op_standby_step,
    .verify = op_verify,
};
