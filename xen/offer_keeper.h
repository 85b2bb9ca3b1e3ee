/* The host's side of one guest's offer (offer.h): when its node is written, renewed and withdrawn.
 * Pure. The owner tells it what has happened, and then calls offer_keeper_step().
 *
 * An offer expires by itself, but is also withdrawn at once whenever the host can't deliver. */
#ifndef XEN_OFFER_KEEPER_H
#define XEN_OFFER_KEEPER_H

#include "xen/hypervisor.h"
#include "xen/offer.h"

#define OFFER_LEASE_MS 5000
/* Between two renewals at least, by the host's clock, since a guest can forge its own. */
#define OFFER_RENEWAL_GAP VI_SEC
/* A new peer that makes no offer for so long doesn't balloon the guest. */
#define OFFER_ORPHAN_LASTS (30 * VI_SEC)

/* It begins with all zeros, which stands for a guest without the node. */
struct offer_keeper {
    struct memory_offer node; /* what the guest reads */

    uint64_t kb;   /* what the peer offers */
    bool told;     /* and has just said so */
    bool orphaned; /* the peer that made the offer is gone */
    vi_time orphan_ends;
    enum hv_peer peer;
    bool sending;
    vi_time leaving_until; /* 0: no migration is announced */

    uint64_t report_ms; /* `seq` of the latest report */
    bool holds_cgroups;
    bool renews;
    vi_time renews_after;
};

/* The node as an earlier process has left it. */
void offer_keeper_inherit(struct offer_keeper *k, const char *text, size_t len);
void offer_keeper_set(struct offer_keeper *k, uint64_t kb);     /* HV_SET_LIMIT */
void offer_keeper_leaving(struct offer_keeper *k, vi_time now); /* HV_SET_LEAVING */
/* True before the guest's memory is copied; false once it runs here again. */
void offer_keeper_sending(struct offer_keeper *k, bool sending);
void offer_keeper_peer(struct offer_keeper *k, enum hv_peer peer);
/* Call it whenever the guest's report was read, even if that is old or missing. */
void offer_keeper_report(struct offer_keeper *k, vi_time now, const struct hv_report *report);

/* True: the owner must write k->node. */
bool offer_keeper_step(struct offer_keeper *k);

#endif
