/* `--all` of `image list`, `image remove`, `operation list` and `history`: the same call on each
 * member, one after another. A host that fails is named, and doesn't keep the others from being
 * asked. */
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

static void print_json_entry(const char *host, const msgpack_object *r, bool first)
{
    fputs(first ? "" : ",", stdout);
    cli_json_text(host);
    putchar(':');
    cli_json(r, false);
}

int cli_ask_each_host(struct cli_client *c, const struct args *a, const char *method,
                      const struct cli_param *p, struct cli_round *round)
{
    uint32_t n;
    struct member *all = ask_members(c, &n);

    if (!all)
        return CLI_FAILED;
    fputs(a->json ? "{" : "", stdout);
    for (uint32_t i = 0; i < n; i++) {
        msgpack_object r;
        int code = call_at(c, &all[i], method, p, &r);

        if (!code) {
            if (a->json)
                print_json_entry(all[i].name, &r, !round->done);
            else
                round->take(round, all[i].name, &r);
            cli_print_doubts(&r);
            round->done++;
        } else if (code != VI_ENOTFOUND) {
            cli_falls_short("%s: %s", all[i].name, c->error);
            round->failed++;
        }
    }
    fputs(a->json ? "}\n" : "", stdout);
    free(all);
    return CLI_OK;
}

/* ---- lists, and the removal of an image ---- */

struct shown {
    const struct cli_field *fields;
    const char *none, *image;
};

static void show(struct cli_round *round, const char *host, const msgpack_object *r)
{
    const struct shown *s = round->arg;

    if (s->fields) {
        printf("%s%s:\n", round->done ? "\n" : "", host);
        cli_table(r, s->fields, s->none);
    } else {
        printf("%s is removed from %s\n", s->image, host);
    }
}

int cli_everywhere(struct cli_client *c, const struct args *a, const char *method,
                   const struct cli_param *p, const struct cli_field *fields, const char *none)
{
    struct cli_round round = {.take = show, .arg = &(struct shown){fields, none, a->arg[0]}};

    if (cli_ask_each_host(c, a, method, p, &round))
        return CLI_FAILED;
    if (!round.done && !round.failed)
        cli_fail_with(VI_ENOTFOUND, "no host has such an image");
    if (round.failed && !fields)
        cli_fail("%s is still on %u host(s), or may be", a->arg[0], round.failed);
    return round.done && (fields || !round.failed) ? CLI_OK : CLI_FAILED;
}
