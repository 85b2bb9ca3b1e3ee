/* An operation as it is stored. The record has no step: operation_resume() finds that from the
 * order and its answer, so that a later release can go on with it. */
#include "peer/common/operation/internal.h"

#include <string.h>

#include "peer/base/codec.h"

#define VALUE_MAX  16384
#define PARAMS_MAX 4096
#define CODE_MOST  1000

/* Its values point into the operation, or into the bytes that were read. */
struct record {
    char method[OPERATION_METHOD];
    unsigned code;
    char reason[VI_REASON_TEXT];
    struct operation is;
};

/* clang-format off */
#define F_VALUE(m) F_VIEW(record, is.m.bytes, is.m.len, VALUE_MAX)

static const struct codec record_codec = CODEC(record, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_TEXT(record, method),
    F_TEXT(record, is.subject),
    F_TEXT(record, is.name),
    F_TEXT(record, is.host),
    F_TEXT(record, is.work),
    F_VALUE(params),
    F_VALUE(accepted),
    F_VALUE(kept),
    F_VALUE(progress),
    F_TEXT(record, is.shown),
    F_ANY(record, is.version),
    F_ANY(record, is.interruptions),
    F_BOOL(record, is.with_disks),
    F_BOOL(record, is.in_doubt),
    F_BOOL(record, is.abridged),
    F_BOOL(record, is.is_stale),
    F_BOOL(record, is.cancelled),
    F_BOOL(record, is.over),
    F_UINT(record, code, CODE_MOST),
    F_TEXT(record, is.why),
    F_OPTIONAL(F_TEXT(record, reason), F_BOOL(record, is.has_missed_host)),
    F_LATER));
/* clang-format on */

static bool is_secret(struct vi_reader field)
{
    bool is_input = vi_read_key(&field, "user_data") || vi_read_key(&field, "ssh_keys");

    return is_input && !vi_read_key(&field, "");
}

/* Returns whether the copy lacks something. */
static bool copy_without_secrets(struct vi_writer *w, struct vi_reader map)
{
    bool lacks = false;

    vi_open_map(w);
    for (uint32_t n = vi_read_map(&map, UINT32_MAX); n && !map.err; n--) {
        struct vi_reader field = map;

        vi_read_skip(&map);
        vi_read_skip(&map);
        if (map.err || is_secret(field))
            lacks = true;
        else
            vi_write_encoded(w, field.p, (size_t)(map.p - field.p));
    }
    vi_close(w);
    return lacks;
}

static void leave_out_if_large(struct operation_value *v)
{
    if (!v->bytes || v->len > VALUE_MAX)
        *v = (struct operation_value){(uint8_t *)v, 0}; /* the encoder must not get NULL */
}

void operation_encode(const struct operation *o, struct vi_writer *w)
{
    struct record r = {.code = (unsigned)-o->err, .is = *o};
    uint8_t bytes[PARAMS_MAX];
    struct vi_writer params;

    strcpy(r.method, o->kind->method);
    strcpy(r.reason, vi_reason_name(o->reason));
    vi_writer_init(&params, bytes, sizeof bytes);
    if (o->params.bytes && !o->over)
        r.is.abridged |= copy_without_secrets(&params, op_read(&o->params));
    r.is.params = (struct operation_value){bytes, params.err ? 0 : params.len};

    if (!o->over)
        r.is.progress.len = 0; /* it is asked for again */
    leave_out_if_large(&r.is.accepted);
    leave_out_if_large(&r.is.kept);
    leave_out_if_large(&r.is.progress);
    codec_write(w, &record_codec, &r);
}

/* Clients get these bytes as they are, so they must be one whole value. */
static int take_value(struct operation *o, struct operation_value *to,
                      const struct operation_value *from)
{
    size_t used;

    if (!from->len)
        return 0;
    if (vi_wire_walk(from->bytes, from->len, VI_WIRE_DEPTH, VALUE_MAX, &used) || used != from->len)
        return VI_EPROTO;
    return op_keep(o, to, op_read(from)) ? 0 : VI_ENOMEM;
}

int operation_decode(struct operation *o, const uint8_t *data, size_t len)
{
    struct record r;
    int err = decode_as(record, &r, data, len);
    if (err)
        return err;

    *o = r.is;
    o->params = o->accepted = o->kept = o->progress = (struct operation_value){0};
    o->err = -(int)r.code;
    o->reason = vi_reason_named(r.reason);
    o->part = -1;
    o->in_doubt |= !r.is.accepted.len;
    if (!(o->kind = operation_kind_of(r.method)) && !(o->kind = operation_attached_kind(r.method)))
        return VI_EVERSION;

    if ((err = take_value(o, &o->params, &r.is.params)) ||
        (err = take_value(o, &o->accepted, &r.is.accepted)) ||
        (err = take_value(o, &o->kept, &r.is.kept)) ||
        (err = take_value(o, &o->progress, &r.is.progress)))
        operation_free(o);
    return err;
}
