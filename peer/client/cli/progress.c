/* A bar on standard error that shows a person at a terminal how far a copy is. */
#include <unistd.h>

#include "peer/client/cli/command.h"

#define BAR 30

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

static void show_copy(void *bar, const msgpack_object *r, const msgpack_object *operation)
{
    double size = cli_get_number(r, "size", 0);

    if (cli_text_is(operation, "step", "image.show"))
        cli_bar_show(bar, size * cli_get_number(r, "here_pct", 100) / 100, size);
    else if (cli_get_number(r, "of_bytes", 0) > 0)
        cli_bar_show(bar, cli_get_number(r, "done_bytes", 0), cli_get_number(r, "of_bytes", 0));
}

int cli_await_copy(struct cli_client *c, const struct args *a, const char *what,
                   msgpack_object *last)
{
    struct cli_bar b = cli_bar_new(a, what);
    int err = cli_await(c, show_copy, &b, last);
    cli_bar_end(&b);
    return err;
}
