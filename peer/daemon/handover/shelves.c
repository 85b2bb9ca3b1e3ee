/* Images and disks as the shelves of a library. Its thread reads an image itself, and asks the
 * agent for the blocks of a disk. */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/daemon/handover/packing.h"
#include "peer/daemon/images/images.h"

_Static_assert(PACK_FRAME <= DISK_LOAN_MAX, "the root process reads what a library asks for");
_Static_assert(HV_HASH_SIZE == LIBRARY_KEY, "an image's hash is its key");

struct lender {
    atomic_uint holders;
    int fd;
};

struct lent_disk {
    struct lender *lender;
    struct vi_id id;
};

/* ---- disks ---- */

struct lender *lender_open(struct daemon *d)
{
    struct disks *k = host_disks(d)->ops;
    struct lender *l = k && k->ops->lend ? malloc(sizeof *l) : NULL;
    int sv[2];

    if (!l || bulk_pair(sv)) {
        free(l);
        return NULL;
    }
    atomic_init(&l->holders, 1);
    l->fd = sv[0];
    /* Without the agent, reading fails, and the blocks come over the line. */
    (void)k->ops->lend(k, sv[1], hv_ignore, NULL);
    return l;
}

void lender_release(struct lender *l)
{
    if (!l || --l->holders > 0)
        return;
    close(l->fd);
    free(l);
}

static bool read_disk(void *arg, uint64_t offset, uint8_t *into, size_t len)
{
    const struct lent_disk *k = arg;
    const struct disk_loan q = {k->id, offset, len};
    int fd = k->lender->fd;
    uint8_t follows;

    return file_send_all(fd, &q, sizeof q) && file_read_all(fd, &follows, 1) && follows &&
           file_read_all(fd, into, len);
}

static void close_disk(void *arg)
{
    struct lent_disk *k = arg;
    lender_release(k->lender);
    free(k);
}

unsigned shelve_disk(struct env_library *e, const struct vi_id *disk, uint64_t sectors)
{
    struct shelf s = {.scan = sectors * 512, .read = read_disk, .close = close_disk};
    struct lent_disk *k;
    unsigned number;

    memcpy(s.key, disk->b, VI_ID_SIZE);
    number = library_shelf(e->library, s.key);
    if (number || !e->lender || !(s.arg = k = malloc(sizeof *k)))
        return number;

    *k = (struct lent_disk){e->lender, *disk};
    e->lender->holders++;
    return library_add(e->library, &s);
}

/* ---- images ---- */

/* It isn't kept open, so that the room of one that is removed is free at once. */
static bool read_image(void *path, uint64_t offset, uint8_t *into, size_t len)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    bool whole = fd >= 0 && file_read_all_at(fd, into, len, offset);

    file_close(fd);
    return whole;
}

unsigned shelve_image(struct daemon *d, struct env_library *e, const uint8_t hash[HV_HASH_SIZE])
{
    const struct image_file *f = image_here(d, hash);
    struct shelf s = {.read = read_image, .close = free};
    unsigned number = library_shelf(e->library, hash);

    if (number || !f || !(s.arg = strdup(f->path)))
        return number;
    memcpy(s.key, hash, LIBRARY_KEY);
    s.scan = f->size;
    return library_add(e->library, &s);
}
