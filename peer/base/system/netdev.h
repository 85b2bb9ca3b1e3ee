/* Requests to the kernel about network interfaces: see netdevice(7) and rtnetlink(7). */
#ifndef PEER_BASE_NETDEV_H
#define PEER_BASE_NETDEV_H

#include <libmnl/libmnl.h>
#include <net/if.h>
#include <stdbool.h>
#include <sys/ioctl.h>

/* ---- by ioctl. False: errno says why. ---- */

/* Puts the name into the request, which then has the answer. */
bool netdev_ask(const char *name, unsigned long what, struct ifreq *request);
bool netdev_change_flags(const char *name, unsigned set, unsigned clear);

#define NETDEV_PORTS 1024 /* the most that a Linux bridge can have */
/* The indexes of a bridge's ports, with zeros between them. */
bool netdev_ports(const char *bridge, int index[NETDEV_PORTS]);

/* ---- by netlink. These return 0 or an errno. ---- */

/* Sends a request on a new socket, whose reads wait for one second. NULL: errno says why. */
struct mnl_socket *netlink_send(int bus, const void *request, size_t len);
/* The same, and reads until the kernel has answered all of it. */
int netlink_ask(int bus, const struct nlmsghdr *h, mnl_cb_t each, void *arg);
/* Returns a non-blocking socket that gets the news of these groups, such as RTMGRP_LINK, or -1. */
int netlink_watch(unsigned groups);
/* Begins a request about the interface with that index, which lasts until the end of its block. */
#define NETDEV_MESSAGE(type, index) netdev_message((struct nlmsghdr[16]){{0}}, type, index)
struct nlmsghdr *netdev_message(void *buffer, uint16_t type, int index);

/* Makes a pair of virtual interfaces, which are down. The first one has this MAC, unless it is
 * NULL. The second one is in the network namespace of that descriptor, unless it is negative. */
int netdev_pair(const char *first, const uint8_t *mac, const char *second, int second_in);
/* ENODEV: there is none. */
int netdev_remove(const char *name);

#endif
