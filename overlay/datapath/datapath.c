/* Starts and stops the data path's threads, and gives them new tables, keys and TAPs. See
 * datapath.h and internal.h.
 *
 * Each thread waits with epoll for its TAP queues, its sockets and an eventfd. */
#include "overlay/datapath/datapath.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <sched.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "overlay/datapath/internal.h"
#include "overlay/datapath/urgency.h"
#include "overlay/datapath/udp.h"
#include "peer/base/file.h"

/* a value in epoll's data: lower ones are TAPs, and this and higher ones are the lanes' sockets */
#define SOCKET SWITCH_ENVS
#define POKE   (SOCKET + DATAPATH_LANES)

/* ---- replaced things ---- */

static bool quiet(const struct datapath *d, uint64_t epoch)
{
    for (unsigned i = 0; i < d->threads; i++) {
        uint64_t in = d->worker[i] ? atomic_load(&d->worker[i]->epoch) : 0;
        if (in && in < epoch)
            return false;
    }
    return true;
}

static void reclaim(struct datapath *d)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < d->n_retired; i++) {
        struct retired *r = &d->retired[i];
        if (quiet(d, r->epoch))
            r->end(d, r->what);
        else
            d->retired[kept++] = *r;
    }
    d->n_retired = kept;
}

/* A batch takes microseconds, unless its thread has to wait for a CPU. */
static void wait_quiet(struct datapath *d, uint64_t epoch)
{
    struct timespec t = {.tv_nsec = 50000};
    while (!quiet(d, epoch))
        nanosleep(&t, NULL);
}

void datapath_synchronize(struct datapath *d)
{
    wait_quiet(d, atomic_fetch_add(&d->epoch, 1) + 1);
    reclaim(d);
}

void datapath_retire(struct datapath *d, void (*end)(struct datapath *d, void *what), void *what)
{
    if (d->n_retired == RETIRED)
        datapath_synchronize(d);
    d->retired[d->n_retired++] = (struct retired){atomic_fetch_add(&d->epoch, 1) + 1, end, what};
    reclaim(d);
}

static void table_end(struct datapath *d, void *what)
{
    (void)d;
    switch_table_free(what);
}

void datapath_set_table(struct datapath *d, struct switch_table *t)
{
    pthread_mutex_lock(&d->owner);
    t = atomic_exchange(&d->table, t);
    if (t)
        datapath_retire(d, table_end, t);
    pthread_mutex_unlock(&d->owner);
    if (atomic_load(&d->holds.filter)) /* held frames may follow their guest now */
        datapath_poke(d->worker[0]);
}

/* ---- a thread ---- */

void datapath_poke(struct worker *w)
{
    uint64_t one = 1;
    (void)!write(w->event, &one, sizeof one);
}

/* Do more datagrams fail than chance explains? Then the kernel may join them wrongly. */
static void judge_gro(struct worker *w)
{
    uint64_t good = atomic_load(&w->n.rx_packets), bad = atomic_load(&w->n.rx_auth);
    if (w->now < w->judge_at)
        return;
    w->judge_at = w->now + VI_SEC;
    if (w->gro && health_report(&w->gro_health, w->now, good - w->gro_good, bad - w->gro_bad)) {
        rx_gro(w, false);
        count(&w->n.gro_off, 1);
    } else if (!w->gro && w->d->offload.gro && health_ok(&w->gro_health, w->now))
        rx_gro(w, true);
    w->gro_good = good;
    w->gro_bad = bad;
}

#define EVENTS 16

static int wait_for_work(struct worker *w, struct epoll_event ev[EVENTS])
{
    vi_time next = w->next_tick < w->next_hold ? w->next_tick : w->next_hold;
    int ms;

    if (fair_has_turn(&w->out) || fair_has_turn(&w->in)) {
        ms = 0;
    } else if (!fair_is_empty(&w->out)) {
        /* Flows wait for their link, and for less than the milliseconds that epoll knows. */
        struct pollfd any = {.fd = w->epoll, .events = POLLIN};
        vi_time left = w->unpark_at - vi_clock_boottime();
        (void)ppoll(&any, 1, &(struct timespec){.tv_nsec = left > 0 ? left * 1000 : 0}, NULL);
        ms = 0;
    } else if (next == VI_NEVER) {
        ms = -1;
    } else {
        /* w->now is a turn old, which is precise enough and saves reading the clock */
        ms = next <= w->now ? 0 : (int)((next - w->now + VI_MSEC - 1) / VI_MSEC);
    }
    return epoll_wait(w->epoll, ev, EVENTS, ms);
}

static bool has_event(const struct epoll_event *ev, int n, uint32_t what)
{
    for (int i = 0; i < n; i++)
        if (ev[i].data.u32 == what)
            return true;
    return false;
}

