/* The line with what `violin guest set` has changed, which comes from other hosts. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/common/keeper/settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hv_description d = {
        .uuid.b = {1}, .name = "g", .vcpus = 4, .target_kb = 65536, .max_kb = 65536, .weight = 1};
    if (size >= sizeof d.options)
        return 0;

    memcpy(d.options, data, size);
    bool valid = !hv_description_fault(&d);
    if (hv_description_own_kb(&d) > d.max_kb)
        abort();
    guest_settings_apply(&d);
    if (valid && hv_description_fault(&d))
        abort();
    return 0;
}
