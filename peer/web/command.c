/* `violin web`: the status page and metrics. */
#include "peer/web/internal.h"

static int do_web(const struct cli_context *x, struct args *a)
{
    struct config c;
    int err = cli_load_config(x, &c);
    if (!err && x->socket)
        snprintf(c.socket, sizeof c.socket, "%s", x->socket);
    return err ? err : web_main(&c, a->listen);
}

static const struct cli_option options[] = {
    CLI_VALUE("listen", 'l', "ADDRESS:PORT", listen,
              "Listen there instead of at the setting `web-listen`."),
    {0}};

const struct cli_command cli_web_commands[] = {
    {.name = "web",
     .args = "",
     .what = "Serve a status page of the domain, and metrics for Prometheus.",
     .text = "violin-web.service runs it. It has no privileges and can change nothing. The page "
             "is at http://localhost:7412/, and the metrics are at /metrics. Only root and the "
             "group `violin` on this host can "
             "read them, unless the settings that begin with `web-` say otherwise.",
     .options = options,
     .here = do_web},
    {.name = NULL}};
