/* The host's offer of memory to a guest's agent, as it stands in the guest's xenstore node
 * data/violin-limit: `KB` or `KB until_ms=N`. Pure. */
#ifndef XEN_OFFER_H
#define XEN_OFFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MEMORY_OFFER_MAX 64 /* bytes of its text, with the NUL */

struct memory_offer {
    /* The total that the guest may expect. 0 with an expiry: the offer is withdrawn for a while.
     * 0 without one: the host doesn't balloon this guest. */
    uint64_t kb;
    bool expires;
    /* By the agent's clock, which is the `seq` of its reports. So no clocks need agree, and an
     * agent that starts anew doesn't trust the offer of a host that is long gone. */
    uint64_t until_ms;
};

/* Text that can't be read offers nothing. Unknown words are for later versions. */
struct memory_offer memory_offer_parse(const char *text, size_t len);
void memory_offer_format(const struct memory_offer *offer, char out[MEMORY_OFFER_MAX]);
/* What the offer is worth to an agent that reports every `period_ms`. */
uint64_t memory_offer_kb(const struct memory_offer *offer, uint64_t now_ms, uint64_t period_ms);

#endif
