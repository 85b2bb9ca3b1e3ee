/* What a guest answers to a request to freeze. */
#include <string.h>

#include "xen/quiesce.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct quiesce_node node = quiesce_parse((const char *)data, size);
    char text[QUIESCE_TEXT];

    if (node.word && (strlen(quiesce_format(node, text)) != size || memcmp(text, data, size) != 0))
        __builtin_trap();
    return 0;
}
