/* Encodes and decodes recipes, and the question for one. See recipe.h. */
#include "peer/daemon/protect/recipe.h"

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
    uint64_t hash = 0;

    vi_id_hash(&all, "violin recipe", data, len, "", 0);
    for (unsigned i = 0; i < sizeof hash; i++)
        hash = hash << 8 | all.b[i];
    return hash | 1;
}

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
