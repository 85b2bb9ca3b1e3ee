/* An owner's command line, as ssh brings it. */
#include <stdint.h>
#include <stdlib.h>

#include "tests/unit/peer/client/commands/owners/line_holds.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    if (text && !owner_line_holds(text))
        abort();
    free(text);
    return 0;
}
