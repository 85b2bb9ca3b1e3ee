/* `violin init`, and what it shares with `violin join`. See setup.h. */
#include "peer/client/setup/setup.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/common/keys/keys.h"
#include "peer/client/setup/internal.h"

#define AUTHORITY_YEARS 10
#define YEAR            (365 * 24 * VI_HOUR)

static char latest_error[2048];

int setup_fail(const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(latest_error, sizeof latest_error, fmt);
    fprintf(stderr, "violin: %s\n", latest_error);
    return 1;
}

const char *setup_latest_error(void)
{
    return latest_error;
}

bool setup_tell_program(const struct setup *s, const struct cert *me, bool changed)
{
    if (!s->outcome)
        return false;

    snprintf(s->outcome->domain, sizeof s->outcome->domain, "%s", me->domain);
    snprintf(s->outcome->host, sizeof s->outcome->host, "%s", me->host);
    s->outcome->changed = changed;
    return true;
}

int setup_folder(const struct setup *s, char *why, size_t cap)
{
    struct passwd *pw = getpwnam(s->user);
    struct group *gr = getgrnam(s->group);
    char part[512];
    struct stat st;
    if (geteuid() == 0 && !pw)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no user `%s`: create it (useradd --system %s), or set `user`",
                       s->user, s->user);
    if ((size_t)snprintf(part, sizeof part, "%s", s->state_dir) >= sizeof part)
        return vi_fail(VI_EINVAL, why, cap, "the path of `state-dir` is too long");
    for (char *p = part + 1; *p; p++) {
        if (*p != '/')
            continue;
        *p = 0;
        (void)mkdir(part, 0755);
        *p = '/';
    }
    if (mkdir(s->state_dir, 0700) < 0 && errno != EEXIST)
        goto failed;
    if (stat(s->state_dir, &st) < 0)
        goto failed;
    if (!S_ISDIR(st.st_mode)) { /* not ours to give away */
        errno = ENOTDIR;
        goto failed;
    }
    if (geteuid() == 0 && chown(s->state_dir, pw->pw_uid, gr ? gr->gr_gid : pw->pw_gid) < 0)
        goto failed;
    if (access(s->state_dir, W_OK | X_OK) < 0)
        goto failed;
    return 0;
failed:
    snprintf(why, cap, "the state folder %s can't be used: %s; %sset `state-dir`", s->state_dir,
             strerror(errno), geteuid() ? "run as root or " : "");
    return VI_EIO;
}

int setup_host_name(char out[CERT_NAME_MAX + 1], const char *given, char *why, size_t cap)
{
    char name[256] = "";
    if (given)
        snprintf(name, sizeof name, "%s", given);
    else {
        gethostname(name, sizeof name - 1);
        name[strcspn(name, ".")] = 0;
    }
    if (!cert_name_ok(name))
        return vi_fail(
            VI_EINVAL, why, cap,
            "`%s` is not a name for a host: give one of 1 to %d letters, digits, '-', '.' and '_' "
            "with `--host`",
            name, CERT_NAME_MAX);
    memcpy(out, name, strlen(name) + 1);
    return 0;
}

bool setup_is_member(const char *state_dir)
{
    return identity_exists(state_dir);
}

bool setup_is_no_member(const char *state_dir)
{
    return access(PATH_OF("%s/cert", state_dir), F_OK) < 0 && errno == ENOENT;
}

