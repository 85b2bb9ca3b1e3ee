/* `violin owner-shell`: what sshd runs for an owner, whatever the owner has typed. It only asks and
 * prints; the daemon decides what is allowed. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/console/reach.h"
#include "peer/client/commands/owners/line.h"
#include "peer/client/commands/owners/owners.h"

#define REBOOTS_MOST    256
#define REBOOTS_AT_ONCE 8

struct shell {
    struct cli_client *c;
    struct owner_line line;
    char env[OWNER_WORD], guest[2 * OWNER_WORD]; /* guest: "" means all */
    char nodes[4 * OWNER_ARGS + 8];              /* the numbers of those that are named */
    msgpack_object answer;
};

/* A head's first address is the cluster's own. */
static void say_how_to_enter(const struct shell *s)
{
    char head[2 * OWNER_WORD];

    if (cli_is_true(&s->answer, "grant.ended")) {
        printf("\nYour grant has ended: ask the operator to extend it, and then use `start`.\n");
        return;
    }

    snprintf(head, sizeof head, "%s-head", s->env);
    for (const msgpack_object *g = NULL; cli_each(cli_get(&s->answer, "guests"), &g);) {
        if (!cli_text_is(g, "name", head))
            continue;
        if (cli_text_is(g, "state", "off"))
            printf("\nThe head is off, so the nodes have no route out: use `start head`.\n");
        else if (cli_length(cli_get(g, "addresses")) < 2)
            printf("\nThe head's outside address appears here once it has booted. If it doesn't,\n"
                   "look at `console head`, or ask the operator.\n");
    }
}

static int show(struct shell *s)
{
    static const struct cli_field fields[] = {
        {"name", "GUEST", CLI_TEXT},          {"state", "STATE", CLI_TEXT},
        {"vcpus", "VCPUS", CLI_COUNT},        {"memory_mib", "MEMORY", CLI_MIB},
        {"addresses", "ADDRESSES", CLI_TEXT}, {NULL, NULL, CLI_TEXT}};
    int err = cli_call(s->c, "env.show", CLI_PARAM("name", s->env), &s->answer);
    if (err)
        return cli_ended(s->c, err);

    if (s->line.json) {
        cli_json(&s->answer, true);
        return CLI_OK;
    }
    cli_list(&s->answer, cli_grant_fields);
    printf("\n");
    cli_table(cli_get(&s->answer, "guests"), fields, "no guests");
    say_how_to_enter(s);
    fflush(stdout);
    if (cli_length(cli_get(&s->answer, "missing")))
        fprintf(stderr, "violin: warning: some hosts don't answer, so guests may be missing\n");
    return CLI_OK;
}

/* ---- operations ---- */

static void show_progress(const struct shell *s, const char *method, char said[CLI_TEXT_MAX])
{
    bool waits = cli_text_is(&s->answer, "phase", "waiting");
    char line[CLI_TEXT_MAX];
    if (s->line.json || cli_is_over(&s->answer) ||
        !(waits || cli_get_number(&s->answer, "total", 0)))
        return;

    cli_job_sentence(&s->answer, strchr(method, '.') + 1, line, sizeof line);
    if (strcmp(line, said))
        fprintf(stderr, "%s\n", strcpy(said, line));
}

/* Neither of these three prints its error. */
static int begin(struct shell *s, const char *method, const struct cli_param *params)
{
    s->c->reconnects = true;
    int err = cli_call(s->c, method, params, &s->answer);

    if (err)
        s->answer.type = MSGPACK_OBJECT_NIL;
    else
        cli_get_text(&s->answer, "operation", s->c->operation, sizeof s->c->operation);
    return err;
}

static int await_end(struct shell *s, const char *method)
{
    struct cli_client *c = s->c;
    char said[CLI_TEXT_MAX] = "";
    int err = 0;

    for (uint64_t seen = 0; !err; seen = (uint64_t)cli_get_number(&s->answer, "version", 0)) {
        err = cli_call(c, "operation.wait",
                       CLI_PARAMS(P_TEXT("id", c->operation), P_NUMBER("after", seen)), &s->answer);
        if (err || cli_is_over(&s->answer))
            break;
        show_progress(s, method, said);
    }
    if (err) {
        s->answer.type = MSGPACK_OBJECT_NIL;
        return err;
    }

    c->code = 0;
    if (!cli_get(&s->answer, "error"))
        return CLI_OK;

    cli_keep_error(c, cli_get(&s->answer, "error"));
    return CLI_FAILED;
}

