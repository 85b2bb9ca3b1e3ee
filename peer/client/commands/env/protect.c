/* `violin env protect` and `env unprotect`: whether an environment's guests outlive their host. */
#include <string.h>

#include "peer/client/commands/env/choice.h"

#define SAY_AGAIN_S 10 /* while `--wait` sees no further guest protected */

int cli_order_protection(struct cli_client *c, const char *env, bool disks, const char *witnesses,
                         const struct envfile_choice *choice, msgpack_object *r)
{
    const struct cli_choice_params chosen = cli_choice_params(choice);
    bool five = witnesses && !strcmp(witnesses, "5");
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("name", env), P_NUMBER("disks", disks),
                   P_NUMBER_IF(witnesses, "witnesses", five ? 5 : 3), P_CHOICE(chosen));
    return cli_begin(c, "env.protect", p, r);
}

void cli_judge_protection(const char *env, const msgpack_object *ordered)
{
    for (const msgpack_object *why = NULL; cli_each(cli_get(ordered, "missing"), &why);)
        cli_falls_short("%s isn't protected yet, but the setting stays: %s", env, cli_text_of(why));
}

struct shown {
    double at, holding;
};

static void show_progress(void *arg, const msgpack_object *r, const msgpack_object *operation)
{
    const msgpack_object *env = NULL;
    struct shown *s = arg;
    if (!cli_each(cli_get(r, "environments"), &env))
        return;

    double holding = cli_get_number(env, "holding", 0);
    if (cli_is_over(operation) || holding > s->holding || cli_seconds_now() - s->at > SAY_AGAIN_S) {
        cli_print_protection(r, cli_is_over(operation) ? CLI_PROTECTED_GUESTS : 0);
        fflush(stdout);
        *s = (struct shown){cli_seconds_now(), holding};
    }
}

static int wait_until_it_holds(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err =
        cli_await(c, a->json ? NULL : show_progress, &(struct shown){.at = cli_seconds_now()}, &r);
    return cli_conclude(c, a, err, &r);
}

static void print_shared_promise(const msgpack_object *r)
{
    const msgpack_object *hosts = cli_get(r, "shared_without_watchdog");

    printf("disks on shared storage get no standby copy: only a host that has proved that it sees "
           "them stands by\n"
           "with a watchdog, a guest's former host has flushed them or is reset before the guest "
           "starts elsewhere\n"
           "without one, a host that hangs or loses its storage may still write to them "
           "afterwards, which destroys their data\n");
    if (hosts && hosts->type == MSGPACK_OBJECT_STR)
        printf("there is no watchdog on %.*s\n", (int)hosts->via.str.size, hosts->via.str.ptr);
}

static void print_choice(const msgpack_object *r)
{
    if (cli_get(r, "protect_only"))
        printf("it covers only %u chosen guest(s), and no new one\n",
               cli_length(cli_get(r, "protect_only")));
    else if (cli_get(r, "protect_without"))
        printf("it leaves out %u chosen guest(s)\n", cli_length(cli_get(r, "protect_without")));
}

static int do_protect(struct cli_client *c, struct args *a)
{
    struct envfile_choice choice;
    msgpack_object r;
    int err;
    if (a->witnesses && strcmp(a->witnesses, "3") && strcmp(a->witnesses, "5"))
        return cli_usage("`%s` is not a number of witnesses: use 3 or 5", a->witnesses);
    err = cli_read_choice(a, &choice);
    if (!err)
        err = cli_order_protection(c, a->arg[0], a->disks, a->witnesses, &choice, &r);
    if (err)
        return err;
    if (!a->json) {
        bool shared = cli_is_true(&r, "shared_disks");
        printf("%s will be protected by %.0f witnesses%s\n", a->arg[0],
               cli_get_number(&r, "witnesses", 0),
               a->disks ? ", with standby copies of its disks"
               : shared ? "; guests with writable disks that aren't shared would need `--disks`"
                        : "; guests with writable disks would need `--disks`");
        print_choice(&r);
        if (shared)
            print_shared_promise(&r);
        if (a->wait)
            cli_print_missing(&r);
        fflush(stdout);
    }
    if (a->wait)
        return wait_until_it_holds(c, a);

    cli_judge_protection(a->arg[0], &r);
    if (a->json)
        cli_json(&r, true);
    else
        printf("`violin env protection %s` shows when the protection holds\n", a->arg[0]);
    return CLI_OK;
}

static int do_unprotect(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = CLI_OK;

    if (a->force)
        err = cli_confirm(
            a, "the guests of %s may run twice, unless the other hosts are gone for good",
            a->arg[0]);
    if (!err)
        err = cli_order(c, a, "env.unprotect",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_NUMBER("force", a->force)), &r);
    if (err)
        return err;
    if (!cli_text_is(&r, "protect", "no"))
        cli_falls_short(
            "this host may not change environments, so %s will be protected again when there "
            "are enough witnesses",
            a->arg[0]);
    else if (!a->json)
        printf("%s is no longer protected\n", a->arg[0]);
    if (a->force && !a->json)
        printf("%.0f guest(s) of this host no longer need their witnesses\n",
               cli_get_number(&r, "released", 0));
    return CLI_OK;
}

static const struct cli_option protect_options[] = {
    CLI_FLAG(
        "disks", 0, disks,
        "Keep a standby copy of each writable disk on another host, by synchronous replication."),
    CLI_CHOICE("witnesses", 0, "N", witnesses,
               "Use 3 or 5 witnesses. The default is 3, or as many as the environment has.", "3 5"),
    CLI_CHOICE_OPTIONS("Protect"),
    CLI_FLAG("wait", 'w', wait,
             "Show the progress until the protection holds for all guests. If there is none for "
             "two minutes, the command ends and says what is missing."),
    {0}};

static const struct cli_option unprotect_options[] = {
    CLI_FLAG("force", 'F', force,
             "Also let this host's guests run without asking their witnesses. Use it only if the "
             "other hosts are gone for good: if they are merely cut off, a guest runs twice."),
    CLI_FLAG("yes", 'y', yes, "With `--force`, confirm that they are gone. Scripts need this."),
    {0}};

const struct cli_command cli_env_protect_commands[] = {
    {.name = "env protect",
     .waits = true,
     .args = "ENV",
     .what = "Turn on high availability: restart guests elsewhere when their host dies.",
     .text = "A majority of three or five hosts, the witnesses, decides who may run each guest. A "
             "host that doesn't reach them pauses its protected guests, and a host that hangs is "
             "reset by Xen's watchdog, with all of its guests.\n"
             "The command refuses if a guest can't be protected, and says why. Guests that are "
             "started later are protected, too, unless `--only` is used. A choice of guests stays "
             "until the command makes another. If hosts or witnesses are missing, the setting "
             "stays, and the command ends with 4. See violin-protection(7).",
     .options = protect_options,
     .fails = "a guest can't be protected or isn't found, or "
              "`--wait` has ended before the protection held",
     .ask = do_protect},
    {.name = "env unprotect",
     .args = "ENV",
     .what = "Turn off high availability for an environment.",
     .text = "The guests run on. The standby copies of their disks become stale copies.",
     .options = unprotect_options,
     .ask = do_unprotect},
    {.name = NULL}};
