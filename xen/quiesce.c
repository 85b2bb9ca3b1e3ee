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
    static const char *const words[] = {"none",   "freeze", "thaw",   "ready",   "busy",
                                        "frozen", "held",   "failed", "prepare", "prepared"};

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
    for (node.word = QUIESCE_FREEZE; node.word < QUIESCE_WORDS; node.word++)
        if (strlen(quiesce_format(node, copy)) == len && !memcmp(copy, text, len))
            return node;
    return (struct quiesce_node){0};
}

static enum quiesce_word awaited_answer(enum quiesce_word request)
{
    switch (request) {
    case QUIESCE_PREPARE: return QUIESCE_PREPARED;
    case QUIESCE_FREEZE: return QUIESCE_FROZEN;
    default: return QUIESCE_HELD;
    }
}

int quiesce_judge(struct quiesce_node request, struct quiesce_node answer)
{
    bool is_at_work = answer.word == QUIESCE_BUSY || answer.word == QUIESCE_PREPARED ||
                      answer.word == QUIESCE_FROZEN;

    if (answer.word < QUIESCE_READY || answer.word == QUIESCE_PREPARE)
        return VI_EUNSUPPORTED;
    if (answer.number != request.number)
        return request.word == QUIESCE_THAW ? VI_EIO : VI_ETIMEDOUT;
    if (answer.word == awaited_answer(request.word))
        return 0;
    return is_at_work ? VI_EAGAIN : VI_EIO;
}

const char *quiesce_note_format(const struct quiesce_note *note, char out[QUIESCE_NOTE_TEXT])
{
    snprintf(out, QUIESCE_NOTE_TEXT, "%" PRIu32 " %s", note->number, note->why);
    return out;
}

/* The reason comes from the guest, and ends up on the operator's terminal. */
bool quiesce_note_parse(struct quiesce_note *note, const char *text, size_t len)
{
    char copy[QUIESCE_NOTE_TEXT] = "";

    *note = (struct quiesce_note){0};
    if (!len || len >= sizeof copy)
        return false;
    memcpy(copy, text, len);

    size_t digits = strspn(copy, "0123456789");
    unsigned long long number = strtoull(copy, NULL, 10);
    if (!digits || copy[digits] != ' ' || number > UINT32_MAX)
        return false;

    note->number = (uint32_t)number;
    for (size_t i = 0, at = digits + 1; at < len && i < sizeof note->why - 1; i++, at++)
        note->why[i] = copy[at] >= ' ' && copy[at] <= '~' ? copy[at] : '?';
    return true;
}
