/* What a guest answers to a request to freeze. */
#include <string.h>

#include "xen/quiesce.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct quiesce_node node = quiesce_parse((const char *)data, size);
    struct quiesce_note note;
    char text[QUIESCE_TEXT];

    if (quiesce_note_parse(&note, (const char *)data, size))
        for (const char *c = note.why; *c; c++)
            if (*c < ' ' || *c > '~' || c == note.why + QUIESCE_WHY - 1)
                __builtin_trap();

    if (node.word && (strlen(quiesce_format(node, text)) != size || memcmp(text, data, size) != 0))
        __builtin_trap();
    return 0;
}
