/* Machines, their daemons as coroutines, and their disks. See machine.h. */
#include "tests/sim/machines/machine.h"

#include <dirent.h>
#include <fcntl.h>
#include <malloc.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/daemon/peer.h"

#define STACK     (8UL << 20)    /* as a process has; only what is used takes up memory */
#define FIRMWARE  (40 * VI_SEC)  /* from power on until the daemon starts, on its own clock */
#define READ_SOON (50 * VI_MSEC) /* a datagram waits for the process that long at most */
#define AGAIN     (2 * VI_SEC)   /* systemd starts a daemon again that has ended */
#define YEAR_2026 ((vi_time)1767225600 * VI_SEC)

struct machines *machines_now;

vi_time machine_wall(const struct machine *m)
{
    return YEAR_2026 + world_now(m->all->w) + m->wall;
}

/* ---- the process ---- */

struct process *process_here(void)
{
    return machines_now->here->p;
}

/* ASan must know which stack is in use. It tells where the one is that was left. */
#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#define LEAVE(from, to)                                                                            \
    __sanitizer_start_switch_fiber(&(from)->fake_stack, (to)->stack, (to)->stack_size)
#define ARRIVE(at, from)                                                                           \
    __sanitizer_finish_switch_fiber((at)->fake_stack, &(from)->stack, &(from)->stack_size)
#else
#define LEAVE(from, to)  ((void)0)
#define ARRIVE(at, from) ((void)0)
#endif

/* swapcontext() would ask the kernel for the signal mask each time. */
static void change(struct place *from, struct place *to)
{
    LEAVE(from, to);
    if (!_setjmp(from->jump))
        _longjmp(to->jump, 1);
    ARRIVE(from, to);
}

static void enter(struct process *p)
{
    struct place *from = &p->m->all->main;

    p->entered = true;
    LEAVE(from, &p->here);
    if (!_setjmp(from->jump))
        setcontext(&p->first);
    ARRIVE(from, &p->here);
}

static vi_time ahead(const struct machine *m)
{
    return FIRMWARE - m->booted + (m->p ? m->p->passed : 0);
}

vi_time machine_boottime(const struct machine *m)
{
    return world_now(m->all->w) + ahead(m);
}

vi_time process_now(void)
{
    const struct machine *m = machines_now->here;
    return world_now(machines_now->w) + (m ? ahead(m) : 0);
}

void process_wait(vi_time at)
{
    struct process *p = process_here();
    if (p->dead) {
        p->passed += at > process_now() ? at - process_now() : 0;
        return;
    }
    p->wake = at;
    change(&p->here, &p->m->all->main);
}

static void resume(struct process *p)
{
    struct machines *all = p->m->all;
    struct machine *before = all->here;
    all->here = p->m;
    if (p->entered)
        change(&all->main, &p->here);
    else
        enter(p);
    all->here = before;
}

static void run(void)
{
    struct process *p = process_here();
    ARRIVE(&p->here, &p->m->all->main);
    p->status = daemon_main(&p->cfg, -1, -1);
    p->ended = true;
    change(&p->here, &p->m->all->main);
}

static void configure(const struct machine *m, struct config *c)
{
    config_defaults(c);
    snprintf(c->state_dir, sizeof c->state_dir, "%s", m->dir);
    snprintf(c->agent_dir, sizeof c->agent_dir, "%s", m->dir);
    snprintf(c->run_dir, sizeof c->run_dir, "%s", m->dir);
    snprintf(c->socket, sizeof c->socket, "%s/sock", m->dir);
    c->port = MACHINE_PORT;
    c->probe_interval = 10000;
    c->overlay_threads = 1;
    c->events_kept = 50;
    snprintf(c->mode, sizeof c->mode, "auto");
}

/* ---- what happens in a while ---- */

void process_later(vi_time delay, later_fn *fn, void *arg, const void *owner)
{
    struct process *p = process_here();
    *APPEND(p->later, p->laters) =
        (struct later){process_now() + delay, p->order++, fn, arg, owner};
}

static unsigned first_of(const struct process *p)
{
    unsigned first = 0;
    for (unsigned i = 1; i < p->laters; i++)
        if (p->later[i].at < p->later[first].at ||
            (p->later[i].at == p->later[first].at && p->later[i].order < p->later[first].order))
            first = i;
    return first;
}

