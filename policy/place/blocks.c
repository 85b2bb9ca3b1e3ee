/* See blocks.h. */
#include "policy/place/blocks.h"

#include <string.h>

void place_in_blocks(unsigned *host, unsigned guests)
{
    for (unsigned end = 1; end < guests; end++)
        for (unsigned k = end; k < guests; k++)
            if (host[k] == host[end - 1]) {
                memmove(host + end + 1, host + end, (k - end) * sizeof *host);
                host[end] = host[end - 1];
                break;
            }
}
