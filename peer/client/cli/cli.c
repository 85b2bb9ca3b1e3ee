/* Finds the command that was typed in the table of commands, reads its options, and runs it. */
#include "peer/client/cli/cli.h"

#include <errno.h>
#include <getopt.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"

#define OPTIONS_MAX  96 /* of all commands of a family together */
#define TIMEOUT_DAYS 30
#define LONG_OPTION  256 /* what getopt returns for the first long option; letters are below */

static const struct cli_option json_option = CLI_JSON;

static const struct cli_option timeout_option = CLI_VALUE(
    "timeout", 0, "TIME", timeout,
    "Stop waiting after this time, like 90s or 10m, and end with 1. The operation goes on.");

/* ---- the table ---- */

const struct cli_command *cli_next(const struct cli_command *before)
{
    const struct cli_topic *t = cli_topics;
    if (!before)
        return t->commands;
    if (before[1].name)
        return before + 1;
    while (t->commands) {
        const struct cli_command *c = t->commands;
        while (c->name && c != before)
            c++;
        t++;
        if (c->name)
            break;
    }
    return t->commands;
}

bool cli_in_family(const struct cli_command *c, const char *word)
{
    size_t n = strlen(word);
    return !strncmp(c->name, word, n) && c->name[n] == ' ';
}

bool cli_is_head(const struct cli_command *c)
{
    return !c->ask && !c->here && !c->call.method;
}

const struct cli_option *cli_option_at(const struct cli_command *c, unsigned i)
{
    unsigned n = 0;
    while (c->options && c->options[n].name && n < i)
        n++;
    if (c->options && c->options[n].name)
        return &c->options[n];
    if (c->waits && i == n)
        return &timeout_option;
    return (c->ask || c->call.method) && i == n + c->waits ? &json_option : NULL;
}

const char *cli_option_text(const struct args *a, const struct cli_option *o)
{
    bool is_text =
        o->value && o->at != offsetof(struct args, disk) && o->at != offsetof(struct args, listed);
    return is_text ? *(const char *const *)(const void *)((const char *)a + o->at) : NULL;
}

/* `second` may be NULL. The command of both words, or else that of the first; *used: how many. */
static const struct cli_command *find(const char *first, const char *second, unsigned *used)
{
    const struct cli_command *one = NULL;
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        if (!strcmp(c->name, first))
            one = c;
        if (second && cli_in_family(c, first) && !strcmp(c->name + strlen(first) + 1, second)) {
            *used = 2;
            return c;
        }
    }
    *used = 1;
    return one;
}

/* ---- what is said of a wrong command line ---- */

static bool has_family(const struct cli_command *c)
{
    const struct cli_command *next = cli_next(c);
    return next && cli_in_family(next, c->name);
}

static int unknown_option(const struct cli_command *c, const char *typed)
{
    const char *name = typed + strspn(typed, "-");
    const struct cli_option *o;
    char word[64];
    struct nearest n;
    snprintf(word, sizeof word, "%.*s", (int)strcspn(name, "="), name);
    n = nearest_to(word);
    for (unsigned i = 0; (o = cli_option_at(c, i)); i++)
        nearest_try(&n, o->name);
    if (n.best)
        return cli_usage("`violin %s` has no option `%s`: did you mean `--%s`?", c->name, typed,
                         n.best);
    return cli_usage("`violin %s` has no option `%s`: `violin %s --help` lists them", c->name,
                     typed, c->name);
}

/* The n-th of "GUEST [HOST]", as a question asks for it: "which host", "keep-here or give-up". */
static void ask_for(const char *args, unsigned n, char *out, size_t cap)
{
    size_t len;
    for (args += strspn(args, " ["); n && *args; n--) {
        args += strcspn(args, " ");
        args += strspn(args, " [");
    }
    len = strcspn(args, " ].|");
    if (args[len] == '|')
        snprintf(out, cap, "%s%.*s or %.*s", args[0] < 'a' ? "which " : "", (int)len, args,
                 (int)strcspn(args + len + 1, " ]|"), args + len + 1);
    else
        snprintf(out, cap, "which %.*s%s", (int)len, args,
                 !strncmp(args, "ENV", len) ? "IRONMENT" : "");
    for (char *p = out; *p; p++)
        if (*p >= 'A' && *p <= 'Z')
            *p = (char)(*p + ('a' - 'A'));
}

