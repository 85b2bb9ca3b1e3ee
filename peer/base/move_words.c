/* See move_words.h. */
#include "peer/base/move_words.h"

#include <string.h>

#include "peer/base/array.h"

const char *move_phase_words(const char *phase)
{
    static const char *const words[][2] = {{"looking", "asking the hosts"},
                                           {"getting grants", "preparing the guests' hosts"},
                                           {"going", "migrating"},
                                           {"backing off", "stopping"},
                                           {"taking over", "going on with another representative"},
                                           {"giving back", "freeing the reserved room"},
                                           {"taking leases", "reserving room"},
                                           {"room", "room is reserved"},
                                           {"leased", "room is reserved"},
                                           {"writing", "preparing"},
                                           {"granted", "ready"}};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (!strcmp(phase, words[i][0]))
            return words[i][1];
    return phase;
}
