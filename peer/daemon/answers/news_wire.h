/* What a host tells other members of its domain about the present and the past day (CALL_NEWS): its
 * warnings, and which guests migrate or did. An answer is one datagram, so the items come in pages.
 * This file only encodes and decodes (no I/O), and trusts no input. */
#ifndef PEER_NEWS_WIRE_H
#define PEER_NEWS_WIRE_H

#include "peer/base/codec.h"

#define NEWS_PAGE      16  /* items on one page */
#define NEWS_TEXT      400 /* bytes of a text with its NUL; longer ones are cut */
#define NEWS_NAME      136 /* of a guest, or a host with its domain */
#define NEWS_SINCE_MAX (7 * 86400)

/* The items come in this order. */
enum news_kind {
    NEWS_WARNING,   /* what may be wrong on the host now */
    NEWS_MIGRATING, /* a migration that isn't over */
    NEWS_MOVED,     /* from here on: one that is over, the latest first */
    NEWS_ARRIVED,
    NEWS_FAILED
};

struct news_item {
    enum news_kind kind;
    /* Names the item among those of its host: a warning's kind, the place in the list of handovers,
     * or the number in the history. */
    uint64_t number;
    /* The warning; why the guest migrates or migrated; why the migration failed. */
    char text[NEWS_TEXT];
    /* Of migrations only. */
    char guest[NEWS_NAME], from[NEWS_NAME], to[NEWS_NAME], environment[NEWS_NAME];
    bool undecided; /* a person must decide */
    /* Of NEWS_ARRIVED: it didn't migrate, but was started here when its host had fallen silent.
     * This has the place of `undecided` in the message. */
    bool taken_over;
    double ago_s;      /* since it ended, or since its present state began */
    double duration_s; /* 0: not known, as are the next three */
    double pause_s;
    uint64_t bytes, memory_mib;
};

/* Where the next page begins: behind the item of that kind and number. All zero: at the first. */
struct news_place {
    unsigned kind; /* of enum news_kind; NEWS_MOVED stands for all that are over */
    uint64_t number;
    bool within; /* items of this kind have come already */
};

struct news_question {
    unsigned since_s; /* how far back to look */
    struct news_place at;
};

struct news_page {
    unsigned suggestions; /* what the host's policy would do if it were allowed to */
    bool more;            /* the next page begins behind the last item of this one */
    unsigned n;
    struct news_item item[NEWS_PAGE];
};

extern const struct codec news_question_codec;

/* Encoders return the length or VI_EFULL, decoders 0 or VI_EPROTO. */
/* Encodes as many of the page's items as fit, and sets `more` if some don't. */
int news_page_encode(const struct news_page *p, uint8_t *out, size_t cap);
int news_page_decode(struct news_page *p, const uint8_t *data, size_t len);

/* The place behind an item. */
struct news_place news_behind(const struct news_item *i);
/* Does the item come behind that place? Each page must go on, or asking would never end. */
bool news_is_behind(const struct news_item *i, const struct news_place *at);

#endif
