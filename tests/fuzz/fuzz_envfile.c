/* Files of `violin env apply`. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/client/commands/env/file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct envfile f;
    char why[400], *exact = malloc(size ? size : 1);
    if (!exact)
        return 0;
    memcpy(exact, data, size);
    (void)envfile_parse(&f, exact, size, "f", why, sizeof why);
    free(exact);
    return 0;
}
