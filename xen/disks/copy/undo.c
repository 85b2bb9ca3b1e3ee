/* See undo.h. Each piece is followed by its place, since the log is read backwards. */
#include "xen/disks/copy/undo.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/file.h"

#define LOG_MOST  ((uint64_t)1 << 30) /* the end of a migration waits for the replay */
#define FREE_PART 4                   /* the log takes at most this part of the free space */

struct place {
    uint64_t at, len;
};

struct undo undo_open(const char *directory)
{
    struct statvfs v;

    if (!directory || statvfs(directory, &v))
        return (struct undo){.fd = -1};
    struct undo u = {.complete = true,
                     .fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600),
                     .limit = MIN(LOG_MOST, (uint64_t)v.f_bavail * v.f_frsize / FREE_PART)};
    crypto_stream_chacha20_keygen(u.key);
    return u;
}

void undo_close(struct undo *u)
{
    file_close_once(&u->fd);
}

/* Encrypts or decrypts the piece that is at this place of the log. */
static uint8_t *cipher(const struct undo *u, uint8_t *piece, uint64_t len, uint64_t in_log)
{
    crypto_stream_chacha20_xor(piece, piece, len, (const uint8_t *)&in_log, u->key);
    return piece;
}

void undo_save(struct undo *u, int disk, uint64_t at, uint32_t len, uint8_t *buffer)
{
    for (struct place p = {.at = at}; u->fd >= 0 && u->complete && p.at < at + len; p.at += p.len) {
        p.len = MIN(at + len - p.at, DISK_IO_MAX);
        if (u->length + p.len > u->limit || !file_read_all_at(disk, buffer, p.len, p.at) ||
            !file_write_all_at(u->fd, cipher(u, buffer, p.len, u->length), p.len, u->length) ||
            !file_write_all_at(u->fd, &p, sizeof p, u->length + p.len))
            u->complete = false;
        u->length += p.len + sizeof p;
    }
}

bool undo_replay(struct undo *u, uint8_t *buffer, undo_write *write_back, void *arg)
{
    if (u->fd < 0 || !u->complete)
        return false;

    for (struct place p; u->length; u->length -= p.len + sizeof p) {
        if (!file_read_all_at(u->fd, &p, sizeof p, u->length - sizeof p) || p.len > DISK_IO_MAX ||
            !file_read_all_at(u->fd, buffer, p.len, u->length - sizeof p - p.len))
            return false;
        cipher(u, buffer, p.len, u->length - sizeof p - p.len);
        if (!write_back(arg, p.at, (uint32_t)p.len))
            return false;
    }
    return true;
}
