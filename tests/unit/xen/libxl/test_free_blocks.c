/* The free blocks of a small kernel whose memory is made up here, with Linux 6.1's layout. */
#include <stdio.h>
#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/libxl/hook/free_blocks.h"

#define BLOCKS      8
#define FRAMES      (BLOCKS * FREE_BLOCK_PAGES)
#define STRUCT_PAGE 64
#define BUDDY       ((uint32_t)-129)
#define DIRECT_MAP  UINT64_C(0xffff888000000000)

/* The frames of the first block. One page of 1 GiB maps all memory. */
enum { NOTE = 1, TOP_TABLE, SECOND_TABLE, ROOTS, SECTIONS, SMALL_FREE = 9, MEM_MAP = 64 };

static const char vmcoreinfo[] = "OSRELEASE=6.1.0\nSYMBOL(mem_section)=ffff888000004000\n"
                                 "LENGTH(mem_section)=2048\nSIZE(mem_section)=16\n"
                                 "OFFSET(mem_section.section_mem_map)=0\nSIZE(page)=64\n"
                                 "OFFSET(page._refcount)=52\nOFFSET(page._mapcount)=48\n"
                                 "OFFSET(page.private)=40\nNUMBER(PAGE_BUDDY_MAPCOUNT_VALUE)=-129\n"
                                 "NUMBER(phys_base)=-16777216\n"
                                 "SYMBOL(init_top_pgt)=ffffffff81002000\n"
                                 "NUMBER(pgtable_l5_enabled)=0\n";
static uint8_t memory[FREE_BLOCK_PAGES][FREE_PAGE]; /* the other blocks have only zeros */
static char found[BLOCKS + 1];

static bool read_frame(void *arg, uint64_t frame, uint8_t page[FREE_PAGE])
{
    (void)arg;
    memset(page, 0, FREE_PAGE);
    if (frame < FREE_BLOCK_PAGES)
        memcpy(page, memory[frame], FREE_PAGE);
    return frame < FRAMES;
}

static void mark(unsigned frame, uint32_t mapcount, uint32_t refcount, uint64_t order)
{
    const unsigned at = frame * STRUCT_PAGE;
    uint8_t *page = &memory[MEM_MAP + at / FREE_PAGE][at % FREE_PAGE];

    put_le(page + 40, 8, order);
    put_le(page + 48, 4, mapcount);
    put_le(page + 52, 4, refcount);
}

static int boot(void **state)
{
    (void)state;
    memset(memory, 0, sizeof memory);
    memcpy(memory[NOTE] + 12, "VMCOREINFO", 11);
    memcpy(memory[NOTE] + 24, vmcoreinfo, sizeof vmcoreinfo);
    put_le(memory[TOP_TABLE] + (DIRECT_MAP >> 39 & 511) * 8, 8, SECOND_TABLE * FREE_PAGE | 0x1);
    put_le(memory[SECOND_TABLE], 8, 0x81);
    put_le(memory[ROOTS], 8, DIRECT_MAP + SECTIONS * FREE_PAGE);
    put_le(memory[SECTIONS], 8, (DIRECT_MAP + MEM_MAP * FREE_PAGE) | 0xf);

    mark(SMALL_FREE, BUDDY, 0, 0);
    memory[SMALL_FREE][100] = 1;
    mark(1 * FREE_BLOCK_PAGES, BUDDY, 0, 9);
    mark(2 * FREE_BLOCK_PAGES, BUDDY, 0, 10);
    mark(4 * FREE_BLOCK_PAGES, BUDDY, 0, 8);      /* half of it may be in use */
    mark(5 * FREE_BLOCK_PAGES, BUDDY, 0, 10);     /* which can't begin here */
    mark(6 * FREE_BLOCK_PAGES, UINT32_MAX, 0, 9); /* being allocated */
    mark(7 * FREE_BLOCK_PAGES, BUDDY, 1, 9);
    return 0;
}

/* Returns an `f` for each free block, and a dot for each other one. */
static const char *find(void)
{
    const struct free_guest guest = {read_frame, NULL, NOTE, BLOCKS};
    bool is_free[BLOCKS];
    uint64_t n = free_blocks_find(&guest, is_free);

    for (unsigned i = 0; i < BLOCKS; i++) {
        found[i] = is_free[i] ? 'f' : '.';
        n -= is_free[i];
    }
    assert_int_equal(n, 0);
    return found;
}

static void only_whole_free_blocks_count(void **state)
{
    (void)state;
    assert_string_equal(find(), ".fff....");
}

static void a_kernel_that_clears_or_poisons_free_pages_keeps_them(void **state)
{
    (void)state;
    memset(memory[SMALL_FREE], 0, FREE_PAGE);
    assert_string_equal(find(), "........");
    memset(memory[SMALL_FREE], 0xaa, FREE_PAGE);
    assert_string_equal(find(), "........");
}

static void each_line_of_the_layout_is_needed(void **state)
{
    for (const char *end = strchr(vmcoreinfo, '\n'); end[1]; end = strchr(end + 1, '\n')) {
        boot(state);
        memory[NOTE][24 + (end - vmcoreinfo) + 1] = 'x';
        assert_string_equal(find(), "........");
    }
}

/* Whatever leads to the marks may be wrong, and the search still ends within its bounds. */
static void random_damage_frees_no_block_without_a_mark(void **state)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct vi_rng rng;

        vi_rng_seed(&rng, seed);
        boot(state);
        const unsigned frame = NOTE + vi_rng_below(&rng, SECTIONS);
        for (unsigned i = 0; i < 2; i++)
            vi_rng_bytes(&rng, &memory[frame][vi_rng_below(&rng, frame == NOTE ? 400 : 8)], 1);
        if (find()[0] == 'f' || found[6] == 'f')
            fail_msg("seed %u: %s", (unsigned)seed, found);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(only_whole_free_blocks_count, boot),
        cmocka_unit_test_setup(a_kernel_that_clears_or_poisons_free_pages_keeps_them, boot),
        cmocka_unit_test(each_line_of_the_layout_is_needed),
        cmocka_unit_test(random_damage_frees_no_block_without_a_mark),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
