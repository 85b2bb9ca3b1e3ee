/* The supervisor, which is what `violin peer` runs. It has root and does as little as possible: it
 * starts the agent, the peer child and the process for hooks, gives the first two an end of their
 * link each, starts all again when they die, and ends them.
 *
 * The children are this program again (/proc/self/exe), with the same options before the command,
 * such as `violin -c FILE agent`. The agent has a control channel at descriptor 3, over which it
 * gets each new link. The peer child has its link at descriptor 3. */
#ifndef PEER_SUPERVISOR_H
#define PEER_SUPERVISOR_H

#include <stdbool.h>
#include <stddef.h>

#define AGENT_CONTROL_FD   3 /* the agent's control channel */
#define PEER_CHILD_LINK_FD 3 /* the peer child's link */
#define PEER_CHILD_WORD_FD 4 /* what it says to the supervisor: notify.h */

/* Exit statuses of children that the supervisor understands (sysexits.h). */
/* the child isn't started again, and the supervisor ends with the same status */
#define EXIT_CONFIGURATION 78

struct supervisor_options {
    /* ends with NULL; [0] is the program's name: "violin", "-c", … */
    const char *const *agent_argv;
    const char *const *peer_argv;
    const char *const *hooks_argv; /* runs the operator's hooks; NULL: nobody does */
    const char *program;           /* the program to run; NULL: /proc/self/exe */
    const char *config_file;       /* for the peer child that reads it again; NULL: it can't */
    const char *state_dir;         /* made with mode 0700; belongs to the user */
    const char *run_dir;           /* made with mode 0755; belongs to the user */
    const char *user, *group;
    bool own_unit; /* systemd starts the peer child: see peer_child_connect() */
    /* may run without root, with all processes as the caller; otherwise that is refused */
    bool simulated;
    bool wait_for_domain; /* READY=1 comes at once, and the children when the host is in a domain */
    unsigned ping_ms;     /* between two pings of the agent, for tests; 0: the usual time */
};

/* Makes the folders, starts the children, and runs until SIGTERM or SIGINT. Then it ends the peer
 * child first and the agent after it; each has 8 s before it is killed. At SIGHUP both
 * read the configuration again. The process for hooks lives and dies on its own.
 *
 * A child that dies is started again after 0.2 s. This delay doubles up to 30 s, and is 0.2 s again
 * after the child has lived for 60 s. If the agent dies, both are started again. An agent that
 * hasn't answered for 15 minutes is ended.
 *
 * systemd hears (NOTIFY_SOCKET) when the peer child is ready, how it is, and that its main loop
 * runs. If a child dies before the peer was ever ready, the supervisor ends with status 1, so that
 * the unit fails. Returns the exit status. */
int supervisor_main(const struct supervisor_options *o);

/* What the peer child does first if it has a unit of its own: gets its links from the supervisor
 * with the same run_dir. It waits for that up to 10 s. Returns 0, or VI_EIO with a sentence in why.
 */
int peer_child_connect(const char *run_dir, int *agent_fd, int *word_fd, char *why, size_t cap);

/* domain.c: returns when this host is in a domain. Until then systemd is told that the service
 * runs, and what it waits for. */
void supervisor_wait_for_domain(const char *state_dir);

/* Says why `violin peer` can't begin, to the log and to systemd. */
void supervisor_fails(const char *why);

/* The peer child calls this after it has read its configuration and before it opens anything else.
 * It becomes the user and group, and gives up all capabilities. It also forbids itself new
 * privileges and core dumps, and will die with the supervisor; a process that isn't root does only
 * that. Returns 0, or a vi_err with a sentence in why. */
int peer_child_prepare(const char *user, const char *group, char *why, size_t why_size);

/* Makes a folder with this mode and owner, and its parent if that is missing. An existing folder
 * gets them, too, unless it is the root folder or has the sticky bit, as /tmp has. Symbolic links
 * aren't followed. Returns 0, or a vi_err with a sentence in why that says what to do. */
int make_owned_folder(const char *path, unsigned mode, const char *user, const char *group,
                      char *why, size_t why_size);

#endif
