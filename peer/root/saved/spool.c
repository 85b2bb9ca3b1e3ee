/* See spool.h. Whole steps go by Linux's asynchronous direct I/O. The last piece goes through the
 * page cache, and so does everything from the first request on that fails. So only ordinary reads
 * and writes report errors, and a file system without direct I/O needs no code of its own. */
#include "peer/root/saved/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "peer/base/amount.h"
#include "peer/base/assert.h"
#include "peer/base/file.h"

#define BUFFERS (SPOOL_SLOTS * SPOOL_STEP)
#define PADDING (UINT64_C(256) << 20)

/* ---- requests ---- */

static uint8_t *buffer_of(const struct spool *s, uint64_t request)
{
    return s->buffers + request % SPOOL_SLOTS * SPOOL_STEP;
}

static void set_direct(struct spool *s, bool is_direct)
{
    const int flags = fcntl(s->file, F_GETFL) & ~O_DIRECT;

    s->is_direct = !fcntl(s->file, F_SETFL, is_direct ? flags | O_DIRECT : flags) && is_direct;
}

/* Makes the file longer by a hole, because ext4 and XFS wait for a write that extends a file. */
static void pad(struct spool *s, uint64_t end)
{
    if (end > s->padded_to && !ftruncate(s->file, (off_t)(end + PADDING)))
        s->padded_to = end + PADDING;
}

/* Starts the next request, which is a whole step. */
static void start_request(struct spool *s)
{
    const uint64_t n = s->started++, at = s->begin + n * SPOOL_STEP;
    struct iocb request = {.aio_data = n % SPOOL_SLOTS,
                           .aio_lio_opcode = s->writes ? IOCB_CMD_PWRITE : IOCB_CMD_PREAD,
                           .aio_fildes = (uint32_t)s->file,
                           .aio_buf = (uintptr_t)buffer_of(s, n),
                           .aio_nbytes = SPOOL_STEP,
                           .aio_offset = (int64_t)at};
    struct iocb *list = &request;

    if (n == 0 && !syscall(SYS_io_setup, (long)SPOOL_SLOTS, &s->requests))
        set_direct(s, true);
    if (!s->is_direct)
        return;

    if (s->writes)
        pad(s, at + SPOOL_STEP);
    s->slot[n % SPOOL_SLOTS].is_pending = syscall(SYS_io_submit, s->requests, 1L, &list) == 1;
}

static void await_any_request(struct spool *s)
{
    struct io_event event = {0};
    const long n = syscall(SYS_io_getevents, s->requests, 1L, 1L, &event, NULL);

    VI_ASSERT(n == 1 || errno == EINTR);
    if (n == 1) {
        s->slot[event.data].is_pending = false;
        s->slot[event.data].result = event.res;
    }
}

static bool transfer_cached(struct spool *s, uint64_t request, size_t len)
{
    const uint64_t at = s->begin + request * SPOOL_STEP;

    if (s->is_direct)
        set_direct(s, false);
    if (s->writes ? !file_write_all_at(s->file, buffer_of(s, request), len, at)
                  : !file_read_all_at(s->file, buffer_of(s, request), len, at))
        return false;

    /* This also starts writing, so that a later call can drop those pages. */
    (void)posix_fadvise(s->file, 0, (off_t)(at + len), POSIX_FADV_DONTNEED);
    return true;
}

/* Waits for the oldest request, or carries it out if it has failed or was never started. */
static bool end_request(struct spool *s)
{
    const uint64_t n = s->ended++, len = vi_lesser(s->len - n * SPOOL_STEP, SPOOL_STEP);
    const vi_time began = vi_clock_boottime();

    while (s->slot[n % SPOOL_SLOTS].is_pending)
        await_any_request(s);

    const bool is_done = s->slot[n % SPOOL_SLOTS].result == (int64_t)len;
    s->slot[n % SPOOL_SLOTS].result = 0;
    if (!is_done && !transfer_cached(s, n, len))
        return false;

    s->waited += vi_clock_boottime() - began;
    return true;
}

/* ---- opening and closing ---- */

/* A child of libxl must not share pages that the storage is using. */
static bool map_buffers(struct spool *s)
{
    void *memory = mmap(NULL, BUFFERS, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    VI_ASSERT(s->begin % SPOOL_ALIGN == 0);
    if (memory == MAP_FAILED)
        return false;
    (void)madvise(memory, BUFFERS, MADV_DONTFORK);
    s->buffers = memory;
    return true;
}

bool spool_open_to_write(struct spool *s, int file, uint64_t begin)
{
    *s = (struct spool){.file = file, .writes = true, .begin = begin};
    return map_buffers(s);
}

bool spool_open_to_read(struct spool *s, int file, uint64_t begin, uint64_t end)
{
    *s = (struct spool){.file = file, .begin = begin, .len = end > begin ? end - begin : 0};
    return map_buffers(s);
}

void spool_close(struct spool *s)
{
    if (s->requests) /* this waits for those that are pending */
        (void)syscall(SYS_io_destroy, s->requests);
    if (s->is_direct)
        set_direct(s, false);
    if (s->buffers)
        munmap(s->buffers, BUFFERS);
}

/* ---- the caller's bytes ---- */

bool spool_write(struct spool *s, const void *bytes, size_t len)
{
    for (size_t done = 0, n; done < len; done += n) {
        if (s->started - s->ended == SPOOL_SLOTS && !end_request(s))
            return false;

        n = vi_lesser(len - done, SPOOL_STEP - s->at % SPOOL_STEP);
        memcpy(buffer_of(s, s->started) + s->at % SPOOL_STEP, (const uint8_t *)bytes + done, n);
        s->len = s->at += n;
        if (s->at % SPOOL_STEP == 0)
            start_request(s);
    }
    return true;
}

bool spool_flush(struct spool *s)
{
    while (s->ended * SPOOL_STEP < s->len)
        if (!end_request(s))
            return false;
    return !s->padded_to || !ftruncate(s->file, (off_t)(s->begin + s->len));
}

static bool fetch_step(struct spool *s)
{
    while (s->started < s->ended + SPOOL_SLOTS && s->started < s->len / SPOOL_STEP)
        start_request(s);
    return end_request(s);
}

bool spool_read(struct spool *s, void *into, size_t len)
{
    VI_ASSERT(len <= s->len - s->at);
    for (size_t done = 0, n; done < len; done += n) {
        if (s->at % SPOOL_STEP == 0 && !fetch_step(s))
            return false;

        n = vi_lesser(len - done, SPOOL_STEP - s->at % SPOOL_STEP);
        memcpy((uint8_t *)into + done, buffer_of(s, s->ended - 1) + s->at % SPOOL_STEP, n);
        s->at += n;
    }
    return true;
}
