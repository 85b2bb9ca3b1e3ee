/* `violin wake`: wakes a host that sleeps. */
#include <stdio.h>
#include <string.h>

#include "peer/client/commands/internal.h"

static const struct cli_option options[] = {
    CLI_FLAG("wait", 'w', wait, "Wait until the host is awake, or `wake-timeout` is over."), {0}};

static int do_wake(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    const struct cli_param *p = CLI_PARAM("host", a->arg[0]);
    int err = cli_call(c, "wake", p, &r);
    while (!err && a->wait && cli_is_true(&r, "waking")) {
        cli_pause(500);
        err = cli_call(c, "wake.show", p, &r);
    }
    if (err)
        return err;
    const char *host = cli_text(&r, "host");
    if (a->json)
        cli_json(&r, true);
    else if (cli_is_true(&r, "awake"))
        printf("%s is awake\n", host);
    else if (cli_is_true(&r, "waking"))
        printf("%s is being woken; `violin members %s` shows when it is back\n", host, host);
    if (cli_is_true(&r, "awake") || cli_is_true(&r, "waking"))
        return CLI_OK;
    return cli_fail("%s did not wake: switch it on by hand, and see `man violin-sleep`", host);
}

const struct cli_command cli_wake_commands[] = {
    {.name = "wake",
     .args = "HOST",
     .what = "Wake a host that sleeps.",
     .text = "Any host of the domain takes this order. Those that can reach HOST send it a "
             "Wake-on-LAN packet, or run their `power-on` command. It then stays awake for "
             "`sleep-after` at least; `violin drain HOST` keeps it awake and empty for longer.",
     .options = options,
     .fails = "HOST is dead, no awake host can wake it, or with `--wait` it did not wake",
     .ask = do_wake},
    {.name = NULL}};
