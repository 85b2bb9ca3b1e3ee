/* `violin status --check`: the line and the exit status that Nagios, Icinga and others expect of a
 * plugin, by https://www.monitoring-plugins.org/doc/guidelines.html. */
#include <string.h>
#include <sys/stat.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/client/watch/watch.h"

enum check { CHECK_OK, CHECK_WARNING, CHECK_CRITICAL, CHECK_UNKNOWN };

#define LINE       900
#define PATIENCE_S 8 /* monitoring systems end a plugin after 10 s or more */

/* The line is for people until the first '|', so a name must not bring one. */
static void add(char *line, const char *text)
{
    size_t at = strlen(line);
    vi_text_item(line, LINE, "; ", "%s", text);
    for (char *p = line + at; *p; p++)
        if (*p == '|' || *p == '\n')
            *p = '/';
}

static int end(enum check state, const char *line)
{
    static const char *const name[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
    printf("VIOLIN %s - %s", name[state], line);
    return (int)state;
}

/* Warnings, the critical ones first. */
static enum check warnings(const msgpack_object *status, char *line)
{
    const msgpack_object *found = cli_get(status, "findings");
    enum check worst = CHECK_OK;
    for (unsigned critical = 2; critical-- > 0;)
        for (uint32_t i = 0; i < cli_length(found); i++) {
            const msgpack_object *f = &found->via.array.ptr[i];
            if (cli_is_true(f, "critical") != (critical == 1))
                continue;
            if (worst < (critical ? CHECK_CRITICAL : CHECK_WARNING))
                worst = critical ? CHECK_CRITICAL : CHECK_WARNING;
            add(line, cli_text(f, "what"));
        }
    return worst;
}

/* 'label'=value[unit];[warn];[crit];[min];[max] */
static void print_figures(const msgpack_object *s)
{
    static const struct {
        const char *label, *key, *unit, *most;
    } figures[] = {{"members", "members.alive", "", NULL},
                   {"suspect", "members.suspect", "", NULL},
                   {"dead", "members.dead", "", NULL},
                   {"asleep", "sleep.asleep", "", NULL},
                   {"guests", "guests", "", NULL},
                   {"migrations", "handovers.active", "", NULL},
                   {"undecided", "handovers.undecided", "", NULL},
                   {"memory_free", "load.memory_free_mib", "MB", "load.memory_total_mib"},
                   {"cpu_demand", "load.cpu_demand_pct", "", "load.cpu_capacity_pct"},
                   {"local_health", "standing.local_health", "", NULL}};
    printf(" |");
    for (unsigned i = 0; i < ARRAY_SIZE(figures); i++) {
        if (!cli_get(s, figures[i].key))
            continue;
        printf(" %s=%.0f%s;;;0", figures[i].label, cli_get_number(s, figures[i].key, 0),
               figures[i].unit);
        if (figures[i].most && cli_get(s, figures[i].most))
            printf(";%.0f", cli_get_number(s, figures[i].most, 0));
    }
}

/* err: of cli_call(). */
static int no_answer(const struct cli_client *c, int err)
{
    enum check state = CHECK_UNKNOWN;
    char line[LINE] = "", text[400];
    struct stat st;
    if (err != CLI_NO_PEER) {
        add(line, c->error);
    } else if (stat(c->path, &st) == 0 && !S_ISSOCK(st.st_mode)) {
        snprintf(text, sizeof text, "%.300s is not a socket", c->path);
        add(line, text);
    } else if (c->denied) {
        snprintf(text, sizeof text,
                 "the control socket %.300s may not be used: run this as root, or as a member of "
                 "the peer's group",
                 c->path);
        add(line, text);
    } else {
        state = CHECK_CRITICAL;
        add(line, c->was_late ? "the peer runs, but doesn't answer"
                              : "the peer doesn't run: `violin doctor` says why");
    }
    end(state, line);
    printf("\n");
    return (int)state;
}

int watch_check(struct cli_client *c)
{
    char line[LINE] = "", text[400];
    enum check state;
    msgpack_object s;
    double dead;
    int err;
    c->silent = true;
    c->patience_s = PATIENCE_S;
    err = cli_call(c, "status", NULL, &s);
    if (err)
        return no_answer(c, err);
    state = warnings(&s, line);
    dead = cli_get_number(&s, "members.dead", 0);
    if (dead > 0) {
        snprintf(text, sizeof text, "%.0f member(s) dead", dead);
        add(line, text);
        state = state > CHECK_WARNING ? state : CHECK_WARNING;
    }
    if (state == CHECK_OK) {
        snprintf(text, sizeof text, "%.90s in %.90s: %.0f members alive, %.0f guests here",
                 cli_text(&s, "host"), cli_text(&s, "domain"),
                 cli_get_number(&s, "members.alive", 0), cli_get_number(&s, "guests", 0));
        add(line, text);
    }
    end(state, line);
    print_figures(&s);
    printf("\n");
    return (int)state;
}
