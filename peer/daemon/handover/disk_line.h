/* The streams between two hosts' agents for one disk, of a migration or of a standby copy.
 *
 * 1. The source makes a socket pair and opens the stream DISK_DATA.
 * 2. The destination lets it in, makes a socket pair of its own, and gives one end to its agent,
 *    which writes the disk. It opens DISK_REPLIES, and DISK_HASHES if the line has that.
 * 3. The source lets those in, and gives the other end of its pair to its agent, which copies the
 *    disk and keeps the copy in sync.
 * 4. When an agent closes its end, the streams end one after another. */
#ifndef PEER_HANDOVER_DISK_LINE_H
#define PEER_HANDOVER_DISK_LINE_H

#include "peer/daemon/net/net.h"

/* DISK_DATA and DISK_REPLIES share a socket pair on each host. */
enum disk_way { DISK_DATA = 1, DISK_REPLIES, DISK_HASHES };
#define DISK_WAYS 3

struct disk_stream {
    struct disk_line *line;
    enum disk_way way;
    bool open, has_failed;
    struct dial *dial; /* if this host has opened it; NULL: it came in */
    uint64_t bytes;    /* set when it has ended */
};

struct disk_line {
    /* The user sets these, and then calls disk_line_init(). */
    struct daemon *d;
    struct vi_id peer;
    bool source, hashes;
    uint64_t bandwidth; /* KiB/s with which a stream from here begins; 0: no limit */
    /* Of a migration: its streams outlive a connection, and DISK_DATA is packed so. A standby's
     * aren't: its guest could try for ever what compresses how well. */
    bool resumes;
    struct pack_options pack;
    unsigned *refs; /* grows for each stream that opens; `ended` takes that back */
    void (*ended)(void *arg, enum disk_way way, int err, const char *why);
    void *arg;

    uint8_t purpose[2 * VI_ID_SIZE + 1];
    size_t purpose_len;
    int fd, hash_fd;             /* this process's ends; a stream takes hash_fd over */
    int agent_fd, agent_hash_fd; /* the agent's ends, until it gets them */
    bool asked;                  /* it has got them */
    struct disk_stream stream[DISK_WAYS];
};

/* A stream's purpose is `id`, its way in one byte, and up to VI_ID_SIZE bytes that name the disk.
 */
void disk_line_init(struct disk_line *l, const struct vi_id *id, const void *disk, size_t len);
/* Makes the socket pairs, and opens the streams that go out from this host. */
int disk_line_dial(struct disk_line *l, char *why, size_t cap);
/* Is this host the source, and does it wait for that stream? */
bool disk_line_awaits(const struct disk_line *l, const struct vi_id *peer, enum disk_way way);
/* Lets a stream in after disk_line_dial(), as bulk_accept does. */
int disk_line_let_in(struct disk_line *l, enum disk_way way, bulk_done **done, void **done_arg);
/* Gives the agent's descriptors away, once. False at the source until all streams have come in:
 * the agent would wait for replies in vain. */
bool disk_line_take(struct disk_line *l, int *fd, int *hashes);
uint64_t disk_line_bytes(const struct disk_line *l, enum disk_way way);
/* At the source: how long its last data has been waiting for answers; 0: it seems to have all. */
vi_time disk_line_waits(const struct disk_line *l, vi_time now);
/* The outgoing DISK_DATA, or NULL. */
struct dial *disk_line_data(const struct disk_line *l);
/* Cuts all streams and closes the descriptors. `ended` is called later for each open stream. */
void disk_line_end(struct disk_line *l);

#endif
