/* The numbers in a file of sysfs. */
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/meter.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    uint64_t out[4];
    if (text && meter_numbers(text, out, 4) > (size + 1) / 2)
        abort();
    free(text);
    return 0;
}
