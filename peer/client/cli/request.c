/* What the commands share: they check their arguments, call the peer and show its answer. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"

static struct {
    int code;
    enum vi_reason reason;
    char text[8192];
    bool is_answer; /* there is none, although the exit status isn't 0 */
} latest_error;

static char shortfalls[CLI_LOSS_MAX];

int cli_error(int status, const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(latest_error.text, sizeof latest_error.text, fmt);
    fprintf(stderr, "violin: %s\n", latest_error.text);

    latest_error.reason = VI_BY_CODE;
    switch (status) {
    case CLI_FAILED: latest_error.code = VI_ESTATE; break;
    case CLI_NO_PEER: latest_error.code = VI_EIO; break;
    default: latest_error.code = VI_EINVAL;
    }
    return status;
}

int cli_fail_for(enum vi_reason reason, int code, const char *text)
{
    cli_fail("%s", text);
    if (code) {
        latest_error.code = code;
        latest_error.reason = reason;
    }
    return CLI_FAILED;
}

int cli_fail_with(int code, const char *text)
{
    return cli_fail_for(VI_BY_CODE, code, text);
}

void cli_keep_failure(int code, const char *text)
{
    latest_error.code = code;
    latest_error.reason = VI_BY_CODE;
    snprintf(latest_error.text, sizeof latest_error.text, "%s", text);
}

void cli_keep_shortfall(const char *text)
{
    if (!strstr(shortfalls, text))
        vi_text_item(shortfalls, sizeof shortfalls, "; ", "%.*s", CLI_TEXT_MAX, text);
}

void cli_falls_short(const char *fmt, ...)
{
    char text[CLI_LOSS_MAX];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    fflush(stdout);
    fprintf(stderr, "violin: %s\n", text);
    cli_keep_shortfall(text);
}

int cli_exit_status(int status)
{
    if (status != CLI_OK || !shortfalls[0])
        return status;

    cli_keep_failure(VI_ESTATE, shortfalls);
    return CLI_PARTLY;
}

int cli_answer_with(int status)
{
    latest_error.is_answer = true;
    return status;
}

int cli_latest_error(char *text, size_t cap)
{
    snprintf(text, cap, "%s", latest_error.text);
    return latest_error.code;
}

void cli_error_as_json(void)
{
    char bytes[sizeof latest_error + 128];
    struct vi_writer w;

    if (latest_error.is_answer)
        return;
    if (!latest_error.code) /* the command has said it in several lines, or in its result */
        cli_keep_failure(VI_ESTATE, "the command has failed: see its output");

    vi_writer_init(&w, bytes, sizeof bytes);
    vi_write_map(&w, 1);
    vi_write_str(&w, "error");
    vi_write_error(&w, latest_error.code, latest_error.reason, latest_error.text);
    cli_json_written(stderr, &w);
}

const char *cli_code(const char *what, const char *arg, char room[CLI_CODE_MAX])
{
    bool piped = !strcmp(arg, "-");
    if (!piped && arg[0] != '/' && arg[0] != '.' && access(arg, F_OK))
        return arg;

    ssize_t n = file_read_input(arg, room, CLI_CODE_MAX);
    if (n > 0 && n < CLI_CODE_MAX) {
        room[n] = '\0';
        return room;
    }
    cli_usage("no %s can be read from %s: %s", what, piped ? "standard input" : arg,
              n < 0 ? strerror(errno)
              : n   ? "it is too long for one"
                    : "it is empty");
    return NULL;
}

static bool whole_number(const char *text, uint64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoull(text, &end, 10);
    return !errno && end != text && !*end && text[0] != '-';
}

/* With a unit or without. Numbers without one may be too large for a double. */
static bool amount(const char *text, const char *unit, uint64_t *out)
{
    double n;
    if (whole_number(text, out))
        return true;
    if (config_number(text, unit, NULL, &n) != CONFIG_NUMBER || n < 0 || n > 1e15 || n != floor(n))
        return false;
    *out = (uint64_t)n;
    return true;
}

