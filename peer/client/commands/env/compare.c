/* Finds and prints the differences of settings.h. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/env/choice.h"
#include "peer/client/commands/env/settings.h"

struct comparing {
    struct cli_client *c;
    const struct envfile *f;
    struct env_present *p;
    struct env_differences *out;
    bool exists;
    int err;
};

/* more: has the fields for which there is no parameter. */
static void add(struct comparing *x, const char *key, const char *old, const char *new,
                struct env_difference more)
{
    struct env_differences *d = x->out;
    struct env_difference *all = reallocarray(d->all, d->n + 1, sizeof *all);
    if (!all) {
        x->err = cli_fail("out of memory");
        return;
    }

    more.key = key;
    snprintf(more.old, sizeof more.old, "%s", old);
    snprintf(more.new, sizeof more.new, "%s", new);
    d->all = all;
    all[d->n++] = more;
}

void env_differences_free(struct env_differences *d)
{
    free(d->all);
    *d = (struct env_differences){0};
}

bool env_differs_in(const struct env_differences *d, const char *key)
{
    for (unsigned i = 0; i < d->n; i++)
        if (!strcmp(d->all[i].key, key))
            return true;
    return false;
}

bool env_migration_differs(const struct env_differences *d)
{
    return env_differs_in(d, "max-pause") || env_differs_in(d, "packing") ||
           env_differs_in(d, "sharing") || env_differs_in(d, "all-cpu-features");
}

bool env_protection_differs(const struct env_differences *d)
{
    return env_differs_in(d, "protect") || env_differs_in(d, "witnesses") ||
           env_differs_in(d, "protect-only") || env_differs_in(d, "protect-without");
}

/* ---- the environment's own settings ---- */

/* The list's items that `present` lacks are added. For `deny`, those that it has are taken away. */
static void compare_names(struct comparing *x, const char *key, char *wanted)
{
    bool denies = !strcmp(key, "deny");
    char present[ENVFILE_ALLOW] = "";

    (void)envfile_value(&x->p->is, denies ? "allow" : key, present);
    for (char *rest = NULL, *w = strtok_r(wanted, ", ", &rest); w; w = strtok_r(NULL, ", ", &rest))
        if (envfile_list_has(present, w) == denies)
            add(x, denies ? "allow" : key, denies ? w : "", denies ? "" : w,
                (struct env_difference){0});
}

static bool counts(const struct envfile *f, const char *key)
{
    if (!strcmp(key, "witnesses"))
        return envfile_protects(f);
    if (!strncmp(key, "replica-", strlen("replica-")))
        return f->replicate == 1;
    if (!strcmp(key, "shares")) /* the default mustn't undo a command */
        return envfile_line(f, key) || f->shares != 100;

    /* Nothing can change these, so they are reported apart. */
    return strcmp(key, "bridge") && strcmp(key, "strict");
}

static void compare_settings(struct comparing *x, const char *keep)
{
    char old[ENVFILE_ALLOW], new[ENVFILE_ALLOW];
    const char *key;

    for (unsigned pos = 0; (key = envfile_next_setting(&pos));) {
        bool is_keep = !strcmp(key, "replica-keep");
        if (!envfile_value(x->f, key, new) || !counts(x->f, key))
            continue;

        (void)envfile_value(&x->p->is, key, old);
        if (envfile_is_list(key) && !is_keep)
            compare_names(x, key, new);
        else if (strcmp(old, is_keep ? keep : new) != 0)
            add(x, key, old, is_keep ? keep : new, (struct env_difference){0});
    }

    const char *bridge = x->p->is.bridge;
    if (x->exists && x->f->bridge[0] && strcmp(x->f->bridge, bridge) != 0)
        strcpy(x->out->other_bridge, bridge[0] ? bridge : "-");
}

static int refuse_line(const struct envfile *f, unsigned line, enum vi_reason reason, int code,
                       const char *why)
{
    char text[2 * CLI_TEXT_MAX];

    snprintf(text, sizeof text, "%s:%u: %s", f->source, line, why);
    return cli_fail_for(reason, code, text);
}

