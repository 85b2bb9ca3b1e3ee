/* A method that asks all living members for something that takes many datagrams, keeps these pages,
 * and answers with `hosts`, `silent` and `unasked`. This host is asked like the others. */
#ifndef PEER_ANSWERS_PAGES_H
#define PEER_ANSWERS_PAGES_H

#include "peer/daemon/answers/internal.h"

struct page {
    size_t len;
    uint8_t bytes[CALL_BODY_MAX];
};

struct pages_kind {
    enum call_method method;
    unsigned most;     /* pages of all hosts together, so that the answer fits */
    unsigned own_most; /* of this host; 0: as many as of each other one */
    /* Answers the question for this host, as it does for other hosts. */
    int (*answer)(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);
    /* Checks a page, and changes its question into the one for the next page. Returns 1 if there is
     * a next one, 0 after the last, or an error. */
    int (*follow)(struct page *question, const struct page *page);
    /* Writes the fields before `hosts`; may be NULL. */
    void (*write_head)(struct vi_writer *w);
    /* Writes a host's lists from its n pages, which `follow` has checked. */
    void (*write_host)(struct vi_writer *w, const struct page *page, unsigned n);
    struct gather_kind gathering; /* pages_ask() fills it in */
};

void pages_ask(struct daemon *d, struct rpc_call *call, struct pages_kind *kind,
               const struct page *question);

#endif
