/* A backup's manifest, and a record of its stream. */
#include <stdlib.h>
#include <string.h>

#include "peer/common/keeper/manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint64_t sectors[] = {4096, DISK_SECTORS_MAX};
    struct manifest m, again;
    struct backup_record r;
    char text[MANIFEST_MAX];

    if (size >= BACKUP_HEAD && !backup_record_decode(&r, data, sectors, 2) &&
        (backup_record_bytes(&r) > BACKUP_DATA_MAX ||
         (r.kind == BACKUP_DATA && r.offset + r.length > sectors[r.disk] * DISK_SECTOR)))
        abort();

    if (manifest_decode(&m, (const char *)data, size))
        return 0;
    int n = manifest_encode(&m, text);
    if (n > 0 && (manifest_decode(&again, text, (size_t)n) ||
                  memcmp(&m.disks, &again.disks, sizeof m.disks) != 0))
        abort();
    return 0;
}
