/* What `violin guests` says below its table about memory, and about guests that are off. Guests
 * with the same reason are named together. */
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/commands/internal.h"

#define WHY_SIZE   256
#define NAMES_SIZE 4096

static const struct note {
    const char *key, *title;
} notes[] = {{"why_no_balloon", "Not ballooned"},
             {"why_no_shrinking", "Not shrunk"},
             {"why_no_growth", "Can't grow"},
             {"why_off", "Not started"}};

/* "": it has none. */
static const char *text_of(const msgpack_object *guests, uint32_t i, const char *key,
                           char out[WHY_SIZE])
{
    const msgpack_object *v = cli_get(&guests->via.array.ptr[i], key);
    return v ? cli_format_value(v, CLI_TEXT, out, WHY_SIZE) : "";
}

/* The reason of the guest `first`, unless an earlier one has it, too. */
static void print_once(const msgpack_object *guests, uint32_t first, const struct note *note,
                       bool *any)
{
    char own[WHY_SIZE], other[WHY_SIZE], names[NAMES_SIZE] = "", line[NAMES_SIZE + 2 * WHY_SIZE];
    const char *why = text_of(guests, first, note->key, own);
    if (!why[0])
        return;

    for (uint32_t i = 0; i < cli_length(guests); i++) {
        if (strcmp(why, text_of(guests, i, note->key, other)) != 0)
            continue;
        if (i < first)
            return;
        vi_text_item(names, sizeof names, ", ", "%s", text_of(guests, i, "name", other));
    }

    if (!*any)
        printf("\n");
    *any = true;
    snprintf(line, sizeof line, "%s (%s): %s", note->title, names, why);
    cli_line(line, 4);
}

void cli_print_guest_notes(const msgpack_object *guests)
{
    bool any = false;
    for (size_t k = 0; k < ARRAY_SIZE(notes); k++)
        for (uint32_t i = 0; i < cli_length(guests); i++)
            print_once(guests, i, &notes[k], &any);
}