/* How many arguments are needed, and how many may be there. */
static void count_arguments(const char *args, unsigned *least, unsigned *most)
{
    *least = *most = 0;
    for (const char *p = args; *p; p += strcspn(p, " "), p += strspn(p, " ")) {
        size_t len = strcspn(p, " ");
        *least += *p != '[';
        *most += 1;
        if (memmem(p, len, "...", 3))
            *most = CLI_ARGS_MAX;
    }
}

static int check_arguments(const struct cli_command *c, unsigned n, char **words)
{
    unsigned least, most;
    char missing[40];
    count_arguments(c->args, &least, &most);
    if (c->takes_many)
        most = n;
    if (n < least) {
        ask_for(c->args, n, missing, sizeof missing);
        return cli_usage("%s? Use `violin %s %s`", missing, c->name, c->args);
    }
    if (n == most + 1 && c->stray)
        return cli_usage("`%s` is one argument too many: did you mean `--%s %s`?", words[most],
                         c->stray, words[most]);
    if (n > most)
        return cli_usage("`%s` is one argument too many: use `violin %s%s%s`", words[most], c->name,
                         c->args[0] ? " " : "", c->args);
    return 0;
}

/* ---- options ---- */

/* The options of all commands that begin with the same word: which of them is meant is known only
 * when its second word is found, and options may stand before that. */
struct reading {
    const struct cli_option *option[OPTIONS_MAX];
    struct option longs[OPTIONS_MAX + 2];
    char letters[2 * OPTIONS_MAX + 8];
    unsigned n;
    struct {
        const struct cli_option *option;
        const char *value;
    } given[OPTIONS_MAX];
    unsigned n_given;
    bool help, usage;
};

static void add_option(struct reading *r, const struct cli_option *o)
{
    int has = !o->value ? no_argument : o->value[0] == '[' ? optional_argument : required_argument;
    for (unsigned i = 0; i < r->n; i++)
        if (!strcmp(r->option[i]->name, o->name))
            return;
    if (r->n == OPTIONS_MAX)
        return;
    r->longs[r->n] = (struct option){o->name, has, NULL, LONG_OPTION + (int)r->n};
    if (o->letter)
        vi_text_add(r->letters, sizeof r->letters, "%c%s", o->letter, o->value ? ":" : "");
    r->option[r->n++] = o;
}

static void collect_options(struct reading *r, const char *word)
{
    const struct cli_option *o;
    strcpy(r->letters, ":h");
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!strcmp(c->name, word) || cli_in_family(c, word))
            for (unsigned i = 0; (o = cli_option_at(c, i)); i++)
                add_option(r, o);
    r->longs[r->n] = (struct option){"help", no_argument, NULL, 'h'};
}

static const struct cli_option *returned(const struct reading *r, int key)
{
    if (key >= LONG_OPTION && key < LONG_OPTION + (int)r->n)
        return r->option[key - LONG_OPTION];
    for (unsigned i = 0; i < r->n; i++)
        if (r->option[i]->letter == key)
            return r->option[i];
    return NULL;
}

/* It isn't one of getopt's, so that `--us` still means `--uses` where a command has that. */
static bool asks_for_usage(const struct reading *r, const char *word)
{
    size_t n = strlen(word);
    if (n <= strlen("--") || strncmp(word, "--usage", n) != 0)
        return false;

    for (unsigned i = 0; i < r->n; i++)
        if (!strncmp(r->option[i]->name, word + 2, n - 2))
            return false;
    return true;
}

