/* The notes of a resumable packed stream, what they do to its outbox, and the purpose of a new
 * connection for it. packed_play.h says what the bytes mean. */
#include "tests/unit/overlay/bulk/packed_play.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (sodium_init() < 0)
        return 0;
    (void)packed_play(data, size);
    purpose_play(data, size);
    return 0;
}
