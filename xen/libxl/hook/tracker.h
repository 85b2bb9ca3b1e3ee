/* Finds the changed pages of a PV guest without the hypervisor's help. It keeps a keyed hash of
 * each page as it was sent, and scans all memory for pages that hash otherwise. README.md says why
 * no page is missed. It knows Xen only through struct tracker_guest. */
#ifndef XEN_LIBXL_HOOK_TRACKER_H
#define XEN_LIBXL_HOOK_TRACKER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#define TRACKER_PAGE    4096U
#define TRACKER_WORDS   512U  /* of a page, and so the entries in a page of the p2m list */
#define TRACKER_BATCH   1024U /* pages in a record, at most */
#define TRACKER_CHUNK   4096U /* pages in a mapping */
#define TRACKER_THREADS 16U
/* 768 GiB, whose mappings stay below Linux's vm.max_map_count. */
#define TRACKER_PAGES_MAX (UINT64_C(768) << 18)
#define TRACKER_PAGE_COST 24U /* bytes of dom0's memory: a hash, and an entry of a page table */

/* A page's type has four bits. Those between data and TRACKER_BROKEN are page tables, and the
 * others have no contents. */
#define TRACKER_DATA        0x0U
#define TRACKER_BROKEN      0xdU
#define TRACKER_HOLE        0xfU
#define TRACKER_TYPE_SHIFT  28 /* in the hypervisor's answers */
#define TRACKER_ENTRY_SHIFT 60 /* in the stream */

/* How libxenguest divides a PAGE_DATA record. Each page is a part of its own. */
enum tracker_part { PART_TYPE, PART_LENGTH, PART_HEAD, PART_ENTRIES, PART_PAGES };

/* Several threads at once call types, map and unmap. */
struct tracker_guest {
    uint64_t pages;
    const volatile uint64_t *p2m; /* the frame of each page; the guest may write anything here */
    unsigned threads;
    bool stays_mapped; /* between scans */
    void *arg;
    /* Replaces each frame by its type. A frame that isn't the guest's is a hole. */
    bool (*types)(void *arg, uint64_t *frames, unsigned n);
    /* Read-only. A page with an error must not be touched. NULL: nothing is mapped. */
    void *(*map)(void *arg, const uint64_t *frames, int *errors, unsigned n);
    void (*unmap)(void *arg, void *pages, unsigned n);
    /* Called between chunks, by the thread that has asked for the scan. False ends it. */
    bool (*goes_on)(void *arg);
};

enum tracker_pass {
    TRACKER_MAP,     /* only maps, so that the next scan takes as long as the last one will */
    TRACKER_RUNNING, /* marks the pages of data that have changed */
    TRACKER_FINAL    /* marks everything but the pages of data that are as they were sent */
};

struct tracker_count {
    uint64_t marked, tables;
};

/* With a new random key. NULL: the guest is too large, or memory is short. */
struct tracker *tracker_open(const struct tracker_guest *guest);
void tracker_close(struct tracker *t);
/* How many threads this process should scan with. */
unsigned tracker_threads(void);

/* Notes the pages of a PAGE_DATA record. The caller must send `copy` in their place, which holds
 * until the next call. False: the record has another form, and the migration must fail. */
bool tracker_sent(struct tracker *t, const struct iovec *parts, size_t n, struct iovec *copy);
/* False: a function of the guest has failed. The final scan always marks page 0, so the caller may
 * send that as a hole until then. */
bool tracker_scan(struct tracker *t, enum tracker_pass pass, struct tracker_count *count);
/* One bit a page, the lowest first: the last scan has marked it, and it hasn't been sent since. */
const uint8_t *tracker_marks(const struct tracker *t);
/* Has the final scan succeeded, and all that it has marked been sent? */
bool tracker_complete(const struct tracker *t);

#endif
