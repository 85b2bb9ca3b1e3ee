/* The state of service/. */
#ifndef PEER_SERVICE_INTERNAL_H
#define PEER_SERVICE_INTERNAL_H

#include "peer/common/link/link.h"
#include "peer/daemon/service/service.h"

#define SERVICE_CALLS  8   /* that wait for the configuration at the same time */
#define SERVICE_STATUS 240 /* bytes of the line for `systemctl status` */

struct service {
    struct link *supervisor; /* NULL: there is none */
    /* The configuration as it was read, with the changes that were taken over since. d->cfg has
     * also what commands such as `violin mode` have set. */
    struct config loaded;
    struct rpc_call *waiting[SERVICE_CALLS];
    unsigned n_waiting;
    bool is_main;        /* systemd started this process, and not the supervisor */
    vi_time alive_every; /* 0: nobody watches this process */
    vi_time next_alive, next_status;
    char status[SERVICE_STATUS];
};

/* Sends one text, or nil, to the supervisor. VI_EIO: there is none. */
int service_tell(struct daemon *d, const char *method, const char *text);
/* The supervisor has opened the configuration, which is closed here. fd -1: it couldn't. */
void service_reload(struct daemon *d, const char *path, int fd);

#endif
