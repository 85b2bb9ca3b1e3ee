/* `violin env apply`: compares an environment with the file that describes it, and makes, removes
 * and sets what differs. */
#include <errno.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/env/settings.h"

#define GUESTS_MOST   64
#define NAME_SIZE     64
#define NEW_NAME_MOST 31

/* What must be done so that the environment is as the file says, and what stays different. */
struct plan {
    bool create, head;               /* the environment, its head: must be made */
    bool more_head;                  /* it has a head that the file doesn't want */
    bool there[GUESTS_MOST + 1];     /* by the guest's number */
    unsigned differ, missing, extra; /* guests; extra ones have higher numbers than wanted */
    char differing[4096];            /* names, each with its differences */
    char name_of[GUESTS_MOST + 1][NAME_SIZE];
    char running[160];   /* names of extra ones that only --force removes */
    bool needs_force;    /* one of those surely runs; one that migrates may be off */
    bool other, disc;    /* some guest has this difference */
    bool strict, spread; /* the environment's own differ from the file's */
    struct env_differences settings;
    bool of_bridge, is_protected;
    unsigned apart;             /* guests in its largest rule `spread` */
    char head_on[ENVFILE_TEXT]; /* the head's host, if the file names another */
    char unsure[200];           /* which host may have further guests, and can't be asked */
    bool misses_node;           /* it is known to have one that hasn't failed over */
};

static bool is_running(const msgpack_object *guest)
{
    return !cli_text_is(guest, "state", "stopped") && !cli_text_is(guest, "state", "made") &&
           !cli_text_is(guest, "state", "being made");
}

static void add_name(char *list, size_t cap, const char *name)
{
    vi_text_item(list, cap, ", ", "%.40s", name);
}

static void look_at_guest(struct plan *n, const msgpack_object *g, unsigned number,
                          const struct envfile *f)
{
    const char *name = cli_text(g, "name");
    if (n->there[number])
        cli_falls_short("%s was made twice: `violin guests --all` shows both; remove one "
                        "on its host",
                        name);

    n->there[number] = true;
    (void)cli_get_text(g, "name", n->name_of[number], NAME_SIZE);
    n->extra += number > f->guests;
    if (cli_is_true(g, "differs") && number <= f->guests) {
        n->differ++;
        const char *what = cli_get(g, "differences") ? cli_text(g, "differences") : "other";
        vi_text_item(n->differing, sizeof n->differing, ", ", "%s (%s%s)", name, what,
                     vi_text_ending(what, "other") ? " settings" : "");
        n->other |= strstr(what, "other") != NULL;
        n->disc |= strstr(what, "cdrom") != NULL;
    }
    if (number == 0 && f->head_host[0] && !cli_text_is(g, "host", f->head_host))
        (void)cli_get_text(g, "host", n->head_on, sizeof n->head_on);
    if (number > f->guests && is_running(g)) {
        add_name(n->running, sizeof n->running, name);
        n->needs_force |= !cli_text_is(g, "state", "moving");
    }
}

static void look_at(struct plan *n, const msgpack_object *job, const struct envfile *f)
{
    const msgpack_object *guests = cli_get(job, "guests");
    uint32_t all = cli_length(guests);
    bool head = false;
    if (!cli_get_text(job, "unsure", n->unsure, sizeof n->unsure))
        n->unsure[0] = 0;
    n->misses_node = cli_is_true(job, "misses_node");
    for (uint32_t i = 0; i < all; i++)
        head |= cli_is_true(&guests->via.array.ptr[i], "head");
    for (unsigned number = 0; number <= GUESTS_MOST; number++) /* the answer has no order */
        for (uint32_t i = 0; i < all; i++)
            if ((unsigned)cli_get_number(&guests->via.array.ptr[i], "number", 0) == number)
                look_at_guest(n, &guests->via.array.ptr[i], number, f);
    n->head = f->head && !head;
    n->more_head = head && !f->head;
    for (unsigned i = 1; i <= f->guests; i++)
        n->missing += !n->there[i];
}

