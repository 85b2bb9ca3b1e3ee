/* xenstore's list of a directory. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "xen/xenstore_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    unsigned n;
    char **names = xenstore_split((const char *)data, size, &n);
    size_t used = 0;

    for (unsigned i = 0; i < n; i++)
        used += strlen(names[i]) + 1;
    if (names && used != size)
        abort();
    free(names);
    return 0;
}
