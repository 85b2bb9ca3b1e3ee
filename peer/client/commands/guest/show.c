/* `violin guest show`: what the roster says of a guest, and what its host adds. A host of
 * another domain adds less. */
#include <string.h>

#include "peer/client/commands/guest/config.h"

#define PATIENCE_S 5

static const struct cli_field show_fields[] = {{"name", "guest", CLI_NAME},
                                               {"uuid", "uuid", CLI_TEXT},
                                               {"host", "host", CLI_TEXT},
                                               {"environment", "environment", CLI_TEXT},
                                               {"state", "state", CLI_TEXT},
                                               {"status.state", "status", CLI_TEXT},
                                               {"status.reason", "reason", CLI_TEXT},
                                               {"status.age_s", "status age", CLI_SECONDS},
                                               {"job.kind", "job", CLI_TEXT},
                                               {"job.operation", "operation", CLI_TEXT},
                                               {"type", "type", CLI_TEXT},
                                               {"vcpus", "CPUs", CLI_COUNT},
                                               {"memory_mib", "memory", CLI_MIB},
                                               {"boot_mib", "memory at start", CLI_MIB},
                                               {"max_mib", "maximum memory", CLI_MIB},
                                               {"saved.by", "saved by", CLI_TEXT},
                                               {"saved.file_mib", "saved file", CLI_MIB},
                                               {"addresses", "addresses", CLI_TEXT},
                                               {"autostart", "autostart", CLI_TEXT},
                                               {"start_order", "start order", CLI_COUNT},
                                               {"start_delay_s", "start delay", CLI_SECONDS},
                                               {"lock", "lock", CLI_TEXT},
                                               {NULL, NULL, CLI_TEXT}};

static const struct cli_field disk_fields[] = {
    {"vdev", "DISK", CLI_TEXT},          {"kind", "KIND", CLI_TEXT}, {"size", "SIZE", CLI_BYTES},
    {"writable", "WRITABLE", CLI_YESNO}, {"name", "NAME", CLI_TEXT}, {NULL, NULL, CLI_TEXT}};

static const struct cli_field interface_fields[] = {{"mac", "INTERFACE", CLI_TEXT},
                                                    {"environment", "ENVIRONMENT", CLI_TEXT},
                                                    {"bridge", "BRIDGE", CLI_TEXT},
                                                    {NULL, NULL, CLI_TEXT}};

static const struct cli_field snapshot_fields[] = {{"name", "SNAPSHOT", CLI_TEXT},
                                                   {"age_s", "AGE", CLI_SECONDS},
                                                   {"size", "RESERVED", CLI_BYTES},
                                                   {NULL, NULL, CLI_TEXT}};

void cli_client_beside(struct cli_client *out, const struct cli_client *c, const char *other)
{
    cli_client_init(out, c->path);
    out->host = c->host;
    out->methods = c->methods;
    out->reconnects = c->reconnects;
    out->deadline = c->deadline;
    snprintf(out->other, sizeof out->other, "%s", other);
}

void cli_client_to_guest(struct cli_client *out, const struct cli_client *c, const char *guest)
{
    cli_client_beside(out, c, "");
    out->finds = "guest";
    out->name = guest;
    out->finds_quietly = true;
}

/* ---- asking ---- */

static void add_field(msgpack_packer *p, const msgpack_object_kv *field)
{
    msgpack_pack_object(p, field->key);
    msgpack_pack_object(p, field->val);
}

/* Packs those fields of `map` that `but` lacks, or only one. Returns how many they are. */
static unsigned add_fields(msgpack_packer *p, const msgpack_object *map, const msgpack_object *but,
                           const char *only)
{
    unsigned n = 0;

    for (uint32_t i = 0; map && map->type == MSGPACK_OBJECT_MAP && i < map->via.map.size; i++) {
        const char *key = cli_text_of(&map->via.map.ptr[i].key);

        if (!cli_get(but, key) && (!only || !strcmp(key, only))) {
            add_field(p, &map->via.map.ptr[i]);
            n++;
        }
    }
    return n;
}

