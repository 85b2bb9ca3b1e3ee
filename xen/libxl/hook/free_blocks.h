/* Finds the blocks of 2 MiB that a suspended x86-64 Linux has in its free lists. It reads the
 * kernel's `struct page` as makedumpfile does, by the layout that the kernel's vmcoreinfo names.
 * The guest may lie, which only harms itself. It runs without Xen. */
#ifndef XEN_LIBXL_HOOK_FREE_BLOCKS_H
#define XEN_LIBXL_HOOK_FREE_BLOCKS_H

#include <stdbool.h>
#include <stdint.h>

#define FREE_PAGE        4096
#define FREE_BLOCK_PAGES 512

struct free_guest {
    /* Copies a page. False: the guest has no such frame. */
    bool (*read)(void *arg, uint64_t frame, uint8_t page[FREE_PAGE]);
    void *arg;
    uint64_t vmcoreinfo; /* the frame that has it */
    uint64_t blocks;     /* its frames lie in so many */
};

/* Fills in is_free for each block, and returns how many are free. That is none if the kernel isn't
 * understood, or may count on what its free pages contain. */
uint64_t free_blocks_find(const struct free_guest *guest, bool *is_free);

#endif
