/* What the ends of a packed stream hear of each other. The receiver has a library without shelves.
 */
#include <stdlib.h>

#include "overlay/pack/packer.h"
#include "overlay/pack/unpacker.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct library *library;

static void as_receiver(const uint8_t *data, size_t size)
{
    static const struct pack_naming naming;
    struct unpacker *u;
    struct pack_message *m;
    vi_time now = 0;

    if (!library)
        library = library_new(&naming);
    u = unpacker_new(&(struct unpack_options){.library = library}, -1);
    for (size_t at = 0, used, len; u && at < size; at += used) {
        const uint8_t *out;

        if (unpacker_feed(u, now, data + at, size - at, &used, &out, &len))
            break;
        if (!used || used > size - at || len > PACK_FRAME)
            __builtin_trap();
        now += VI_MIN; /* so every question has its answer */
        while (!unpacker_next(u, now, &m) && m)
            free(m);
    }
    unpacker_free(u);
}

static void as_sender(const uint8_t *data, size_t size)
{
    struct effort effort = {0};
    struct packer *p = packer_new(&(struct pack_options){.packs = true}, &effort);

    if (p)
        packer_hear(p, data, size);
    packer_free(p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    as_receiver(data, size);
    as_sender(data, size);
    return 0;
}
