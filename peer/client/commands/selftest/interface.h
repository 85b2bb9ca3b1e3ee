/* Brings up either end of the self-test's connection. */
#ifndef PEER_COMMANDS_SELFTEST_INTERFACE_H
#define PEER_COMMANDS_SELFTEST_INTERFACE_H

#include <netinet/in.h>
#include <stdbool.h>

struct sockaddr_in selftest_endpoint(const char *address, uint16_t port);
/* The address may be NULL. False: errno says why. */
bool selftest_interface_up(const char *name, const char *address);

#endif
