/* Reads blocks for the peer, so that a migration needn't bring those that are here already.
 *
 * A disk is open only during one request, as for udev's probes, so it can be removed at any time.
 * It is read past the page cache: a page that stayed there while the guest wrote past it would
 * later give a copy old bytes. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/blocks.h"
#include "peer/base/file.h"
#include "xen/disks/host/host_internal.h"

#define LENDERS_MAX 16
#define LOOK_MS     250

static bool find_bytes(struct disk_host *h, const struct disk_loan *q, char path[DISK_PATH * 2])
{
    bool found = false;

    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen && !found; i++) {
        const struct disk_record *r = &h->seen[i].record;
        found = vi_id_equal(&r->id, &q->id) && !disk_is_qcow2(r);
        if (found)
            disk_store_bytes(h->store, r, path);
    }
    pthread_mutex_unlock(&h->lock);
    return found;
}

static bool read_blocks(struct disk_host *h, const struct disk_loan *q, uint8_t *into)
{
    const int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    char path[DISK_PATH * 2];
    bool whole;
    int fd;

    if (q->len > DISK_LOAN_MAX || (q->len | q->offset) % VI_BLOCK || !find_bytes(h, q, path))
        return false;
    fd = open(path, flags | O_DIRECT);
    if (fd < 0 && errno == EINVAL) /* then nobody writes past its cache, either */
        fd = open(path, flags);
    if (fd < 0)
        return false;

    whole = file_read_all_at(fd, into, q->len, q->offset);
    close(fd);
    return whole;
}

static bool is_open(void *host, vi_time silence)
{
    struct disk_host *h = host;
    (void)silence;

    pthread_mutex_lock(&h->lock);
    bool end = h->end;
    pthread_mutex_unlock(&h->lock);
    return !end;
}

/* Sends or receives all of it, unless the host is closed meanwhile. */
static bool pass(struct disk_job *j, short direction, void *data, size_t len)
{
    return !disk_socket_pass(j->fd, direction == POLLOUT, data, len, LOOK_MS, is_open, j->host);
}

/* The answer's first byte is the last one before the blocks, which are aligned for O_DIRECT. */
static void lend_work(struct disk_job *j)
{
    uint8_t *room = aligned_alloc(VI_BLOCK, VI_BLOCK + DISK_LOAN_MAX);
    struct disk_loan q;

    j->err = room ? 0 : VI_ENOMEM;
    while (room && pass(j, POLLIN, &q, sizeof q)) {
        uint8_t *answer = room + VI_BLOCK - 1;
        *answer = read_blocks(j->host, &q, answer + 1);
        if (!pass(j, POLLOUT, answer, *answer ? 1 + q.len : 1))
            break;
    }
    free(room);
}

static void lent(struct disk_job *j)
{
    close(j->fd);
    j->host->n_lenders--;
    disk_job_done(j);
}

int disk_lend(struct disks *s, int fd, hv_done *done, void *arg)
{
    struct disk_host *h = (struct disk_host *)s;
    int err = VI_EFULL;
    struct disk_job *j = h->n_lenders < LENDERS_MAX ? disk_job_new(h, done, arg, &err) : NULL;

    if (!j) {
        close(fd);
        return err;
    }
    j->fd = fd;
    h->n_lenders++;
    disk_job_apart(j, lend_work, lent);
    return 0;
}
