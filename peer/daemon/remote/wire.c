/* See wire.h. */
#include "peer/daemon/remote/wire.h"

#include "peer/base/err.h"

#define VERSION   1
#define CODE_MOST 1000

/* clang-format off */
const struct codec remote_question_codec = CODEC(remote_question, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_BYTES(remote_question, id),
    F_BYTES(remote_question, run),
    F_UINT(remote_question, offset, REMOTE_RESULT_MAX),
    F_TEXT(remote_question, method),
    F_VIEW(remote_question, params, n_params, REMOTE_PARAMS_MAX),
    F_OPTIONAL(F_TEXT(remote_question, user), F_TEXT(remote_question, address),
        F_OPTIONAL(F_BOOL(remote_question, takes_long)))));

const struct codec remote_answer_codec = CODEC(remote_answer, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_UINT(remote_answer, state, REMOTE_FORGOTTEN),
    F_BYTES(remote_answer, run),
    F_UINT(remote_answer, code, CODE_MOST),
    F_UINT(remote_answer, total, REMOTE_RESULT_MAX),
    F_VIEW(remote_answer, piece, n, REMOTE_PIECE),
    F_OPTIONAL(F_BOOL(remote_answer, audits), F_OPTIONAL(F_BOOL(remote_answer, takes_long))),
    F_LATER));
/* clang-format on */

int remote_answer_decode(struct remote_answer *a, const uint8_t *data, size_t len)
{
    int err = codec_decode(&remote_answer_codec, a, data, len);
    if (!err && (a->n > a->total || (a->state == REMOTE_FAILED) != (a->code != 0)))
        return codec_refuse(&remote_answer_codec, a, VI_EPROTO);
    return err;
}
