/* See catalog_slot.h. */
#include "xen/disks/store/points/catalog_slot.h"

#include <endian.h>
#include <string.h>

#include "peer/base/err.h"

#define MAGIC     "violin#1"
#define LENGTH_AT 8
#define HASH_AT   12
#define ENTRY_MAX (CATALOG_SLOT - CATALOG_HEAD)

#define VOLUME_PREFIX "violin.point-"
#define VOLUME_CHARS  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"

/* So an entry names no path, and none of the operator's volumes. */
static bool is_volume_of_point(const char *name)
{
    return !strncmp(name, VOLUME_PREFIX, strlen(VOLUME_PREFIX)) &&
           !name[strspn(name, VOLUME_CHARS)];
}

/* clang-format off */
static const struct codec catalog_entry_codec = CODEC(catalog_entry, ENTRY_MAX, F_TUPLE(
    F_VERSION(1),
    F_BYTES(catalog_entry, key),
    F_STRUCT(catalog_entry, point, disk_point_codec),
    F_LIST(catalog_entry, volume, n_volumes, F_TUPLE(
        F_NAME(catalog_entry, volume[0].name, is_volume_of_point),
        F_BYTES(catalog_entry, volume[0].identity),
        F_ANY(catalog_entry, volume[0].mapped))),
    F_STRUCT(catalog_entry, note, point_note_codec),
    F_LATER));
/* clang-format on */

static struct vi_id hash_of(const uint8_t *slot, size_t len)
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin catalog", slot + CATALOG_HEAD, len - CATALOG_HEAD, NULL, 0);
    return hash;
}

int catalog_slot_encode(const struct catalog_entry *e, uint8_t out[CATALOG_SLOT])
{
    int len = encode_as(catalog_entry, e, out + CATALOG_HEAD, ENTRY_MAX);
    if (len < 0)
        return len;

    const uint32_t stored = htole32((uint32_t)len);
    const struct vi_id hash = hash_of(out, CATALOG_HEAD + (size_t)len);
    memcpy(out, MAGIC, LENGTH_AT);
    memcpy(out + LENGTH_AT, &stored, sizeof stored);
    memcpy(out + HASH_AT, hash.b, VI_ID_SIZE);
    return CATALOG_HEAD + len;
}

size_t catalog_slot_length(const uint8_t head[CATALOG_HEAD])
{
    uint32_t stored;

    memcpy(&stored, head + LENGTH_AT, sizeof stored);
    if (memcmp(head, MAGIC, LENGTH_AT) != 0 || le32toh(stored) > ENTRY_MAX)
        return 0;
    return CATALOG_HEAD + le32toh(stored);
}

static bool makes_sense(const struct catalog_entry *e)
{
    const struct disk_point *p = &e->point;

    return p->is_whole && !vi_id_is_zero(&p->id) && vi_id_equal(&p->id, &e->note.point) &&
           (!e->n_volumes || e->n_volumes == p->n);
}

int catalog_slot_decode(struct catalog_entry *e, const uint8_t *slot, size_t len)
{
    if (len < CATALOG_HEAD || catalog_slot_length(slot) != len ||
        memcmp(slot + HASH_AT, hash_of(slot, len).b, VI_ID_SIZE) != 0)
        return codec_refuse(&catalog_entry_codec, e, VI_EPROTO);

    int err = decode_as(catalog_entry, e, slot + CATALOG_HEAD, len - CATALOG_HEAD);
    return err || makes_sense(e) ? err : codec_refuse(&catalog_entry_codec, e, VI_EPROTO);
}
