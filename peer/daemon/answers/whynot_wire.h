/* The question why another host would not take a guest, and its answer (CALL_WHYNOT). Both come
 * from other hosts and may be hostile. */
#ifndef PEER_WHYNOT_H
#define PEER_WHYNOT_H

#include "peer/base/codec.h"

#define WHYNOT_DESCRIPTION 900
#define WHYNOT_REASONS     6
#define WHYNOT_REASON      120
#define WHYNOT_SUMMARY     64

struct whynot_question {
    uint64_t kb; /* memory that the guest needs there */
    double pct;  /* CPU that it needs there, in percent of one CPU */
    size_t len;
    uint8_t description[WHYNOT_DESCRIPTION]; /* by hv_description_encode() */
};

struct whynot_answer {
    bool observes, paused;
    bool ordered; /* it would take the guest if an operator ordered it */
    unsigned n;   /* reasons; 0: it would take the guest */
    char reason[WHYNOT_REASONS][WHYNOT_REASON];
    size_t summary_len;
    uint8_t summary[WHYNOT_SUMMARY]; /* its present load, by policy_summary_encode() */
};

extern const struct codec whynot_question_codec, whynot_answer_codec;

#endif
