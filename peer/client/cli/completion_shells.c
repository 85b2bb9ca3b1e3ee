/* The completions for zsh and fish, from the table of commands. Both describe each command and
 * option. */
#include <ctype.h>
#include <string.h>

#include "peer/client/cli/command.h"

/* Text between single quotes, without backquotes. escaped: characters that get a backslash; in fish
 * a quote does, too, while zsh ends the quotes for it. */
static void print_quoted(FILE *out, const char *text, const char *escaped, bool fish)
{
    for (; *text; text++)
        if (*text == '\'')
            fprintf(out, fish ? "\\'" : "'\\''");
        else if (*text != '`')
            fprintf(out, strchr(escaped, *text) ? "\\%c" : "%c", *text);
}

/* One word of a command's arguments, as GUEST of "[GUEST...]". */
struct word {
    char text[64];
    bool optional, repeated;
};

/* Takes the next word from *args. False: there is none. */
static bool next_word(const char **args, struct word *w)
{
    size_t n;
    *args += strspn(*args, " ");
    n = strcspn(*args, " ");
    if (!n)
        return false;
    *w = (struct word){.optional = **args == '[', .repeated = memmem(*args, n, "...", 3) != NULL};
    *args += w->optional;
    n -= w->optional;
    snprintf(w->text, sizeof w->text, "%.*s", (int)n, *args);
    w->text[strcspn(w->text, "].,[")] = '\0';
    *args += n;
    return true;
}

/* What an option's value is: its few words, or the name of a kind such as GUEST. */
static struct word value_of(const struct cli_option *o)
{
    struct word w = {.optional = o->value[0] == '['};
    const char *value = o->value + w.optional;
    snprintf(w.text, sizeof w.text, "%.*s", (int)strcspn(value, "],[:"), value);
    return w;
}

static bool is_file(const char *word)
{
    return !strcmp(word, "FILE") || !strcmp(word, "PATH") || !strcmp(word, "FOLDER");
}

/* ---- zsh ---- */

/* A blank before a function's name keeps _arguments from handing it further words. */
static void zsh_option(FILE *out, const struct cli_command *c, const struct cli_option *o)
{
    struct word w;
    fprintf(out, " '--%s", o->name);
    if (o->value)
        fprintf(out, o->value[0] == '[' ? "=-" : "=");
    fprintf(out, "[");
    print_quoted(out, o->what, "[]:\\", false);
    fprintf(out, "]");
    if (o->value) {
        w = value_of(o);
        fprintf(out, "%s:%s:", w.optional ? ":" : "", w.text);
        if (o->words)
            fprintf(out, "(%s)", o->words);
        else
            fprintf(out, " _violin_some \"%s\" \"%s\"", w.text, c->name);
    }
    fprintf(out, "'");
}

static void zsh_command(FILE *out, const struct cli_command *c)
{
    const char *args = cli_is_head(c) ? "" : c->args;
    const struct cli_option *o;
    struct word w;
    fprintf(out, "    '%s') specs=(", c->name);
    for (unsigned i = 0; (o = cli_option_at(c, i)); i++)
        zsh_option(out, c, o);
    fprintf(out, " '--help[Print the help of this command.]'");
    for (unsigned i = 1; next_word(&args, &w); i++) {
        fprintf(out, w.repeated ? " '*" : " '%u", i);
        fprintf(out, "%s:%s: _violin_some \"%s\" \"%s\"'", w.optional && !w.repeated ? ":" : "",
                w.text, w.text, c->name);
    }
    fprintf(out, ") ;;\n");
}

/* The commands of a family, or those without one. */
static void zsh_names(FILE *out, const char *family)
{
    fprintf(out, "    '%s') names=(", family);
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        const char *second = strchr(c->name, ' ');
        if (c->hidden || (*family ? !cli_in_family(c, family) : second != NULL))
            continue;
        fprintf(out, " '%s:", *family ? second + 1 : c->name);
        print_quoted(out, c->what, "\\", false);
        fprintf(out, "'");
    }
    fprintf(out, ") ;;\n");
}

static const char zsh_engine[] =
    "_violin_some() {\n"
    "    local -a found\n"
    "    case $1 in FILE | PATH | FOLDER) _files; return ;; esac\n"
    "    found=(${(f)\"$(emulate sh; _violin_values \"$1\" \"$2\")\"})\n"
    "    compadd -a found\n"
    "}\n"
    "_violin() {\n"
    "    local command context state line\n"
    "    local -a names specs\n"
    "    _arguments -C '(-c --config)'{-c,--config}'[Read this configuration.]:FILE:_files' \\\n"
    "        '(-s --socket)'{-s,--socket}'[Ask the peer at this socket.]:SOCKET:_files' \\\n"
    "        '(-H --host)'{-H,--host}'[Have this member carry it out.]:HOST:' \\\n"
    "        '(- *)'{-h,--help}'[Print the list of commands.]' \\\n"
    "        '(- *)'{-V,--version}'[Print the version.]' '1: :->command' '*:: :->rest'\n"
    "    if [[ -z $state ]]; then\n"
    "        return\n"
    "    elif [[ $state = command ]]; then\n"
    "        _violin_names ''\n"
    "        _describe command names\n"
    "        return\n"
    "    fi\n"
    "    command=$words[1]\n"
    "    _violin_names $command\n"
    "    if (( $#names && CURRENT == 2 )); then\n"
    "        _describe command names\n"
    "    elif _violin_specs \"$command $words[2]\"; then\n"
    "        shift words\n"
    "        (( CURRENT-- ))\n"
    "        _arguments $specs\n"
    "        return\n"
    "    fi\n"
    "    _violin_specs $command && _arguments $specs\n"
    "}\n"
    "if [[ $funcstack[1] = _violin ]]; then _violin \"$@\"; else compdef _violin violin; fi\n";

