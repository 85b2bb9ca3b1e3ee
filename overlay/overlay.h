/* The overlay's public header: everything that peer/ may use of this folder. */
#ifndef OVERLAY_OVERLAY_H
#define OVERLAY_OVERLAY_H

#include "overlay/bulk/buffers.h"
#include "overlay/bulk/bulk.h"
#include "overlay/bulk/connection.h"
#include "overlay/bulk/stream.h"
#include "overlay/datapath/datapath.h"
#include "overlay/datapath/udp.h"
#include "overlay/datapath/uplink.h"
#include "overlay/session/cert.h"
#include "overlay/session/mesh.h"
#include "overlay/session/netaddr.h"
#include "overlay/session/noise.h"
#include "overlay/session/token.h"
#include "overlay/switch/attachment.h"
#include "overlay/switch/carry.h"
#include "overlay/switch/switch.h"

#endif
