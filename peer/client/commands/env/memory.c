/* `violin env memory`: shows and sets how much memory an environment's guests may lend. */
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"

int cli_set_min_memory(struct cli_client *c, const struct envfile *f, msgpack_object *r)
{
    return cli_call(c, "env.memory",
                    CLI_PARAMS(P_TEXT("name", f->name), P_NUMBER("min_mib", f->min_memory)), r);
}

static int do_memory(struct cli_client *c, struct args *a)
{
    struct envfile f;
    msgpack_object r;
    int err = cli_env_options(&f, a);
    if (err)
        return err;

    err = a->min_memory ? cli_set_min_memory(c, &f, &r)
                        : cli_call(c, "env.show", CLI_PARAM("name", f.name), &r);
    if (!err && a->json)
        cli_json(&r, true);
    else if (!err)
        printf("min-memory  %s\n", cli_get(&r, "min_mib") ? cli_shown(&r, "min_mib", CLI_MIB)
                                                          : "as each host's violin.conf says");
    return err;
}

static const struct cli_option options[] = {
    CLI_VALUE("min-memory", 0, "MIB", min_memory,
              "Let each guest lend idle memory down to this size. With 0, each host's `min-memory` "
              "counts."),
    {0}};

const struct cli_command cli_env_memory_commands[] = {
    {.name = "env memory",
     .args = "ENV",
     .what = "Show or set how much memory an environment's guests lend.",
     .text = "Without any `min-memory`, a guest keeps the memory that it was configured with. The "
             "setting holds on all hosts. A guest's own one, from `violin guest set`, comes first.",
     .options = options,
     .ask = do_memory},
    {.name = NULL}};
