/* A guest's own file: as pages from another host, and as a text. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "peer/daemon/guests/file_here.h"
#include "peer/daemon/guests/file_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct hv_description d = {
        .name = "a", .n_vifs = 1, .n_disks = 1, .disks = {{HV_DISK_SHARED, .vdev = "xvda"}}};
    static const struct here_places at = {.kernel = "/k", .bridge = {"br"}};
    struct file_pages pages = {0};
    struct file_question q;
    char out[HERE_SIZE];

    (void)decode_as(file_question, &q, data, size);
    (void)file_page_take(&pages, data, size);
    if (!size || size > HV_FILE_MAX)
        return 0;

    memcpy(pages.text, data, size);
    xl_file_clean(pages.text, size);
    (void)xl_file_is_of(pages.text, d.name, &d.uuid);
    file_for_here(pages.text, &d, &at, out);
    (void)xl_file_drop_secrets(pages.text);
    if (strstr(pages.text, "vncpasswd"))
        __builtin_trap();
    return 0;
}
