/* The answers that an operation gets, which may come from other hosts. */
#include <stdlib.h>

#include "peer/base/array.h"
#include "peer/common/operation/operation.h"

static const char *const methods[] = {"migrate",      "env.move",     "guest.start", "guest.stop",
                                      "guest.reboot", "guest.remove", "env.start",   "env.protect",
                                      "env.rehearse", "drain",        "clear",       "wake",
                                      "reachability", "image.fetch",  "disk.create"};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct operation o;
    size_t used, len;
    if (!size)
        return 0;

    operation_begin(&o, 1, operation_kind_of(methods[data[0] % ARRAY_SIZE(methods)]), "", "\x80",
                    1);
    o.with_disks = true;
    for (size_t at = 1; !o.over && !vi_wire_walk(data + at, size - at, VI_WIRE_DEPTH, 1000, &used);
         at += used) {
        int err = data[at] >= 0xe0 ? (int8_t)data[at] : 0;
        operation_answered(&o, o.answered + 20 * VI_SEC, err, data + at, used);
        if (vi_wire_walk(o.next.params, o.next.len, VI_WIRE_DEPTH, 100, &len) || len != o.next.len)
            abort();
    }
    operation_free(&o);
    return 0;
}
