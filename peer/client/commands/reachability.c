/* `violin reachability`: which way other peers are reached. */
#include "peer/client/commands/internal.h"

#define TRIES 16 /* half a second apart: as long as a handshake may need through a relay */

static const struct cli_field fields[] = {
    {"name", "PEER", CLI_TEXT},        {"state", "STATE", CLI_TEXT},
    {"path", "PATH", CLI_TEXT},        {"via", "VIA", CLI_TEXT},
    {"address", "ADDRESS", CLI_TEXT},  {"rtt_ms", "RTT ms", CLI_TEXT},
    {"loss_pct", "LOSS", CLI_PERCENT}, {"since_s", "SINCE", CLI_SECONDS},
    {"why", "WHY", CLI_TEXT},          {NULL, NULL, CLI_TEXT}};

/* Is the peer still looking for a way to the one that was asked for? */
static bool undecided(const msgpack_object *r)
{
    const msgpack_object *one = cli_length(r) == 1 ? r->via.array.ptr : NULL;
    return cli_text_is(one, "path", "none") &&
           (cli_get(one, "handshaking") || !cli_get(one, "since_s"));
}

static int do_reachability(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err;
    for (unsigned i = 0;; i++) {
        err = cli_call(c, "reachability", CLI_PARAM("peer", a->arg[0]), &r);
        if (err)
            return err;
        if (!a->n || i == TRIES || !undecided(&r))
            break;
        cli_pause(500);
    }
    if (a->json)
        cli_json(&r, true);
    else
        cli_table(&r, fields, "no other peers");
    return 0;
}

const struct cli_command cli_reachability_commands[] = {
    {.name = "reachability",
     .args = "[PEER]",
     .what = "Show which way other peers are reached.",
     .text = "A way is `direct`, `punched` (through NATs), `relayed` by another peer, which can't "
             "read what it passes on, or `none`. It is shown with the round-trip time, the loss of "
             "the latest probes, and the reason if it isn't direct.\n"
             "PEER is a name or an id. If there is no session with it, the peer tries to open one "
             "first.",
     .ask = do_reachability},
    {.name = NULL}};
