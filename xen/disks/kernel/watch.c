/* See watch.h. A BPF program at the tracepoint block_bio_queue puts each request that isn't a read
 * into a ring buffer, and a thread of ours marks its regions. The program is short enough to be
 * written out here, so no host needs a compiler or the kernel's type information. */
#include "xen/disks/kernel/watch.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/perf_event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/disks/internal.h"

#define EVENT      "/sys/kernel/tracing/events/block/block_bio_queue/"
#define PAGE       4096
#define RING_BYTES (2 << 20) /* 87,000 requests */
#define DRAIN_US   20000
#define WORD_BITS  64
#define MINOR_BITS 20 /* of a device's number within the kernel */

enum { RING, LOST, PROGRAM, PERF, DESCRIPTORS };

struct watch {
    uint64_t start, sectors; /* within the whole disk, from whose beginning the tracepoint counts */
    int fd[DESCRIPTORS];
    /* Documentation/bpf/ringbuf.rst: a page with our position, and then a page with the kernel's,
     * followed by the records twice over. */
    uint64_t *consumed;
    uint8_t *produced;
    uint8_t *lost; /* the program sets it when the ring is full */
    pthread_t thread;
    bool threaded;
    atomic_bool ends;

    pthread_mutex_t lock; /* protects what follows, and our position */
    uint64_t *marks;
    bool any;
};

/* ---- the program */

/* Where the tracepoint's record has these. */
struct fields {
    int16_t device, sector, sectors, kind;
};

static bool field_at(const char *format, const char *name, int16_t *out)
{
    const char *at = strstr(format, name);

    at = at ? strstr(at, "offset:") : NULL;
    *out = at ? (int16_t)atoi(at + strlen("offset:")) : 0;
    return *out > 0;
}

static bool read_fields(struct fields *f)
{
    char format[2048] = "";
    int fd = open(EVENT "format", O_RDONLY | O_CLOEXEC);

    if (fd >= 0) {
        (void)file_read(fd, format, sizeof format - 1);
        close(fd);
    }
    return field_at(format, " dev;", &f->device) && field_at(format, " sector;", &f->sector) &&
           field_at(format, " nr_sector;", &f->sectors) && field_at(format, " rwbs[", &f->kind);
}

static int bpf(enum bpf_cmd command, union bpf_attr *a)
{
    return (int)syscall(SYS_bpf, command, a, sizeof *a);
}

/* clang-format off */
#define INSN(op, to, from, offset, value) \
    {.code = (op), .dst_reg = (to), .src_reg = (from), .off = (offset), .imm = (value)}
#define LOAD(size, to, field)     INSN(BPF_LDX | BPF_MEM | (size), to, BPF_REG_1, field, 0)
#define PUSH(offset, from)        INSN(BPF_STX | BPF_MEM | BPF_DW, BPF_REG_10, from, offset, 0)
#define SET(to, value)            INSN(BPF_ALU64 | BPF_MOV | BPF_K, to, 0, 0, value)
#define SET_MAP(to, what, fd)     INSN(BPF_LD | BPF_DW | BPF_IMM, to, what, 0, fd), {0}
#define END_IF(op, reg, value, at) INSN(BPF_JMP32 | (op) | BPF_K, reg, 0, END - (at) - 1, value)

static int load_program(const struct watch *w, const struct fields *f, uint32_t disk)
{
    enum { END = 20, RECORD = 2 * sizeof(uint64_t) };
    const struct bpf_insn code[] = {
        LOAD(BPF_W, BPF_REG_2, f->device),
        END_IF(BPF_JNE, BPF_REG_2, (int32_t)disk, 1),
        /* Discards and writes of zeros have letters of their own. */
        LOAD(BPF_B, BPF_REG_2, f->kind),
        END_IF(BPF_JEQ, BPF_REG_2, 'R', 3),
        LOAD(BPF_W, BPF_REG_2, f->sectors),
        END_IF(BPF_JEQ, BPF_REG_2, 0, 5),

        PUSH(-RECORD / 2, BPF_REG_2),
        LOAD(BPF_DW, BPF_REG_2, f->sector),
        PUSH(-RECORD, BPF_REG_2),

        SET_MAP(BPF_REG_1, BPF_PSEUDO_MAP_FD, w->fd[RING]),
        INSN(BPF_ALU64 | BPF_MOV | BPF_X, BPF_REG_2, BPF_REG_10, 0, 0),
        INSN(BPF_ALU64 | BPF_ADD | BPF_K, BPF_REG_2, 0, 0, -RECORD),
        SET(BPF_REG_3, RECORD),
        SET(BPF_REG_4, BPF_RB_NO_WAKEUP),
        INSN(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_ringbuf_output),
        END_IF(BPF_JEQ, BPF_REG_0, 0, 16),

        SET_MAP(BPF_REG_1, BPF_PSEUDO_MAP_VALUE, w->fd[LOST]),
        INSN(BPF_ST | BPF_MEM | BPF_B, BPF_REG_1, 0, 0, 1),

        SET(BPF_REG_0, 1), /* END. Others who trace the event still get it. */
        INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0)};
    /* clang-format on */
    union bpf_attr a;

    _Static_assert(ARRAY_SIZE(code) == END + 2, "the jumps lead to the last two instructions");
    memset(&a, 0, sizeof a);
    a.prog_type = BPF_PROG_TYPE_TRACEPOINT;
    a.insns = (uintptr_t)code;
    a.insn_cnt = ARRAY_SIZE(code);
    a.license = (uintptr_t) "";
    return bpf(BPF_PROG_LOAD, &a);
}