static int operate(struct shell *s, const char *method, const struct cli_param *params)
{
    int err = begin(s, method, params);

    return err ? err : await_end(s, method);
}

static int conclude(struct shell *s, int err, const char *outcome)
{
    if (!err && s->line.json)
        cli_json(&s->answer, true);
    else if (!err)
        printf("%s %s\n", s->guest[0] ? s->guest : s->env, outcome);

    err = cli_ended(s->c, err);
    if (err == CLI_FAILED && !s->line.json)
        cli_name_failed(&s->answer, 1);
    return err;
}

static int order(struct shell *s, const char *verb, const char *outcome)
{
    bool is_single = s->guest[0] && !s->nodes[0];
    struct envfile f;
    char method[32];
    if (!cli_env_run_time(&f,
                          &(struct args){.run_time = *s->line.run_time ? s->line.run_time : NULL}))
        return CLI_USAGE;

    snprintf(method, sizeof method, "%s.%s", is_single ? "guest" : "env", verb);
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT_IF(is_single, "guest", s->guest), P_TEXT_IF(!is_single, "name", s->env),
                   P_TEXT_IF(s->nodes[0], "nodes", s->nodes), P_FLAG("force", s->line.force),
                   P_FLAG("save", s->line.save),
                   P_NUMBER_IF(*s->line.run_time && !is_single, "run_time_s", f.run_time_s));
    return conclude(s, operate(s, method, p), outcome);
}

static bool is_node_or_head(const struct shell *s, const char *name)
{
    return node_list_number(s->env, name) >= 0 && !strncmp(name, s->env, strlen(s->env));
}

/* An environment's orders reach only the guests that Violin has made. The others must be named: a
 * restored copy may take a node's address, and a guest of xl may not start again. */
static int order_all(struct shell *s, const char *verb, const char *outcome)
{
    bool starts = s->line.verb == OWNER_START;
    int err = order(s, verb, outcome);

    s->c->silent = true;
    if (cli_call(s->c, "env.show", CLI_PARAM("name", s->env), &s->answer))
        s->answer.type = MSGPACK_OBJECT_NIL;
    s->c->silent = false;

    for (const msgpack_object *g = NULL; cli_each(cli_get(&s->answer, "guests"), &g);) {
        char name[OWNER_WORD];
        if (cli_text_is(g, "state", "off") != starts ||
            !cli_get_text(g, "name", name, sizeof name) || is_node_or_head(s, name))
            continue;

        if (starts)
            fprintf(stderr, "violin: warning: %s is not a node, and stays off: use `start %s`\n",
                    name, name);
        else
            cli_falls_short("%s is not a node, and still runs: use `stop %s`", name, name);
    }
    return err;
}

static int reboot_all(struct shell *s)
{
    char names[REBOOTS_MOST][OWNER_WORD];
    unsigned n = 0;
    int err = cli_call(s->c, "env.show", CLI_PARAM("name", s->env), &s->answer);
    if (err)
        return cli_ended(s->c, err);

    if (cli_is_true(&s->answer, "grant.ended")) /* the daemon refuses and records that */
        return conclude(s, operate(s, "guest.reboot", NULL), "");

    bool incomplete = cli_length(cli_get(&s->answer, "missing"));
    for (const msgpack_object *g = NULL; cli_each(cli_get(&s->answer, "guests"), &g);) {
        if (n == REBOOTS_MOST)
            return cli_fail("%s has too many guests for that: use `reboot GUEST`", s->env);
        n += cli_text_is(g, "state", "running") && cli_get_text(g, "name", names[n], OWNER_WORD);
    }
    if (incomplete)
        cli_falls_short("some hosts don't answer, so guests may be left out");

    for (unsigned i = 0; i < n && !err; i++) {
        memcpy(s->guest, names[i], OWNER_WORD);
        err = order(s, "reboot", "has rebooted");
    }
    return n ? err : cli_fail("no guest of %s runs: use `start`", s->env);
}

