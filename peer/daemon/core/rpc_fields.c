/* Reads the parameters of a call. See rpc_fields.h. */
#include "peer/daemon/core/rpc_fields.h"

#include <string.h>

#include "peer/base/err.h"

/* Of a key that is given twice, the last counts. */
bool rpc_param(const struct rpc_call *call, const char *key, struct vi_reader *value)
{
    struct vi_reader map = rpc_params(call);
    bool found = false;

    *value = (struct vi_reader){.err = VI_EPROTO};
    if (!rpc_entry_of(call) || !rpc_takes(rpc_entry_of(call), key))
        return false;

    for (uint32_t n = vi_read_map(&map, UINT32_MAX); n > 0 && !map.err; n--) {
        if (vi_read_key(&map, key)) {
            *value = map;
            found = true;
        } else {
            vi_read_skip(&map);
        }
        vi_read_skip(&map);
    }
    return found;
}

bool rpc_is_given(const struct rpc_call *call, const char *key)
{
    return rpc_param(call, key, &(struct vi_reader){0});
}

const char *rpc_text(const struct rpc_call *call, const char *key)
{
    struct vi_reader r;
    size_t len = 0;
    const char *text = rpc_param(call, key, &r) ? vi_read_str(&r, DAEMON_NAME - 1, &len) : NULL;
    if (r.err)
        return "";

    /* rpc_keep_params() has left room behind the parameters, for each text and its NUL. */
    struct vi_reader all = rpc_params(call);
    char *copy = (char *)(uintptr_t)text + (all.end - all.p);
    copy[len] = '\0';
    return memcpy(copy, text, len);
}

uint64_t rpc_number_or(const struct rpc_call *call, const char *key, uint64_t otherwise)
{
    struct vi_reader r;
    return rpc_param(call, key, &r) ? vi_read_uint(&r, UINT64_MAX) : otherwise;
}

bool rpc_copy_text(struct rpc_call *call, const char *key, char *out, size_t cap)
{
    struct vi_reader r;

    out[0] = '\0';
    if (!rpc_param(call, key, &r))
        return true;
    vi_read_cstr(&r, out, cap);
    return !r.err ||
           rpc_refuse(call, VI_EINVAL, "`%s` must be a text of at most %zu bytes", key, cap - 1);
}

bool rpc_require(struct rpc_call *call, const char *key)
{
    return rpc_is_given(call, key) || rpc_refuse(call, VI_EINVAL, "`%s` is missing", key);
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
