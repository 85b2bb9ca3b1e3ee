/* See mark.h. */
#include "xen/shared/mark.h"

#include <string.h>

#include "peer/base/bytes.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"

/* clang-format off */
static const struct codec mark_codec = CODEC(mark, MARK_MAX, F_TUPLE(
    F_LABEL("violin shared disk"),
    F_ANY(mark, identity),
    F_ANY(mark, inode),
    F_BOOL(mark, qcow2),
    F_LIST(mark, proof, n_proofs, F_ANY(mark, proof[0])),
    F_LATER));
/* clang-format on */

size_t mark_encode(const struct mark *m, uint8_t out[MARK_MAX])
{
    return codec_encode_fitting(&mark_codec, m, out, MARK_MAX);
}

int mark_decode(struct mark *m, const uint8_t *data, size_t len)
{
    int err = codec_decode(&mark_codec, m, data, len);
    return !err && !m->identity ? codec_refuse(&mark_codec, m, VI_EPROTO) : err;
}

void mark_add_proof(struct mark *m, uint64_t proof)
{
    m->n_proofs += m->n_proofs < MARK_PROOFS;
    memmove(m->proof + 1, m->proof, (m->n_proofs - 1) * sizeof m->proof[0]);
    m->proof[0] = proof;
}

bool mark_has_proof(const struct mark *m, uint64_t proof)
{
    for (unsigned i = 0; proof && i < m->n_proofs; i++)
        if (m->proof[i] == proof)
            return true;
    return false;
}

/* ---- qcow2: QEMU's docs/interop/qcow2.rst ---- */

enum { AT_VERSION = 4, AT_BACKING = 8, AT_CRYPT = 32 };
enum { AT_INCOMPATIBLE = 72, AT_COMPATIBLE = 80, AT_AUTOCLEAR = 88 };         /* since version 3 */
enum { DATA_FILE = 1 << 2, COMPRESSION_TYPE = 1 << 3, EXTENDED_L2 = 1 << 4 }; /* incompatible */
enum { LAZY_REFCOUNTS = 1 << 0 };                                             /* compatible */

/* With lazy reference counts or bitmaps, QEMU writes to the file when it opens or closes it. The
 * source closes it only when the guest already runs elsewhere. */
const char *qcow2_fault(const uint8_t header[QCOW2_HEADER])
{
    uint64_t version = get_be(header + AT_VERSION, 4);

    if (memcmp(header, "QFI\xfb", 4) != 0 || (version != 2 && version != 3))
        return "isn't a qcow2 file";
    if (get_be(header + AT_BACKING, 8))
        return "has a backing file: make it whole with `qemu-img convert`";
    if (get_be(header + AT_CRYPT, 4))
        return "is encrypted by QEMU";
    if (version == 2)
        return NULL;

    uint64_t incompatible = get_be(header + AT_INCOMPATIBLE, 8);
    if (incompatible & DATA_FILE)
        return "keeps its data in another file: make it whole with `qemu-img convert`";
    if (get_be(header + AT_COMPATIBLE, 8) & LAZY_REFCOUNTS)
        return "has lazy_refcounts: switch that off with `qemu-img amend`";
    if (get_be(header + AT_AUTOCLEAR, 8))
        return "has bitmaps: remove them with `qemu-img bitmap`";
    if (incompatible & ~(uint64_t)(COMPRESSION_TYPE | EXTENDED_L2))
        return "is damaged, or has a feature that Violin doesn't know: see `qemu-img check`";
    return NULL;
}
