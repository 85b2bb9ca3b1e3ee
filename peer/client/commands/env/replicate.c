/* `violin env replicate`, `env replicas` and `guest points`. */
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/env/choice.h"

#define EVERY_MOST_DAYS 7
#define QUOTA_MOST_MIB  (UINT64_C(1) << 40)

/* ---- showing ---- */

static void print_schedule(const msgpack_object *env)
{
    if (cli_text_is(env, "state", "active"))
        printf("%s is replicated every %s, and keeps %s. ", cli_text(env, "environment"),
               cli_shown(env, "every_s", CLI_SECONDS), cli_text(env, "keep"));
    else
        printf("%s gets no further points. ", cli_text(env, "environment"));
    printf("Its points use %s of %s.\n", cli_shown(env, "used", CLI_BYTES),
           cli_shown(env, "quota", CLI_BYTES));
    if (cli_get(env, "only"))
        cli_line(2, "It replicates only these: %s", cli_text(env, "only"));
    else if (cli_get(env, "without"))
        cli_line(2, "These are left out on purpose: %s", cli_text(env, "without"));
}

static void print_notes(const char *guest, const msgpack_object *point)
{
    if (cli_get(point, "read_all_because") && !cli_text_is(point, "round", "first"))
        cli_line(2, "%s: its latest round compared hashes of all data, because %s", guest,
                 cli_text(point, "read_all_because"));
    if (cli_get_number(point, "repaired", 0) > 0)
        cli_line(2, "%s: its latest round repaired %s, which earlier points may have wrong", guest,
                 cli_shown(point, "repaired", CLI_BYTES));
}

static void print_guests(const msgpack_object *env)
{
    static const struct cli_field fields[] = {
        {"name", "GUEST", CLI_TEXT},     {"host", "FROM", CLI_TEXT},
        {"state", "STATE", CLI_TEXT},    {"point", "LATEST", CLI_TEXT},
        {"age_s", "AGE", CLI_SECONDS},   {"sent", "SENT", CLI_BYTES},
        {"points", "POINTS", CLI_COUNT}, {"used", "USED", CLI_BYTES},
        {NULL, NULL, CLI_TEXT}};

    cli_table(cli_get(env, "guests"), fields, "no guests were found yet");
    for (const msgpack_object *g = NULL; cli_each(cli_get(env, "guests"), &g);) {
        print_notes(cli_text(g, "name"), g);
        if (cli_get(g, "note"))
            cli_line(2, "%s gets no point here: %s", cli_text(g, "name"), cli_text(g, "note"));
    }
}

static void print_problems(const msgpack_object *env)
{
    if (cli_get(env, "problem"))
        cli_warn(cli_text(env, "problem"));
    for (const msgpack_object *g = NULL; cli_each(cli_get(env, "guests"), &g);)
        if (cli_get(g, "problem") && !cli_text_is(g, "problem", cli_text(env, "problem")))
            cli_line(2, "%s: %s", cli_text(g, "name"), cli_text(g, "problem"));
    cli_print_doubts(env);
}

static void print_sent(const msgpack_object *guests)
{
    static const struct cli_field fields[] = {
        {"guest", "GUEST", CLI_TEXT},       {"environment", "ENVIRONMENT", CLI_TEXT},
        {"receiver", "RECEIVER", CLI_TEXT}, {"every_s", "EVERY", CLI_SECONDS},
        {"state", "STATE", CLI_TEXT},       {NULL, NULL, CLI_TEXT}};

    printf("Other hosts replicate these guests of this host:\n");
    cli_table(guests, fields, "");
    for (const msgpack_object *g = NULL; cli_each(guests, &g);)
        if (cli_get(g, "problem"))
            cli_line(2, "%s: %s", cli_text(g, cli_get(g, "guest") ? "guest" : "environment"),
                     cli_text(g, "problem"));
}

static void print_replicas(const msgpack_object *r)
{
    const msgpack_object *all = cli_get(r, "environments");

    if (!cli_length(all))
        printf("this host has no replicas: `violin env replicate ENV` begins them\n");
    for (const msgpack_object *env = NULL; cli_each(all, &env);) {
        if (env != all->via.array.ptr)
            putchar('\n');
        print_schedule(env);
        print_guests(env);
        print_problems(env);
    }
    if (cli_length(cli_get(r, "sent"))) {
        putchar('\n');
        print_sent(cli_get(r, "sent"));
    }
}

