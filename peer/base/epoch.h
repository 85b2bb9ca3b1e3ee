/* By how much a takeover raises a guest's epoch. A migration raises it by 1. */
#ifndef PEER_BASE_EPOCH_H
#define PEER_BASE_EPOCH_H

/* A handover that the dead owner began may have used the next two epochs. */
#define EPOCH_LEAP 3

#endif
