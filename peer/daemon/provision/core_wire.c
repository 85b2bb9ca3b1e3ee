/* Encodes and decodes the core's questions, answers and records. The optional fields are only there
 * for guests with writable disks, for HVM guests and for cloud images. */
#include "peer/daemon/provision/core_internal.h"

#include <string.h>

#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/wire.h"

/* 3: peer/common/keeper/record.c */
enum { KIND_QUESTION = 1, KIND_ANSWER, KIND_JOB = 4, KIND_WAITING };

struct stored_job {
    struct provision_job is;
    bool committed, sized;
    unsigned n_sizes;
};

/* clang-format off */
static const struct codec question_codec = CODEC(provision_question, PROVISION_QUESTION_MAX,
    F_TUPLE(
        F_CONST(KIND_QUESTION),
        F_RANGE(provision_question, ask, 1, PROVISION_ASK_DEPOSIT),
        F_BYTES(provision_question, job),
        F_BYTES(provision_question, guest),
        F_BYTES(provision_question, env),
        F_UINT(provision_question, number, PROVISION_GUESTS + 1),
        F_BOOL(provision_question, head),
        F_BOOL(provision_question, committed),
        F_UINT(provision_question, want, WANT_REMOVE),
        F_VIEW(provision_question, description, len, PROVISION_DESCRIPTION),
        F_OPTIONAL(F_CUSTOM(provision_question, disks, guest_disks_write, guest_disks_read),
            F_OPTIONAL(F_BOOL(provision_question, cloud),
                F_OPTIONAL(F_BYTES(provision_question, to),
                    F_OPTIONAL(F_BOOL(provision_question, save),
                        F_OPTIONAL(
                            F_ANY(provision_question, node_job.serial),
                            F_UINT(provision_question, node_job.run_time_s, TURN_RUN_TIME_MAX),
                            F_ANY(provision_question, stops))))))));

const struct codec provision_answer_codec = CODEC(provision_answer, PROVISION_ANSWER_MAX, F_TUPLE(
    F_CONST(KIND_ANSWER),
    F_UINT(provision_answer, state, GUEST_COPYING),
    F_BOOL(provision_answer, more),
    F_TEXT(provision_answer, why),
    F_LIST(provision_answer, listed, n, F_TUPLE(
        F_BYTES(provision_answer, listed[0].uuid),
        F_UINT(provision_answer, listed[0].number, PROVISION_GUESTS),
        F_BOOL(provision_answer, listed[0].head),
        F_UINT(provision_answer, listed[0].state, GUEST_COPYING),
        F_ANY(provision_answer, listed[0].print),
        F_OPTIONAL(
            F_ANY(provision_answer, listed[0].traits.mib),
            F_ANY(provision_answer, listed[0].traits.max_mib),
            F_ANY(provision_answer, listed[0].traits.vcpus),
            F_ANY(provision_answer, listed[0].traits.weight),
            F_ANY(provision_answer, listed[0].traits.disc),
            F_ANY(provision_answer, listed[0].traits.source),
            F_UINT(provision_answer, listed[0].traits.on_crash, HV_ACT_PRESERVE),
            F_BOOL(provision_answer, listed[0].traits.crash_ends),
            F_OPTIONAL(
                F_UINT(provision_answer, listed[0].start.autostart, AUTOSTART_NO),
                F_UINT(provision_answer, listed[0].start.order, GUEST_ORDER_MAX),
                F_UINT(provision_answer, listed[0].start.delay_s, GUEST_DELAY_MAX),
                F_OPTIONAL(
                    F_BOOL(provision_answer, listed[0].may_leave),
                    F_ANY(provision_answer, listed[0].disk_mib),
                    F_ANY(provision_answer, listed[0].stopped_ms)))))),
    F_OPTIONAL(F_CLAMPED(provision_answer, hosts, PROVISION_HOSTS))));

