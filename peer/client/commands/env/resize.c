/* `violin env resize`. The peer deletes nothing without `force`, and says what it would. */
#include "peer/client/commands/internal.h"

/* surplus_id: of the guests whose deletion a person has confirmed, or "". */
static int resize(struct cli_client *c, const struct args *a, uint64_t guests,
                  const char *surplus_id, msgpack_object *job)
{
    const struct cli_param *p = CLI_PARAMS(P_TEXT("env", a->arg[0]), P_NUMBER("guests", guests),
                                           P_FLAG("force", a->yes || a->force || surplus_id[0]),
                                           P_TEXT_IF(surplus_id[0], "surplus_id", surplus_id));

    job->type = MSGPACK_OBJECT_NIL;
    int err = cli_run_job(c, a, "env.resize", p, job);
    return err == CLI_EXISTS ? cli_print_error(c) : err;
}

static int do_resize(struct cli_client *c, struct args *a)
{
    char surplus_id[CLI_TEXT_MAX] = "";
    msgpack_object job;
    struct cli_numbers n = CLI_NUMBERS_OF(c, "env.resize");
    uint64_t guests = cli_number_param(&n, "guests", "the number of guests", a->arg[1], 0).number;

    if (n.is_wrong)
        return CLI_USAGE;

    int err = resize(c, a, guests, surplus_id, &job);
    while (err && cli_job_needs_yes(c, a, &job, surplus_id)) {
        if (surplus_id[0])
            fprintf(stderr, "Nothing is deleted yet, since the guests have changed meanwhile.\n");
        (void)cli_get_text(&job, "surplus_id", surplus_id, sizeof surplus_id);

        err = cli_confirm(a, "this deletes %s, with all disks and snapshots",
                          cli_text(&job, "surplus"));
        if (err)
            break;
        err = resize(c, a, guests, surplus_id, &job);
    }

    if (!err)
        cli_note_change(c, cli_get_number(&job, "total", 0) > 0);
    if (a->json && job.type != MSGPACK_OBJECT_NIL)
        cli_json_result(c, &job);
    else if (!err)
        printf("%s has %u guest(s)%s\n", a->arg[0], (unsigned)guests,
               cli_get_number(&job, "total", 0) > 0 ? " now" : " already");
    return err;
}

static const struct cli_option options[] = {
    CLI_FLAG("yes", 'y', yes, "Don't ask before guests and their disks are deleted."),
    CLI_FLAG("force", 'F', force, "The same as `--yes`."),
    {0}};

const struct cli_command cli_env_resize_commands[] = {
    {.name = "env resize",
     .deletes = true,
     .waits = true,
     .args = "ENV N",
     .what = "Grow or shrink an environment to N guests.",
     .text =
         "Makes those of the guests 1 to N that don't exist, like the ones that `env create` or "
         "`env apply` made last. Guests with higher numbers are destroyed and their disks "
         "deleted, after a question. The head doesn't count, and stays.\n"
         "New guests are made in the domain that has most of the others, or at home if that "
         "doesn't take them. Without others, the domain is chosen as by `env create`.",
     .options = options,
     .fails = "the deletion wasn't confirmed, the hosts lack capacity, or guests are out of reach",
     .ask = do_resize},
    {.name = NULL}};
