/* `violin wake`: wakes a host that sleeps. */
#include <stdio.h>

#include "peer/client/commands/internal.h"

static const struct cli_option options[] = {
    CLI_FLAG("wait", 'w', wait, "Wait until the host is awake, or `wake-timeout` is over."), {0}};

static int do_wake(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_begin(c, "wake", CLI_PARAM("host", a->arg[0]), &r);
    if (err)
        return err;
    cli_note_change(c, !cli_is_true(&r, "awake"));
    if (a->wait || !cli_is_true(&r, "waking"))
        err = cli_await(c, NULL, NULL, &r);

    const char *host = cli_text(&r, "host");
    if (!a->json && cli_is_true(&r, "awake"))
        printf("%s is awake\n", host);
    else if (!a->json && cli_is_true(&r, "waking"))
        printf("%s is being woken; `violin members %s` shows when it is back\n", host, host);
    return cli_conclude(c, a, err, &r);
}

const struct cli_command cli_wake_commands[] = {
    {.name = "wake",
     .waits = true,
     .args = "HOST",
     .what = "Wake a host that sleeps.",
     .text = "Any host of the domain takes this command. Those that can reach HOST send it a "
             "Wake-on-LAN packet, or run their `power-on` command. It then stays awake for "
             "`sleep-after` at least; `violin drain HOST` keeps it awake and empty for longer.",
     .options = options,
     .fails = "HOST is dead, no awake host can wake it, or with `--wait` it did not wake",
     .ask = do_wake},
    {.name = NULL}};
