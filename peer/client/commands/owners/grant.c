/* The operator's commands about owners: `env grant`, `env ungrant` and `owners`. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/owners/owners.h"

#define DAYS_MOST 18300

const struct cli_field cli_grant_fields[] = {
    {"name", "environment", CLI_TEXT},
    {"grant.owner", "owner", CLI_TEXT},
    {"grant.keys", "keys", CLI_TEXT},
    {"grant.start_keys", "start keys", CLI_TEXT},
    {"grant.max_running_vcpus", "running vCPUs", CLI_COUNT},
    {"grant.run_time_s", "run time", CLI_SECONDS},
    {"grant.max_run_time_s", "  at most", CLI_SECONDS},
    {"grant.max_guests", "nodes at most", CLI_COUNT},
    {"grant.max_mib", "  memory of each", CLI_MIB},
    {"grant.max_vcpus", "  vCPUs of each", CLI_COUNT},
    {"grant.max_disk_mib", "  size of a disk", CLI_MIB},
    {"grant.max_snapshots", "  snapshots of each", CLI_COUNT},
    {"grant.rebuild", "may rebuild", CLI_YESNO},
    {"grant.all_guests", "covers any guest", CLI_YESNO},
    {"grant.until", "until", CLI_DATE},
    {"grant.ended", "  ended", CLI_YESNO},
    {NULL, NULL, CLI_TEXT}};

static bool read_end(const char *text, uint64_t *until)
{
    if (!text || !strcmp(text, "never"))
        return true;
    return cli_end_date("`--until`", text, DAYS_MOST, until);
}

static void say_if_disabled(const struct cli_client *c, const struct args *a)
{
    fflush(stdout);
    if (!a->json && !c->other[0] && !cli_owners_enabled())
        fprintf(stderr, "Owners can't log in on this host: `violin owners enable` allows it.\n");
}

static int read_lists(const struct args *a, char keys[ENVFILE_KEYS + 1],
                      char added[ENVFILE_KEYS + 1], char starting[ENVFILE_KEYS + 1],
                      char include[CLI_TEXT_MAX])
{
    for (unsigned i = 0; i < a->n_listed; i++) {
        const char *text = a->listed[i].text;
        bool adds = !strcmp(a->listed[i].key, "add-ssh-key");
        bool starts = !strcmp(a->listed[i].key, "start-key");
        bool is_key = adds || starts || !strcmp(a->listed[i].key, "ssh-key");

        if (is_key && cli_read_keys(text, NULL, adds ? added : starts ? starting : keys))
            return CLI_USAGE;
        if (!is_key && (!text[0] || !vi_text_item(include, CLI_TEXT_MAX, ",", "%s", text)))
            return cli_usage("`--include` needs the names of a few guests, `all` or `none`");
    }
    if (keys[0] && added[0])
        return cli_usage("use either `--ssh-key` or `--add-ssh-key`");
    return CLI_OK;
}

static void print_names(const char *lead, const msgpack_object *names)
{
    char all[16384];

    if (cli_length(names))
        cli_line(2, "%s %s", lead, cli_format_value(names, CLI_TEXT, all, sizeof all));
}

static void print_granted(const msgpack_object *r)
{
    const msgpack_object *changes = cli_get(r, "changes");

    cli_list(r, cli_grant_fields);
    printf("\n%s\n", cli_length(changes) ? "Changes:" : "Nothing has changed.");
    for (const msgpack_object *change = NULL; cli_each(changes, &change);)
        cli_line(4, "  %s", cli_text_of(change));

    if (!cli_length(cli_get(r, "guests")))
        printf("The grant covers no guest yet.\n");
    print_names("The grant covers:", cli_get(r, "guests"));
    print_names("These stay yours, unless `--include` names them:", cli_get(r, "other_guests"));
}

static int do_grant(struct cli_client *c, struct args *a)
{
    struct cli_numbers n = CLI_NUMBERS_OF(c, "env.grant");
    uint64_t until = 0;
    char keys[ENVFILE_KEYS + 1] = "", added[ENVFILE_KEYS + 1] = "", starting[ENVFILE_KEYS + 1] = "";
    char user_data[ENVFILE_USER_DATA + 1] = "", include[CLI_TEXT_MAX] = "";
    int rebuild = a->rebuild ? config_yes(a->rebuild) : 0;
    msgpack_object r;
    struct envfile usual, longest;
    if (!read_end(a->deadline, &until) || !cli_env_run_time(&usual, a) ||
        !cli_env_run_time(&longest, &(struct args){.run_time = a->max_run_time}))
        return CLI_USAGE;
    if (rebuild < 0)
        return cli_usage("`%s` is not allowed for `--rebuild`: use `yes` or `no`", a->rebuild);
    if (read_lists(a, keys, added, starting, include) ||
        (a->user_data && cli_read_user_data(a->user_data, NULL, user_data)))
        return CLI_USAGE;

    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("name", a->arg[0]), P_TEXT("owner", a->owner), P_TEXT("ssh_keys", keys),
        P_TEXT_IF(added[0], "added_keys", added),
        cli_number_param(&n, "max_guests", "`--max-guests`", a->guests, 0),
        cli_number_param(&n, "max_mib", "`--max-memory`", a->max_memory, 0),
        cli_number_param(&n, "max_vcpus", "`--max-vcpus`", a->vcpus, 0),
        cli_number_param(&n, "max_disk_mib", "`--max-disk`", a->max_disk, 0),
        P_NUMBER_IF(a->deadline, "until", until), P_TEXT_IF(include[0], "include", include),
        P_NUMBER_IF(a->rebuild, "rebuild", rebuild > 0),
        cli_number_param(&n, "max_snapshots", "`--max-snapshots`", a->max_snapshots, 0),
        P_TEXT_IF(user_data[0], "user_data", user_data),
        P_TEXT_IF(starting[0], "start_keys", starting),
        cli_number_param(&n, "max_running_vcpus", "`--max-running-vcpus`", a->running_vcpus, 0),
        P_RUN_TIME(&usual), P_NUMBER_IF(a->max_run_time, "max_run_time_s", longest.run_time_s),
        P_NUMBER_IF(a->keep_guests, "keep_guests", 1));
    int err = n.is_wrong ? CLI_USAGE : cli_order(c, a, "env.grant", p, &r);
    if (err)
        return err;

    cli_print_doubts(&r);
    if (!a->json)
        print_granted(&r);
    say_if_disabled(c, a);
    return CLI_OK;
}

static void print_withdrawn(const msgpack_object *r)
{
    cli_print_doubts(r);
    printf("%s has no owner now. Its guests stay as they are, and so do the keys in them.\n",
           cli_text(r, "name"));
}

static int do_owners(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {{"name", "ENVIRONMENT", CLI_TEXT},
                                              {"home", "HOME", CLI_TEXT | CLI_SPARE},
                                              {"grant.owner", "OWNER", CLI_TEXT},
                                              {"grant.max_guests", "GUESTS", CLI_COUNT},
                                              {"grant.max_mib", "MEMORY", CLI_MIB},
                                              {"grant.max_vcpus", "VCPUS", CLI_COUNT},
                                              {"grant.max_disk_mib", "DISK", CLI_MIB},

                                              {"grant.until", "UNTIL", CLI_DATE},
                                              {"grant.ended", "ENDED", CLI_YESNO},
                                              {NULL, NULL, CLI_TEXT}};
    int err = cli_ask(c, a, "env.grants", NULL, fields, "no owners: `violin env grant` names one");
    if (!err)
        say_if_disabled(c, a);
    return err;
}

static const struct cli_option grant_options[] = {
    CLI_VALUE("owner", 0, "NAME", owner, "The owner's name, for usage and history."),
    CLI_VALUE(
        "ssh-key", 0, "FILE", listed,
        "The owner's public keys, 4 at most. It may be repeated, and replaces all former keys."),
    CLI_VALUE("add-ssh-key", 0, "FILE", listed,
              "Let these keys log in as the owner, too, and keep the former ones. It may be "
              "repeated. No node gets them."),
    CLI_VALUE("start-key", 0, "FILE", listed,
              "Add these keys, which may only look, start and stop, as a batch system does."),
    CLI_VALUE("max-running-vcpus", 0, "N", running_vcpus,
              "The most vCPUs that may run beside the head. A lower limit stops nothing, but holds "
              "starts back. 0 means no limit."),
    CLI_VALUE("run-time", 0, "TIME", run_time,
              "The run time of the owner's starts that name none, so that they all take turns. 0 "
              "means none."),
    CLI_VALUE("max-run-time", 0, "TIME", max_run_time,
              "The longest run time that the owner may name. All starts then take turns. 0 means "
              "no limit."),
    CLI_VALUE("max-guests", 0, "N", guests,
              "The most guests beside the head; the default is their present number."),
    CLI_VALUE("max-memory", 0, "MIB", max_memory,
              "The most memory that a guest can grow to. 0 means no limit."),
    CLI_VALUE("max-vcpus", 0, "N", vcpus, "The most vCPUs of a guest. 0 means no limit."),
    CLI_VALUE("max-disk", 0, "SIZE", max_disk,
              "The size of the largest disk, like 40G. 0 means no limit."),
    CLI_VALUE("until", 0, "TIME", deadline,
              "The last day, like 2027-06-30, or a time like 90d or 6mo; the default is `never`."),
    CLI_VALUE("include", 0, "GUESTS", listed,
              "Give the owner these guests beside the nodes and the head: up to 8 names with "
              "commas between them, `all`, or `none`, which is the default."),
    CLI_CHOICE("rebuild", 0, "yes|no", rebuild,
               "Whether the owner may replace a node by a fresh one; the default is no.", "yes no"),
    CLI_VALUE("max-snapshots", 0, "N", max_snapshots,
              "The most snapshots that the owner may take of each guest; the default is 0."),
    CLI_VALUE("user-data", 0, "FILE", user_data, "Give this file to cloud-init in new nodes."),
    CLI_FLAG("keep-guests", 0, keep_guests,
             "Give a new owner the former one's guests, with all keys and files in them."),
    {0}};

const struct cli_command cli_env_grant_commands[] = {
    {.name = "env grant",
     .args = "ENV",
     .what = "Give an environment an owner, or change the grant.",
     .text = "The owner can show, resize, start, stop and reboot it by ssh, and use its consoles. "
             "At the end date its guests stop, and nothing is deleted. For the same owner, options "
             "that are left out keep their values. Another owner inherits none of them, and new "
             "nodes no longer get the former keys and user data.\n"
             "No grant covers a guest whose QEMU runs as root, or one on a bridge with a host's "
             "address.",
     .options = grant_options,
     .fails = "this host lacks `operate`, or the guests exceed the limits already",
     .ask = do_grant},
    {.name = "env ungrant",
     .args = "ENV",
     .what = "Withdraw an environment's grant.",
     .text = "The owner's consoles close. The guests run on, without limits or an end date. New "
             "nodes get neither the owner's keys nor the user data.",
     .call = {"env.ungrant", "name", print_withdrawn}},
    {.name = NULL}};

const struct cli_command cli_owners_commands[] = {
    {.name = "owners",
     .args = "",
     .what = "List the environments' owners and their limits.",
     .ask = do_owners},
    {.name = "owners enable",
     .args = "",
     .what = "Let owners log in on this host by ssh.",
     .text = "It creates the account `owner-user`, adds a file to /etc/ssh/sshd_config.d, and "
             "reloads sshd. The account runs only owners' commands, and forwards nothing.",
     .only_here = true,
     .ask = cli_owners_enable},
    {.name = "owners disable",
     .args = "",
     .what = "Let no more owners log in on this host.",
     .text = "Grants and open connections stay.",
     .here = cli_owners_disable},
    {.name = "owner-keys",
     .args = "TYPE KEY",
     .what = "Tell sshd whether a key has a grant.",
     .hidden = true,
     .only_here = true,
     .ask = cli_owner_keys},
    {.name = "owner-shell",
     .args = "HASH",
     .what = "Carry out an owner's command for sshd.",
     .hidden = true,
     .only_here = true,
     .ask = cli_owner_shell},
    {.name = NULL}};