vi_time process_next_later(const struct process *p)
{
    return p->laters ? p->later[first_of(p)].at : VI_NEVER;
}

bool process_run_later(struct process *p)
{
    unsigned i = p->laters ? first_of(p) : 0;
    struct later l;
    if (!p->laters || p->later[i].at > process_now())
        return false;
    l = p->later[i];
    p->later[i] = p->later[--p->laters];
    l.fn(l.arg, false);
    return true;
}

void process_drop(struct process *p, const void *owner)
{
    for (unsigned i = 0; i < p->laters;) {
        struct later l = p->later[i];
        if (owner && l.owner != owner) {
            i++;
            continue;
        }
        p->later[i] = p->later[--p->laters];
        l.fn(l.arg, true);
        i = 0;
    }
}

/* ---- for the engine ---- */

static void *start(void *arg, unsigned n, vi_time now)
{
    struct machines *all = arg;
    struct machine *m = &all->m[n];
    struct process *p = zeroed(1, sizeof *p);
    (void)now;
    p->m = m;
    m->p = p;
    m->started++;
    p->stack = mmap(NULL, STACK, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (p->stack == MAP_FAILED)
        abort();
    configure(m, &p->cfg);
    getcontext(&p->first);
    p->here.stack = p->first.uc_stack.ss_sp = p->stack;
    p->here.stack_size = p->first.uc_stack.ss_size = STACK;
    p->first.uc_link = NULL;
    makecontext(&p->first, run, 0);
    p->wake = machine_boottime(m);
    return p;
}

static void stop(void *node)
{
    struct process *p = node;
    p->dead = true;
    for (unsigned i = 0; i < 1000 && !p->ended; i++)
        resume(p);
    if (!p->ended)
        abort(); /* it waits for something that never comes */
    munmap(p->stack, STACK);
    p->m->p = NULL;
    free(p->later);
    free(p);
}

static void again(void *arg, struct world *w, uint64_t n)
{
    struct machines *all = arg;
    (void)w;
    machine_start(&all->m[n]);
}

static void tick(void *node, vi_time now)
{
    struct process *p = node;
    struct machine *m = p->m;
    struct machines *all = m->all;
    (void)now;
    resume(p);
    if (!p->ended)
        return;
    m->ended_with = p->status;
    world_crash(all->w, m->n);
    world_at(all->w, world_now(all->w) + AGAIN, again, all, m->n);
}

static void wake_soon(struct machine *m)
{
    m->p->wake = sooner(m->p->wake, machine_boottime(m) + READ_SOON);
}

void machine_wake(struct machine *m)
{
    if (!m->p)
        return;
    wake_soon(m);
    world_touch(m->all->w, m->n);
}

static void deliver(void *node, vi_time now, unsigned from, const uint8_t *data, size_t len)
{
    struct process *p = node;
    struct datagram *d;
    (void)now, (void)from;
    if (queue_count(&p->in) == SOCKET_WAITS || len < sizeof d->from)
        return;
    d = queue_push(&p->in, "socket");
    memcpy(&d->from, data, sizeof d->from);
    d->len = (uint16_t)(len - sizeof d->from);
    memcpy(d->data, data + sizeof d->from, d->len);
    wake_soon(p->m);
}

static vi_time deadline(const void *node)
{
    const struct process *p = node;
    vi_time at = p->wake == VI_NEVER ? VI_NEVER : p->wake - ahead(p->m), tick = p->m->all->tick;
    if (at == VI_NEVER)
        return at;
    if (queue_count(&p->in))
        tick = sooner(tick, READ_SOON);
    return (at / tick + 1) * tick;
}

/* ---- power ---- */

void machine_start(struct machine *m)
{
    if (m->powered)
        world_start(m->all->w, m->n);
}

void machine_kill(struct machine *m)
{
    world_crash(m->all->w, m->n);
}

bool machine_is_up(const struct machine *m)
{
    return m && m->p && m->p->methods;
}

struct sim_guest *machine_guest(const struct machine *m, const struct vi_id *uuid)
{
    return m->powered ? sim_model_by_uuid(m->guests, uuid) : NULL;
}

void machine_power_on(struct machine *m)
{
    struct sim_host_config c = {.cpus = 4, .total_kb = 16U << 20, .dom0_kb = 1U << 20};
    if (m->powered)
        return;
    m->powered = true;
    m->booted = world_now(m->all->w);
    vi_rng_id(&m->all->keys, &m->boot);
    c.boot_id = m->boot;
    m->guests = must_have(sim_model_new(&c, m->booted));
    machine_start(m);
}

void machine_power_off(struct machine *m)
{
    if (!m->powered)
        return;
    machine_kill(m);
    m->powered = false;
    sim_model_free(m->guests);
    m->guests = NULL;
    free(m->fence);
    m->fence = NULL;
}

/* ---- disks ---- */

static void copy_file(const char *from, const char *to)
{
    char b[65536];
    int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    ssize_t n;
    while (in >= 0 && out >= 0 && (n = read(in, b, sizeof b)) > 0)
        if (write(out, b, (size_t)n) != n)
            abort();
    close(in);
    close(out);
}

static void each_file(const char *dir, const char *to)
{
    char a[2 * MACHINE_PATH], b[2 * MACHINE_PATH];
    struct dirent *e;
    struct stat st;
    DIR *d = opendir(dir);
    while (d && (e = readdir(d))) {
        snprintf(a, sizeof a, "%.190s/%.190s", dir, e->d_name);
        snprintf(b, sizeof b, "%.190s/%.190s", to ? to : "", e->d_name);
        if (stat(a, &st) || !S_ISREG(st.st_mode))
            continue;
        if (to)
            copy_file(a, b);
        else
            unlink(a);
    }
    if (d)
        closedir(d);
}

void machine_wipe_disk(const char *dir)
{
    (void)mkdir(dir, 0700);
    each_file(dir, NULL);
}

void machine_copy_disk(const char *from, const char *to)
{
    machine_wipe_disk(to);
    each_file(from, to);
}

/* ---- all of them ---- */

static void random_bytes(void *out, const size_t len)
{
    vi_rng_bytes(&machines_now->keys, out, len);
}

static uint32_t random_number(void)
{
    return (uint32_t)vi_rng_u64(&machines_now->keys);
}

static const char *random_name(void)
{
    return "seeded";
}

static struct randombytes_implementation seeded = {
    .implementation_name = random_name, .random = random_number, .buf = random_bytes};

static void log_line(void *arg, enum vi_level level, const char *area, const char *text)
{
    const struct machines *all = arg;
    const struct machine *m = all->here;
    if (all->say)
        printf("%12.3f %-4s %u %s: %s\n", (double)world_now(all->w) / 1e6, m ? m->name : "", level,
               area, text);
}

/* The machines share one heap, whose pages they would only clear again. */
STAND_IN(int, malloc_trim, size_t pad)
{
    (void)pad;
    return 0;
}

struct machines *machines_new(uint64_t seed, unsigned n, const char *dir)
{
    struct machines *all = zeroed(1, sizeof *all);
    struct world_config c = {.seed = seed,
                             .nodes = n,
                             .net = {.delay_min = VI_MSEC, .delay_max = 5 * VI_MSEC},
                             .ops = {start, stop, deliver, tick, deadline},
                             .arg = all};
    if (n > MACHINES_MAX)
        abort();
    mallopt(M_MMAP_THRESHOLD, 64 << 20); /* so that no page is given back and cleared again */
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    machines_now = all;
    vi_rng_seed(&all->keys, 1);
    randombytes_set_implementation(&seeded);
    (void)vi_bucket("", 0); /* makes its key once, which must not depend on the first seed */
    vi_rng_seed(&all->keys, seed ^ 0x6d616368696e6573);
    vi_log_sink(log_line, all);
    all->w = world_new(&c);
    all->n = n;
    all->tick = 190 * VI_MSEC;
    for (unsigned i = 0; i < n; i++) {
        struct machine *m = &all->m[i];
        m->all = all;
        m->n = i;
        m->clock_kept = true;
        snprintf(m->name, sizeof m->name, "h%u", i + 1);
        snprintf(m->dir, sizeof m->dir, "%.150s/h%u", dir, i + 1);
        machine_wipe_disk(m->dir);
    }
    return all;
}

void machines_free(struct machines *all)
{
    for (unsigned i = 0; i < all->n; i++)
        machine_power_off(&all->m[i]);
    world_free(all->w);
    vi_log_sink(NULL, NULL);
    free(all);
    machines_now = NULL;
}
