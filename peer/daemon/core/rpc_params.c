/* Checks a request's parameters. See rpc_params.h. */
#include "peer/daemon/core/rpc_params.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/daemon/core/rpc_fields.h"

#define SHOWN 40 /* bytes of a client's text that a message repeats */

static const struct rpc_param *find_param(const struct rpc_entry *e, const char *name, size_t len)
{
    for (const struct rpc_param *p = e->takes; p && p->name; p++)
        if (strlen(p->name) == len && !memcmp(p->name, name, len))
            return p;
    return NULL;
}

/* A client's text may have any bytes. The message goes to the log and must be valid UTF-8. */
static void printable(char out[SHOWN + 1], const char *text, size_t len)
{
    size_t n = len < SHOWN ? len : SHOWN;
    for (size_t i = 0; i < n; i++)
        out[i] = text[i];
    for (size_t i = 0; i < n; i++)
        if (out[i] < ' ' || out[i] > '~' || out[i] == '`')
            out[i] = '?';
    out[n] = 0;
}

static void say_unknown(char *why, const struct rpc_entry *e, const char *name)
{
    snprintf(why, RPC_PARAMS_WHY, "`%s` has no parameter `%s`: it takes %s", e->name, name,
             e->takes ? "" : "none");
    for (const struct rpc_param *p = e->takes; p && p->name; p++)
        vi_text_add(why, RPC_PARAMS_WHY, "%s`%s`", p == e->takes ? "" : ", ", p->name);
}

static enum rpc_params_found check_names(struct vi_reader map, const struct rpc_entry *e,
                                         bool strict, char *why)
{
    uint32_t n = vi_read_map(&map, UINT32_MAX);
    uint64_t seen = 0;
    for (uint32_t i = 0; i < n && !map.err; i++) {
        bool text = vi_read_peek(&map) == VI_WIRE_STR;
        char shown[SHOWN + 1] = "(not a text)";
        size_t len = 0;
        const char *name = text ? vi_read_str(&map, SIZE_MAX, &len) : NULL;
        const struct rpc_param *p = text ? find_param(e, name, len) : NULL;
        if (text)
            printable(shown, name, len);
        else
            vi_read_skip(&map);
        vi_read_skip(&map);
        if (!p) {
            say_unknown(why, e, shown);
            return strict ? RPC_PARAMS_REFUSED : RPC_PARAMS_IGNORED;
        }

        uint64_t bit = UINT64_C(1) << (p - e->takes);
        if (strict && seen & bit)
            return vi_fail(RPC_PARAMS_REFUSED, why, RPC_PARAMS_WHY, "`%s` is given twice", shown);
        seen |= bit;
    }
    return RPC_PARAMS_GOOD;
}

enum rpc_params_found rpc_params_find(struct vi_reader *params, const struct rpc_entry *e,
                                      char why[RPC_PARAMS_WHY])
{
    static const uint8_t empty_map[1] = {0x80};
    bool array = vi_read_peek(params) == VI_WIRE_ARRAY;
    bool none = array ? vi_read_array(params, 1) == 0 : vi_read_peek(params) == VI_WIRE_NIL;
    if (!params->err && none) {
        vi_reader_init(params, empty_map, sizeof empty_map);
        return RPC_PARAMS_GOOD;
    }
    if (vi_read_peek(params) == VI_WIRE_MAP)
        return check_names(*params, e, array, why);
    snprintf(why, RPC_PARAMS_WHY,
             "the parameters of `%s` have a form that isn't understood: send an array with one "
             "map of names and values, or an empty array",
             e->name);
    return RPC_PARAMS_REFUSED;
}

static bool check_value(struct rpc_call *call, const struct rpc_param *p)
{
    struct vi_reader r;
    size_t len = 0;
    if (!rpc_param(call, p->name, &r))
        return p->type != RPC_NEEDED || rpc_require(call, p->name);
    if (p->type == RPC_OTHER)
        return true;

    if (p->type == RPC_NUMBER) {
        (void)vi_read_uint(&r, p->most);
        return !r.err ||
               rpc_refuse(call, VI_EINVAL, "`%s` must be a whole number from 0 to %" PRIu64,
                          p->name, p->most);
    }

    const char *text = vi_read_str(&r, p->most, &len);
    if (r.err || memchr(text, '\0', len))
        return rpc_refuse(call, VI_EINVAL, "`%s` must be a text of at most %" PRIu64 " bytes",
                          p->name, p->most);
    return len || p->type != RPC_NAME ||
           rpc_refuse(call, VI_EINVAL, "the name of the %s is empty: has a variable no value?",
                      p->name);
}

bool rpc_params_check(struct rpc_call *call)
{
    for (const struct rpc_param *p = rpc_entry_of(call)->takes; p && p->name; p++)
        if (!check_value(call, p))
            return false;
    return true;
}