static const msgpack_object *only_env(const msgpack_object *r)
{
    const msgpack_object *env = NULL;

    return cli_each(cli_get(r, "environments"), &env) ? env : NULL;
}

/* ---- `env replicate` ---- */

/* count: the field that says how many points go, in `env` and in each of its guests. */
static int confirm_deletion(const struct args *a, const msgpack_object *env, const char *count)
{
    double points = cli_get_number(env, count, 0);
    char each[CLI_LOSS_MAX] = "";
    if (points <= 0)
        return CLI_OK;

    for (const msgpack_object *g = NULL; cli_each(cli_get(env, "guests"), &g);)
        if (cli_get_number(g, count, 0) > 0)
            vi_text_item(each, sizeof each, ", ", "%.0f of %s", cli_get_number(g, count, 0),
                         cli_text(g, "name"));
    return cli_confirm(a, "this deletes %.0f point(s) of %s (%s)", points, a->arg[0], each);
}

static int stop(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_order(c, a, "env.replicate.stop", CLI_PARAM("env", a->arg[0]), &r);

    if (err || a->json)
        return err;

    if (cli_get(&r, "forgotten_receivers"))
        printf("this host no longer waits for the silent receivers of %s\n", a->arg[0]);
    else
        print_schedule(&r);
    return CLI_OK;
}

static int remove_all(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_call(c, "env.replicas", CLI_PARAM("env", a->arg[0]), &r);

    if (!err)
        err = confirm_deletion(a, only_env(&r), "points");
    if (!err)
        err = cli_begin(c, "env.replicate.remove", CLI_PARAM("env", a->arg[0]), &r);
    if (err || (err = cli_ended(c, cli_await(c, NULL, NULL, &r))) != 0)
        return err;

    if (a->json)
        printf("{\"changed\":true}\n");
    else
        printf("the replicas of %s are removed\n", a->arg[0]);
    return CLI_OK;
}

static void show_rounds(void *bar, const msgpack_object *r, const msgpack_object *operation)
{
    double done = 0, of = 0;
    (void)operation;

    for (const msgpack_object *g = NULL; cli_each(cli_get(only_env(r), "guests"), &g);) {
        done += cli_get_number(g, "done_bytes", 0);
        of += cli_get_number(g, "of_bytes", 0);
    }
    if (of > 0)
        cli_bar_show(bar, done, of);
}

static void print_fate(const struct args *a, const msgpack_object *env)
{
    if (a->wait)
        printf(
            "These points are held until you use `violin guest points GUEST --release POINT`.\n");
    else
        printf("These points may be pruned after %.0f further round(s): `--hold` prevents that.\n",
               cli_get_number(env, "keeps_newest", 0));
}

static int await_rounds(struct cli_client *c, const struct args *a)
{
    struct cli_bar bar = cli_bar_new(a, "copying");
    msgpack_object r;
    int err = cli_await(c, show_rounds, &bar, &r);
    const msgpack_object *env = only_env(&r);

    cli_bar_end(&bar);
    cli_note_change(c, !err);
    if (env && a->json)
        cli_json_result(c, env);
    else if (env)
        print_guests(env);
    if (env && !err && !a->json)
        print_fate(a, env);

    for (const msgpack_object *g = NULL; !err && cli_each(cli_get(env, "guests"), &g);)
        if (cli_is_true(g, "freeze_failed"))
            cli_falls_short("%s hasn't frozen its file systems, so its point is as after a power "
                            "cut: `violin history %s` on %s says why",
                            cli_text(g, "name"), cli_text(g, "name"), cli_text(g, "host"));
    return cli_ended(c, err);
}

static int confirm_retention(struct cli_client *c, const struct args *a)
{
    msgpack_object r;
    int err = cli_call(
        c, "env.replicate",
        CLI_PARAMS(P_TEXT("env", a->arg[0]), P_TEXT("keep", a->keep), P_NUMBER("check", 1)), &r);

    return err ? err : confirm_deletion(a, &r, "surplus");
}

