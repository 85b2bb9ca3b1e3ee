/* Storage that fails as it is told to, and sees every request: an nbd server over memory.
 *
 * A guest's blocks say what they are, so the medium knows them wherever a file system puts them. It
 * fails only those, and flushes. It notes each failure, so that a judge knows what the disk did. */
#ifndef TESTS_UNIT_AILING_MEDIUM_H
#define TESTS_UNIT_AILING_MEDIUM_H

#include <errno.h>

#include "peer/base/file.h"
#include "tests/unit/xen/disks/agents_world.h"

#define BLOCKS 512 /* of the guest's disk */

/* One block in 32 is weak: reads and writes fail there. Another one is spare: it isn't written
 * before a fault begins, and a full disk has no room for it. */
#define STRIPE      32
#define WEAK        17
#define SPARE       5
#define IS_WEAK(b)  ((b) % STRIPE == WEAK)
#define IS_SPARE(b) ((b) % STRIPE == SPARE)

enum fault { READ_ERROR, WRITE_ERROR, FAILED_FLUSH, FULL_DISK, STALL, FAULTS, NO_FAULT = FAULTS };

struct stamp {
    uint64_t life; /* of the disk; each case has a new one */
    uint64_t block, version;
};

struct medium {
    uint8_t *bytes;
    size_t size;
    int pair[2];
    struct nbd *nbd;
    pthread_t thread;

    _Atomic enum fault fault;
    atomic_bool lasting; /* otherwise the fault ends when it was met */
    atomic_uint met;
    atomic_bool read_failed[BLOCKS], write_failed[BLOCKS], any_write_failed, flush_failed;
    atomic_bool unflushed; /* it has stored a write since its last flush */
    atomic_bool has_true_copy;
    atomic_uint foreign_writes; /* over a block of the true copy, and not its guest's */
};

static atomic_ullong life = 0x11fe0000;

/* Version 0 is all zeros. */
static inline void stamp_block(void *data, unsigned block, uint64_t version)
{
    struct stamp s = {.life = life, .block = block, .version = version};
    memset(data, (int)(version ? version * 31 + block : 0), BLOCK);
    if (version)
        memcpy(data, &s, sizeof s);
}

static inline bool read_stamp(const void *data, struct stamp *s)
{
    memcpy(s, data, sizeof *s);
    return s->life == life && s->block < BLOCKS;
}

static inline bool meets(struct medium *m, enum fault fault)
{
    if (m->fault != fault)
        return false;
    if (!m->lasting)
        m->fault = NO_FAULT;
    m->met++;
    return true;
}

static inline bool read_fails(struct medium *m, const struct disk_request *q)
{
    bool fails = false;
    struct stamp s;
    for (uint64_t at = q->offset / BLOCK * BLOCK; at < q->offset + q->length; at += BLOCK)
        if (read_stamp(m->bytes + at, &s) && IS_WEAK(s.block) && meets(m, READ_ERROR))
            fails = m->read_failed[s.block] = true;
    return fails;
}

/* A request fails as a whole. */
static inline bool write_fails(struct medium *m, const struct disk_request *q, const uint8_t *data)
{
    bool fails = false;
    struct stamp s;
    for (size_t at = 0; at + BLOCK <= q->length && !fails; at += BLOCK)
        fails = read_stamp(data + at, &s) && ((IS_WEAK(s.block) && meets(m, WRITE_ERROR)) ||
                                              (IS_SPARE(s.block) && meets(m, FULL_DISK)));
    for (size_t at = 0; at + BLOCK <= q->length && fails; at += BLOCK)
        if (read_stamp(data + at, &s))
            m->any_write_failed = m->write_failed[s.block] = true;
    return fails;
}

static inline void store(struct medium *m, const struct disk_request *q, const uint8_t *data)
{
    struct stamp was, is;
    for (size_t at = 0; at + BLOCK <= q->length && m->has_true_copy; at += BLOCK)
        if (read_stamp(m->bytes + q->offset + at, &was) &&
            (!read_stamp(data + at, &is) || is.block != was.block || is.version < was.version))
            m->foreign_writes++;
    memcpy(m->bytes + q->offset, data, q->length);
}

static inline bool fails(struct medium *m, const struct disk_request *q, const uint8_t *data)
{
    if (meets(m, STALL))
        do
            nap(0.05);
        while (m->fault == STALL && m->lasting);
    if (q->command == DISK_FLUSH && meets(m, FAILED_FLUSH))
        return m->flush_failed = true;
    return q->command == DISK_READ ? read_fails(m, q)
                                   : q->command == DISK_WRITE && write_fails(m, q, data);
}

static inline void *run_medium(void *arg)
{
    struct medium *m = arg;
    uint8_t head[DISK_REQUEST_SIZE], reply[DISK_REPLY_SIZE], *data = malloc(DISK_IO_MAX);
    struct disk_request q;
    int fd = m->pair[1];
    while (file_read_all(fd, head, sizeof head) && !disk_request_decode(&q, head, m->size) &&
           (q.command != DISK_WRITE || file_read_all(fd, data, q.length))) {
        bool failed = fails(m, &q, data);
        if (!failed && q.command == DISK_WRITE)
            store(m, &q, data);
        if (!failed && q.command != DISK_READ)
            m->unflushed = q.command == DISK_WRITE;
        disk_reply_encode(reply, q.handle, failed ? EIO : 0);
        (void)file_send_all(fd, reply, sizeof reply);
        if (!failed && q.command == DISK_READ)
            (void)file_send_all(fd, m->bytes + q.offset, q.length);
    }
    free(data);
    return NULL;
}

static inline void medium_open(struct medium *m, size_t size)
{
    char why[160] = "";
    m->size = size;
    m->bytes = calloc(1, size);
    m->fault = NO_FAULT;
    must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, m->pair), "socket pair", "");
    pthread_create(&m->thread, NULL, run_medium, m);
    must(nbd_open(&m->nbd, m->pair[0], size / DISK_SECTOR, NBD_FOR_MIGRATION, why, sizeof why),
         "medium", why);
}

static inline void medium_forget(struct medium *m)
{
    m->fault = NO_FAULT;
    m->met = m->foreign_writes = 0;
    m->any_write_failed = m->flush_failed = m->has_true_copy = false;
    for (unsigned b = 0; b < BLOCKS; b++)
        m->read_failed[b] = m->write_failed[b] = false;
}

#endif
