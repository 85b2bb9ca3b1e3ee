/* Whole hosts on virtual time: the program's own daemons, agents and commands, with libuv, SQLite
 * and the simulated hypervisor, all in one thread. Each of their threads is a coroutine here. The
 * linker leads the calls by which they would wait, read a clock or reach a network to these files
 * (each has a STAND_IN). README.md has the design. */
#ifndef TESTS_SIM_ORDERS_H
#define TESTS_SIM_ORDERS_H

#include <setjmp.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <uv.h>

#include "overlay/overlay.h"
#include "peer/common/keys/keys.h"
#include "tests/sim/engine/world.h"

#define HOSTS_MOST       48
#define HOST_PATH        200
#define HOST_PORT        7411
#define DESCRIPTORS_MOST 16384

struct sqlite3;
struct datagram;

/* ---- what exists ---- */

enum role { ROLE_LAB, ROLE_AGENT, ROLE_DAEMON, ROLE_COMMAND };

/* It is never freed, so a pointer to it always says whether it has ended. */
struct process {
    enum role role;
    struct host *host; /* NULL for ROLE_LAB */
    LIST_HEAD(, task) tasks;
    struct task *main, *awaited_by;
    bool has_ended;
    int status;
    vi_time stalled_until;

    struct sqlite3 **databases; /* that are open */
    unsigned n_databases;

    /* Of a daemon: SIGTERM comes through this. */
    uv_async_t *terminator;

    /* Of a command. */
    FILE *output;
    char **variables; /* "NAME=VALUE", up to NULL */
    void *statics;    /* its copy of the client's static variables */
};

struct host {
    unsigned n;
    char name[CERT_NAME_MAX + 1], dir[HOST_PATH];
    struct mesh_addr at;
    struct seed seed; /* by which other hosts first find it */

    bool has_power;
    unsigned boots;
    vi_time booted;
    vi_time clock_error; /* of its wall clock, which NTP keeps only while this is 0 */
    bool is_disk_full;
    struct process *agent, *daemon; /* NULL: it doesn't run */
    int to_agent;                   /* the supervisor's end of the control channel */

    bool is_deaf_to[HOSTS_MOST];
    double loss; /* of its datagrams, beside that of the network */
    int inbox;   /* is readable while datagrams wait; -1: no socket is open */
    STAILQ_HEAD(, datagram) datagrams;
    unsigned n_datagrams;
};

enum name_server { NAMES_WORK, NAMES_FAIL, NAMES_SILENT };

struct lab {
    struct world *world;
    struct process self;
    struct host host[HOSTS_MOST];
    unsigned n_hosts;
    vi_time longest_delay; /* of the network */
    double loss;
    enum name_server names;
    vi_time daemon_tick; /* A daemon takes at once what has come within this time. */
    vi_time timer_tick;  /* Timers of event loops expire only at its multiples. 0: at any time. */
};

extern struct lab lab;

/* lab.c: makes the lab, once in a process. Returns false after it has said why that fails. */
bool lab_open(uint64_t seed);

static inline vi_time lab_now(void)
{
    return world_now(lab.world);
}

/* ---- tasks.c: the threads of all processes ---- */

struct task {
    struct process *process;
    LIST_ENTRY(task) link;
    void *(*run)(void *arg);
    void *arg, *result, *stack;
    jmp_buf place;
    char *stack_end; /* while it waits, it uses its stack from here up */
    uint64_t turn;   /* rises whenever it goes on, so that other calls to wake it lapse */
    bool has_begun, has_ended;
    bool is_between_callbacks; /* of its event loop */
    struct task *joiner;
    struct task *next_waiter; /* at a mutex or a condition */
    unsigned busy_turns;      /* of its event loop, since it last had to wait */
};

/* NULL between two turns. */
struct task *task_here(void);
struct process *process_here(void);

/* It begins in a moment. */
struct task *task_begin(struct process *p, void *(*run)(void *arg), void *arg);
void *task_join(struct task *t);
/* Ends the present wait of that task in a moment, whose length the seed draws. */
void task_wake(struct task *t);
/* Waits until somebody wakes it, or until that time, which may be VI_NEVER. */
void task_wait(vi_time until);
void task_sleep(vi_time span);
/* Ends it where it stands. If it is task_here(), that goes on until task_leave(). */
void task_kill(struct task *t);
_Noreturn void task_leave(void);

