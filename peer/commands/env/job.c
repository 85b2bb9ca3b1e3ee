/* Jobs that make, start, stop or remove an environment's guests: the peer carries them out, and a
 * command shows how far they are. */
#include <string.h>
#include <unistd.h>

#include "peer/commands/internal.h"

#define PROGRESS_WIDTH 79 /* of a terminal's line, without its last column */

/* Prints a line that fits a terminal: how far the job is, and what its guests wait for. */
static void show_progress(const msgpack_object *job, char *last, size_t cap)
{
    const msgpack_object *guests = cli_get(job, "guests");
    char phase[32] = "", line[160], one[80];
    unsigned left_out = 0;
    size_t at;
    (void)cli_get_text(job, "phase", phase, sizeof phase);
    at = (size_t)snprintf(line, sizeof line, "%s: %.0f of %.0f guests", phase,
                          cli_get_number(job, "done", 0), cli_get_number(job, "total", 0));
    for (uint32_t i = 0; i < cli_length(guests); i++) {
        const msgpack_object *g = &guests->via.array.ptr[i], *done = cli_get(g, "done");
        char name[64] = "", host[64] = "-", state[32] = "", far[8] = "";
        (void)cli_get_text(g, "name", name, sizeof name);
        (void)cli_get_text(g, "host", host, sizeof host);
        (void)cli_get_text(g, "state", state, sizeof state);
        if (!done || done->type != MSGPACK_OBJECT_BOOLEAN || done->via.boolean)
            continue;
        if (!strcmp(state, "copying disks")) /* `why` says how far it is */
            (void)cli_get_text(g, "why", far, sizeof far);
        snprintf(one, sizeof one, "%s%.20s %.16s%s%s on %.16s", strchr(line, ';') ? ", " : "; ",
                 name, state, far[0] ? " " : "", far, host);
        if (left_out || at + strlen(one) > PROGRESS_WIDTH - strlen(", and 64 more"))
            left_out++;
        else
            at += (size_t)snprintf(line + at, sizeof line - at, "%s", one);
    }
    (void)cli_get_text(job, "why", one, sizeof one);
    if (!strchr(line, ';') && !left_out && one[0] &&
        strcmp(one, "-") != 0) /* what the job waits for */
        snprintf(line + at, PROGRESS_WIDTH + 1 - at, "; %s", one);
    if (left_out)
        snprintf(line + at, sizeof line - at, "%s%u more", strchr(line, ';') ? ", and " : "; ",
                 left_out);
    if (strcmp(line, last) == 0)
        return;
    if (isatty(2))
        fprintf(stderr, "\r%-*.*s", PROGRESS_WIDTH, PROGRESS_WIDTH, line);
    else
        fprintf(stderr, "%s\n", line);
    snprintf(last, cap, "%s", line);
}

/* Asks over a connection of its own, so that the caller's answer stays valid. */
static void mention_sleepers(const char *path)
{
    struct cli_client c;
    msgpack_object r;
    cli_client_init(&c, path);
    c.silent = true;
    if (!cli_call_quietly(&c, "status", NULL, &r) && cli_get_number(&r, "sleep.asleep", 0) > 0)
        fprintf(stderr, "violin: hosts are asleep: `violin members --state asleep` shows them, and "
                        "`violin wake HOST` adds their room\n");
    cli_disconnect(&c);
}

/* Follows a job until it is over. *job is valid until the next call. Returns 0, or an exit status
 * with the reason printed. */
static int follow(struct cli_client *c, const struct args *a, const char *id, msgpack_object *job)
{
    struct cli_params p;
    char last[160] = "", why[256] = "";
    for (;;) {
        int err;
        cli_one_param(&p, "id", id);
        err = cli_call(c, "env.job", &p, job);
        if (err)
            return err;
        if (!a->json)
            show_progress(job, last, sizeof last);
        if (cli_is_true(job, "over"))
            break;
        cli_pause(250);
    }
    if (isatty(2) && !a->json)
        fprintf(stderr, "\n");
    if (!cli_is_true(job, "failed"))
        return CLI_OK;
    (void)cli_get_text(job, "why", why, sizeof why);
    fprintf(stderr, "violin: %s\n", why);
    if (strstr(why, "room"))
        mention_sleepers(c->path);
    return CLI_FAILED;
}

int cli_run_job(struct cli_client *c, const struct args *a, const char *method,
                const struct cli_params *p, msgpack_object *job)
{
    char id[64] = "";
    msgpack_object r;
    int err = cli_call_make(c, method, p, &r);
    if (err)
        return err;
    if (!cli_get_text(&r, "job", id, sizeof id)) { /* the environment has no guests to wait for */
        *job = r;
        return CLI_OK;
    }
    return follow(c, a, id, job);
}