/* Lists those of the wanted domains that the environment isn't allowed in yet. */
static void find_unallowed(const msgpack_object *env, char *wanted, char out[ENVFILE_ALLOW])
{
    const char *allowed = cli_text(env, "allowed");

    out[0] = '\0';
    for (char *rest = NULL, *w = strtok_r(wanted, ", ", &rest); w; w = strtok_r(NULL, ", ", &rest))
        if (!envfile_list_has(allowed, w))
            vi_text_item(out, ENVFILE_ALLOW, ",", "%s", w);
}

/* A file without `spread` leaves rules to `violin env rule`. */
static bool spread_differs(const struct plan *n, const struct envfile *f)
{
    uint64_t there = f->guests - n->missing;
    return f->spread ? there > 1 && n->apart < there : f->spread_said && n->apart;
}

/* Nodes are made with the default of `strict`, so a file of nodes implies that. */
static bool says(const struct envfile *f, const char *key)
{
    return !f->leaves_nodes || envfile_line(f, key);
}

/* Compares what can't be changed of the environment itself. */
static int look_at_env(struct cli_client *c, struct plan *n, const struct envfile *f)
{
    msgpack_object r;
    int err = cli_call(c, "env.show", CLI_PARAM("name", f->name), &r);
    if (err)
        return err;
    n->of_bridge = cli_get(&r, "lan");
    n->is_protected = cli_get(&r, "witnesses");
    for (const msgpack_object *rule = NULL; cli_each(cli_get(&r, "rules"), &rule);)
        if (cli_text_is(rule, "kind", "spread") && cli_length(cli_get(rule, "guests")) > n->apart)
            n->apart = cli_length(cli_get(rule, "guests"));
    n->strict = says(f, "strict") && cli_is_true(&r, "strict") != f->strict;
    return 0;
}

/* Only a receiver's file may mean another domain's environment. */
static bool exists(struct cli_client *c, const struct envfile *f, int *err)
{
    bool is_receivers = f->leaves_nodes && f->replicate != ENVFILE_UNSAID;
    msgpack_object r;
    *err = cli_call(c, "env.list", NULL, &r);
    for (const msgpack_object *env = NULL; !*err && cli_each(&r, &env);)
        if (cli_text_is(env, "name", f->name) && (is_receivers || !cli_is_true(env, "foreign")))
            return true;
    return false;
}

static bool stays_different(const struct plan *n)
{
    return n->differ || n->strict || n->spread || n->more_head || n->head_on[0] ||
           n->settings.other_bridge[0];
}

static bool has_work(const struct plan *n)
{
    return n->create || n->head || n->missing || n->extra || n->settings.n;
}

static bool changes(const struct plan *n)
{
    return has_work(n) || stays_different(n) || n->settings.broken_rule[0];
}

static void print_differences(const struct plan *n, const struct envfile *f)
{
    if (n->spread)
        printf("%s: %s, and the file says otherwise; `violin env rule` changes that\n", f->name,
               f->spread ? "no rule spreads all its guests" : "a rule spreads its guests");
    if (n->head_on[0])
        printf("%s: its head is on %s, the file says %s; it stays\n", f->name, n->head_on,
               f->head_host);
    if (n->differ)
        printf("%s: these guests differ from the file, and stay as they are: %s\n", f->name,
               n->differing);
    if (n->disc && f->cdrom[0])
        printf(
            "  cdrom: another disc or none; after an installation, take `cdrom` out of the file\n");
    else if (n->disc)
        printf("  cdrom: `violin guest eject GUEST` takes the disc out\n");
    if (n->other)
        printf("  other settings are: type, kernel, ramdisk, command line, size, disks, firmware, "
               "a cloud image's "
               "keys, user data or network, or what follows a power-off or reboot\n");
}

