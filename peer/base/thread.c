#include "peer/base/thread.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "peer/base/array.h"
#include "peer/base/err.h"

#define STACK (512U << 10) /* the C library's resolver and its modules need most */

int vi_thread_start(pthread_t *t, void *(*run)(void *), void *arg)
{
    static const int crashes[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
    pthread_attr_t attr;
    sigset_t all, before;
    int err;
    sigfillset(&all);
    for (unsigned i = 0; i < ARRAY_SIZE(crashes); i++)
        sigdelset(&all, crashes[i]); /* else the kernel ends the process without its trace */
    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    err = pthread_create(t, &attr, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attr);
    return err ? VI_ENOMEM : 0;
}

void vi_thread_background(const char *name)
{
    (void)prctl(PR_SET_NAME, name);
    if (getpriority(PRIO_PROCESS, 0) < 0) /* on Linux: the thread's */
        (void)setpriority(PRIO_PROCESS, 0, 0);
}