/* What may be light comes first, and each step that is long comes after all short ones. */
static void carry(struct worker *w, const struct epoll_event *ev, int n)
{
    if (has_event(ev, n, SOCKET + LIGHT))
        rx_socket(w, LIGHT);
    for (int i = 0; i < n; i++)
        if (ev[i].data.u32 < SOCKET)
            out_read(w, ev[i].data.u32);
    in_turn(w);
    out_turn(w);
    if (has_event(ev, n, SOCKET + HEAVY))
        rx_socket(w, HEAVY);
}

static void batch(struct worker *w, const struct epoll_event *ev, int n)
{
    uint64_t value;
    /* This is read before the tables, because a poke may be about a new one. */
    bool poked = has_event(ev, n, POKE) && read(w->event, &value, sizeof value) > 0;
    bool is_first = w->index == 0;

    w->table = atomic_load(&w->d->table);
    w->keyring = atomic_load(&w->d->keyring);
    w->taps = atomic_load(&w->d->taps);
    carry(w, ev, n);
    if (poked)
        via_receive(w);
    if (is_first && (poked || w->now >= w->next_hold))
        w->next_hold = hold_turn(w);

    if (w->now >= w->next_tick || (poked && is_first)) {
        w->next_tick = is_first ? path_tick(w) : VI_NEVER;
        judge_gro(w);
    }
    if (n > 0 && w->next_tick > w->now + VI_SEC)
        /* there is traffic: look again in a second; after a quiet second, don't */
        w->next_tick = w->now + VI_SEC;
    if (w->next_tick == VI_NEVER)
        parcels_trim(&w->parcels);
}

/* A thread can give its priority up, but only root can give it one. So the owner has to ask. */
static void keep_urgency(struct worker *w, struct urgency *u)
{
    struct timespec t;
    if (!urgency_is_due(u, w->now) || clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t))
        return;

    bool has_priority = sched_getscheduler(0) == SCHED_FIFO;
    urgency_look(u, w->now, t.tv_sec * VI_SEC + t.tv_nsec / 1000);
    if (has_priority && !u->is_urgent) {
        (void)sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){0});
    } else if (!has_priority && urgency_asks(u)) {
        atomic_store(&w->wants_priority, true);
        w->d->cfg.wake(w->d->cfg.arg);
    }
}

void datapath_collect_urgent(struct datapath *d, void (*each)(void *arg, pid_t thread), void *arg)
{
    for (unsigned i = 0; i < d->threads; i++)
        if (atomic_exchange(&d->worker[i]->wants_priority, false))
            each(arg, atomic_load(&d->worker[i]->tid));
}

static double urgent_share(const struct datapath *d)
{
    cpu_set_t allowed;
    unsigned cpus =
        sched_getaffinity(0, sizeof allowed, &allowed) ? d->threads : (unsigned)CPU_COUNT(&allowed);

    return cpus < d->threads ? URGENCY_SHARE * cpus / d->threads : URGENCY_SHARE;
}

static void *run(void *arg)
{
    struct worker *w = arg;
    struct urgency urgency = {.share = urgent_share(w->d)};
    struct epoll_event ev[EVENTS];
    atomic_store(&w->tid, gettid());
    while (!atomic_load(&w->d->ending)) {
        int n = wait_for_work(w, ev);
        w->now = vi_clock_boottime();
        atomic_store(&w->epoch, atomic_load(&w->d->epoch));
        batch(w, ev, n < 0 ? 0 : n);
        atomic_store(&w->epoch, 0);
        if (w->d->cfg.is_urgent)
            keep_urgency(w, &urgency);
    }
    return NULL;
}

static bool watch(struct worker *w, int fd, uint32_t what)
{
    struct epoll_event ev = {.events = EPOLLIN, .data.u32 = what};
    return epoll_ctl(w->epoll, EPOLL_CTL_ADD, fd, &ev) == 0;
}

static struct worker *worker_make(struct datapath *d, unsigned index)
{
    struct worker *w = calloc(1, sizeof *w);
    if (!w)
        return NULL;
    w->d = d;
    w->index = index;
    w->next_tick = w->next_hold = VI_NEVER;
    fair_init(&w->out, &w->parcels);
    fair_init(&w->in, &w->parcels);
    w->reading = parcel_new(&w->parcels, PARCEL_MOST);
    w->epoll = epoll_create1(EPOLL_CLOEXEC);
    w->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    d->worker[index] = w;
    if (!w->reading || w->epoll < 0 || w->event < 0 || !watch(w, w->event, POKE))
        return NULL;
    for (unsigned lane = 0; lane < d->lanes; lane++) {
        w->udp_fd[lane] = d->cfg.udp_fd[index * d->lanes + lane];
        if (!watch(w, w->udp_fd[lane], SOCKET + lane))
            return NULL;
        udp_never_fragment(w->udp_fd[lane]);
    }
    rx_gro(w, d->offload.gro);
    return w;
}