static void print_as_json(const struct plan *n, const struct envfile *f, bool did)
{
    const struct env_differences *d = &n->settings;
    const struct {
        const char *key;
        bool value;
    } flags[] = {{"create", n->create},
                 {"head", n->head},
                 {"shares_differ", !n->create && env_differs_in(d, "shares")},
                 {"strict_differs", n->strict},
                 {"bridge_differs", d->other_bridge[0]},
                 {"priority_differs", !n->create && env_differs_in(d, "priority")},
                 {"protection_differs", env_protection_differs(d)},
                 {"migration_differs", env_migration_differs(d)},
                 {"min_memory_differs", env_differs_in(d, "min-memory")},
                 {"spread_differs", n->spread},
                 {"rule_broken", d->broken_rule[0]},
                 {"head_differs", n->more_head || n->head_on[0]},
                 {"allow_differs", env_differs_in(d, "allow")},
                 {"as_it_says", !changes(n)},
                 {"done", did},
                 {"changed", has_work(n)}};

    printf("{\"environment\": ");
    cli_json_text(f->name);
    printf(", \"make\": %u, \"remove\": %u, \"differ\": %u", n->missing, n->extra, n->differ);
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        printf(", \"%s\": %s", flags[i].key, flags[i].value ? "true" : "false");
    printf(", \"differences\": ");
    env_print_differences_as_json(d);
    printf("}\n");
}

static void print_plan(const struct plan *n, const struct envfile *f, bool json, bool did)
{
    const char *would = did ? "" : "would be ";
    if (json) {
        print_as_json(n, f, did);
        return;
    }
    if (n->create)
        printf("%s: the environment %s made\n", f->name, did ? "is" : "would be");
    if (n->head)
        printf("%s: its head %s made\n", f->name, did ? "is" : "would be");
    if (n->missing)
        printf("%s: %u guest(s) %smade\n", f->name, n->missing, would);
    if (n->extra)
        printf("%s: %u guest(s) %sremoved\n", f->name, n->extra, would);
    if (n->running[0] && !did)
        printf("%s: they run, and go with --force only: %s\n", f->name, n->running);
    if (n->more_head)
        printf("%s: it has a head, which the file does not want; it stays until `violin guest "
               "remove %s-head`\n",
               f->name, f->name);
    if (n->strict)
        printf("%s: it is %sstrict, the file says it is%s; that can't be changed\n", f->name,
               f->strict ? "not " : "", f->strict ? "" : " not");
    env_print_differences(f, &n->settings, did);
    print_differences(n, f);
    if (!changes(n))
        printf("%s: everything is as the file says\n", f->name);
}

/* Otherwise the order for its first nodes creates it. */
static bool is_created_empty(const struct plan *n, const struct envfile *f)
{
    return n->create && (f->leaves_nodes || f->bridge[0]);
}

static int create_empty(struct cli_client *c, const struct envfile *f)
{
    msgpack_object r;

    return cli_call_make(c, "env.create",
                         CLI_PARAMS(P_TEXT("name", f->name), P_NUMBER("shares", f->shares),
                                    P_FLAG("strict", f->strict),
                                    P_TEXT_IF(f->bridge[0], "bridge", f->bridge)),
                         &r);
}

static void add_rules(struct cli_env_params *p, const struct env_node_rules *rules)
{
    struct cli_param *end = p->param;

    while (end->key)
        end++;
    VI_ASSERT(end + 1 < p->param + ARRAY_SIZE(p->param));
    *end = (struct cli_param)P_LISTS("rules", rules->rule, rules->n);
}

/* Makes the missing guests: one job for each run of numbers without a gap. */
static int fill_up(struct cli_client *c, const struct args *a, const struct envfile *f,
                   const struct plan *n)
{
    struct cli_env_params p;
    msgpack_object job;
    bool head = n->head, adds = !n->create || is_created_empty(n, f);
    int err = 0;
    for (unsigned i = 1; !err && (i <= f->guests || head); i++) {
        unsigned first = i, run = 0;
        while (i <= f->guests && !n->there[i]) {
            run++;
            i++;
        }
        if (!run && !head)
            continue;
        cli_write_env(&p, f, adds, head, first, run, false);
        add_rules(&p, &n->settings.of_nodes);
        err = cli_run_job(c, a, "env.make", p.param, &job);
        if (err == CLI_EXISTS && adds)
            err = cli_print_error(c);
        head = false;
    }
    return err;
}

