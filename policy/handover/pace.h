/* What this host's latest migrations have taken, and what follows from that for the next one. Pure.
 *
 * A speed counts for the two hosts between which it was measured, in both directions. A pause
 * counts for its guest. Times are the wall clock's, since the table outlives the process. */
#ifndef POLICY_HANDOVER_PACE_H
#define POLICY_HANDOVER_PACE_H

#include <stddef.h>

#include "peer/base/codec.h"
#include "policy/host/host.h"

#define PACE_SAMPLES    192
#define PACE_SAMPLE_MAX 80 /* bytes, encoded */
#define PACES_MAX       (PACE_SAMPLES * PACE_SAMPLE_MAX + 16)
/* A line that was slow once must not keep guests from ever trying it again. */
#define PACE_HOLDS (7 * 24 * 60 * VI_MIN)
#define PACE_RESTS (60 * VI_MIN) /* after a guest was too busy to migrate */

/* One migration. Figures that are 0 weren't measured. */
struct pace_sample {
    struct vi_id guest, host; /* the other one; or no guest, and the key of another domain */
    vi_time at;
    bool foreign;       /* that host is in another domain */
    bool too_busy;      /* it was given up, because its pause would have been too long */
    uint32_t bandwidth; /* the sender's `migration-bandwidth` */
    /* of the guest, before packing: so many KiB were at the other host after each second */
    uint32_t memory_kb_s, disk_kb_s;
    uint32_t pause_ms;
    uint32_t beside_ms; /* of the pause, beside the copy */
};

struct paces {
    unsigned n;
    struct pace_sample sample[PACE_SAMPLES]; /* the latest first */
    unsigned members;                        /* different hosts of this domain among them */
};

struct pace_question {
    vi_time now;
    const struct vi_id *guest; /* NULL: any */
    const struct vi_id *host;  /* NULL: the best one, of this domain or, if `foreign`, of others */
    bool foreign;
    unsigned members;   /* other hosts of this domain */
    uint32_t bandwidth; /* speeds that were measured under another limit don't count */
};

/* Replaces the oldest sample if the table is full. */
void paces_learn(struct paces *t, const struct pace_sample *s);
/* Replaces those assumptions in `pace` for which there is a measurement. */
void paces_expect(const struct paces *t, const struct pace_question *q, struct policy_pace *pace);
/* The best speed of memory that counts for the question; 0: none. Migrations at the same time share
 * a link, so their mean would be too low for it. */
double paces_best(const struct paces *t, const struct pace_question *q);
/* What a pause takes beside the copy, with that host; 0: not known. guest NULL: any.
 * host NULL: any of this domain. */
vi_time paces_beside(const struct paces *t, vi_time now, const struct vi_id *guest,
                     const struct vi_id *host);
/* NULL: there is none. */
const struct pace_sample *paces_latest(const struct paces *t, const struct vi_id *guest,
                                       const struct vi_id *host);

/* The encoders return the length or a vi_err, and the decoders 0 or a vi_err. */
extern const struct codec pace_sample_codec;
int paces_encode(const struct paces *t, uint8_t *out, size_t cap);
int paces_decode(struct paces *t, const uint8_t *data, size_t len);

#endif
