/* Starts `violin web`: reads its settings, gives up all privileges, and serves. See web.h. */
#include "peer/web/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/base/file.h"
#include "peer/client/cli/cli.h"
#include "peer/base/systemd.h"
#include "peer/base/text.h"
#include "peer/root/supervisor/supervisor.h"
#include "peer/web/server.h"

#define FILE_MOST       65536 /* bytes of a token, a key or a chain of certificates */
#define BACKLOG         64
#define BYTE_ORDER_MARK "\ufeff"

struct web {
    struct server server;
    struct mesh_addr at;
    char own[256]; /* this host's name */
};

static struct web web; /* the server's threads use it until the process ends */

/* Says why the page can't be served, and returns the exit status for it. */
__attribute__((format(printf, 1, 2))) static int wrong(const char *fmt, ...)
{
    char text[700];
    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    fprintf(stderr, "violin: %s\n", text);
    systemd_tell("STATUS", text); /* `systemctl status` shows it */
    return CLI_CONFIGURATION;
}

/* ---- settings ---- */

/* Reads a whole file, which stays in memory as long as the process. NULL, with the reason printed.
 * secret: everybody on this host would know it if they could read the file. */
static char *read_file(const char *path, const char *what, bool secret)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    char *text = calloc(1, FILE_MOST);
    struct stat st;
    ssize_t n = fd < 0 || !text || fstat(fd, &st) ? -1 : read(fd, text, FILE_MOST - 1);
    int err = errno;
    file_close(fd);
    if (n < 0)
        wrong("the %s can't be read from `%s`: %s; the file must be readable by the group of the "
              "peer",
              what, path, strerror(err));
    else if (secret && st.st_mode & S_IROTH)
        wrong("everybody on this host can read the %s: use `chmod o= %s`", what, path);
    else
        return text;
    free(text);
    return NULL;
}

/* The token is the first line of its file, without what editors leave around it. */
static int read_token(const char *path, struct access *a)
{
    char *token = read_file(path, "access token", true);
    const char *from = token;
    size_t n;
    if (!token)
        return CLI_CONFIGURATION;
    if (!strncmp(token, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)))
        from += strlen(BYTE_ORDER_MARK);
    from += strspn(from, " \t");
    n = strcspn(from, "\r\n");
    while (n && strchr(" \t", from[n - 1]))
        n--;

    memmove(token, from, n);
    token[n] = 0;
    a->token = token;
    return n >= ACCESS_TOKEN_LEAST && n <= ACCESS_TOKEN_MOST
               ? 0
               : wrong("the access token in `%s` must have %d to %d characters: `openssl rand -hex "
                       "16` prints a good one",
                       path, ACCESS_TOKEN_LEAST, ACCESS_TOKEN_MOST);
}

/* With a certificate the page is at https://, otherwise at http://. */
static int read_certificate(const struct config *c, struct server *s)
{
    if (!c->web_certificate[0] != !c->web_key[0])
        return wrong("HTTPS needs both `web-certificate` and `web-key`");
    if (!c->web_key[0])
        return 0;
    s->certificate = read_file(c->web_certificate, "certificate", false);
    s->key = s->certificate ? read_file(c->web_key, "certificate's key", true) : NULL;
    return s->key ? 0 : CLI_CONFIGURATION;
}

/* 0, or an exit status with the reason printed. c must stay. */
static int read_access(const struct config *c, struct web *w)
{
    struct access *a = &w->server.access;
    for (unsigned i = 0; i < c->n_web_names; i++)
        a->name[a->n_names++] = c->web_names[i];
    if (!gethostname(w->own, sizeof w->own - 1) && w->own[0])
        a->name[a->n_names++] = w->own;
    for (unsigned i = 0; i < c->n_web_proxies; i++)
        if (!access_address(c->web_proxies[i], a->proxy[a->n_proxies++]))
            return wrong("`%s` in `web-proxies` is not an IP address", c->web_proxies[i]);
    return c->web_token_file[0] ? read_token(c->web_token_file, a) : 0;
}

/* ---- starting ---- */

/* Returns a socket with this address, or -1 with errno set. */
static int bound_to(const struct mesh_addr *a)
{
    static const int on = 1, off = 0;
    struct sockaddr_storage at;
    socklen_t len = netaddr_to_sockaddr(a, &at);
    int fd = socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0), err;
    if (fd < 0)
        return -1;
    if (a->family == 6) /* `[::]` stands for all IPv4 addresses, too */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (!setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) &&
        !bind(fd, (const struct sockaddr *)&at, len))
        return fd;

    err = errno;
    close(fd);
    errno = err;
    return -1;
}

static int cannot_listen(const char *text)
{
    wrong("`violin web` can't listen at %s: %s; set `web-listen`", text, strerror(errno));
    return CLI_FAILED;
}