bool setup_peer_runs(const char *run_dir)
{
    bool runs;
    int fd;
    fd = open(PATH_OF("%s/supervisor.lock", run_dir), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return false;
    runs = flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK;
    close(fd);
    return runs;
}

void setup_say_next(const struct setup *s)
{
    if (setup_peer_runs(s->run_dir))
        printf("The peer runs already, and takes part by itself: violin status\n");
    else
        printf("Next, start the peer: systemctl enable --now violin\n");
}

int setup_again(const struct setup *s, const char *domain, const char *host,
                const uint8_t authority[CERT_KEY])
{
    struct identity me;
    char why[600] = "";
    int err = identity_load(&me, s->state_dir, why, sizeof why);
    bool same = !err && !strcmp(me.cert.domain, domain) && (!host || !strcmp(me.cert.host, host)) &&
                (!authority || !memcmp(me.authority, authority, CERT_KEY));
    sodium_memzero(me.ed_sk, sizeof me.ed_sk);
    sodium_memzero(me.x_sk, sizeof me.x_sk);
    if (err)
        return setup_fail("%s", why);
    if (!same)
        return setup_fail(
            "this host is already in domain %s, as %s: to leave it for good, stop the peer and use "
            "`violin join --new`, or move %s away",
            me.cert.domain, me.cert.host, s->state_dir);
    if (setup_tell_program(s, &me.cert, false))
        return 0;

    printf("This host is already in domain %s, as %s.\n", me.cert.domain, me.cert.host);
    setup_say_next(s);
    return 0;
}

static int certify(const struct setup *s, struct identity *me, const char *domain,
                   const uint8_t authority_sk[64])
{
    vi_time now = vi_clock_wall();
    int err;
    crypto_sign_ed25519_sk_to_pk(me->authority, authority_sk);
    memcpy(me->cert.domain, domain, strlen(domain) + 1);
    memcpy(me->cert.ed, me->ed_pk, 32);
    memcpy(me->cert.x, me->x_pk, 32);
    me->cert.not_before = now;
    me->cert.not_after = now + (vi_time)s->cert_lifetime * VI_SEC;
    me->cert.caps = CERT_CAPS_ALL;
    err = cert_issue(&me->cert, authority_sk);
    if (err)
        return err;
    me->has_delegation = true;
    return cert_delegate(&me->delegation, domain, me->ed_pk, now, now + AUTHORITY_YEARS * YEAR,
                         CERT_CAPS_ALL, authority_sk);
}

int setup_found(const struct setup *s, const char *domain, const char *host,
                const uint8_t authority_sk[64], char *why, size_t cap)
{
    struct identity me = {0};
    int err;
    if (identity_load_key(&me, s->state_dir))
        identity_generate(&me);
    err = setup_host_name(me.cert.host, host, why, cap);
    if (!err)
        err = setup_folder(s, why, cap);
    if (err)
        return err;
    err = certify(s, &me, domain, authority_sk);
    if (err)
        snprintf(why, cap, "the certificate can't be made: %s", vi_strerror(err));
    else
        err = identity_write_file(s->state_dir, "authority", authority_sk, 64, why, cap);
    if (!err)
        err = identity_save(&me, s->state_dir, why, cap);
    sodium_memzero(&me, sizeof me);
    return err;
}

/* A host that has only lost its certificate must not lose the domain's key, too. */
static void find_authority(const struct setup *s, uint8_t secret[64])
{
    uint8_t pk[CERT_KEY];
    size_t len;
    if (!identity_read_file(s->state_dir, "authority", secret, 64, &len) && len == 64 &&
        identity_key_whole(secret))
        fprintf(stderr, "using the authority's key in %s\n", s->state_dir);
    else
        crypto_sign_keypair(pk, secret);
}

int setup_init(const struct setup *s, const char *domain, const char *host)
{
    struct identity me;
    uint8_t authority_sk[64];
    char why[600] = "";
    int err;
    if (!cert_name_ok(domain)) {
        setup_fail("`%s` is not a name for a domain: use 1 to %d letters, digits, '-', '.' and '_'",
                   domain, CERT_NAME_MAX);
        return 2;
    }
    if (identity_exists(s->state_dir))
        return setup_again(s, domain, host, NULL);
    find_authority(s, authority_sk);
    err = setup_found(s, domain, host, authority_sk, why, sizeof why);
    sodium_memzero(authority_sk, sizeof authority_sk);
    if (!err)
        err = identity_load(&me, s->state_dir, why, sizeof why);
    if (err)
        return setup_fail("%s", why);
    sodium_memzero(me.ed_sk, sizeof me.ed_sk);
    sodium_memzero(me.x_sk, sizeof me.x_sk);
    if (setup_tell_program(s, &me.cert, true))
        return 0;

    printf("Domain %s is made, with this host, %s (%s), as its first member.\n", me.cert.domain,
           me.cert.host, ID_TEXT_OF(&me.id));
    printf("The domain's secret key is %s/authority. Keep a copy off line: violin authority export "
           "FILE\n",
           s->state_dir);
    setup_say_next(s);
    printf("Then invite other hosts: violin invite\n");
    sodium_memzero(&me, sizeof me);
    return 0;
}