/* 0, or CLI_USAGE. The arguments are from argv[optind] on. */
static int read_options(struct reading *r, const struct cli_command *meant, int argc, char **argv)
{
    int key;
    optind = 0; /* begins anew: main() has read the options before the command */
    opterr = 0;
    while ((key = getopt_long(argc, argv, r->letters, r->longs, NULL)) != -1) {
        const struct cli_option *o = returned(r, key == ':' || key == '?' ? optopt : key);
        if (key == 'h' || (key == '?' && !strcmp(argv[optind - 1], "-?"))) {
            r->help = true;
            return 0;
        }
        if (key == '?' && asks_for_usage(r, argv[optind - 1])) {
            r->usage = true;
            return 0;
        }
        if (key == ':')
            return cli_usage("`--%s` needs a value: use `--%s %s`", o->name, o->name, o->value);
        if (key == '?' && o && optopt >= LONG_OPTION)
            return cli_usage("`--%s` takes no value", o->name);
        if (key == '?')
            return unknown_option(meant, argv[optind - 1]);
        if (r->n_given == OPTIONS_MAX)
            return cli_usage("there are more than %d options", OPTIONS_MAX);
        r->given[r->n_given].option = o;
        r->given[r->n_given++].value = optarg;
    }
    return 0;
}

void cli_take_value(const char *option, const char **to, const char *value)
{
    if (*to && strcmp(*to, value) != 0)
        fprintf(stderr,
                "violin: warning: `--%s` is given twice: `%s` counts, and `%s` is ignored\n",
                option, value, *to);
    *to = value;
}

static int set_option(struct args *a, const char *name, const char *value)
{
    const struct cli_option *o;
    unsigned i = 0;
    while ((o = cli_option_at(a->command, i)) && strcmp(o->name, name) != 0)
        i++;
    if (!o) {
        char typed[64];
        snprintf(typed, sizeof typed, "--%s", name);
        return unknown_option(a->command, typed);
    }
    if (o->at == offsetof(struct args, disk)) {
        if (a->n_disks == CLI_DISKS_MAX)
            return cli_usage("a guest has at most %d of `--image`, `--copy` and `--disk`",
                             CLI_DISKS_MAX);
        a->disk[a->n_disks].key = name;
        a->disk[a->n_disks++].text = value;
    } else if (o->at == offsetof(struct args, listed)) {
        if (a->n_listed == ARRAY_SIZE(a->listed))
            return cli_usage("`--%s` is given too often", name);
        a->listed[a->n_listed].key = name;
        a->listed[a->n_listed++].text = value;
    } else if (o->value) {
        cli_take_value(name, (const char **)(void *)((char *)a + o->at), value ? value : "yes");
    } else
        *((bool *)((char *)a + o->at)) = true;
    return 0;
}

/* ---- running ---- */

int cli_load_config(const struct cli_context *x, struct config *c)
{
    char why[700] = "";
    if (!config_load(c, x->config_file, why, sizeof why)) {
        config_print_doubts(c, stderr);
        return 0;
    }
    return cli_error(CLI_CONFIGURATION, "%s", why);
}

/* The peer runs with the file as it was when it started. So a command that only needs the socket
 * isn't stopped by what is wrong in the file now. If another file than the usual one names no
 * socket that can be read, the usual one may be another peer's: then client->path stays NULL. */
static void find_socket(const struct cli_context *x, struct config *c, struct cli_client *client)
{
    char why[700] = "", *rest = NULL;
    struct config usual;
    size_t len;
    FILE *out;
    int err = config_load(c, x->config_file, why, sizeof why);
    client->path = c->socket;
    if (!err)
        return;
    out = open_memstream(&rest, &len);
    if (out) {
        (void)config_load_rest(c, x->config_file, out);
        fclose(out);
    }
    free(rest);
    config_defaults(&usual);
    if (strcmp(x->config_file, CONFIG_FILE) != 0 && !strcmp(c->socket, usual.socket)) {
        client->path = NULL;
        snprintf(client->error, sizeof client->error, "%s", why);
        return;
    }
    fprintf(stderr, "violin: warning: %s%s\n", why,
            err == VI_EINVAL ? "; the peer can't start again with this file" : "");
}

static int call_once(struct cli_client *client, const struct args *a)
{
    const struct cli_command *c = a->command;
    msgpack_object r;
    int err = cli_order(client, a, c->call.method, CLI_PARAM(c->call.param, a->arg[0]), &r);
    if (!err && !a->json)
        c->call.print(&r);
    return err;
}

