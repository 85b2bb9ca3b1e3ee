/* What another host answers when it is asked to send an echo: what can be read is written back the
 * same. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "peer/daemon/net/echo.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t out[ECHO_ANSWER_MAX];
    struct echo_answer a;
    if (!echo_answer_read(&a, data, size) &&
        (echo_answer_write(&a, out) != size || memcmp(out, data, size) != 0))
        __builtin_trap();
    return 0;
}
