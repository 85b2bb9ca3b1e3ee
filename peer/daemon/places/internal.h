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

#define PLACES_REFUSALS 1024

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
    bool asks_offer;
    vi_time next_look;
    /* asks.c */
    struct refusal {
        struct vi_id of; /* a guest or an environment */
        vi_time until;
        struct place_exclusion is;
    } refusals[PLACES_REFUSALS];
    unsigned n_refusals;
};

/* Each refusal and each kind of CPU is listed once at most, so there is always space. */
struct exclusions {
    unsigned n;
    struct place_exclusion of[PLACES_REFUSALS + PLACES_OFFERS + 1 + PLACE_GUESTS];
};

/* cpus.c: adds the kinds of CPU and Xen to which a guest of this host can't migrate. */
void places_exclude_cpus(struct daemon *d, const struct hv_guest *g, struct exclusions *x);
/* Adds those of a guest that is saved here, and none for any other. */
void places_exclude_cpus_of_saved(struct daemon *d, const struct vi_id *guest,
                                  struct exclusions *x);
/* Adds those of a guest that is made on a host with the digest `cpu`. */
void places_exclude_cpus_of_new(struct daemon *d, uint64_t cpu, bool is_levelled,
                                struct exclusions *x);

/* hosts.c: like places_hosts_ask(), but asks only these hosts. */
int places_hosts_ask_hosts(struct daemon *d, const struct vi_id *hosts, unsigned n,
                           void (*done)(struct places_hosts *v), const void *arg, size_t size);

#endif
