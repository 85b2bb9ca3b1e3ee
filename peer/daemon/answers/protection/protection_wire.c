/* Encodes and decodes what protection_wire.h describes. */
#include "peer/daemon/answers/protection/protection_wire.h"

#include "peer/base/err.h"

#define VERSION 1

/* clang-format off */
const struct codec protection_question_codec = CODEC(protection_question, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(protection_question, ask, PROTECTION_TAKE),
    F_BYTES(protection_question, env),
    F_BYTES(protection_question, after),
    F_BYTES(protection_question, id)));

static const struct codec guest_codec = CODEC(protection_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(protection_guest, source, PROTECTION_WITNESSED),
    F_BYTES(protection_guest, host),
    F_BOOL(protection_guest, running),
    F_BYTES(protection_guest, is.guest),
    F_BYTES(protection_guest, is.env),
    F_TEXT(protection_guest, is.name),
    F_BOOL(protection_guest, is.holds),
    F_BOOL(protection_guest, is.no_room),
    F_ANY(protection_guest, is.lasting),
    F_ANY(protection_guest, is.wait),
    F_TEXT(protection_guest, is.missing),
    F_LIST(protection_guest, is.witness, is.n_witnesses, F_BYTES(protection_guest, is.witness[0])),
    F_UINT(protection_guest, is.answering, (1U << SURVIVE_VOTERS) - 1),
    F_LIST(protection_guest, is.standby, is.n_standbys, F_BYTES(protection_guest, is.standby[0]))));

static const struct codec page_codec = CODEC(protection_page, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_BOOL(protection_page, host.watchdog),
    F_ANY(protection_page, host.wait),
    F_ANY(protection_page, host.witnesses),
    F_ANY(protection_page, host.stands_by),
    F_TEXT(protection_page, refusal),
    F_BOOL(protection_page, more),
    F_LIST(protection_page, guest, n, F_STRUCT(protection_page, guest[0], guest_codec)),
    F_OPTIONAL(F_BOOL(protection_page, shared))));
/* clang-format on */

int protection_page_encode(const struct protection_page *p, uint8_t *out, size_t cap)
{
    struct protection_page fits = *p;
    int len;
    while ((len = codec_encode(&page_codec, &fits, out, cap)) < 0 && fits.n > 1) {
        fits.n--;
        fits.more = true;
    }
    return len;
}

int protection_page_decode(struct protection_page *p, const struct vi_id *after,
                           const uint8_t *data, size_t len)
{
    int err = codec_decode(&page_codec, p, data, len);
    for (unsigned i = 0; i < p->n; i++) {
        if (vi_id_compare(&p->guest[i].is.guest, after) <= 0)
            return VI_EPROTO;
        after = &p->guest[i].is.guest;
    }
    return p->more && !p->n ? VI_EPROTO : err;
}
