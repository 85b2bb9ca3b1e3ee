/* Phrases that are part of the protocols, and so must never be reworded. Released hosts give some
 * reasons only as sentences. Each is looked for in one place. */
#ifndef PEER_BASE_PHRASES_H
#define PEER_BASE_PHRASES_H

#define PHRASE_IMAGE_FETCHED   "is being fetched"
#define PHRASE_ENV_UNKNOWN     "isn't known there yet"
#define PHRASE_DISKS_COPIED    "are being copied"
#define PHRASE_MIGRATES        "it migrates,"
#define PHRASE_AFTER_MIGRATION "after its migration"

#endif
