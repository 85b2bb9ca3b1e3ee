/* The calls that both commands make. */
#include <string.h>

#include "peer/client/commands/backup/internal.h"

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
    msgpack_object r;

    c->quiet = true;
    int err = cli_begin(c, "image.fetch", CLI_PARAM("image", hash), &r);
    c->quiet = false;
    return !err && !cli_await_copy(c, a, "image", &r) && cli_get_text(&r, "path", path, PATH_MAX);
}
