/* The first bytes of a cloud image: one that is accepted names no file, and fits a disk. */
#include <stdlib.h>
#include <string.h>

#include "xen/disks/image/cloud_image.h"
#include "xen/disks/disk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t no_backing_file[8];
    uint8_t head[CLOUD_IMAGE_HEAD] = {0};
    struct cloud_image image;

    memcpy(head, data, size < sizeof head ? size : sizeof head);
    if (cloud_image_judge(head, size, &image))
        return 0;

    if (image.bytes == 0 || image.bytes > DISK_SECTORS_MAX * DISK_SECTOR)
        abort();
    if (image.qcow2 && memcmp(head + 8, no_backing_file, sizeof no_backing_file) != 0)
        abort();
    return 0;
}
