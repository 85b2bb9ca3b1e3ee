/* The state of places/. */
#ifndef PEER_PLACES_INTERNAL_H
#define PEER_PLACES_INTERNAL_H

#include "peer/daemon/places/places.h"

#define PLACES_GUEST_NAMES 1024
#define PLACES_OFFERS      128

/* What this host offers guests, and as other hosts get it. */
struct offered {
    struct hv_offer offer;
    size_t len; /* 0: not known yet */
    uint8_t bytes[HV_OFFER_MAX], hash[HV_OFFER_HASH];
};

#define PLACES_REFUSALS 64

struct places {
    struct {
        struct vi_id guest, from;
        vi_time until;
    } ordered; /* an operator's latest order to accept a guest against a rule */
    struct {
        uint8_t tag[POLICY_RULE_TAG];
        char name[HOSTVIEW_NAME];
    } guest_name[PLACES_GUEST_NAMES]; /* guests on other hosts */
    unsigned next_guest_name;         /* the place of the oldest name, for the next one */
    /* cpus.c */
    struct offered own;
    struct {
        uint64_t digest; /* 0: unused */
        struct hv_offer offer;
    } offers[PLACES_OFFERS]; /* of other hosts */
    unsigned next_offer;
    struct hv_cpu level; /* as stored; `xen` is 0 if that is all that this host offers */
    bool has_read_level;
    struct refusal {
        struct vi_id guest, host;
        vi_time until;
        char why[POLICY_REASON];
    } refusals[PLACES_REFUSALS]; /* a ring */
    unsigned next_refusal;
    bool asks_offer;
    vi_time next_look;
    char why[POLICY_REASON];
};

/* hosts.c: like places_hosts_ask(), but asks only these hosts. */
int places_hosts_ask_hosts(struct daemon *d, const struct vi_id *hosts, unsigned n,
                           void (*done)(struct places_hosts *v), const void *arg, size_t size);

#endif
