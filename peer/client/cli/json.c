/* Writes an answer as JSON (RFC 8259), with each point in time also as people and databases read it
 * (RFC 3339). */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/base/wire.h"
#include "peer/client/cli/print.h"

static void json_string(FILE *out, const char *s, size_t n)
{
    fputc('"', out);
    while (n > 0) {
        unsigned char c = (unsigned char)*s;
        size_t len = vi_utf8(s, n);
        if (len == 0)
            fputs("\\ufffd", out); /* JSON is UTF-8; this byte isn't */
        else if (c == '"' || c == '\\')
            fprintf(out, "\\%c", c);
        else if (c < 32 || c == 127)
            fprintf(out, "\\u%04x", c);
        else
            fwrite(s, 1, len, out);
        s += len ? len : 1;
        n -= len ? len : 1;
    }
    fputc('"', out);
}

void cli_json_text(const char *text)
{
    json_string(stdout, text, strlen(text));
}

/* Is `key` the name of a point in time? Then *name is what its text is called: "time" beside "at",
 * "used_time" beside "used_at", "until_time" beside "until". */
static bool time_name(const char *key, char *name, size_t cap)
{
    static const char *const others[] = {"since", "until", "deadline", "not_before", "not_after"};
    if (!strcmp(key, "at")) {
        snprintf(name, cap, "time");
        return true;
    }
    if (vi_text_ending(key, "_at")) {
        snprintf(name, cap, "%.*stime", (int)(strlen(key) - 2), key);
        return true;
    }
    snprintf(name, cap, "%s_time", key);
    return vi_text_ending(key, "_until") || vi_word_among(others, key);
}

/* "2026-12-21T17:49:17+01:00", in the local zone. False: it is no time. */
static bool rfc3339(double at, char *out, size_t cap)
{
    time_t t = at >= 0 && at < 253402300800.0 ? (time_t)at : 0; /* until the year 9999 */
    struct tm tm;
    size_t n;
    if (t == 0 || !localtime_r(&t, &tm))
        return false;
    n = strftime(out, cap, "%Y-%m-%dT%H:%M:%S%z", &tm); /* its offset still lacks the colon */
    if (n < 5 || n + 2 > cap)
        return false;
    memmove(out + n - 1, out + n - 2, 3);
    out[n - 2] = ':';
    return true;
}

static void json_time_beside(FILE *out, const msgpack_object *map, const msgpack_object_kv *kv)
{
    char key[64], name[80], text[40];
    double at = 0;
    if (kv->key.via.str.size >= sizeof key)
        return;
    snprintf(key, sizeof key, "%.*s", (int)kv->key.via.str.size, kv->key.via.str.ptr);
    if (!time_name(key, name, sizeof name) || cli_get(map, name))
        return;
    if (kv->val.type == MSGPACK_OBJECT_POSITIVE_INTEGER)
        at = (double)kv->val.via.u64;
    else if (kv->val.type == MSGPACK_OBJECT_FLOAT64 || kv->val.type == MSGPACK_OBJECT_FLOAT32)
        at = kv->val.via.f64;
    if (rfc3339(at, text, sizeof text))
        fprintf(out, ",\"%s\":\"%s\"", name, text);
}

static void json_map(FILE *out, const msgpack_object *map)
{
    fputc('{', out);
    for (uint32_t i = 0; i < map->via.map.size; i++) {
        const msgpack_object_kv *kv = &map->via.map.ptr[i];
        bool named = kv->key.type == MSGPACK_OBJECT_STR;
        if (i)
            fputc(',', out);
        if (named)
            json_string(out, kv->key.via.str.ptr, kv->key.via.str.size);
        else
            fputs("\"?\"", out);
        fputc(':', out);
        cli_json_write(out, &kv->val);
        if (named)
            json_time_beside(out, map, kv);
    }
    fputc('}', out);
}

void cli_json_write(FILE *out, const msgpack_object *v)
{
    switch (v->type) {
    case MSGPACK_OBJECT_BOOLEAN: fputs(v->via.boolean ? "true" : "false", out); break;
    case MSGPACK_OBJECT_POSITIVE_INTEGER: fprintf(out, "%" PRIu64, v->via.u64); break;
    case MSGPACK_OBJECT_NEGATIVE_INTEGER: fprintf(out, "%" PRId64, v->via.i64); break;
    case MSGPACK_OBJECT_FLOAT32:
    case MSGPACK_OBJECT_FLOAT64:
        if (isfinite(v->via.f64))
            fprintf(out, "%.15g", v->via.f64);
        else
            fputs("null", out);
        break;
    case MSGPACK_OBJECT_STR: json_string(out, v->via.str.ptr, v->via.str.size); break;
    case MSGPACK_OBJECT_BIN:
        fputc('"', out);
        for (uint32_t i = 0; i < v->via.bin.size; i++)
            fprintf(out, "%02x", (unsigned char)v->via.bin.ptr[i]);
        fputc('"', out);
        break;
    case MSGPACK_OBJECT_ARRAY:
        fputc('[', out);
        for (uint32_t i = 0; i < v->via.array.size; i++) {
            if (i)
                fputc(',', out);
            cli_json_write(out, &v->via.array.ptr[i]);
        }
        fputc(']', out);
        break;
    case MSGPACK_OBJECT_MAP: json_map(out, v); break;
    default: fputs("null", out);
    }
}

void cli_json_written(FILE *out, const struct vi_writer *w)
{
    msgpack_unpacked u;

    msgpack_unpacked_init(&u);
    if (msgpack_unpack_next(&u, (const char *)w->data, w->len, NULL) == MSGPACK_UNPACK_SUCCESS) {
        cli_json_write(out, &u.data);
        fputc('\n', out);
    }
    msgpack_unpacked_destroy(&u);
}

void cli_json(const msgpack_object *v, bool newline)
{
    cli_json_write(stdout, v);
    if (newline)
        putchar('\n');
    fflush(stdout);
}
