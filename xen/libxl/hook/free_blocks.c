#include "xen/libxl/hook/free_blocks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"

#define NOTE_NAME    "VMCOREINFO"
#define NOTE_NAME_AT 12
#define NOTE_TEXT_AT 24

#define KERNEL_MAP      UINT64_C(0xffffffff80000000)
#define ENTRY_PRESENT   0x1
#define ENTRY_LARGE     0x80
#define ENTRY_ADDRESS   UINT64_C(0x000ffffffffff000)
#define SECTION_PAGES   (1U << 15)
#define SECTION_HAS_MAP 0x2
#define BLOCK_ORDER     9
#define SAMPLES_MOST    512 /* of free pages, whose contents are looked at */

/* What vmcoreinfo says. */
struct layout {
    uint64_t top_table, phys_base, has_five_levels;
    uint64_t roots, n_roots, section_size, section_map;
    uint64_t page_size, mapcount, refcount, order;
    uint64_t buddy; /* the map count that marks a free page */
};

struct kernel {
    const struct free_guest *guest;
    struct layout layout;
    unsigned samples;
    bool leaves_free_pages_dirty;
    uint64_t reads;
    struct cached {
        uint64_t frame, read_at; /* read_at 0: the place is empty */
        uint8_t bytes[FREE_PAGE];
    } cache[16]; /* enough for the page tables of one lookup */
};

/* ---- the guest's memory ---- */

static const uint8_t *page_at(struct kernel *k, uint64_t frame)
{
    struct cached *oldest = k->cache;

    for (struct cached *c = k->cache; c < k->cache + ARRAY_SIZE(k->cache); c++) {
        if (c->read_at && c->frame == frame) {
            c->read_at = ++k->reads;
            return c->bytes;
        }
        if (c->read_at < oldest->read_at)
            oldest = c;
    }

    oldest->frame = frame;
    oldest->read_at = k->guest->read(k->guest->arg, frame, oldest->bytes) ? ++k->reads : 0;
    return oldest->read_at ? oldest->bytes : NULL;
}

static bool read_physical(struct kernel *k, uint64_t address, unsigned bytes, uint64_t *value)
{
    const uint8_t *page = address % bytes ? NULL : page_at(k, address / FREE_PAGE);

    if (page)
        *value = get_le(page + address % FREE_PAGE, bytes);
    return page != NULL;
}

static bool read_virtual(struct kernel *k, uint64_t address, unsigned bytes, uint64_t *value)
{
    uint64_t table = k->layout.top_table - KERNEL_MAP + k->layout.phys_base, entry;

    for (unsigned shift = k->layout.has_five_levels ? 48 : 39;; shift -= 9) {
        const uint64_t within = (UINT64_C(1) << shift) - 1;

        if (!read_physical(k, table + (address >> shift & 511) * 8, 8, &entry) ||
            !(entry & ENTRY_PRESENT))
            return false;
        table = entry & ENTRY_ADDRESS;
        if (shift == 12 || (shift <= 30 && entry & ENTRY_LARGE))
            return read_physical(k, (table & ~within) | (address & within), bytes, value);
    }
}

/* ---- vmcoreinfo ---- */

/* Negative numbers wrap around, as they do in the kernel. */
static bool number_of(const char *text, const char *key, int base, uint64_t *value)
{
    char line[64], *end;

    snprintf(line, sizeof line, "\n%s=", key);
    const char *found = strstr(text, line);
    if (!found)
        return false;

    const char *digits = found + strlen(line);
    *value = strtoull(digits, &end, base);
    return end > digits && *end == '\n';
}

