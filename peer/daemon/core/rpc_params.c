/* Checks a request's parameters. See rpc_params.h. */
#include "peer/daemon/core/rpc_params.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

#define SHOWN 40 /* bytes of a client's text that a message repeats */

/* Which of the method's names is this? Counted from 0; -1: none. */
static int which(const char *takes, const char *name, size_t len)
{
    int i = 0;
    for (const char *p = takes; *p; i++) {
        size_t n = strcspn(p, " ");
        if (n == len && !memcmp(p, name, n))
            return i;
        p += n + (p[n] == ' ');
    }
    return -1;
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

static void say_unknown(char *why, const char *method, const char *takes, const char *name)
{
    snprintf(why, RPC_PARAMS_WHY, "`%s` has no parameter `%s`: it takes ", method, name);
    if (!*takes)
        vi_text_add(why, RPC_PARAMS_WHY, "none");
    for (const char *p = takes; *p;) {
        size_t len = strcspn(p, " ");
        vi_text_add(why, RPC_PARAMS_WHY, "%s`%.*s`", p == takes ? "" : ", ", (int)len, p);
        p += len + (p[len] == ' ');
    }
}

static enum rpc_params_found check_names(struct vi_reader map, const char *method,
                                         const char *takes, bool strict, char *why)
{
    uint32_t n = vi_read_map(&map, UINT32_MAX);
    uint64_t seen = 0;
    for (uint32_t i = 0; i < n && !map.err; i++) {
        bool text = vi_read_peek(&map) == VI_WIRE_STR;
        char shown[SHOWN + 1] = "(not a text)";
        size_t len = 0;
        const char *name = text ? vi_read_str(&map, SIZE_MAX, &len) : NULL;
        int at = text ? which(takes, name, len) : -1;
        if (text)
            printable(shown, name, len);
        else
            vi_read_skip(&map);
        vi_read_skip(&map);
        if (at < 0) {
            say_unknown(why, method, takes, shown);
            return strict ? RPC_PARAMS_REFUSED : RPC_PARAMS_IGNORED;
        }
        if (strict && seen >> at & 1) {
            snprintf(why, RPC_PARAMS_WHY, "`%s` is given twice", shown);
            return RPC_PARAMS_REFUSED;
        }
        seen |= UINT64_C(1) << at;
    }
    return RPC_PARAMS_GOOD;
}

enum rpc_params_found rpc_params_find(struct vi_reader *params, const char *method,
                                      const char *takes, char why[RPC_PARAMS_WHY])
{
    static const uint8_t empty_map[1] = {0x80};
    bool array = vi_read_peek(params) == VI_WIRE_ARRAY;
    bool none = array ? vi_read_array(params, 1) == 0 : vi_read_peek(params) == VI_WIRE_NIL;
    if (!params->err && none) {
        vi_reader_init(params, empty_map, sizeof empty_map);
        return RPC_PARAMS_GOOD;
    }
    if (vi_read_peek(params) == VI_WIRE_MAP)
        return check_names(*params, method, takes, array, why);
    snprintf(why, RPC_PARAMS_WHY,
             "the parameters of `%s` have a form that isn't understood: send an array with one "
             "map of names and values, or an empty array",
             method);
    return RPC_PARAMS_REFUSED;
}
