/* See lock.h. */
#include "peer/client/commands/guest/lock.h"

#include <string.h>

#include "peer/client/commands/internal.h"

#define FIRST_WITH_LOCKS "0.5"

static void print_lock(const msgpack_object *r)
{
    cli_print_doubts(r);
    printf("%s is %s\n", cli_text(r, "name"),
           cli_is_true(r, "locked") ? "locked against deletion and rollback" : "unlocked");
}

static void warn_of_older_hosts(struct cli_client *c)
{
    const msgpack_object *members = cli_peek(c, "members", NULL);

    for (const msgpack_object *m = NULL; cli_each(members, &m);) {
        bool is_older =
            !cli_get(m, "version") || strverscmp(cli_text(m, "version"), FIRST_WITH_LOCKS) < 0;

        if (is_older && cli_text_is(m, "state", "alive"))
            fprintf(stderr,
                    "violin: warning: %s has an older Violin, so the lock doesn't hold for guests "
                    "there\n",
                    cli_text(m, "name"));
    }
}

static int do_env_lock(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "env.lock", CLI_PARAM("name", a->arg[0]), &r);
    if (err)
        return err;

    if (!a->json)
        print_lock(&r);
    warn_of_older_hosts(c);
    return CLI_OK;
}

const struct cli_command cli_guest_lock_commands[] = {
    {.name = "guest lock",
     .finds = "guest",
     .args = "GUEST",
     .what = "Lock a guest against deletion and rollback.",
     .text = "No command then removes, rebuilds, rolls back, replaces or releases the guest, or "
             "removes one of its disks, not even with `--force`. It can still be stopped, changed "
             "and migrated, and the lock goes with it.\n"
             "A guest that `xl` has made is Violin's from now on, as after a migration.",
     .call = {"guest.lock", "guest", print_lock}},
    {.name = "guest unlock",
     .finds = "guest",
     .args = "GUEST",
     .what = "Allow a guest's deletion and rollback again.",
     .text = "The lock of its environment stays.",
     .call = {"guest.unlock", "guest", print_lock}},
    {.name = NULL}};

const struct cli_command cli_env_lock_commands[] = {
    {.name = "env lock",
     .args = "ENV",
     .what = "Lock an environment against deletion and rollback.",
     .text = "It can't be removed or made smaller, and each of its present and future guests is "
             "locked as by `violin guest lock`. Its owner can't unlock it.",
     .ask = do_env_lock},
    {.name = "env unlock",
     .args = "ENV",
     .what = "Allow an environment's deletion and rollback again.",
     .text = "Guests with a lock of their own stay locked.",
     .call = {"env.unlock", "name", print_lock}},
    {.name = NULL}};
