/* The part of `violin config check` that depends on a user's rights. It is tried in a child process
 * that has given up root's, as the peer and `violin web` do when they start. */
#include <errno.h>
#include <libgen.h>
#include <netdb.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/internal.h"
#include "peer/root/supervisor/supervisor.h"
#include "peer/web/web.h"

/* A port that is taken is no mistake: the peer itself may be running. */
static bool can_listen(const struct config *c)
{
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, *at;
    static const int on = 1;
    char port[24];
    int fd, err = 0;
    snprintf(port, sizeof port, "%ld", c->port);
    if (getaddrinfo(c->listen, port, &hints, &at))
        return true; /* config_check_host() has judged its form */

    fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
        bind(fd, at->ai_addr, at->ai_addrlen))
        err = errno;
    file_close(fd);
    freeaddrinfo(at);

    if (!err || err == EADDRINUSE)
        return true;
    if (err == EACCES)
        fprintf(stderr, "port: only root may listen at %s: use 1024 or more\n", port);
    else
        fprintf(stderr, "listen: `%s`: %s; use an address of this host, or 0.0.0.0\n", c->listen,
                strerror(err));
    return false;
}

static bool is_within(const char *path, const char *folder)
{
    size_t n = strlen(folder);
    while (n && folder[n - 1] == '/')
        n--;
    return !strncmp(path, folder, n) && (!path[n] || path[n] == '/');
}

/* A start makes `state-dir` and `run-dir`, and gives them to the peer's user. */
static bool can_write(const struct config *c, const char *key, const char *folder)
{
    if (is_within(folder, c->state_dir) || is_within(folder, c->run_dir) ||
        !access(folder, W_OK | X_OK))
        return true;
    fprintf(stderr, "%s: the peer can't write to %s: %s; give that folder to the user `%s`\n", key,
            folder, strerror(errno), c->user);
    return false;
}

static int as_peer(const struct config *c)
{
    char why[400], socket_path[CONFIG_TEXT], cache[CONFIG_TEXT];
    bool root = geteuid() == 0, good;
    if (peer_child_prepare(c->user, c->group, why, sizeof why)) {
        fprintf(stderr, "%s\n", why);
        return CLI_FAILED;
    }
    good = can_listen(c);
    if (!root) /* the rights of whoever asks say nothing about the peer's */
        return good ? CLI_OK : CLI_FAILED;

    snprintf(socket_path, sizeof socket_path, "%s", c->socket);
    snprintf(cache, sizeof cache, "%s", c->image_cache);
    good &= can_write(c, "socket", dirname(socket_path));
    if (cache[0])
        good &= can_write(c, "image-cache", access(cache, F_OK) ? dirname(cache) : cache);
    return good ? CLI_OK : CLI_FAILED;
}

enum trial { PEER, PAGE };

static bool in_child(enum trial trial, const struct config *c)
{
    int status;
    pid_t child = fork();
    if (child == 0)
        _exit(trial == PEER ? as_peer(c) : web_try(c));
    if (child > 0 && waitpid(child, &status, 0) == child)
        return WIFEXITED(status) && WEXITSTATUS(status) == 0;
    fprintf(stderr, "violin: the settings can't be tried: %s\n", strerror(errno));
    return false;
}

bool cli_config_starts(const struct config *c)
{
    bool peer = in_child(PEER, c), page = in_child(PAGE, c);
    return peer && page;
}
