/* A PV guest, the hypervisor, libxenguest and a destination, as far as the tracker sees them. A
 * string of bytes says what the guest does. Whatever that is, the destination must end with its
 * memory. Mappings are real ones, so one that is stale shows another frame. */
#ifndef TESTS_UNIT_XEN_LIBXL_TRACKED_GUEST_H
#define TESTS_UNIT_XEN_LIBXL_TRACKED_GUEST_H

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "xen/libxl/hook/tracker.h"

#define FRAMES       24U
#define USED         16U  /* pages; all between them are holes */
#define APART        601U /* so that they lie in three chunks */
#define PAGES        ((USED - 1) * APART + 1)
#define BYTES(pages) ((size_t)(pages)*TRACKER_PAGE)

struct machine {
    int fd;
    uint8_t (*frames)[TRACKER_PAGE], types[FRAMES];
    bool unmappable[FRAMES], fails;
    uint64_t p2m[PAGES];
    atomic_uint maps, unmaps;
    struct tracker *tracker;
    uint8_t there[USED][TRACKER_PAGE], types_there[USED];
};

static inline uint64_t type_of(const struct machine *m, uint64_t frame)
{
    return frame < FRAMES ? m->types[frame] : TRACKER_HOLE;
}

static inline bool machine_types(void *arg, uint64_t *frames, unsigned n)
{
    const struct machine *m = arg;

    for (unsigned i = 0; i < n; i++)
        frames[i] = type_of(m, frames[i]) << TRACKER_TYPE_SHIFT;
    return !m->fails;
}

static inline void *machine_map(void *arg, const uint64_t *frames, int *errors, unsigned n)
{
    struct machine *m = arg;
    uint8_t *pages = mmap(NULL, BYTES(n), PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    for (unsigned i = 0; i < n; i++) {
        assert(type_of(m, frames[i]) < TRACKER_BROKEN);
        errors[i] = m->unmappable[frames[i]] ||
                    mmap(pages + BYTES(i), TRACKER_PAGE, PROT_READ, MAP_SHARED | MAP_FIXED, m->fd,
                         (off_t)BYTES(frames[i])) == MAP_FAILED;
    }
    m->maps++;
    return pages;
}

static inline void machine_unmap(void *arg, void *pages, unsigned n)
{
    ((struct machine *)arg)->unmaps++;
    munmap(pages, BYTES(n));
}

static inline bool machine_goes_on(void *arg)
{
    (void)arg;
    return true;
}

/* With `flickers`, the page is another one for just as long as the record is written. */
static inline void send_page(struct machine *m, uint64_t pfn, bool flickers)
{
    uint64_t type = type_of(m, m->p2m[pfn]), entry = type << TRACKER_ENTRY_SHIFT | pfn, count = 1;
    uint8_t *page = type < TRACKER_BROKEN ? m->frames[m->p2m[pfn]] : NULL;
    struct iovec copy, parts[] = {[PART_HEAD] = {&count, 8}, {&entry, 8}, {page, TRACKER_PAGE}};

    if (!tracker_sent(m->tracker, parts, page ? PART_PAGES + 1 : PART_PAGES, &copy))
        abort();
    if (pfn % APART == 0)
        m->types_there[pfn / APART] = (uint8_t)type;
    if (page) {
        page[0] ^= flickers;
        memcpy(m->there[pfn / APART], copy.iov_base, copy.iov_len);
        page[0] ^= flickers;
    }
}

static inline void send_marked(struct machine *m)
{
    const uint8_t *marks = tracker_marks(m->tracker);

    for (unsigned pfn = 0; pfn < PAGES; pfn++)
        if (marks[pfn / 8] >> pfn % 8 & 1)
            send_page(m, pfn, false);
}

static inline struct tracker_count scan_machine(struct machine *m, enum tracker_pass pass)
{
    struct tracker_count count;

    if (!tracker_scan(m->tracker, pass, &count))
        abort();
    return count;
}

/* Its first round has been sent. */
static inline struct machine *machine_open(unsigned threads, bool stays_mapped)
{
    struct machine *m = calloc(1, sizeof *m);

    if (!m || (m->fd = memfd_create("frames", 0)) < 0 || ftruncate(m->fd, BYTES(FRAMES)))
        abort();
    m->frames = mmap(NULL, BYTES(FRAMES), PROT_READ | PROT_WRITE, MAP_SHARED, m->fd, 0);
    m->tracker =
        tracker_open(&(struct tracker_guest){PAGES, m->p2m, threads, stays_mapped, m, machine_types,
                                             machine_map, machine_unmap, machine_goes_on});
    memset(m->p2m, 0xff, sizeof m->p2m);
    for (size_t i = 0; i < USED; i++) {
        m->p2m[i * APART] = i;
        send_page(m, i * APART, false);
    }
    return m;
}

static inline void machine_close(struct machine *m)
{
    tracker_close(m->tracker);
    assert(m->maps == m->unmaps);
    munmap(m->frames, BYTES(FRAMES));
    close(m->fd);
    free(m);
}

static inline void act(struct machine *m, uint8_t what, uint8_t which, uint8_t value)
{
    size_t frame = which % FRAMES, pfn = (size_t)(which % USED) * APART;

    switch (what % 12) {
    case 0: m->frames[frame][value * 16 + what / 16] ^= 0x80; break;
    case 1: m->frames[frame][0] ^= 1; break;
    case 2: m->types[frame] = value % 16; break;
    case 3: m->types[frame] = TRACKER_DATA; break;
    case 4: m->p2m[pfn] = value % FRAMES; break;
    case 5: m->p2m[pfn] = (uint64_t)value << value % 64; break;
    case 6: m->unmappable[frame] = value & 1; break;
    case 7: scan_machine(m, value % 4 ? TRACKER_RUNNING : TRACKER_MAP); break;
    case 8: send_marked(m); break;
    case 9: m->types_there[0] = TRACKER_HOLE; break; /* the stream is kept alive */
    default: send_page(m, pfn, value & 1);
    }
}

static inline bool arrives_whole(const uint8_t *acts, size_t len)
{
    struct machine *m = machine_open(1 + (unsigned)len % 3, len % 4);
    bool whole;

    for (size_t i = 0; i + 3 <= len; i += 3)
        act(m, acts[i], acts[i + 1], acts[i + 2]);
    scan_machine(m, TRACKER_FINAL);
    send_marked(m);

    whole = tracker_complete(m->tracker);
    for (size_t i = 0; i < USED; i++) {
        uint64_t frame = m->p2m[i * APART], type = type_of(m, frame);

        whole &=
            m->types_there[i] == type &&
            (type >= TRACKER_BROKEN || memcmp(m->there[i], m->frames[frame], TRACKER_PAGE) == 0);
    }
    machine_close(m);
    return whole;
}

#endif
