/* See offer.h. */
#include "xen/offer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"

#define UNTIL       " until_ms="
#define DIGITS_MOST 18

static uint64_t number_or_zero(const char *text)
{
    size_t digits = strspn(text, "0123456789");
    bool is_word = digits && (text[digits] == '\0' || text[digits] == ' ');

    return is_word && digits <= DIGITS_MOST ? strtoull(text, NULL, 10) : 0;
}

struct memory_offer memory_offer_parse(const char *text, size_t len)
{
    char line[MEMORY_OFFER_MAX] = "";

    memcpy(line, text, vi_lesser(len, sizeof line - 1));
    const char *until = strstr(line, UNTIL);

    return (struct memory_offer){.kb = number_or_zero(line),
                                 .expires = until != NULL,
                                 .until_ms = until ? number_or_zero(until + strlen(UNTIL)) : 0};
}

void memory_offer_format(const struct memory_offer *offer, char out[MEMORY_OFFER_MAX])
{
    if (offer->expires)
        snprintf(out, MEMORY_OFFER_MAX, "%" PRIu64 UNTIL "%" PRIu64, offer->kb, offer->until_ms);
    else
        snprintf(out, MEMORY_OFFER_MAX, "%" PRIu64, offer->kb);
}

uint64_t memory_offer_kb(const struct memory_offer *offer, uint64_t now_ms, uint64_t period_ms)
{
    /* The host renews its offer from a report, and the agent reads it only after the next one.
     * That reading must last until the one after. */
    bool expired = offer->expires && vi_excess(now_ms, 2 * period_ms) > offer->until_ms;

    return expired ? 0 : offer->kb;
}
