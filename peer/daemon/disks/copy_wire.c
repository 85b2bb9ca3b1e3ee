/* Encodes and decodes the question which copy of a disk a host has: see copy_wire.h. */
#include "peer/daemon/disks/copy_wire.h"

#define VERSION 1
#define LATEST  ((int64_t)1 << 40) /* seconds since 1970 */

/* clang-format off */
const struct codec diskcopy_question_codec = CODEC(diskcopy_question, DISKCOPY_MAX, F_TUPLE(
    F_CONST(VERSION),
    F_BYTES(diskcopy_question, disk.b),
    F_OPTIONAL(F_BOOL(diskcopy_question, restored))));

const struct codec diskcopy_codec = CODEC(diskcopy, DISKCOPY_MAX, F_TUPLE(
    F_CONST(VERSION),
    F_TUPLE(F_OPTIONAL_IF(diskcopy, here,
        F_UINT(diskcopy, kind, DISK_STANDBY),
        F_ANY(diskcopy, generation),
        F_UINT(diskcopy, since, LATEST),
        F_OPTIONAL(F_BOOL(diskcopy, displaced), F_OPTIONAL(F_BOOL(diskcopy, partial),
            F_OPTIONAL(F_LIST(diskcopy, disputed, n_disputed, F_ANY(diskcopy, disputed[0])))))))));
/* clang-format on */

int diskcopy_ask(const struct vi_id *disk, uint8_t out[DISKCOPY_MAX])
{
    return codec_encode(&diskcopy_question_codec, &(struct diskcopy_question){.disk = *disk}, out,
                        DISKCOPY_MAX);
}

int diskcopy_encode(const struct diskcopy *c, uint8_t out[DISKCOPY_MAX])
{
    struct diskcopy told = *c;
    if (told.since < 0 || told.since > LATEST)
        told.since = 0;
    return codec_encode(&diskcopy_codec, &told, out, DISKCOPY_MAX);
}
