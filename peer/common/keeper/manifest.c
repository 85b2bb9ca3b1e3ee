/* See manifest.h. */
#include "peer/common/keeper/manifest.h"

#include <jansson.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

#define FORMAT 1
/* With disks that are left out. A reader that overlooked them would share one with a copy. */
#define FORMAT_PART 2
#define VDEVS       (HV_DISKS_MAX * 16)
#define BASE64      sodium_base64_VARIANT_ORIGINAL
#define HASH_TEXT   (2 * HV_HASH_SIZE + 1)

_Static_assert(HV_DISKS_MAX <= 32, "each disk has a bit");

static bool is_saved(const struct manifest *m, unsigned place)
{
    return m->guest.disks[place].kind == HV_DISK_MOVABLE && !(m->left_out >> place & 1);
}

bool manifest_has_image(const struct manifest *m, const uint8_t hash[HV_HASH_SIZE])
{
    for (unsigned i = 0; i < m->n_images; i++)
        if (!memcmp(m->image[i].hash, hash, HV_HASH_SIZE))
            return true;
    return false;
}

static void list_image(struct manifest *m, const uint8_t hash[HV_HASH_SIZE])
{
    if (!manifest_has_image(m, hash))
        memcpy(m->image[m->n_images++].hash, hash, HV_HASH_SIZE);
}

bool manifest_list(struct manifest *m)
{
    const struct hv_description *g = &m->guest;
    m->disks.n = m->n_images = 0;
    if (g->has_kernel)
        list_image(m, g->kernel);
    if (g->has_ramdisk)
        list_image(m, g->ramdisk);

    for (const struct hv_disk *k = g->disks; k < g->disks + g->n_disks; k++) {
        if (k->kind == HV_DISK_IMAGE)
            list_image(m, k->hash);
        if (!is_saved(m, (unsigned)(k - g->disks)))
            continue;
        if (m->disks.n == BACKUP_DISKS_MAX)
            return false;
        m->disks.disk[m->disks.n++].id = k->id;
    }
    return true;
}

unsigned manifest_place(const struct manifest *m, unsigned i)
{
    unsigned place = 0;
    while (place < m->guest.n_disks && !(is_saved(m, place) && i-- == 0))
        place++;
    return place;
}

const char *manifest_vdev(const struct manifest *m, unsigned i)
{
    unsigned place = manifest_place(m, i);
    return place < m->guest.n_disks ? m->guest.disks[place].vdev : "";
}

bool manifest_omits(const struct manifest *m, unsigned place)
{
    return m->guest.disks[place].kind != HV_DISK_IMAGE && !is_saved(m, place);
}

unsigned manifest_networks(const struct manifest *m)
{
    return m->guest.n_vifs ? m->guest.n_vifs : 1;
}

bool manifest_find_disks(const struct manifest *m, const char *list, uint32_t *places)
{
    const struct hv_disk *k = m->guest.disks;

    *places = 0;
    for (size_t n; *list; list += n + (list[n] == ',')) {
        unsigned i = 0;
        n = strcspn(list, ",");
        while (i < m->guest.n_disks && (strlen(k[i].vdev) != n || memcmp(k[i].vdev, list, n) != 0))
            i++;
        if (i == m->guest.n_disks)
            return false;
        *places |= 1U << i;
    }
    return true;
}

/* ---- writing ---- */

static const char *if_any(const char *text)
{
    return text[0] ? text : NULL;
}

static json_t *disks_of(const struct manifest *m)
{
    json_t *list = json_array();
    for (unsigned i = 0; i < m->disks.n; i++) {
        const struct disk_of_set *k = &m->disks.disk[i];
        json_array_append_new(list, json_pack("{ss ss sI ss*}", "vdev", manifest_vdev(m, i), "name",
                                              k->name, "size", (json_int_t)k->sectors * DISK_SECTOR,
                                              "storage", if_any(k->wish)));
    }
    return list;
}

static json_t *networks_of(const struct manifest *m)
{
    json_t *list = json_array();
    for (const struct manifest_network *n = m->network; n < m->network + manifest_networks(m); n++)
        json_array_append_new(list, json_pack("{ss ss* si sb}", "environment", n->name, "bridge",
                                              if_any(n->bridge), "shares", (int)n->shares, "strict",
                                              n->strict));
    return list;
}

static json_t *left_out_of(const struct manifest *m)
{
    char list[VDEVS] = "";
    for (unsigned i = 0; i < m->guest.n_disks; i++)
        if (m->left_out >> i & 1)
            vi_text_item(list, sizeof list, ",", "%s", m->guest.disks[i].vdev);
    return json_string(if_any(list));
}

static json_t *images_of(const struct manifest *m)
{
    json_t *list = json_array();
    char hash[HASH_TEXT];
    for (unsigned i = 0; i < m->n_images; i++) {
        json_t *name = json_string(m->image[i].name); /* a file's name need not be UTF-8 */
        sodium_bin2hex(hash, sizeof hash, m->image[i].hash, HV_HASH_SIZE);
        json_array_append_new(
            list, json_pack("{ss so}", "hash", hash, "name", name ? name : json_string("")));
    }
    return list;
}

