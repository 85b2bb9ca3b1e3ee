/* `violin env migration`: shows and sets how an environment's guests migrate. */
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"

int cli_set_migration(struct cli_client *c, const struct envfile *f, msgpack_object *r)
{
    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("name", f->name),
        P_NUMBER_IF(f->max_pause_ms != ENVFILE_UNSAID, "max_pause_ms", f->max_pause_ms),
        P_NUMBER_IF(f->all_features != ENVFILE_UNSAID, "all_cpu_features", f->all_features),
        P_NUMBER_IF(f->packing != ENVFILE_UNSAID, "packing", f->packing),
        P_NUMBER_IF(f->sharing != ENVFILE_UNSAID, "sharing", f->sharing));
    return cli_call(c, "env.migration", p, r);
}

static void print_settings(const msgpack_object *env)
{
    double pause_s = cli_get_number(env, "max_pause_s", 0);
    if (pause_s > 0)
        printf("max-pause  %g s\n", pause_s);
    else
        printf("max-pause  as each host's violin.conf says\n");
    printf("packing    %s\n", cli_is_true(env, "packing") ? "yes" : "no");
    printf("sharing    %s\n", cli_is_true(env, "sharing") ? "yes" : "no");
    if (cli_is_true(env, "all_cpu_features"))
        printf("Its guests start with all CPU features of their hosts.\n");
}

static int do_migration(struct cli_client *c, struct args *a)
{
    struct envfile f;
    msgpack_object r;
    int err = cli_env_options(&f, a);
    if (err)
        return err;

    err = a->max_pause || a->packing || a->sharing || a->all_features
              ? cli_set_migration(c, &f, &r)
              : cli_call(c, "env.show", CLI_PARAM("name", f.name), &r);
    if (!err && a->json)
        cli_json(&r, true);
    else if (!err)
        print_settings(&r);
    return err;
}

static const struct cli_option options[] = {
    CLI_VALUE("max-pause", 0, "TIME", max_pause,
              "The longest downtime of a guest that migrates, like 0.5 or 300ms. With 0, each "
              "host's `max-pause` counts."),
    CLI_CHOICE("packing", 0, "yes|no", packing,
               "Whether memory and disks may be compressed on their way; the default is yes.",
               "yes no"),
    CLI_CHOICE("sharing", 0, "yes|no", sharing,
               "Whether pages and blocks that the other host has already may be left out "
               "(deduplication); the default is yes.",
               "yes no"),
    CLI_CHOICE(
        "all-cpu-features", 0, "yes|no", all_features,
        "Whether guests that Violin makes see all CPU features of their host, from their "
        "next start on. The default is no: they see those that all hosts of the domain have.",
        "yes no"),
    {0}};

const struct cli_command cli_env_migration_commands[] = {
    {.name = "env migration",
     .args = "ENV",
     .what = "Show or set the downtime limit, compression and deduplication of migrations.",
     .text = "What you leave out stays as it is. The settings hold on all hosts, also in the other "
             "domains that the environment is allowed in, from the next migration on.",
     .options = options,
     .ask = do_migration},
    {.name = NULL}};
