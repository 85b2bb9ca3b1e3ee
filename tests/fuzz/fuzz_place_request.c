/* A request for hosts, as another member sends it to the queue. Whatever is decoded can be sent
 * again, and never gives a host more than it offers. */
#include <stdlib.h>

#include "peer/base/codec.h"
#include "policy/place/request.h"

#define HOSTS 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct place_request r;
    struct place_host host[HOSTS];
    struct place_allocation offer[HOSTS];
    uint8_t again[PLACE_REQUEST_MAX];
    unsigned wanted = 0, assigned = 0;

    if (decode_as(place_request, &r, data, size))
        return 0;
    if (encode_as(place_request, &r, again, sizeof again) < 0)
        abort();

    for (unsigned i = 0; i < HOSTS; i++) {
        host[i] = (struct place_host){
            {{(uint8_t)i}}, .load = {.cpu = i, .disk_known = i % 2, .disk_free_kb = 1 << 20}};
        offer[i] = (struct place_allocation){&host[i], 4 * i, i << 22, .most = 8, .present = i};
    }

    bool fits = place_assign(&r, offer, HOSTS);
    for (const struct place_allocation *a = offer; a < offer + HOSTS; a++) {
        if (place_request_filter(&r, a->host) >= PLACE_REASONS || a->guests > a->most ||
            a->guests > place_slots(&r, a))
            abort();
        assigned += a->guests;
    }
    for (unsigned k = 0; k < r.n_groups; k++)
        wanted += r.group[k].guests;
    if (fits != (assigned == wanted))
        abort();
    return 0;
}
