/* `violin leftovers`: what must stay on a host from which Violin is removed. The Debian package
 * asks this while it still has the program, and keeps such folders when it is purged.
 * `violin dependents` names the guests that nobody would start, and saves their files. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/cli/stored.h"

/* Guests, running or not, whose configuration on this host may be only in the database. */
struct kept {
    unsigned made, migrated, protected;
};

static void say(const char *path, unsigned n, const char *one, const char *many)
{
    if (n == 1)
        printf("%s\tone %s\n", path, one);
    else if (n)
        printf("%s\t%u %s\n", path, n, many);
}

/* A guest that has left keeps a row, too. One that can't be decoded may be a later release's. */
static int count_kept(struct store *s, void *arg)
{
    struct kept *n = arg;
    struct guest_record g;

    for (struct store_rows r = store_rows(s, STORE_GUEST); store_next(&r);) {
        bool is_unread = guest_row_decode(ROW_GUEST, &r.key, &g, r.value, r.len) != 0;

        if (g.origin == ORIGIN_MADE)
            n->made++;
        else if (is_unread || guest_is_kept(&g))
            n->migrated++;
    }
    n->protected = store_count(s, STORE_RECIPE);
    return CLI_OK;
}

static int do_leftovers(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct kept guests = {0};
    char path[STANDALONE_FOLDER];
    int err = cli_load_config(x, &c);
    (void)a;
    if (err || (err = cli_read_store(&c, count_kept, &guests)))
        return err;
    say(c.state_dir, guests.made, "guest that Violin made", "guests that Violin made");
    say(c.state_dir, guests.migrated, "configuration of a guest that Violin has migrated or keeps",
        "configurations of guests that Violin has migrated or keeps");
    say(c.state_dir, guests.protected, "configuration of a protected guest",
        "configurations of protected guests");
    if (!config_image_cache(&c))
        say(c.image_cache, file_count(c.image_cache, "*", NULL, 0),
            "image from which guests may start", "images from which guests may start");
    snprintf(path, sizeof path, "%s/authority", c.state_dir);
    say(path, access(path, F_OK) == 0, "key that admits hosts to the domain", "");
    standalone_disk_folder(&c, path);
    say(path, file_count(path, "*.disk", NULL, 0), "disk", "disks");
    return CLI_OK;
}

/* Root doesn't trust a name from the peer's store, and two guests may have the same. */
static void save_file(const char *folder, struct standalone_file *f)
{
    char path[CONFIG_TEXT + HV_NAME_MAX];

    xl_file_clean(f->name, strlen(f->name));
    snprintf(path, sizeof path, "%s/%s.cfg", folder, f->name);
    if (strchr(f->name, '/') || !access(path, F_OK))
        snprintf(path, sizeof path, "%s/%s.cfg", folder, UUID_TEXT_OF(&f->uuid));

    if (f->found.refusal[0])
        printf("%s: no file, because %s\n", f->name, f->found.refusal);
    else if (file_replace(path, f->text, strlen(f->text), FILE_DURABLE))
        printf("%s: %s can't be written: %s\n", f->name, path, strerror(errno));
    else
        printf("%s: %s\n", f->name, path);
}

static int do_dependents(const struct cli_context *x, struct args *a)
{
    struct cli_stored_files all;
    int status = cli_stored_files(x, a, &all);

    for (unsigned i = 0; !status && i < all.n; i++)
        if (!all.file[i].released)
            save_file(a->arg[0], &all.file[i]);
    free(all.file);
    return status;
}

const struct cli_command cli_leftovers_commands[] = {
    {.name = "leftovers",
     .args = "",
     .what = "Print the folders that guests or other hosts need after Violin is removed.",
     .here = do_leftovers,
     .hidden = true},
    {.name = "dependents",
     .args = "FOLDER",
     .what = "Name the guests that need Violin, and save their files for `xl`.",
     .here = do_dependents,
     .hidden = true},
    {.name = NULL}};
