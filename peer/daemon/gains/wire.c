/* The tables of wire.h. */
#include "peer/daemon/gains/wire.h"

#include "peer/base/text.h"

#define PARTS 1000

/* clang-format off */
#define F_SHARE(T, m)    F_ROUNDED(T, m, PARTS, PARTS)
#define F_EXPECTED(T, m) F_ROUNDED(T, m, PARTS, GAIN_EXPECTED_MOST * PARTS)

const struct codec gain_message_codec = CODEC(gain_message, CODEC_UNBOUNDED, F_TUPLE(
    F_RANGE(gain_message, what, GAIN_ANNOUNCED, GAIN_LIST),
    F_BYTES(gain_message, env),
    F_BYTES(gain_message, to),
    F_NAME(gain_message, domain, vi_text_is_printable),
    F_SHARE(gain_message, before),
    F_EXPECTED(gain_message, expected),
    F_UINT(gain_message, span_s, GAIN_SPAN_MOST_S),
    F_LATER));

const struct codec gain_reading_codec = CODEC(gain_reading, CODEC_UNBOUNDED, F_TUPLE(
    F_FLAGS(255, F_BOOL(gain_reading, migrating), F_BOOL(gain_reading, running),
        F_BOOL(gain_reading, young)),
    F_SHARE(gain_reading, share),
    F_NAME(gain_reading, guest, vi_text_is_printable),
    F_LATER));

static const struct codec gain_codec = CODEC(gain, CODEC_UNBOUNDED, F_TUPLE(
    F_RANGE(gain, state, GAIN_MEASURING, GAIN_RESTARTED),
    F_CLAMPED(gain, at, INT64_MAX),
    F_NAME(gain, domain, vi_text_is_printable),
    F_SHARE(gain, before),
    F_EXPECTED(gain, expected),
    F_SHARE(gain, measured),
    F_UINT(gain, span_s, GAIN_SPAN_MOST_S),
    F_NAME(gain, who, vi_text_is_printable),
    F_LATER));

const struct codec gain_list_codec = CODEC(gain_list, CODEC_UNBOUNDED, F_TUPLE(
    F_LIST(gain_list, gain, n, F_STRUCT(gain_list, gain[0], gain_codec)),
    F_LATER));

const struct codec gain_record_codec = CODEC(gain_record, GAIN_RECORD_MAX, F_TUPLE(
    F_BYTES(gain_record, env),
    F_TEXT(gain_record, name),
    F_STRUCT(gain_record, gain, gain_codec),
    F_LATER));
/* clang-format on */
