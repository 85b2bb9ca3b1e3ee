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

bool waiting_tick(const struct awaited *command)
{
    if (!mine.hook || mine.runs)
        return true;
    mine.runs = true;
    bool goes_on = mine.hook(mine.arg, command);
    mine.runs = false;
    return goes_on;
}

void waiting_end(void)
{
    (void)waiting_tick(NULL);
}