static bool read_layout(struct kernel *k)
{
    const uint8_t *note = page_at(k, k->guest->vmcoreinfo);
    struct layout *l = &k->layout;
    char text[FREE_PAGE - NOTE_TEXT_AT + 1] = "";

    if (!note || memcmp(note + NOTE_NAME_AT, NOTE_NAME, sizeof NOTE_NAME) != 0)
        return false;
    memcpy(text, note + NOTE_TEXT_AT, sizeof text - 1);

    return number_of(text, "SYMBOL(init_top_pgt)", 16, &l->top_table) &&
           number_of(text, "NUMBER(phys_base)", 10, &l->phys_base) &&
           number_of(text, "NUMBER(pgtable_l5_enabled)", 10, &l->has_five_levels) &&
           number_of(text, "SYMBOL(mem_section)", 16, &l->roots) &&
           number_of(text, "LENGTH(mem_section)", 10, &l->n_roots) &&
           number_of(text, "SIZE(mem_section)", 10, &l->section_size) &&
           number_of(text, "OFFSET(mem_section.section_mem_map)", 10, &l->section_map) &&
           number_of(text, "SIZE(page)", 10, &l->page_size) &&
           number_of(text, "OFFSET(page._mapcount)", 10, &l->mapcount) &&
           number_of(text, "OFFSET(page._refcount)", 10, &l->refcount) &&
           number_of(text, "OFFSET(page.private)", 10, &l->order) &&
           number_of(text, "NUMBER(PAGE_BUDDY_MAPCOUNT_VALUE)", 10, &l->buddy) &&
           l->section_size > 0 && l->section_size <= FREE_PAGE && l->page_size > 0 &&
           l->page_size <= FREE_PAGE;
}

/* ---- the free lists ---- */

/* Returns the address of the frame's `struct page`, or 0. */
static uint64_t struct_page_of(struct kernel *k, uint64_t frame)
{
    const struct layout *l = &k->layout;
    const uint64_t section = frame / SECTION_PAGES, in_root = FREE_PAGE / l->section_size;
    uint64_t root, map;

    if (section / in_root >= l->n_roots ||
        !read_virtual(k, l->roots + section / in_root * 8, 8, &root) || !root ||
        !read_virtual(k, root + section % in_root * l->section_size + l->section_map, 8, &map) ||
        !(map & SECTION_HAS_MAP))
        return 0;
    return (map & ~(uint64_t)(FREE_PAGE - 1)) + frame * l->page_size;
}

/* Returns whether 2^*order free pages begin with this `struct page`. */
static bool begins_free_pages(struct kernel *k, uint64_t page, uint64_t *order)
{
    const struct layout *l = &k->layout;
    uint64_t mapcount, refcount;

    return read_virtual(k, page + l->mapcount, 4, &mapcount) && mapcount == (uint32_t)l->buddy &&
           read_virtual(k, page + l->refcount, 4, &refcount) && refcount == 0 &&
           read_virtual(k, page + l->order, 8, order);
}

/* With `init_on_free` or `page_poison`, the kernel fills each page that it frees with one byte, and
 * counts on that later. A single free page with other contents proves that it doesn't. */
static void sample_free_pages(struct kernel *k, uint64_t first_frame, uint64_t first_page)
{
    uint64_t order;

    for (uint64_t i = 0; i < FREE_PAGE / k->layout.page_size; i++) {
        if (k->leaves_free_pages_dirty || k->samples == SAMPLES_MOST)
            return;
        if (!begins_free_pages(k, first_page + i * k->layout.page_size, &order))
            continue;

        const uint8_t *bytes = page_at(k, first_frame + i);
        k->samples++;
        k->leaves_free_pages_dirty = bytes && memcmp(bytes, bytes + 1, FREE_PAGE - 1) != 0;
    }
}

static uint64_t find(struct kernel *k, bool *is_free)
{
    const uint64_t blocks = k->guest->blocks;
    uint64_t n = 0, order;

    for (uint64_t block = 0; block < blocks; block++) {
        const uint64_t frame = block * FREE_BLOCK_PAGES;
        const uint64_t page = is_free[block] ? 0 : struct_page_of(k, frame);

        if (page && begins_free_pages(k, page, &order)) {
            const bool is_pair = order == BLOCK_ORDER + 1 && block % 2 == 0 && block + 1 < blocks;

            is_free[block] = order == BLOCK_ORDER || is_pair;
            if (is_pair)
                is_free[block + 1] = true;
        }
        if (page)
            sample_free_pages(k, frame, page);
        n += is_free[block];
    }
    return k->leaves_free_pages_dirty ? n : 0;
}

uint64_t free_blocks_find(const struct free_guest *guest, bool *is_free)
{
    struct kernel *k = calloc(1, sizeof *k);
    uint64_t n = 0;

    memset(is_free, 0, guest->blocks * sizeof *is_free);
    if (k) {
        k->guest = guest;
        n = read_layout(k) ? find(k, is_free) : 0;
    }
    if (!n)
        memset(is_free, 0, guest->blocks * sizeof *is_free);
    free(k);
    return n;
}
