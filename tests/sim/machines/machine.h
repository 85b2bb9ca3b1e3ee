/* Whole machines on virtual time: each runs the daemon itself, all of peer/ from daemon_main() on,
 * as a coroutine. Nothing of the program is rewritten. The linker only leads the calls by which it
 * leaves its process to the files here (each has a STAND_IN):
 *
 *   loop.c      libuv's loop, threads, and the clocks
 *   network.c   UDP sockets, addresses, interfaces, name servers
 *   agent.c     the agent and its hypervisor, on the model of xen/simulated/model.h
 *   fence.c     the agent's fence
 *   streams.c   bulk streams
 *   datapath.c  a data path that carries nothing
 *   records.c   the journal's thread, the control socket, and what a dead process may still write
 *   curve.c     the key exchange of handshakes
 *
 * Real are the store (SQLite in the machine's folder), certificates, signatures and ciphers. */
#ifndef TESTS_SIM_MACHINE_H
#define TESTS_SIM_MACHINE_H

#include <setjmp.h>
#include <ucontext.h>
#include <uv.h>

#include "overlay/overlay.h"
#include "peer/base/queue.h"
#include "peer/common/config/config.h"
#include "peer/daemon/core/daemon.h"
#include "peer/common/keys/keys.h"
#include "peer/common/link/fence.h"
#include "tests/sim/engine/world.h"
#include "xen/simulated/model.h"

#define MACHINES_MAX    12
#define MACHINE_PORT    7411
#define MACHINE_PATH    200
#define SOCKET_FIRST    (1 << 20) /* simulated sockets are descriptors from here on */
#define SOCKET_WAITS    512       /* datagrams; further ones are lost */
#define PROCESS_WATCHES 64

struct machines;
struct machine;

/* Something that happens to a process in a while. gone: the process ends, and it is only told so
 * that it can free what it has. */
typedef void later_fn(void *arg, bool gone);
struct later {
    vi_time at;
    uint64_t order;
    later_fn *fn;
    void *arg;
    const void *owner;
};

/* A handle of the process's loop: loop.c. */
struct watch {
    uv_handle_t *handle;
    enum { WATCH_TIMER, WATCH_PREPARE, WATCH_SIGNAL, WATCH_POLL, WATCH_ASYNC } kind;
    union {
        uv_timer_cb timer;
        uv_prepare_cb prepare;
        uv_poll_cb poll;
        uv_async_cb async;
    } cb;
    uv_close_cb closed;
    int fd;
    vi_time due;
    bool active, sent, closing;
};

struct datagram {
    struct mesh_addr from;
    uint16_t len;
    uint8_t data[2048];
};

/* Where a coroutine goes on. */
struct place {
    jmp_buf jump;
    const void *stack; /* its lowest address */
    size_t stack_size;
    void *fake_stack; /* ASan's, while another coroutine runs */
};

/* A running daemon. */
struct process {
    struct machine *m;
    struct place here;
    ucontext_t first; /* where it begins */
    bool entered;
    void *stack;
    struct config cfg;
    struct daemon *d;   /* once it has opened its loop */
    bool dead;          /* crashed: nothing that it still does leaves it */
    bool ended;         /* daemon_main() has returned */
    bool stopped;       /* uv_stop() */
    bool look_at_files; /* a thread may have written to a real descriptor */
    int status;
    vi_time wake;   /* when it goes on; its own clock */
    vi_time passed; /* while it is dead: by this its clock has run ahead */
    struct watch watch[PROCESS_WATCHES];
    unsigned watches;
    unsigned overdue; /* so many turns in a row were due at once */
    struct later *later;
    unsigned laters;
    uint64_t order;
    VI_QUEUE(struct datagram, SOCKET_WAITS) in;
    const struct rpc_entry *methods;
    void *methods_arg;
    struct bulk_server *bulk;
};

