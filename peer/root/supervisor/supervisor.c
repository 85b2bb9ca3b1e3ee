/* The supervisor. See supervisor.h.
 *
 * It makes the folders, and starts the agent with its control channel and the peer child. The peer
 * child gets one end of a link, and the agent the other.
 *
 * If the peer child dies, a new one is started after a delay, with a new link, and the agent
 * continues. If the agent dies, the peer child is ended, too, and both start after the agent's
 * delay. If a child says that the configuration can't work, the other one is ended, and the
 * supervisor ends with the same status. Started by systemd, it also ends if a child dies before the
 * peer was ever ready, so that the unit fails. If the peer child has a unit of its own, the
 * supervisor starts only the agent, and the peer child connects to it (door.h). At SIGTERM or
 * SIGINT the peer child is ended first, so that it can say goodbye to the other hosts, and then the
 * agent. Each is killed if it takes too long.
 *
 * An agent whose event loop hangs is ended, too. The daemon can't give up a change that the agent
 * may still make, so only the agent's end ends that wait.
 *
 * The children have sessions of their own, so that Ctrl-C reaches only the supervisor. If the
 * supervisor is killed, they notice the end of their channel. */
#include "peer/root/supervisor/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>
#include <uv.h>

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/systemd.h"
#include "peer/common/link/fence.h"
#include "peer/common/link/link.h"
#include "peer/root/supervisor/door.h"
#include "peer/root/supervisor/notify.h"

#define BACKOFF_FIRST 200u
#define BACKOFF_MOST  30000u
#define STEADY        (60 * VI_SEC)
#define END_MS        8000
#define PEER_END_MS   20000         /* it may wait 12 s for the witnesses of protected guests */
#define FENCED_MS     1000u         /* the longest wait before a restart while tenures run out */
#define START_MOST    (90 * VI_SEC) /* a peer child that starts for longer stands still */
#define EXIT_NO_ROOT  77
/* The agent may stand still for ten minutes while it builds a very large guest. Pings are counted
 * instead of time, so that a stall of the whole host isn't blamed on the agent. */
#define PING_MS    30000u
#define PINGS_MOST 30

struct supervisor;

struct child {
    struct supervisor *s;
    const char *name;
    const char *const *argv;
    uv_process_t process;
    uv_timer_t timer;    /* starts the child again, or kills it if it doesn't end */
    bool alive, closing; /* closing: its process handle is being closed */
    bool ending;         /* it has been told to end */
    vi_time since;
    unsigned backoff_ms;
};

struct supervisor {
    uv_loop_t loop;
    const struct supervisor_options *o;
    struct child agent, peer, hooks;
    bool no_hooks;        /* they aren't wanted, or can't be run */
    struct link *control; /* to the agent */
    struct link *words;   /* from the peer child (notify.h) */
    struct door *door;    /* through which the peer child comes if it has a unit of its own */
    bool peer_ready;      /* this peer child answers commands */
    bool was_ready;       /* one of them did */
    uv_timer_t watchdog, ping;
    unsigned pings; /* since the agent's latest answer */
    uv_signal_t signals[3];
    bool stopping, done;
    int status;
};

static void proceed(struct supervisor *s);
static link_on_message on_word;
static link_on_lost on_words_end;

/* ---- starting -------------------------------------------------------------------------------- */

static void on_kill_timer(uv_timer_t *t)
{
    struct child *c = t->data;
    if (!c->alive)
        return;
    vi_log(VI_LOG_WARN, "supervisor", "the %s didn't end in time and was killed", c->name);
    uv_process_kill(&c->process, SIGKILL);
}

static bool has_fenced_guests(const struct supervisor *s)
{
    return access(PATH_OF("%s/" FENCE_FILE, s->o->run_dir), F_OK) == 0;
}

static unsigned time_to_end(const struct child *c)
{
    const struct supervisor *s = c->s;
    if (c != &s->peer)
        return END_MS;
    return s->agent.alive ? PEER_END_MS : has_fenced_guests(s) ? FENCED_MS : END_MS;
}

