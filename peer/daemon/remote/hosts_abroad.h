/* Asks other domains whether they have more hosts of an environment than its home knows. */
#ifndef PEER_REMOTE_HOSTS_ABROAD_H
#define PEER_REMOTE_HOSTS_ABROAD_H

#include "peer/daemon/provision/hosts_wait.h"

hosts_await remote_await_hosts;

#endif
