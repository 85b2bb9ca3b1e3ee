/* What news.c and news_ask.c share. */
#ifndef PEER_ANSWERS_NEWS_H
#define PEER_ANSWERS_NEWS_H

#include "peer/answers/internal.h"
#include "peer/answers/news_wire.h"

struct news_past; /* this host's migrations that are over */

struct news {
    struct news_past *past;
};

/* Encodes this host's answer into out, which has CALL_BODY_MAX bytes. */
int answers_news_own(struct daemon *d, const struct news_question *q, uint8_t *out);

#endif
