/* See line.h. */
#include "peer/client/commands/owners/line.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"

#define DIGITS  "0123456789"
#define PLAIN   "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._-+:" DIGITS
#define LISTING (1U << OWNER_START | 1U << OWNER_STOP | 1U << OWNER_REBOOT)
#define BETWEEN " \t\r\n=,"

#define NAMING_ENV (1U << OWNER_SHOW | 1U << OWNER_USAGE | 1U << OWNER_QUEUE | 1U << OWNER_EXPLAIN)
#define DELETING                                                                                   \
    (1U << OWNER_RESIZE | 1U << OWNER_REBUILD | 1U << OWNER_SNAPSHOT | 1U << OWNER_ROLLBACK)

#define refuse(l, ...) (snprintf((l)->why, sizeof(l)->why, __VA_ARGS__), false)

const char owner_help[] =
    "Add one of these commands to your ssh command:\n\n"
    "  show                    list your guests, their addresses and your limits\n"
    "  resize N [--yes]        grow or shrink to N nodes; shrinking deletes disks\n"
    "  start [GUEST...]        start these guests, or all; with --run-time 2h, the\n"
    "                          nodes wait until they get whole CPUs\n"
    "  stop [GUEST...]         shut down; --force cuts the power if need be\n"
    "  stop [GUEST...] --save  save their memory instead, which `start` restores\n"
    "  reboot [GUEST...]       reboot these guests, or else all in turn\n"
    "  queue                   see what your cluster waits for\n"
    "  explain                 see why it is slow\n"
    "  console GUEST           use its console, with `ssh -t`; Ctrl-] leaves it\n"
    "  rebuild NODE [--yes]    delete a node with its disks, and make it anew\n"
    "  snapshot GUEST NAME     take a snapshot of its disks; --remove deletes it\n"
    "  snapshots GUEST         list your snapshots of it\n"
    "  rollback GUEST NAME     discard all that it has written since; stop it first\n"
    "  usage [--month 2027-06] [--since DAY] [--until DAY] [--csv]\n"
    "                          show CPU, memory and disk hours\n\n"
    "GUEST is a name, a node's number, or `head`. Lists may be like 1-4,7 or\n"
    "job-[1-4,7]. DAY is like 2027-06-30 or 7d.\n"
    "--json prints for programs. If you own several environments, add --env NAME.\n";

static const struct {
    const char *name, *usage;
    unsigned least, most; /* arguments */
} verbs[OWNER_VERBS] = {[OWNER_HELP] = {"help", "help", 0, 1},
                        [OWNER_SHOW] = {"show", "show", 0, 1},
                        [OWNER_RESIZE] = {"resize", "resize N", 1, 1},
                        [OWNER_START] = {"start", "start [GUEST...]", 0, OWNER_ARGS},
                        [OWNER_STOP] = {"stop", "stop [GUEST...]", 0, OWNER_ARGS},
                        [OWNER_REBOOT] = {"reboot", "reboot [GUEST...]", 0, OWNER_ARGS},
                        [OWNER_CONSOLE] = {"console", "console GUEST", 1, 1},
                        [OWNER_USAGE] = {"usage", "usage", 0, 1},
                        [OWNER_QUEUE] = {"queue", "queue", 0, 1},
                        [OWNER_EXPLAIN] = {"explain", "explain", 0, 1},
                        [OWNER_REBUILD] = {"rebuild", "rebuild NODE", 1, 1},
                        [OWNER_SNAPSHOT] = {"snapshot", "snapshot GUEST NAME", 2, 2},
                        [OWNER_SNAPSHOTS] = {"snapshots", "snapshots GUEST", 1, 1},
                        [OWNER_ROLLBACK] = {"rollback", "rollback GUEST NAME", 2, 2}};

struct reading {
    char *rest;
    bool help;
    unsigned n;
    const char *word[1 + OWNER_ARGS];
    const char *misfit[OWNER_VERBS]; /* an option that was given, and that this verb lacks */
};

/* A comma in brackets belongs to its word. NULL: the line has ended. */
static char *next_word(struct reading *r)
{
    char *word = r->rest + strspn(r->rest, BETWEEN), *end = word + strcspn(word, "[" BETWEEN);

    if (*end == '[')
        end += strspn(end, "[,-" DIGITS);
    end += strcspn(end, BETWEEN);
    r->rest = end + (*end != '\0');
    *end = '\0';
    return *word ? word : NULL;
}

static bool copy(struct owner_line *l, char to[OWNER_WORD], const char *word)
{
    if (strpbrk(word, "[]"))
        return refuse(l, "`%.40s` is a list, which only start, stop and reboot take", word);
    if (strlen(word) >= OWNER_WORD)
        return refuse(l, "`%.20s...` is too long", word);
    strcpy(to, word);
    return true;
}

