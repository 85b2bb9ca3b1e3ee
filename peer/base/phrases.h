/* Phrases that are part of the protocols or of the stored history, and so must never be reworded.
 * Released hosts give some reasons only as sentences, and look for them in ours. failure.c makes
 * reasons of those in errors; each of the others is looked for in one place. */
#ifndef PEER_BASE_PHRASES_H
#define PEER_BASE_PHRASES_H

#define PHRASE_NO_GUEST         "no guest `"
#define PHRASE_NO_DISK          "no disk `"
#define PHRASE_USE_THERE        "use the command there"
#define PHRASE_MIGRATING_FROM   "is migrating from"
#define PHRASE_IMAGE_FETCHED    "is being fetched"
#define PHRASE_ENV_UNKNOWN      "isn't known there yet"
#define PHRASE_DISKS_COPIED     "are being copied"
#define PHRASE_MIGRATES         "it migrates,"
#define PHRASE_AFTER_MIGRATION  "after its migration"
#define PHRASE_SILENT           "doesn't answer"
#define PHRASE_IN_DOUBT         "the command may have been carried out there"
#define PHRASE_STOP_UNCONFIRMED "its standby hasn't confirmed the stop"
#define PHRASE_RESTORE_LOST     "has given the restore up, or has restarted Violin"
#define PHRASE_NONE_ABROAD      "is in another one"
#define PHRASE_NO_VISITOR       "` of your domain"
#define PHRASE_NOT_PRIMARY      "only the true copy of"
#define PHRASE_NO_USER          "no guest on this host has that disk"
#define PHRASE_START_THERE      ": start it there"
#define PHRASE_GUESTS_ENDED     "its guests have ended meanwhile"
#define PHRASE_CANCELLED        "an operator has cancelled it"
#define PHRASE_SUGGESTED        "would do: "

#endif