static int confirm(const struct shell *s, const char *loss, const char *guests)
{
    return cli_confirm(&(struct args){.yes = s->line.yes, .json = s->line.json},
                       "this deletes %s of %s", loss, guests);
}

/* confirmed: the id of the guests whose deletion the owner has agreed to, or "". */
static int resize(struct shell *s, const char *confirmed)
{
    const struct owner_line *l = &s->line;
    char outcome[CLI_TEXT_MAX + 80], surplus_id[OWNER_WORD];
    int err = operate(s, "env.resize",
                      CLI_PARAMS(P_TEXT("env", s->env), P_NUMBER("guests", l->guests),
                                 P_FLAG("force", l->yes || l->force || confirmed[0]),
                                 P_TEXT_IF(confirmed[0], "surplus_id", confirmed)));

    const struct args given = {.yes = l->yes, .force = l->force};
    if (!err || !cli_job_needs_yes(s->c, &given, &s->answer, confirmed)) {
        snprintf(outcome, sizeof outcome, "has %u node%s", l->guests, l->guests == 1 ? "" : "s");
        return conclude(s, err, outcome);
    }
    if (confirmed[0])
        fprintf(stderr, "Nothing is deleted yet, since the nodes have changed meanwhile.\n");
    (void)cli_get_text(&s->answer, "surplus_id", surplus_id, sizeof surplus_id);
    err = confirm(s, "all data", cli_text(&s->answer, "surplus"));
    return err ? err : resize(s, surplus_id);
}

/* ---- what a grant may allow beside that ---- */

/* 0: it is no node. */
static unsigned node_number(const struct shell *s, const char *name)
{
    return is_node_or_head(s, name) ? (unsigned)node_list_number(s->env, name) : 0;
}

static int delete_node(struct shell *s)
{
    int err = cli_call(s->c, "guest.remove",
                       CLI_PARAMS(P_TEXT("guest", s->guest), P_NUMBER("check", 1)), &s->answer);
    if (err)
        return cli_ended(s->c, err);
    if (confirm(s, "the disks and snapshots", s->guest))
        return CLI_FAILED;

    err = operate(s, "guest.stop", CLI_PARAMS(P_TEXT("guest", s->guest), P_NUMBER("force", 1)));
    if (err || (err = operate(s, "guest.remove", CLI_PARAM("guest", s->guest))))
        return cli_ended(s->c, err);

    fprintf(stderr, "%s is deleted. If this command fails now, repeat it.\n", s->guest);
    return CLI_OK;
}

/* Also makes a node that is missing, as after the loss of its host. */
static int rebuild(struct shell *s)
{
    unsigned number = node_number(s, s->guest);
    bool exists = false;
    int err = cli_call(s->c, "env.show", CLI_PARAM("name", s->env), &s->answer);
    if (err)
        return cli_ended(s->c, err);

    if (!cli_is_true(&s->answer, "grant.rebuild"))
        return cli_fail_with(VI_EAUTH, "your grant doesn't allow rebuilding: ask the operator");
    if (!number)
        return cli_fail("%s is not a node, so it can't be rebuilt", s->guest);
    if (cli_length(cli_get(&s->answer, "missing")))
        return cli_fail("some hosts don't answer, so no node can be made: try again later");

    for (const msgpack_object *g = NULL; cli_each(cli_get(&s->answer, "guests"), &g);)
        exists |= cli_text_is(g, "name", s->guest);
    if (exists && (err = delete_node(s)))
        return err;

    err = operate(
        s, "env.resize",
        CLI_PARAMS(P_TEXT("env", s->env), P_NUMBER("guests", number), P_FLAG("only", true)));
    return conclude(s, err, "is rebuilt");
}

static int list_snapshots(struct shell *s)
{
    static const struct cli_field fields[] = {
        {"name", "SNAPSHOT", CLI_TEXT}, {"at", "TAKEN", CLI_DATE}, {NULL, NULL, CLI_TEXT}};
    int err = cli_call(s->c, "guest.snapshots", CLI_PARAM("guest", s->guest), &s->answer);

    if (!err && s->line.json)
        cli_json(&s->answer, true);
    else if (!err)
        cli_table(cli_get(&s->answer, "snapshots"), fields, "no snapshots");
    return cli_ended(s->c, err);
}

