/* Runs one hook for one event. */
#ifndef PEER_WATCH_HOOK_RUN_H
#define PEER_WATCH_HOOK_RUN_H

/* input: a file that the hook can read from its standard input, from the beginning. kind, host: for
 * its environment. The hook is a process group of its own, and nothing of it is left afterwards.
 * What it prints goes to the log. */
struct hook_order {
    const char *path, *kind, *host;
    int input;
    long timeout_s;
};

enum hook_end { HOOK_DONE, HOOK_FAILED, HOOK_KILLED };

enum hook_end hook_run(const struct hook_order *o);
/* Ends the hook that runs just now. A signal handler may call it. */
void hook_run_end(void);

#endif
