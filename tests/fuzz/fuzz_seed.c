/* A seed's template, which comes from another host: each that is accepted gives a seed. */
#include <stdlib.h>

#include "peer/daemon/provision/seed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct hv_description guest = {
        .name = "web-1", .cmdline = SEED_WORD_ADDRESS "10.9.0.11/24", .n_vifs = 1};
    struct seed_template template;
    uint8_t disk[FAT_BYTES];

    if (!seed_template_decode(&template, data, size) && seed_write(disk, &template, &guest))
        abort();
    return 0;
}
