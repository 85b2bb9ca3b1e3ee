/* What one member asks another about protected guests (CALL_PROTECTION). An answer is one datagram,
 * so the guests come in pages, in the order of their UUIDs. This file only encodes and decodes (no
 * I/O), and trusts no input. */
#ifndef PEER_ANSWERS_PROTECTION_WIRE_H
#define PEER_ANSWERS_PROTECTION_WIRE_H

#include "peer/base/codec.h"
#include "peer/daemon/protect/protect.h"

#define PROTECTION_PAGE 12 /* guests on one page, at most */

/* The numbers of these enums are the protocol's. */
enum protection_ask {
    PROTECTION_SHOW,
    PROTECTION_CHECK,       /* only the guests that can't be protected */
    PROTECTION_CHECK_DISKS, /* the same, if disks get standby copies */
    PROTECTION_REHEARSE,    /* act as if you had died, and show the guests concerned */
    PROTECTION_TAKE /* start the guests that are off on absent hosts, and show those that start */
};

struct protection_question {
    enum protection_ask ask;
    struct vi_id env;   /* zero: all environments */
    struct vi_id after; /* the last guest of the page before; zero for the first page */
    struct vi_id id;    /* the same in a repeated question, so that an order is obeyed once */
};

/* How the host knows of the guest, the surest first. */
enum protection_source {
    PROTECTION_OWNED,
    PROTECTION_UNAWARE,  /* it has the guest, and knows of no protection for it */
    PROTECTION_WITNESSED /* it is a witness, and the guest's host is dead, suspected or stopped */
};

struct protection_guest {
    enum protection_source source;
    struct vi_id host;
    bool running;
    struct protect_report is;
};

struct protection_page {
    struct protect_host host;
    char refusal[PROTECT_WHY]; /* why it doesn't know its guests, or doesn't rehearse; or "" */
    bool more;
    bool shared; /* only for a check: a guest of the environment writes to shared storage */
    unsigned n;
    struct protection_guest guest[PROTECTION_PAGE];
};

extern const struct codec protection_question_codec;

/* Encoders return the length or VI_EFULL, decoders 0 or VI_EPROTO. */
/* Encodes as many guests as fit, and sets `more` if some don't. One always fits CALL_BODY_MAX. */
int protection_page_encode(const struct protection_page *p, uint8_t *out, size_t cap);
/* Refuses a page that doesn't go on behind `after`, since asking would never end. */
int protection_page_decode(struct protection_page *p, const struct vi_id *after,
                           const uint8_t *data, size_t len);

#endif