static int remove_extra(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    msgpack_object job;
    const struct cli_param *p = CLI_PARAMS(P_TEXT("name", f->name), P_NUMBER("from", f->guests + 1),
                                           P_NUMBER("force", a->force));
    return cli_run_job(c, a, "env.shrink", p, &job);
}

/* Asks whether the missing guests could work. Nothing is changed. */
static int ask_check(struct cli_client *c, const struct envfile *f, const struct plan *n)
{
    struct cli_env_params p;
    msgpack_object r;
    unsigned first = 1, last = (unsigned)f->guests;
    while (last && n->there[last])
        last--;
    while (first < last && n->there[first])
        first++;

    cli_write_env(&p, f, !n->create, n->head, first, last + 1 - first, true);
    int err = cli_call(c, "env.make", p.param, &r);
    if (!err)
        cli_print_doubts(&r);
    return err;
}

/* Guests that seem to be missing may be on a host that can't be asked. If none is missing, those
 * on that host are too many, unless they have failed over. */
static bool too_unsure(const struct plan *n, const struct envfile *f, bool removes_extra)
{
    const char *refusal = "";

    if (!n->unsure[0])
        return false;
    if (n->missing || n->head)
        refusal = "nothing was done, since guests might be made twice: ";
    else if (removes_extra && (!n->is_protected || n->misses_node))
        refusal = "nothing was done, since it may have more guests than the file says: ";

    char text[CLI_TEXT_MAX];
    snprintf(text, sizeof text, "%s: %s%s", f->name, refusal, n->unsure);
    if (refusal[0])
        cli_fail_for(VI_HOST_SILENT, VI_ESTATE, text);
    else
        fprintf(stderr, "violin: %s\n", text);
    return refusal[0];
}

static int look(struct cli_client *c, const struct args *a, const struct envfile *f,
                msgpack_object *job)
{
    struct cli_env_params p;

    cli_write_env(&p, f, !a->check, false, 1, 0, false);
    int err = cli_run_job(c, a, "env.look", p.param, job);
    return err == CLI_EXISTS ? cli_print_error(c) : err;
}

static int look_at_nodes(struct cli_client *c, const struct args *a, const struct envfile *f,
                         struct plan *n)
{
    msgpack_object job;
    int err = look(c, a, f, &job);
    if (err)
        return err;

    look_at(n, &job, f);
    n->spread = spread_differs(n, f);
    return too_unsure(n, f, true) ? CLI_FAILED : CLI_OK;
}

/* No call of a check would tell the peer the name of an environment without nodes. */
static bool is_new_name(const char *name)
{
    size_t len = 0;

    while (isalnum((unsigned char)name[len]) || (len && name[len] && strchr("._-", name[len])))
        len++;
    return !name[len] && len <= NEW_NAME_MOST;
}

static int make_plan(struct cli_client *c, const struct args *a, const struct envfile *f,
                     struct plan *n)
{
    int err = 0;

    /* A receiver's environment may be another domain's, so its file never creates one. */
    if (envfile_has_only_replicas(f))
        return env_compare(c, f, true, &n->settings);

    n->create = !exists(c, f, &err);
    if (!err && n->create && f->leaves_nodes && !is_new_name(f->name))
        return cli_usage("%s:%u: `%s` can't be the name of a new environment: use up to %d "
                         "letters, digits and . _ -",
                         f->source, envfile_line(f, "name"), f->name, NEW_NAME_MOST);

    n->head = n->create && f->head;
    n->missing = n->create ? (unsigned)f->guests : 0;
    if (!err && !n->create)
        err = look_at_env(c, n, f);
    if (!err && !n->create && !f->leaves_nodes)
        err = look_at_nodes(c, a, f, n);
    return err ? err : env_compare(c, f, !n->create, &n->settings);
}

