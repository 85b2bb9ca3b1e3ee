/* `violin backup` and `violin restore`: this host's identity and what it knows, encrypted with a
 * passphrase.
 *
 * What the backup doesn't know is found out when the restored host starts: if the original still
 * runs, the restored one stays silent (peer/daemon/net/twins.c), and guests that have migrated away
 * since aren't started (peer/daemon/guests/whose.c). */
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/store.h"
#include "peer/common/keys/keys.h"
#include "peer/client/setup/internal.h"

#define COPY_NAME "backup.tmp"

/* Without the first three there is no member. The store is copied by SQLite, because the peer may
 * be writing to it. */
static const char *const parts[] = {"key",           "cert",      "authority.pub",
                                    "delegation",    "authority", "authority.next",
                                    "authority.old", "seeds",     "violin.db"};
#define PARTS ARRAY_SIZE(parts)

/* Reads a whole file into memory, which the caller frees. */
static int slurp(const char *path, uint8_t **data, size_t *len)
{
    if ((*data = file_load(path, ARCHIVE_MOST, len)))
        return 0;
    return errno == ENOENT ? VI_ENOTFOUND : errno == EFBIG ? VI_EFULL : VI_EIO;
}

/* ---- backup ---- */

static int copy_store(const struct setup *s, char *why, size_t cap)
{
    char to[600];
    struct store *from;
    int err;
    snprintf(to, sizeof to, "%s/" COPY_NAME, s->state_dir);
    (void)unlink(to);
    if (store_open_whole(&from, s->state_dir, why, cap))
        return VI_EIO;
    err = store_copy(from, to);
    if (err)
        snprintf(why, cap, "%s", store_error(from));
    store_close(from);
    return err;
}

/* Reads what there is of the parts. */
static int collect(const struct setup *s, struct archive *a, uint8_t *data[PARTS], char *why,
                   size_t cap)
{
    for (unsigned i = 0; i < PARTS; i++) {
        bool store = !strcmp(parts[i], "violin.db");
        struct archive_file *f = &a->file[a->n];
        char path[600];
        int err = 0;
        snprintf(path, sizeof path, "%s/%s", s->state_dir, parts[i]);
        if (store && access(path, F_OK) == 0) {
            err = copy_store(s, why, cap);
            snprintf(path, sizeof path, "%s/" COPY_NAME, s->state_dir);
        }
        if (err)
            return err;
        err = slurp(path, &data[i], &f->len);
        if (store)
            (void)unlink(path);
        if (err == VI_ENOTFOUND)
            continue;
        if (err)
            return vi_fail(err, why, cap, "%s can't be read: %s", parts[i], vi_strerror(err));
        snprintf(f->name, sizeof f->name, "%s", parts[i]);
        f->data = data[i];
        a->n++;
    }
    return 0;
}

/* The state folder belongs to the peer's user, who faces the network. With that user's rights, a
 * link that stands there leads to nothing that is root's. */
static int collect_as_owner(const struct setup *s, struct archive *a, uint8_t *data[PARTS],
                            char *why, size_t cap)
{
    bool root = geteuid() == 0;
    struct stat st;
    int err = VI_EIO;
    if (root && (stat(s->state_dir, &st) || setegid(st.st_gid) || seteuid(st.st_uid)))
        snprintf(why, cap, "%s can't be read as its owner: %s", s->state_dir, strerror(errno));
    else
        err = collect(s, a, data, why, cap);
    if (root && (seteuid(0) || setegid(0)))
        err = vi_fail(VI_EIO, why, cap, "can't become root again: %s", strerror(errno));
    return err;
}

static void note_authority(const struct setup *s, const struct archive *a)
{
    for (unsigned i = 0; i < a->n; i++)
        if (!strcmp(a->file[i].name, "authority") && a->file[i].len == crypto_sign_SECRETKEYBYTES)
            identity_authority_saved(s->state_dir, a->file[i].data);
}