static const struct codec job_codec = CODEC(stored_job, PROVISION_RECORD_MAX, F_TUPLE(
    F_CONST(KIND_JOB),
    F_BOOL(stored_job, committed),
    F_BOOL(stored_job, is.fresh),
    F_BYTES(stored_job, is.id),
    F_BYTES(stored_job, is.env),
    F_TEXT(stored_job, is.name),
    F_TUPLE(
        F_ANY(stored_job, is.spec.vcpus),
        F_ANY(stored_job, is.spec.kb),
        F_ANY(stored_job, is.spec.max_kb),
        F_ANY(stored_job, is.spec.weight),
        F_BYTES(stored_job, is.spec.kernel),
        F_OR_NIL(stored_job, is.spec.has_ramdisk, F_BYTES(stored_job, is.spec.ramdisk)),
        F_LIST(stored_job, is.spec.disk, is.spec.n_disks,
            F_BYTES(stored_job, is.spec.disk[0])),
        F_TEXT(stored_job, is.spec.cmdline),
        F_OR_NIL(stored_job, is.spec.net, F_BYTES(stored_job, is.spec.net4)),
        F_UINT(stored_job, is.spec.prefix, 32),
        F_UINT(stored_job, is.spec.on_poweroff, HV_ACT_PRESERVE),
        F_UINT(stored_job, is.spec.on_reboot, HV_ACT_PRESERVE),
        F_UINT(stored_job, is.spec.on_crash, HV_ACT_PRESERVE),
        F_OPTIONAL_IF(stored_job, sized,
            F_LIST(stored_job, is.spec.sectors, n_sizes,
                F_UINT(stored_job, is.spec.sectors[0], DISK_SECTORS_MAX)),
            F_OPTIONAL_IF(stored_job, is.spec.hvm, F_BOOL(stored_job, is.spec.no_kernel)))),
    F_LIST(stored_job, is.item, is.n, F_TUPLE(
        F_UINT(stored_job, is.item[0].number, PROVISION_GUESTS),
        F_BOOL(stored_job, is.item[0].head),
        F_BYTES(stored_job, is.item[0].host))),
    F_OPTIONAL(F_BOOL(stored_job, is.spec.crash_ends), F_OPTIONAL(
        F_BOOL(stored_job, is.spec.uefi),
        F_BOOL(stored_job, is.spec.cloud),
        F_BOOL(stored_job, is.spec.disc),
        F_OPTIONAL(F_BOOL(stored_job, is.spec.cluster),
            F_OPTIONAL(F_ANY(stored_job, is.spec.head_vcpus),
                F_ANY(stored_job, is.spec.head_kb),
                F_OPTIONAL(F_BOOL(stored_job, is.spec.keyed))))))));

static const struct codec spec_codec = CODEC(provision_spec, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_ANY(provision_spec, vcpus),
    F_ANY(provision_spec, kb),
    F_ANY(provision_spec, max_kb),
    F_ANY(provision_spec, weight),
    F_FLAGS(UINT16_MAX,
        F_BOOL(provision_spec, hvm),
        F_BOOL(provision_spec, uefi),
        F_BOOL(provision_spec, cloud),
        F_BOOL(provision_spec, disc),
        F_BOOL(provision_spec, crash_ends),
        F_BOOL(provision_spec, spread),
        F_BOOL(provision_spec, on_lan),
        F_BOOL(provision_spec, owners_seed),
        F_BOOL(provision_spec, keyed)),
    F_NIL_IF(provision_spec, no_kernel, F_BYTES(provision_spec, kernel)),
    F_OR_NIL(provision_spec, has_ramdisk, F_BYTES(provision_spec, ramdisk)),
    F_LIST(provision_spec, disk, n_disks, F_BYTES(provision_spec, disk[0])),
    F_TUPLE(F_EACH(provision_spec, sectors, F_ANY(provision_spec, sectors[0]))),
    F_TEXT(provision_spec, cmdline),
    F_OR_NIL(provision_spec, net, F_BYTES(provision_spec, net4)),
    F_UINT(provision_spec, prefix, 32),
    F_TEXT(provision_spec, gateway),
    F_UINT(provision_spec, on_poweroff, HV_ACT_PRESERVE),
    F_UINT(provision_spec, on_reboot, HV_ACT_PRESERVE),
    F_UINT(provision_spec, on_crash, HV_ACT_PRESERVE),
    F_ANY(provision_spec, source),
    F_OPTIONAL(F_ANY(provision_spec, head_vcpus), F_ANY(provision_spec, head_kb))));

static const struct codec waiting_codec = CODEC(provision_job, PROVISION_RECORD_MAX, F_TUPLE(
    F_CONST(KIND_WAITING),
    F_RANGE(provision_job, kind, PROVISION_MAKE, PROVISION_START),
    F_BYTES(provision_job, id),
    F_BYTES(provision_job, env),
    F_TEXT(provision_job, name),
    F_RANGE(provision_job, turn.tries, 1, INT32_MAX),
    F_CLAMPED(provision_job, turn.since_wall, INT64_MAX / 4),
    F_WHEN(provision_job, kind, IS(PROVISION_MAKE),
        F_BOOL(provision_job, fresh),
        F_UINT(provision_job, least, PROVISION_GUESTS + 1),
        F_STRUCT(provision_job, spec, spec_codec),
        F_BOOL(provision_job, spec.cluster),
        F_LIST(provision_job, item, n, F_TUPLE(
            F_UINT(provision_job, item[0].number, PROVISION_GUESTS),
            F_BOOL(provision_job, item[0].head),
            F_NIL_IF_ZERO(provision_job, item[0].host, F_BYTES(provision_job, item[0].host))))),
    F_WHEN(provision_job, kind, IS(PROVISION_START),
        F_BOOL(provision_job, ignores_absent),
        F_BYTES(provision_job, nodes.is_named),
        F_ANY(provision_job, start.vcpus),
        F_UINT(provision_job, turn.request.nodes, TURN_NODES),
        F_UINT(provision_job, turn.request.vcpus, TURN_VCPUS),
        F_ANY(provision_job, turn.request.kb),
        F_ANY(provision_job, turn.request.disk_kb),
        F_BOOL(provision_job, turn.request.stays),
        F_TEXT(provision_job, turn.nodes_in),
        F_LIST(provision_job, turn.request.at.on, turn.request.at.n, F_TUPLE(
            F_BYTES(provision_job, turn.request.at.on[0].host),
            F_UINT(provision_job, turn.request.at.on[0].nodes, PROVISION_GUESTS)))),
    F_ADDED(
        F_ANY(provision_job, turn.job.serial),
        F_UINT(provision_job, turn.job.run_time_s, TURN_RUN_TIME_MAX),
        F_BOOL(provision_job, turn.has_own_estimate),
        F_BOOL(provision_job, turn.overlaps),
        F_BOOL(provision_job, turn.has_overlapped),
        F_ANY(provision_job, turn.request.numbers),
        F_WHEN(provision_job, kind, IS(PROVISION_MAKE), F_TEXT(provision_job, turn.nodes_in)),
        F_NIL_IF_ZERO(provision_job, deputy.host, F_BYTES(provision_job, deputy.host))),
    F_LATER));