static int check(struct cli_client *c, const struct args *a, const struct envfile *f,
                 const struct plan *n)
{
    int err = n->head || n->missing ? ask_check(c, f, n) : 0;
    if (err)
        return err;

    print_plan(n, f, a->json, false);
    fflush(stdout);
    if (!n->create && n->settings.unknown_guest[0])
        return env_refuse_unknown_guest(f, &n->settings, "the file can't be applied");
    return CLI_OK;
}

/* A new environment of a bridge gets the guests on that, so only now is it known which it has. */
static int look_again(struct cli_client *c, const struct args *a, const struct envfile *f,
                      struct plan *n)
{
    env_differences_free(&n->settings);
    int err = env_compare(c, f, true, &n->settings);
    if (err || !n->settings.unknown_guest[0])
        return err;

    n->settings.n = 0;
    print_plan(n, f, a->json, true);
    fflush(stdout);
    return env_refuse_unknown_guest(f, &n->settings, "it is created without its settings");
}

static int look_up_extra(struct cli_client *c, const struct args *a, void *file,
                         char loss[CLI_LOSS_MAX])
{
    const struct envfile *f = file;
    struct plan n = {.create = false};
    char names[CLI_LOSS_MAX] = "";
    msgpack_object job;
    int err = look(c, a, f, &job);
    if (err)
        return err;

    look_at(&n, &job, f);
    for (unsigned number = (unsigned)f->guests + 1; number <= GUESTS_MOST; number++)
        if (n.there[number])
            add_name(names, sizeof names, n.name_of[number]);
    if (names[0])
        vi_text_add(loss, CLI_LOSS_MAX, "the file has fewer guests, so this deletes all data of %s",
                    names);
    return CLI_OK;
}

/* A yes wouldn't be enough for guests that run, so nobody is asked for one. */
static int confirm_extra(struct cli_client *c, const struct args *a, const struct envfile *f,
                         const struct plan *n)
{
    if (!n->extra || a->force || a->yes)
        return CLI_OK;
    if (n->needs_force)
        return cli_fail("%s has more guests than the file says, and some run (%s): use `--force` "
                        "to delete them with their disks",
                        f->name, n->running);
    return cli_confirm_stakes(c, a, look_up_extra, (void *)f);
}

static int carry_out(struct cli_client *c, const struct args *a, const struct envfile *f,
                     struct plan *n)
{
    bool lacks_guest = n->settings.unknown_guest[0];
    if (lacks_guest && !n->create)
        return env_refuse_unknown_guest(f, &n->settings, "nothing is changed");

    int err = confirm_extra(c, a, f, n);
    if (!err)
        err = env_prepare_settings(c, a, f, &n->settings);
    if (!err && n->extra)
        err = remove_extra(c, a, f);
    if (!err && is_created_empty(n, f))
        err = create_empty(c, f);
    if (!err)
        err = fill_up(c, a, f, n);
    if (!err && lacks_guest)
        err = look_again(c, a, f, n);
    if (err || (err = env_set_settings(c, f, &n->settings)))
        return err;

    print_plan(n, f, a->json, true);
    if (stays_different(n))
        cli_keep_failure(VI_ESTATE, "the environment still differs from its file");
    return stays_different(n) ? CLI_FAILED : CLI_OK;
}

/* CLI_EXISTS: another host has created the environment meanwhile. */
static int apply_file(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    struct plan n = {.create = false};
    int err = make_plan(c, a, f, &n);

    if (!err)
        err = a->check ? check(c, a, f, &n) : carry_out(c, a, f, &n);
    env_differences_free(&n.settings);
    return err;
}

/* ---- `env create` of one that exists: a script that is repeated must not fail ---- */

/* *job: the guests, valid until the next call. */
static int compare(struct cli_client *c, const struct args *a, const struct envfile *f,
                   struct plan *n, msgpack_object *job)
{
    int err = look_at_env(c, n, f);
    if (!err)
        err = env_compare(c, f, true, &n->settings);
    if (!err)
        err = look(c, a, f, job);
    if (err)
        return err;

