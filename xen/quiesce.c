/* See quiesce.h. */
#include "xen/quiesce.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

const char *consistency_name(enum consistency c)
{
    switch (c) {
    case CONSISTENCY_FROZEN: return "frozen";
    case CONSISTENCY_OFF: return "off";
    default: return "crash-consistent";
    }
}

const char *quiesce_format(struct quiesce_node node, char out[QUIESCE_TEXT])
{
    static const char *const words[] = {"none", "freeze", "thaw", "ready",
                                        "busy", "frozen", "held", "failed"};

    snprintf(out, QUIESCE_TEXT, "%s %" PRIu32, words[node.word], node.number);
    return out;
}

/* strtoul() is lenient, so only a text that formats to itself is valid. */
struct quiesce_node quiesce_parse(const char *text, size_t len)
{
    char copy[QUIESCE_TEXT] = "";

    if (!len || len >= sizeof copy)
        return (struct quiesce_node){0};
    memcpy(copy, text, len);

    struct quiesce_node node = {.number = (uint32_t)strtoul(copy + strcspn(copy, " "), NULL, 10)};
    for (node.word = QUIESCE_FREEZE; node.word <= QUIESCE_FAILED; node.word++)
        if (strlen(quiesce_format(node, copy)) == len && !memcmp(copy, text, len))
            return node;
    return (struct quiesce_node){0};
}

int quiesce_judge(struct quiesce_node request, struct quiesce_node answer)
{
    if (answer.word < QUIESCE_READY)
        return VI_EUNSUPPORTED;
    if (answer.number != request.number)
        return request.word == QUIESCE_FREEZE ? VI_ETIMEDOUT : VI_EIO;
    if (answer.word == (request.word == QUIESCE_FREEZE ? QUIESCE_FROZEN : QUIESCE_HELD))
        return 0;
    return answer.word == QUIESCE_BUSY || answer.word == QUIESCE_FROZEN ? VI_EAGAIN : VI_EIO;
}
