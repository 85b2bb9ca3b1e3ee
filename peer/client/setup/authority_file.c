/* The backup of the authority's secret key, encrypted with a passphrase. It can be restored to this
 * host, to another member, or, when the whole domain is lost, to a host that thereby becomes its
 * first member again. The peer may run meanwhile: it notices the change. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "peer/common/keys/keys.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/client/setup/internal.h"

/* ---- the passphrase ---- */

/* Reads one line; a terminal doesn't show it. */
static int read_line(FILE *in, char *out, size_t cap)
{
    struct termios was, quiet;
    bool tty = tcgetattr(fileno(in), &was) == 0;
    size_t n;
    bool got;
    if (tty) {
        quiet = was;
        quiet.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(fileno(in), TCSAFLUSH, &quiet);
    }
    got = fgets(out, (int)cap, in) != NULL;
    if (tty) {
        tcsetattr(fileno(in), TCSAFLUSH, &was);
        fprintf(stderr, "\n");
    }
    if (!got)
        return VI_EIO;
    n = strcspn(out, "\n");
    if (!out[n] && !feof(in))
        return VI_EFULL;
    out[n] = 0;
    return 0;
}

bool setup_make_plain(char *line)
{
    size_t n = strlen(line);
    bool mark = !strncmp(line, "\ufeff", 3), end = n && line[n - 1] == '\r';
    if (end)
        line[n - 1] = '\0';
    if (mark)
        memmove(line, line + 3, strlen(line + 3) + 1);
    return mark || end;
}

int setup_passphrase(const char *path, bool is_new, char *out, size_t cap)
{
    char again[BACKUP_PASSPHRASE_MAX + 2];
    FILE *in = path ? fopen(path, "r") : stdin;
    bool tty = !path && isatty(0);
    int err;
    if (!in) {
        setup_fail("%s: %s", path, strerror(errno));
        return VI_EIO;
    }
    if (tty)
        fprintf(stderr, "Passphrase: ");
    err = read_line(in, out, cap);
    if (!err && tty && is_new) {
        fprintf(stderr, "Once more: ");
        err = read_line(in, again, sizeof again);
        if (!err && strcmp(out, again)) {
            setup_fail("the two passphrases differ: try again");
            err = VI_EINVAL;
        }
        sodium_memzero(again, sizeof again);
    } else if (err) {
        setup_fail("there is no passphrase: give it as one line on standard input, or with "
                   "`--passphrase-file`");
    }
    if (in != stdin)
        fclose(in);
    if (!err && is_new && strlen(out) < BACKUP_PASSPHRASE_MIN) {
        setup_fail("the passphrase is too short: use at least %d characters",
                   BACKUP_PASSPHRASE_MIN);
        err = VI_EINVAL;
    }
    return err;
}

/* ---- export ---- */

int setup_write_new(const char *path, const uint8_t *data, size_t len)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool ok = fd >= 0 && file_write_all(fd, data, len) && fsync(fd) == 0;
    if (!ok)
        setup_fail(errno == EEXIST ? "%s exists, and is not overwritten: choose another name"
                                   : "%s: %s",
                   path, strerror(errno));
    file_close(fd);
    if (!ok && fd >= 0)
        unlink(path);
    return ok ? 0 : 1;
}

