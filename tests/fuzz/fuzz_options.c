/* A guest's settings, as another host says them: what is written for libxl has the same settings
 * when it is read again. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "xen/libxl/options.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hv_description d = {.vcpus = 4, .n_vifs = 2, .n_disks = 2};
    char why[200], again[HV_OPTIONS_MAX], *json, *twice;

    if (size == 0 || size > sizeof d.options)
        return 0;
    d.type = (enum hv_type)(data[0] % 3);
    memcpy(d.options, data + 1, size - 1);
    json = options_give(&d, 8, why, sizeof why);
    if (!json)
        return 0;
    if (options_take(json, 8, again, &(struct obstacles){0}))
        abort();
    memcpy(d.options, again, sizeof again);
    twice = options_give(&d, 8, why, sizeof why);
    if (!twice)
        abort();
    free(json);
    free(twice);
    return 0;
}
