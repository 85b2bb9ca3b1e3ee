/* Opens and ends the streams of one disk. See disk_line.h. */
#include "peer/daemon/handover/disk_line.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"

static void close_fd(int *fd)
{
    if (*fd >= 0)
        close(file_take(fd));
}

static int fd_for(struct disk_line *l, enum disk_way way)
{
    return way == DISK_HASHES ? file_take(&l->hash_fd) : fcntl(l->fd, F_DUPFD_CLOEXEC, 0);
}

void disk_line_init(struct disk_line *l, const struct vi_id *id, const void *disk, size_t len)
{
    memcpy(l->purpose, id->b, VI_ID_SIZE);
    memcpy(l->purpose + VI_ID_SIZE + 1, disk, len);
    l->purpose_len = VI_ID_SIZE + 1 + len;
    l->fd = l->hash_fd = l->agent_fd = l->agent_hash_fd = -1;
    for (unsigned k = 0; k < DISK_WAYS; k++)
        l->stream[k] = (struct disk_stream){.line = l, .way = DISK_DATA + k};
}

/* A cut DISK_DATA ends the copy on both hosts. If the destination loses DISK_REPLIES, its agent may
 * still read what has arrived: perhaps the source has every reply that it needs, and only a further
 * reply would fail. */
static void on_stream_done(void *arg, int err, const char *why, uint64_t bytes)
{
    struct disk_stream *s = arg;
    struct disk_line *l = s->line;
    s->open = false;
    s->has_failed = err;
    s->dial = NULL;
    s->bytes = bytes;
    if (err && l->fd >= 0 && s->way != DISK_HASHES)
        shutdown(l->fd, l->source || s->way == DISK_DATA ? SHUT_RDWR : SHUT_RD);
    l->ended(l->arg, s->way, err, why);
}

static int dial(struct disk_line *l, enum disk_way way, char *why, size_t cap)
{
    struct disk_stream *s = &l->stream[way - DISK_DATA];
    int fd = fd_for(l, way);
    if (fd < 0)
        return vi_fail(VI_EIO, why, cap, "this process has no file descriptor left");
    l->purpose[VI_ID_SIZE] = (uint8_t)way;
    s->dial = net_dial(l->d, &l->peer, l->purpose, l->purpose_len, fd, l->bandwidth, on_stream_done,
                       s, why, cap);
    if (!s->dial)
        return VI_ENOTFOUND;
    if (l->resumes)
        net_dial_pack(s->dial, way == DISK_DATA ? &l->pack : &(struct pack_options){0}, true);
    s->open = true;
    ++*l->refs;
    return 0;
}

static bool pair(int *ours, int *agents)
{
    int sv[2];
    if (bulk_pair(sv))
        return false;
    *ours = sv[0];
    *agents = sv[1];
    return true;
}

int disk_line_dial(struct disk_line *l, char *why, size_t cap)
{
    int err;
    if (!pair(&l->fd, &l->agent_fd) || (l->hashes && !pair(&l->hash_fd, &l->agent_hash_fd)))
        return vi_fail(VI_EIO, why, cap, "no socket pair can be made for its stream");
    err = dial(l, l->source ? DISK_DATA : DISK_REPLIES, why, cap);
    return err || l->source || !l->hashes ? err : dial(l, DISK_HASHES, why, cap);
}

bool disk_line_awaits(const struct disk_line *l, const struct vi_id *peer, enum disk_way way)
{
    return l->source && !l->asked && vi_id_equal(&l->peer, peer) &&
           (way == DISK_REPLIES || way == DISK_HASHES) && !l->stream[way - DISK_DATA].open &&
           (way == DISK_REPLIES ? l->fd : l->hash_fd) >= 0;
}

int disk_line_let_in(struct disk_line *l, enum disk_way way, bulk_done **done, void **done_arg)
{
    struct disk_stream *s = &l->stream[way - DISK_DATA];
    int fd = fd_for(l, way);
    if (fd < 0)
        return -1;
    s->open = true;
    ++*l->refs;
    *done = on_stream_done;
    *done_arg = s;
    return fd;
}

/* The hashes of a small disk may have come and ended before the replies' stream is open. */
bool disk_line_take(struct disk_line *l, int *fd, int *hashes)
{
    if (l->agent_fd < 0 || !l->stream[DISK_REPLIES - DISK_DATA].open || l->hash_fd >= 0)
        return false;
    l->asked = true;
    *fd = file_take(&l->agent_fd);
    *hashes = file_take(&l->agent_hash_fd);
    return true;
}

uint64_t disk_line_bytes(const struct disk_line *l, enum disk_way way)
{
    const struct disk_stream *s = &l->stream[way - DISK_DATA];
    return s->dial   ? net_dial_bytes(s->dial)
           : s->open ? bulk_server_bytes(net_bulk(l->d), s)
                     : s->bytes;
}

static vi_time carried_at(const struct disk_line *l, enum disk_way way)
{
    const struct disk_stream *s = &l->stream[way - DISK_DATA];
    return s->dial ? net_dial_carried_at(s->dial) : bulk_server_carried_at(net_bulk(l->d), s);
}

vi_time disk_line_waits(const struct disk_line *l, vi_time now)
{
    vi_time sent = carried_at(l, DISK_DATA), answered = carried_at(l, DISK_REPLIES);
    /* Many requests at once are answered one by one. */
    return sent > answered ? now - sent : now - answered < answered - sent ? answered - sent : 0;
}

struct dial *disk_line_data(const struct disk_line *l)
{
    return l->stream[0].dial;
}

void disk_line_end(struct disk_line *l)
{
    for (unsigned k = 0; k < DISK_WAYS; k++) {
        struct disk_stream *s = &l->stream[k];
        if (s->dial)
            net_dial_cancel(s->dial);
        else if (s->open)
            bulk_server_cancel(net_bulk(l->d), s);
    }
    if (l->fd >= 0)
        shutdown(l->fd, SHUT_RDWR);
    close_fd(&l->fd);
    close_fd(&l->hash_fd);
    close_fd(&l->agent_fd);
    close_fd(&l->agent_hash_fd);
}
