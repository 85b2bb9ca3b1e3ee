/* Encodes and decodes the messages of whose.h. */
#include "peer/daemon/places/whose.h"

#include <string.h>

#define VERSION 1

/* clang-format off */
const struct codec whose_question_codec = CODEC(whose_question, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_UINT(whose_question, here, WHOSE_PAUSED_HERE),
    F_REST(whose_question, guest, n, F_TUPLE(
        F_BYTES(whose_question, guest[0].uuid),
        F_BYTES(whose_question, guest[0].mac),
        F_BYTES(whose_question, guest[0].named)))));

static const struct codec found_codec = CODEC(whose_found, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(whose_found, state, WHOSE_STATES - 1),
    F_WHEN(whose_found, state, ~IS(WHOSE_NONE),
        F_BYTES(whose_found, uuid),
        F_ANY(whose_found, epoch),
        F_ANY(whose_found, for_ms),
        F_WHEN(whose_found, state, IS(WHOSE_GIVEN), F_BYTES(whose_found, to)),
        F_WHEN(whose_found, state, ~IS(WHOSE_GIVEN), F_TEXT(whose_found, name)))));

const struct codec whose_answer_codec = CODEC(whose_answer, CODEC_UNBOUNDED, F_TUPLE(
    F_CONST(VERSION),
    F_ANY(whose_answer, age_ms),
    F_REST(whose_answer, guest, n, F_STRUCT(whose_answer, guest[0], found_codec))));
/* clang-format on */

struct vi_id whose_named(const struct vi_id *env, const char *name)
{
    struct vi_id id;
    vi_id_hash(&id, "violin named", env, sizeof *env, name, strlen(name));
    return id;
}