static bool take_option(struct owner_line *l, struct reading *r, const char *word)
{
    const struct {
        const char *name, *letter;
        unsigned verbs;
        bool *flag;
        char *value;
    } options[] = {{"--help", "-h", ~0U, &r->help, NULL},
                   {"--env", "-e", ~0U, NULL, l->env},
                   {"--json", "-j", ~(1U << OWNER_CONSOLE), &l->json, NULL},
                   {"--yes", "-y", DELETING, &l->yes, NULL},
                   {"--remove", "-r", 1U << OWNER_SNAPSHOT, &l->remove, NULL},
                   {"--month", "", 1U << OWNER_USAGE, NULL, l->month},
                   {"--force", "-F", 1U << OWNER_STOP | 1U << OWNER_RESIZE, &l->force, NULL},
                   {"--save", "", 1U << OWNER_STOP, &l->save, NULL},
                   {"--run-time", "", 1U << OWNER_START, NULL, l->run_time},
                   {"--csv", "", 1U << OWNER_USAGE, &l->csv, NULL},
                   {"--since", "", 1U << OWNER_USAGE, NULL, l->since},
                   {"--until", "", 1U << OWNER_USAGE, NULL, l->until}};

    for (unsigned i = 0; i < ARRAY_SIZE(options); i++) {
        if (strcmp(word, options[i].name) && strcmp(word, options[i].letter))
            continue;

        for (unsigned v = 0; v < OWNER_VERBS; v++)
            if (!(options[i].verbs >> v & 1))
                r->misfit[v] = word;
        if (options[i].flag)
            return *options[i].flag = true;

        const char *value = next_word(r);
        return value ? copy(l, options[i].value, value) : refuse(l, "`%s` needs a value", word);
    }
    return refuse(l, "`%.40s` is not an option: `help` lists them", word);
}

static bool take_list(struct owner_line *l, const char *word)
{
    int n = node_list_expand(word, l->arg + l->n_args, OWNER_ARGS - l->n_args);

    if (n == VI_EFULL)
        return refuse(l, "a list has at most %d guests", OWNER_ARGS);
    if (n < 0)
        return refuse(l, "`%.40s` is not a guest or a list, such as 1-4,7 or job-[1-4,7]", word);
    l->n_args += (unsigned)n;
    return true;
}

static bool take_words(struct owner_line *l, const struct reading *r)
{
    while (l->verb < OWNER_VERBS && strcmp(verbs[l->verb].name, r->word[0]))
        l->verb++;
    if (l->verb == OWNER_VERBS)
        return refuse(l,
                      "`%.40s` is not a command: use show, resize, start, stop, reboot, "
                      "console, usage or help",
                      r->word[0]);
    if (r->misfit[l->verb])
        return refuse(l, "`%s` has no option `%s`", r->word[0], r->misfit[l->verb]);
    if (l->save && l->force)
        return refuse(l, "`--save` keeps the memory, and `--force` discards it: use only one");

    const char *const *arg = r->word + 1;
    unsigned n = r->n - 1;
    bool names_env = l->verb == OWNER_RESIZE ? n == 2 && arg[0][strspn(arg[0], DIGITS)]
                                             : n == 1 && (NAMING_ENV >> l->verb & 1);
    if (names_env && !copy(l, l->env, *arg++))
        return false;

    n -= names_env;
    if (n < verbs[l->verb].least || n > verbs[l->verb].most)
        return refuse(l, "%s: use `%s`", n ? "too many arguments" : "an argument is missing",
                      verbs[l->verb].usage);
    for (unsigned i = 0; i < n; i++)
        if (LISTING >> l->verb & 1 ? !take_list(l, arg[i]) : !copy(l, l->arg[l->n_args++], arg[i]))
            return false;
    if (l->verb != OWNER_RESIZE)
        return true;

    if (arg[0][strspn(arg[0], DIGITS)] || strlen(arg[0]) > 9)
        return refuse(l, "`%s` is not a number of nodes: give the new total, as in `resize 8`",
                      arg[0]);
    l->guests = (unsigned)strtoul(arg[0], NULL, 10);
    return true;
}

bool owner_line_parse(struct owner_line *l, const char *text)
{
    char words[OWNER_LINE_MAX + 1];
    struct reading r = {.rest = words};

    *l = (struct owner_line){.verb = OWNER_HELP};
    if (strnlen(text, sizeof words) > OWNER_LINE_MAX)
        return refuse(l, "a command has at most %d bytes", OWNER_LINE_MAX);
    if (text[strspn(text, PLAIN BETWEEN "[]")])
        return refuse(l, "this account has no shell and no files: `help` lists its commands");

    strcpy(words, text);
    for (char *w; (w = next_word(&r));) {
        if (!r.n && !strcmp(w, "violin"))
            continue;
        if (w[0] == '-' && !take_option(l, &r, w))
            return false;
        if (w[0] != '-' && r.n++ < ARRAY_SIZE(r.word))
            r.word[r.n - 1] = w;
    }
    return r.help || !r.n || take_words(l, &r);
}
