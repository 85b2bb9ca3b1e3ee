/* `violin guest screen`: listens on loopback, and joins each connection to the guest's VNC server.
 * Each has a process of its own, which finds the guest anew. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/system/accounts.h"
#include "peer/base/file.h"
#include "peer/client/commands/console/reach.h"

#define SCREEN_VIEWERS_MOST 8
#define SIDES               2

/* out[i] waits to be written to fd[i]. Returns the side that has ended. */
static unsigned relay(const int fd[SIDES], struct flow out[SIDES])
{
    for (;;) {
        struct pollfd p[SIDES];
        for (unsigned i = 0; i < SIDES; i++) {
            short events = (short)((out[!i].len ? 0 : POLLIN) | (out[i].len ? POLLOUT : 0));
            p[i] = (struct pollfd){.fd = events ? fd[i] : -1, .events = events};
        }
        (void)poll(p, SIDES, -1);

        for (unsigned i = 0; i < SIDES; i++)
            if (!flow_write(&out[i], fd[i]) || (!out[!i].len && !flow_read(&out[!i], fd[i])))
                return i;
    }
}

static int serve_viewer(struct reach *r, int viewer)
{
    struct flow out[SIDES] = {0};
    int on = 1, err = reach_open(r, &out[0]);
    if (err)
        return err;

    (void)setsockopt(viewer, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    fprintf(stderr, "a viewer sees %s on %s\n", r->name, r->host);
    if (relay((int[]){viewer, r->fd}, out) == 1)
        fprintf(stderr,
                "the screen of %s on %s has ended, as when it migrates or reboots: connect again\n",
                r->name, r->host);
    return CLI_OK;
}

/* Root, or whoever has given the command, perhaps through sudo. */
static bool may_view(int viewer)
{
    const char *invoker = getenv("SUDO_UID");
    uid_t uid;

    if (!account_of_connection(viewer, &uid))
        return false;
    if (!uid || uid == getuid() || (invoker && uid == strtoul(invoker, NULL, 10)))
        return true;

    fprintf(stderr, "violin: a viewer is refused: the user %u hasn't given this command\n", uid);
    return false;
}

static int serve_viewers(struct reach *r, int listener)
{
    pid_t parent = getpid();
    unsigned viewers = 0;

    for (;;) {
        int viewer = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (viewer < 0 && (errno == EINTR || errno == ECONNABORTED))
            continue;
        if (viewer < 0)
            return cli_fail("no viewer can be accepted: %s", strerror(errno));

        if (!may_view(viewer)) {
            close(viewer);
            continue;
        }

        while (viewers && waitpid(-1, NULL, WNOHANG) != 0)
            viewers--;
        pid_t child = viewers < SCREEN_VIEWERS_MOST ? fork() : -1;
        if (child == 0) {
            close(listener);
            bool orphan = prctl(PR_SET_PDEATHSIG, SIGTERM) || getppid() != parent;
            _exit(orphan ? CLI_FAILED : serve_viewer(r, viewer));
        }
        if (child < 0)
            fprintf(stderr, "violin: a viewer is refused: %u are connected, and the limit is %d\n",
                    viewers, SCREEN_VIEWERS_MOST);
        viewers += child > 0;
        close(viewer);
    }
}

/* *port may be 0, and becomes a free one then. Returns the socket, or -1 with the reason printed.
 */
static int listen_on_loopback(uint64_t *port)
{
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)*port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) &&
        !bind(fd, (struct sockaddr *)&at, size) && !listen(fd, SCREEN_VIEWERS_MOST) &&
        !getsockname(fd, (struct sockaddr *)&at, &size)) {
        *port = ntohs(at.sin_port);
        return fd;
    }

    fprintf(stderr,
            "violin: port %u of 127.0.0.1 can't be used: %s; choose another with `--port`\n",
            (unsigned)*port, strerror(errno));
    file_close(fd);
    return -1;
}

int cli_do_guest_screen(struct cli_client *c, struct args *a)
{
    struct flow greeting = {0};
    struct reach r;
    uint64_t port = 0;
    if (!cli_number("--port", a->listen, 1, UINT16_MAX, &port))
        return CLI_USAGE;

    /* A refusal shall come now, and not with the first viewer. */
    reach_init(&r, c, a->arg[0], "guest.screen");
    int err = reach_open(&r, &greeting);
    if (err)
        return err;
    close(r.fd);

    int listener = listen_on_loopback(&port);
    if (listener < 0)
        return CLI_FAILED;
    if (a->json)
        printf("{\"address\":\"127.0.0.1\",\"port\":%u}\n", (unsigned)port);
    else
        printf("The screen of %s is at 127.0.0.1:%u, for you and root, until Ctrl-C.\n"
               "Show it with `vncviewer 127.0.0.1::%u`.\n",
               r.name, (unsigned)port, (unsigned)port);
    fflush(stdout);

    err = serve_viewers(&r, listener);
    close(listener);
    return err;
}