int manifest_encode(const struct manifest *m, char out[MANIFEST_MAX])
{
    const struct hv_description *g = &m->guest;
    char text[sodium_base64_ENCODED_LEN(HV_DESCRIPTION_MAX, BASE64)];
    uint8_t bytes[HV_DESCRIPTION_MAX];
    int n = hv_description_encode(g, bytes, sizeof bytes);
    if (n < 0)
        return n;

    sodium_bin2base64(text, sizeof text, bytes, (size_t)n, BASE64);
    json_t *all = json_pack("{si ss ss ss ss* ss si sI sI ss so so so so* ss}", "violin_backup",
                            m->left_out ? FORMAT_PART : FORMAT, "name", g->name, "uuid",
                            UUID_TEXT_OF(&g->uuid), "environment", m->environment, "owner",
                            m->owner[0] ? m->owner : NULL, "type", hv_type_name(g->type), "vcpus",
                            (int)g->vcpus, "memory_mib", (json_int_t)(g->target_kb >> 10),
                            "max_mib", (json_int_t)(g->max_kb >> 10), "cmdline", g->cmdline,
                            "disks", disks_of(m), "images", images_of(m), "networks",
                            networks_of(m), "without", left_out_of(m), "description", text);
    size_t len = all ? json_dumpb(all, out, MANIFEST_MAX, JSON_INDENT(2) | JSON_ENSURE_ASCII) : 0;
    json_decref(all);
    if (!len || len >= MANIFEST_MAX)
        return VI_EFULL;

    out[len] = '\n';
    return (int)len + 1;
}

/* ---- reading ---- */

/* It is shown at terminals. */
static bool take_text(const json_t *map, const char *key, char *out, size_t cap)
{
    const char *text = json_string_value(json_object_get(map, key));
    for (const char *c = text; c && *c; c++)
        if ((unsigned char)*c < ' ' || *c == '\x7f')
            return false;
    return text && (size_t)snprintf(out, cap, "%s", text) < cap;
}

static void take_optional(const json_t *map, const char *key, char *out, size_t cap)
{
    if (!take_text(map, key, out, cap))
        memset(out, 0, cap);
}

static void take_networks(struct manifest *m, const json_t *list)
{
    for (unsigned i = 0; i < manifest_networks(m); i++) {
        const json_t *one = json_array_get(list, i);
        struct manifest_network *n = &m->network[i];

        take_optional(one, "environment", n->name, sizeof n->name);
        take_optional(one, "bridge", n->bridge, sizeof n->bridge);
        n->shares = (uint16_t)json_integer_value(json_object_get(one, "shares"));
        n->strict = json_is_true(json_object_get(one, "strict"));
        if (vi_id_equal(&m->guest.vifs[i].environment, &m->guest.vifs[0].environment))
            memcpy(n->name, m->environment, sizeof n->name);
    }
}

static bool take_guest(struct manifest *m, const json_t *all)
{
    const char *text = json_string_value(json_object_get(all, "description"));
    const char *without = json_string_value(json_object_get(all, "without"));
    uint8_t bytes[HV_DESCRIPTION_MAX];
    size_t len;
    return text &&
           !sodium_base642bin(bytes, sizeof bytes, text, strlen(text), NULL, &len, NULL, BASE64) &&
           !hv_description_decode(&m->guest, bytes, len) &&
           (!without || manifest_find_disks(m, without, &m->left_out)) && manifest_list(m) &&
           take_text(all, "environment", m->environment, sizeof m->environment);
}

static bool take_disks(struct manifest *m, const json_t *list)
{
    for (unsigned i = 0; i < m->disks.n; i++) {
        const json_t *one = json_array_get(list, i);
        json_int_t size = json_integer_value(json_object_get(one, "size"));
        struct disk_of_set *k = &m->disks.disk[i];
        if (size <= 0 || size % DISK_SECTOR || (uint64_t)size / DISK_SECTOR > DISK_SECTORS_MAX ||
            !take_text(one, "name", k->name, sizeof k->name))
            return false;
        k->sectors = (uint64_t)size / DISK_SECTOR;
        take_optional(one, "storage", k->wish, sizeof k->wish);
    }
    return json_array_size(list) == m->disks.n;
}

int manifest_decode(struct manifest *m, const char *text, size_t len)
{
    json_t *all = len <= MANIFEST_MAX ? json_loadb(text, len, JSON_REJECT_DUPLICATES, NULL) : NULL;
    json_int_t format = json_integer_value(json_object_get(all, "violin_backup"));
    int known = json_object_get(all, "without") ? FORMAT_PART : FORMAT;
    int err = format > known ? VI_EVERSION : VI_EPROTO;

    memset(m, 0, sizeof *m);
    if (format == known && take_guest(m, all) && take_disks(m, json_object_get(all, "disks")))
        err = 0;
    for (unsigned i = 0; !err && i < m->n_images; i++)
        take_optional(json_array_get(json_object_get(all, "images"), i), "name", m->image[i].name,
                      sizeof m->image[i].name);
    if (!err) {
        take_networks(m, json_object_get(all, "networks"));
        take_optional(all, "owner", m->owner, sizeof m->owner);
    }
    json_decref(all);
    return err;
}
