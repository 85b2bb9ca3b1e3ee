/* Phrases that are part of the protocols or of the stored history, and so must never be reworded.
 * Migrations, moves, jobs and reports of protection carry a cause only as a sentence. */
#ifndef PEER_BASE_PHRASES_H
#define PEER_BASE_PHRASES_H

#define PHRASE_IMAGE_FETCHED    "is being fetched"
#define PHRASE_IMAGE_LACKING    "isn't here and can't be fetched"
#define PHRASE_ENV_UNKNOWN      "isn't known there yet"
#define PHRASE_DISKS_COPIED     "are being copied"
#define PHRASE_MIGRATES         "it migrates,"
#define PHRASE_AFTER_MIGRATION  "after its migration"
#define PHRASE_STOP_UNCONFIRMED "its standby hasn't confirmed the stop"
#define PHRASE_SAVED            "its memory is saved"
#define PHRASE_UNCONFIRMED      "its standby hasn't confirmed the change"
#define PHRASE_PLUG_UNCONFIRMED "the guest's witnesses haven't confirmed that"
#define PHRASE_UNMANAGED        "a guest that Violin doesn't manage"
#define PHRASE_GUEST_IS_OFF     "a guest that is off"
#define PHRASE_ONLY_WAY_TO_LAN  "a LAN that guests on other hosts reach only through this one"
#define PHRASE_GUESTS_ENDED     "its guests have ended meanwhile"
#define PHRASE_CANCELLED        "an operator has cancelled it"
#define PHRASE_MIGRATION_HANGS  "its migration waits for the other host or for you"
#define PHRASE_TOO_LONG_DOWN    "its downtime would exceed its limit"
#define PHRASE_SUGGESTED        "would do: "

#endif
