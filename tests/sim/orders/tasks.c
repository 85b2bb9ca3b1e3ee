/* Coroutines on virtual time. One runs until it waits, and no time passes meanwhile. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "tests/sim/orders/orders.h"

#define STACK       (8UL << 20) /* as a process has; only what is used takes up memory */
#define GUARD       4096
#define WAKE_LEAST  10 /* microseconds; a drawn delay shuffles the order of threads */
#define WAKE_SPREAD 100
#define HOLD_MOST   (VI_SEC / 10)

static struct task *running;
static jmp_buf engine;
static ucontext_t first; /* As a local variable, it would leave ASan's guards on the real stack. */

/* All daemons share the program's static variables. So while one waits within a callback, as for a
 * thread, the others' loops wait for it. Not for long, since it may have been stalled. */
static struct {
    const struct task *by;
    vi_time until;
} hold;

/* Those of ended tasks, whose pages needn't be cleared again. */
static void **spare_stacks;
static unsigned n_spare_stacks;

struct task *task_here(void)
{
    return running;
}

struct process *process_here(void)
{
    return running ? running->process : &lab.self;
}

static void *take_stack(void)
{
    if (n_spare_stacks)
        return spare_stacks[--n_spare_stacks];

    void *stack = mmap(NULL, STACK, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED || mprotect(stack, GUARD, PROT_NONE))
        abort();
    return stack;
}

static void release_stack(struct task *t)
{
    if (!t->stack)
        return;

    sanitizer_drop_stack(t->stack, STACK, t->stack_end);
    *APPEND(spare_stacks, n_spare_stacks) = t->stack;
    t->stack = NULL;
}

/* ---- turns ---- */

void task_kill(struct task *t)
{
    assert(!t->has_ended);
    t->has_ended = true;
    t->turn++;
    LIST_REMOVE(t, link);
    if (t->joiner)
        task_wake(t->joiner);
    if (t != running)
        release_stack(t);
}

static _Noreturn void return_to_engine(void)
{
    running->stack_end = __builtin_frame_address(0);
    sanitizer_leave(NULL, 0);
    _longjmp(engine, 1);
}

void task_leave(void)
{
    assert(running->has_ended);
    return_to_engine();
}

static void task_main(void)
{
    sanitizer_arrive();
    running->result = running->run(running->arg);
    task_kill(running);
    task_leave();
}

/* Only the first turn needs a context. swapcontext() would ask the kernel for the signal mask in
 * each later one. */
static void enter(struct task *t)
{
    if (!t->has_begun)
        t->stack = take_stack();
    sanitizer_leave(t->stack, STACK);
    if (t->has_begun)
        _longjmp(t->place, 1);

    t->has_begun = true;
    getcontext(&first);
    first.uc_stack = (stack_t){.ss_sp = t->stack, .ss_size = STACK};
    first.uc_link = NULL;
    makecontext(&first, task_main, 0);
    setcontext(&first);
}

static bool is_loop_of_daemon(const struct task *t)
{
    return t->process->role == ROLE_DAEMON && t == t->process->main;
}

static bool is_held_up(const struct task *t)
{
    return is_loop_of_daemon(t) && hold.by && hold.by != t && !hold.by->has_ended &&
           lab_now() < hold.until;
}

static void note_hold(const struct task *t)
{
    if (!is_loop_of_daemon(t))
        return;
    if (t->is_between_callbacks && hold.by == t) {
        hold.by = NULL;
    } else if (!t->is_between_callbacks && hold.by != t) {
        hold.by = t;
        hold.until = lab_now() + HOLD_MOST;
    }
}

static void take_turn(void *task, struct world *w, uint64_t turn)
{
    struct task *t = task;

    assert(!running);
    if (t->turn != turn)
        return;
    if (t->process->stalled_until > lab_now()) {
        world_at(w, t->process->stalled_until, take_turn, t, turn);
        return;
    }
    if (is_held_up(t)) {
        world_at(w, lab_now() + lab.daemon_tick, take_turn, t, turn);
        return;
    }

    t->turn++;
    running = t;
    process_enter(t->process);
    if (!_setjmp(engine))
        enter(running);
    sanitizer_arrive();

    if (running->has_ended)
        release_stack(running);
    running = NULL;
    process_enter(&lab.self);
    blocking_look();
}

/* A daemon's turn is dear. So it takes at once what has come within a tick, as on a busy host. */
static void schedule(struct task *t, vi_time at)
{
    if (is_loop_of_daemon(t) && t->is_between_callbacks)
        at += lab.daemon_tick - (at + t->process->host->booted) % lab.daemon_tick;
    world_at(lab.world, at, take_turn, t, t->turn);
}

void task_wake(struct task *t)
{
    vi_time delay = WAKE_LEAST + vi_rng_below(world_rng(lab.world), WAKE_SPREAD);

    if (!t->has_ended)
        schedule(t, lab_now() + delay);
}

void task_wait(vi_time until)
{
    int own_errno = errno;

    assert(running && !process_is_forked());
    note_hold(running);
    if (until != VI_NEVER)
        schedule(running, until > lab_now() ? until : lab_now());
    if (!_setjmp(running->place))
        return_to_engine();
    sanitizer_arrive();
    errno = own_errno;
}

void task_sleep(vi_time span)
{
    vi_time until = lab_now() + span;

    do
        task_wait(until);
    while (lab_now() < until);
}

/* ---- life ---- */

/* The engine may still have turns for a task that has ended, so its few bytes are never freed. */
struct task *task_begin(struct process *p, void *(*run)(void *arg), void *arg)
{
    struct task *t = sanitizer_keep(zeroed(1, sizeof *t));

    assert(!p->has_ended);
    *t = (struct task){.process = p, .run = run, .arg = arg};
    LIST_INSERT_HEAD(&p->tasks, t, link);
    task_wake(t);
    return t;
}

void *task_join(struct task *t)
{
    t->joiner = running;
    while (!t->has_ended)
        task_wait(VI_NEVER);
    return t->result;
}
