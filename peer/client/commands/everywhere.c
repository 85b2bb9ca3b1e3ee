/* `--all` of `image list`, `image remove` and `operation list`: the same call on each member, one
 * after another. A host that fails is named, and doesn't keep the others from being asked. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/id.h"
#include "peer/client/commands/internal.h"

struct member {
    char name[80], id[VI_ID_TEXT], state[24];
};

/* The answer is copied, since the next call overwrites it. Returns NULL after an error. */
static struct member *ask_members(struct cli_client *c, uint32_t *n)
{
    struct member *all;
    msgpack_object r;

    if (cli_call(c, "members", NULL, &r))
        return NULL;
    *n = cli_length(&r);
    all = calloc(*n + 1, sizeof *all);
    if (!all)
        fprintf(stderr, "violin: out of memory\n");

    for (uint32_t i = 0; all && i < *n; i++) {
        (void)cli_get_text(&r.via.array.ptr[i], "name", all[i].name, sizeof all[i].name);
        (void)cli_get_text(&r.via.array.ptr[i], "id", all[i].id, sizeof all[i].id);
        (void)cli_get_text(&r.via.array.ptr[i], "state", all[i].state, sizeof all[i].state);
    }
    return all;
}

/* Returns 0, or the code of the error, which is in c->error. */
static int call_at(struct cli_client *c, const struct member *m, const char *method,
                   const struct cli_param *p, msgpack_object *r)
{
    if (strcmp(m->state, "alive") != 0 && strcmp(m->state, "suspect") != 0)
        return vi_fail(VI_ETIMEDOUT, c->error, sizeof c->error, "it is %s", m->state);

    snprintf(c->other, sizeof c->other, "%s", m->id);
    snprintf(c->error, sizeof c->error, "it doesn't answer");
    c->uses_other = false;
    int err = cli_try(c, method, p, r);
    return !err ? 0 : c->code && c->uses_other ? c->code : VI_EIO;
}

static void show(const struct args *a, const char *host, const msgpack_object *r,
                 const struct cli_field *fields, const char *none, bool first)
{
    if (a->json) {
        const msgpack_object key = {MSGPACK_OBJECT_STR, .via.str = {(uint32_t)strlen(host), host}};
        fputs(first ? "" : ",", stdout);
        cli_json(&key, false);
        putchar(':');
        cli_json(r, false);
    } else if (fields) {
        printf("%s%s:\n", first ? "" : "\n", host);
        cli_table(r, fields, none);
    } else {
        printf("%s is removed from %s\n", a->arg[0], host);
    }
}

int cli_everywhere(struct cli_client *c, const struct args *a, const char *method,
                   const struct cli_param *p, const struct cli_field *fields, const char *none)
{
    uint32_t n, done = 0, failed = 0;
    struct member *all = ask_members(c, &n);

    if (!all)
        return CLI_FAILED;
    fputs(a->json ? "{" : "", stdout);
    for (uint32_t i = 0; i < n; i++) {
        msgpack_object r;
        int code = call_at(c, &all[i], method, p, &r);

        if (!code)
            show(a, all[i].name, &r, fields, none, !done++);
        if (!code && !fields)
            cli_print_doubts(&r);
        if (!code || code == VI_ENOTFOUND)
            continue;
        fflush(stdout);
        fprintf(stderr, "violin: %s: %s\n", all[i].name, c->error);
        failed++;
    }
    fputs(a->json ? "}\n" : "", stdout);
    free(all);

    if (!done && !failed)
        fprintf(stderr, "violin: no host has such an image\n");
    return done && (fields || !failed) ? CLI_OK : CLI_FAILED;
}