/* clang-format on */

int provision_spec_encode(const struct provision_spec *s, uint8_t *out, size_t cap)
{
    return codec_encode(&spec_codec, s, out, cap);
}

int provision_spec_decode(struct provision_spec *s, const uint8_t *data, size_t len)
{
    char why[PROVISION_WHY];
    int err = codec_decode(&spec_codec, s, data, len);

    if (!err && provision_spec_check(s, why, sizeof why))
        return codec_refuse(&spec_codec, s, VI_EINVAL);
    return err;
}

int provision_question_encode(const struct provision_question *q, uint8_t *out, size_t cap)
{
    return q->len > PROVISION_DESCRIPTION ? VI_EFULL : codec_encode(&question_codec, q, out, cap);
}

int provision_question_decode(struct provision_question *q, const uint8_t *data, size_t len)
{
    if (codec_decode(&question_codec, q, data, len) ||
        (q->ask == PROVISION_ASK_SET && q->want == 0) || (q->save && q->want != WANT_STOP) ||
        (q->node_job.serial && !q->node_job.run_time_s))
        return VI_EPROTO;
    if (q->ask == PROVISION_ASK_LEASE ||
        q->ask == PROVISION_ASK_MAKE) { /* its other fields must agree with the description */
        struct hv_description d;
        if (hv_description_decode(&d, q->description, q->len) || !vi_id_equal(&d.uuid, &q->guest) ||
            !d.kept || d.n_vifs == 0 || !vi_id_equal(&d.vifs[0].environment, &q->env) ||
            q->number > PROVISION_GUESTS || !provision_disks_fit(&q->disks, &d))
            return VI_EINVAL;
    }
    return 0;
}

int provision_job_encode(const struct provision_job *j, uint8_t *out, size_t cap)
{
    if (j->phase == JOB_WAITING)
        return codec_encode(&waiting_codec, j, out, cap);

    struct stored_job s = {*j, j->phase == JOB_RUNNING, j->spec.hvm, j->spec.n_disks};
    for (unsigned i = 0; i < j->spec.n_disks; i++)
        s.sized |= j->spec.sectors[i] > 0;
    return codec_encode(&job_codec, &s, out, cap);
}

/* The guests' UUIDs aren't in the record: they follow from the job and the guests' numbers. */
static int fill_items(struct provision_job *j)
{
    struct hv_description d;
    for (unsigned i = 0; i < j->n; i++) {
        int err = provision_describe(&j->spec, &j->id, &j->env, j->name, j->item[i].number, &d);
        if (err)
            return err;
        j->item[i].uuid = d.uuid;
        j->item[i].placed = !vi_id_is_zero(&j->item[i].host);
        j->item[i].done = !j->item[i].placed; /* nobody was asked to make it */
    }
    return 0;
}

/* While it waits, only a host that a person has chosen is known. */
static int complete_waiting(struct provision_job *j)
{
    char why[PROVISION_WHY];
    if (j->kind == PROVISION_MAKE &&
        (!j->n || provision_spec_check(&j->spec, why, sizeof why) || fill_items(j)))
        return VI_EPROTO;

    for (struct provision_item *t = j->item; t < j->item + j->n; t++) {
        t->fixed = t->placed;
        t->done = false;
    }
    j->phase = JOB_WAITING;
    return 0;
}

int provision_job_decode(struct provision_job *j, const uint8_t *data, size_t len)
{
    struct stored_job s;
    char why[PROVISION_WHY];
    if (!codec_decode(&waiting_codec, j, data, len))
        return complete_waiting(j);

    memset(j, 0, sizeof *j);
    if (codec_decode(&job_codec, &s, data, len) || (s.sized && s.n_sizes != s.is.spec.n_disks) ||
        provision_spec_check(&s.is.spec, why, sizeof why) || fill_items(&s.is))
        return VI_EPROTO;

    *j = s.is;
    j->kind = PROVISION_MAKE;
    j->phase = s.committed ? JOB_RUNNING : JOB_DROPPING;
    return 0;
}
