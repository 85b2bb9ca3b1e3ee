/* `violin leftovers`: what must stay on a host from which Violin is removed. The Debian package
 * asks this while it still has the program, and keeps such folders when it is purged. */
#include <dirent.h>
#include <errno.h>
#include <grp.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/store.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"
#include "peer/common/keeper/record.h"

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

/* Files whose names end so; "": all. */
static unsigned files(const char *folder, const char *end)
{
    DIR *dir = opendir(folder);
    struct dirent *e;
    unsigned n = 0;
    while (dir && (e = readdir(dir)))
        n += e->d_name[0] != '.' && vi_text_ending(e->d_name, end);
    if (dir)
        closedir(dir);
    return n;
}

/* A guest that has left keeps a row, too. One that can't be decoded may be a later release's. */
static void count_rows(struct store *s, enum store_kind kind, enum guest_row format, struct kept *n)
{
    struct guest_record g;

    for (struct store_rows r = store_rows(s, kind); store_next(&r);) {
        bool is_unread = guest_row_decode(format, &r.key, &g, r.value, r.len) != 0;

        if (g.origin == ORIGIN_MADE)
            n->made++;
        else if (is_unread || guest_is_kept(&g))
            n->migrated++;
    }
}

static int count_kept(const struct config *c, struct kept *n)
{
    char why[900];
    struct store *s;
    int err;
    if (store_open_whole(&s, c->state_dir, why, sizeof why))
        return cli_fail("%s", why);
    /* No peer may have converted the store yet. */
    n->made = store_count(s, STORE_KEPT);
    count_rows(s, STORE_MOVED, ROW_MIGRATED, n);
    count_rows(s, STORE_GUEST, ROW_GUEST, n);
    n->protected = store_count(s, STORE_RECIPE);
    err = store_unread(s);
    if (err)
        fprintf(stderr, "violin: %s\n", store_error(s));
    store_close(s);
    return err ? CLI_FAILED : CLI_OK;
}

/* The state folder belongs to the peer's user, who faces the network. With that user's rights, a
 * link that stands there leads to nothing that is root's. */
static int kept_guests(const struct config *c, struct kept *n)
{
    char path[CONFIG_TEXT + 16];
    bool root = geteuid() == 0;
    struct stat st;
    int status = CLI_FAILED;
    snprintf(path, sizeof path, "%s/violin.db", c->state_dir);
    if (access(path, F_OK))
        return CLI_OK;

    if (root &&
        (stat(c->state_dir, &st) || setgroups(0, NULL) || setegid(st.st_gid) || seteuid(st.st_uid)))
        fprintf(stderr, "violin: %s can't be read as its owner: %s\n", c->state_dir,
                strerror(errno));
    else
        status = count_kept(c, n);
    return root && (seteuid(0) || setegid(0)) ? CLI_FAILED : status;
}

static int do_leftovers(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct kept guests = {0};
    char path[CONFIG_TEXT + 16];
    int err = cli_load_config(x, &c);
    (void)a;
    if (err || (err = kept_guests(&c, &guests)))
        return err;
    say(c.state_dir, guests.made, "guest that Violin made", "guests that Violin made");
    say(c.state_dir, guests.migrated, "configuration of a guest that Violin has migrated or keeps",
        "configurations of guests that Violin has migrated or keeps");
    say(c.state_dir, guests.protected, "configuration of a protected guest",
        "configurations of protected guests");
    if (!config_image_cache(&c))
        say(c.image_cache, files(c.image_cache, ""), "image from which guests may start",
            "images from which guests may start");
    snprintf(path, sizeof path, "%s/authority", c.state_dir);
    say(path, access(path, F_OK) == 0, "key that admits hosts to the domain", "");
    snprintf(path, sizeof path, "%s/disks",
             strcmp(c.hypervisor, "simulated") ? c.agent_dir : c.simulated_dir);
    if (c.disk_folder[0])
        snprintf(path, sizeof path, "%s", c.disk_folder);
    say(path, files(path, ".disk"), "disk", "disks");
    return CLI_OK;
}

const struct cli_command cli_leftovers_commands[] = {
    {.name = "leftovers",
     .args = "",
     .what = "Print the folders that guests or other hosts need after Violin is removed.",
     .here = do_leftovers,
     .hidden = true},
    {.name = NULL}};