int setup_backup(const struct setup *s, const char *file, const char *passphrase_file)
{
    char why[600] = "", phrase[BACKUP_PASSPHRASE_MAX + 2];
    uint8_t *data[PARTS] = {NULL}, *out = NULL;
    struct archive a = {.n = 0};
    struct identity me;
    size_t len = 0;
    int err = identity_load(&me, s->state_dir, why, sizeof why);
    if (err)
        return setup_fail("%s", why);
    memcpy(a.domain, me.cert.domain, sizeof a.domain);
    memcpy(a.host, me.cert.host, sizeof a.host);
    sodium_memzero(&me, sizeof me);
    if (setup_passphrase(passphrase_file, true, phrase, sizeof phrase))
        return 1;
    (void)setup_make_plain(phrase);
    err = collect_as_owner(s, &a, data, why, sizeof why);
    if (!err && (err = archive_make(&a, phrase, &out, &len)) != 0)
        snprintf(why, sizeof why, "the backup can't be made: %s", vi_strerror(err));
    sodium_memzero(phrase, sizeof phrase);
    err = err ? setup_fail("%s", why) : setup_write_new(file, out, len);
    if (!err)
        note_authority(s, &a);
    for (unsigned i = 0; i < PARTS; i++)
        free(data[i]);
    free(out);
    if (err)
        return 1;
    printf(
        "%s of %s is in %s, encrypted. Whoever has the file and the passphrase can be this host.\n",
        a.host, a.domain, file);
    return 0;
}

/* ---- restore ---- */

static int write_all(const struct setup *s, const struct archive *a, char *why, size_t cap)
{
    int err = setup_folder(s, why, cap);

    /* SQLite would apply a former store's log to this one. */
    if (!err)
        (void)unlink(PATH_OF("%s/violin.db-wal", s->state_dir));
    /* The certificate comes last: without it, the folder is nobody's. */
    for (unsigned last = 0; last < 2; last++)
        for (unsigned i = 0; i < a->n && !err; i++)
            if (!strcmp(a->file[i].name, "cert") == (last == 1))
                err = identity_write_file(s->state_dir, a->file[i].name, a->file[i].data,
                                          a->file[i].len, why, cap);
    return err;
}

int setup_restore(const struct setup *s, const char *file, const char *passphrase_file)
{
    char why[600] = "", phrase[BACKUP_PASSPHRASE_MAX + 2];
    struct archive a;
    uint8_t *data;
    size_t len;
    int err;
    if (identity_exists(s->state_dir))
        return setup_fail("this host is already in a domain: stop the peer and move %s away first",
                          s->state_dir);
    err = slurp(file, &data, &len);
    if (err == VI_EFULL)
        return setup_fail("%s is too large for a backup of a host, which has at most %u MiB: for a "
                          "guest's, use `violin guest restore`",
                          file, ARCHIVE_MOST >> 20);
    if (err)
        return setup_fail("%s: %s", file, err == VI_EIO ? "can't be read" : vi_strerror(err));
    err = archive_look(&a, data, len);
    if (err)
        setup_fail(err == VI_EVERSION ? "%s: a later version of violin wrote this file"
                                      : "%s: this is not a backup of a host, or it is damaged",
                   file);
    else if (setup_passphrase(passphrase_file, false, phrase, sizeof phrase))
        err = VI_EINVAL;
    else {
        (void)setup_make_plain(phrase);
        err = archive_open(&a, data, len, phrase);
        if (err)
            setup_fail(err == VI_EAUTH
                           ? "this is not the file's passphrase, or the file was changed"
                           : "there is not enough memory");
    }
    free(data);
    sodium_memzero(phrase, sizeof phrase);
    if (err)
        return 1;
    err = write_all(s, &a, why, sizeof why);
    if (!err)
        note_authority(s, &a);
    archive_free(&a);
    if (err)
        return setup_fail("%s", why);
    printf("This machine is %s of %s now. If the original still runs, this one stays silent, and "
           "`violin status` says so.\n",
           a.host, a.domain);
    setup_say_next(s);
    return 0;
}
