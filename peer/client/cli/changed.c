/* See changed.h. */
#include "peer/client/cli/changed.h"

#include <stdlib.h>
#include <string.h>

#include "peer/client/cli/print.h"

#define KEY "changed"

void cli_note_change(struct cli_client *c, bool changed)
{
    c->knows_change = true;
    c->has_changed |= changed;
}

void cli_json_result(const struct cli_client *c, const msgpack_object *result)
{
    bool gets_field = c->knows_change && result->type == MSGPACK_OBJECT_MAP;
    msgpack_object_kv *fields =
        gets_field ? calloc(result->via.map.size + 1, sizeof *fields) : NULL;
    const msgpack_object *own = cli_get(result, KEY);
    uint32_t n = 0;

    for (uint32_t i = 0; fields && i < result->via.map.size; i++)
        if (&result->via.map.ptr[i].val != own)
            fields[n++] = result->via.map.ptr[i];
    if (fields)
        fields[n++] = (msgpack_object_kv){{MSGPACK_OBJECT_STR, .via.str = {strlen(KEY), KEY}},
                                          {MSGPACK_OBJECT_BOOLEAN, .via.boolean = c->has_changed}};

    cli_json(fields ? &(msgpack_object){MSGPACK_OBJECT_MAP, .via.map = {n, fields}} : result, true);
    free(fields);
}

void cli_json_unchanged(struct cli_client *c, const msgpack_object *result)
{
    cli_note_change(c, false);
    cli_json_result(c, result);
}

const char *cli_changed_field(const struct cli_client *c)
{
    if (!c->knows_change)
        return "";
    return c->has_changed ? ",\"" KEY "\":true" : ",\"" KEY "\":false";
}

void cli_print_difference(const char *subject, const char *setting, const char *old,
                          const char *new, bool is_done)
{
    if (old[0] && new[0])
        printf("%s: %s %s from %s to %s\n", subject, setting, is_done ? "changed" : "would change",
               old, new);
    else
        printf("%s: %s %s %s %s\n", subject, setting, old[0] ? old : new,
               is_done ? "is" : "would be", old[0] ? "removed" : "added");
}
