/* See consoles.h. After every event, serve() moves what can be moved, and says what to wait for. */
#include "xen/consoles.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/flow.h"

#define LOOK_MS     1000 /* at the lock, and at viewers that stall */
#define REST_MS     100  /* between reads without viewers, since a serial port gives single bytes */
#define LAST_ROUNDS 16   /* of CONSOLE_KEPT bytes, which fill a viewer's socket */

/* A viewer's socket, or the terminal. */
struct end {
    uv_poll_t poll;
    LIST_ENTRY(end) link;
    int fd;
    uint64_t position;
    vi_time moved;
};

struct console {
    LIST_ENTRY(console) link;
    struct consoles *all;
    uint32_t domid;
    bool recorded;
    struct end *tty; /* NULL: it is closed */
    LIST_HEAD(, end) viewers;
    uv_timer_t timer;
    struct flow typed;
    uint64_t first, next; /* positions: of the oldest byte that is kept, and behind the newest */
    uint8_t kept[CONSOLE_KEPT];
};

struct consoles {
    uv_loop_t *loop;
    console_opener *open_tty;
    void *arg;
    LIST_HEAD(, console) list;
    unsigned n_viewers;
    char lock_prefix[];
};

/* ---- descriptors ---- */

static void free_end(uv_handle_t *h)
{
    free(h);
}

/* Takes ownership of fd. */
static struct end *end_new(struct console *c, int fd)
{
    struct end *e = calloc(1, sizeof *e);
    if (!e || uv_poll_init(c->all->loop, &e->poll, fd)) {
        free(e);
        close(fd);
        return NULL;
    }

    e->poll.data = c;
    e->fd = fd;
    return e;
}

static void end_close(struct end *e)
{
    uv_close((uv_handle_t *)&e->poll, free_end);
    close(e->fd);
}

static void drop_viewer(struct console *c, struct end *v)
{
    LIST_REMOVE(v, link);
    c->all->n_viewers--;
    end_close(v);
}

static void drop_viewers(struct console *c)
{
    while (!LIST_EMPTY(&c->viewers))
        drop_viewer(c, LIST_FIRST(&c->viewers));
}

static void close_tty(struct console *c)
{
    if (c->tty)
        end_close(c->tty);
    c->tty = NULL;
    c->typed.len = 0;
}

/* `xl console` removes the file when it ends, so this seldom has to try the lock. */
static bool is_taken(const struct consoles *all, uint32_t domid)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s%u", all->lock_prefix, domid);

    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return false;
    bool taken = flock(fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK;
    close(fd);
    return taken;
}

/* ---- moving bytes ---- */

/* How much may be read before a viewer would miss something. */
static size_t room(const struct console *c)
{
    const struct end *v;
    uint64_t slowest = c->next;
    LIST_FOREACH (v, &c->viewers, link)
        if (v->position < slowest)
            slowest = v->position;
    return CONSOLE_KEPT - (size_t)(c->next - slowest);
}

/* How many of `most` bytes from this position on lie in one piece. */
static size_t piece(uint64_t position, uint64_t most)
{
    size_t to_end = CONSOLE_KEPT - position % CONSOLE_KEPT;
    return most < to_end ? (size_t)most : to_end;
}

/* False: the terminal has ended. */
static bool read_output(struct console *c)
{
    for (size_t left = room(c); left;) {
        ssize_t n = read(c->tty->fd, c->kept + c->next % CONSOLE_KEPT, piece(c->next, left));
        if (n <= 0)
            return n < 0 && (errno == EAGAIN || errno == EINTR);

        left -= (size_t)n;
        c->next += (uint64_t)n;
        if (c->next - c->first > CONSOLE_KEPT)
            c->first = c->next - CONSOLE_KEPT;
    }
    return true;
}

/* False: the viewer has gone, or holds the others up. */
static bool show_output(struct console *c, struct end *v, vi_time now)
{
    while (v->position < c->next) {
        ssize_t n = send(v->fd, c->kept + v->position % CONSOLE_KEPT,
                         piece(v->position, c->next - v->position), MSG_NOSIGNAL);
        if (n < 0)
            return errno == EAGAIN && (c->next - v->position < CONSOLE_KEPT ||
                                       now - v->moved < CONSOLE_STALL_S * VI_SEC);
        v->position += (uint64_t)n;
        v->moved = now;
    }
    v->moved = now;
    return true;
}

static void serve_viewers(struct console *c)
{
    vi_time now = vi_clock_boottime();
    struct end *next;
    for (struct end *v = LIST_FIRST(&c->viewers); v; v = next) {
        next = LIST_NEXT(v, link);
        if (!flow_read(&c->typed, v->fd) || !show_output(c, v, now))
            drop_viewer(c, v);
    }
}

/* ---- waiting ---- */

static void serve(struct console *c, bool may_rest);

static void on_ready(uv_poll_t *p, int status, int events)
{
    struct console *c = p->data;
    struct end *e = (struct end *)p;

    /* What it has typed would wait for ever for a guest that doesn't read. */
    if (e != c->tty && (status < 0 || events & UV_DISCONNECT) && c->typed.len == FLOW_BYTES)
        drop_viewer(c, e);
    serve(c, true);
}

static void on_timer(uv_timer_t *t)
{
    serve(t->data, false);
}

static void wait_for(struct end *e, bool to_read, bool to_write, int more)
{
    (void)uv_poll_start(&e->poll, (to_read ? UV_READABLE : 0) | (to_write ? UV_WRITABLE : 0) | more,
                        on_ready);
}

