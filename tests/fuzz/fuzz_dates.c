/* Durations and dates, as operators and owners type them. */
#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/client/cli/dates.h"

#define NOW 1801396800

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    struct date_span span;
    double seconds;

    for (int past = 0; text && past < 2; past++) {
        if (date_read(text, past, NOW, &span) && !(isfinite(span.first) && isfinite(span.last)))
            abort();
        if (date_read_duration(text, past, NOW, &seconds) && !isfinite(seconds))
            abort();
    }
    free(text);
    return 0;
}
