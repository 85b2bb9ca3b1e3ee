/* A console's frames from another host. Where the stream is cut must make no difference. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/remote/frames.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct frames_reader at_once = {0}, bytewise = {0};
    uint8_t *whole = malloc(size + 1);
    size_t got = 0;
    if (!whole)
        return 0;

    memcpy(whole, data, size);
    size_t len = frames_unwrap(&at_once, whole, size);
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = data[i];
        if (frames_unwrap(&bytewise, &byte, 1) && (got == len || byte != whole[got++]))
            __builtin_trap();
    }
    if (got != len)
        __builtin_trap();
    free(whole);
    return 0;
}
