/* Finds out which of this host's further source ports reach a peer, and chooses one for each flow.
 * Pure: the owner sends the probes, and reports their answers.
 *
 * Bonds, ECMP and receive queues choose by a hash of addresses and ports, so each source port may
 * take another path. The destination port stays the same, and answers go to the main port, so no
 * firewall needs a new rule.
 *
 * A port is used once its probe has arrived with address and port unchanged, which rules out NATs.
 * While flows use it, it is probed again and again. After SPREAD_TRIES probes without an answer its
 * flows take other ports, or the main one. They also leave a port that loses over 2 % more probes
 * than the others, until it has stopped that. */
#ifndef OVERLAY_SPREAD_H
#define OVERLAY_SPREAD_H

#include "overlay/datapath/datapath.h"

#define SPREAD_MAIN    0 /* the further ports have the numbers 1 to DATAPATH_PORTS */
#define SPREAD_CONFIRM (500 * VI_MSEC)
#define SPREAD_TIMEOUT (250 * VI_MSEC)
#define SPREAD_TRIES   4
#define SPREAD_RETRY   VI_SEC /* for a port that has failed; it doubles */
#define SPREAD_RARELY  (32 * VI_SEC)

/* Sets of ports have one bit for each. */
static inline uint32_t spread_bit(unsigned port)
{
    return UINT32_C(1) << port;
}

struct spread {
    unsigned n;
    uint32_t working;
    uint32_t lossy;   /* these answer, but don't count as working */
    uint32_t doubted; /* these are to be confirmed */
    uint32_t round;
    struct spread_port {
        uint32_t id;
        unsigned tries;
        vi_time at; /* no probe is sent before */
        vi_time rest;
        struct spread_loss {
            double probes, lost; /* counts in which old probes fade */
            uint32_t latest;     /* a bit for each of the latest probes, set if it was lost */
            unsigned in_a_row;   /* answers since the last loss */
            double rate;         /* at the last loss */
        } loss;
    } port[DATAPATH_PORTS + 1];
};

/* Forgets what is known about the `n` ports. Set it to zero before the first call. */
void spread_reset(struct spread *s, unsigned n);
/* Frames have left from this set of ports. */
void spread_used(struct spread *s, uint32_t ports);
/* Returns true if a probe is to be sent now. Call it again until it returns false. */
bool spread_poll(struct spread *s, vi_time now, unsigned *port, uint32_t *id);
/* Returns the port whose latest probes have this id, or SPREAD_MAIN. */
unsigned spread_asker(const struct spread *s, uint32_t id);
/* `unchanged`: the peer has seen the address and the port from which the probe left. */
void spread_answered(struct spread *s, vi_time now, unsigned port, bool unchanged);
/* Of the worst port that was left for its loss; 0: there is none. */
unsigned spread_loss_pct(const struct spread *s);
vi_time spread_deadline(const struct spread *s, vi_time now);

/* Returns the port for a flow. It changes only if that port fails or returns. */
unsigned spread_choose(uint32_t working, unsigned n, uint64_t flow);

#endif
