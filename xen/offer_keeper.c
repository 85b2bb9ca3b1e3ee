/* See offer_keeper.h. */
#include "xen/offer_keeper.h"

/* The agent's own grace covers its period. So what is left of the lease only has to cover a host
 * that reads a report late. */
#define RENEW_AFTER_MS 2000

void offer_keeper_inherit(struct offer_keeper *k, const char *text, size_t len)
{
    k->node = memory_offer_parse(text, len);
    k->orphaned = k->node.kb || k->node.expires;
}

void offer_keeper_set(struct offer_keeper *k, uint64_t kb)
{
    k->kb = kb;
    k->told = true;
    k->orphaned = false;
    /* A request may outlive its peer in a queue. */
    offer_keeper_peer(k, k->peer);
}

void offer_keeper_leaving(struct offer_keeper *k, vi_time now)
{
    k->leaving_until = now + HV_LEAVING_LASTS;
}

void offer_keeper_sending(struct offer_keeper *k, bool sending)
{
    if (k->sending && !sending)
        k->leaving_until = 0;
    k->sending = sending;
}

void offer_keeper_peer(struct offer_keeper *k, enum hv_peer peer)
{
    k->peer = peer;
    if (peer != HV_PEER_GONE)
        return;

    k->orphaned |= k->kb > 0;
    k->orphan_ends = 0;
    k->kb = 0;
}

static void let_time_pass(struct offer_keeper *k, vi_time now)
{
    if (now >= k->leaving_until)
        k->leaving_until = 0;
    if (!k->orphaned || k->peer != HV_PEER_ACTS)
        return;

    if (!k->orphan_ends)
        k->orphan_ends = now + OFFER_ORPHAN_LASTS;
    k->orphaned = now < k->orphan_ends;
}

void offer_keeper_report(struct offer_keeper *k, vi_time now, const struct hv_report *report)
{
    let_time_pass(k, now);
    if (!report->pressure.known)
        return;

    uint64_t until_ms = report->sequence + OFFER_LEASE_MS;
    bool has_aged = until_ms >= k->node.until_ms + RENEW_AFTER_MS;
    bool clock_began_anew = until_ms < k->node.until_ms; /* after a kexec */

    k->holds_cgroups = report->pressure.hold_scope == HOLD_CGROUPS;
    k->report_ms = report->sequence;
    if (k->node.kb && (has_aged || clock_began_anew) && now >= k->renews_after) {
        k->renews = true;
        k->renews_after = now + OFFER_RENEWAL_GAP;
    }
}

static struct memory_offer present_offer(const struct offer_keeper *k)
{
    /* The policy offers memory to a migrating guest if it would call the migration off for it. That
     * takes too long for an agent that stops the whole guest. */
    bool migrates = k->sending || k->leaving_until;
    bool can_deliver = k->peer == HV_PEER_ACTS && (!migrates || k->holds_cgroups);
    bool may_return = k->kb || k->orphaned;

    if (k->kb && can_deliver)
        return (struct memory_offer){
            .kb = k->kb, .expires = true, .until_ms = k->report_ms + OFFER_LEASE_MS};
    return (struct memory_offer){.expires = may_return};
}

bool offer_keeper_step(struct offer_keeper *k)
{
    struct memory_offer offer = present_offer(k);
    bool differs = offer.kb != k->node.kb || offer.expires != k->node.expires;
    /* The peer repeats an offer that reports don't confirm, as after the node was removed. */
    bool writes = differs || k->told || k->renews;

    if (writes)
        k->node = offer;
    k->told = k->renews = false;
    return writes;
}