/* ---- processes.c ---- */

/* `main` ends with process_exit(). */
struct process *process_begin(enum role role, struct host *h, void *(*main)(void *arg), void *arg);
/* As SIGKILL: its threads end where they stand, and its descriptors are closed. */
void process_kill(struct process *p, int status);
_Noreturn void process_exit(int status);
/* False: it still runs at that time. */
bool process_await(struct process *p, vi_time until);
/* For tasks.c: one of its tasks takes a turn now. */
void process_enter(struct process *p);
/* Is this the child of a real fork(), which may only call exec? */
bool process_is_forked(void);

/* ---- sanitizer.c: these do nothing without AddressSanitizer ---- */

/* Call the first before each change of stacks, and the second after it. NULL is the real stack. */
void sanitizer_leave(const void *to_stack, size_t size);
void sanitizer_arrive(void);
/* Neither this block of the heap nor what it points to is a leak. Returns the block. */
void *sanitizer_keep(void *block);
/* Makes the stack of an ended task fit for another. What the task has pointed to is no leak. */
void sanitizer_drop_stack(void *stack, size_t size, const char *used_from);
/* The gaps between the variables in this memory may be copied with them. */
void sanitizer_allow(const void *start, size_t size);
/* While this is true, nothing that is allocated counts as a leak. */
void sanitizer_ignore_leaks(bool ignore);

/* ---- clocks.c ---- */

vi_time host_wall(const struct host *h);
/* The lab's time at which this clock of the present process shows that. */
vi_time clock_to_lab(clockid_t clock, const struct timespec *t);

/* ---- descriptors.c: whose they are ---- */

enum descriptor_kind {
    DESCRIPTOR_OTHER,
    DESCRIPTOR_SOCKET,
    DESCRIPTOR_TCP,  /* a Unix socket that passes for one */
    DESCRIPTOR_UDP,  /* only sends */
    DESCRIPTOR_INBOX /* a host's UDP socket */
};

/* Gives it to the present process, unless it is -1, and returns it. */
int descriptor_opened(int fd, enum descriptor_kind kind);
enum descriptor_kind descriptor_kind(int fd);
void descriptor_give(int fd, struct process *p);
void descriptors_close_all(const struct process *p);

/* ---- blocking.c: waiting for descriptors ---- */

void blocking_forget(int fd);
/* Wakes the tasks whose descriptors have become ready in the last turn. */
void blocking_look(void);

/* ---- datagrams.c, connections.c: the network ---- */

struct host *host_at(const struct sockaddr *address, socklen_t size);
bool host_hears(const struct host *h, const struct host *from);
vi_time network_delay(void);
/* For descriptors.c: its socket is closed. */
void datagrams_drop(struct host *h);

/* ---- hosts.c: what `violin init`, `violin join` and the supervisor do ---- */

struct host *host_add(const char *name, const char *dir);
/* `founder` is the first host of that domain, and may be h. */
void host_enrol(struct host *h, const char *domain, const struct host *founder);
/* Powers it on if need be, and starts those of its processes that don't run. */
void host_start(struct host *h);
/* As `systemctl stop`. False: Violin doesn't end, and was killed. */
bool host_stop(struct host *h);
void host_kill_daemon(struct host *h);
void host_power_off(struct host *h);

/* ---- commands.c ---- */

/* Runs `violin WORDS` to its end, and returns its exit status, or COMMAND_HANGS. The lists end with
 * NULL, and *output is from malloc(). */
#define COMMAND_HANGS (-1)
int command_run(struct host *h, char **words, char **variables, vi_time longest, char **output);
/* For descriptors.c: the present process gets SIGIO when that socket has input. */
void command_wants_sigio(int fd);

/* ---- the program's main file ---- */

/* Tells the operator that a process of that host has ended by itself. */
void lab_tell_end(const struct host *h, const char *role, int status);

#endif
