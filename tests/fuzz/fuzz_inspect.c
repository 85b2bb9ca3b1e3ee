/* An image's headers and tables: what can't be added can't be booted either. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/image/inspect.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct objections added = {.n = 0}, booted = {.n = 0};
    int fd = memfd_create("image", 0);
    char path[32];

    if (!file_write_all(fd, data, size))
        abort();
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    image_inspect(path, "image", IMAGE_FOR_ANYTHING, &added);
    image_inspect(path, "image", IMAGE_FOR_BIOS, &booted);
    (void)image_needs_firmware(path);
    close(fd);
    if (added.refusal[0] && !booted.refusal[0])
        abort();
    return 0;
}
