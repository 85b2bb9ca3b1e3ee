/* What a host tells other members for the status page, beside its view and its news (CALL_DETAILS):
 * its load of the past day, and more about each guest. An answer is one datagram, so these come in
 * pages. This file only encodes and decodes (no I/O), and trusts no input. */
#ifndef PEER_ANSWERS_DETAILS_WIRE_H
#define PEER_ANSWERS_DETAILS_WIRE_H

#include "peer/daemon/answers/details/load_day.h"
#include "peer/base/codec.h"

#define DETAILS_STEPS     32 /* on one page */
#define DETAILS_GUESTS    16 /* on one page */
#define DETAILS_MACS      8  /* of one guest */
#define DETAILS_ADDRESSES 8  /* of one guest; further ones aren't told */

struct details_guest {
    struct vi_id uuid;
    uint32_t vcpus;
    bool started_here, measured, reports; /* each says that one of the next three is known */
    uint32_t uptime_s;
    double cpu_used_pct;
    uint64_t used_kb;
    uint64_t disks_kb; /* of the disks that migrate with it */
    unsigned n_macs, n_addresses;
    uint8_t mac[DETAILS_MACS][6];
    uint8_t address[DETAILS_ADDRESSES][16]; /* IPv4 as ::ffff:a.b.c.d */
    bool tells_wait, has_agent;             /* the next one is known; the three after it are */
    double cpu_wait_pct, stall_pct, refault_kb_s;
    uint64_t kills;
    bool tells_holds;
    uint64_t holds, held_ms;
};

/* The steps of the load have the places from 0, and the guests those from LOAD_STEPS. */
struct details_question {
    uint32_t place; /* where the page begins */
};

struct details_page {
    uint32_t next; /* the place of the next page; 0: this is the last one */
    unsigned n_steps, n_guests;
    struct load_step step[DETAILS_STEPS];
    struct details_guest guest[DETAILS_GUESTS];
};

extern const struct codec details_question_codec, details_page_codec;

/* Encodes as many of the guests as fit, and lets the next page begin with the others. place: that
 * of the page's first guest. Returns the length or VI_EFULL. */
int details_page_encode(const struct details_page *p, uint32_t place, uint8_t *out, size_t cap);

#endif
