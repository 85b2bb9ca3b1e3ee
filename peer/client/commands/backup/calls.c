/* The calls that both commands make. */
#include <string.h>

#include "peer/client/commands/backup/internal.h"

#define POLL_MS 200

void backup_new_stream(char id[VI_ID_TEXT])
{
    struct vi_id random;
    randombytes_buf(random.b, sizeof random.b);
    vi_id_format(&random, id);
}

int backup_open_stream(const struct cli_client *c, struct cli_client *line, const char *stream,
                       const char *to, char own[VI_ID_TEXT])
{
    msgpack_object r;

    cli_client_init(line, c->path);
    line->host = c->host;
    int err = cli_call_plain(line, "backup.stream",
                             CLI_PARAMS(P_TEXT("stream", stream), P_TEXT("to", to)), &r);
    if (!err)
        (void)cli_get_text(&r, "host_id", own, VI_ID_TEXT);
    return err;
}

bool backup_fetch_image(struct cli_client *c, const struct args *a, const char *hash,
                        char path[PATH_MAX])
{
    struct cli_bar bar = cli_bar_new(a, "image");
    msgpack_object r;

    c->quiet = true;
    const struct cli_param *p = CLI_PARAM("image", hash);
    int err = cli_call(c, "image.fetch", p, &r);
    while (!err && !(err = cli_call(c, "image.show", p, &r)) &&
           !cli_get_text(&r, "path", path, PATH_MAX)) {
        double size = cli_get_number(&r, "size", 0);
        if (cli_text_is(&r, "state", "failed")) {
            (void)cli_get_text(&r, "why", c->error, sizeof c->error);
            err = CLI_FAILED;
        }
        cli_bar_show(&bar, size * cli_get_number(&r, "here_pct", 0) / 100, size);
        cli_pause(POLL_MS);
    }
    c->quiet = false;
    cli_bar_end(&bar);
    return !err;
}
