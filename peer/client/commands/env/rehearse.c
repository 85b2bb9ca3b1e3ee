/* `violin env rehearse`: has a host act as if it had died, for one environment, and follows its
 * guests until they run elsewhere. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/client/commands/internal.h"

#define SAY_AGAIN_S 10
#define NAME        72

struct followed {
    char uuid[VI_UUID_TEXT], name[NAME];
    char host[NAME]; /* where it runs again; "": nowhere yet */
    double after_s;
};

struct rehearsal {
    char host[NAME];
    bool json;
    double began, said_at, wait_s;
    unsigned n, left;
    struct followed *guest;
};

static void warn_of_losses(const msgpack_object *r)
{
    for (const msgpack_object *g = NULL; cli_each(cli_get(r, "guests"), &g);)
        if (cli_get(g, "loses"))
            fprintf(stderr, "warning: %s on %s: %s\n", cli_text(g, "name"), cli_text(g, "host"),
                    cli_text(g, "loses"));
}

static int confirm(struct cli_client *c, const struct args *a)
{
    const char *host = a->n > 1 ? a->arg[1] : "this host";
    if (a->yes)
        return CLI_OK;
    warn_of_losses(cli_peek(c, "protection", CLI_PARAM("name", a->arg[0])));
    return cli_confirm(a, "the guests of %s on %s will lose their memory, as in a power cut",
                       a->arg[0], host);
}

static int begin(struct cli_client *c, const struct args *a, struct rehearsal *x)
{
    const msgpack_object *guests;
    msgpack_object r;
    int err;
    x->said_at = x->began = cli_seconds_now();
    err = cli_begin(c, "env.rehearse",
                    CLI_PARAMS(P_TEXT("name", a->arg[0]), P_TEXT("host", a->arg[1])), &r);
    if (err)
        return err;
    if (a->yes)
        warn_of_losses(&r);
    guests = cli_get(&r, "guests");
    cli_get_text(&r, "host", x->host, sizeof x->host);
    x->n = x->left = cli_length(guests);
    x->guest = calloc(x->n + 1, sizeof *x->guest);
    if (!x->guest)
        return cli_fail("out of memory; the rehearsal goes on");
    for (unsigned i = 0; i < x->n; i++) {
        const msgpack_object *g = &guests->via.array.ptr[i];
        cli_get_text(g, "uuid", x->guest[i].uuid, sizeof x->guest[i].uuid);
        cli_get_text(g, "name", x->guest[i].name, sizeof x->guest[i].name);
        x->wait_s = fmax(x->wait_s, cli_get_number(g, "wait_s", 0));
    }
    return CLI_OK;
}

/* Notes that g runs elsewhere, and returns it, if that is news about a guest of the rehearsal. */
static const struct followed *arrived(struct rehearsal *x, const msgpack_object *g)
{
    if (!cli_is_true(g, "running") || cli_text_is(g, "host", x->host))
        return NULL;
    for (struct followed *f = x->guest; f < x->guest + x->n; f++)
        if (!f->host[0] && cli_text_is(g, "uuid", f->uuid)) {
            cli_get_text(g, "host", f->host, sizeof f->host);
            f->after_s = cli_seconds_now() - x->began;
            x->left--;
            return f;
        }
    return NULL;
}

static void show_progress(void *arg, const msgpack_object *r, const msgpack_object *operation)
{
    struct rehearsal *x = arg;
    (void)operation;

    for (const msgpack_object *guest = NULL; cli_each(cli_get(r, "guests"), &guest);) {
        const struct followed *f = arrived(x, guest);
        if (f && !x->json)
            printf("%s runs on %s after %.1f s\n", f->name, f->host, f->after_s);
    }
    if (!x->json && x->left && cli_seconds_now() - x->said_at >= SAY_AGAIN_S) {
        x->said_at = cli_seconds_now();
        printf("%u guest(s) still wait after %.0f s\n", x->left, x->said_at - x->began);
    }
    fflush(stdout);
}

/* Guests that were not restarted are no error yet: conclude() names them. */
static int follow(struct cli_client *c, struct rehearsal *x)
{
    msgpack_object r;
    int err = cli_await(c, show_progress, x, &r);

    if (err && c->code == VI_ESTATE && cli_get(&r, "guests"))
        fprintf(stderr, "violin: %s\n", c->error);
    return cli_get(&r, "guests") ? CLI_OK : cli_ended(c, err);
}

static void json_text(const char *before, const char *text)
{
    msgpack_object o = {.type = MSGPACK_OBJECT_STR, .via.str = {(uint32_t)strlen(text), text}};
    fputs(before, stdout);
    cli_json_write(stdout, &o);
}

static void print_json(const struct rehearsal *x)
{
    json_text("{\"host\":", x->host);
    printf(",\"passed\":%s,\"guests\":[", x->left ? "false" : "true");
    for (unsigned i = 0; i < x->n; i++) {
        json_text(i ? ",{\"name\":" : "{\"name\":", x->guest[i].name);
        json_text(",\"uuid\":", x->guest[i].uuid);
        if (x->guest[i].host[0]) {
            json_text(",\"host\":", x->guest[i].host);
            printf(",\"after_s\":%.1f", x->guest[i].after_s);
        }
        printf("}");
    }
    printf("]}\n");
}

static int conclude(const struct args *a, const struct rehearsal *x)
{
    if (a->json)
        print_json(x);
    else if (!x->left)
        printf("all %u guest(s) have outlived %s\n", x->n, x->host);
    for (unsigned i = 0; i < x->n; i++)
        if (!x->guest[i].host[0])
            cli_fail("no other host has restarted %s: see `violin env protection %s`",
                     x->guest[i].name, a->arg[0]);
    return x->left ? CLI_FAILED : CLI_OK;
}

static int do_rehearse(struct cli_client *c, struct args *a)
{
    struct rehearsal x = {.json = a->json};

    cli_warn_of_snapshots(c, a->arg[0]);
    int err = confirm(c, a);
    if (!err)
        err = begin(c, a, &x);
    if (!err && !a->json)
        printf("%s acts as if it had died: other hosts should restart %u guest(s) in %.0f s\n",
               x.host, x.n, x.wait_s);
    if (!err)
        err = follow(c, &x);
    if (!err)
        err = conclude(a, &x);
    free(x.guest);
    return err;
}

static const struct cli_option options[] = {
    CLI_FLAG("yes", 'y', yes, "Don't ask before the guests are ended."), {0}};

const struct cli_command cli_env_rehearse_commands[] = {
    {.name = "env rehearse",
     .waits = true,
     .args = "ENV [HOST]",
     .what = "Test a failover of one protected environment.",
     .text =
         "HOST, or else this host, gives up its right to run the environment's guests. They lose "
         "their memory as in a power cut, and other hosts restart them. The command shows where "
         "each runs again, and after how long.\n"
         "The host and its other guests run on. It refuses unless the protection holds for all of "
         "the environment's guests there. The rehearsal goes on if you interrupt the command.",
     .options = options,
     .fails = "the host refused, or a guest was not restarted",
     .ask = do_rehearse},
    {.name = NULL}};
