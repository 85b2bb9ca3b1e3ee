/* OpenSSH as the owners' entry: switches it on and off, and tells sshd which keys have a grant. */
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/owners/owners.h"

#define SSHD_FOLDER "/etc/ssh/sshd_config.d"
#define SSHD_FILE   SSHD_FOLDER "/violin-owners.conf"
#define GECOS       "Owners of Violin environments"
#define KEY_BYTES   4096
#define LINE        (2 * PATH_MAX)

/* Such a text needs no quotes for sshd or the shell. */
static bool is_plain(const char *text)
{
    return text[0] && text[0] != '-' &&
           !text[strspn(text,
                        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+/@")];
}

int cli_owner_keys(struct cli_client *c, struct args *a)
{
    const char *type = a->arg[0], *base64 = a->arg[1];
    uint8_t key[KEY_BYTES], hash[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof hash + 1], program[PATH_MAX];
    msgpack_object r;
    size_t len;
    if (!realpath("/proc/self/exe", program) || !is_plain(program) || !c->path ||
        !is_plain(c->path) || !is_plain(type) ||
        sodium_base642bin(key, sizeof key, base64, strlen(base64), NULL, &len, NULL,
                          sodium_base64_VARIANT_ORIGINAL))
        return cli_usage("this command is for sshd: see `violin owners enable`");

    crypto_hash_sha256(hash, key, len);
    sodium_bin2hex(hex, sizeof hex, hash, sizeof hash);
    c->patience_s = 30;
    int err = cli_call(c, "owner.key", CLI_PARAM("key", hex), &r);
    if (!err && cli_is_true(&r, "known"))
        printf("restrict,pty,command=\"%s -s %s owner-shell %s\" %s %s\n", program, c->path, hex,
               type, base64);
    return err;
}

/* ---- switching on and off ---- */

/* Each inserted text must be plain. */
__attribute__((format(printf, 1, 2))) static bool succeeds(const char *fmt, ...)
{
    char line[LINE] = "PATH=$PATH:/usr/sbin:/sbin; ";

    VI_FORMAT_ARGUMENTS(line + strlen(line), sizeof line - strlen(line), fmt);
    return system(line) == 0;
}

static void reload_sshd(void)
{
    if (access("/run/systemd/system", F_OK) ||
        !succeeds("systemctl try-reload-or-restart ssh.service"))
        fprintf(stderr, "violin: warning: reload sshd yourself, so that it reads the change\n");
}

/* sshd runs no program that somebody else could replace. */
static bool belongs_to_root(const char *program)
{
    char path[PATH_MAX];
    struct stat s;

    for (strcpy(path, program); path[0]; *strrchr(path, '/') = '\0')
        if (stat(path, &s) || s.st_uid || s.st_mode & (S_IWGRP | S_IWOTH))
            return false;
    return true;
}

/* sshd runs forced commands with the account's shell. It takes the password `!` for a locked
 * account, and `*` for one without a password. */
static int make_account(const char *user)
{
    const struct passwd *account = getpwnam(user);

    if (account && strcmp(account->pw_gecos, GECOS))
        return cli_fail("the account `%s` has another purpose, and could act as any owner: set "
                        "`owner-user` to a new name",
                        user);
    if (!account && !succeeds("useradd --system --no-create-home --home-dir / --shell /bin/sh "
                              "--password '*' --comment '" GECOS "' %s",
                              user))
        return cli_fail("the account `%s` can't be created", user);
    return CLI_OK;
}

static int configure_sshd(const char *user, const char *program, const char *socket)
{
    char text[LINE];
    int len =
        snprintf(text, sizeof text,
                 "# `violin owners disable` removes this file: see violin-grants(7).\n"
                 "Match User %s\n"
                 "    AuthenticationMethods publickey\n"
                 "    PubkeyAuthentication yes\n"
                 "    AuthorizedKeysFile none\n"
                 "    TrustedUserCAKeys none\n"
                 "    AuthorizedKeysCommand %s -s %s" CONFIG_OWNERS_SOCKET " owner-keys %%t %%k\n"
                 "    AuthorizedKeysCommandUser %s\n"
                 "    ForceCommand none\n"
                 "    AcceptEnv LANG\n"
                 "    DisableForwarding yes\n"
                 "    PermitTTY yes\n"
                 "    PermitTunnel no\n"
                 "    PermitUserRC no\n"
                 "    ClientAliveInterval 60\n",
                 user, program, socket, user);
    if (file_replace(SSHD_FILE, text, (size_t)len, FILE_DURABLE | FILE_PUBLIC))
        return cli_fail("%s can't be written: %s", SSHD_FILE, strerror(errno));

    /* A file that sshd refuses would lock the operator out. */
    if (!succeeds("mkdir -p /run/sshd; sshd -T -C user=%s | grep -q ' owner-keys '", user)) {
        (void)unlink(SSHD_FILE);
        return cli_fail("sshd doesn't use %s, so it is removed again: check `sshd -t`, and that "
                        "sshd_config has `Include " SSHD_FOLDER "/*.conf`",
                        SSHD_FILE);
    }
    if (succeeds("sshd -T -C user=%s | grep -Eq '^allow(users|groups) '", user))
        fprintf(stderr, "violin: warning: `AllowUsers` or `AllowGroups` of sshd must include %s\n",
                user);
    return CLI_OK;
}

int cli_owners_enable(struct cli_client *c, struct args *a)
{
    char program[PATH_MAX] = "";
    msgpack_object r;
    if (!c->host)
        return cli_fail("this command reads the configuration: use `-c` instead of `-s`");
    if (geteuid())
        return cli_fail("only root may do that");

    const char *user = c->host->config->owner_user;
    int err = cli_call(c, "cert", NULL, &r);
    if (err)
        return err;
    if (!cli_is_true(&r, "may_operate") || !cli_is_true(&r, "may_change_environments"))
        return cli_fail("this host needs the capabilities `operate` and `env` to act for owners: "
                        "see `violin delegate`");
    if (!succeeds("command -v sshd >/dev/null"))
        return cli_fail("this host has no sshd: install openssh-server");
    if (!realpath("/proc/self/exe", program) || !belongs_to_root(program))
        return cli_fail(
            "sshd won't run %s, since others than root can replace it: install Violin first",
            program);
    if (!is_plain(user) || !is_plain(program) || !is_plain(c->path) || c->path[0] != '/')
        return cli_fail("`owner-user`, `socket` and this program's path may have only letters, "
                        "digits and `._-+/@`");

    if ((err = make_account(user)) || (err = configure_sshd(user, program, c->path)))
        return err;
    reload_sshd();
    if (a->json)
        printf("{\"user\":\"%s\"}\n", user);
    else
        printf("owners can log in here: ssh %s@%s help\n", user, cli_text(&r, "host"));
    return CLI_OK;
}

int cli_owners_disable(const struct cli_context *x, struct args *a)
{
    (void)x, (void)a;
    if (!unlink(SSHD_FILE))
        reload_sshd();
    else if (errno != ENOENT)
        return cli_fail("%s can't be removed: %s", SSHD_FILE, strerror(errno));

    printf("owners can't log in here\n");
    return CLI_OK;
}

bool cli_owners_enabled(void)
{
    return !access(SSHD_FILE, F_OK);
}
