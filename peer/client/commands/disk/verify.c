/* `violin disk verify`: compares a disk with its standby copy. */
#include "peer/client/commands/disk/verify.h"

#include <stdlib.h>
#include <string.h>

static void print_bytes(const msgpack_object *range)
{
    const double offset = cli_get_number(range, "offset", 0);

    printf("bytes %.0f-%.0f (%s)", offset, offset + cli_get_number(range, "length", 0) - 1,
           cli_shown(range, "length", CLI_BYTES));
}

static void print_range(const msgpack_object *range)
{
    print_bytes(range);
    if (cli_get(range, "repaired"))
        printf(" were repaired (%s)", cli_text(range, "repaired"));
    else
        printf(" differ");

    if (cli_text_is(range, "unreadable", "both"))
        printf("; neither copy could be read");
    else if (cli_get(range, "unreadable"))
        printf("; the %s copy could not be read", cli_text(range, "unreadable"));
    printf("\n");
}

static void print_ranges(const msgpack_object *ranges)
{
    for (const msgpack_object *range = NULL; cli_each(ranges, &range);)
        print_range(range);
}

void cli_print_differences(const msgpack_object *r)
{
    print_ranges(cli_get(r, "differences"));
    for (const msgpack_object *range = NULL; cli_each(cli_get(r, "doubts"), &range);) {
        print_bytes(range);
        printf(" may be wrong, because its former copies differed\n");
    }
}

static void print_outcome(const struct args *a, const msgpack_object *r, bool is_equal)
{
    print_ranges(cli_get(r, "repairs"));
    cli_print_differences(r);

    if (is_equal)
        printf("disk %s equals its standby copy%s (%s compared)\n", cli_text(r, "name"),
               a->range ? " in that range" : "", cli_shown(r, "of_bytes", CLI_BYTES));
    else if (!a->repair && cli_get_number(r, "differing_bytes", 0) > 0)
        printf("find out which copy is wrong, and name it with `--repair primary` or `--repair "
               "standby`\n");
}

static bool read_range(const char *text, uint64_t *offset, uint64_t *length)
{
    char first[16], last[16], more;

    if (sscanf(text, "%15[0-9]-%15[0-9]%c", first, last, &more) != 2)
        return false;

    const uint64_t end = strtoull(last, NULL, 10) + 1;
    *offset = strtoull(first, NULL, 10);
    *length = end - *offset;
    return *offset < end;
}

static int confirm_repair(const struct args *a)
{
    if (strcmp(a->repair, "primary") != 0 && strcmp(a->repair, "standby") != 0)
        return cli_usage("`%s` is not a copy: name the wrong one, `primary` or `standby`",
                         a->repair);
    return cli_confirm(a, "this overwrites the %s copy of %s where it differs from the other one",
                       a->repair, a->arg[0]);
}

static int accept_disk(struct cli_client *c, const struct args *a)
{
    if (a->repair || a->range)
        return cli_usage("`--accept` is for the whole disk, and takes no other option");

    int err = cli_order(c, a, "disk.verify.accept", CLI_PARAM("disk", a->arg[0]), NULL);
    if (!err && !a->json)
        printf("disk %s counts as right from now on\n", a->arg[0]);
    return err;
}

static int do_verify(struct cli_client *c, struct args *a)
{
    uint64_t offset = 0, length = 0;
    msgpack_object r;

    if (a->force)
        return accept_disk(c, a);
    if (a->range && !read_range(a->range, &offset, &length))
        return cli_usage("`%s` is not a range: give its first and last byte, like 4096-8191",
                         a->range);

    int err = a->repair ? confirm_repair(a) : CLI_OK;
    if (!err)
        err = cli_begin(c, "disk.verify",
                        CLI_PARAMS(P_TEXT("disk", a->arg[0]), P_TEXT("repair", a->repair),
                                   P_NUMBER_IF(offset, "offset", offset),
                                   P_NUMBER_IF(length, "length", length)),
                        &r);
    if (err)
        return err;

    err = cli_await_copy(c, a, "verifying", &r);
    if (!a->json)
        print_outcome(a, &r, !err);
    return cli_conclude(c, a, err, &r);
}

static const struct cli_option options[] = {
    CLI_CHOICE("repair", 0, "COPY", repair,
               "Name the copy that is wrong, `primary` or `standby`. It gets the other one's bytes "
               "where they differ.",
               "primary standby"),
    CLI_VALUE("range", 0, "FIRST-LAST", range,
              "Compare and repair only these bytes, like 4096-8191."),
    CLI_FLAG("accept", 0, force,
             "Compare nothing, and end the warning that a failover to a differing copy has left."),
    CLI_YES,
    {0}};

const struct cli_command cli_disk_verify_commands[] = {
    {.name = "disk verify",
     .waits = true,
     .finds = "disk",
     .args = "DISK",
     .what = "Compare a disk with its standby copy, while its guest runs.",
     .text = "Both hosts read all of the disk, and the command prints the ranges that differ. They "
             "stay a warning of `violin status` until a comparison finds them equal.\n"
             "A range that only one host can't read is repaired from the other copy. Any other "
             "range is repaired only if you name the wrong copy.\n"
             "A slow periodic pass does the same: see the settings `verify-interval` and "
             "`verify-rate`.",
     .fails = "the copies differ, or can't be compared",
     .options = options,
     .ask = do_verify},
    {.name = NULL}};