/* The peer judges the schedule, and spells `keep` as it would show it. */
static int try_replicas(struct comparing *x, char keep[ENVFILE_ALLOW])
{
    const struct envfile *f = x->f;
    msgpack_object r;
    int err = cli_try(
        x->c, "env.replicate",
        CLI_PARAMS(P_TEXT("env", f->name), P_TEXT_IF(keep[0], "keep", keep), P_FLAG("check", true)),
        &r);
    if (err && x->c->code == VI_EINVAL && keep[0])
        return refuse_line(f, envfile_line(f, "replica-keep"), VI_BY_CODE, VI_EINVAL, x->c->error);
    if (err)
        return cli_ended(x->c, err);

    if (cli_get(&r, "keep"))
        (void)cli_get_text(&r, "keep", keep, ENVFILE_ALLOW);
    x->out->surplus_points = (unsigned)cli_get_number(&r, "surplus", 0);
    return 0;
}

/* ---- what names guests ---- */

static bool is_node(const struct envfile *f, const char *name)
{
    char node[ENVFILE_TEXT + 16];

    for (unsigned i = !f->head; i <= f->guests; i++) {
        snprintf(node, sizeof node, i ? "%s-%u" : "%s-head", f->name, i);
        if (!strcmp(node, name))
            return true;
    }
    return false;
}

/* The command makes the nodes that are missing. */
static void need_guest(struct comparing *x, const char *name, unsigned line)
{
    struct env_differences *d = x->out;
    if (env_present_guest(x->p, name) || is_node(x->f, name) || d->unknown_guest[0])
        return;

    snprintf(d->unknown_guest, sizeof d->unknown_guest, "%s", name);
    strcpy(d->silent_host, x->p->silent_host);
    d->unknown_line = line;
}

static int need_host(struct comparing *x, const struct envfile_rule *rule)
{
    char why[CLI_TEXT_MAX];
    msgpack_object r;
    int err = cli_call(x->c, "members", NULL, &r);

    for (const msgpack_object *m = NULL; !err && cli_each(&r, &m);)
        if (cli_text_is(m, "name", rule->host))
            return 0;

    snprintf(why, sizeof why, "there is no host `%s`: use a name that `violin members` shows",
             rule->host);
    return err ? err : refuse_line(x->f, rule->line, VI_BY_CODE, VI_ENOTFOUND, why);
}

/* With names in the place of UUIDs. */
static const char *text_of(const struct comparing *x, const struct envfile_rule *rule,
                           char out[ENVFILE_RULE_TEXT])
{
    struct envfile_rule named = *rule;

    for (unsigned i = 0; i < rule->n; i++) {
        const struct present_guest *g = env_present_guest(x->p, rule->guest[i]);
        if (g)
            strcpy(named.guest[i], g->name);
    }
    return envfile_rule_text(&named, out);
}

static bool has_rule(const struct comparing *x, const struct envfile *f, const char *text)
{
    char other[ENVFILE_RULE_TEXT];

    for (unsigned i = 0; i < f->of_guests.n_rules; i++)
        if (!strcmp(text, text_of(x, &f->of_guests.rule[i], other)))
            return true;
    return false;
}

/* The key `spread` stands for it. */
static bool spreads_nodes(const struct envfile *f, const struct envfile_rule *rule)
{
    return f->spread && rule->kind == POLICY_RULE_SPREAD && is_node(f, rule->guest[0]);
}

static const char *host_of(const struct comparing *x, const char *guest)
{
    const struct present_guest *g = env_present_guest(x->p, guest);
    return g ? g->host : "";
}

static bool is_broken(const struct comparing *x, const struct envfile_rule *r)
{
    bool wants_same = r->kind == POLICY_RULE_PIN || r->kind == POLICY_RULE_TOGETHER;

    for (unsigned i = 0; i < r->n; i++)
        for (unsigned k = 0; k <= i; k++) {
            const char *its = host_of(x, r->guest[i]);
            const char *other = k == i ? r->host : host_of(x, r->guest[k]);

            if (its[0] && other[0] && (strcmp(its, other) == 0) != wants_same)
                return true;
        }
    return false;
}

static void add_node_rule(struct comparing *x, const struct envfile_rule *r, const char *host)
{
    struct env_node_rules *all = &x->out->of_nodes;
    if (all->n == ENV_NODE_RULES)
        return;

    const char **word = all->word[all->n];
    unsigned n = 0;
    word[n++] = policy_rule_kind_text(r->kind);
    word[n++] = strcpy(all->host[all->n], host);
    for (unsigned i = 0; i < r->n; i++)
        if (is_node(x->f, r->guest[i]))
            word[n++] = r->guest[i];
    if (n > 2)
        all->rule[all->n++] = (struct cli_param)P_TEXTS("", word, n);
}

