/* The command line that an owner gives to ssh. No shell sees it. Pure. */
#ifndef PEER_COMMANDS_OWNERS_LINE_H
#define PEER_COMMANDS_OWNERS_LINE_H

#include <stdbool.h>

#include "peer/common/config/node_list.h"

#define OWNER_LINE_MAX 512 /* bytes */
#define OWNER_ARGS     65  /* all nodes and the head */
#define OWNER_WORD     NODE_LIST_NAME

enum owner_verb {
    OWNER_HELP,
    OWNER_SHOW,
    OWNER_RESIZE,
    OWNER_START,
    OWNER_STOP,
    OWNER_REBOOT,
    OWNER_CONSOLE,
    OWNER_USAGE,
    OWNER_QUEUE,
    OWNER_EXPLAIN,
    OWNER_REBUILD,
    OWNER_SNAPSHOT,
    OWNER_SNAPSHOTS,
    OWNER_ROLLBACK,
    OWNER_VERBS
};

/* Its words have only letters, digits and . _ - +, so none is a path. */
struct owner_line {
    enum owner_verb verb;
    char arg[OWNER_ARGS][OWNER_WORD], env[OWNER_WORD], since[OWNER_WORD], until[OWNER_WORD];
    char month[OWNER_WORD], run_time[OWNER_WORD];
    unsigned n_args, guests;
    bool json, csv, yes, force, save, remove;
    char why[200];
};

/* False: `why` says what is wrong with it, in printable characters. */
bool owner_line_parse(struct owner_line *l, const char *text);
extern const char owner_help[];

#endif
