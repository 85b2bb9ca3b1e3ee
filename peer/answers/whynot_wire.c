/* Encodes and decodes the messages of whynot_wire.h. */
#include "peer/answers/whynot_wire.h"

#include "peer/base/codec.h"

#define VERSION 1

/* clang-format off */
static const struct codec question_codec = CODEC(whynot_question, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(whynot_question, kb, UINT64_C(1) << 40),
    F_PARTS(whynot_question, pct, 100, 0, 1000000000),
    F_BIN(whynot_question, description, len)));

static const struct codec answer_codec = CODEC(whynot_answer, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_FLAGS(255, F_BOOL(whynot_answer, observes), F_BOOL(whynot_answer, paused),
        F_BOOL(whynot_answer, ordered)),
    F_LIST(whynot_answer, reason, n, F_TEXT(whynot_answer, reason[0])),
    F_BIN(whynot_answer, summary, summary_len)));
/* clang-format on */

int whynot_question_encode(const struct whynot_question *q, uint8_t *out, size_t cap)
{
    return codec_encode(&question_codec, q, out, cap);
}

int whynot_question_decode(struct whynot_question *q, const uint8_t *data, size_t len)
{
    return codec_decode(&question_codec, q, data, len);
}

int whynot_answer_encode(const struct whynot_answer *a, uint8_t *out, size_t cap)
{
    return codec_encode(&answer_codec, a, out, cap);
}

int whynot_answer_decode(struct whynot_answer *a, const uint8_t *data, size_t len)
{
    return codec_decode(&answer_codec, a, data, len);
}