static int new_map(enum bpf_map_type type)
{
    union bpf_attr a;

    memset(&a, 0, sizeof a);
    a.map_type = type;
    a.max_entries = RING_BYTES;
    if (type == BPF_MAP_TYPE_ARRAY) {
        a.key_size = a.value_size = sizeof(uint32_t);
        a.max_entries = 1;
        a.map_flags = BPF_F_MMAPABLE;
    }
    return bpf(BPF_MAP_CREATE, &a);
}

static void *map(int fd, size_t bytes, int rights, off_t at)
{
    void *p = fd < 0 ? MAP_FAILED : mmap(NULL, bytes, rights, MAP_SHARED, fd, at);
    return p == MAP_FAILED ? NULL : p;
}

/* The maps are read as memory. While bpf(2) reads one, the kernel skips programs on that CPU. */
static bool attach(struct watch *w, const struct fields *f, uint32_t disk, uint64_t event)
{
    struct perf_event_attr p = {
        .type = PERF_TYPE_TRACEPOINT, .size = sizeof p, .config = event, .disabled = 1};

    if ((w->fd[RING] = new_map(BPF_MAP_TYPE_RINGBUF)) < 0 ||
        (w->fd[LOST] = new_map(BPF_MAP_TYPE_ARRAY)) < 0)
        return false;
    w->consumed = map(w->fd[RING], PAGE, PROT_READ | PROT_WRITE, 0);
    w->produced = map(w->fd[RING], PAGE + 2 * RING_BYTES, PROT_READ, PAGE);
    w->lost = map(w->fd[LOST], PAGE, PROT_READ, 0);
    if (!w->consumed || !w->produced || !w->lost || (w->fd[PROGRAM] = load_program(w, f, disk)) < 0)
        return false;

    /* The event is opened for one CPU, but its program runs on all. */
    w->fd[PERF] = (int)syscall(SYS_perf_event_open, &p, -1, 0, -1, PERF_FLAG_FD_CLOEXEC);
    return w->fd[PERF] >= 0 && !ioctl(w->fd[PERF], PERF_EVENT_IOC_SET_BPF, w->fd[PROGRAM]);
}

/* The tracepoint names a partition's whole disk. */
static bool find_disk(struct watch *w, const char *device, uint32_t *disk)
{
    char text[32];
    unsigned major_is, minor_is;
    struct stat st;

    if (stat(device, &st) || !S_ISBLK(st.st_mode))
        return false;
    major_is = major(st.st_rdev);
    minor_is = minor(st.st_rdev);

    if (file_read_line(PATH_OF("/sys/dev/block/%u:%u/start", major_is, minor_is), text,
                       sizeof text)) {
        w->start = strtoull(text, NULL, 10);
        if (!file_read_line(PATH_OF("/sys/dev/block/%u:%u/../dev", major_is, minor_is), text,
                            sizeof text) ||
            sscanf(text, "%u:%u", &major_is, &minor_is) != 2)
            return false;
    }
    *disk = major_is << MINOR_BITS | minor_is;
    return true;
}

/* ---- marks */

static size_t words_of(const struct watch *w)
{
    return (size_t)(disk_regions(w->sectors) + WORD_BITS - 1) / WORD_BITS;
}

