/* What is kept of a guest's memory in xenstore. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/guest_memory.h"
#include "xen/libxl/guest_own.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = malloc(size + 1), out[GUEST_OWN_TEXT];
    struct guest_own own, same;
    struct guest_memory m, again;
    uint64_t wanted, held;
    if (!text)
        return 0;
    memcpy(text, data, size);
    text[size] = '\0';
    (void)guest_pair_parse(text, &wanted, &held);
    if (guest_memory_parse(&m, text) == 0) {
        guest_memory_format(&m, out);
        if (guest_memory_parse(&again, out) || memcmp(&m, &again, sizeof m) != 0)
            abort();
    }
    if (guest_own_parse(&own, text)) {
        guest_own_format(&own, out);
        if (!guest_own_parse(&same, out) || memcmp(&own, &same, sizeof own) != 0)
            abort();
    }
    free(text);
    return 0;
}
