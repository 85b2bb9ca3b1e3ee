/* What `violin migrate` shows while a guest is on its way, and what its migration has taken. */
#include <string.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/client/cli/terminal.h"
#include "peer/client/commands/internal.h"

#define LINE        200
#define FIGURE      32
#define LONG_PAUSE  1.0  /* seconds; a longer one is announced in a line of its own */
#define WORTH_WORDS 0.01 /* of what packing has saved */
#define REPEAT_S    10   /* in a file or a pipe */

static const char *pause_text(const msgpack_object *h, const char *key, char out[FIGURE])
{
    double s = cli_get_number(h, key, 0);

    if (s >= 10)
        return cli_format_value(cli_get(h, key), CLI_SECONDS, out, FIGURE);
    snprintf(out, FIGURE, "%.*f s", s < 1 ? 2 : 1, s);
    return out;
}

static double saved_part(const msgpack_object *h)
{
    double bytes = cli_get_number(h, "bytes", 0);

    return bytes > 0 ? 1 - cli_get_number(h, "sent_bytes", bytes) / bytes : 0;
}

static void add_amount(const msgpack_object *h, char line[LINE])
{
    bool has_rate = cli_get(h, "bytes_per_s");

    if (cli_get(h, "bytes") && has_rate)
        vi_text_add(line, LINE, " %s", cli_shown(h, "bytes", CLI_BYTES));
    else if (cli_get(h, "bytes"))
        vi_text_add(line, LINE, " %s sent, the guest has %s", cli_shown(h, "bytes", CLI_BYTES),
                    cli_shown(h, "memory_mib", CLI_MIB));
    else if (has_rate)
        vi_text_add(line, LINE, " disks %s of %s", cli_shown(h, "disk_in_sync_mib", CLI_MIB),
                    cli_shown(h, "disk_mib", CLI_MIB));
    else if (cli_get_number(h, "disk_bytes", 0) > 0)
        vi_text_add(line, LINE, " %s of its disks sent, %s of %s are copied",
                    cli_shown(h, "disk_bytes", CLI_BYTES),
                    cli_shown(h, "disk_in_sync_mib", CLI_MIB), cli_shown(h, "disk_mib", CLI_MIB));
}

static void add_outlook(const msgpack_object *h, char line[LINE])
{
    char text[FIGURE];

    if (!cli_get(h, "bytes_per_s"))
        return;
    if (saved_part(h) >= WORTH_WORDS)
        vi_text_add(line, LINE, ", %d %% saved", (int)(100 * saved_part(h)));
    vi_text_add(line, LINE, ", %s/s", cli_shown(h, "bytes_per_s", CLI_BYTES));
    if (cli_get(h, "left_s"))
        vi_text_add(line, LINE, ", %s left", cli_shown(h, "left_s", CLI_SECONDS));
    if (cli_get(h, "expected_pause_s"))
        vi_text_add(line, LINE, ", pause %s", pause_text(h, "expected_pause_s", text));
}

/* A line that stays. */
static void say(const struct cli_migration *m, const char *text)
{
    fprintf(stderr, "%s%s\n", m->tty ? "\r\033[K" : "", text);
}

static void say_news(struct cli_migration *m, const msgpack_object *h)
{
    double slowed = cli_get_number(h, "slowed_pct", 0);
    char line[LINE], text[FIGURE];

    if (!m->warned && cli_get_text(h, "no_second_copy", line, sizeof line)) {
        fprintf(stderr, "its disks have no second copy %s\n", line);
        m->warned = true;
    }

    if (slowed != m->slowed) {
        snprintf(line, sizeof line,
                 "it changes its memory too fast for a pause of %g s: slowed to %.0f %% of a CPU",
                 cli_get_number(h, "max_pause_s", 0), slowed);
        say(m, line);
    }
    m->slowed = slowed;

    if (!m->announced && cli_is_true(h, "last_round") &&
        cli_get_number(h, "expected_pause_s", 0) >= LONG_PAUSE) {
        snprintf(line, sizeof line, "it now stands still for about %s",
                 pause_text(h, "expected_pause_s", text));
        say(m, line);
        m->announced = true;
    }
}

struct cli_migration cli_migration_new(void)
{
    return (struct cli_migration){.tty = isatty(STDERR_FILENO), .began = cli_seconds_now()};
}

/* On a terminal one line changes. Otherwise each state and round has a line, and long ones more. */
void cli_migration_show(struct cli_migration *m, const msgpack_object *h)
{
    double now = cli_seconds_now(), round = cli_get_number(h, "round", 0);
    char state[sizeof m->stage], line[LINE];

    say_news(m, h);
    cli_format_value(cli_get(h, "state"), CLI_STATE, state, sizeof state);
    if (round > 1 && !strcmp(state, "streaming"))
        snprintf(state, sizeof state, "round %.0f", round);
    snprintf(line, sizeof line, "%6.1f s  %-12s", now - m->began, state);
    add_amount(h, line);
    add_outlook(h, line);

    if (m->tty) {
        cli_cut(line, cli_columns() > 1 ? cli_columns() - 1 : LINE);
        fprintf(stderr, "\r%s\033[K", line);
    } else if (strcmp(m->stage, state) || (cli_get(h, "left_s") && now >= m->said + REPEAT_S)) {
        say(m, line);
        m->said = now;
    }
    memcpy(m->stage, state, sizeof state);
}

void cli_migration_sum_up(const msgpack_object *h)
{
    double limit = cli_get_number(h, "max_pause_s", 0);
    char line[LINE] = "", a[FIGURE];

    if (cli_get(h, "pause_s"))
        vi_text_add(line, LINE, "it stood still for %s", pause_text(h, "pause_s", a));
    if (limit > 0 && cli_get_number(h, "pause_s", 0) > limit)
        vi_text_add(line, LINE, ", which is more than the limit of %g s", limit);
    if (saved_part(h) >= WORTH_WORDS)
        vi_text_item(line, LINE, "; ", "%s of memory went as %s", cli_shown(h, "bytes", CLI_BYTES),
                     cli_shown(h, "sent_bytes", CLI_BYTES));
    if (line[0])
        fprintf(stderr, "%s\n", line);
}
