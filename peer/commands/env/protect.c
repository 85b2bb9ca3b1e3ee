/* `violin env protect` and `env unprotect`: whether an environment's guests outlive their host. */
#include <string.h>

#include "peer/commands/internal.h"

static int do_protect(struct cli_client *c, struct args *a)
{
    struct cli_params p;
    bool five = a->witnesses && !strcmp(a->witnesses, "5");
    if (a->witnesses && !five && strcmp(a->witnesses, "3"))
        return cli_usage("`%s` is not a number of witnesses: use 3 or 5", a->witnesses);
    cli_params_init(&p);
    vi_write_map(&p.w, 3);
    cli_put(&p, "name", a->arg[0]);
    cli_put_number(&p, "disks", a->disks);
    cli_put_number(&p, "witnesses", five ? 5 : 3);
    return cli_order(c, a, "env.protect", &p);
}

static int do_unprotect(struct cli_client *c, struct args *a)
{
    struct cli_params p;
    cli_one_param(&p, "name", a->arg[0]);
    return cli_order(c, a, "env.unprotect", &p);
}

static const struct cli_option protect_options[] = {
    CLI_FLAG("disks", 0, disks, "Keep a standby copy of each writable disk on another host."),
    CLI_CHOICE("witnesses", 0, "N", witnesses, "Use 3 witnesses (the default) or 5.", "3 5"),
    {0}};

const struct cli_command cli_env_protect_commands[] = {
    {.name = "env protect",
     .args = "ENV",
     .what = "Restart an environment's guests elsewhere when their host dies.",
     .options = protect_options,
     .ask = do_protect},
    {.name = "env unprotect",
     .args = "ENV",
     .what = "End an environment's protection.",
     .ask = do_unprotect},
    {.name = NULL}};
