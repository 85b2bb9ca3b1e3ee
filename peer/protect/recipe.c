/* Encodes and decodes recipes, and the question for one. See recipe.h. */
#include "peer/protect/recipe.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/wire.h"
#include "xen/disks/store.h"

#define VERSION 1
#define KB_MOST (UINT64_C(1) << 40)

int recipe_encode(const struct recipe *r, uint8_t out[RECIPE_MAX])
{
    uint8_t description[HV_DESCRIPTION_MAX];
    int len = hv_description_encode(&r->description, description, sizeof description);
    struct vi_writer w;

    if (len < 0)
        return len;

    vi_writer_init(&w, out, RECIPE_MAX);
    vi_write_uint(&w, VERSION);
    vi_write_bin(&w, description, (size_t)len);
    vi_write_uint(&w, r->kb);
    vi_write_uint(&w, r->made_of);

    for (unsigned i = 0; i < r->n_disks; i++) {
        vi_write_str(&w, r->disk[i].name);
        vi_write_uint(&w, r->disk[i].sectors);
        vi_write_uint(&w, r->disk[i].generation);
    }
    return w.err ? w.err : (int)w.len;
}

static bool read_disk(struct vi_reader *in, const struct vi_id *id, struct recipe *r)
{
    struct handover_disk *k;

    if (r->n_disks == HANDOVER_DISKS)
        return false;

    k = &r->disk[r->n_disks++];
    k->id = *id;
    vi_read_cstr(in, k->name, sizeof k->name);
    k->sectors = vi_read_uint(in, DISK_SECTORS_MAX);
    k->generation = vi_read_uint(in, INT64_MAX);
    return disk_name_ok(k->name) && k->sectors && k->generation;
}

int recipe_decode(struct recipe *r, const uint8_t *data, size_t len)
{
    const struct hv_description *desc = &r->description;
    const uint8_t *description;
    struct vi_reader in;

    memset(r, 0, sizeof *r);
    vi_reader_init(&in, data, len);
    if (vi_read_uint(&in, UINT8_MAX) != VERSION)
        return VI_EVERSION;

    description = vi_read_bin(&in, HV_DESCRIPTION_MAX, &len);
    if (in.err || hv_description_decode(&r->description, description, len) ||
        (!desc->n_vifs && vi_id_is_zero(&desc->vifs[0].environment)))
        return VI_EPROTO;

    r->kb = vi_read_uint(&in, KB_MOST);
    r->made_of = vi_read_uint(&in, UINT64_MAX);
    for (unsigned i = 0; i < desc->n_disks; i++)
        if (desc->disks[i].kind == HV_DISK_MOVABLE && !read_disk(&in, &desc->disks[i].id, r))
            return VI_EPROTO;
    return r->kb < desc->target_kb ? VI_EPROTO : vi_read_end(&in);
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
