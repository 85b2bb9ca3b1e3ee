/* Encodes and decodes recipes, and the question for one. See recipe.h. */
#include "peer/daemon/protect/recipe.h"

#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/codec.h"
#include "peer/common/link/wire.h"
#include "xen/disks/store/record.h"

#define VERSION 1
#define KB_MOST (UINT64_C(1) << 40)

/* clang-format off */
static const struct codec recipe_codec = CODEC(recipe, CODEC_UNBOUNDED,
    F_VERSION(VERSION),
    F_CUSTOM(recipe, description, link_write_description, link_read_description),
    F_UINT(recipe, kb, KB_MOST),
    F_ANY(recipe, made_of),
    F_REST(recipe, disk, n_disks,
        F_NAME(recipe, disk[0].name, disk_name_ok),
        F_RANGE(recipe, disk[0].sectors, 1, DISK_SECTORS_MAX),
        F_RANGE(recipe, disk[0].generation, 1, INT64_MAX)));
/* clang-format on */

int recipe_encode(const struct recipe *r, uint8_t out[RECIPE_MAX])
{
    return encode_as(recipe, r, out, RECIPE_MAX);
}

/* The disks' ids stand only in the description. False: it has another number of movable disks. */
static bool take_disk_ids(struct recipe *r)
{
    const struct hv_description *desc = &r->description;
    unsigned n = 0;

    for (unsigned i = 0; i < desc->n_disks; i++) {
        if (desc->disks[i].kind != HV_DISK_MOVABLE)
            continue;
        if (n == r->n_disks)
            return false;
        r->disk[n++].id = desc->disks[i].id;
    }
    return n == r->n_disks;
}

int recipe_decode(struct recipe *r, const uint8_t *data, size_t len)
{
    const struct hv_description *desc = &r->description;
    int err = decode_as(recipe, r, data, len);

    if (err)
        return err;
    if ((!desc->n_vifs && vi_id_is_zero(&desc->vifs[0].environment)) || r->kb < desc->target_kb ||
        !take_disk_ids(r))
        return codec_refuse(&recipe_codec, r, VI_EPROTO);
    return 0;
}

uint64_t recipe_hash(const uint8_t *data, size_t len)
{
    struct vi_id all;

    vi_id_hash(&all, "violin recipe", data, len, "", 0);
    return get_be(all.b, 8) | 1;
}

/* ---- comparing ---- */

const struct handover_disk *recipe_disk(const struct recipe *r, const struct vi_id *id)
{
    for (unsigned i = 0; i < r->n_disks; i++)
        if (vi_id_equal(&r->disk[i].id, id))
            return &r->disk[i];
    return NULL;
}

static bool has_same_copies(const struct recipe *a, const struct recipe *b)
{
    for (const struct handover_disk *k = a->disk; k < a->disk + a->n_disks; k++) {
        const struct handover_disk *other = recipe_disk(b, &k->id);

        if (!other || other->sectors != k->sectors || other->generation != k->generation)
            return false;
    }
    return a->n_disks == b->n_disks;
}

static bool has_medium(const struct hv_description *d, const struct hv_disk *wanted)
{
    if (wanted->kind == HV_DISK_MOVABLE || hv_drive_is_empty(wanted))
        return true;

    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++) {
        bool is_same = k->kind == HV_DISK_IMAGE ? !memcmp(k->hash, wanted->hash, HV_HASH_SIZE)
                                                : !strcmp(k->storage_id, wanted->storage_id);
        if (k->kind == wanted->kind && is_same)
            return true;
    }
    return false;
}

static bool has_network(const struct hv_description *d, const struct vi_id *env)
{
    for (unsigned i = 0; i < d->n_vifs; i++)
        if (vi_id_equal(&d->vifs[i].environment, env))
            return true;
    return false;
}

bool recipe_amends(const struct recipe *next, const struct recipe *was)
{
    const struct hv_description *a = &next->description, *b = &was->description;

    for (unsigned i = 0; i < a->n_disks; i++)
        if (!has_medium(b, &a->disks[i]))
            return false;
    for (unsigned i = 0; i < a->n_vifs; i++)
        if (!has_network(b, &a->vifs[i].environment))
            return false;

    bool boots_alike = a->type == b->type && !memcmp(a->kernel, b->kernel, HV_HASH_SIZE) &&
                       !memcmp(a->ramdisk, b->ramdisk, HV_HASH_SIZE);
    return boots_alike && has_same_copies(next, was);
}

/* The sum doesn't depend on the order of the options. */
static uint64_t hash_of_start(const struct hv_description *d)
{
    struct hv_description plain = *d;
    uint8_t bytes[HV_DESCRIPTION_MAX];

    plain.options[0] = '\0';
    int len = hv_description_encode(&plain, bytes, sizeof bytes);
    uint64_t sum = len > 0 ? recipe_hash(bytes, (size_t)len) : 0;

    for (const char *line = d->options, *end; (end = strchr(line, '\n')); line = end + 1)
        sum += recipe_hash((const uint8_t *)line, (size_t)(end - line));
    return sum;
}

bool recipe_starts_alike(const struct recipe *a, const struct recipe *b)
{
    return has_same_copies(a, b) &&
           hash_of_start(&a->description) == hash_of_start(&b->description);
}

/* ---- the question ---- */

/* clang-format off */
static const struct codec question_codec = CODEC(recipe_question, RECIPE_QUESTION,
    F_BYTES(recipe_question, guest),
    F_ANY(recipe_question, hash),
    F_UINT(recipe_question, offset, RECIPE_MAX));
/* clang-format on */

size_t recipe_question_encode(const struct recipe_question *q, uint8_t out[RECIPE_QUESTION])
{
    return codec_encode_fitting(&question_codec, q, out, RECIPE_QUESTION);
}

int recipe_question_decode(struct recipe_question *q, const uint8_t *data, size_t len)
{
    return codec_decode(&question_codec, q, data, len);
}