    look_at(n, job, f);
    n->spread = spread_differs(n, f);
    return too_unsure(n, f, false) ? CLI_FAILED : CLI_OK;
}

static int with_guests(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    struct plan n = {.create = false};
    msgpack_object job;
    int err = compare(c, a, f, &n, &job);
    bool differs = changes(&n);

    env_differences_free(&n.settings);
    if (err)
        return err;
    /* A bridge is declared before it gets its first new guests. */
    if (n.of_bridge && !stays_different(&n) && !cli_length(cli_get(&job, "guests")))
        return apply_file(c, a, f);
    if (differs)
        return cli_fail(
            "there is an environment `%s` already, and it is not as described here: use "
            "another name, or `violin env apply` to change it",
            f->name);
    if (a->json)
        cli_json_unchanged(c, &job);
    else
        printf("%s exists already, with %llu guest(s) as described\n", f->name,
               (unsigned long long)f->guests + f->head);
    return CLI_OK;
}

/* The order is checked first, so that one which can't work declares nothing. */
int cli_env_make_on_bridge(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    struct cli_env_params p;
    msgpack_object checked;
    int err;
    if (exists(c, f, &err))
        return with_guests(c, a, f);

    cli_write_env(&p, f, false, f->head, 1, (unsigned)f->guests, true);
    if (!err)
        err = cli_call(c, "env.make", p.param, &checked);
    return err ? err : apply_file(c, a, f);
}

int cli_env_again(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    double shares = a->shares ? strtod(a->shares, NULL) : 100;
    if (f)
        return with_guests(c, a, f);
    const msgpack_object *r = cli_peek(c, "env.show", CLI_PARAM("name", a->arg[0]));
    if (!r)
        return cli_print_error(c);
    if (a->bridge && !cli_text_is(r, "declared", a->bridge))
        return cli_fail("%s%s", c->error,
                        cli_get(r, "lan")
                            ? ". If only this host's bridge has another name, use `violin "
                              "env attach`"
                            : "");
    if (cli_get_number(r, "shares", 0) != shares || cli_is_true(r, "strict") != a->strict ||
        (a->priority && cli_get_number(r, "priority", 0) != strtod(a->priority, NULL)))
        return cli_fail("%s. It has %.0f shares and priority %.0f, and is %sstrict", c->error,
                        cli_get_number(r, "shares", 0), cli_get_number(r, "priority", 0),
                        cli_is_true(r, "strict") ? "" : "not ");

    struct envfile said;
    if (a->run_time && cli_env_run_time(&said, a) &&
        (double)said.run_time_s != cli_get_number(r, "run_time_s", 0))
        return cli_fail("%s. It has another `run-time`: use `violin env priority`", c->error);

    char wanted[ENVFILE_ALLOW], unallowed[ENVFILE_ALLOW];
    cli_env_allow_option(a, wanted);
    find_unallowed(r, wanted, unallowed);
    if (unallowed[0])
        return cli_fail("%s. It isn't allowed in %s: use `violin env allow`", c->error, unallowed);
    if (a->json) {
        cli_json_unchanged(c, r);
        return CLI_OK;
    }
    printf("%s exists already:\n", a->arg[0]);
    cli_env_print(a, r);
    return CLI_OK;
}

/* ---- the command ---- */

/* Reads the description of the environment. 0, or CLI_USAGE with the reason printed. */
static int read_file(const char *path, struct envfile *f)
{
    char *text = malloc(ENVFILE_MAX + 1), why[400] = "";
    ssize_t len = text ? file_read_input(path, text, ENVFILE_MAX + 1) : -1;

    if (len < 0) {
        snprintf(why, sizeof why, "%s: %s", path,
                 errno == EISDIR ? "that is a folder; name a file" : strerror(errno));
    } else {
        (void)envfile_parse(f, text, (size_t)len, path, why, sizeof why);
        envfile_warn(text, (size_t)len, path, stderr);
    }
    free(text);
    return why[0] ? cli_usage("%s", why) : cli_env_read_seed(f, path);
}