/* The job that makes the nodes knows no other guests, so it is told their hosts. */
static void look_at_hosts(struct comparing *x, const struct envfile_rule *r)
{
    add_node_rule(x, r, r->host);
    for (unsigned i = 0; i < r->n; i++)
        if (!is_node(x->f, r->guest[i]) && host_of(x, r->guest[i])[0])
            add_node_rule(x, r, host_of(x, r->guest[i]));

    if (!x->out->broken_rule[0] && is_broken(x, r))
        (void)text_of(x, r, x->out->broken_rule);
}

static void compare_rules(struct comparing *x)
{
    const struct envfile_guests *had = &x->p->is.of_guests, *wanted = &x->f->of_guests;
    char text[ENVFILE_RULE_TEXT];

    for (unsigned i = 0; i < had->n_rules; i++)
        if (!has_rule(x, x->f, text_of(x, &had->rule[i], text)) &&
            !spreads_nodes(x->f, &had->rule[i]))
            add(x, "rule", text, "", (struct env_difference){.rule_number = x->p->rule_number[i]});

    for (const struct envfile_rule *r = wanted->rule; r < wanted->rule + wanted->n_rules; r++) {
        look_at_hosts(x, r);
        if (x->err || has_rule(x, &x->p->is, text_of(x, r, text)))
            continue;

        for (unsigned i = 0; i < r->n; i++)
            need_guest(x, r->guest[i], r->line);
        if (!r->host[0] || !(x->err = need_host(x, r)))
            add(x, "rule", "", text, (struct env_difference){.rule = r});
    }
}

static void compare_guest(struct comparing *x, const struct envfile_of_guest *s)
{
    struct present_guest *g = env_present_guest(x->p, s->guest);
    struct env_difference more = {.of_guest = s};
    char old[ENVFILE_NAME], new[ENVFILE_NAME];

    if (g && g->is_abroad) {
        cli_falls_short("%s is in another domain, so its `%s` isn't compared", g->name,
                        envfile_guest_keys[s->key]);
        return;
    }
    need_guest(x, s->guest, s->line);
    if (g && (x->err = env_present_read_guest(x->c, g)))
        return;

    uint32_t value = g ? g->value[s->key] : 0;
    strcpy(more.guest, g ? g->name : s->guest);
    if (value != s->value)
        add(x, envfile_guest_keys[s->key], envfile_guest_value(s->key, value, old),
            envfile_guest_value(s->key, s->value, new), more);
}

/* ---- chosen guests ---- */

/* So that both lists have the same word for a guest: its name, unless neither knows that. */
static void align_names(const struct comparing *x, struct envfile_choice *had,
                        struct envfile_choice *wanted)
{
    for (unsigned k = 0; k < wanted->n; k++) {
        const struct present_guest *g = env_present_guest(x->p, wanted->guest[k]);
        struct chosen_guest chosen;

        if (g)
            strcpy(wanted->guest[k], g->name);
        for (unsigned i = 0; i < had->n; i++)
            if (chosen_token_read(&chosen, had->guest[i]) &&
                chosen_has_name(&chosen, wanted->guest[k]))
                strcpy(had->guest[i], wanted->guest[k]);
    }
}

/* A receiver knows the guests only by its peer. */
static int try_chosen_replicas(struct comparing *x, const struct envfile_choice *wanted)
{
    const struct cli_choice_params chosen = cli_choice_params(wanted);
    struct cli_client *c = x->c;
    msgpack_object r;
    int err =
        cli_try(c, "env.replicate",
                CLI_PARAMS(P_TEXT("env", x->f->name), P_CHOICE(chosen), P_FLAG("check", true)), &r);

    if (err && c->code == VI_ENOTFOUND)
        return refuse_line(x->f, wanted->line, c->reason, c->code, c->error);
    return cli_ended(c, err);
}

static void need_chosen(struct comparing *x, const struct envfile_choice *wanted, const char *had)
{
    struct chosen_guest unnamed;

    if (envfile_has_only_replicas(x->f)) {
        x->err = try_chosen_replicas(x, wanted);
        return;
    }
    for (unsigned i = 0; i < wanted->n; i++)
        if (!envfile_list_has(had, wanted->guest[i]) &&
            !chosen_token_read(&unnamed, wanted->guest[i]))
            need_guest(x, wanted->guest[i], wanted->line);
}

