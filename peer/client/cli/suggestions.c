/* Leads from a word that is no command to the one that may be meant. People copy a suggestion
 * without reading its help, so it is never a command that deletes. */
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/cli/command.h"

#define NAME 128

/* Words of xl, virsh and the shell. The first row whose command exists counts. */
static const struct {
    const char *typed, *means, *options;
} synonyms[] = {{"destroy", "stop", " --force"},
                {"kill", "stop", " --force"},
                {"shutdown", "stop", ""},
                {"poweroff", "stop", ""},
                {"restart", "reboot", ""},
                {"add", "create", ""},
                {"new", "create", ""},
                {"make", "create", ""},
                {"create", "add", ""},
                {"create", "guest create", ""},
                {"create", "env create", ""},
                {"info", "status", ""},
                {"info", "show", ""},
                {"list", "guests", ""},
                {"vm-list", "guests", ""},
                {"ls", "guests", ""},
                {"ls", "list", ""},
                {"ps", "guests", ""},
                {"move", "migrate", ""},
                {"save", "guest backup", ""},
                {"vncviewer", "guest screen", ""},
                {"config-update", "guest edit", ""},
                {"config-update", "guest set", ""},
                {"mem-set", "guest set", " --memory"},
                {"mem-max", "guest set", " --max-memory"},
                {"vcpu-set", "guest set", " --vcpus"},
                {"vcpu-list", "guest show", ""},
                {"uptime", "guest show", ""},
                {"network-list", "guest show", ""},
                {"network-attach", "guest edit", ""},
                {"network-detach", "guest edit", ""},
                {"block-list", "disk list", ""},
                {"block-attach", "disk attach", ""},
                {"block-detach", "disk detach", ""},
                {"cd-eject", "guest eject", ""},
                {"cd-insert", "guest edit", ""},
                {"insert", "guest edit", ""},
                {"hosts", "members", ""},
                {"nodes", "members", ""},
                {"log", "events", ""},
                {"logs", "events", ""},
                {"dmesg", "events", ""},
                {"squeue", "queue", ""},
                {"jobs", "queue", ""},
                {"why", "explain", ""},
                {"token", "invite", ""},
                {"version", "status", ""}};

static const struct cli_command *named(const char *family, const char *word)
{
    char name[NAME];

    snprintf(name, sizeof name, "%s%s%s", family ? family : "", family ? " " : "", word);
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!strcmp(c->name, name))
            return c;
    return NULL;
}

/* A verb alone means a guest, as it does for xl. */
static const struct cli_command *command_for(const char *family, const char *words)
{
    bool of_guest = !family || !strcmp(family, "guest");
    const struct cli_command *c = named(family, words);

    if (c || !of_guest)
        return c;
    return named(strchr(words, ' ') ? NULL : "guest", words);
}

static const struct cli_command *spelled_alike(const char *family, const char *word)
{
    struct nearest n = nearest_to(word);

    if (n.least > 3) /* three letters turn `rename` into `resume` or `remove` */
        n.least = 3;
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c))
        if (!c->hidden && (family ? cli_in_family(c, family) : !strchr(c->name, ' ')))
            nearest_try(&n, family ? c->name + strlen(family) + 1 : c->name);
    return n.best ? named(family, n.best) : NULL;
}

static const struct cli_command *meant(const char *family, const char *word, const char **options)
{
    const struct cli_command *c;

    for (unsigned i = 0; i < ARRAY_SIZE(synonyms); i++)
        if (!strcmp(word, synonyms[i].typed) && (c = command_for(family, synonyms[i].means))) {
            *options = synonyms[i].options;
            return c;
        }

    c = command_for(family, word);
    return c ? c : spelled_alike(family, word);
}

int cli_unknown_command(const char *family, const char *word)
{
    const char *options = "", *first = family ? family : "", *blank = family ? " " : "";
    const struct cli_command *c = meant(family, word, &options);
    bool pauses = !strcmp(word, "pause") || !strcmp(word, "unpause");

    if (pauses) /* `violin pause` is something else */
        return cli_usage("`%s%s%s` is not a command: use `xl %s` on the guest's host", first, blank,
                         word, word);
    if (c && !c->deletes)
        return cli_usage("`%s%s%s` is not a command: did you mean `violin %s%s`?", first, blank,
                         word, c->name, options);
    return cli_usage("`%s%s%s` is not a command: `violin help%s%s` lists them", first, blank, word,
                     blank, first);
}
