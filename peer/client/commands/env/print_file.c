/* `violin env show --print`: an environment as a file that `env apply` finds unchanged. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/client/commands/env/present.h"

/* The file of another domain's environment always has `replicate`: that makes it a receiver's. */
static void write_settings(FILE *out, const struct env_present *p)
{
    const struct envfile *f = &p->is;
    char value[ENVFILE_ALLOW];
    const char *key;

    fprintf(out, "name = \"%s\"\n", f->name);
    for (unsigned pos = 0; (key = envfile_next_setting(&pos));) {
        bool is_no_receiver = !strcmp(key, "replicate") && !f->replicate && !p->is_foreign;
        if (!envfile_value(f, key, value) || is_no_receiver)
            continue;

        if (!envfile_is_list(key)) {
            const char *quote = strcmp(key, "bridge") ? "" : "\"";
            fprintf(out, "%s = %s%s%s\n", key, quote, value, quote);
            continue;
        }

        fprintf(out, "%s = {", key);
        for (char *rest = value, *item; (item = strsep(&rest, ","));)
            fprintf(out, "\"%s\"%s", item, rest ? ", " : "}\n");
    }
}

static void write_choices(FILE *out, const struct envfile_guests *all)
{
    for (enum envfile_chooser of = 0; of < ENVFILE_CHOOSERS; of++) {
        const struct envfile_choice *c = &all->choice[of];
        char list[ENVFILE_CHOICE_TEXT], *rest = c->n ? list : NULL;
        if (!c->is_said)
            continue;

        envfile_choice_text(c, list);
        fprintf(out, "%s = {", envfile_choice_keys[of][c->kind]);
        for (const char *name; (name = strsep(&rest, ","));)
            fprintf(out, "\"%s\"%s", name, rest ? ", " : "");
        fprintf(out, "}\n");
    }
}

static void write_rules(FILE *out, const struct envfile_guests *all)
{
    char text[ENVFILE_RULE_TEXT];

    fprintf(out, "\n%s", all->n_rules ? "" : "rule = {}\n");
    for (unsigned i = 0; i < all->n_rules; i++)
        fprintf(out, "rule = \"%s\"\n", envfile_rule_text(&all->rule[i], text));
}

static void write_guest(FILE *out, const struct present_guest *g)
{
    char value[ENVFILE_NAME];

    for (enum envfile_guest_key key = 0; key < ENVFILE_GUEST_KEYS; key++)
        if (g->value[key])
            fprintf(out, "%s = \"%s %s\"\n", envfile_guest_keys[key], g->name,
                    envfile_guest_value(key, g->value[key], value));
}

static int print(const struct args *a, const struct env_present *p)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (!out)
        return cli_fail("out of memory");

    if (p->has_nodes)
        fprintf(out, "# This file doesn't describe the nodes, so they stay as they are.\n");
    write_settings(out, p);
    write_choices(out, &p->is.of_guests);
    write_rules(out, &p->is.of_guests);
    for (unsigned i = 0; i < p->n_guests; i++)
        write_guest(out, &p->guest[i]);
    fclose(out);

    if (a->json) {
        printf("{\"text\":");
        cli_json_text(text);
        printf("}\n");
    } else {
        fputs(text, stdout);
    }
    free(text);
    return CLI_OK;
}

int env_print_file(struct cli_client *c, const struct args *a)
{
    struct env_present *p = env_present_new(a->arg[0]);
    int err = p ? env_present_read(c, p, true) : CLI_FAILED;

    if (!err)
        err = env_present_read_replicas(c, p);
    for (unsigned i = 0; !err && i < p->n_guests; i++)
        if (!p->guest[i].is_abroad)
            err = env_present_read_guest(c, &p->guest[i]);
    if (!err && p->silent_host[0])
        fprintf(stderr, "violin: warning: %s doesn't answer, so its guests' settings are missing\n",
                p->silent_host);

    if (!err)
        err = print(a, p);
    env_present_free(p);
    return err;
}