static int set_schedule(struct cli_client *c, const struct args *a)
{
    uint64_t every_s = 0, quota_mib = 0;
    const bool checks = a->state && !strcmp(a->state, "on");
    struct envfile_choice choice;
    msgpack_object r;

    if (a->state && !checks && strcmp(a->state, "off") != 0)
        return cli_usage("`%s` is not a setting of `--checks`: use `on` or `off`", a->state);
    if (!cli_duration("`--every`", a->every, EVERY_MOST_DAYS, &every_s) ||
        !cli_amount("`--quota`", a->quota, "MiB", 0, QUOTA_MOST_MIB, &quota_mib) ||
        cli_read_choice(a, &choice))
        return CLI_USAGE;

    const struct cli_choice_params chosen = cli_choice_params(&choice);
    const struct cli_param *p = CLI_PARAMS(
        P_TEXT("env", a->arg[0]), P_NUMBER_IF(a->every != NULL, "every_s", every_s),
        P_TEXT("keep", a->keep), P_NUMBER_IF(a->quota != NULL, "quota", quota_mib << 20),
        P_FLAG("now", a->now), P_FLAG("verify", a->verify), P_FLAG("force", a->force),
        P_FLAG("hold", a->wait), P_NUMBER_IF(a->state != NULL, "checks", checks), P_CHOICE(chosen));
    int err = a->keep ? confirm_retention(c, a) : 0;
    if (!err)
        err =
            a->now ? cli_begin(c, "env.replicate", p, &r) : cli_order(c, a, "env.replicate", p, &r);
    if (err)
        return err;

    cli_print_doubts(&r);
    cli_warn_of_unfound(&choice, &r);
    if (a->now)
        return await_rounds(c, a);
    if (!a->json)
        print_schedule(&r);
    return CLI_OK;
}

static int do_replicate(struct cli_client *c, struct args *a)
{
    bool sets =
        a->every || a->keep || a->quota || a->now || a->state || a->guest || a->without || a->all;

    if (a->stop + a->removes + sets > 1)
        return cli_usage("`--stop` and `--delete` take no other option than `--yes`");
    if ((a->verify || a->force || a->wait) && !a->now)
        return cli_usage("`--verify`, `--force` and `--hold` are for one round: add `--now`");
    if (a->stop)
        return stop(c, a);
    return a->removes ? remove_all(c, a) : set_schedule(c, a);
}

/* ---- `guest points` ---- */

static int remove_all_points(struct cli_client *c, const struct args *a)
{
    int err = cli_confirm(a, "this deletes all points of the removed guest %s", a->arg[0]);

    if (!err)
        err = cli_order(c, a, "guest.points.remove", CLI_PARAM("guest", a->arg[0]), NULL);
    if (!err && !a->json)
        printf("the points of %s are removed\n", a->arg[0]);
    return err;
}

static int hold_point(struct cli_client *c, const struct args *a, const char *point, bool holds)
{
    msgpack_object r;
    int err = cli_order(
        c, a, "point.hold",
        CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_TEXT("point", point), P_NUMBER("hold", holds)),
        &r);

    if (!err && !a->json)
        printf("the point %s of %s %s\n", cli_text(&r, "name"), a->arg[0],
               holds ? "is held against pruning" : "may be pruned again");
    return err;
}

static int remove_point(struct cli_client *c, const struct args *a)
{
    if (!strcmp(a->remove, "all"))
        return remove_all_points(c, a);
    if (!strcmp(a->remove, "latest"))
        return cli_usage("a round may replace `latest` at any moment: give the point's name");

    int err = cli_confirm(a, "this deletes the point %s of %s", a->remove, a->arg[0]);
    if (!err)
        err = cli_order(c, a, "point.remove",
                        CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_TEXT("point", a->remove)), NULL);
    if (!err && !a->json)
        printf("the point %s of %s is removed\n", a->remove, a->arg[0]);
    return err;
}

static void print_superseded(const msgpack_object *points)
{
    for (const msgpack_object *p = NULL; cli_each(points, &p);)
        if (cli_is_true(p, "superseded")) {
            cli_line(2, "%s and the points below it are of an earlier guest with this name",
                     cli_text(p, "name"));
            return;
        }
}

