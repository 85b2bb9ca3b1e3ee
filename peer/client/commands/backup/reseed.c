/* See reseed.h. cloud-init configures the network only for a new instance, so the copy is one.
 *
 * But it also sets a new instance up from the start, which would undo what the operator has changed
 * since. Only the copy's own disk tells whether that set-up is still due. So the seed keeps its
 * keys and its data, and gets a boothook that decides in the guest. */
#include "peer/client/commands/backup/reseed_internal.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"

#define LABEL "CIDATA"
#define ORIGINALS                                                                                  \
    "violin-originals" /* in meta-data, for copies of the copy; the nearest is first */

static const char **text_of(struct fat_contents *seed, const char *name)
{
    for (unsigned i = 0; i < seed->n; i++)
        if (!strcmp(seed->file[i].name, name))
            return &seed->file[i].text;
    return NULL;
}

/* The list becomes a part of a shell script, so it takes nothing but UUIDs. */
static void add_original(json_t *list, json_t *id, struct reseed_identity *identity)
{
    const char *text = json_string_value(id);
    bool is_uuid = text && strlen(text) == VI_UUID_TEXT - 1 &&
                   strspn(text, "0123456789abcdef-") == VI_UUID_TEXT - 1;
    if (!is_uuid || json_array_size(list) == RESEED_ORIGINALS)
        return;

    json_array_append(list, id);
    vi_text_item(identity->originals, sizeof identity->originals, " ", "%s", text);
}

static json_t *list_originals(const json_t *meta, struct reseed_identity *identity)
{
    const json_t *earlier = json_object_get(meta, ORIGINALS);
    json_t *list = json_array();

    add_original(list, json_object_get(meta, "instance-id"), identity);
    for (size_t i = 0; i < json_array_size(earlier); i++)
        add_original(list, json_array_get(earlier, i), identity);
    return list;
}

static char *new_meta_data(const char *text, const struct reseed *copy,
                           struct reseed_identity *identity)
{
    json_t *all = json_loads(text, 0, NULL);

    memcpy(identity->host_name, copy->name, sizeof identity->host_name);
    for (char *c = identity->host_name; (c = strpbrk(c, "._+"));)
        *c = '-';
    identity->has_keys = json_array_size(json_object_get(all, "public-keys")) > 0;

    json_object_set_new(all, ORIGINALS, list_originals(all, identity));
    json_object_set_new(all, "instance-id", json_string(copy->uuid));
    json_object_set_new(all, "local-hostname", json_string(identity->host_name));

    char *out = json_dumps(all, JSON_INDENT(2));
    json_decref(all);
    return out;
}

static bool rewrite(struct fat_contents *seed, const struct reseed *copy)
{
    const char **meta = text_of(seed, "meta-data"), **network = text_of(seed, "network-config"),
               **user = text_of(seed, "user-data"), **vendor = text_of(seed, "vendor-data");
    struct reseed_identity identity = {0};
    if (!meta || !network || !user)
        return false;

    char *new_meta = new_meta_data(*meta, copy, &identity);
    char *new_network = reseed_network_config(*network, copy);
    char *new_user = reseed_user_data(*user, &identity);
    char *new_vendor = vendor ? reseed_vendor_data(*vendor, &identity) : NULL;
    *meta = new_meta;
    *network = new_network;
    *user = new_user;
    if (vendor)
        *vendor = new_vendor;

    bool has_all = new_meta && new_network && new_user && (new_vendor || !vendor);
    bool written = has_all && fat_write(seed->again, LABEL, seed->file, seed->n);
    free(new_meta);
    free(new_network);
    free(new_user);
    free(new_vendor);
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