static void compare_choice(struct comparing *x, enum envfile_chooser of)
{
    struct envfile_choice had = x->p->is.of_guests.choice[of], wanted = x->f->of_guests.choice[of];
    char old[ENVFILE_CHOICE_TEXT], new[ENVFILE_CHOICE_TEXT];
    if (x->err || !wanted.is_said)
        return;

    align_names(x, &had, &wanted);
    envfile_choice_text(&had, old);
    envfile_choice_text(&wanted, new);

    for (enum choice_kind kind = CHOICE_ONLY; kind <= CHOICE_WITHOUT; kind++) {
        const char *before = had.kind == kind ? old : "", *after = wanted.kind == kind ? new : "";
        if (!strcmp(before, after))
            continue;

        add(x, envfile_choice_keys[of][kind], before, after, (struct env_difference){0});
        if (after[0] && !x->err)
            need_chosen(x, &wanted, old);
    }
}

/* ---- the whole ---- */

static int compare(struct comparing *x)
{
    const struct envfile *f = x->f;
    const struct envfile_guests *of_guests = &f->of_guests;
    bool names_guests = of_guests->says_rules || of_guests->n_settings ||
                        of_guests->choice[ENVFILE_PROTECTION].is_said ||
                        of_guests->choice[ENVFILE_REPLICAS].is_said;
    char keep[ENVFILE_ALLOW];

    strcpy(keep, f->replica_keep);
    if (x->exists && !envfile_has_only_replicas(f))
        x->err = env_present_read(x->c, x->p, names_guests);
    if (!x->err && f->replicate != ENVFILE_UNSAID)
        x->err = env_present_read_replicas(x->c, x->p);
    if (!x->err && x->exists && f->replicate == 1 && (keep[0] || !x->p->is.replicate))
        x->err = try_replicas(x, keep);

    if (!x->err)
        compare_settings(x, keep);
    if (envfile_protects(f))
        compare_choice(x, ENVFILE_PROTECTION);
    if (f->replicate == 1)
        compare_choice(x, ENVFILE_REPLICAS);
    if (!x->err && of_guests->says_rules)
        compare_rules(x);
    for (unsigned i = 0; !x->err && i < of_guests->n_settings; i++)
        compare_guest(x, &of_guests->setting[i]);
    return x->err;
}

int env_compare(struct cli_client *c, const struct envfile *f, bool exists,
                struct env_differences *out)
{
    struct comparing x = {c, f, env_present_new(f->name), out, .exists = exists};

    *out = (struct env_differences){0};
    int err = x.p ? compare(&x) : CLI_FAILED;
    env_present_free(x.p);
    return err;
}

int env_refuse_unknown_guest(const struct envfile *f, const struct env_differences *d,
                             const char *consequence)
{
    char why[CLI_TEXT_MAX];

    snprintf(why, sizeof why, "%s has no guest `%s`, so %s: ", f->name, d->unknown_guest,
             consequence);
    if (d->silent_host[0])
        vi_text_add(why, sizeof why, "it may be on %s, which doesn't answer", d->silent_host);
    else
        vi_text_add(why, sizeof why, "correct the name, or create the guest and repeat this");
    return refuse_line(f, d->unknown_line, d->silent_host[0] ? VI_HOST_SILENT : VI_GUEST_NOT_HERE,
                       VI_ENOTFOUND, why);
}

/* ---- printing ---- */

void env_print_differences(const struct envfile *f, const struct env_differences *d, bool did)
{
    for (const struct env_difference *one = d->all; d->n && one < d->all + d->n; one++)
        cli_print_difference(one->guest[0] ? one->guest : f->name, one->key, one->old, one->new,
                             did);
    if (d->surplus_points)
        printf("%s: %u point(s) %s deleted\n", f->name, d->surplus_points,
               did ? "are" : "would be");
    if (d->broken_rule[0])
        printf("%s: its guests break the rule `%s`, until you or the mode `auto` migrate them\n",
               f->name, d->broken_rule);
    if (d->other_bridge[0])
        printf("%s: its bridge is %s, the file says %s; that can't be changed\n", f->name,
               strcmp(d->other_bridge, "-") ? d->other_bridge : "its own", f->bridge);
}

static void print_field(const char *key, const char *text)
{
    if (!text[0])
        return;

    printf(", \"%s\": ", key);
    cli_json_text(text);
}

void env_print_differences_as_json(const struct env_differences *d)
{
    putchar('[');
    for (unsigned i = 0; i < d->n; i++) {
        printf("%s{\"setting\": \"%s\"", i ? ", " : "", d->all[i].key);
        print_field("guest", d->all[i].guest);
        print_field("old", d->all[i].old);
        print_field("new", d->all[i].new);
        putchar('}');
    }
    putchar(']');
}