static int use_snapshot(struct shell *s)
{
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("guest", s->guest), P_TEXT("snapshot", s->line.arg[1]));
    bool rolls_back = s->line.verb == OWNER_ROLLBACK;

    if (!rolls_back && !s->line.remove)
        return conclude(s, operate(s, "guest.snapshot", p), "has the snapshot");
    if (confirm(s, rolls_back ? "all writes since that snapshot" : "that snapshot", s->guest))
        return CLI_FAILED;
    if (rolls_back)
        return conclude(s, operate(s, "guest.rollback", p), "is rolled back: use `start`");
    return conclude(s, operate(s, "guest.snapshot.remove", p), "no longer has the snapshot");
}

/* ---- the operator's commands that an owner shares ---- */

static int console(struct shell *s)
{
    if (!isatty(STDIN_FILENO))
        fprintf(stderr, "[there is no terminal: use `ssh -t` to type at the console]\n");
    return cli_do_guest_console(s->c, &(struct args){.n = 1, .arg = {s->guest}});
}

static void print_verdict(const msgpack_object *r)
{
    static const struct cli_field fields[] = {{"name", "GUEST", CLI_TEXT},
                                              {"wants_pct", "WANTS", CLI_PERCENT},
                                              {"gets_pct", "GETS", CLI_PERCENT},
                                              {NULL, NULL, CLI_TEXT}};

    cli_line(0, "%s", cli_text(r, "verdict"));
    cli_table_below(r, "guests", fields);
}

static int ask(struct shell *s, const char *method, void (*print)(const msgpack_object *r))
{
    int err = cli_call(s->c, method, NULL, &s->answer);

    if (!err && s->line.json)
        cli_json(&s->answer, true);
    else if (!err)
        print(&s->answer);
    return cli_ended(s->c, err);
}

static int usage(struct shell *s)
{
    const struct owner_line *l = &s->line;

    s->c->quiet = false;
    return cli_usage_commands->ask(s->c, &(struct args){.n = 1,
                                                        .arg = {s->env},
                                                        .json = l->json,
                                                        .csv = l->csv,
                                                        .month = l->month[0] ? l->month : NULL,
                                                        .since = l->since[0] ? l->since : NULL,
                                                        .deadline = l->until[0] ? l->until : NULL});
}

/* ---- the session ---- */

static bool takes_many_guests(const struct shell *s)
{
    return s->line.verb == OWNER_START || s->line.verb == OWNER_STOP ||
           s->line.verb == OWNER_REBOOT;
}

static void name_guest(struct shell *s, const char *arg)
{
    bool all = takes_many_guests(s) && (!strcmp(arg, "all") || !strcmp(arg, s->env));

    s->guest[0] = '\0';
    if (!arg[0] || all || s->line.verb == OWNER_RESIZE)
        return;

    if (!strcmp(arg, "head") || !arg[strspn(arg, "0123456789")])
        snprintf(s->guest, sizeof s->guest, "%.40s-%.20s", s->env, arg);
    else
        memcpy(s->guest, arg, OWNER_WORD);
}

static int run_for(struct shell *s, const char *arg)
{
    name_guest(s, arg);
    switch (s->line.verb) {
    case OWNER_RESIZE: return resize(s, "");
    case OWNER_START: return (s->guest[0] ? order : order_all)(s, "start", "runs");
    case OWNER_STOP:
        return (s->guest[0] ? order : order_all)(s, "stop", s->line.save ? "is saved" : "is off");
    case OWNER_REBOOT: return reboot_all(s);
    case OWNER_CONSOLE: return console(s);
    case OWNER_USAGE: return usage(s);
    case OWNER_QUEUE: return ask(s, "queue", cli_print_queue);
    case OWNER_EXPLAIN: return ask(s, "explain", print_verdict);
    case OWNER_REBUILD: return rebuild(s);
    case OWNER_SNAPSHOTS: return list_snapshots(s);
    case OWNER_SNAPSHOT:
    case OWNER_ROLLBACK: return use_snapshot(s);
    default: return show(s);
    }
}

