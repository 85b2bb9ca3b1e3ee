/* See release.h. */
#include "peer/client/commands/guest/release.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/client/cli/stored.h"
#include "peer/client/commands/internal.h"
#include "peer/client/setup/setup.h"

/* ---- without a peer ---- */

bool cli_is_without_peer(struct cli_client *c)
{
    return c->host && !c->other[0] && geteuid() == 0 && !setup_is_no_member(c->host->state_dir) &&
           !setup_peer_runs(c->host->run_dir);
}

static int print_stored(const struct args *a, const struct standalone_file *f)
{
    if (f->found.refusal[0])
        return cli_fail("%s has no file while Violin is stopped: %s", a->arg[0], f->found.refusal);

    for (unsigned i = 0; i < f->found.n; i++)
        fprintf(stderr, "violin: warning: %s\n", f->found.warning[i]);
    if (a->json) {
        printf("{\"name\":");
        cli_json_text(f->name);
        printf(",\"text\":");
        cli_json_text(f->text);
        printf("}\n");
    } else {
        fputs(f->text, stdout);
    }
    return CLI_OK;
}

static int print_named(const struct args *a, const struct cli_stored_files *all)
{
    const struct standalone_file *found = NULL;
    struct vi_id uuid;
    bool by_uuid = !vi_id_parse(&uuid, a->arg[0]);

    for (unsigned i = 0; i < all->n; i++) {
        const struct standalone_file *f = &all->file[i];

        if (by_uuid ? !vi_id_equal(&uuid, &f->uuid) : strcmp(f->name, a->arg[0]) != 0)
            continue;
        if (found)
            return cli_fail("several guests are called %s: use %s or %s", a->arg[0],
                            UUID_TEXT_OF(&found->uuid), UUID_TEXT_OF(&f->uuid));
        found = f;
    }

    if (!found)
        return cli_error(CLI_NO_PEER,
                         "no peer answers, and this host keeps no guest `%s`: use the command on "
                         "the guest's host",
                         a->arg[0]);
    return print_stored(a, found);
}

/* ---- with one ---- */

static int ask_for_file(struct cli_client *c, const struct args *a, const char *method,
                        msgpack_object *r)
{
    int err = cli_order(c, a, method,
                        CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_TEXT("bridge", a->bridge)), r);
    if (err || a->json)
        return err;

    const msgpack_object *text = cli_get(r, "text");
    if (text && text->type == MSGPACK_OBJECT_STR)
        fwrite(text->via.str.ptr, 1, text->via.str.size, stdout);
    fflush(stdout);
    cli_print_doubts(r);
    return CLI_OK;
}

int cli_standalone_file(struct cli_client *c, struct args *a)
{
    struct cli_stored_files all;
    msgpack_object r;
    if (!cli_is_without_peer(c))
        return ask_for_file(c, a, "guest.standalone", &r);

    int status = cli_stored_files(c->host->context, a, &all);
    if (!status)
        status = print_named(a, &all);
    free(all.file);
    return status;
}

static int do_release(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = ask_for_file(c, a, "guest.release", &r);
    if (err || a->json)
        return err;

    fprintf(stderr,
            "%s is released. Save this file in /etc/xen on %s, in the place of any older one.\n",
            cli_text(&r, "name"), cli_text(&r, "host"));
    if (!cli_is_true(&r, "off"))
        fprintf(stderr,
                "It still runs as Violin has started it: shut it down, and use `xl create`.\n");
    return CLI_OK;
}

static const struct cli_option release_options[] = {CLI_OTHER_BRIDGE, {0}};

const struct cli_command cli_guest_release_commands[] = {
    {.name = "guest release",
     .finds = "guest",
     .args = "GUEST",
     .what = "Hand a guest back to xl, and print a file that works without Violin.",
     .text = "Violin ends the guest's protection, and never starts it again. The guest may run or "
             "be off. Its disks stay where they are, and the file names their volumes or files. "
             "Repeat the command if you need the file again.\n"
             "`violin guest file GUEST --standalone` prints the same file and changes nothing, "
             "also while Violin is stopped.",
     .options = release_options,
     .fails = "a disk, the kernel or a bridge needs Violin, the guest is locked, or its witnesses "
              "don't confirm the end of its protection",
     .ask = do_release},
    {.name = NULL}};
