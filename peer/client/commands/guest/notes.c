/* What `violin guests` says below its table about memory, and about guests that are off. Guests
 * with the same reason are named together. */
#include <stdio.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define NAMES_SIZE 4096

static const struct note {
    const char *key, *title;
} notes[] = {{"why_no_balloon", "Not ballooned"},
             {"why_no_shrinking", "Not shrunk"},
             {"why_no_growth", "Can't grow"},
             {"why_off", "Not started"}};

/* The reason of the guest `first`, unless an earlier one has it, too. */
static void print_once(const msgpack_object *guests, const msgpack_object *first,
                       const struct note *note, bool *any)
{
    char names[NAMES_SIZE] = "";
    const char *why = cli_text(first, note->key);
    if (!cli_get(first, note->key) || !why[0])
        return;

    for (const msgpack_object *guest = NULL; cli_each(guests, &guest);) {
        if (!cli_text_is(guest, note->key, why))
            continue;
        if (guest < first)
            return;
        vi_text_item(names, sizeof names, ", ", "%s", cli_text(guest, "name"));
    }

    if (!*any)
        printf("\n");
    *any = true;
    cli_line(4, "%s (%s): %s", note->title, names, why);
}

void cli_print_guest_notes(const msgpack_object *guests)
{
    bool any = false;
    for (size_t k = 0; k < ARRAY_SIZE(notes); k++)
        for (const msgpack_object *guest = NULL; cli_each(guests, &guest);)
            print_once(guests, guest, &notes[k], &any);
}
