/* A guest's configuration in xl's syntax, and the options of other hosts that are written as one.
 */
#include <stdlib.h>
#include <string.h>

#include "peer/common/keeper/edited.h"
#include "peer/common/keeper/paths.h"
#include "peer/common/keeper/started.h"
#include "xen/libxl/cfg/cfg.h"
#include "xen/start_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[XL_FILE_SIZE];
    struct cfg_guest g;
    struct objections found = {.n = 0};
    struct hv_description edited;
    if (size > HV_FILE_MAX)
        return 0;

    memcpy(text, data, size);
    text[size] = '\0';
    bool is_good = cfg_read(&g, text, 4, &found);
    if (is_good == (found.refusal[0] != '\0'))
        abort();

    g.is.options[is_good ? HV_OPTIONS_MAX - 1 : 0] = '\0';
    (void)hv_options_add(g.is.options, text);
    (void)guest_edit_unpack(&g.is, &edited);
    (void)guest_fallback(&g.is, &edited);
    (void)start_rules_hold(&g.is, &(struct start_fault){.disk = 0});
    for (unsigned i = 0; i < g.is.n_vifs; i++)
        if (start_devid_of(&g.is, i) > 63)
            abort();
    guest_paths_copy((char[HV_OPTIONS_MAX]){""}, g.is.options);
    (void)cfg_write(&g, text);
    return 0;
}