bool cli_amount(const char *what, const char *text, const char *unit, uint64_t least, uint64_t most,
                uint64_t *out)
{
    uint64_t n;
    if (!text)
        return true;
    if (amount(text, unit, &n) && n >= least && n <= most) {
        *out = n;
        return true;
    }
    cli_usage("`%s` is not allowed for %s: use a number from %llu to %llu%s%s", text, what,
              (unsigned long long)least, (unsigned long long)most, unit[0] ? " " : "", unit);
    return false;
}

bool cli_number(const char *what, const char *text, uint64_t least, uint64_t most, uint64_t *out)
{
    return cli_amount(what, text, "", least, most, out);
}

struct param cli_number_param(struct cli_numbers *n, const char *key, const char *what,
                              const char *text, uint64_t least)
{
    const char *unit = vi_text_ending(key, "_mib")     ? "MiB"
                       : vi_text_ending(key, "_mib_s") ? "MiB/s"
                                                       : "";
    const struct rpc_param *row = rpc_takes(n->method, key);
    struct param p = P_NUMBER_IF(text != NULL, key, 0);

    VI_ASSERT(row && row->type == RPC_NUMBER);
    n->is_wrong = n->is_wrong || !cli_amount(what, text, unit, least, row->most, &p.number);
    return p;
}

/* ---- answers ---- */

int cli_order(struct cli_client *c, const struct args *a, const char *method,
              const struct cli_param *p, msgpack_object *result)
{
    msgpack_object r;
    int err = cli_call(c, method, p, &r);
    if (!err && a->json)
        cli_json_result(c, &r);
    if (!err && result)
        *result = r;
    return err;
}

int cli_conclude(struct cli_client *c, const struct args *a, int status, const msgpack_object *last)
{
    if (a->json && last->type != MSGPACK_OBJECT_NIL)
        cli_json_result(c, last);
    return cli_ended(c, status);
}

int cli_ask(struct cli_client *c, const struct args *a, const char *method,
            const struct cli_param *p, const struct cli_field *fields, const char *none)
{
    msgpack_object r;
    int err = cli_order(c, a, method, p, &r);
    if (err || a->json)
        return err;
    if (r.type == MSGPACK_OBJECT_ARRAY)
        cli_table(&r, fields, none);
    else
        cli_list(&r, fields);
    return CLI_OK;
}

bool cli_is_true(const msgpack_object *map, const char *key)
{
    const msgpack_object *v = cli_get(map, key);
    return v && v->type == MSGPACK_OBJECT_BOOLEAN && v->via.boolean;
}

bool cli_text_is(const msgpack_object *map, const char *key, const char *text)
{
    return cli_get(map, key) && !strcmp(cli_text(map, key), text);
}

uint32_t cli_length(const msgpack_object *list)
{
    return list && list->type == MSGPACK_OBJECT_ARRAY ? list->via.array.size : 0;
}

bool cli_each(const msgpack_object *list, const msgpack_object **item)
{
    if (!cli_length(list))
        return false;

    *item = *item ? *item + 1 : list->via.array.ptr;
    return *item < list->via.array.ptr + cli_length(list);
}

void cli_print_numbers(const msgpack_object *map, const char *lead)
{
    char line[4096] = "", text[64];
    if (!map || map->type != MSGPACK_OBJECT_MAP || map->via.map.size == 0)
        return;
    vi_text_add(line, sizeof line, "%s", lead + strspn(lead, "\n"));
    for (uint32_t i = 0; i < map->via.map.size; i++) {
        const msgpack_object_kv *kv = &map->via.map.ptr[i];
        if (kv->key.type != MSGPACK_OBJECT_STR)
            continue;
        vi_text_add(line, sizeof line, "%s%.*s %s", i ? ", " : "", (int)kv->key.via.str.size,
                    kv->key.via.str.ptr, cli_format_value(&kv->val, CLI_TEXT, text, sizeof text));
    }
    printf("%s", lead[0] == '\n' ? "\n" : "");
    cli_line((int)strspn(line, " ") + 4, "%s", line);
}

/* ---- time ---- */

double cli_seconds_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

void cli_pause(unsigned ms)
{
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    nanosleep(&t, NULL);
}
