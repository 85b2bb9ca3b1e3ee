/* A seed from a backup: the text of its files, or its first bytes. */
#include <stdlib.h>
#include <string.h>

#include "peer/client/commands/backup/reseed.h"

static uint8_t disk[FAT_BYTES];

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct reseed copy = {.uuid = "id", .name = "copy", .dhcp = size % 2};
    char *text = strndup((const char *)data, size);
    const struct fat_file files[] = {
        {"meta-data", text}, {"network-config", text}, {"user-data", ""}};

    if (text && fat_write(disk, "CIDATA", files, 3) && reseed(disk, &copy) && !reseed(disk, &copy))
        abort();
    free(text);

    memcpy(disk, data, size < FAT_BYTES ? size : FAT_BYTES);
    (void)reseed(disk, &copy);
    return 0;
}
