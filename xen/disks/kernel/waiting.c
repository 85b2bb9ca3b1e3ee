/* See waiting.h. */
#include "xen/disks/kernel/waiting.h"

#include <stdbool.h>
#include <stddef.h>

static _Thread_local struct {
    waiting_hook *hook;
    void *arg;
    bool runs;
} mine;

void waiting_set_hook(waiting_hook *hook, void *arg)
{
    mine.hook = hook;
    mine.arg = arg;
}

void waiting_tick(const struct awaited *command)
{
    if (!mine.hook || mine.runs)
        return;
    mine.runs = true;
    mine.hook(mine.arg, command);
    mine.runs = false;
}

void waiting_end(void)
{
    waiting_tick(NULL);
}
