/* The words of the peer child, which systemd hears through the supervisor. The peer child faces the
 * network, so its words are an enemy's. */
#ifndef PEER_SUPERVISOR_NOTIFY_H
#define PEER_SUPERVISOR_NOTIFY_H

#include "peer/common/link/link.h"

#define NOTIFY_TEXT 256

enum notify_word {
    NOTIFY_NOTHING, /* nothing that this version understands */
    NOTIFY_READY,   /* "ready": it answers commands, and its port is open */
    NOTIFY_ALIVE,   /* "alive": its main loop runs */
    NOTIFY_STATUS,  /* "status", with a line for people */
    NOTIFY_RELOAD,  /* "reload": it wants the configuration */
    NOTIFY_LEVEL    /* "log-level", with the setting's new value */
};

/* Reads one message of the peer child. text gets the word's text, or "". Pure. */
enum notify_word notify_read(const struct link_message *m, char text[NOTIFY_TEXT]);

#endif
