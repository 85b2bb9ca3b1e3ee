/* Jobs that make, start, stop or remove an environment's guests: the peer carries them out, and a
 * command shows how far they are. */
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/internal.h"

#define PROGRESS_WIDTH 79 /* of a terminal's line, without its last column */
#define LINE           400
#define DAY_S          86400

/* The control socket's words for what a guest waits for, as they follow its name. */
static const char *state_words(const char *state)
{
    static const char *const words[][2] = {{"to be placed", "waiting for a host"},
                                           {"to be asked", "waiting"},
                                           {"asked", "waiting"},
                                           {"promised", "about to be made"},
                                           {"moving", "migrating"}};

    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        if (!strcmp(state, words[i][0]))
            return words[i][1];
    return state;
}

static void say_waiting(const msgpack_object *job, char *out, size_t cap)
{
    time_t until_s = (time_t)cli_get_number(job, "until_s", 0), then = time(NULL) + until_s;
    char when[32] = "";
    struct tm tm;
    if (!cli_get(job, "why") || cli_text_is(job, "why", "")) {
        snprintf(out, cap, "looking for hosts with free CPUs");
        return;
    }

    if (until_s && localtime_r(&then, &tm))
        strftime(when, sizeof when, until_s < DAY_S ? " until about %H:%M" : " until about %F",
                 &tm);
    snprintf(out, cap, "waiting for its turn%s: %s", when, cli_text(job, "why"));
}

void cli_job_sentence(const msgpack_object *job, const char *kind, char *out, size_t cap)
{
    /* By the job's phase, or by its kind while that is `working`. */
    static const struct {
        const char *key, *uncounted, *counted;
    } words[] = {{"looking", "asking the hosts for its guests", NULL},
                 {"placing", "looking for hosts with capacity", "have a host"},
                 {"moving", "migrating the stopped nodes", "are on their hosts"},
                 {"making", "making the guests", "are made"},
                 {"starting", "starting the guests", "run"},
                 {"start", "starting the guests", "run"},
                 {"stop", "stopping the guests", "are off"},
                 {"remove", "removing the guests", "are removed"},
                 {"resize", "removing the guests", "are removed"},
                 {"dropping", "undoing what was begun", NULL},
                 {"closing", "removing the environment", NULL}};
    const char *phase = cli_text(job, "phase"), *key = strcmp(phase, "working") ? phase : kind;
    double total = cli_get_number(job, "total", 0);
    unsigned i = 0;

    while (i < ARRAY_SIZE(words) && strcmp(key, words[i].key) != 0)
        i++;

    if (!strcmp(phase, "waiting"))
        say_waiting(job, out, cap);
    else if (i == ARRAY_SIZE(words))
        snprintf(out, cap, "waiting for the hosts");
    else if (total > 0 && words[i].counted)
        snprintf(out, cap, "%.0f of %.0f guests %s", cli_get_number(job, "done", 0), total,
                 words[i].counted);
    else
        snprintf(out, cap, "%s", words[i].uncounted);
}

/* Adds what a guest waits for, if that fits: with its host, or else without. */
static bool add_guest(char line[LINE], const msgpack_object *g)
{
    size_t most = PROGRESS_WIDTH - strlen(", and 64 more");
    char host[64] = "", far[8] = "", one[200];
    const char *state = state_words(cli_text(g, "state"));
    if (!strcmp(state, "copying disks")) /* `why` says how far it is */
        (void)cli_get_text(g, "why", far, sizeof far);

    snprintf(one, sizeof one, "%s%s is %s%s%s", strchr(line, ';') ? ", " : "; ",
             cli_text(g, "name"), state[0] ? state : "being looked for", far[0] ? " " : "", far);
    if (strlen(line) + strlen(one) > most)
        return false;

    vi_text_add(line, LINE, "%s", one);
    if (cli_get_text(g, "host", host, sizeof host) &&
        strlen(line) + strlen(" on ") + strlen(host) <= most)
        vi_text_add(line, LINE, " on %s", host);
    return true;
}

