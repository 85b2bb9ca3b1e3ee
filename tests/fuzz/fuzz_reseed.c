/* A seed from a backup: the text of its files, or its first bytes. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/commands/backup/reseed.h"

static uint8_t disk[FAT_BYTES];

static void copy_twice(const struct fat_file *files, unsigned n, const struct reseed *copy)
{
    if (fat_write(disk, "CIDATA", files, n) && reseed(disk, copy) && !reseed(disk, copy))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct reseed copy = {.uuid = "id", .name = "copy", .dhcp = size % 2};
    char *text = strndup((const char *)data, size);
    const struct fat_file files[] = {
        {"meta-data", text}, {"network-config", text}, {"user-data", ""}};
    const struct fat_file data_files[] = {
        {"meta-data", "{}"}, {"network-config", "{}"}, {"user-data", text}, {"vendor-data", text}};

    if (text) {
        copy_twice(files, ARRAY_SIZE(files), &copy);
        copy_twice(data_files, ARRAY_SIZE(data_files), &copy);
    }
    free(text);

    memcpy(disk, data, size < FAT_BYTES ? size : FAT_BYTES);
    (void)reseed(disk, &copy);
    return 0;
}
