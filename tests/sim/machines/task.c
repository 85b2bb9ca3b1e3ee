/* Tasks, and the clocks and sleeps of what they run. See terminal.h. */
#include <assert.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#include "tests/sim/machines/terminal.h"

#define STACK (8UL << 20) /* as a process has; only what is used takes up memory */

struct task {
    ucontext_t at, back;
    void (*run)(void *arg);
    void *arg, *stack;
    FILE *out;
    struct task *joiner;
    bool ended;
};

static struct task *running;
static FILE *own_stdout, *own_stderr;

struct task *task_here(void)
{
    return running;
}

static void print_to(FILE *out)
{
    stdout = out ? out : own_stdout;
    stderr = out ? out : own_stderr;
}

void task_print_to(FILE *out)
{
    running->out = out;
    print_to(out);
}

static void go_on(void *task, struct world *w, uint64_t unused)
{
    (void)w, (void)unused;
    assert(!running && !machines_now->here);

    running = task;
    own_stdout = stdout;
    own_stderr = stderr;
    print_to(running->out);
    swapcontext(&running->back, &running->at);
    print_to(NULL);
    running = NULL;
}

void task_wake(struct task *t, vi_time after)
{
    if (t)
        world_at(machines_now->w, world_now(machines_now->w) + after, go_on, t, 0);
}

void task_wait(void)
{
    assert(running && !machines_now->here);
    swapcontext(&running->at, &running->back);
}

void task_sleep(vi_time span)
{
    task_wake(running, span);
    task_wait();
}

static void task_main(void)
{
    running->run(running->arg);
    running->ended = true;
    task_wake(running->joiner, 0);
    task_wait();
}

struct task *task_begin(void (*run)(void *arg), void *arg)
{
    struct task *t = zeroed(1, sizeof *t);

    t->run = run;
    t->arg = arg;
    t->stack = mmap(NULL, STACK, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (t->stack == MAP_FAILED)
        abort();

    getcontext(&t->at);
    t->at.uc_stack = (stack_t){.ss_sp = t->stack, .ss_size = STACK};
    makecontext(&t->at, task_main, 0);
    task_wake(t, 0);
    return t;
}

bool task_has_ended(const struct task *t)
{
    return t->ended;
}

void task_join(struct task *t)
{
    if (!t->ended) {
        t->joiner = running;
        task_wait();
    }
    munmap(t->stack, STACK);
    free(t);
}

/* ---- time, as the client sees it ---- */

STAND_IN(int, nanosleep, const struct timespec *t, struct timespec *left)
{
    if (!running)
        return __real_nanosleep(t, left);

    task_sleep(t->tv_sec * VI_SEC + t->tv_nsec / 1000);
    return 0;
}

STAND_IN(int, clock_gettime, clockid_t clock, struct timespec *t)
{
    if (!running)
        return __real_clock_gettime(clock, t);

    vi_time now = clock == CLOCK_REALTIME ? vi_clock_wall() : world_now(machines_now->w);
    *t = (struct timespec){now / VI_SEC, now % VI_SEC * 1000};
    return 0;
}

STAND_IN(time_t, time, time_t *out)
{
    if (!running)
        return __real_time(out);

    time_t now = vi_clock_wall() / VI_SEC;
    if (out)
        *out = now;
    return now;
}