void cli_zsh_completion(FILE *out)
{
    fprintf(out,
            "#compdef violin\n# `violin manual zsh-completion` writes this.\n%s"
            "_violin_specs() {\n    case $1 in\n",
            cli_completion_values);
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!c->hidden)
            zsh_command(out, c);
    fprintf(out, "    *) return 1 ;;\n    esac\n}\n_violin_names() {\n    case $1 in\n");
    zsh_names(out, "");
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!c->hidden && cli_is_head(c))
            zsh_names(out, c->name);
    fprintf(out, "    *) names=() ;;\n    esac\n}\n%s", zsh_engine);
}

/* ---- fish ---- */

static const char fish_engine[] =
    "# Do these words begin the command that is typed? With a number: and are so many words behind "
    "them?\n"
    "function __violin_is\n"
    "    set -l words\n"
    "    set -l skip no\n"
    "    for word in (commandline -opc)[2..]\n"
    "        if test $skip = yes\n"
    "            set skip no\n"
    "            continue\n"
    "        end\n"
    "        switch $word\n"
    "            case -c --config -s --socket -H --host\n"
    "                set skip yes\n"
    "            case '-*'\n"
    "            case '*'\n"
    "                set -a words $word\n"
    "        end\n"
    "    end\n"
    "    set -l command (string split -n ' ' -- $argv[1])\n"
    "    set -l n (count $command)\n"
    "    test (count $words) -ge $n; or return 1\n"
    "    test $n -eq 0; or test \"$words[1..$n]\" = \"$command\"; or return 1\n"
    "    test (count $argv) -lt 2; or test (count $words) -eq (math $n + $argv[2])\n"
    "end\n"
    "complete -c violin -f\n"
    "complete -c violin -n '__violin_is \"\" 0' -s c -l config -r -F -d 'Read this "
    "configuration.'\n"
    "complete -c violin -n '__violin_is \"\" 0' -s s -l socket -r -F -d 'Ask the peer at this "
    "socket.'\n"
    "complete -c violin -n '__violin_is \"\" 0' -s V -l version -d 'Print the version.'\n"
    "complete -c violin -l help -d 'Print the help of this command.'\n";

static void fish_value(FILE *out, const struct cli_command *c, const char *word)
{
    if (is_file(word))
        fprintf(out, " -F");
    else
        fprintf(out, " -a '(__violin_values \"%s\" \"%s\")'", word, c->name);
}

static void fish_command(FILE *out, const struct cli_command *c)
{
    const char *args = cli_is_head(c) ? "" : c->args, *second = strchr(c->name, ' ');
    const struct cli_option *o;
    struct word w;
    fprintf(out, "complete -c violin -n '__violin_is \"%.*s\" 0' -a %s -d '",
            second ? (int)(second - c->name) : 0, c->name, second ? second + 1 : c->name);
    print_quoted(out, c->what, "\\", true);
    fprintf(out, "'\n");
    for (unsigned i = 0; !cli_is_head(c) && (o = cli_option_at(c, i)); i++) {
        fprintf(out, "complete -c violin -n '__violin_is \"%s\"' -l %s", c->name, o->name);
        if (o->value && o->value[0] != '[')
            fprintf(out, " -r");
        if (o->words)
            fprintf(out, " -a '%s'", o->words);
        else if (o->value)
            fish_value(out, c, value_of(o).text);
        fprintf(out, " -d '");
        print_quoted(out, o->what, "\\", true);
        fprintf(out, "'\n");
    }
    while (next_word(&args, &w)) {
        fprintf(out, "complete -c violin -n '__violin_is \"%s\"'", c->name);
        fish_value(out, c, w.text);
        fprintf(out, "\n");
    }
}

void cli_fish_completion(FILE *out)
{
    fprintf(out, "# `violin manual fish-completion` writes this.\nfunction __violin_values\n"
                 "    sh -c '");
    print_quoted(out, cli_completion_values, "\\", true);
    fprintf(out, "_violin_values \"$@\"' sh $argv\nend\n%s", fish_engine);
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!c->hidden)
            fish_command(out, c);
}
