/* `violin guest console`: joins standard input and output to a guest's console, and opens that
 * again whenever it ends. What is typed meanwhile waits. */
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/client/commands/console/reach.h"

#define ESCAPE     0x1d /* Ctrl-], as in `xl console` */
#define LOOK_MS    200
#define QUIET_S    2.0  /* after the input's end, the command ends with such a silence, */
#define LINGER_S   10.0 /* and after this time in any case */
#define PATIENCE_S 30.0 /* for a guest that isn't there */
#define SOON_S     180.0
#define BRIEF_S    1.0 /* a shorter absence isn't mentioned */
#define PAUSE_MOST 2.0

struct session {
    struct reach reach;
    struct flow typed, output;
    bool follow;
    bool input_over, done, mid_line;
    int status;
};

/* ---- the terminal ---- */

static struct termios before;
static bool is_raw;

static void restore_terminal(void)
{
    if (is_raw)
        tcsetattr(STDIN_FILENO, TCSANOW, &before);
}

static void on_fatal_signal(int number)
{
    restore_terminal();
    raise(number);
}

static void make_raw(void)
{
    static const int fatal[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
    struct sigaction once = {.sa_handler = on_fatal_signal, .sa_flags = (int)SA_RESETHAND};
    if (tcgetattr(STDIN_FILENO, &before))
        return;

    struct termios raw = before;
    cfmakeraw(&raw);
    is_raw = true;
    for (unsigned i = 0; i < ARRAY_SIZE(fatal); i++)
        sigaction(fatal[i], &once, NULL);
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
}

/* On a line of its own. */
__attribute__((format(printf, 2, 3))) static void note(struct session *s, const char *fmt, ...)
{
    const char *end = is_raw && isatty(STDERR_FILENO) ? "\r\n" : "\n";
    va_list ap;

    if (s->mid_line && isatty(STDOUT_FILENO))
        fputs(end, stderr);
    s->mid_line = false;
    va_start(ap, fmt);
    vfprintf(stderr, fmt, ap);
    va_end(ap);
    fputs(end, stderr);
}

/* ---- bytes ---- */

/* A terminal is always read, so that the escape key works while the guest takes nothing. */
static struct pollfd input(const struct session *s)
{
    bool wanted = !s->input_over && (is_raw || s->typed.len < FLOW_BYTES);
    return (struct pollfd){.fd = wanted ? STDIN_FILENO : -1, .events = POLLIN};
}

static void read_input(struct session *s)
{
    struct flow lost = {0};
    struct flow *to = s->typed.len < FLOW_BYTES ? &s->typed : &lost;

    size_t had = to->len;
    s->input_over = !flow_read(to, STDIN_FILENO);
    const uint8_t *escape = is_raw ? memchr(to->bytes + had, ESCAPE, to->len - had) : NULL;
    if (escape)
        to->len = (size_t)(escape - to->bytes);
    s->done = escape || (is_raw && s->input_over);
}

static void show_output(struct session *s)
{
    if (!s->output.len)
        return;

    s->done |= !file_write_all(STDOUT_FILENO, s->output.bytes, s->output.len);
    s->mid_line = s->output.bytes[s->output.len - 1] != '\n';
    s->reach.position += s->output.len;
    s->output.len = 0;
}

/* Returns when the console has ended, or the session is done. */
static void converse(struct session *s)
{
    double heard = cli_seconds_now(), sent = heard;
    bool open = true, takes = true;

    for (show_output(s); open && !s->done;) {
        short events = POLLIN | (s->typed.len && takes ? POLLOUT : 0);
        struct pollfd p[] = {input(s), {.fd = s->reach.fd, .events = events}};
        bool pending = !s->input_over || s->typed.len;
        (void)poll(p, ARRAY_SIZE(p), pending || s->follow ? -1 : LOOK_MS);

        if (p[1].revents & ~POLLOUT)
            open = flow_read(&s->output, s->reach.fd);
        if (p[0].revents)
            read_input(s);
        takes = open && takes && flow_write(&s->typed, s->reach.fd);

        double now = cli_seconds_now();
        sent = pending ? now : sent;
        heard = pending || s->output.len ? now : heard;
        show_output(s);
        s->done |= open && !s->follow && (now - heard > QUIET_S || now - sent > LINGER_S);
    }
    close(s->reach.fd);
}

/* ---- while there is no console ---- */

static void pause_for(struct session *s, double seconds)
{
    double until = cli_seconds_now() + seconds;
    while (!s->done && (seconds = until - cli_seconds_now()) > 0) {
        struct pollfd p = input(s);
        if (poll(&p, 1, (int)(seconds * 1000) + 1) > 0)
            read_input(s);
    }
}

static bool gives_up(const struct session *s, enum reach_outcome outcome, double waited)
{
    if (outcome == REACH_REFUSED || outcome == REACH_GONE)
        return outcome == REACH_REFUSED || waited > PATIENCE_S;
    return !is_raw && !s->follow && waited > (outcome == REACH_SOON ? SOON_S : PATIENCE_S);
}

static void say_where(struct session *s, const char *former_host, bool missed)
{
    const struct reach *r = &s->reach;
    if (strcmp(former_host, r->host) != 0)
        note(s, "[%s is on %s now]", r->name, r->host);
    else if (r->anew)
        note(s, "[the console of %s begins anew on %s]", r->name, r->host);
    else if (missed)
        note(s, "[the console of %s goes on]", r->name);
}

/* False: the session is done. */
static bool open_again(struct session *s)
{
    struct reach *r = &s->reach;
    enum reach_outcome outcome, last = REACH_OPEN, said = REACH_OPEN;
    double began = cli_seconds_now(), since = began, seconds = LOOK_MS / 1000.0;
    char former_host[REACH_TEXT];

    memcpy(former_host, r->host, sizeof former_host);
    for (pause_for(s, seconds); !s->done; pause_for(s, seconds)) {
        if ((outcome = reach_try(r, &s->output)) == REACH_OPEN) {
            say_where(s, former_host, said != REACH_OPEN);
            return true;
        }

        double now = cli_seconds_now();
        since = outcome == last ? since : now;
        last = outcome;
        if (gives_up(s, outcome, now - since)) {
            note(s, "violin: %s", r->why);
            s->status = outcome == REACH_OFF || outcome == REACH_GONE ? CLI_OK : r->status;
            return false;
        }
        if (outcome != said && now - began > BRIEF_S) {
            note(s, "[%s; waiting for it]", r->why);
            said = outcome;
        }
        seconds = seconds * 1.2 < PAUSE_MOST ? seconds * 1.2 : PAUSE_MOST;
    }
    return false;
}

int cli_do_guest_console(struct cli_client *c, struct args *a)
{
    struct session s = {.follow = a->follow};
    if (a->json)
        return cli_usage("a console can't be shown as JSON: leave `--json` out");

    reach_init(&s.reach, c, a->arg[0], "guest.console");
    int err = reach_open(&s.reach, &s.output);
    if (err)
        return err;

    c->silent = true;
    make_raw();
    note(&s, "[%s is on %s%s]", s.reach.name, s.reach.host,
         is_raw ? "; Ctrl-] leaves its console" : "");
    do
        converse(&s);
    while (!s.done && open_again(&s));

    if (is_raw && s.done)
        note(&s, "[you have left the console of %s]", s.reach.name);
    restore_terminal();
    return s.status;
}