static void mark(struct watch *w, uint64_t first, uint64_t sectors)
{
    uint64_t end = first + sectors, last = w->start + w->sectors;

    first = first > w->start ? first : w->start;
    end = end < last ? end : last;
    if (first >= end)
        return;
    for (uint64_t r = (first - w->start) / DISK_REGION; r <= (end - 1 - w->start) / DISK_REGION;
         r++)
        w->marks[r / WORD_BITS] |= (uint64_t)1 << r % WORD_BITS;
    w->any = true;
}

/* Call it with the lock. A record that is still being written is waited for, since the ones behind
 * it may be of requests that are done. */
static void drain(struct watch *w)
{
    uint64_t at = *w->consumed,
             end = __atomic_load_n((uint64_t *)(void *)w->produced, __ATOMIC_ACQUIRE);
    uint64_t request[2];

    for (; at < end; at += BPF_RINGBUF_HDR_SZ + sizeof request) {
        const uint8_t *record = w->produced + PAGE + at % RING_BYTES;
        while (__atomic_load_n((const uint32_t *)(const void *)record, __ATOMIC_ACQUIRE) &
               BPF_RINGBUF_BUSY_BIT)
            sched_yield();
        memcpy(request, record + BPF_RINGBUF_HDR_SZ, sizeof request);
        mark(w, request[0], request[1]);
    }
    __atomic_store_n(w->consumed, at, __ATOMIC_RELEASE);
}

static void *run(void *watch)
{
    struct watch *w = watch;

    while (!atomic_load(&w->ends)) {
        usleep(DRAIN_US);
        pthread_mutex_lock(&w->lock);
        drain(w);
        pthread_mutex_unlock(&w->lock);
    }
    return NULL;
}

/* ---- watch.h */

int watch_take(struct watch *w, void (*written)(void *arg, uint64_t region), void *arg, char *why,
               size_t cap)
{
    pthread_mutex_lock(&w->lock);
    drain(w);
    for (size_t i = 0, n = w->any ? words_of(w) : 0; i < n; i++)
        for (; w->marks[i]; w->marks[i] &= w->marks[i] - 1)
            written(arg, i * WORD_BITS + (unsigned)__builtin_ctzll(w->marks[i]));
    w->any = false;
    pthread_mutex_unlock(&w->lock);

    if (!__atomic_load_n(w->lost, __ATOMIC_ACQUIRE))
        return 0;
    return vi_fail(VI_EIO, why, cap,
                   "the guest's writes came faster than this host could note them");
}

static int start(struct watch *w, const char *device, char *why, size_t cap)
{
    struct fields f;
    char event[16];
    uint32_t disk;

    if (!read_fields(&f) || !file_read_line(EVENT "id", event, sizeof event))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "its writes can't be followed: mount tracefs on /sys/kernel/tracing");
    if (!find_disk(w, device, &disk))
        return vi_fail(VI_ENOTFOUND, why, cap, "%s is no block device", device);
    if (!attach(w, &f, disk, strtoull(event, NULL, 10)))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "its writes can't be followed, since the kernel refuses BPF: %s",
                       strerror(errno));

    snprintf(why, cap, "the root process has no memory, thread or descriptor left");
    w->marks = calloc(words_of(w), sizeof *w->marks);
    w->threaded = w->marks && !vi_thread_start(&w->thread, run, w);
    return w->threaded ? 0 : VI_ENOMEM;
}

int watch_open(struct watch **out, const char *device, uint64_t sectors, char *why, size_t cap)
{
    struct watch *w = malloc(sizeof *w);

    snprintf(why, cap, "out of memory");
    if (!w)
        return VI_ENOMEM;
    *w = (struct watch){.sectors = sectors, .fd = {-1, -1, -1, -1}};
    pthread_mutex_init(&w->lock, NULL);

    int err = start(w, device, why, cap);
    if (err)
        watch_close(w);
    *out = err ? NULL : w;
    return err;
}

void watch_close(struct watch *w)
{
    if (!w)
        return;
    atomic_store(&w->ends, true);
    if (w->threaded)
        pthread_join(w->thread, NULL);

    if (w->consumed)
        munmap(w->consumed, PAGE);
    if (w->produced)
        munmap(w->produced, PAGE + 2 * RING_BYTES);
    if (w->lost)
        munmap(w->lost, PAGE);
    for (int i = DESCRIPTORS - 1; i >= 0; i--)
        file_close(w->fd[i]);

    pthread_mutex_destroy(&w->lock);
    free(w->marks);
    free(w);
}
