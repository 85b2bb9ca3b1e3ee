/* See file_wire.h. */
#include "peer/daemon/guests/file_wire.h"

#include <string.h>

struct page {
    struct vi_id hash; /* of the whole text */
    const uint8_t *bytes;
    size_t len; /* the last page has less than FILE_PAGE */
};

/* clang-format off */
const struct codec file_question_codec = CODEC(file_question, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(file_question, guest),
    F_UINT(file_question, offset, HV_FILE_MAX),
    F_LATER));

static const struct codec page_codec = CODEC(page, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(page, hash),
    F_VIEW(page, bytes, len, FILE_PAGE),
    F_LATER));
/* clang-format on */

size_t file_question_encode(const struct file_question *q, uint8_t out[FILE_QUESTION])
{
    return codec_encode_fitting(&file_question_codec, q, out, FILE_QUESTION);
}

static struct vi_id hash_of(const char *text, size_t len)
{
    struct vi_id hash;
    vi_id_hash(&hash, "violin guest's file", text, len, "", 0);
    return hash;
}

int file_page_encode(const char *text, size_t offset, uint8_t *out, size_t cap)
{
    size_t all = strlen(text), at = offset < all ? offset : all;
    struct page page = {hash_of(text, all), (const uint8_t *)text + at,
                        all - at < FILE_PAGE ? all - at : FILE_PAGE};
    return codec_encode(&page_codec, &page, out, cap);
}

static int refuse(struct file_pages *p)
{
    p->len = 0;
    return VI_EPROTO;
}

int file_page_take(struct file_pages *p, const uint8_t *data, size_t len)
{
    struct page page;
    struct vi_id hash;
    if (codec_decode(&page_codec, &page, data, len) || p->len + page.len > HV_FILE_MAX)
        return refuse(p);

    if (page.len)
        memcpy(p->text + p->len, page.bytes, page.len);
    p->len += page.len;
    if (page.len == FILE_PAGE)
        return VI_EAGAIN;

    hash = hash_of(p->text, p->len);
    if (!vi_id_equal(&hash, &page.hash)) /* it was changed between two pages */
        return refuse(p);
    xl_file_clean(p->text, p->len);
    return 0;
}
