/* Encodes and decodes what wire.h describes. */
#include "peer/daemon/answers/details/wire.h"

#define VERSION 1

/* clang-format off */
const struct codec details_question_codec = CODEC(details_question, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_ANY(details_question, place),
    F_LATER));

static const struct codec guest_codec = CODEC(details_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(details_guest, uuid),
    F_ANY(details_guest, vcpus),
    F_OR_NIL(details_guest, started_here, F_ANY(details_guest, uptime_s)),
    F_OR_NIL(details_guest, measured, F_ROUNDED(details_guest, cpu_used_pct, 1, UINT32_MAX)),
    F_OR_NIL(details_guest, reports, F_ANY(details_guest, used_kb)),
    F_ANY(details_guest, disks_kb),
    F_BIN(details_guest, mac, n_macs),
    F_BIN(details_guest, address, n_addresses),
    F_ADDED(
        F_OR_NIL(details_guest, tells_wait, F_ROUNDED(details_guest, cpu_wait_pct, 1, UINT32_MAX)),
        F_OR_NIL(details_guest, has_agent, F_TUPLE(
            F_ROUNDED(details_guest, stall_pct, 10, 1000),
            F_ROUNDED(details_guest, refault_kb_s, 1, UINT32_MAX),
            F_ANY(details_guest, kills)))),
    F_ADDED(F_OR_NIL(details_guest, tells_holds, F_TUPLE(
        F_ANY(details_guest, holds),
        F_ANY(details_guest, held_ms)))),
    F_LATER));

const struct codec details_page_codec = CODEC(details_page, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_ANY(details_page, next),
    F_LIST(details_page, step, n_steps, F_STRUCT(details_page, step[0], load_step_codec)),
    F_LIST(details_page, guest, n_guests, F_STRUCT(details_page, guest[0], guest_codec)),
    F_LATER));
/* clang-format on */

int details_page_encode(const struct details_page *p, uint32_t place, uint8_t *out, size_t cap)
{
    struct details_page fits = *p;
    int len;
    while ((len = codec_encode(&details_page_codec, &fits, out, cap)) < 0 && fits.n_guests > 1)
        fits.next = place + --fits.n_guests;
    return len;
}
