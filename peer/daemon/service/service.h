/* The daemon as a service: systemd hears when it is ready, that its main loop runs, and how it is,
 * through the supervisor unless it has a unit of its own. A changed configuration is applied while
 * it runs. */
#ifndef PEER_SERVICE_SERVICE_H
#define PEER_SERVICE_SERVICE_H

#include "peer/daemon/answers/answers.h"

/* fd: this process's end of the link to the supervisor, which belongs to the service from now on.
 * If it is none, only reloading fails. cfg: the configuration as it was read. 0 or VI_ENOMEM. */
int service_open(struct daemon *d, int fd, const struct config *cfg);
void service_close(struct daemon *d);
void service_free(struct daemon *d);
/* Commands are answered and the port is open from now on. */
void service_ready(struct daemon *d);
/* This process ends, and why. */
void service_failed(struct daemon *d, const char *why);
/* The configuration may have changed. */
void service_ask_reload(struct daemon *d);
void service_turn(struct daemon *d, vi_time now);

/* reload.c */
/* Reads the configuration again, and says what has changed. */
void service_do_reload(struct daemon *d, struct rpc_call *call);

#endif
