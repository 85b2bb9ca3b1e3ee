/* A suspended guest's memory, in which its free blocks are looked for. The first frame has the text
 * of the input up to its first NUL as its vmcoreinfo. The rest repeats through all other frames. */
#include <string.h>

#include "xen/libxl/hook/free_blocks.h"

#define BLOCKS  5
#define TEXT_AT 24

struct input {
    const uint8_t *data;
    size_t text_len, size;
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool read_frame(void *arg, uint64_t frame, uint8_t page[FREE_PAGE])
{
    const struct input *in = arg;
    const size_t rest = in->size - in->text_len;

    memset(page, 0, FREE_PAGE);
    if (frame == 0) {
        memcpy(page + 12, "VMCOREINFO", 11);
        memcpy(page + TEXT_AT, in->data, in->text_len);
    }
    for (size_t i = 0; frame && rest && i < FREE_PAGE; i++)
        page[i] = in->data[in->text_len + (frame * FREE_PAGE + i) % rest];
    return frame < BLOCKS * FREE_BLOCK_PAGES;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t most = size < FREE_PAGE - TEXT_AT ? size : FREE_PAGE - TEXT_AT;
    struct input in = {data, strnlen((const char *)data, most), size};
    bool is_free[BLOCKS];
    uint64_t n = free_blocks_find(&(struct free_guest){read_frame, &in, 0, BLOCKS}, is_free);

    for (unsigned i = 0; i < BLOCKS; i++)
        n -= is_free[i];
    if (n)
        __builtin_trap();
    return 0;
}
