/* The record of an operation, and its resumption. */
#include <stdlib.h>

#include "peer/common/operation/operation.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct operation o;
    if (operation_decode(&o, data, size))
        return 0;

    if (!o.over)
        operation_resume(&o, VI_SEC, true);
    if (!o.over && !o.then)
        abort();
    operation_free(&o);
    return 0;
}
