/* What the terminal at standard output can show, and the keys of the one at standard input. See
 * terminal.h. */
#include "peer/client/cli/terminal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "peer/base/array.h"

static int from_environment(const char *name, int otherwise)
{
    const char *text = getenv(name);
    long n = text ? strtol(text, NULL, 10) : 0;
    return n > 0 && n < 10000 ? (int)n : otherwise;
}

int cli_columns(void)
{
    struct winsize w;
    if (!isatty(1))
        return 0;
    /* A serial line doesn't know its size. */
    return ioctl(1, TIOCGWINSZ, &w) == 0 && w.ws_col ? w.ws_col : from_environment("COLUMNS", 80);
}

int cli_rows(void)
{
    struct winsize w;
    if (!isatty(1))
        return 0;
    return ioctl(1, TIOCGWINSZ, &w) == 0 && w.ws_row ? w.ws_row : from_environment("LINES", 24);
}

bool cli_utf8(void)
{
    static const char *const names[] = {"LC_ALL", "LC_CTYPE", "LANG"};
    for (unsigned i = 0; i < 3; i++) {
        const char *v = getenv(names[i]);
        if (v && v[0])
            return strcasestr(v, "utf-8") || strcasestr(v, "utf8");
    }
    return false;
}

const char *cli_colour(enum cli_colour c)
{
    static const char *const codes[] = {
        [CLI_PLAIN] = "\033[0m",   [CLI_BOLD] = "\033[1m", [CLI_GREEN] = "\033[32m",
        [CLI_YELLOW] = "\033[33m", [CLI_RED] = "\033[31m",
    };
    const char *no = getenv("NO_COLOR"), *term = getenv("TERM");
    if (!isatty(1) || (no && no[0]) || !term || !strcmp(term, "dumb"))
        return "";
    return codes[c];
}

enum cli_colour cli_colour_of(const char *state)
{
    static const struct {
        const char *word;
        enum cli_colour colour;
    } words[] = {{"alive", CLI_GREEN},          {"running", CLI_GREEN}, {"good", CLI_GREEN},
                 {"suspect", CLI_YELLOW},       {"paused", CLI_YELLOW}, {"suspended", CLI_YELLOW},
                 {"expired", CLI_RED},          {"revoked", CLI_RED},   {"crashed", CLI_RED},
                 {"failed", CLI_RED},           {"lost", CLI_RED},      {"dead", CLI_RED},
                 {"cannot be reached", CLI_RED}};
    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        if (!strcmp(state, words[i].word))
            return words[i].colour;
    return CLI_PLAIN;
}

/* ---- the picture and its keys ---- */

#define ENTER "\033[?1049h\033[?25l" /* the other screen, which has no history; no cursor */
#define LEAVE "\033[0m\033[?25h\033[?1049l"

static struct termios before;
static volatile sig_atomic_t is_open, keys, resized, asked_to_end;
static bool registered; /* with atexit() */

/* May be called by a signal handler. */
static void say(const char *s)
{
    if (write(1, s, strlen(s)) < 0) {
        /* The terminal is gone, so nothing has to be restored. */
    }
}

static void take_keys(void)
{
    struct termios t = before;
    t.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    t.c_cc[VMIN] = 0;
    t.c_cc[VTIME] = 0;
    tcsetattr(0, TCSANOW, &t);
}

static void restore(void)
{
    if (!is_open)
        return;
    say(LEAVE);
    if (keys)
        tcsetattr(0, TCSANOW, &before);
}

static void on_end(int number)
{
    (void)number;
    asked_to_end = 1;
}

static void on_resize(int number)
{
    (void)number;
    resized = 1;
}

/* Ctrl-Z: the shell gets its terminal as it was. It goes on here after SIGCONT. */
static void on_stop(int number)
{
    int saved = errno;
    (void)number;
    restore();
    raise(SIGSTOP);
    say(ENTER);
    if (keys)
        take_keys();
    resized = 1;
    errno = saved;
}

static void on_signal(int number, void (*handler)(int))
{
    struct sigaction s = {.sa_handler = handler}; /* without SA_RESTART: waiting ends, too */
    sigaction(number, &s, NULL);
}

bool cli_screen_open(void)
{
    keys = isatty(0) && tcgetattr(0, &before) == 0;
    on_signal(SIGINT, on_end);
    on_signal(SIGTERM, on_end);
    on_signal(SIGHUP, on_end);
    on_signal(SIGQUIT, on_end);
    on_signal(SIGWINCH, on_resize);
    on_signal(SIGTSTP, on_stop);
    if (!registered)
        atexit(cli_screen_close);
    registered = true;
    is_open = 1;
    say(ENTER);
    if (keys)
        take_keys();
    return keys;
}

void cli_screen_close(void)
{
    restore();
    is_open = 0;
}

/* The next byte that comes within ms; 0: none does; CLI_KEY_END: none will. */
static int read_byte(int ms)
{
    struct pollfd p = {.fd = 0, .events = POLLIN};
    unsigned char c;
    ssize_t n;
    if (poll(&p, 1, ms) <= 0)
        return CLI_KEY_NONE;
    n = read(0, &c, 1);
    return n == 1 ? c : n < 0 && errno == EINTR ? CLI_KEY_NONE : CLI_KEY_END;
}

/* Arrows and function keys send ESC [ and more, up to a letter or ~, or ESC O and one letter
 * (ECMA-48, 5.4). Alone, ESC is the key itself. */
static int read_key(void)
{
    int c = read_byte(0), next;
    if (c != 27)
        return c;
    next = read_byte(30);
    if (next == CLI_KEY_NONE || next == CLI_KEY_END)
        return 27;
    if (next == 'O')
        (void)read_byte(30);
    while (next == '[' && (c = read_byte(30)) > 0 && (c < 0x40 || c > 0x7e))
        ;
    return CLI_KEY_NONE;
}

int cli_key(unsigned ms)
{
    struct pollfd p = {.fd = keys ? 0 : -1, .events = POLLIN};
    int n = 0;
    if (!asked_to_end && !resized)
        n = poll(&p, 1, (int)ms);
    if (asked_to_end)
        return CLI_KEY_END;
    if (resized) {
        resized = 0;
        return CLI_KEY_RESIZED;
    }
    return n > 0 ? read_key() : CLI_KEY_NONE;
}
