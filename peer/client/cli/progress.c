/* A bar on standard error that shows a person at a terminal how far a copy is. */
#include <unistd.h>

#include "peer/client/cli/command.h"

#define BAR     30
#define POLL_MS 200

struct cli_bar cli_bar_new(const struct args *a, const char *what)
{
    return (struct cli_bar){.on = !a->json && isatty(2), .what = what, .began = cli_seconds_now()};
}

void cli_bar_show(struct cli_bar *b, double done, double of)
{
    double part = of > 0 ? done / of : 0, s = cli_seconds_now() - b->began,
           rate = s > 0.2 ? done / s : 0; /* the first moments tell nothing of the speed */
    char line[BAR + 1];
    if (!b->on)
        return;
    part = part < 0 ? 0 : part > 1 ? 1 : part;
    for (int i = 0; i < BAR; i++)
        line[i] = i < (int)(part * BAR) ? '#' : '.';
    line[BAR] = 0;
    fprintf(stderr, "\r%-9s [%s] %3.0f %%  %.1f of %.1f MiB", b->what, line, 100 * part,
            done / 1048576, of / 1048576);
    if (rate > 0 && part < 1)
        fprintf(stderr, ", %.1f MiB/s, %.0f s left ", rate / 1048576, (of - done) / rate);
    else
        fprintf(stderr, "%30s", "");
    b->drawn = true;
}

void cli_bar_end(struct cli_bar *b)
{
    if (b->drawn)
        fprintf(stderr, "\n");
}

int cli_await(struct cli_client *c, const struct args *a, const char *what, const char *method,
              const struct cli_param *p, msgpack_object *r)
{
    struct cli_bar b = cli_bar_new(a, what);
    for (;; cli_pause(POLL_MS)) {
        int err = cli_call(c, method, p, r);
        if (err)
            return err;
        if (cli_get_number(r, "of_bytes", 0) > 0)
            cli_bar_show(&b, cli_get_number(r, "done_bytes", 0), cli_get_number(r, "of_bytes", 0));
        if (cli_is_true(r, "over"))
            break;
    }
    cli_bar_end(&b);
    return CLI_OK;
}