static void end_child(struct child *c)
{
    if (!c->alive || (c->ending && uv_is_active((uv_handle_t *)&c->timer)))
        return;
    c->ending = true;
    uv_process_kill(&c->process, SIGTERM);
    uv_timer_start(&c->timer, on_kill_timer, time_to_end(c), 0);
}

static void process_closed(uv_handle_t *h)
{
    struct child *c = h->data;
    c->closing = false;
    proceed(c->s);
}

static void begin_stop(struct supervisor *s, int status)
{
    if (s->stopping)
        return;
    s->stopping = true;
    s->status = status;
    uv_timer_stop(&s->agent.timer);
    uv_timer_stop(&s->peer.timer);
    uv_timer_stop(&s->hooks.timer);
    proceed(s);
}

static void on_child_exit(uv_process_t *p, int64_t status, int sig)
{
    struct child *c = p->data;
    struct supervisor *s = c->s;
    c->alive = false;
    c->closing = true;
    if (c == &s->peer)
        s->peer_ready = false;
    uv_timer_stop(&c->timer);
    uv_close((uv_handle_t *)p, process_closed);
    /* also while stopping, because a crash is a crash */
    if (sig && !(s->stopping && sig == SIGTERM))
        vi_log(VI_LOG_WARN, "supervisor", "the %s died of signal %d", c->name, sig);
    if (s->stopping)
        return;
    if (vi_clock_boottime() - c->since >= STEADY)
        c->backoff_ms = BACKOFF_FIRST;
    if (!sig)
        vi_log(VI_LOG_WARN, "supervisor", "the %s ended with status %d", c->name, (int)status);
    if (c == &s->hooks) /* guests don't need them */
        s->no_hooks = !sig && status == EXIT_CONFIGURATION;
    else if (!sig && status == EXIT_CONFIGURATION) {
        vi_log(VI_LOG_ERROR, "supervisor",
               "starting again would not help, so the peer ends; the reason is above");
        begin_stop(s, EXIT_CONFIGURATION);
    } else if (!s->was_ready && systemd_listens()) {
        /* The unit must not seem to run. systemd tries again. */
        vi_log(VI_LOG_ERROR, "supervisor", "the peer can't start; the reason is above");
        begin_stop(s, EXIT_FAILURE);
    }
}

/* fd becomes the child's descriptor 3, and words its descriptor 4, unless they are -1. The caller
 * still has to close them. */
static int spawn(struct child *c, int fd, int words)
{
    const char *program = c->s->o->program ? c->s->o->program : "/proc/self/exe";
    uv_stdio_container_t io[5] = {{.flags = UV_IGNORE},
                                  {.flags = UV_INHERIT_FD, .data.fd = 1},
                                  {.flags = UV_INHERIT_FD, .data.fd = 2},
                                  {.flags = UV_INHERIT_FD, .data.fd = fd},
                                  {.flags = UV_INHERIT_FD, .data.fd = words}};
    uv_process_options_t o = {.file = program,
                              .args = (char **)(uintptr_t)c->argv,
                              .exit_cb = on_child_exit,
                              .flags = UV_PROCESS_DETACHED,
                              .stdio = io,
                              .stdio_count = fd < 0      ? 3
                                             : words < 0 ? 4
                                                         : 5};
    memset(&c->process, 0, sizeof c->process);
    int err = uv_spawn(&c->s->loop, &c->process, &o);
    c->process.data = c;
    c->since = vi_clock_boottime();
    c->alive = !err;
    c->ending = false;
    if (!err)
        return 0;
    vi_log(VI_LOG_ERROR, "supervisor", "can't start the %s: %s", c->name, uv_strerror(err));
    c->closing = true;
    uv_close((uv_handle_t *)&c->process, process_closed);
    return VI_EIO;
}

static void on_control_message(void *arg, const struct link_message *m, int *fd)
{
    struct supervisor *s = arg;
    (void)m; /* the agent only answers pings here */
    (void)fd;
    s->pings = 0;
}