static int worse(int a, int b)
{
    return b ? b : a;
}

/* The daemon limits how many operations of one kind an owner has at a time. */
static int reboot_named(struct shell *s)
{
    char operation[OWNER_ARGS][sizeof s->c->operation];
    unsigned begun = 0;
    int err = CLI_OK;

    for (unsigned ended = 0; ended < s->line.n_args; ended++) {
        for (; begun < s->line.n_args && begun < ended + REBOOTS_AT_ONCE; begun++) {
            name_guest(s, s->line.arg[begun]);
            int status = begin(s, "guest.reboot", CLI_PARAM("guest", s->guest));

            strcpy(operation[begun], status ? "" : s->c->operation);
            err = worse(err, cli_ended(s->c, status));
        }

        name_guest(s, s->line.arg[ended]);
        strcpy(s->c->operation, operation[ended]);
        if (operation[ended][0])
            err = worse(err, conclude(s, await_end(s, "guest.reboot"), "has rebooted"));
    }
    return err;
}

/* Nodes start and stop in one order, and other guests one by one before them. */
static int order_named(struct shell *s)
{
    char nodes[sizeof s->nodes] = "";
    bool starts = s->line.verb == OWNER_START;
    unsigned n = 0;
    int err = CLI_OK;

    for (unsigned i = 0; i < s->line.n_args; i++) {
        int number = node_list_number(s->env, s->line.arg[i]);

        if (number < 0 || number > OWNER_ARGS - 1)
            err = worse(err, run_for(s, s->line.arg[i]));
        else
            n += vi_text_item(nodes, sizeof nodes, ",", number ? "%d" : "head", number);
    }
    if (!n)
        return err;

    memcpy(s->nodes, nodes, sizeof nodes);
    name_guest(s, nodes);
    if (n > 1)
        snprintf(s->guest, sizeof s->guest, "%u guests", n);

    const char *outcome = starts ? (n > 1 ? "run" : "runs") : n > 1 ? "are off" : "is off";
    if (s->line.save)
        outcome = n > 1 ? "are saved" : "is saved";
    return worse(err, order(s, starts ? "start" : "stop", outcome));
}

static int run(struct shell *s, const struct cli_param *login)
{
    int err = cli_call(s->c, "owner.login", login, &s->answer);
    if (err)
        return cli_ended(s->c, err);

    s->c->login = login;
    cli_get_text(&s->answer, "name", s->env, sizeof s->env);
    cli_print_doubts(&s->answer);

    name_guest(s, s->line.arg[0]);
    if (!takes_many_guests(s) || !s->guest[0])
        return run_for(s, s->line.arg[0]);
    return s->line.verb == OWNER_REBOOT ? reboot_named(s) : order_named(s);
}

/* The daemon refuses and records every method that it doesn't have. */
static void leave_record(struct shell *s, const struct cli_param *login, const char *text)
{
    char typed[OWNER_WORD];

    snprintf(typed, sizeof typed, "%s", text);
    s->c->silent = true;
    (void)cli_call(s->c, "owner.login", login, &s->answer);
    (void)cli_call(s->c, "ssh", CLI_PARAM("command", typed), &s->answer);
}

int cli_owner_shell(struct cli_client *c, struct args *a)
{
    const char *text = getenv("SSH_ORIGINAL_COMMAND"), *from = getenv("SSH_CONNECTION");
    struct shell s = {.c = c};
    char address[48] = "";
    int err = CLI_OK;

    if (from)
        snprintf(address, sizeof address, "%.*s", (int)strcspn(from, " "), from);
    const struct cli_param *login = CLI_PARAMS(P_TEXT("key", a->arg[0]), P_TEXT("name", s.line.env),
                                               P_TEXT("address", address));

    c->quiet = true;
    text = text ? text : "";
    if (!owner_line_parse(&s.line, text)) {
        leave_record(&s, login, text);
        err = cli_usage("%s", s.line.why);
    } else if (s.line.verb == OWNER_HELP) {
        fputs(owner_help, stdout);
    } else {
        err = run(&s, login);
    }
    c->login = NULL;
    a->json = s.line.json; /* for the error */
    return err;
}
