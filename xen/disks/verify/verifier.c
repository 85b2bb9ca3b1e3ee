/* See verifier.h.
 *
 * A write that is under way can make sound copies look different. So a scan only proves that chunks
 * are equal, and nothing is reported or written unless the guest's requests wait. */
#include "xen/disks/verify/verifier.h"

#include <sodium.h>
#include <sys/param.h>

#include "peer/base/assert.h"
#include "peer/base/blocks.h"
#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "xen/disks/internal.h"

#define LOOKS      3 /* at a span, before its guest has to wait */
#define SCAN_MOST  VI_SEC
#define JUDGE_MOST (100 * VI_MSEC)

struct both {
    struct digest primary, standby;
};

static int fail(struct verifier *v, const char *why)
{
    return vi_fail(VI_EIO, v->why, sizeof v->why, "%s", why);
}

static int lose_standby(struct verifier *v)
{
    return vi_fail(VI_ESTATE, v->why, sizeof v->why, DISK_LOST_TEXT);
}

/* ---- looking at both copies */

/* Reads the standby's bytes into v->theirs. */
static int fetch(struct verifier *v, const struct digest_question *q, struct digest *d)
{
    if (!disk_copy_pass(v->copy, false, v->theirs, q->length, q->at))
        return lose_standby(v);
    return digest_of_bytes(d, q, v->theirs) ? 0 : fail(v, "out of memory");
}

static int ask(struct verifier *v, const struct digest_question *q, struct digest *d)
{
    const uint64_t behind = v->sectors * DISK_SECTOR + DIGEST_AT;

    digest_question_encode(q, v->theirs);
    if (!disk_copy_pass(v->copy, true, v->theirs, DISK_SECTOR, behind) ||
        !disk_copy_pass(v->copy, false, v->theirs, DISK_SECTOR, behind))
        return lose_standby(v);
    return digest_decode(d, v->theirs) ? 0 : fail(v, "the standby can't open or hash its copy");
}

/* Leaves the primary copy's bytes in v->ours. */
static int look(struct verifier *v, const struct digest_question *q, struct both *are)
{
    if (!digest_of_disk(&are->primary, q, v->disk, v->ours))
        return fail(v, "the primary copy can't be opened or hashed");
    return ask(v, q, &are->standby);
}

static uint16_t differences(const struct both *are)
{
    return digest_differences(&are->primary, &are->standby);
}

/* A part of q, from `offset` on. */
static struct digest_question within(struct digest_question q, uint32_t offset, uint32_t length)
{
    VI_ASSERT(offset < q.length);
    q.at += offset;
    q.length = MIN(length, q.length - offset);
    return q;
}

/* ---- the scan */

static int scan_span(struct verifier *v)
{
    struct both are = {0};

    v->suspects = UINT16_MAX;
    for (unsigned i = 0; i < LOOKS && v->suspects; i++) {
        int err = look(v, &v->span, &are);
        if (err)
            return err;

        v->suspects &= differences(&are);
        if (are.primary.unreadable || are.standby.unreadable) /* each try may take seconds */
            break;
    }

    bool is_one_chunk = digest_part_bytes(&v->span) == DISK_BLOCK;
    if (v->suspects && is_one_chunk)
        v->suspects = 1;
    return 0;
}

int verifier_scan(struct verifier *v)
{
    const struct disk_range piece = v->order.piece;
    const vi_time until = vi_clock_boottime() + SCAN_MOST;
    struct verify_result *r = &v->result;

    randombytes_buf(v->span.key, sizeof v->span.key);
    do {
        v->span.at = (piece.first + r->sectors) * DISK_SECTOR;
        v->span.length = (uint32_t)MIN(DIGEST_SPAN, (piece.sectors - r->sectors) * DISK_SECTOR);
        int err = scan_span(v);
        if (err || v->suspects)
            return err;

        r->sectors += v->span.length / DISK_SECTOR;
        if (vi_all_zeros(v->ours, v->span.length))
            r->empty += v->span.length / DISK_SECTOR;
    } while (r->sectors < piece.sectors && vi_clock_boottime() < until);
    return 0;
}

/* ---- repairs */

/* A failed read says more than the operator's word, but never turns that around. */
static enum verify_side side_to_repair(enum verify_side unreadable, enum verify_side named)
{
    enum verify_side accused = unreadable | named;

    return accused == VERIFY_BOTH ? VERIFY_NEITHER : accused;
}

static int repair_standby(struct verifier *v, const struct digest_question *q)
{
    bool is_stored =
        disk_copy_pass(v->copy, true, v->ours, q->length, q->at) && disk_copy_flush(v->copy);

    return is_stored ? 0 : lose_standby(v);
}