static void worker_join(struct worker *w)
{
    if (!w || !w->running)
        return;
    datapath_poke(w);
    pthread_join(w->thread, NULL);
}

static void worker_end(struct worker *w)
{
    if (!w)
        return;
    file_close(w->epoll);
    file_close(w->event);
    fair_clear(&w->out);
    fair_clear(&w->in);
    parcels_trim(&w->parcels);
    free(w->reading);
    free(w->injected);
    free(w);
}

/* ---- the whole ---- */

struct datapath *datapath_start(const struct datapath_config *cfg)
{
    struct datapath *d = calloc(1, sizeof *d);
    bool good = d != NULL;
    if (!d)
        return NULL;
    d->cfg = *cfg;
    d->threads = cfg->threads ? cfg->threads : 1;
    if (d->threads > DATAPATH_THREADS)
        d->threads = DATAPATH_THREADS;
    d->lanes = cfg->lanes == DATAPATH_LANES ? DATAPATH_LANES : 1;
    d->limits = cfg->limits.all > 0 ? cfg->limits : forward_defaults;
    d->limits.bytes = cfg->limits.bytes;
    randombytes_buf(&d->seed, sizeof d->seed);
    if (cfg->path_bytes)
        d->cfg.path_bytes = cfg->path_bytes < PMTU_MIN    ? PMTU_MIN
                            : cfg->path_bytes > PATH_MOST ? PATH_MOST
                                                          : cfg->path_bytes;
    atomic_init(&d->epoch, 1);
    pthread_mutex_init(&d->owner, NULL);
    pthread_mutex_init(&d->mail, NULL);
    pthread_mutex_init(&d->holds.lock, NULL);
    pthread_mutex_init(&d->saved.lock, NULL);
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        pthread_mutex_init(&d->rates_lock[i], NULL);
    outlets_open(d);
    if (!cfg->no_gso)
        datapath_selftest(&d->offload);
    for (unsigned i = 0; i < d->threads; i++)
        good = worker_make(d, i) && good;
    for (unsigned i = 0; good && i < d->threads; i++)
        good = d->worker[i]->running =
            pthread_create(&d->worker[i]->thread, NULL, run, d->worker[i]) == 0;
    if (good)
        return d;
    datapath_stop(d);
    return NULL;
}

void datapath_stop(struct datapath *d)
{
    if (!d)
        return;
    atomic_store(&d->ending, true);
    for (unsigned i = 0; i < d->threads; i++) /* all of them first, because they poke each other */
        worker_join(d->worker[i]);
    for (unsigned i = 0; i < d->threads; i++) {
        worker_end(d->worker[i]);
        d->worker[i] = NULL;
    }
    reclaim(d);
    taps_free(d);
    via_free(d);
    holds_free(d);
    free(d->saved.guest);
    outlets_close(d);
    keys_free(d);
    switch_table_free(atomic_load(&d->table));
    pthread_mutex_destroy(&d->owner);
    pthread_mutex_destroy(&d->mail);
    pthread_mutex_destroy(&d->holds.lock);
    pthread_mutex_destroy(&d->saved.lock);
    for (unsigned i = 0; i < SWITCH_ENVS; i++)
        pthread_mutex_destroy(&d->rates_lock[i]);
    free(d);
}

static void add_counters(struct datapath_counters *out, struct counters *c)
{
#define X(name) out->name += atomic_load_explicit(&c->name, memory_order_relaxed);
    DATAPATH_COUNTERS(X)
#undef X
    for (unsigned i = 0; i < FORWARD_REASONS; i++)
        out->dropped[i] += atomic_load_explicit(&c->dropped[i], memory_order_relaxed);
}

void datapath_counters(struct datapath *d, struct datapath_counters *out)
{
    memset(out, 0, sizeof *out);
    pthread_mutex_lock(&d->owner);
    add_counters(out, &d->n);
    for (unsigned i = 0; i < d->threads; i++)
        add_counters(out, &d->worker[i]->n);
    pthread_mutex_unlock(&d->owner);
}

void datapath_state(struct datapath *d, struct datapath_state *out)
{
    struct taps *t;
    *out = (struct datapath_state){
        .threads = d->threads, .gso = d->offload.gso, .gro = d->offload.gro};
    pthread_mutex_lock(&d->owner);
    t = atomic_load(&d->taps);
    for (unsigned i = 0; t && i < SWITCH_ENVS; i++) {
        out->taps += t->tap[i].n > 0;
        out->taps_vnet += t->tap[i].n > 0 && t->tap[i].vnet;
    }
    pthread_mutex_unlock(&d->owner);
}
