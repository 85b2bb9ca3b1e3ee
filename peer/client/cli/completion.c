/* The completion for bash, from the table of commands. */
#include <string.h>

#include "peer/client/cli/command.h"

/* Sets `args` and `options` to what a command takes; an option with a value has it behind "=".
 * Fails if there is no such command. */
static void print_table(FILE *out)
{
    const struct cli_option *o;
    fprintf(out, "_violin_command() {\n    case $1 in\n");
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        if (c->hidden)
            continue;
        fprintf(out, "    '%s') args='%s' options='", c->name, cli_is_head(c) ? "" : c->args);
        for (unsigned i = 0; (o = cli_option_at(c, i)); i++)
            fprintf(out, "--%s%s%s ", o->name, o->value && o->value[0] != '[' ? "=" : "",
                    o->value && o->value[0] != '[' ? o->value : "");
        fprintf(out, "--help' ;;\n");
    }
    fprintf(out, "    *) return 1 ;;\n    esac\n}\n");
}

/* The values of options that allow only a few. */
static void print_words(FILE *out)
{
    const struct cli_option *o;
    fprintf(out, "_violin_words() {\n    case $1 in\n");
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        for (unsigned i = 0; (o = cli_option_at(c, i)); i++)
            if (o->words)
                fprintf(out, "    '%s --%s') echo '%s' ;;\n", c->name, o->name, o->words);
    fprintf(out, "    esac\n}\n");
}

static void print_names(FILE *out)
{
    fprintf(out, "_violin_commands() {\n    case $1 in\n");
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        bool any = false;
        for (const struct cli_command *d = cli_next(NULL); d; d = cli_next(d))
            if (cli_in_family(d, c->name)) {
                fprintf(out, any ? " %s" : "    %s) echo '%s",
                        any ? strchr(d->name, ' ') + 1 : c->name, strchr(d->name, ' ') + 1);
                any = true;
            }
        if (any)
            fprintf(out, "' ;;\n");
    }
    fprintf(out, "    '') echo '");
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!c->hidden && !strchr(c->name, ' '))
            fprintf(out, "%s ", c->name);
    fprintf(out, "--config --socket --host --help --version' ;;\n    esac\n}\n");
}

const char cli_completion_values[] =
    "# Prints what can stand for a word of the table, as GUEST or observe|auto. $2: the command.\n"
    "_violin_values() {\n"
    "    for word in $(echo \"$1\" | tr '|' ' '); do\n"
    "        case $word in\n"
    "        GUEST) violin guests ;;\n"
    "        HOST | PEER) violin members ;;\n"
    "        ENV) violin env list ;;\n"
    "        IMAGE) violin image list ;;\n"
    "        DISK) violin disk list | grep -v '^room for more' ;;\n"
    "        DOMAIN) violin domains | tail -n +2 ;; # the first line is about this domain\n"
    "        ID) case $2 in env*) violin env moves ;; handover*) violin handover list ;; esac ;;\n"
    "        INTERFACE) echo; ls /sys/class/net ;;\n"
    "        CAPABILITIES) echo; printf '%s\\n' admit renew revoke env federate none ;;\n"
    "        [a-z]*) echo; echo \"$word\" ;;\n"
    "        esac 2>/dev/null | awk 'NR > 1 && $1 ~ \"^[A-Za-z0-9._:+-]+$\" { print $1 }' # no "
    "header\n"
    "    done\n"
    "}\n";

static const char engine[] =
    "_violin() {\n"
    "    local cur=${COMP_WORDS[COMP_CWORD]} i=1 command= args= options= word value= n=0 option "
    "words\n"
    "    COMPREPLY=()\n"
    "    while [ $i -lt \"$COMP_CWORD\" ]; do\n"
    "        word=${COMP_WORDS[i]} value=\n"
    "        case $word in\n"
    "        -c | --config | -s | --socket) [ -z \"$command\" ] && value=FILE ;;\n"
    "        -H) [ -z \"$command\" ] && value=HOST ;;\n"
    "        --*) for option in $options; do\n"
    "                 [ \"${option%%=*}\" = \"$word\" ] && [ \"$option\" != \"$word\" ] && "
    "value=${option#*=}\n"
    "             done ;;\n"
    "        -*) ;;\n"
    "        *) if [ -z \"$command\" ]; then\n"
    "               command=$word\n"
    "               _violin_command \"$command\"\n"
    "           elif [ $n = 0 ] && _violin_command \"$command $word\"; then\n"
    "               command=\"$command $word\"\n"
    "           else\n"
    "               n=$((n + 1))\n"
    "           fi ;;\n"
    "        esac\n"
    "        i=$((i + 1))\n"
    "        if [ -n \"$value\" ]; then # the next word is the option's value\n"
    "            if [ $i = \"$COMP_CWORD\" ]; then\n"
    "                COMPREPLY=($(compgen -W \"$(_violin_words \"$command $word\") "
    "$(_violin_values \"${value%%[[,:]*}\" \"$command\")\" -- \"$cur\"))\n"
    "                return\n"
    "            fi\n"
    "            i=$((i + 1))\n"
    "        fi\n"
    "    done\n"
    "    word=($args)\n"
    "    [ $n -ge ${#word[@]} ] && [ $n -gt 0 ] && [[ $args == *...* ]] && n=$((${#word[@]} - 1))\n"
    "    word=${word[n]#[}\n"
    "    word=${word%%[].[,]*}\n"
    "    [ $n = 0 ] && words=$(_violin_commands \"$command\") || words=\n"
    "    options=$(for option in $options; do echo \"${option%%=*}\"; done)\n"
    "    COMPREPLY=($(compgen -W \"$words $options $(_violin_values \"$word\" \"$command\")\" -- "
    "\"$cur\"))\n"
    "}\n"
    "complete -o default -F _violin violin # names of files, if nothing else fits\n";

void cli_bash_completion(FILE *out)
{
    fprintf(out,
            "# The completion of violin for bash. `violin manual bash-completion` writes it.\n");
    print_table(out);
    print_words(out);
    print_names(out);
    fputs(cli_completion_values, out);
    fputs(engine, out);
}