static int do_apply(struct cli_client *c, struct args *a)
{
    struct envfile f;
    int err = read_file(a->arg[0], &f);
    if (!err && (err = apply_file(c, a, &f)) == CLI_EXISTS)
        err = apply_file(c, a, &f);
    return err == CLI_EXISTS ? cli_print_error(c) : err;
}

static const struct cli_option options[] = {
    CLI_FLAG("check", 0, check,
             "Only say what would be done, with old and new values, or what is missing for it: an "
             "image, or a bridge for "
             "the head."),
    CLI_FLAG("force", 'F', force,
             "Remove guests that are too many even if they run or have an owner, and don't ask."),
    CLI_YES,
    {0}};

const struct cli_command cli_env_apply_commands[] = {
    {.name = "env apply",
     .deletes = true,
     .waits = true,
     .args = "FILE",
     .what = "Make an environment and its settings as a file describes them.",
     .text =
         "Makes the environment, or the guests that it lacks, and removes guests beyond the wanted "
         "number. That needs an answer or `--yes`, and `--force` if they run or have an owner. The "
         "priority and the shares become what "
         "the file says. A guest that was made of something else is named and left as it is. So "
         "are its head's host, and whether it is strict or spread. `-` "
         "is the standard input.\n"
         "The file has lines like `key = value`, with double quotes around a text that has blanks. "
         "`#` begins a comment. `image`, `copy`, `disk`, `ssh-key`, `dns` and `allow` may be "
         "lists, like "
         "`{\"a\", \"b\"}`; their order counts.\n"
         "The keys are `name`, `guests`, `head` (yes, no or a host), `type`, `kernel`, `ramdisk`, "
         "`image`, `copy`, `disk`, `cloud`, `ssh-key`, `user-data`, `gateway`, `dns`, `cdrom`, "
         "`firmware`, `memory`, `max-memory`, `vcpus`, `head-memory`, `head-vcpus`, `weight`, "
         "`command-line`, `network`, "
         "`on-poweroff`, `on-reboot`, `on-crash`, `allow`, `shares`, `priority`, `run-time`, "
         "`strict` and "
         "`spread` (yes "
         "or no). They mean what the options of `violin env create` mean; `command-line` is "
         "`--append`. Paths begin in the file's directory. `allow` only adds domains, and `deny` "
         "takes them away.\n"
         "`protect` (no, yes or disks) and `witnesses` (3 or 5) do what `violin env protect` and "
         "`env unprotect` do. Without them the protection stays as it is. So it is with "
         "`max-pause`, `packing`, `sharing` and `all-cpu-features`, which do what `violin env "
         "migration` does, and "
         "with `min-memory` of `violin env memory`, `bandwidth` of `violin env limit`, and `lock` "
         "(yes or no).\n"
         "A file without keys for guests leaves the nodes alone. `bridge` names the existing "
         "bridge that a new environment is. `allow-replicas` and `allow-recover` add domains as "
         "the options of `violin env allow` do. `violin env show ENV --print` writes such a file.\n"
         "`rule` is like `\"spread db mail\"` or `\"pin db host1\"`, and may be repeated. If the "
         "file has that key, other rules are removed; `rule = {}` removes all. `start-order`, "
         "`start-delay`, `autostart` and `guest-lock` have a guest and its value, like `\"db 1\"`. "
         "Guests that the file doesn't name keep theirs.\n"
         "`replicate` (yes or no), `replica-every`, `replica-keep`, `replica-quota` and "
         "`replica-checks` do what `violin env replicate` does on this host. `no` keeps the "
         "points, and a `replica-keep` that deletes some needs `--yes`.\n"
         "`protect-only`, `protect-without`, `replica-only` and `replica-without` are lists of "
         "guests, as for `--only` and `--without`. An empty `protect-without = {}` means all "
         "guests again.",
     .options = options,
     .fails = "the peer refused, or the environment still differs from the file",
     .ask = do_apply},
    {.name = NULL}};