static int run_command(const struct cli_context *x, struct args *a)
{
    struct cli_client client;
    struct cli_host host;
    struct config c;
    int err;
    if (x->host && (a->command->here || a->command->only_here))
        return cli_usage("`violin %s` works only on the host on which it is used",
                         a->command->name);
    if (a->command->here)
        return a->command->here(x, a);

    uint64_t timeout_s = 0;
    if (!cli_duration("--timeout", a->timeout, TIMEOUT_DAYS, &timeout_s))
        return CLI_USAGE;

    cli_client_init(&client, x->socket);
    client.methods = x->methods;
    client.reconnects = a->command->waits;
    client.deadline = timeout_s ? cli_seconds_now() + (double)timeout_s : 0;
    snprintf(client.other, sizeof client.other, "%s", x->host ? x->host : "");
    client.finds = a->n ? a->command->finds : NULL;
    client.name = a->arg[0];
    if (!x->socket) {
        find_socket(x, &c, &client);
        host = (struct cli_host){
            .state_dir = c.state_dir, .run_dir = c.run_dir, .config = &c, .context = x};
        client.host = &host;
    }
    err = a->command->ask ? a->command->ask(&client, a) : call_once(&client, a);
    if (err == CLI_EXISTS) /* the command makes nothing that a script would repeat */
        err = cli_print_error(&client);
    cli_disconnect(&client);
    return err;
}

int cli_finish(int status)
{
    struct pollfd p = {.fd = 1, .events = POLLOUT};
    int failed = fflush(stdout) ? errno : 0;
    if (!failed && !ferror(stdout))
        return status;
    /* Who reads from a pipe, as `head` does, may have enough; that needs no words. */
    if (failed != EPIPE && !(poll(&p, 1, 0) == 1 && (p.revents & POLLERR)))
        fprintf(stderr, "violin: the output can't be written%s%s\n", failed ? ": " : "",
                failed ? strerror(failed) : "");
    return status ? status : CLI_FAILED;
}

/* In a script with the line ends of Windows, the last word of a line has a carriage return. */
static void cut_line_end(char *word)
{
    size_t n = strlen(word);
    while (n && (word[n - 1] == '\r' || word[n - 1] == '\n'))
        word[--n] = '\0';
}

static int run_line(const struct cli_context *x, int argc, char **argv, bool *is_for_program)
{
    struct reading r = {.n = 0};
    struct args a = {.n = 0};
    unsigned used;
    int err;
    for (int i = 0; i < argc; i++)
        cut_line_end(argv[i]);
    a.command = find(argv[0], argc > 1 ? argv[1] : NULL, &used);
    if (!a.command)
        return cli_unknown_command(NULL, argv[0]);
    collect_options(&r, argv[0]);
    err = read_options(&r, a.command, argc, argv);
    if (err)
        return err;
    if (r.help || r.usage) {
        (r.help ? cli_print_help : cli_print_usage)(a.command, stdout);
        return CLI_OK;
    }
    a.command = find(argv[0], argv[optind], &used);
    argv += optind + (int)used - 1;
    a.n = (unsigned)(argc - optind - (int)used + 1);
    if (a.n && has_family(a.command) && (cli_is_head(a.command) || !a.command->args[0]))
        return cli_unknown_command(a.command->name, argv[0]);
    if (cli_is_head(a.command))
        return cli_usage("which command? `violin help %s` lists those of `violin %s`",
                         a.command->name, a.command->name);
    for (unsigned i = 0; i < r.n_given; i++)
        if ((err = set_option(&a, r.given[i].option->name, r.given[i].value)))
            return err;
    err = check_arguments(a.command, a.n, argv);
    if (!err) {
        a.words = argv;
        memcpy(a.arg, argv, (a.n < CLI_ARGS_MAX ? a.n : CLI_ARGS_MAX) * sizeof *a.arg);
        err = run_command(x, &a);
    }
    *is_for_program = a.json;
    return err;
}

/* A wrong command line may fail before its options are read. */
static bool mentions_json(int argc, char **argv)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (!strcmp(argv[i], "--json") || !strcmp(argv[i], "-j"))
            return true;
    return false;
}

int cli_run(const struct cli_context *x, int argc, char **argv)
{
    bool is_for_program = mentions_json(argc, argv);
    int err = cli_exit_status(run_line(x, argc, argv, &is_for_program));

    if (err && is_for_program)
        cli_error_as_json();
    return cli_finish(err);
}