static int repair_primary(struct verifier *v, const struct digest_question *q,
                          const struct digest *expected)
{
    struct digest fetched;
    int err = fetch(v, q, &fetched);

    if (err)
        return err;
    if (digest_differences(&fetched, expected))
        return fail(v, "the standby's storage gives other bytes at each read");
    return v->rewrite(v->arg, v->theirs, q->length, q->at)
               ? 0
               : fail(v, "the primary copy can't be written to");
}

/* It counts as repaired only if both copies read the same afterwards. */
static int repair(struct verifier *v, const struct digest_question *q, enum verify_side wrong,
                  struct verify_finding *f)
{
    struct both are = {0};
    int err = look(v, q, &are);
    const struct digest *right = wrong == VERIFY_PRIMARY ? &are.standby : &are.primary;

    if (err || right->unreadable)
        return err;
    if (differences(&are))
        err = wrong == VERIFY_PRIMARY ? repair_primary(v, q, right) : repair_standby(v, q);
    if (!err)
        err = look(v, q, &are);
    if (!err && !differences(&are))
        f->repaired = wrong;
    return err;
}

/* ---- the judgment */

/* Snapshots share their chunks with the disk, so no later copy may rely on those of a suspect. */
static int distrust(struct verifier *v, struct digest_question q, enum verify_side wrong)
{
    struct digest ignored;

    v->distrusts_primary |= wrong != VERIFY_STANDBY;
    q.distrusts = wrong != VERIFY_PRIMARY;
    return q.distrusts ? ask(v, &q, &ignored) : 0;
}

static int judge_run(struct verifier *v, struct digest_question q, enum verify_side unreadable)
{
    const enum verify_side wrong = side_to_repair(unreadable, v->order.wrong);

    VI_ASSERT(v->result.n < VERIFY_FINDINGS);
    struct verify_finding *f = &v->result.found[v->result.n++];
    *f = (struct verify_finding){.range = {q.at / DISK_SECTOR, q.length / DISK_SECTOR},
                                 .unreadable = unreadable};

    int err = distrust(v, q, wrong);
    return err || !wrong ? err : repair(v, &q, wrong, f);
}

static enum verify_side unreadable_at(const struct both *are, unsigned block)
{
    return (are->primary.unreadable >> block & 1 ? VERIFY_PRIMARY : VERIFY_NEITHER) |
           (are->standby.unreadable >> block & 1 ? VERIFY_STANDBY : VERIFY_NEITHER);
}

/* How many blocks from this one on differ in the same way. */
static unsigned run_at(const struct both *are, unsigned first)
{
    const unsigned differing = differences(are);
    unsigned end = first;

    while (differing >> end & 1 && unreadable_at(are, end) == unreadable_at(are, first))
        end++;
    return end - first;
}

/* A pool copies a chunk that a snapshot shares before it changes a part of it, and fails at the bad
 * block. So the whole chunk is rewritten, if nothing else in it differs. */
static enum verify_side side_to_renew(const struct verifier *v, const struct both *are)
{
    const uint16_t differing = differences(are);

    if (differing && differing == are->primary.unreadable && !are->standby.unreadable)
        return side_to_repair(VERIFY_PRIMARY, v->order.wrong);
    if (differing && differing == are->standby.unreadable && !are->primary.unreadable)
        return side_to_repair(VERIFY_STANDBY, v->order.wrong);
    return VERIFY_NEITHER;
}

static int judge_chunk(struct verifier *v, struct digest_question chunk)
{
    struct both are = {0};
    int err = look(v, &chunk, &are);
    const enum verify_side renewed = err ? VERIFY_NEITHER : side_to_renew(v, &are);

    if (renewed && !(err = distrust(v, chunk, renewed)))
        err = repair(v, &chunk, renewed, &(struct verify_finding){0});

    for (unsigned block = 0; !err && block * DISK_BLOCK < chunk.length;) {
        unsigned run = run_at(&are, block);

        if (run)
            err = judge_run(v, within(chunk, block * DISK_BLOCK, run * DISK_BLOCK),
                            unreadable_at(&are, block));
        block += MAX(run, 1);
    }
    return err;
}

int verifier_judge(struct verifier *v)
{
    const vi_time until = vi_clock_boottime() + JUDGE_MOST;
    struct verify_result *r = &v->result;

    r->stopped = true;
    for (unsigned i = 0; i * DIGEST_CHUNK < v->span.length; i++) {
        const struct digest_question chunk = within(v->span, i * DIGEST_CHUNK, DIGEST_CHUNK);
        int err = v->suspects >> i & 1 ? judge_chunk(v, chunk) : 0;

        if (err)
            return err;
        r->sectors += chunk.length / DISK_SECTOR;
        if (r->n + DIGEST_PARTS > VERIFY_FINDINGS || vi_clock_boottime() >= until)
            break;
    }
    return 0;
}
