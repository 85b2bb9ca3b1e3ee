/* See choice.h. */
#include "peer/client/commands/env/choice.h"

int cli_read_choice(const struct args *a, struct envfile_choice *out)
{
    const enum choice_kind kind = a->guest ? CHOICE_ONLY : CHOICE_WITHOUT;
    const char *list = a->guest ? a->guest : a->without;
    char why[CLI_TEXT_MAX];

    *out = (struct envfile_choice){.is_said = a->all};
    if (!!a->guest + !!a->without + a->all > 1)
        return cli_usage("use only one of `--only`, `--without` and `--all`");
    if (list && envfile_choice_add(out, kind, list, why, sizeof why))
        return cli_usage("%s", why);
    if (list && !out->n)
        return cli_usage("`--%s` names no guest: use a list like `db,mail`", choice_word(kind));
    return 0;
}

struct cli_choice_params cli_choice_params(const struct envfile_choice *choice)
{
    struct cli_choice_params p = {.key = choice_word(choice->n ? choice->kind : CHOICE_ONLY),
                                  .n = choice->n,
                                  .all = choice->is_said && !choice->n};

    for (unsigned i = 0; i < choice->n; i++)
        p.guest[i] = choice->guest[i];
    return p;
}

static bool is_found(const msgpack_object *replicas, const char *guest)
{
    struct chosen_guest unnamed;

    for (const msgpack_object *g = NULL; cli_each(cli_get(replicas, "guests"), &g);)
        if (cli_text_is(g, "name", guest) || cli_text_is(g, "uuid", guest))
            return true;
    return chosen_token_read(&unnamed, guest);
}

void cli_warn_of_unfound(const struct envfile_choice *choice, const msgpack_object *replicas)
{
    for (unsigned i = 0; i < choice->n; i++)
        if (!is_found(replicas, choice->guest[i]))
            fprintf(stderr,
                    "violin: warning: no guest `%s` was found in %s so far: check its name\n",
                    choice->guest[i], cli_text(replicas, "environment"));
}
