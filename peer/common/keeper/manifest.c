/* See manifest.h. */
#include "peer/common/keeper/manifest.h"

#include <jansson.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define FORMAT    1
#define BASE64    sodium_base64_VARIANT_ORIGINAL
#define HASH_TEXT (2 * HV_HASH_SIZE + 1)

static void list_image(struct manifest *m, const uint8_t hash[HV_HASH_SIZE])
{
    for (unsigned i = 0; i < m->n_images; i++)
        if (!memcmp(m->image[i].hash, hash, HV_HASH_SIZE))
            return;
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
        if (k->kind != HV_DISK_MOVABLE)
            continue;
        if (m->disks.n == BACKUP_DISKS_MAX)
            return false;
        m->disks.disk[m->disks.n++].id = k->id;
    }
    return true;
}

const char *manifest_vdev(const struct manifest *m, unsigned i)
{
    for (const struct hv_disk *k = m->guest.disks; k < m->guest.disks + m->guest.n_disks; k++)
        if (k->kind == HV_DISK_MOVABLE && i-- == 0)
            return k->vdev;
    return "";
}

/* ---- writing ---- */

static json_t *disks_of(const struct manifest *m)
{
    json_t *list = json_array();
    for (unsigned i = 0; i < m->disks.n; i++)
        json_array_append_new(list, json_pack("{ss ss sI}", "vdev", manifest_vdev(m, i), "name",
                                              m->disks.disk[i].name, "size",
                                              (json_int_t)m->disks.disk[i].sectors * DISK_SECTOR));
    return list;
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
    char uuid[VI_UUID_TEXT], text[sodium_base64_ENCODED_LEN(HV_DESCRIPTION_MAX, BASE64)];
    uint8_t bytes[HV_DESCRIPTION_MAX];
    int n = hv_description_encode(g, bytes, sizeof bytes);
    if (n < 0)
        return n;

    sodium_bin2base64(text, sizeof text, bytes, (size_t)n, BASE64);
    json_t *all = json_pack("{si ss ss ss ss si sI sI ss so so ss}", "violin_backup", FORMAT,
                            "name", g->name, "uuid", vi_uuid_format(&g->uuid, uuid), "environment",
                            m->environment, "type", hv_type_name(g->type), "vcpus", (int)g->vcpus,
                            "memory_mib", (json_int_t)(g->target_kb >> 10), "max_mib",
                            (json_int_t)(g->max_kb >> 10), "cmdline", g->cmdline, "disks",
                            disks_of(m), "images", images_of(m), "description", text);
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

static bool take_guest(struct manifest *m, const json_t *all)
{
    const char *text = json_string_value(json_object_get(all, "description"));
    uint8_t bytes[HV_DESCRIPTION_MAX];
    size_t len;
    return text &&
           !sodium_base642bin(bytes, sizeof bytes, text, strlen(text), NULL, &len, NULL, BASE64) &&
           !hv_description_decode(&m->guest, bytes, len) && manifest_list(m) &&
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
    }
    return json_array_size(list) == m->disks.n;
}

int manifest_decode(struct manifest *m, const char *text, size_t len)
{
    json_t *all = len <= MANIFEST_MAX ? json_loadb(text, len, JSON_REJECT_DUPLICATES, NULL) : NULL;
    json_int_t format = json_integer_value(json_object_get(all, "violin_backup"));
    int err = format > FORMAT ? VI_EVERSION : VI_EPROTO;

    memset(m, 0, sizeof *m);
    if (format == FORMAT && take_guest(m, all) && take_disks(m, json_object_get(all, "disks")))
        err = 0;
    for (unsigned i = 0; !err && i < m->n_images; i++)
        if (!take_text(json_array_get(json_object_get(all, "images"), i), "name", m->image[i].name,
                       sizeof m->image[i].name))
            m->image[i].name[0] = '\0';
    json_decref(all);
    return err;
}
