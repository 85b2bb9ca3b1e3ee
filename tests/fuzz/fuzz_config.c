/* The configuration file. Whatever is accepted prints as what it is. */
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/common/config/config.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char *print(const struct config *from, size_t *len)
{
    char *text = NULL;
    FILE *f = open_memstream(&text, len);
    config_print(from, f);
    fclose(f);
    return text;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct config c, again;
    char why[700], *text, *twice;
    size_t len, len2;
    if (config_parse(&c, (const char *)data, size, "fuzz", why, sizeof why))
        return 0;
    text = print(&c, &len);
    if (config_parse(&again, text, len, "printed", why, sizeof why) ||
        (again.doubts[0] && !strstr(again.doubts, "UTF-8"))) {
        fprintf(stderr, "%s%s\n%s", why, again.doubts, text);
        abort();
    }
    twice = print(&again, &len2);
    if (len != len2 || memcmp(text, twice, len))
        abort();
    free(text);
    free(twice);
    return 0;
}
