/* Encodes and decodes the messages of whynot_wire.h. */
#include "peer/daemon/answers/whynot_wire.h"

#define VERSION 1

/* clang-format off */
const struct codec whynot_question_codec = CODEC(whynot_question, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(whynot_question, kb, UINT64_C(1) << 40),
    F_PARTS(whynot_question, pct, 100, 0, 1000000000),
    F_BIN(whynot_question, description, len)));

const struct codec whynot_answer_codec = CODEC(whynot_answer, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_FLAGS(255, F_BOOL(whynot_answer, observes), F_BOOL(whynot_answer, paused),
        F_BOOL(whynot_answer, ordered)),
    F_LIST(whynot_answer, reason, n, F_TEXT(whynot_answer, reason[0])),
    F_BIN(whynot_answer, summary, summary_len)));
/* clang-format on */
