/* Passes beacons on. See beacons.h.
 *
 * Each interface has a thread, because libxl can hold up the event loop. If beacons stayed away
 * meanwhile, a spare would attach the same LAN, and that is a loop. */
#include "peer/root/agent/beacons.h"

#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/root/agent/internal.h"
#include "peer/base/thread.h"
#include "peer/common/link/iface.h"

#define RELAYS_MAX (2 * AGENT_ENVS_MAX) /* an attached interface and a declared bridge for each */
#define LOOK_MS    1000 /* the socket isn't told if an interface that is down is removed */

struct relay {
    int lan, peer;
    char iface[AGENT_IFNAME], bridge[AGENT_IFNAME];
};

static atomic_uint relays;

static bool may_send(const struct relay *r, const uint8_t *frame, size_t len)
{
    uint8_t own[FRAME_ANNOUNCEMENT];
    struct attach_beacon b;

    if (!r->iface[0]) /* it only listens */
        return false;
    if (attach_beacon_decode(&b, frame, len))
        return attach_beacon_has_addresses(&b, frame);
    if (len != sizeof own)
        return false;
    frame_announce(own, frame + ETH_ALEN);
    return !memcmp(frame, own, len) && (!r->bridge[0] || iface_in_bridge(r->iface, r->bridge));
}

static bool has_interface(const struct relay *r)
{
    struct sockaddr_ll at = {0};
    socklen_t size = sizeof at;

    return !getsockname(r->lan, (struct sockaddr *)&at, &size) && at.sll_ifindex > 0;
}

/* A frame that finds no room is lost, as on a LAN. False: it has ended. */
static bool pass_on(const struct relay *r)
{
    struct pollfd fds[] = {{.fd = r->peer, .events = POLLIN | POLLRDHUP},
                           {.fd = r->lan, .events = POLLIN}};
    uint8_t frame[ATTACH_FRAME + 1];
    ssize_t n;

    if (poll(fds, 2, LOOK_MS) < 0 && errno != EINTR)
        return false;
    n = recv(r->peer, frame, sizeof frame, 0);
    if (n > 0 && may_send(r, frame, (size_t)n))
        (void)send(r->lan, frame, (size_t)n, 0);
    if (n <= 0 && fds[0].revents & ~POLLIN)
        return false;

    n = recv(r->lan, frame, sizeof frame, 0);
    if (n > 0)
        (void)send(r->peer, frame, (size_t)n, MSG_NOSIGNAL);
    return has_interface(r);
}

static void *run(void *arg)
{
    struct relay *r = arg;

    pthread_setname_np(pthread_self(), "violin-beacons");
    while (pass_on(r))
        ;

    shutdown(r->peer, SHUT_RDWR); /* a child of libxl's may have the descriptor, too */
    close(r->peer);
    close(r->lan);
    free(r);
    relays--;
    return NULL;
}

int agent_beacons_open(int lan, const char *iface, const char *bridge)
{
    struct relay *r = relays < RELAYS_MAX ? calloc(1, sizeof *r) : NULL;
    int ends[2] = {-1, -1};
    pthread_t thread;

    if (r && !socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends)) {
        r->lan = lan;
        r->peer = ends[0];
        snprintf(r->iface, sizeof r->iface, "%s", iface);
        snprintf(r->bridge, sizeof r->bridge, "%s", bridge ? bridge : "");
        relays++;
        if (!vi_thread_start(&thread, run, r)) {
            pthread_detach(thread);
            return ends[1];
        }
        relays--;
        close(ends[0]);
        close(ends[1]);
    }

    free(r);
    close(lan);
    return VI_EFULL;
}
