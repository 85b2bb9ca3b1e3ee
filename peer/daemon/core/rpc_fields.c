/* Writes the fields of a result, and reads the parameters of a call. See rpc_fields.h. */
#include "peer/daemon/core/rpc_fields.h"

#include "peer/base/err.h"

#define PARAMS_MAX 32

/* ---- fields ---- */

void put_id(struct vi_writer *w, const char *key, const struct vi_id *id)
{
    char text[VI_ID_TEXT];
    put_text(w, key, vi_id_format(id, text));
}

void put_uuid(struct vi_writer *w, const char *key, const struct vi_id *id)
{
    char text[VI_UUID_TEXT];
    put_text(w, key, vi_uuid_format(id, text));
}

void put_flag(struct vi_writer *w, const char *key, bool v)
{
    if (v)
        put_bool(w, key, true);
}

void put_text_if_any(struct vi_writer *w, const char *key, const char *v)
{
    if (v && v[0])
        put_text(w, key, v);
}

void put_map(struct vi_writer *w, const char *key)
{
    vi_write_str(w, key);
    vi_open_map(w);
}

void put_array(struct vi_writer *w, const char *key)
{
    vi_write_str(w, key);
    vi_open_array(w);
}

void put_array_of(struct vi_writer *w, const char *key, uint32_t n)
{
    vi_write_str(w, key);
    vi_write_array(w, n);
}

void put_text_rows(struct vi_writer *w, const char *key, const char *first, size_t row, uint32_t n)
{
    put_array_of(w, key, n);
    for (uint32_t i = 0; i < n; i++)
        vi_write_str(w, first + i * row);
}

/* ---- parameters ---- */

/* Other keys of the map are skipped, so that later versions may add some. Of a key that is given
 * twice, the last counts. */
bool rpc_param(const struct rpc_call *call, const char *key, struct vi_reader *value)
{
    struct vi_reader map = rpc_params(call);
    bool found = false;
    for (uint32_t n = vi_read_map(&map, PARAMS_MAX); n > 0 && !map.err; n--) {
        if (vi_read_key(&map, key)) {
            *value = map;
            found = true;
        } else {
            vi_read_skip(&map);
        }
        vi_read_skip(&map);
    }

    if (map.err || !found)
        *value = map;
    return found || map.err;
}

bool rpc_param_text(struct rpc_call *call, const char *key, bool must, char *out, size_t cap)
{
    struct vi_reader r;
    out[0] = 0;
    if (!rpc_param(call, key, &r))
        return !must || rpc_refuse(call, VI_EINVAL, "`%s` is missing", key);

    vi_read_cstr(&r, out, cap);
    if (r.err)
        rpc_error(call, VI_EINVAL, "`%s` must be a text of at most %zu bytes", key, cap - 1);
    return !r.err;
}

bool rpc_param_name(struct rpc_call *call, const char *key, char *out, size_t cap)
{
    struct vi_reader r;
    if (!rpc_param_text(call, key, false, out, cap))
        return false;
    if (!out[0] && rpc_param(call, key, &r))
        return rpc_refuse(call, VI_EINVAL, "the name of the %s is empty: has a variable no value?",
                          key);
    return true;
}

bool rpc_param_uint(struct rpc_call *call, const char *key, uint64_t most, uint64_t *value)
{
    struct vi_reader r;
    if (rpc_param(call, key, &r))
        *value = vi_read_uint(&r, most);
    if (r.err)
        rpc_error(call, VI_EINVAL, "`%s` must be a whole number from 0 to %llu", key,
                  (unsigned long long)most);
    return !r.err;
}

bool rpc_failed(struct rpc_call *call, int err, const char *why)
{
    if (err)
        rpc_error(call, err, "%s", why[0] ? why : vi_strerror(err));
    return err != 0;
}

void rpc_answer_nothing(struct rpc_call *call)
{
    rpc_begin_map(call);
    rpc_end(call);
}