static void on_ping(uv_timer_t *t)
{
    struct supervisor *s = t->data;
    if (!s->agent.alive || s->agent.ending)
        return;

    if (s->pings++ < PINGS_MOST) {
        (void)link_notify(s->control, "ping", NULL, NULL, -1);
        return;
    }
    vi_log(VI_LOG_ERROR, "supervisor", "the root process hangs, so it is ended and starts again");
    end_child(&s->agent);
}

static void on_control_lost(void *arg, const char *why)
{
    (void)arg; /* the agent is ending, which its exit will report */
    (void)why;
}

static int start_agent(struct supervisor *s)
{
    int fds[2], err;
    link_close(s->control);
    s->control = NULL;
    s->pings = 0;
    if (link_pair(fds))
        return VI_EIO;
    err = spawn(&s->agent, fds[1], -1);
    close(fds[1]);
    s->control = link_open(&s->loop, fds[0], on_control_message, on_control_lost, s);
    if (!err && !s->control) {
        end_child(&s->agent);
        err = VI_EIO;
    }
    return err;
}

static int start_peer(struct supervisor *s)
{
    int fds[2], words[2], err;
    if (link_pair(fds))
        return VI_EIO;
    if (link_pair(words)) {
        close(fds[0]);
        close(fds[1]);
        return VI_EIO;
    }
    err = link_notify(s->control, "peer", NULL, NULL, fds[0]);
    close(fds[0]);
    if (!err)
        err = spawn(&s->peer, fds[1], words[1]);
    close(fds[1]);
    close(words[1]);
    link_close(s->words);
    s->words = link_open(&s->loop, words[0], on_word, on_words_end, s);
    return err;
}

static void start_both(struct supervisor *s)
{
    if (!start_agent(s) && !s->o->own_unit)
        start_peer(s);
}

/* The peer child has a unit of its own, and has connected: the connection carries its words, and
 * first its link to the agent. If that can't be had now, it tries again. */
static void on_peer(void *arg, int fd)
{
    struct supervisor *s = arg;
    int fds[2];
    link_close(s->words);
    s->words = link_open(&s->loop, fd, on_word, on_words_end, s);
    if (!s->words || link_pair(fds))
        return;
    if (!s->agent.alive || !s->control || link_notify(s->control, "peer", NULL, NULL, fds[0]) ||
        link_notify(s->words, "agent", NULL, NULL, fds[1])) {
        link_close(s->words);
        s->words = NULL;
    }
    close(fds[0]);
    close(fds[1]);
}

/* ---- what the peer child says, and systemd hears ---- */

/* The peer child may not be allowed to read the configuration itself. Without a descriptor, it
 * finds out why there is none. */
