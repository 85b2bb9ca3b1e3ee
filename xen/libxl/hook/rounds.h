/* What the agent and its hook in libxl's save helper say to each other: single bytes on a UNIX
 * socket. The agent listens at a path that is a variable's value, followed by the domain id. */
#ifndef XEN_LIBXL_HOOK_ROUNDS_H
#define XEN_LIBXL_HOOK_ROUNDS_H

#define HOOK_FILE     "rounds.so"
#define HOOK_VARIABLE "VIOLIN_ROUNDS"

#define HOOK_ROUND_ENDED 'r' /* the hook says this, and waits for one of the others */
#define HOOK_GO_ON       'g'
#define HOOK_STOP        's'

#endif
