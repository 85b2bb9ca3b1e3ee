/* What the agent and its hook in libxl's save helper say to each other on a UNIX socket. The agent
 * listens at a path that is a variable's value, followed by the domain id. The hook speaks first,
 * and always waits for the answer, which is one byte. */
#ifndef XEN_LIBXL_HOOK_ROUNDS_H
#define XEN_LIBXL_HOOK_ROUNDS_H

#include <stdint.h>

#define HOOK_FILE     "rounds.so"
#define HOOK_VARIABLE "VIOLIN_ROUNDS"
/* Another variable has " DOMID=FRAME" for each guest that is being saved: its report's vmcoreinfo.
 */
#define HOOK_VMCOREINFO "VIOLIN_VMCOREINFO"

/* A single byte. */
#define HOOK_ROUND_ENDED 'r'

/* Only about a guest whose memory is scanned. Each is a struct hook_report. */
#define HOOK_MAY_SCAN 'm' /* `pages` is the length of its p2m list */
#define HOOK_SCANNED  'n' /* `pages` have changed */
#define HOOK_FAILED   'f'

struct hook_report {
    char word, unused[7];
    uint64_t pages, tables, took_us;
};

#define HOOK_GO_ON 'g'
#define HOOK_STOP  's'
#define HOOK_SCAN  'c'

#endif
