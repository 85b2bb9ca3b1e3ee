/* What another host answers when it is asked what it sees of this one: what can be read can be
 * written, and is then read as the same. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "peer/daemon/net/checkup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t out[CHECKUP_ANSWER_MAX];
    struct checkup a, b;
    if (checkup_read(&a, data, size))
        return 0;
    if (checkup_read(&b, out, checkup_write(&a, out)) || strcmp(a.version, b.version) != 0 ||
        a.wall != b.wall || a.mtu != b.mtu || a.tcp != b.tcp || !mesh_addr_equal(&a.to, &b.to))
        __builtin_trap();
    return 0;
}