/* How far the job is, and what it or its guests wait for. */
static void describe(const msgpack_object *job, char line[LINE])
{
    char why[256] = "";
    unsigned left_out = 0;
    const char *phase = cli_text(job, "phase");
    if (!strcmp(phase, "looking") && cli_get_text(job, "why", why, sizeof why) && why[0]) {
        snprintf(line, LINE, "%s", why);
        return;
    }

    cli_job_sentence(job, cli_text(job, "kind"), line, LINE);
    if (cli_text_is(job, "phase", "waiting"))
        return;

    for (const msgpack_object *g = NULL; cli_each(cli_get(job, "guests"), &g);)
        if (cli_get(g, "done") && !cli_is_true(g, "done") && (left_out || !add_guest(line, g)))
            left_out++;

    if (left_out && strchr(line, ';'))
        vi_text_add(line, LINE, ", and %u more", left_out);
    else if (!strchr(line, ';') && cli_get_text(job, "why", why, sizeof why) && why[0])
        vi_text_add(line, LINE, "; %s", why);
}

/* A terminal's line is written over, so what doesn't fit is left out there, in whole words. */
static void show_progress(void *last, const msgpack_object *job, const msgpack_object *operation)
{
    char line[LINE], *blank;
    if (!cli_text_is(operation, "step", "env.job") || cli_is_true(job, "over"))
        return; /* its result or its reason follows */

    describe(job, line);
    if (!strcmp(line, last))
        return;

    memcpy(last, line, LINE);
    if (!isatty(2)) {
        fprintf(stderr, "%s\n", line);
        return;
    }

    if (strlen(line) > PROGRESS_WIDTH &&
        (blank = memrchr(line, ' ', PROGRESS_WIDTH - strlen("..."))))
        strcpy(blank, " ...");
    fprintf(stderr, "\r%-*.*s", PROGRESS_WIDTH, PROGRESS_WIDTH, line);
}

/* Asks over a connection of its own, so that the caller's answer stays valid. */
static void mention_sleepers(const char *path)
{
    struct cli_client c;
    cli_client_init(&c, path);
    c.silent = true;
    if (cli_get_number(cli_peek(&c, "status", NULL), "sleep.asleep", 0) > 0)
        fprintf(stderr, "violin: hosts are asleep: `violin members --state asleep` shows them, and "
                        "`violin wake HOST` adds their room\n");
    cli_disconnect(&c);
}

static bool lacks_a_host(const msgpack_object *job)
{
    for (const msgpack_object *g = NULL; cli_each(cli_get(job, "guests"), &g);)
        if (!cli_get(g, "host") && !cli_is_true(g, "failed"))
            return true;
    return false;
}

void cli_name_failed(const msgpack_object *job, unsigned least)
{
    unsigned n = 0;

    for (const msgpack_object *g = NULL; cli_each(cli_get(job, "guests"), &g);)
        n += cli_is_true(g, "failed");
    for (const msgpack_object *g = NULL; n >= least && cli_each(cli_get(job, "guests"), &g);) {
        bool has_cause = !cli_text_is(g, "why", "");

        if (cli_is_true(g, "failed"))
            fprintf(stderr, "  %s: %s%s\n", cli_text(g, "name"), has_cause ? "" : "it is ",
                    has_cause ? cli_text(g, "why") : state_words(cli_text(g, "state")));
    }
}

bool cli_job_needs_yes(const struct cli_client *c, const struct args *a, const msgpack_object *job,
                       const char *confirmed)
{
    bool has_other_surplus =
        cli_get(job, "surplus_id") && !cli_text_is(job, "surplus_id", confirmed);

    return !a->yes && !a->force && c->code == VI_ESTATE && has_other_surplus;
}

static const char *confirmed_in(const struct cli_param *p)
{
    while (p->key && strcmp(p->key, "surplus_id") != 0)
        p++;
    return p->key ? p->text : "";
}

int cli_run_job(struct cli_client *c, const struct args *a, const char *method,
                const struct cli_param *p, msgpack_object *job)
{
    char last[LINE] = "";
    msgpack_object r;
    int err = cli_begin_make(c, method, p, &r);
    if (err)
        return err;

    cli_print_doubts(&r);
    err = cli_await(c, a->json ? NULL : show_progress, last, job);
    if (isatty(2) && last[0])
        fprintf(stderr, "\r\033[K");
    if (err == CLI_FAILED && cli_job_needs_yes(c, a, job, confirmed_in(p)))
        return err; /* `env resize` asks for it */
    if (cli_ended(c, err) && lacks_a_host(job))
        mention_sleepers(c->path);
    return err;
}
