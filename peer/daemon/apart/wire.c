/* The record and the messages of claim.h. */
#include "overlay/overlay.h"
#include "peer/daemon/apart/claim.h"

/* clang-format off */
const struct codec claim_record_codec = CODEC(claim_record, CLAIM_ROW_MAX, F_TUPLE(
    F_VERSION(1),
    F_BYTES(claim_record, env),
    F_ANY(claim_record, epoch),
    F_NAME(claim_record, domain, cert_name_ok),
    F_BOOL(claim_record, is_own),
    F_BOOL(claim_record, is_closed),
    F_UINT(claim_record, choice, CHOICE_ORIGINAL),
    F_BIN(claim_record, former, n_formers),
    F_OPTIONAL(F_BOOL(claim_record, has_consent)),
    F_LATER));

const struct codec claim_question_codec = CODEC(claim_question, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BYTES(claim_question, env),
    F_UINT(claim_question, epoch, INT64_MAX),
    F_NAME(claim_question, domain, cert_name_ok),
    F_BOOL(claim_question, is_accepted),
    F_BIN(claim_question, guest, n),
    F_LATER));

const struct codec claim_answer_codec = CODEC(claim_answer, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_BOOL(claim_answer, joins),
    F_BOOL(claim_answer, is_whole),
    F_ANY(claim_answer, rivals),
    F_ANY(claim_answer, running),
    F_ANY(claim_answer, yields),
    F_ANY(claim_answer, insists),
    F_ANY(claim_answer, twins),
    F_OPTIONAL(F_BOOL(claim_answer, tells_recovered), F_ANY(claim_answer, recovered),
        F_UINT(claim_answer, epoch, INT64_MAX)),
    F_LATER));
/* clang-format on */
