/* See stored.h. */
#include "peer/client/cli/stored.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "peer/base/text.h"
#include "peer/common/keys/keys.h"

/* ---- the store ---- */

static int open_and_read(const struct config *c, cli_store_reader *read, void *arg)
{
    char why[900];
    struct store *s;
    if (store_open_whole(&s, c->state_dir, why, sizeof why))
        return cli_fail("%s", why);

    int status = store_is_outdated(s)
                     ? cli_fail("the database in %s isn't converted for this version yet: start "
                                "Violin once",
                                c->state_dir)
                     : read(s, arg);
    if (store_unread(s))
        status = cli_fail("%s", store_error(s));
    store_close(s);
    return status;
}

/* The state folder belongs to the peer's user, who faces the network. With that user's rights, a
 * link that stands there leads to nothing that is root's. */
int cli_read_store(const struct config *c, cli_store_reader *read, void *arg)
{
    bool root = geteuid() == 0;
    struct stat st;
    int status;

    if (access(PATH_OF("%s/violin.db", c->state_dir), F_OK))
        return CLI_OK;

    if (root &&
        (stat(c->state_dir, &st) || setgroups(0, NULL) || setegid(st.st_gid) || seteuid(st.st_uid)))
        status = cli_fail("%s can't be read as its owner: %s", c->state_dir, strerror(errno));
    else
        status = open_and_read(c, read, arg);
    return root && (seteuid(0) || setegid(0)) ? CLI_FAILED : status;
}

/* ---- the agent's disks. xen/disks/README.md names the files. ---- */

struct disk_file {
    char name[VI_ID_TEXT + 16];
};

static struct disk_file file_of(const struct disk_info *k, const char *ending)
{
    struct disk_file f;

    snprintf(f.name, sizeof f.name, "%s%s", ID_TEXT_OF(&k->record.id), ending);
    return f;
}

static bool has_file(int folder, const struct disk_info *k, const char *ending)
{
    return !faccessat(folder, file_of(k, ending).name, F_OK, AT_SYMLINK_NOFOLLOW);
}

static bool read_disk(int folder, const char *name, struct disk_info *k)
{
    char text[DISK_RECORD_MAX];
    int fd = openat(folder, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;

    size_t len = file_read(fd, text, sizeof text);
    close(fd);
    if (disk_record_decode(&k->record, text, len))
        return false;

    const struct disk_file bytes = file_of(k, ".img");
    ssize_t n = readlinkat(folder, bytes.name, k->volume, sizeof k->volume - 1);
    k->volume[n > 0 ? n : 0] = '\0';
    k->missing = faccessat(folder, k->record.below[0] ? k->record.below : bytes.name, F_OK, 0) != 0;
    k->partial = has_file(folder, k, ".moving") || has_file(folder, k, ".rolled");
    return true;
}

static unsigned read_disks(const struct config *c, struct disk_info all[DISKS_MAX])
{
    char path[STANDALONE_FOLDER];
    unsigned n = 0;

    standalone_disk_folder(c, path);
    EACH_NAME (f, path)
        n += n < DISKS_MAX && vi_text_ending(f.name, ".disk") &&
             read_disk(dirfd(f.dir), f.name, &all[n]);
    return n;
}

/* ---- guests' files ---- */

struct reading {
    const struct cli_context *context;
    struct standalone_host host;
    struct cli_stored_files *out;
};

static int read_files(struct store *s, void *arg)
{
    const struct reading *r = arg;
    struct standalone_host host = r->host;
    struct identity me;
    char why[900] = "this host is in no domain";
    if (identity_load(&me, host.config->state_dir, why, sizeof why))
        return cli_fail("%s", why);

    host.store = s;
    host.self = &me.id;
    host.domain = me.cert.domain;
    r->out->file = r->context->stored_files(&host, &r->out->n);
    sodium_memzero(&me, sizeof me);
    return r->out->file ? CLI_OK : cli_fail("out of memory");
}

int cli_stored_files(const struct cli_context *x, const struct args *a,
                     struct cli_stored_files *out)
{
    struct config c;

    *out = (struct cli_stored_files){0};
    int status = cli_load_config(x, &c);
    if (status)
        return status;

    struct disk_info *disks = calloc(DISKS_MAX, sizeof *disks);
    if (!disks)
        return cli_fail("out of memory");

    const struct standalone_host host = {.config = &c,
                                         .disks = disks,
                                         .n_disks = read_disks(&c, disks),
                                         .bridge = a->bridge ? a->bridge : "",
                                         .no_failover = a->force};
    status = cli_read_store(&c, read_files, &(struct reading){x, host, out});
    free(disks);
    return status;
}
