/* See cloud_image.h. The header of qcow2 is in QEMU's docs/interop/qcow2.txt. */
#include "xen/disks/image/cloud_image.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"
#include "peer/base/file.h"
#include "xen/disks/image/convert.h"
#include "xen/disks/disk.h"
#include "xen/disks/store/home.h"
#include "xen/disks/kernel/tool.h"

enum { VERSION_AT = 4, BACKING_AT = 8, SIZE_AT = 24, CRYPT_AT = 32, INCOMPATIBLE_AT = 72 };
#define HAS_DATA_FILE 4 /* a bit of the incompatible features, which version 3 has */

_Static_assert(CLOUD_IMAGE_HEAD == HOME_FORMAT_HEAD, "one read serves both");

static const char *judge_qcow2(const uint8_t *head, struct cloud_image *out)
{
    uint64_t version = get_be(head + VERSION_AT, 4);

    *out = (struct cloud_image){.qcow2 = true, .bytes = get_be(head + SIZE_AT, 8)};
    if (version != 2 && version != 3)
        return "it is qcow2 of an unknown version: use a qcow2 or raw image";
    if (get_be(head + BACKING_AT, 8))
        return "it names a backing file: use an image that is complete in one file";
    if (version == 3 && get_be(head + INCOMPATIBLE_AT, 8) & HAS_DATA_FILE)
        return "it names a data file: use an image that is complete in one file";
    if (get_be(head + CRYPT_AT, 4))
        return "it is encrypted: use an image that isn't";
    return NULL;
}

bool cloud_image_is_packed(const uint8_t *head)
{
    static const char *const magics[] = {"\3757zXZ", "\x1f\x8b\x08", "\x28\xb5\x2f\xfd",
                                         "BZh",      "PK\x03\x04",   "7z\xbc\xaf"};

    for (size_t i = 0; i < ARRAY_SIZE(magics); i++)
        if (!memcmp(head, magics[i], strlen(magics[i])))
            return true;
    return false;
}

const char *cloud_image_judge(const uint8_t head[CLOUD_IMAGE_HEAD], uint64_t size,
                              struct cloud_image *out)
{
    static const char vmdk_text[] = "# Disk DescriptorFile";
    const char *format = home_format_of(head), *why = NULL;

    *out = (struct cloud_image){.bytes = size};
    if (format && !strcmp(format, "qcow2"))
        why = judge_qcow2(head, out);
    else if (format || !memcmp(head, vmdk_text, strlen(vmdk_text)))
        why = "it is neither qcow2 nor raw: download it in one of these formats";
    else if (cloud_image_is_packed(head))
        why = "it is a compressed file: unpack it, and add what was in it";

    if (!why && (out->bytes == 0 || out->bytes > DISK_SECTORS_MAX * DISK_SECTOR))
        why = "its disk is empty, or larger than 64 TiB";
    return why;
}

const char *cloud_image_read(int fd, uint64_t size, struct cloud_image *out)
{
    uint8_t head[CLOUD_IMAGE_HEAD] = {0};

    if (!file_read_all_at(fd, head, size < sizeof head ? (size_t)size : sizeof head, 0))
        return "it can't be read";
    return cloud_image_judge(head, size, out);
}

const char *cloud_image_lacks(const struct cloud_image *image)
{
    char path[TOOL_PATH];
    return image->qcow2 && !tool_find(CONVERTER, path) ? NO_CONVERTER : NULL;
}