/* What isn't lost with the process. */
struct machine {
    struct machines *all;
    unsigned n;
    char name[CERT_NAME_MAX + 1], dir[MACHINE_PATH];
    bool powered;
    vi_time booted;      /* the engine's time */
    struct vi_id boot;   /* changes with each boot */
    vi_time wall;        /* what its wall clock shows beyond the engine's time */
    bool clock_kept;     /* by NTP */
    struct mesh_addr at; /* family 0: it has no address */
    bool disk_full;
    struct sim_model *guests;
    struct machine_fence *fence; /* NULL: nobody has asked for it in this boot */
    struct process *p;           /* NULL: the daemon doesn't run */
    unsigned started;            /* how often */
    int ended_with;              /* status of the last process that ended by itself */
};

enum name_state { NAMES_WORK, NAMES_FAIL, NAMES_SILENT };

struct machines {
    struct world *w;
    struct place main;
    struct machine *here; /* whose process runs at the moment */
    struct machine m[MACHINES_MAX];
    unsigned n;
    struct vi_rng keys; /* libsodium's random numbers */
    enum name_state names;
    bool cut[MACHINES_MAX][MACHINES_MAX]; /* from, to */
    /* Processes go on at whole ticks only, so that what is due at nearly the same time takes one
     * turn of the daemon. Datagrams wait for 50 ms at most. */
    vi_time tick;
    bool say;
    /* Hears that a daemon starts a guest. May be NULL. */
    void (*on_start)(void *arg, const struct machine *m, const struct hv_description *guest);
    void *arg;
};

extern struct machines *machines_now;

/* ---- machine.c ---- */

/* Makes the engine and n machines without power, in a folder of their own below dir. */
struct machines *machines_new(uint64_t seed, unsigned n, const char *dir);
void machines_free(struct machines *all);
void machine_power_on(struct machine *m); /* guests are gone, as after any boot */
void machine_power_off(struct machine *m);
/* Starts the daemon, unless it runs. */
void machine_start(struct machine *m);
/* Ends the daemon as SIGKILL does. */
void machine_kill(struct machine *m);
/* Does its daemon run, and answer commands? */
bool machine_is_up(const struct machine *m);
/* NULL: the machine is off, or hasn't this guest. */
struct sim_guest *machine_guest(const struct machine *m, const struct vi_id *uuid);
/* Copies the files of a state folder; the daemon at `to` doesn't run. */
void machine_copy_disk(const char *from, const char *to);
void machine_wipe_disk(const char *dir);
vi_time machine_boottime(const struct machine *m);
vi_time machine_wall(const struct machine *m);
/* Something has come in from outside its network: its daemon takes a turn. */
void machine_wake(struct machine *m);
struct machine *machine_at(const struct machines *all, const struct mesh_addr *a);
/* Can datagrams and streams pass from one to the other? */
bool machine_hears(const struct machine *m, const struct machine *from);

/* ---- for the files above: always about the process that runs ---- */

struct process *process_here(void);
vi_time process_now(void);
/* Gives the others their turn, until `at` or something comes in. */
void process_wait(vi_time at);
void process_later(vi_time delay, later_fn *fn, void *arg, const void *owner);
/* Tells all of the owner's (NULL: everybody's) that the process ends. */
void process_drop(struct process *p, const void *owner);
bool process_run_later(struct process *p);
vi_time process_next_later(const struct process *p);

/* ---- fence.c ---- */

int machine_fence(struct machine *m, uint64_t life, const struct fence_tenure *list, unsigned n,
                  struct fence_facts *facts);
/* Asked before the daemon lets a guest run, or pauses it. */
bool machine_fence_allows(struct machine *m, const struct vi_id *guest, bool run);

/* ---- records.c ---- */

/* What a command at the control socket answers: the error's code, or 0 and the result. */
struct rpc_answer {
    bool there;
    int code;
    char text[300];
    size_t len;
    uint8_t *result;
};
/* params: pairs of names and texts up to NULL. The answer may come later. */
void machine_command(struct machine *m, struct rpc_answer *a, const char *method, ...);
void rpc_answer_free(struct rpc_answer *a);

#endif
