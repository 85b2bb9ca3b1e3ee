/* How the client and the daemon write the parameters of a call. */
#ifndef PEER_METHODS_PARAMS_H
#define PEER_METHODS_PARAMS_H

#include "peer/base/wire.h"

/* A parameter of a call. They come as a list that PARAMS() makes; NULL is an empty one. The
 * list lasts until the end of its block, and points to its texts. */
struct param {
    const char *key; /* NULL ends the list */
    bool given;      /* false: it is left out */
    enum { PARAM_TEXT, PARAM_TEXTS, PARAM_LISTS, PARAM_NUMBER, PARAM_MAP, PARAM_BOOL } type;
    const char *text;
    const char *const *texts; /* `number` of them */
    uint64_t number;
    const void *inner;
};

/* clang-format off */
#define PARAMS(...)                ((const struct param[]){__VA_ARGS__, {.key = NULL}})
#define PARAM(key, text)           PARAMS(P_TEXT(key, text))
#define P_TEXT(key, s)             P_TEXT_IF(true, key, s) /* left out if s is NULL */
#define P_TEXT_IF(given, key, s)   {key, given, PARAM_TEXT, .text = (s)}
#define P_TEXTS(key, s, n)         {key, (n) > 0, PARAM_TEXTS, .texts = (s), .number = (n)}
/* `all` is an array of P_TEXTS(), whose keys don't count. */
#define P_LISTS(key, all, n)       {key, (n) > 0, PARAM_LISTS, .inner = (all), .number = (n)}
#define P_NUMBER(key, n)           P_NUMBER_IF(true, key, n)
#define P_NUMBER_IF(given, key, n) {key, given, PARAM_NUMBER, .number = (n)}
#define P_FLAG(key, on)            P_NUMBER_IF(on, key, 1)
#define P_BOOL(key, on)            {key, true, PARAM_BOOL, .number = (on)}
#define P_ID(key, id)              P_TEXT(key, ID_TEXT_OF(id))
#define P_UUID(key, id)            P_TEXT(key, UUID_TEXT_OF(id))
#define P_MAP(key, params)         {key, true, PARAM_MAP, .inner = (params)}
/* clang-format on */

/* Writes them as a map. */
void params_write(struct vi_writer *w, const struct param *list);

/* That map, for the short lists that the daemon makes itself. A longer one is a bug. */
struct packed_params {
    size_t len;
    uint8_t bytes[2048];
};
struct packed_params params_pack(const struct param *list);
#define PACKED(...) params_pack(PARAMS(__VA_ARGS__))

#endif
