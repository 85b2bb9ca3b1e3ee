/* The node with a guest's offer of memory, which the guest can write, too. */
#include <string.h>

#include "xen/offer_keeper.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory_offer offer = memory_offer_parse((const char *)data, size), again;
    struct offer_keeper keeper = {0};
    char text[MEMORY_OFFER_MAX];

    memory_offer_format(&offer, text);
    again = memory_offer_parse(text, strlen(text));
    if (again.kb != offer.kb || again.expires != offer.expires || again.until_ms != offer.until_ms)
        __builtin_trap();

    offer_keeper_inherit(&keeper, (const char *)data, size);
    (void)offer_keeper_step(&keeper);
    /* No peer has made an offer, so whatever the guest wrote is withdrawn. */
    if (keeper.node.kb)
        __builtin_trap();
    return 0;
}