static void rest(struct console *c, uint64_t ms)
{
    uv_poll_stop(&c->tty->poll);
    uv_timer_start(&c->timer, on_timer, ms, 0);
}

static void wait_for_all(struct console *c)
{
    struct end *v;
    wait_for(c->tty, room(c) > 0, c->typed.len > 0, 0);
    LIST_FOREACH (v, &c->viewers, link)
        wait_for(v, c->typed.len < FLOW_BYTES, v->position < c->next, UV_DISCONNECT);
    if (!LIST_EMPTY(&c->viewers))
        uv_timer_start(&c->timer, on_timer, LOOK_MS, 0);
}

static void serve(struct console *c, bool may_rest)
{
    uint64_t before = c->next;
    if (!c->tty)
        return;

    bool taken = is_taken(c->all, c->domid), works = true;
    if (!taken) {
        works = read_output(c);
        serve_viewers(c);
        works = works && flow_write(&c->typed, c->tty->fd);
    }
    if (taken || !works)
        drop_viewers(c);

    bool alone = LIST_EMPTY(&c->viewers);
    if (!works || (alone && !c->recorded))
        close_tty(c);
    else if (taken)
        rest(c, LOOK_MS);
    else if (alone && (may_rest || c->next != before))
        rest(c, REST_MS);
    else
        wait_for_all(c);
}

/* ---- consoles ---- */

static struct console *find(const struct consoles *all, uint32_t domid)
{
    struct console *c;
    LIST_FOREACH (c, &all->list, link)
        if (c->domid == domid)
            return c;
    return NULL;
}

static struct console *add(struct consoles *all, uint32_t domid)
{
    struct console *c = calloc(1, sizeof *c);
    if (!c)
        return NULL;

    c->all = all;
    c->domid = domid;
    /* Below 2^52, since programs may take a position for a double. */
    c->first = c->next = ((uint64_t)randombytes_random() + 1) << 19;
    uv_timer_init(all->loop, &c->timer);
    c->timer.data = c;
    LIST_INSERT_HEAD(&all->list, c, link);
    return c;
}

/* Returns 0 with the domain's console, whose terminal is open. */
static int open_console(struct consoles *all, uint32_t domid, struct console **out, char *why,
                        size_t cap)
{
    struct console *c = find(all, domid);
    snprintf(why, cap, "out of memory");
    if (!c && !(c = add(all, domid)))
        return VI_ENOMEM;

    if (!c->tty) {
        int fd = all->open_tty(all->arg, domid, why, cap);
        if (fd < 0)
            return fd;
        c->tty = end_new(c, fd);
    }
    *out = c;
    return c->tty ? 0 : VI_ENOMEM;
}

/* Returns the other end of the viewer's socket. */
static int add_viewer(struct console *c, uint64_t position)
{
    struct end *v;
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return VI_EIO;
    if (!(v = end_new(c, pair[0]))) {
        close(pair[1]);
        return VI_ENOMEM;
    }

    v->position = position;
    v->moved = vi_clock_boottime();
    LIST_INSERT_HEAD(&c->viewers, v, link);
    c->all->n_viewers++;
    return pair[1];
}

int consoles_view(struct consoles *all, uint32_t domid, uint64_t *position, char *why, size_t cap)
{
    struct console *c;
    if (is_taken(all, domid))
        return vi_fail(VI_EEXIST, why, cap, "`xl console` has it, and must end first");
    if (all->n_viewers == CONSOLE_VIEWERS_MAX)
        return vi_fail(VI_EFULL, why, cap, "the host's limit of %d open consoles is reached",
                       CONSOLE_VIEWERS_MAX);
    int err = open_console(all, domid, &c, why, cap);
    if (err)
        return err;

    if (*position < c->first || *position > c->next)
        *position = c->first;
    int fd = add_viewer(c, *position);
    if (fd < 0)
        snprintf(why, cap, "no socket can be made for it");
    serve(c, false);
    return fd;
}

void consoles_record(struct consoles *all, uint32_t domid)
{
    struct console *c;
    char why[1];
    if (open_console(all, domid, &c, why, sizeof why))
        return;

    c->recorded = true;
    serve(c, false);
}

void consoles_dismiss(struct consoles *all, uint32_t domid)
{
    struct console *c = all ? find(all, domid) : NULL;
    if (!c)
        return;

    for (unsigned i = 0; i < LAST_ROUNDS && !LIST_EMPTY(&c->viewers); i++)
        serve(c, false);
    drop_viewers(c);
    serve(c, false);
}

static void free_console(uv_handle_t *h)
{
    free(h->data);
}

void consoles_forget(struct consoles *all, uint32_t domid)
{
    struct console *c = all ? find(all, domid) : NULL;
    if (!c)
        return;

    consoles_dismiss(all, domid);
    close_tty(c);
    LIST_REMOVE(c, link);
    uv_close((uv_handle_t *)&c->timer, free_console);
}

struct consoles *consoles_new(uv_loop_t *loop, const char *lock_prefix, console_opener *open_tty,
                              void *arg)
{
    size_t size = strlen(lock_prefix) + 1;
    struct consoles *all = calloc(1, sizeof *all + size);
    if (!all)
        return NULL;

    all->loop = loop;
    all->open_tty = open_tty;
    all->arg = arg;
    memcpy(all->lock_prefix, lock_prefix, size);
    return all;
}

void consoles_free(struct consoles *all)
{
    while (all && !LIST_EMPTY(&all->list))
        consoles_forget(all, LIST_FIRST(&all->list)->domid);
    free(all);
}
