/* Learns the addresses that heads have on `outside-bridge`, from their ARP broadcasts there. The
 * agent passes on no other frames. A host also hears the heads that may migrate to it. */
#include "peer/daemon/ethernet/internal.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ASK_AGAIN (10 * VI_SEC)
#define TURN      256 /* frames that are read at a time */

static void on_socket(void *arg, int err, const char *detail, const struct vi_id *env, int fd)
{
    struct daemon *d = arg;
    (void)detail;
    (void)env;

    if (err)
        return;
    ethernet_outside_close(d);
    d->ethernet->outside.fd = fd;
}

void ethernet_outside_close(struct daemon *d)
{
    if (d->ethernet->outside.fd)
        close(d->ethernet->outside.fd);
    d->ethernet->outside.fd = 0;
}

static struct outside_head *head_of(struct outside *o, const uint8_t mac[6])
{
    for (unsigned i = 0; i < o->heard && i < ENV_MAX; i++)
        if (!memcmp(o->head[i].mac, mac, 6))
            return &o->head[i];
    return NULL;
}

static void hear(struct outside *o, const uint8_t *frame, size_t len)
{
    struct frame_says says;
    frame_says(&says, frame, len);
    if (!says.claim || says.forged)
        return;

    struct outside_head *h = head_of(o, frame + 6);
    if (!h)
        h = &o->head[o->heard++ % ENV_MAX];
    memcpy(h->mac, frame + 6, sizeof h->mac);
    memcpy(h->ip, says.ip, sizeof h->ip);
}

void ethernet_outside_turn(struct daemon *d, vi_time now)
{
    struct outside *o = &d->ethernet->outside;
    uint8_t frame[64];
    ssize_t n = 1;

    for (unsigned i = 0; o->fd && n > 0 && i < TURN; i++)
        if ((n = recv(o->fd, frame, sizeof frame, MSG_DONTWAIT)) > 0)
            hear(o, frame, (size_t)n);
    if (n == 0)
        ethernet_outside_close(d);

    if (!o->fd && d->cfg.outside_bridge[0] && now >= o->ask_at) {
        o->ask_at = now + ASK_AGAIN;
        (void)agent_env_listen(host_agent(d), &(struct vi_id){0}, d->cfg.outside_bridge, on_socket,
                               d);
    }
}

const uint8_t *ethernet_outside_address(struct daemon *d, const uint8_t mac[6])
{
    const struct outside_head *h = head_of(&d->ethernet->outside, mac);
    return h ? h->ip : NULL;
}
