/* `violin reachability`: which way other peers are reached. */
#include "peer/client/commands/internal.h"

static const struct cli_field fields[] = {
    {"name", "PEER", CLI_TEXT},        {"state", "STATE", CLI_TEXT},
    {"path", "PATH", CLI_TEXT},        {"via", "VIA", CLI_TEXT},
    {"address", "ADDRESS", CLI_TEXT},  {"rtt_ms", "RTT ms", CLI_TEXT},
    {"loss_pct", "LOSS", CLI_PERCENT}, {"since_s", "SINCE", CLI_SECONDS},
    {"why", "WHY", CLI_TEXT},          {NULL, NULL, CLI_TEXT}};

static int do_reachability(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    if (!a->n)
        return cli_ask(c, a, "reachability", NULL, fields, "no other peers");

    int err = cli_begin(c, "reachability", CLI_PARAM("peer", a->arg[0]), &r);
    if (err)
        return err;
    err = cli_await(c, NULL, NULL, &r);
    if (!err && !a->json)
        cli_table(&r, fields, "no other peers");
    return cli_conclude(c, a, err, &r);
}

const struct cli_command cli_reachability_commands[] = {
    {.name = "reachability",
     .args = "[PEER]",
     .what = "Show the network path to each other host.",
     .text = "A path is `direct`, `punched` (through NATs), `relayed` by another peer, which can't "
             "read what it passes on, or `none`. It is shown with the round-trip time, the loss of "
             "the latest probes, and the reason if it isn't direct.\n"
             "PEER is a name or an id. If there is no session with it, the peer tries to open one "
             "first.",
     .ask = do_reachability},
    {.name = NULL}};
