/* `violin help`, and `--help` of each command: the table of commands as text for a terminal. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/cli/command.h"

#define WIDTH  80
#define COLUMN 30 /* where the list's sentences begin */

/* Prints the words up to end, in lines that begin with `indent` blanks; the first one goes on at
 * column `at`. */
static void print_words(FILE *out, const char *p, const char *end, int indent, int at)
{
    while (p < end) {
        int n = 0, width = 0;
        while (p + n < end && p[n] != ' ') {
            width += ((unsigned char)p[n] & 0xc0) != 0x80; /* a UTF-8 character counts once */
            n++;
        }
        if (at > indent && at + 1 + width > WIDTH) {
            fprintf(out, "\n");
            at = 0;
        }
        if (at < indent)
            at += fprintf(out, "%*s", indent - at, "");
        else if (at > indent)
            at += fprintf(out, " ");
        fprintf(out, "%.*s", n, p);
        at += width;
        for (p += n; p < end && *p == ' ';)
            p++;
    }
    fprintf(out, "\n");
}

/* Prints a text of the table in lines of 80 characters, each after `indent` blanks. */
static void cli_print_text(FILE *out, const char *text, int indent)
{
    bool was_term = false;
    while (*text) {
        const char *end = text + strcspn(text, "\n"),
                   *tab = memchr(text, '\t', (size_t)(end - text));
        if (!tab && was_term)
            fprintf(out, "\n");
        if (tab) {
            print_words(out, text, tab, indent, 0);
            print_words(out, tab + 1, end, indent + 4, 0);
        } else
            print_words(out, text, end, indent, 0);
        was_term = tab != NULL;
        text = end + (*end == '\n');
        if (*text && !tab)
            fprintf(out, "\n");
    }
}

static void print_options(const struct cli_command *c, FILE *out)
{
    const struct cli_option *o;
    for (unsigned i = 0; (o = cli_option_at(c, i)); i++) {
        const char *between = !o->value ? "" : o->value[0] == '[' ? "[=" : " ";
        fprintf(out, i ? "  " : "\nOptions:\n  ");
        if (o->letter)
            fprintf(out, "-%c, ", o->letter);
        fprintf(out, "--%s%s%s\n", o->name, between,
                o->value ? o->value + (o->value[0] == '[') : "");
        print_words(out, o->what, o->what + strlen(o->what), 8, 0);
    }
}

/* "  explain GUEST       Explain why ..." */
static void print_line(const struct cli_command *c, FILE *out)
{
    int at = fprintf(out, "  %s%s%s", c->name, c->args[0] ? " " : "", c->args);
    if (at >= COLUMN) {
        fprintf(out, "\n");
        at = 0;
    }
    print_words(out, c->what, c->what + strlen(c->what), COLUMN, at);
}

void cli_print_help(const struct cli_command *c, FILE *out)
{
    const struct cli_command *first = NULL; /* of the family */
    bool options = cli_option_at(c, 0) != NULL;
    fprintf(out, "Usage: violin %s%s%s%s\n\n", c->name, c->args[0] ? " " : "", c->args,
            options ? " [OPTION...]" : "");
    cli_print_text(out, c->what, 0);
    if (c->text) {
        fprintf(out, "\n");
        cli_print_text(out, c->text, 0);
    }
    print_options(c, out);
    for (const struct cli_command *d = cli_next(NULL); d; d = cli_next(d))
        if (cli_in_family(d, c->name)) {
            if (!first)
                fprintf(out, "\nCommands:\n");
            first = first ? first : d;
            print_line(d, out);
        }
    if (first)
        fprintf(out, "\n`violin %s --help` says more of that one, and so on.\n", first->name);
    if (c->fails) {
        char text[300];
        snprintf(text, sizeof text, "\nThe exit status is 1 if %s.", c->fails);
        cli_print_text(out, text, 0);
    }
}

static void print_form(const char *lead, const struct cli_command *c, FILE *out)
{
    const struct cli_option *o;
    char words[2000] = "";
    vi_text_add(words, sizeof words, "violin %s %s", c->name, c->args);
    for (unsigned i = 0; (o = cli_option_at(c, i)); i++) {
        bool optional = o->value && o->value[0] == '[';
        vi_text_add(words, sizeof words, " [--%s%s%s]", o->name,
                    !o->value  ? ""
                    : optional ? "[="
                               : "=",
                    o->value ? o->value + optional : "");
    }

    int at = fprintf(out, "%s ", lead);
    print_words(out, words, words + strlen(words), at, at);
}

void cli_print_usage(const struct cli_command *c, FILE *out)
{
    print_form("Usage:", c, out);
    for (const struct cli_command *d = cli_next(NULL); d; d = cli_next(d))
        if (cli_in_family(d, c->name))
            print_form("  or: ", d, out);
}

void cli_help(FILE *out)
{
    fprintf(out, "Usage: violin [-c FILE] [-s SOCKET] [-H HOST] COMMAND [ARGUMENT...]\n\n"
                 "Runs private clusters of virtual machines across Xen hosts.\n\n"
                 "  -c, --config FILE    Read this configuration instead of\n"
                 "                       " CONFIG_FILE ".\n"
                 "  -s, --socket SOCKET  Ask the peer at this control socket.\n"
                 "  -H, --host HOST      Have this member carry the command out.\n"
                 "  -h, --help           Print this list.\n"
                 "  -V, --version        Print the version.\n");
    for (const struct cli_topic *t = cli_topics; t->commands; t++) {
        if (t->heading)
            fprintf(out, "\n%s:\n", t->heading);
        for (const struct cli_command *c = t->commands; c->name; c++)
            if (!c->hidden && !strchr(c->name, ' '))
                print_line(c, out);
    }
    fprintf(out,
            "\n`violin COMMAND --help` says more of each command; violin(8) has all of them.\n");
}

static int do_help(const struct cli_context *x, struct args *a)
{
    char help[] = "--help", first[64], second[64], *argv[] = {first, help, NULL, NULL};
    if (a->n == 0) {
        cli_help(stdout);
        return CLI_OK;
    }
    snprintf(first, sizeof first, "%s", a->arg[0]);
    if (a->n > 1) {
        snprintf(second, sizeof second, "%s", a->arg[1]);
        argv[1] = second;
        argv[2] = help;
    }
    return cli_run(x, a->n > 1 ? 3 : 2, argv);
}

static int do_manual(const struct cli_context *x, struct args *a)
{
    (void)x;
    if (!strcmp(a->arg[0], "violin.8"))
        cli_manual(stdout);
    else if (!strcmp(a->arg[0], "violin.conf.5"))
        cli_manual_of_config(stdout);
    else if (!strcmp(a->arg[0], "bash-completion"))
        cli_bash_completion(stdout);
    else if (!strcmp(a->arg[0], "zsh-completion"))
        cli_zsh_completion(stdout);
    else if (!strcmp(a->arg[0], "fish-completion"))
        cli_fish_completion(stdout);
    else
        return cli_usage("`%s` can't be made: use violin.8, violin.conf.5, or bash-completion, "
                         "zsh-completion or fish-completion",
                         a->arg[0]);
    return CLI_OK;
}

const struct cli_command cli_help_commands[] = {
    {.name = "help",
     .args = "[COMMAND...]",
     .what = "Print the list of commands, or the help of one.",
     .here = do_help},
    {.name = "manual",
     .args = "violin.8|violin.conf.5|bash-completion|zsh-completion|fish-completion",
     .what = "Write a manual page or the shell's completion, for `make install`.",
     .here = do_manual,
     .hidden = true},
    {.name = NULL}};