static void add_guest(msgpack_packer *out, const struct cli_client *c, const msgpack_object *row)
{
    const struct cli_param *guest = CLI_PARAM("guest", cli_text(row, "uuid"));
    struct cli_client line;
    msgpack_sbuffer fields;
    msgpack_packer p;

    msgpack_sbuffer_init(&fields);
    msgpack_packer_init(&p, &fields, msgpack_sbuffer_write);
    cli_client_beside(&line, c, cli_is_true(row, "here") ? c->other : cli_text(row, "host_id"));
    line.silent = true;
    line.patience_s = PATIENCE_S;

    const msgpack_object *details =
        cli_get(row, "domain") ? NULL : cli_peek(&line, "guest.details", guest);
    unsigned n = add_fields(&p, row, NULL, NULL);
    n += add_fields(&p, details, row, NULL);
    if (details)
        n += add_fields(&p, cli_peek(&line, "guest.snapshots", guest), row, "snapshots");

    msgpack_pack_map(out, n);
    msgpack_pack_bin_body(out, fields.data, fields.size);
    msgpack_sbuffer_destroy(&fields);
    cli_disconnect(&line);
}

static void add_roster(msgpack_packer *p, const struct cli_client *c, const msgpack_object *r)
{
    const msgpack_object *found = cli_get(r, "found");
    uint32_t n = r->type == MSGPACK_OBJECT_MAP ? r->via.map.size : 0;

    msgpack_pack_map(p, n);
    for (uint32_t i = 0; i < n; i++) {
        if (&r->via.map.ptr[i].val != found) {
            add_field(p, &r->via.map.ptr[i]);
            continue;
        }

        msgpack_pack_object(p, r->via.map.ptr[i].key);
        msgpack_pack_array(p, cli_length(found));
        for (const msgpack_object *row = NULL; cli_each(found, &row);)
            add_guest(p, c, row);
    }
}

/* ---- printing ---- */

static void print_devices(const msgpack_object *g)
{
    cli_table_below(g, "disks", disk_fields);
    cli_table_below(g, "interfaces", interface_fields);
}

static void print_guest(const msgpack_object *g)
{
    cli_list(g, show_fields);
    print_devices(g);
    cli_table_below(g, "snapshots", snapshot_fields);
    if (!cli_get(g, "next_start"))
        return;

    printf("\nAn edit waits for its next start: see `violin guest edit %s --print`. It then has:\n",
           cli_text(g, "name"));
    print_devices(cli_get(g, "next_start"));
}

static void print_roster(const struct args *a, const msgpack_object *r)
{
    const msgpack_object *found = cli_get(r, "found");

    if (a->json)
        cli_json(r, true);
    for (uint32_t i = 0; !a->json && i < cli_length(found); i++) {
        printf("%s", i ? "\n" : "");
        print_guest(&found->via.array.ptr[i]);
    }
}

bool cli_only_visitor(const msgpack_object *located, const char *name, char out[CLI_TEXT_MAX])
{
    if (cli_length(cli_get(located, "found")) || !cli_get(located, "namesake_of"))
        return false;

    snprintf(out, CLI_TEXT_MAX, "%.*s@%.*s", HV_NAME_MAX, name, HV_NAME_MAX,
             cli_text(located, "namesake_of"));
    return true;
}

int cli_guest_show(struct cli_client *c, struct args *a)
{
    msgpack_unpacked whole;
    msgpack_sbuffer bytes;
    msgpack_packer p;
    msgpack_object r;
    char visitor[CLI_TEXT_MAX];
    int err = cli_call(c, "locate", CLI_PARAM("guest", a->arg[0]), &r);
    if (!err && cli_only_visitor(&r, a->arg[0], visitor))
        err = cli_call(c, "locate", CLI_PARAM("guest", visitor), &r);
    if (err)
        return err;

    msgpack_sbuffer_init(&bytes);
    msgpack_unpacked_init(&whole);
    msgpack_packer_init(&p, &bytes, msgpack_sbuffer_write);
    add_roster(&p, c, &r);

    bool has_more =
        msgpack_unpack_next(&whole, bytes.data, bytes.size, NULL) == MSGPACK_UNPACK_SUCCESS;
    print_roster(a, has_more ? &whole.data : &r);
    msgpack_unpacked_destroy(&whole);
    msgpack_sbuffer_destroy(&bytes);
    if (cli_length(cli_get(&r, "found")))
        return CLI_OK;

    char text[CLI_TEXT_MAX];
    snprintf(text, sizeof text,
             "no host that answers has a guest `%s`: `violin guests --all` shows them", a->arg[0]);
    cli_fail_for(cli_length(cli_get(&r, "missing")) ? VI_HOST_SILENT : VI_GUEST_NOT_HERE,
                 VI_ENOTFOUND, text);
    cli_print_lacking(&r, "it may be there");
    return CLI_FAILED;
}
