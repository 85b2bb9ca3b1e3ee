/* See lock.h. */
#include "peer/client/commands/guest/lock.h"

#include "peer/client/commands/internal.h"

static void print_lock(const msgpack_object *r)
{
    cli_print_doubts(r);
    printf("%s is %s\n", cli_text(r, "name"),
           cli_is_true(r, "locked") ? "locked against deletion and rollback" : "unlocked");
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
     .call = {"env.lock", "name", print_lock}},
    {.name = "env unlock",
     .args = "ENV",
     .what = "Allow an environment's deletion and rollback again.",
     .text = "Guests with a lock of their own stay locked.",
     .call = {"env.unlock", "name", print_lock}},
    {.name = NULL}};