/* Root and the peer's own user may change everything through the control socket, so this process
 * must be neither. */
static int become_nobody(const struct config *c)
{
    const struct passwd *p = getpwnam(c->user);
    uid_t peer = p ? p->pw_uid : 0;
    char why[400];
    if (geteuid() == 0 && !strcmp(c->web_user, c->user))
        return wrong("`web-user` is the peer's own user `%s`, who may change everything: set "
                     "another user",
                     c->user);
    if (peer_child_prepare(c->web_user, c->group, why, sizeof why))
        return wrong("%s", why);
    if (geteuid() == peer || geteuid() == 0)
        return wrong("`violin web` must not run as the peer's own user, who may change "
                     "everything: use `systemctl start violin-web`");
    /* peer_child_prepare() binds the life of the process to its parent, here a shell. */
    prctl(PR_SET_PDEATHSIG, 0, 0, 0, 0);
    return 0;
}

static int read_address(const char *text, struct web *w)
{
    if (mesh_addr_parse(&w->at, text))
        return wrong("`%s` is not an address to listen at: set `web-listen` to one like "
                     "`127.0.0.1:7412` or `[::1]:7412`",
                     text);
    return 0;
}

/* With the rights that are left. text: the address. */
static int read_settings(const struct config *c, const char *text, struct web *w)
{
    struct server *s = &w->server;
    int err = read_access(c, w);
    if (!err)
        err = read_certificate(c, s);
    if (!err && !netaddr_is_loopback(&w->at) && !s->access.token && !s->access.n_proxies)
        return wrong("others can reach %s: set `web-token-file`, or `web-proxies` if a proxy "
                     "authenticates the users",
                     text);
    return err;
}

/* fd listens. */
static int start(const struct config *c, struct server *s, int fd)
{
    s->snapshot = snapshot_new(c->socket);
    if (s->snapshot && server_start(s, fd))
        return 0;
    wrong("`violin web` can't start: %s",
          s->key ? "is `web-certificate` right, and does it belong to `web-key`?"
                 : "out of memory");
    return CLI_FAILED;
}

static int serve(const struct config *c, const char *text, struct web *w)
{
    struct server *s = &w->server;
    sigset_t end;
    int fd, number;
    /* Blocked before there are threads, so that none of them gets these signals. */
    sigemptyset(&end);
    sigaddset(&end, SIGTERM);
    sigaddset(&end, SIGINT);
    sigprocmask(SIG_BLOCK, &end, NULL);

    fd = bound_to(&w->at);
    if (fd < 0 || listen(fd, BACKLOG))
        return cannot_listen(text);
    if (start(c, s, fd))
        return CLI_FAILED;

    fprintf(stderr, "violin: the status page is at http%s://%s/\n", s->key ? "s" : "", text);
    systemd_tell("READY", "1");
    sigwait(&end, &number);
    return CLI_OK;
}

int web_main(const struct config *c, const char *listen)
{
    const char *text = listen ? listen : c->web_listen;
    int err = read_address(text, &web);
    if (!err)
        err = become_nobody(c);
    if (!err)
        err = read_settings(c, text, &web);
    return err ? err : serve(c, text, &web);
}

/* ---- for `violin config check` ---- */

/* Only the server tells whether certificate and key fit. It gets a socket without a file, which is
 * gone with the process. */
static int try_certificate(const struct config *c, struct server *s)
{
    const struct sockaddr unnamed = {.sa_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, &unnamed, sizeof unnamed.sa_family) || listen(fd, 0))
        return wrong("`web-certificate` can't be tried: %s", strerror(errno));
    return start(c, s, fd);
}

static bool is_configured(const struct config *c, const struct config *usual)
{
    struct config_setting s;
    for (unsigned i = 0; config_setting(i, &s); i++)
        if (!strncmp(s.name, "web-", strlen("web-")) && !config_is_same(c, usual, s.name))
            return true;
    return false;
}

int web_try(const struct config *c)
{
    struct config usual;
    char why[400];
    int err = read_address(c->web_listen, &web);
    config_defaults(&usual);
    if (err || !is_configured(c, &usual))
        return err;

    /* violin-web.service has a user of its own, so the default is right even if it is the peer's.
     */
    if (geteuid() == 0 && !config_is_same(c, &usual, "web-user"))
        err = become_nobody(c);
    else if (peer_child_prepare(c->web_user, c->group, why, sizeof why))
        err = wrong("%s", why);
    if (!err)
        err = read_settings(c, c->web_listen, &web);
    if (err)
        return err;

    /* A port that is taken is no mistake: the page may be served already. */
    if (!config_is_same(c, &usual, "web-listen") && bound_to(&web.at) < 0 && errno != EADDRINUSE)
        return cannot_listen(c->web_listen);
    return web.server.key ? try_certificate(c, &web.server) : 0;
}
