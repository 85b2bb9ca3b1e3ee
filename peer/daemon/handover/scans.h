/* PV guests take turns if dom0 lacks the memory to scan them together. */
#ifndef PEER_HANDOVER_SCANS_H
#define PEER_HANDOVER_SCANS_H

#include "peer/daemon/host/host.h"

/* Must this guest's migration wait for others, as HV_AWAITS_SCAN says? */
bool handover_awaits_scan(const struct daemon *d, const struct hv_guest *g);

#endif