int setup_export(const struct setup *s, const char *file, const char *passphrase_file)
{
    char why[600] = "", phrase[BACKUP_PASSPHRASE_MAX + 2];
    uint8_t secret[64], out[BACKUP_MAX];
    struct identity me;
    size_t len;
    int err = identity_load(&me, s->state_dir, why, sizeof why);
    if (err)
        return setup_fail("%s", why);
    err = identity_read_file(s->state_dir, "authority", secret, 64, &len);
    if (err || len != 64 || !identity_key_whole(secret))
        return setup_fail("%s/authority: %s", s->state_dir,
                          err == VI_ENOTFOUND ? "the authority's secret key isn't on this host"
                                              : "the file can't be read, or is damaged");
    if (setup_passphrase(passphrase_file, true, phrase, sizeof phrase))
        return 1;
    (void)setup_make_plain(phrase);
    err = backup_make(me.cert.domain, secret, phrase, out, sizeof out, &len);
    sodium_memzero(phrase, sizeof phrase);
    err = err ? setup_fail("the key can't be encrypted: %s", vi_strerror(err))
              : setup_write_new(file, out, len);
    if (!err)
        identity_authority_saved(s->state_dir, secret);
    sodium_memzero(secret, sizeof secret);
    if (err)
        return 1;
    printf("The authority of %s is in %s, encrypted. To keep it off line, remove %s/authority; "
           "this host and others may go on acting for it.\n",
           me.cert.domain, file, s->state_dir);
    return 0;
}

/* ---- import ---- */

static int read_backup(const char *path, struct backup *b)
{
    uint8_t data[BACKUP_MAX + 1];
    ssize_t len = file_read_input(strcmp(path, "-") ? path : "./-", data, sizeof data);
    if (len < 0)
        return setup_fail("%s: %s", path, strerror(errno));

    int err = backup_decode(b, data, (size_t)len);
    if (err == VI_EVERSION)
        return setup_fail("%s: a later version of violin wrote this file", path);
    return err ? setup_fail("%s: this is not a backup of an authority, or it is damaged", path) : 0;
}

/* If this host is a member, the key must belong to its domain. 0 and *member, or 1 with a message.
 */
static int fits(const struct setup *s, const struct backup *b, bool *member, struct identity *me)
{
    char why[600] = "";
    *member = identity_exists(s->state_dir);
    if (!*member)
        return 0;
    if (identity_load(me, s->state_dir, why, sizeof why))
        return setup_fail("%s", why);
    if (strcmp(me->cert.domain, b->domain))
        return setup_fail("this is the authority of domain %s, but this host is in %s", b->domain,
                          me->cert.domain);
    if (memcmp(me->authority, b->authority, CERT_KEY))
        return setup_fail(
            "this is not the authority of %s that issued this host's certificate. If "
            "it is an older one, use a newer backup; if it is a newer one, wait until "
            "this host has a certificate of it (violin cert)",
            b->domain);
    return 0;
}

int setup_import(const struct setup *s, const char *file, const char *passphrase_file,
                 const char *host)
{
    char why[600] = "", phrase[BACKUP_PASSPHRASE_MAX + 2], plain[BACKUP_PASSPHRASE_MAX + 2];
    struct identity me = {0};
    uint8_t secret[64];
    struct backup b;
    bool member;
    int err;
    if (read_backup(file, &b) || fits(s, &b, &member, &me))
        return 1;
    if (setup_passphrase(passphrase_file, false, phrase, sizeof phrase))
        return 1;
    memcpy(plain, phrase, sizeof plain);
    err = setup_make_plain(plain) ? backup_open(&b, plain, secret) : VI_EAUTH;
    if (err == VI_EAUTH) /* a file may be sealed with the line as it was typed */
        err = backup_open(&b, phrase, secret);
    sodium_memzero(phrase, sizeof phrase);
    sodium_memzero(plain, sizeof plain);
    if (err)
        return setup_fail(err == VI_EAUTH
                              ? "this is not the file's passphrase, or the file was changed"
                              : "there is not enough memory");
    if (member)
        err = identity_write_file(s->state_dir, "authority", secret, 64, why, sizeof why);
    else
        err = setup_found(s, b.domain, host, secret, why, sizeof why);
    if (!err)
        identity_authority_saved(s->state_dir, secret);
    sodium_memzero(secret, sizeof secret);
    if (err)
        return setup_fail("%s", why);
    printf("The authority of %s is restored to %s/authority.\n", b.domain, s->state_dir);
    if (!member) {
        printf("This host is the first member of %s again.\n", b.domain);
        setup_say_next(s);
    }
    return 0;
}
