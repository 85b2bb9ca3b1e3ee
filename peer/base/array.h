#ifndef PEER_BASE_ARRAY_H
#define PEER_BASE_ARRAY_H

#define ARRAY_SIZE(a) (sizeof(a) / sizeof((a)[0]))

#endif
