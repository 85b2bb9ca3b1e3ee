/* See reseed.h. cloud-init configures the network only for a new instance, so the copy is one. */
#include "peer/client/commands/backup/reseed.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define LABEL "CIDATA"

static const char **text_of(struct fat_contents *seed, const char *name)
{
    for (unsigned i = 0; i < seed->n; i++)
        if (!strcmp(seed->file[i].name, name))
            return &seed->file[i].text;
    return NULL;
}

static char *new_meta_data(const char *text, const struct reseed *copy, bool *has_keys)
{
    json_t *all = json_loads(text, 0, NULL);
    char name[HV_NAME_MAX];

    memcpy(name, copy->name, sizeof name);
    for (char *c = name; (c = strpbrk(c, "._+"));)
        *c = '-';
    json_object_set_new(all, "instance-id", json_string(copy->uuid));
    json_object_set_new(all, "local-hostname", json_string(name));
    *has_keys = json_array_size(json_object_get(all, "public-keys"));

    char *out = json_dumps(all, JSON_INDENT(2));
    json_decref(all);
    return out;
}

static char *new_network_config(const char *text, const struct reseed *copy)
{
    json_t *all = json_loads(text, 0, NULL), *card;

    for (unsigned i = 0;
         i < HV_VIFS_MAX && (card = json_array_get(json_object_get(all, "config"), i)); i++) {
        json_object_set_new(card, "mac_address", json_string(copy->mac[i]));
        if (copy->dhcp)
            json_object_set_new(card, "subnets", json_pack("[{ss}]", "type", "dhcp"));
    }

    char *out = json_dumps(all, JSON_INDENT(2));
    json_decref(all);
    return out;
}

/* A new instance runs its user data again, which may overwrite what was saved. So the copy keeps
 * that only if nobody could log in without it. */
static bool rewrite(struct fat_contents *seed, const struct reseed *copy)
{
    const char **meta = text_of(seed, "meta-data"), **network = text_of(seed, "network-config"),
               **user = text_of(seed, "user-data");
    bool has_keys;
    if (!meta || !network || !user)
        return false;

    char *new_meta = new_meta_data(*meta, copy, &has_keys);
    char *new_network = new_network_config(*network, copy);
    *meta = new_meta;
    *network = new_network;
    if (has_keys)
        *user = "#cloud-config\n{}\n";

    bool written = new_meta && new_network && fat_write(seed->again, LABEL, seed->file, seed->n);
    free(new_meta);
    free(new_network);
    return written;
}

bool reseed(uint8_t disk[FAT_BYTES], const struct reseed *copy)
{
    struct fat_contents *seed = malloc(sizeof *seed);
    bool done = seed && fat_read(seed, LABEL, disk) && rewrite(seed, copy);

    if (done)
        memcpy(disk, seed->again, FAT_BYTES);
    free(seed);
    return done;
}
