/* Tells AddressSanitizer of the tasks' stacks, and of the memory that killed processes had. */
#include "tests/sim/orders/orders.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#include <sanitizer/lsan_interface.h>

static const void *real_stack;
static size_t real_size;
static bool ignores_leaks;

/* All local variables must be on the tasks' own stacks, for sanitizer_drop_stack(). */
const char *__asan_default_options(void)
{
    return "detect_stack_use_after_return=0";
}

void sanitizer_leave(const void *to_stack, size_t size)
{
    __sanitizer_start_switch_fiber(NULL, to_stack ? to_stack : real_stack,
                                   to_stack ? size : real_size);
}

/* The first change leaves the real stack. */
void sanitizer_arrive(void)
{
    if (real_stack)
        __sanitizer_finish_switch_fiber(NULL, NULL, NULL);
    else
        __sanitizer_finish_switch_fiber(NULL, &real_stack, &real_size);
}

void *sanitizer_keep(void *block)
{
    __lsan_ignore_object(block);
    return block;
}

void sanitizer_allow(const void *start, size_t size)
{
    __asan_unpoison_memory_region(start, size);
}

void sanitizer_drop_stack(void *stack, size_t size, const char *used_from)
{
    size_t used = (size_t)((char *)stack + size - used_from);

    sanitizer_allow(used_from, used);
    (void)sanitizer_keep(memcpy(zeroed(used, 1), used_from, used));
}

void sanitizer_ignore_leaks(bool ignore)
{
    if (ignore != ignores_leaks)
        (ignore ? __lsan_disable : __lsan_enable)();
    ignores_leaks = ignore;
}

#else

void sanitizer_leave(const void *to_stack, size_t size)
{
    (void)to_stack, (void)size;
}

void sanitizer_arrive(void)
{
}

void *sanitizer_keep(void *block)
{
    return block;
}

void sanitizer_allow(const void *start, size_t size)
{
    (void)start, (void)size;
}

void sanitizer_drop_stack(void *stack, size_t size, const char *used_from)
{
    (void)stack, (void)size, (void)used_from;
}

void sanitizer_ignore_leaks(bool ignore)
{
    (void)ignore;
}

#endif
