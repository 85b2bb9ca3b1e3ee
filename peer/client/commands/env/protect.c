/* `violin env protect` and `env unprotect`: whether an environment's guests outlive their host. */
#include <string.h>

#include "peer/client/commands/internal.h"

#define SAY_AGAIN_S 10  /* while `--wait` sees no further guest protected */
#define GIVE_UP_S   120 /* the same, if nothing is copied or migrates either */

int cli_order_protection(struct cli_client *c, const char *env, bool disks, const char *witnesses,
                         msgpack_object *r)
{
    bool five = witnesses && !strcmp(witnesses, "5");
    const struct cli_param *p = CLI_PARAMS(P_TEXT("name", env), P_NUMBER("disks", disks),
                                           P_NUMBER_IF(witnesses, "witnesses", five ? 5 : 3));
    return cli_call(c, "env.protect", p, r);
}

/* Copies and migrations may take hours, and end by themselves. */
static bool is_under_way(const msgpack_object *guests)
{
    for (const msgpack_object *guest = NULL; cli_each(guests, &guest);) {
        const char *why = cli_text(guest, "missing");
        if (strstr(why, "are being copied") || strstr(why, "it migrates,") ||
            strstr(why, "after its migration"))
            return true;
    }
    return false;
}

static int say_in_vain(const msgpack_object *r, const msgpack_object *env, const char *name)
{
    const msgpack_object *missing = cli_get(env, "missing");
    const msgpack_object *reason = cli_length(missing) ? missing->via.array.ptr : NULL;
    char guest[80] = "";
    if (cli_text_is(env, "protect", "no"))
        return cli_fail("`violin env unprotect` has ended the protection of %s", name);

    for (const msgpack_object *g = NULL; !reason && cli_each(cli_get(r, "guests"), &g);)
        if ((reason = cli_get(g, "missing")))
            (void)cli_get_text(g, "name", guest, sizeof guest);
    return cli_fail("the protection of %s has made no progress for two minutes: %s%s%s\n"
                    "It stays ordered, and `violin env protection %s` shows when it holds.",
                    name, guest, guest[0] ? ": " : "", cli_text_of(reason), name);
}

static int wait_until_it_holds(struct cli_client *c, const struct args *a)
{
    double said_at = cli_seconds_now(), progress_at = said_at, most = 0;
    for (;;) {
        const msgpack_object *env;
        msgpack_object r;
        bool more, over;
        int err = cli_poll_protection(c, a->arg[0], &r);
        if (err)
            return err;
        if (!cli_length(cli_get(&r, "environments")))
            return cli_fail("the environment %s was removed meanwhile", a->arg[0]);

        env = cli_get(&r, "environments")->via.array.ptr;
        more = cli_get_number(env, "holding", 0) > most;
        if (more)
            most = cli_get_number(env, "holding", 0);
        if (more || is_under_way(cli_get(&r, "guests")))
            progress_at = cli_seconds_now();
        over = cli_is_true(env, "holds") || cli_text_is(env, "protect", "no") ||
               cli_seconds_now() - progress_at > GIVE_UP_S;

        if (!a->json && (over || more || cli_seconds_now() - said_at > SAY_AGAIN_S)) {
            cli_print_protection(&r, over ? CLI_PROTECTED_GUESTS : 0);
            fflush(stdout);
            said_at = cli_seconds_now();
        }
        if (over && a->json)
            cli_json(&r, true);
        if (over)
            return cli_is_true(env, "holds") ? CLI_OK : say_in_vain(&r, env, a->arg[0]);
    }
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

static int do_protect(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err;
    if (a->witnesses && strcmp(a->witnesses, "3") && strcmp(a->witnesses, "5"))
        return cli_usage("`%s` is not a number of witnesses: use 3 or 5", a->witnesses);
    err = cli_order_protection(c, a->arg[0], a->disks, a->witnesses, &r);
    if (err)
        return err;
    if (!a->json) {
        bool shared = cli_is_true(&r, "shared_disks");
        printf("%s will be protected by %.0f witnesses%s\n", a->arg[0],
               cli_get_number(&r, "witnesses", 0),
               a->disks ? ", with standby copies of its disks"
               : shared ? "; guests with writable disks that aren't shared would need `--disks`"
                        : "; guests with writable disks would need `--disks`");
        if (shared)
            print_shared_promise(&r);
        cli_print_missing(&r);
        fflush(stdout);
    }
    if (a->wait)
        return wait_until_it_holds(c, a);
    if (a->json)
        cli_json(&r, true);
    else
        printf("`violin env protection %s` shows when the protection holds\n", a->arg[0]);
    return CLI_OK;
}

static int do_unprotect(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "env.unprotect",
                        CLI_PARAMS(P_TEXT("name", a->arg[0]), P_NUMBER("force", a->force)), &r);
    if (err || a->json)
        return err;
    if (cli_text_is(&r, "protect", "no"))
        printf("%s is no longer protected\n", a->arg[0]);
    else
        printf("this host may not change environments, so %s will be protected again when there "
               "are enough witnesses\n",
               a->arg[0]);
    if (a->force)
        printf("%.0f guest(s) of this host no longer need their witnesses\n",
               cli_get_number(&r, "released", 0));
    return CLI_OK;
}

static const struct cli_option protect_options[] = {
    CLI_FLAG("disks", 0, disks, "Keep a standby copy of each writable disk on another host."),
    CLI_CHOICE("witnesses", 0, "N", witnesses,
               "Use 3 or 5 witnesses. The default is 3, or as many as the environment has.", "3 5"),
    CLI_FLAG("wait", 'w', wait,
             "Show the progress until the protection holds for all guests. If there is none for "
             "two minutes, the command ends and says what is missing."),
    {0}};

static const struct cli_option unprotect_options[] = {
    CLI_FLAG("force", 'F', force,
             "Also let this host's guests run without asking their witnesses. Use it only if the "
             "other hosts are gone for good: if they are merely cut off, a guest runs twice."),
    {0}};

const struct cli_command cli_env_protect_commands[] = {
    {.name = "env protect",
     .args = "ENV",
     .what = "Restart an environment's guests elsewhere when their host dies.",
     .text = "A majority of three or five hosts, the witnesses, decides who may run each guest. A "
             "host that doesn't reach them pauses its protected guests, and a host that hangs is "
             "reset by Xen's watchdog, with all of its guests.\n"
             "The command refuses if a guest can't be protected, and says why. Guests that are "
             "started later are protected, too. See violin-protection(7).",
     .options = protect_options,
     .fails = "a guest can't be protected, or `--wait` has ended before the protection held",
     .ask = do_protect},
    {.name = "env unprotect",
     .args = "ENV",
     .what = "End an environment's protection.",
     .text = "The guests run on. The standby copies of their disks become old copies.",
     .options = unprotect_options,
     .ask = do_unprotect},
    {.name = NULL}};