static void hand_out_configuration(struct supervisor *s)
{
    int fd;
    if (!s->words || !s->o->config_file)
        return;
    fd = open(s->o->config_file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (link_notify(s->words, "configuration", NULL, s->o->config_file, fd))
        vi_log(VI_LOG_WARN, "supervisor", "can't hand the configuration to the peer");
    file_close(fd);
}

/* The agent comes first, so that it has read the file when the peer next asks it something. */
static void reload(struct supervisor *s)
{
    if (s->control && link_notify(s->control, "reload", NULL, NULL, -1))
        vi_log(VI_LOG_WARN, "supervisor",
               "can't tell the root process to read the configuration again");
    hand_out_configuration(s);
}

/* The agent logs as much as the peer does. */
static void set_log_level(struct supervisor *s, const char *level)
{
    if (vi_log_level(level))
        (void)link_notify(s->control, "log-level", NULL, level, -1);
}

static void on_word(void *arg, const struct link_message *m, int *fd)
{
    struct supervisor *s = arg;
    char text[NOTIFY_TEXT];
    (void)fd;
    enum notify_word word = notify_read(m, text);
    if (s->o->own_unit && word != NOTIFY_RELOAD && word != NOTIFY_LEVEL)
        return; /* systemd hears it from the peer child itself */
    switch (word) {
    case NOTIFY_READY:
        s->peer_ready = s->was_ready = true;
        systemd_tell("READY", "1");
        break;
    case NOTIFY_ALIVE: systemd_tell("WATCHDOG", "1"); break;
    case NOTIFY_STATUS: systemd_tell("STATUS", text); break;
    case NOTIFY_RELOAD: reload(s); break;
    case NOTIFY_LEVEL: set_log_level(s, text); break;
    case NOTIFY_NOTHING: break;
    }
}

static void on_words_end(void *arg, const char *why)
{
    struct supervisor *s = arg;
    (void)why;
    link_close(s->words);
    s->words = NULL;
}

/* While no peer child can say that it is alive, the supervisor says so itself. */
static void on_watchdog(uv_timer_t *t)
{
    const struct supervisor *s = t->data;
    if (!s->peer_ready && (!s->peer.alive || vi_clock_boottime() - s->peer.since < START_MOST))
        systemd_tell("WATCHDOG", "1");
}

/* ---- what to do next ---------------------------------------------------------------------- */

static void on_start_timer(uv_timer_t *t)
{
    struct child *c = t->data;
    struct supervisor *s = c->s;
    if (s->stopping)
        return;
    if (c == &s->hooks)
        (void)spawn(c, -1, -1);
    else if (c == &s->agent)
        start_both(s);
    else if (s->agent.alive)
        start_peer(s);
    proceed(s); /* tries again to start what could not be started */
}

static void start_later(struct child *c)
{
    if (uv_is_active((uv_handle_t *)&c->timer))
        return;
    if (c != &c->s->hooks && c->backoff_ms > FENCED_MS && has_fenced_guests(c->s))
        c->backoff_ms = FENCED_MS;
    vi_log(VI_LOG_INFO, "supervisor", "the %s starts again in %u.%u s", c->name,
           c->backoff_ms / 1000, c->backoff_ms % 1000 / 100);
    uv_timer_start(&c->timer, on_start_timer, c->backoff_ms, 0);
    c->backoff_ms = (unsigned)vi_backoff_next(c->backoff_ms, BACKOFF_FIRST, BACKOFF_MOST);
}

static void close_all(struct supervisor *s)
{
    if (s->done)
        return;
    s->done = true;
    link_close(s->control);
    s->control = NULL;
    link_close(s->words);
    s->words = NULL;
    door_close(s->door);
    uv_close((uv_handle_t *)&s->watchdog, NULL);
    uv_close((uv_handle_t *)&s->ping, NULL);
    for (int i = 0; i < 3; i++)
        uv_close((uv_handle_t *)&s->signals[i], NULL);
    uv_close((uv_handle_t *)&s->agent.timer, NULL);
    uv_close((uv_handle_t *)&s->peer.timer, NULL);
    uv_close((uv_handle_t *)&s->hooks.timer, NULL);
}

static bool is_gone(const struct child *c)
{
    return !c->alive && !c->closing;
}

/* Decides what to do next. Called whenever a child has ended, and when the supervisor must stop. */
static void proceed(struct supervisor *s)
{
    if (is_gone(&s->hooks) && !s->no_hooks && !s->stopping)
        start_later(&s->hooks);
    if (s->stopping) {
        if (!is_gone(&s->hooks))
            end_child(&s->hooks);
        if (!is_gone(&s->peer))
            end_child(&s->peer);
        else if (!is_gone(&s->agent))
            end_child(&s->agent);
        else if (is_gone(&s->hooks))
            close_all(s);
    } else if (is_gone(&s->agent) && is_gone(&s->peer)) {
        uv_timer_stop(&s->peer.timer);
        start_later(&s->agent);
    } else if (!s->agent.alive) {
        if (!uv_is_active((uv_handle_t *)&s->peer.timer))
            end_child(&s->peer);
    } else if (is_gone(&s->peer) && !s->o->own_unit) {
        start_later(&s->peer);
    }
}

static void on_signal(uv_signal_t *h, int number)
{
    struct supervisor *s = h->data;
    if (number != SIGHUP)
        begin_stop(s, EXIT_SUCCESS);
    else
        reload(s);
}

/* ---- life ------------------------------------------------------------------------------------ */

static int make_folders(const struct supervisor_options *o)
{
    char why[512];
    if (geteuid() != 0 && !o->simulated) {
        vi_log(VI_LOG_ERROR, "supervisor",
               "this needs root, for the hypervisor and the network interfaces");
        return EXIT_NO_ROOT;
    }
    if (make_owned_folder(o->state_dir, 0700, o->user, o->group, why, sizeof why) ||
        make_owned_folder(o->run_dir, 0755, o->user, o->group, why, sizeof why)) {
        vi_log(VI_LOG_ERROR, "supervisor", "%s", why);
        return EXIT_CONFIGURATION;
    }
    return 0;
}

/* Two peers with the same folders would only disturb each other, so the supervisor holds a lock
 * until it ends. The folder belongs to the peer's user, so symbolic links aren't followed. */
static int take_lock(const char *run_dir)
{
    char path[512];
    snprintf(path, sizeof path, "%s/supervisor.lock", run_dir);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        vi_log(VI_LOG_ERROR, "supervisor", "%s: %s; check run-dir", path, strerror(errno));
        return EXIT_CONFIGURATION;
    }
    /* `violin init` and others look for a moment whether it is held. */
    for (int i = 0; i < 10; i++) {
        if (!flock(fd, LOCK_EX | LOCK_NB))
            return 0;
        usleep(20000);
    }
    vi_log(VI_LOG_ERROR, "supervisor", "%s: another peer runs with this run-dir; stop it first",
           path);
    close(fd);
    return EXIT_FAILURE;
}

