/* Bridges that the operator can declare. A host has one for each file in its folder `bridges`.
 * Those of one name are one LAN, which carries only the daemons' own frames. */
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/root/agent/internal.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/orders/orders.h"

struct lan_port {
    LIST_ENTRY(lan_port) link;
    struct process *agent; /* owns the socket, which is closed if that has ended */
    int socket;
    char bridge[AGENT_IFNAME];
};

static LIST_HEAD(, lan_port) ports;

STAND_IN(bool, iface_may_be_bridge, const char *bridge)
{
    return !access(PATH_OF("%s/bridges/%s", process_here()->host->dir, bridge), F_OK);
}

STAND_IN(void, agent_declare, struct agent_job *j)
{
    struct agent_env *e = agent_env_find(j->a, &j->q.uuid);
    if (!e || !j->q.bridge.name[0] || !iface_may_be_bridge(j->q.bridge.name)) {
        __real_agent_declare(j);
        return;
    }

    memcpy(e->declared.name, j->q.bridge.name, sizeof e->declared.name);
    e->declared.direct = j->q.bridge.direct;
    agent_answer(j, 0, "");
}

static bool is_reached(const struct lan_port *p, const struct lan_port *from)
{
    return p != from && !p->agent->has_ended && !strcmp(p->bridge, from->bridge) &&
           host_hears(p->agent->host, from->agent->host);
}

static void *flood_frames(void *port)
{
    struct lan_port *from = port, *p;
    uint8_t frame[ATTACH_FRAME];

    for (ssize_t n; (n = recv(from->socket, frame, sizeof frame, 0)) > 0;)
        LIST_FOREACH (p, &ports, link)
            if (is_reached(p, from))
                (void)send(p->socket, frame, (size_t)n, MSG_DONTWAIT);

    LIST_REMOVE(from, link);
    close(from->socket);
    free(from);
    return NULL;
}

STAND_IN(int, agent_lan_listen, struct agent *a, const struct agent_request *q, char *why,
         size_t cap)
{
    const struct agent_env *e = agent_env_find(a, &q->uuid);
    pthread_t thread;
    int ends[2];
    if (!e || !e->declared.name[0])
        return __real_agent_lan_listen(a, q, why, cap);

    struct lan_port *p = calloc(1, sizeof *p);
    if (!p || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
        abort();
    *p = (struct lan_port){.agent = process_here(), .socket = ends[0]};
    memcpy(p->bridge, e->declared.name, sizeof p->bridge);
    LIST_INSERT_HEAD(&ports, p, link);
    if (pthread_create(&thread, NULL, flood_frames, p) || pthread_detach(thread))
        abort();
    return ends[1];
}
