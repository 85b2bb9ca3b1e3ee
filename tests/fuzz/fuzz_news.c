/* What one host tells another of its warnings and migrations. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/answers/news_wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *exact = malloc(size ? size : 1), out[NEWS_PAGE * 1200];
    struct news_question q, q_again;
    struct news_page p, again;
    int n;
    if (!exact)
        return 0;
    memcpy(exact, data, size);
    if (!decode_as(news_question, &q, exact, size)) {
        n = encode_as(news_question, &q, out, sizeof out);
        if (n < 0 || decode_as(news_question, &q_again, out, (size_t)n) ||
            q.since_s != q_again.since_s)
            abort();
    }
    if (!news_page_decode(&p, exact, size)) {
        n = news_page_encode(&p, out, sizeof out);
        if (n < 0 || news_page_decode(&again, out, (size_t)n) || again.n != p.n)
            abort();
        for (unsigned i = 0; i < p.n; i++) { /* nothing stands behind itself */
            struct news_place at = news_behind(&p.item[i]);
            if (news_is_behind(&p.item[i], &at))
                abort();
        }
    }
    free(exact);
    return 0;
}
