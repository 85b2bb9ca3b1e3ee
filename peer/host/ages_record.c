/* See ages_record.h. */
#include "peer/host/ages_record.h"

#include "peer/base/err.h"
#include "peer/base/wire.h"

size_t ages_encode(const struct host_ages *a, const struct vi_id *boot,
                   uint8_t out[AGES_RECORD_MAX])
{
    struct vi_writer w;
    vi_writer_init(&w, out, AGES_RECORD_MAX);
    vi_write_array(&w, 1 + 2 * a->n);
    vi_write_id(&w, boot);
    for (unsigned i = 0; i < a->n; i++) {
        vi_write_id(&w, &a->guest[i].uuid);
        vi_write_uint(&w, (uint64_t)a->guest[i].since);
    }
    return w.len;
}

int ages_decode(struct host_ages *a, const struct vi_id *boot, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    struct vi_id of;
    uint32_t fields;
    bool whole;
    vi_reader_init(&r, data, len);
    fields = vi_read_array(&r, 1 + 2 * HV_GUESTS_MAX);
    vi_read_id(&r, &of);
    for (a->n = 0; a->n < fields / 2 && !r.err; a->n++) {
        vi_read_id(&r, &a->guest[a->n].uuid);
        a->guest[a->n].since = (vi_time)vi_read_uint(&r, INT64_MAX);
    }
    whole = vi_read_end(&r) == 0 && fields % 2 == 1;
    if (!whole || !vi_id_equal(&of, boot))
        a->n = 0;
    return whole ? 0 : VI_EPROTO;
}
