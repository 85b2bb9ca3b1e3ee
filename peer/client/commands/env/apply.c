/* `violin env apply`: compares an environment with the file that describes it, and makes, removes
 * and sets what differs. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/env/file.h"
#include "peer/client/commands/internal.h"

#define GUESTS_MOST 64
#define NAME_SIZE   64

/* What must be done so that the environment is as the file says, and what stays different. */
struct plan {
    bool create, head;               /* the environment, its head: must be made */
    bool more_head;                  /* it has a head that the file doesn't want */
    bool there[GUESTS_MOST + 1];     /* by the guest's number */
    unsigned differ, missing, extra; /* guests; extra ones have higher numbers than wanted */
    char differing[4096];            /* names, each with its differences */
    char name_of[GUESTS_MOST + 1][NAME_SIZE];
    char running[160];             /* names of extra ones that only --force removes */
    bool needs_force;              /* one of those surely runs; one that migrates may be off */
    bool other, disc;              /* some guest has this difference */
    bool shares, strict, priority; /* the environment's own differ from the file's */
    bool protection, migration;    /* so do its protection and its settings for migration */
    bool min_memory, spread;
    bool of_bridge, is_protected;
    unsigned apart;             /* guests in its largest rule `spread` */
    char head_on[ENVFILE_TEXT]; /* the head's host, if the file names another */
    char allow[ENVFILE_ALLOW];  /* the file's domains that it isn't allowed in yet */
    double has_shares, has_priority;
    char unsure[200]; /* which host may have further guests, and can't be asked */
    bool misses_node; /* it is known to have one that hasn't failed over */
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
        fprintf(stderr,
                "violin: warning: %s was made twice: `violin guests --all` shows both; remove one "
                "on its host\n",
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

/* Lists those of the wanted domains that the environment isn't allowed in yet. env may be NULL. */
static void find_unallowed(const msgpack_object *env, const char *wanted, char out[ENVFILE_ALLOW])
{
    char all[ENVFILE_ALLOW], has[ENVFILE_ALLOW + 32] = "", one[ENVFILE_ALLOW + 4], *rest = NULL;

    snprintf(all, sizeof all, "%s", wanted);
    if (env && cli_get(env, "allowed"))
        snprintf(has, sizeof has, ", %s, ", cli_text(env, "allowed"));

    out[0] = '\0';
    for (char *w = strtok_r(all, ", ", &rest); w; w = strtok_r(NULL, ", ", &rest)) {
        snprintf(one, sizeof one, ", %s, ", w);
        if (!strstr(has, one))
            vi_text_item(out, ENVFILE_ALLOW, ",", "%s", w);
    }
}

static bool protection_differs(const msgpack_object *env, const struct envfile *f)
{
    if (!envfile_protects(f))
        return f->protect[0] && cli_get(env, "witnesses");
    return !cli_text_is(env, "protect", f->protect) ||
           (f->witnesses[0] && !cli_text_is(env, "witnesses", f->witnesses));
}

/* A file without `spread` leaves rules to `violin env rule`. */
static bool spread_differs(const struct plan *n, const struct envfile *f)
{
    uint64_t there = f->guests - n->missing;
    return f->spread ? there > 1 && n->apart < there : f->spread_said && n->apart;
}

/* Compares what belongs to the environment itself. */
static int look_at_env(struct cli_client *c, struct plan *n, const struct envfile *f)
{
    msgpack_object r;
    int err = cli_call(c, "env.show", CLI_PARAM("name", f->name), &r);
    if (err)
        return err;
    n->has_shares = cli_get_number(&r, "shares", 0);
    n->has_priority = cli_get_number(&r, "priority", 0);
    n->shares = n->has_shares != (double)f->shares;
    n->protection = protection_differs(&r, f);
    n->migration = cli_migration_differs(&r, f);
    n->min_memory = cli_min_memory_differs(&r, f);
    find_unallowed(&r, f->allow, n->allow);
    n->of_bridge = cli_get(&r, "lan");
    n->is_protected = cli_get(&r, "witnesses");
    for (const msgpack_object *rule = NULL; cli_each(cli_get(&r, "rules"), &rule);)
        if (cli_text_is(rule, "kind", "spread") && cli_length(cli_get(rule, "guests")) > n->apart)
            n->apart = cli_length(cli_get(rule, "guests"));
    n->strict = cli_is_true(&r, "strict") != f->strict;
    n->priority = f->priority != ENVFILE_UNSAID && n->has_priority != (double)f->priority;
    return 0;
}

static bool exists(struct cli_client *c, const char *name, int *err)
{
    msgpack_object r;
    *err = cli_call(c, "env.list", NULL, &r);
    for (const msgpack_object *env = NULL; !*err && cli_each(&r, &env);)
        if (cli_text_is(env, "name", name))
            return true;
    return false;
}

static bool stays_different(const struct plan *n)
{
    return n->differ || n->shares || n->strict || n->spread || n->more_head || n->head_on[0];
}

static bool changes(const struct plan *n)
{
    return n->create || n->head || n->missing || n->extra || stays_different(n) || n->priority ||
           n->protection || n->migration || n->min_memory || n->allow[0];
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

static void print_plan(const struct plan *n, const struct envfile *f, bool json, bool did)
{
    const char *would = did ? "" : "would be ";
    if (json) {
        printf("{\"environment\": ");
        cli_json_text(f->name);
        printf(", \"create\": %s, \"head\": %s, \"make\": %u, \"remove\": %u, \"differ\": %u, "
               "\"shares_differ\": %s, \"strict_differs\": %s, \"priority_differs\": %s, "
               "\"protection_differs\": %s, \"migration_differs\": %s, "
               "\"min_memory_differs\": %s, \"spread_differs\": %s, "
               "\"head_differs\": %s, \"allow_differs\": %s, \"as_it_says\": %s, "
               "\"done\": %s}\n",
               n->create ? "true" : "false", n->head ? "true" : "false", n->missing, n->extra,
               n->differ, n->shares ? "true" : "false", n->strict ? "true" : "false",
               n->priority ? "true" : "false", n->protection ? "true" : "false",
               n->migration ? "true" : "false", n->min_memory ? "true" : "false",
               n->spread ? "true" : "false", n->more_head || n->head_on[0] ? "true" : "false",
               n->allow[0] ? "true" : "false", changes(n) ? "false" : "true",
               did ? "true" : "false");
        return;
    }
    if (n->create)
        printf("%s: the environment %smade\n", f->name, would);
    if (n->head)
        printf("%s: its head %smade\n", f->name, would);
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
    if (n->shares)
        printf("%s: it has %.0f shares, the file says %llu; shares can't be changed\n", f->name,
               n->has_shares, (unsigned long long)f->shares);
    if (n->strict)
        printf("%s: it is %sstrict, the file says it is%s; that can't be changed\n", f->name,
               f->strict ? "not " : "", f->strict ? "" : " not");
    if (n->priority)
        printf("%s: its priority %s %llu, it was %.0f\n", f->name, did ? "is" : "would be",
               (unsigned long long)f->priority, n->has_priority);
    if (n->allow[0])
        printf("%s: it %s allowed in %s\n", f->name, did ? "is" : "would be", n->allow);
    if (n->protection)
        printf("%s: its protection %s%s\n", f->name, would,
               envfile_protects(f) ? "ordered" : "ended");
    if (n->migration)
        printf("%s: its settings for migration %schanged\n", f->name, would);
    if (n->min_memory)
        printf("%s: its min-memory %schanged\n", f->name, would);
    print_differences(n, f);
    if (!changes(n))
        printf("%s: everything is as the file says\n", f->name);
}

/* Makes the missing guests: one job for each run of numbers without a gap. */
static int fill_up(struct cli_client *c, const struct args *a, const struct envfile *f,
                   const struct plan *n)
{
    struct cli_env_params p;
    msgpack_object job;
    bool head = n->head;
    int err = 0;
    for (unsigned i = 1; !err && (i <= f->guests || head); i++) {
        unsigned first = i, run = 0;
        while (i <= f->guests && !n->there[i]) {
            run++;
            i++;
        }
        if (!run && !head)
            continue;
        cli_write_env(&p, f, !n->create, head, first, run, false);
        err = cli_run_job(c, a, "env.make", p.param, &job);
        if (err == CLI_EXISTS && !n->create)
            err = cli_print_error(c);
        head = false;
    }
    return err;
}

/* The peer refuses guests that run, unless `--force` is given. */
static int confirm_extra(const struct args *a, const struct envfile *f, const struct plan *n)
{
    if (!n->extra || a->force || n->needs_force || !cli_may_ask(a))
        return CLI_OK;

    fprintf(stderr, "The file has fewer guests, so this deletes these with their disks:\n");
    for (unsigned number = (unsigned)f->guests + 1; number <= GUESTS_MOST; number++)
        if (n->there[number])
            fprintf(stderr, "  %s\n", n->name_of[number]);
    return cli_confirm_or_go_on();
}

static int remove_extra(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    msgpack_object job;
    const struct cli_param *p = CLI_PARAMS(P_TEXT("name", f->name), P_NUMBER("from", f->guests + 1),
                                           P_NUMBER("force", a->force));
    return cli_run_job(c, a, "env.shrink", p, &job);
}

static int set_priority(struct cli_client *c, const struct envfile *f)
{
    msgpack_object r;
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("name", f->name), P_NUMBER("priority", f->priority));
    return cli_call(c, "env.priority", p, &r);
}

static int set_allowed(struct cli_client *c, const struct envfile *f, const struct plan *n)
{
    char all[sizeof n->allow], *rest = NULL;
    msgpack_object r;
    int err = 0;

    memcpy(all, n->allow, sizeof all);
    for (char *w = strtok_r(all, ",", &rest); w && !err; w = strtok_r(NULL, ",", &rest))
        err =
            cli_call(c, "env.allow", CLI_PARAMS(P_TEXT("name", f->name), P_TEXT("domain", w)), &r);
    return err;
}

static int set_protection(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    msgpack_object r;
    int err;
    if (!envfile_protects(f))
        return cli_call(c, "env.unprotect", CLI_PARAM("name", f->name), &r);
    err = cli_order_protection(c, f->name, !strcmp(f->protect, "disks"),
                               f->witnesses[0] ? f->witnesses : NULL, &r);
    if (!err && !a->json)
        cli_print_missing(&r);
    return err;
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

    fprintf(stderr, "violin: %s: %s%s\n", f->name, refusal, n->unsure);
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

/* CLI_EXISTS: another host has created the environment meanwhile. */
static int apply_file(struct cli_client *c, const struct args *a, const struct envfile *f)
{
    struct plan n = {.create = false};
    msgpack_object job;
    int err;
    n.create = !exists(c, f->name, &err);
    if (err)
        return err;
    n.head = n.create && f->head;
    n.protection = n.create && envfile_protects(f);
    n.migration = n.create && cli_migration_differs(NULL, f);
    n.min_memory = n.create && cli_min_memory_differs(NULL, f);
    find_unallowed(NULL, f->allow, n.allow);
    n.missing = n.create ? (unsigned)f->guests : 0;
    if (!n.create) {
        err = look(c, a, f, &job);
        if (err)
            return err;
        look_at(&n, &job, f);
        err = look_at_env(c, &n, f);
        if (err)
            return err;
        if (too_unsure(&n, f, true))
            return CLI_FAILED;
        n.spread = spread_differs(&n, f);
    }
    if (a->check) {
        err = n.head || n.missing ? ask_check(c, f, &n) : 0;
        if (!err)
            print_plan(&n, f, a->json, false);
        return err;
    }
    err = confirm_extra(a, f, &n);
    if (!err && n.extra)
        err = remove_extra(c, a, f);
    if (!err)
        err = fill_up(c, a, f, &n);
    if (!err && n.priority)
        err = set_priority(c, f);
    if (!err && n.migration)
        err = cli_set_migration(c, f, &job);
    if (!err && n.min_memory)
        err = cli_set_min_memory(c, f, &job);
    if (!err && n.protection)
        err = set_protection(c, a, f);
    if (!err)
        err = set_allowed(c, f, &n);
    if (!err)
        print_plan(&n, f, a->json, true);
    return err ? err : stays_different(&n) ? CLI_FAILED : CLI_OK;
}

/* ---- `env create` of one that exists: a script that is repeated must not fail ---- */

/* *job: the guests, valid until the next call. */
static int compare(struct cli_client *c, const struct args *a, const struct envfile *f,
                   struct plan *n, msgpack_object *job)
{
    int err = look_at_env(c, n, f);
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
    if (err)
        return err;
    /* A bridge is declared before it gets its first new guests. */
    if (n.of_bridge && !stays_different(&n) && !cli_length(cli_get(&job, "guests")))
        return apply_file(c, a, f);
    if (changes(&n))
        return cli_fail(
            "there is an environment `%s` already, and it is not as described here: use "
            "another name, or `violin env apply` to change it",
            f->name);
    if (a->json)
        cli_json(&job, true);
    else
        printf("%s exists already, with %llu guest(s) as described\n", f->name,
               (unsigned long long)f->guests + f->head);
    return CLI_OK;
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

    char wanted[ENVFILE_ALLOW], unallowed[ENVFILE_ALLOW];
    cli_env_allow_option(a, wanted);
    find_unallowed(r, wanted, unallowed);
    if (unallowed[0])
        return cli_fail("%s. It isn't allowed in %s: use `violin env allow`", c->error, unallowed);
    if (!a->json)
        printf("%s exists already:\n", a->arg[0]);
    cli_env_print(a, r);
    return CLI_OK;
}

/* ---- the command ---- */

/* Reads the description of the environment. 0, or CLI_USAGE with the reason printed. */
static int read_file(const char *path, struct envfile *f)
{
    char *text = malloc(ENVFILE_MAX + 1), why[400] = "";
    FILE *in = strcmp(path, "-") ? fopen(path, "re") : stdin;
    size_t len = 0;
    if (!in || !text) {
        snprintf(why, sizeof why, "%s: %s", path, strerror(errno));
    } else {
        len = fread(text, 1, ENVFILE_MAX + 1, in);
        if (ferror(in))
            snprintf(why, sizeof why, "%s: %s", path,
                     errno == EISDIR ? "that is a folder; name a file" : strerror(errno));
        else
            (void)envfile_parse(f, text, len, path, why, sizeof why);
        envfile_warn(text, len, path, stderr);
    }
    if (in && in != stdin)
        fclose(in);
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
             "Only say what would be done, or what is missing for it: an image, or a bridge for "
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
     .what = "Make an environment as a file describes it.",
     .text =
         "Makes the environment, or the guests that it lacks, and removes guests beyond the wanted "
         "number; those that run or have an owner only with `--force`. The priority becomes what "
         "the file says. A guest that was made of something else is named and left as it is. So "
         "are the environment's shares, its head's host, and whether it is strict or spread. `-` "
         "is the standard input.\n"
         "The file has lines like `key = value`, with double quotes around a text that has blanks. "
         "`#` begins a comment. `image`, `copy`, `disk`, `ssh-key`, `dns` and `allow` may be "
         "lists, like "
         "`{\"a\", \"b\"}`; their order counts.\n"
         "The keys are `name`, `guests`, `head` (yes, no or a host), `type`, `kernel`, `ramdisk`, "
         "`image`, `copy`, `disk`, `cloud`, `ssh-key`, `user-data`, `gateway`, `dns`, `cdrom`, "
         "`firmware`, `memory`, `max-memory`, `vcpus`, `weight`, `command-line`, `network`, "
         "`on-poweroff`, `on-reboot`, `on-crash`, `allow`, `shares`, `priority`, `strict` and "
         "`spread` (yes "
         "or no). They mean what the options of `violin env create` mean; `command-line` is "
         "`--append`. Paths begin in the file's directory. `allow` only adds domains: `violin env "
         "deny` takes one away.\n"
         "`protect` (no, yes or disks) and `witnesses` (3 or 5) do what `violin env protect` and "
         "`env unprotect` do. Without them the protection stays as it is. So it is with "
         "`max-pause`, `packing` and `sharing`, which do what `violin env migration` does, and "
         "with `min-memory` of `violin env memory`.",
     .options = options,
     .fails = "the peer refused, or the environment still differs from the file",
     .ask = do_apply},
    {.name = NULL}};
