/* Finds a guest, and opens a socket to its console or screen: again and again, as it migrates. */
#ifndef PEER_COMMANDS_CONSOLE_REACH_H
#define PEER_COMMANDS_CONSOLE_REACH_H

#include "peer/base/flow.h"
#include "peer/client/commands/internal.h"

#define REACH_TEXT 80

enum reach_outcome {
    REACH_OPEN,
    REACH_SOON, /* it migrates or starts */
    REACH_OFF,
    REACH_AWAY, /* its host, or this one's peer, doesn't answer */
    REACH_GONE, /* no host has it, as for a moment when it reboots */
    REACH_REFUSED
};

struct reach {
    struct cli_client *c;
    const char *name, *method;
    char only_on[REACH_TEXT]; /* `--host`, which counts until the guest is found */
    char uuid[REACH_TEXT];    /* from then on it is followed by this */
    char host[REACH_TEXT];
    uint64_t position; /* of a console's next byte; 0: not known */
    bool anew;         /* the output doesn't go on where it ended */
    char why[1024];    /* unless it is open */
    int status;        /* for the exit, if that is the end */
    int fd;            /* doesn't block */
};

void reach_init(struct reach *r, struct cli_client *c, const char *name, const char *method);
/* One attempt. `output` must be empty, and may get the guest's first bytes. */
enum reach_outcome reach_try(struct reach *r, struct flow *output);
/* Also waits while the guest migrates or starts. Returns an exit status, with the reason printed.
 */
int reach_open(struct reach *r, struct flow *output);

/* text.c, screen.c */
int cli_do_guest_console(struct cli_client *c, struct args *a);
int cli_do_guest_screen(struct cli_client *c, struct args *a);

#endif
