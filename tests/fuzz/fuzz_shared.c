/* What is read about shared disks: other hosts' questions and answers, a mark, a qcow2 header. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "peer/daemon/net/call.h"
#include "peer/daemon/shared/wire.h"
#include "xen/shared/mark.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t out[CALL_BODY_MAX];
    struct shared_disks disks;
    struct shared_rival rival;
    struct mark mark;

    if (!decode_as(shared_disks, &disks, data, size) &&
        encode_as(shared_disks, &disks, out, sizeof out) <= 0)
        abort();
    if (!decode_as(shared_rival, &rival, data, size) && rival.disk >= HV_DISKS_MAX)
        abort();
    if (!mark_decode(&mark, data, size)) {
        mark_add_proof(&mark, 1);
        if (mark_decode(&mark, out, mark_encode(&mark, out)) || !mark_has_proof(&mark, 1))
            abort();
    }
    if (size >= QCOW2_HEADER)
        (void)qcow2_fault(data);
    return 0;
}
