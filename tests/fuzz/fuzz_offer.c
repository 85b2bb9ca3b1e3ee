/* What another host offers guests of its CPU: what decodes encodes again, and is compared. */
#include <stddef.h>
#include <stdint.h>

#include "xen/cpu.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hv_offer o;
    uint8_t out[HV_OFFER_MAX];
    char why[120];
    if (hv_offer_decode(&o, data, size))
        return 0;
    (void)hv_cpu_suits(&o.fresh, &o.most, why, sizeof why);
    char line[HV_LEVEL_TEXT + 16] = "";
    if (hv_level_write(line, sizeof line, &o.most) &&
        !hv_level_read(line + sizeof HV_OPTION_LEVEL - 1, &o.most))
        __builtin_trap();
    hv_cpu_narrow(&o.fresh, &o.most);
    if (hv_cpu_exceeds(&o.fresh, &o.most, why, sizeof why) ||
        hv_offer_encode(&o, out, sizeof out) < 0)
        __builtin_trap();
    return 0;
}