static void init_child(struct supervisor *s, struct child *c, const char *name,
                       const char *const *argv)
{
    c->s = s;
    c->name = name;
    c->argv = argv;
    c->backoff_ms = BACKOFF_FIRST;
    uv_timer_init(&s->loop, &c->timer);
    c->timer.data = c;
}

static void start_pings(struct supervisor *s)
{
    unsigned every = s->o->ping_ms ? s->o->ping_ms : PING_MS;

    uv_timer_init(&s->loop, &s->ping);
    s->ping.data = s;
    uv_timer_start(&s->ping, on_ping, every, every);
}

int supervisor_main(const struct supervisor_options *o)
{
    static const int numbers[3] = {SIGTERM, SIGINT, SIGHUP};
    struct supervisor s;
    int status = make_folders(o);
    if (!status)
        status = take_lock(o->run_dir);
    if (status)
        return status;
    if (o->wait_for_domain)
        supervisor_wait_for_domain(o->state_dir);
    memset(&s, 0, sizeof s);
    s.o = o;
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&s.loop);
    init_child(&s, &s.agent, "agent", o->agent_argv);
    init_child(&s, &s.peer, "peer", o->peer_argv);
    init_child(&s, &s.hooks, "process for hooks", o->hooks_argv);
    s.no_hooks = !o->hooks_argv || spawn(&s.hooks, -1, -1);
    for (int i = 0; i < 3; i++) {
        uv_signal_init(&s.loop, &s.signals[i]);
        s.signals[i].data = &s;
        uv_signal_start(&s.signals[i], on_signal, numbers[i]);
    }
    uv_timer_init(&s.loop, &s.watchdog);
    s.watchdog.data = &s;
    if (systemd_alive_ms())
        uv_timer_start(&s.watchdog, on_watchdog, systemd_alive_ms(), systemd_alive_ms());
    start_pings(&s);
    start_both(&s);
    proceed(&s);
    if (o->own_unit) {
        s.door = door_open(&s.loop, o->run_dir, on_peer, &s);
        s.was_ready = true;
        if (s.door)
            systemd_tell("READY", "1");
        else
            begin_stop(&s, EXIT_FAILURE);
    }
    uv_run(&s.loop, UV_RUN_DEFAULT);
    uv_loop_close(&s.loop);
    return s.status;
}