static int do_points(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {{"name", "POINT", CLI_TEXT},
                                              {"age_s", "AGE", CLI_SECONDS},
                                              {"environment", "ENVIRONMENT", CLI_TEXT | CLI_SPARE},
                                              {"host", "FROM", CLI_TEXT},
                                              {"consistency", "KIND", CLI_TEXT},
                                              {"used", "USED", CLI_BYTES},
                                              {"state", "STATE", CLI_TEXT},
                                              {NULL, NULL, CLI_TEXT}};
    const msgpack_object *newest = NULL;
    msgpack_object r;

    if (!!a->remove + !!a->keep + !!a->to > 1)
        return cli_usage("use only one of `--remove`, `--hold` and `--release`");
    if (a->remove)
        return remove_point(c, a);
    if (a->keep || a->to)
        return hold_point(c, a, a->keep ? a->keep : a->to, a->keep != NULL);

    int err = cli_order(c, a, "guest.points", CLI_PARAM("guest", a->arg[0]), &r);
    if (err || a->json)
        return err;

    cli_table(cli_get(&r, "points"), fields, "no points yet: see `violin env replicas`");
    if (cli_each(cli_get(&r, "points"), &newest))
        print_notes(a->arg[0], newest);
    print_superseded(cli_get(&r, "points"));
    for (const msgpack_object *p = NULL; cli_each(cli_get(&r, "points"), &p);)
        if (cli_is_true(p, "held"))
            cli_line(2, "%s is held", cli_text(p, "name"));
    return CLI_OK;
}

static const struct cli_option replicate_options[] = {
    CLI_VALUE("every", 0, "TIME", every,
              "Make a point of each guest so often, from 5s to 7d. The default is 15m."),
    CLI_VALUE("keep", 0, "LIST", keep,
              "Keep so many of the newest points, and the first one of so many hours, days, weeks "
              "and months, like `4,24h,7d,4w,6m`. The default is `4,7d,4w`."),
    CLI_VALUE(
        "quota", 0, "SIZE", quota,
        "Let its points use this much, with their images. The default, 0, is half of `disk-pool`."),
    CLI_CHOICE("checks", 0, "on|off", state,
               "Warn if a recovery on this host would fail. The default is `on`.", "on off"),
    CLI_CHOICE_OPTIONS("Replicate"),
    CLI_FLAG("now", 0, now, "Make a point of each guest now, and wait for them."),
    CLI_FLAG("hold", 0, wait, "With `--now`, hold the new points against pruning."),
    CLI_FLAG("verify", 0, verify, "With `--now`, compare all data with the source."),
    CLI_FLAG("force", 'F', force,
             "With `--now`, accept a guest that seems to be an older copy than its newest point."),
    CLI_FLAG("stop", 0, stop,
             "Make no further points, and keep those that exist. On a guest's host, stop warning "
             "of a receiver that has fallen silent."),
    CLI_FLAG("delete", 0, removes, "Make no further points, and delete all that exist."),
    CLI_YES,
    {0}};

static const struct cli_option points_options[] = {
    CLI_VALUE("hold", 0, "POINT", keep, "Keep this point from being pruned or deleted."),
    CLI_VALUE("release", 0, "POINT", to, "Let this point be pruned again."),
    CLI_VALUE("remove", 'r', "POINT", remove, "Delete this point, or `all` of a removed guest."),
    CLI_YES,
    {0}};

const struct cli_command cli_env_replica_commands[] = {
    {.name = "env replicate",
     .waits = true,
     .args = "ENV",
     .what = "Keep restore points of an environment's guests on this host.",
     .text = "This host needs `disk-pool` and the right `operate`, but no hypervisor. For another "
             "domain's environment, use `violin env allow ENV DOMAIN --replicas` at its home "
             "first.\n"
             "The first round begins at once, and later ones read only what has changed. The same "
             "command changes the settings that it names, and resumes rounds that were stopped. No "
             "other host can change or delete a point. A guest that is left out keeps the points "
             "that it has.",
     .options = replicate_options,
     .fails = "`--now` leaves a guest without a new point",
     .ask = do_replicate},
    {.name = "env replicas",
     .args = "[ENV]",
     .what = "Show the replicas on this host and of its guests, and how old they are.",
     .call = {"env.replicas", "env", print_replicas}},
    {.name = NULL}};

const struct cli_command cli_guest_point_commands[] = {
    {.name = "guest points",
     .args = "GUEST",
     .what = "List a guest's restore points on this host, or hold or delete one.",
     .text = "A point is named after its time in UTC. `violin guest restore` and `violin guest "
             "backup` take GUEST@POINT, or GUEST@latest.",
     .options = points_options,
     .ask = do_points},
    {.name = NULL}};
