/* The environments' virtual Ethernet on this host: tells the switch and the data path of overlay/
 * what changes here, and connects LANs to environments. */
#ifndef PEER_ETHERNET_ETHERNET_H
#define PEER_ETHERNET_ETHERNET_H

#include "peer/base/transfer.h"
#include "peer/daemon/envs/envs.h"

/* ---- ethernet.c: guests and their addresses ---- */
/* There is a new list of guests: states the MAC addresses of those that this host owns. */
void ethernet_guests(struct daemon *d);
/* `guests` is that new list, and host_guests() still the old one. Withdraws the MAC addresses of
 * guests that are no longer in it, whoever ended them, so that other hosts don't have to wait for a
 * timeout. A guest that migrated has taken its addresses along already. */
void ethernet_withdraw_gone(struct daemon *d, const struct hv_guest *guests, unsigned n);
/* Another host has a guest that this host took for its own. Asks it for the transfer that this host
 * has signed; host_owner_learn() follows. */
void ethernet_ask_transfer(struct daemon *d, const struct vi_id *env, const uint8_t mac[6],
                           const struct vi_id *peer);
/* A guest here is a copy, and is paused. Its addresses belong to the original, which the guests of
 * this host reach from now on. */
void ethernet_withdraw_copy(struct daemon *d, const struct hv_guest *g);
/* A guest has migrated, and `data` is the signed transfer of its addresses. to_us: it came here;
 * otherwise this host gave it away. */
void ethernet_transferred(struct daemon *d, const struct vi_id *env, bool to_us,
                          const uint8_t *data, size_t len);
/* A guest that is off has left. Where a survey asks only hosts that take part, this one goes on
 * doing so for a while, so that the guest's trail is found. */
void ethernet_gave_stopped(struct daemon *d, const struct vi_id *env);
/* The same for a guest's interfaces in another environment, for which this host has no signed
 * transfer: states their addresses. */
void ethernet_came(struct daemon *d, const struct transfer *t);
/* The witnesses of a protected guest have given it to this host, and its former host has signed
 * nothing. Call it for each of its environments before it runs. t->epoch must be greater than any
 * that another host has stated or signed for it. */
void ethernet_taken_over(struct daemon *d, const struct transfer *t);

/* ---- ethernet.c: environments ---- */
/* The environment's bridge is there. Takes over the descriptor of its TAP interface. vnet: it
 * carries frames of up to 64 KiB with a virtio-net header. */
void ethernet_env_open(struct daemon *d, struct env *e, int tap_fd, bool vnet);
void ethernet_env_changed(struct daemon *d, const struct env *e);
void ethernet_env_close(struct daemon *d, struct env *e);
/* Other hosts may have begun or ceased to take part in the environment. */
void ethernet_participants(struct daemon *d, struct env *e);
/* This host may have begun or ceased to take part in environments. */
void ethernet_away(struct daemon *d);

/* ---- ethernet.c: other hosts ---- */
void ethernet_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len);
/* A session with another host has new keys, or has ended. */
void ethernet_keys(void *arg, const struct mesh_keys *keys);
/* A datagram with frames has come through a relay. */
void ethernet_relayed(void *arg, const uint8_t *data, size_t len);
/* A member's state has changed. */
void ethernet_member(struct daemon *d, const struct vi_id *peer, enum gossip_state state);

/* ---- ethernet.c: the daemon's life ---- */
struct ethernet *ethernet_new(void);
int ethernet_open(struct daemon *d, char *why, size_t cap);
void ethernet_turn(struct daemon *d, vi_time now);
vi_time ethernet_deadline(const struct daemon *d);
void ethernet_close(struct daemon *d);
void ethernet_free(struct daemon *d);

/* ---- holds.c: frames for a guest that migrates ---- */
enum ethernet_pause {
    ETHERNET_STOPS,     /* it is about to be suspended here */
    ETHERNET_SUSPENDED, /* it has been */
    ETHERNET_GOES_ON,   /* it hasn't been suspended as soon as expected */
    ETHERNET_RESUMES,   /* its migration was given up */
    ETHERNET_RESUMED,
    ETHERNET_ARRIVES,
    ETHERNET_ARRIVED, /* it runs here now */
    ETHERNET_GONE     /* it runs on the other host, or nowhere */
};
/* Call it for each of the guest's MAC addresses. */
void ethernet_pause(struct daemon *d, const struct vi_id *env, const uint8_t mac[6],
                    enum ethernet_pause step);

/* ---- load.c: whether the data path keeps up ---- */
/* If it doesn't, these return what is short and what helps, as sentences. Otherwise NULL. */
const char *ethernet_bottleneck(const struct daemon *d);
const char *ethernet_bottleneck_remedy(const struct daemon *d);

/* ---- lan.c: LANs of this host that are connected to an environment ---- */
void ethernet_do_env_attach(struct daemon *d, struct rpc_call *call);
void ethernet_do_env_detach(struct daemon *d, struct rpc_call *call);
/* Writes the field `attached` of an environment. */
void ethernet_lan_write_env(struct daemon *d, struct vi_writer *w, const struct env *e);
void ethernet_lan_env_open(struct daemon *d, const struct env *e);
/* The environment was removed: forgets its LAN. */
void ethernet_lan_env_close(struct daemon *d, const struct env *e);
void ethernet_lan_turn(struct daemon *d, vi_time now);
vi_time ethernet_lan_deadline(const struct daemon *d);
void ethernet_lan_close(struct daemon *d);

/* ---- proof.c ---- */
/* Does this host know which network a guest of e gets that `from` has offered, and is it the one
 * that it has there? Returns 0, or with why: VI_EAGAIN if this host isn't ready, VI_ETIMEDOUT if
 * `from` hasn't answered on the LAN. A frame may still prove it, so ask again. */
int ethernet_may_take(struct daemon *d, const struct env *e, const struct vi_id *from,
                      vi_time offered, char *why, size_t cap);

/* ---- traffic.c: which guests talk with each other ---- */
/* Fills in s->talks and s->n_talks, which are valid until the next call. */
void ethernet_traffic_snapshot(struct daemon *d, vi_time now, struct policy_snapshot *s);

/* outside.c: the IP_BYTES that a head's outside card has last claimed, or NULL. */
const uint8_t *ethernet_outside_address(struct daemon *d, const uint8_t mac[6]);

#endif
