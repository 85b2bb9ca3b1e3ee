/* See obstacles.h. */
#include "xen/obstacles.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "xen/hypervisor.h"

#define LINE_MOST (4 * OBSTACLE_PART + 8)

enum kind { LASTING, ELSEWHERE = 'e', TRANSIENT = 't' };

/* Paths and names come from guests' configurations, and may have any character. */
static void add_part(char line[LINE_MOST], const char *text, char end)
{
    char part[OBSTACLE_PART] = "";

    vi_text_add(part, sizeof part, "%s", text ? text : "");
    for (char *c = part; *c; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = '?';
    vi_text_add(line, LINE_MOST, "%s%c", part, end);
}

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return *line ? line + 1 : line;
}

static void add(struct obstacles *o, const char *what, const char *remedy, const char *setting,
                const char *value, enum kind kind)
{
    char line[LINE_MOST] = "";

    add_part(line, what, '\t');
    add_part(line, remedy, '\t');
    add_part(line, setting, '\t');
    add_part(line, value, '\t');
    add_part(line, (char[2]){(char)kind}, '\n');

    for (const char *old = o->text; *old; old = next_line(old))
        if (strncmp(old, line, strlen(line)) == 0)
            return;
    if (strlen(o->text) + strlen(line) < sizeof o->text)
        vi_text_add(o->text, sizeof o->text, "%s", line);
    else
        o->left_out++;
}

void obstacles_add(struct obstacles *o, const char *remedy, const char *fmt, ...)
{
    char what[LINE_MOST];

    VI_FORMAT_ARGUMENTS(what, sizeof what, fmt);
    add(o, what, remedy, NULL, NULL, LASTING);
}

void obstacles_add_transient(struct obstacles *o, const char *fmt, ...)
{
    char what[LINE_MOST];

    VI_FORMAT_ARGUMENTS(what, sizeof what, fmt);
    add(o, what, "try again soon", NULL, NULL, TRANSIENT);
}

/* Is it read again as it is, between double quotes in violin.conf? */
static bool can_be_written(const char *value)
{
    for (const char *c = value; *c; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f || *c == '"' || *c == '\\')
            return false;
    return value[0] && value[0] != ' ' && value[strlen(value) - 1] != ' ' &&
           strlen(value) < OBSTACLE_PART && !strstr(value, "${");
}

void obstacles_allow(struct obstacles *o, const char *setting, const char *value, const char *fmt,
                     ...)
{
    char what[LINE_MOST];

    VI_FORMAT_ARGUMENTS(what, sizeof what, fmt);
    if (can_be_written(value))
        add(o, what, NULL, setting, value, LASTING);
    else
        add(o, what, "give it a name that violin.conf can hold", NULL, NULL, LASTING);
}

void obstacles_allow_elsewhere(struct obstacles *o, const char *setting, const char *value,
                               const char *what)
{
    if (can_be_written(value))
        add(o, what, NULL, setting, value, ELSEWHERE);
}

static const char *read_part(const char *from, char *out, size_t cap)
{
    size_t n = strcspn(from, "\t\n");

    snprintf(out, cap, "%.*s", (int)n, from);
    return from + n + (from[n] == '\t');
}

bool obstacles_at(const struct obstacles *o, unsigned i, struct obstacle *out)
{
    const char *line = o->text;

    while (*line && i--)
        line = next_line(line);
    if (!*line)
        return false;

    line = read_part(line, out->what, sizeof out->what);
    line = read_part(line, out->remedy, sizeof out->remedy);
    line = read_part(line, out->setting, sizeof out->setting);
    line = read_part(line, out->value, sizeof out->value);
    out->elsewhere = *line == ELSEWHERE;
    out->transient = *line == TRANSIENT;
    if (out->setting[0])
        vi_text_add(out->remedy, sizeof out->remedy, "add %s to `%s`", out->value, out->setting);
    return true;
}

static bool first_here(const struct obstacles *o, struct obstacle *out)
{
    for (unsigned i = 0; obstacles_at(o, i, out); i++)
        if (!out->elsewhere)
            return true;
    return false;
}

bool obstacles_any(const struct obstacles *o)
{
    struct obstacle first;

    return o->left_out || first_here(o, &first);
}

bool obstacles_transient(const struct obstacles *o)
{
    struct obstacle one;

    for (unsigned i = 0; obstacles_at(o, i, &one); i++)
        if (!one.elsewhere && !one.transient)
            return false;
    return !o->left_out && obstacles_any(o);
}

void obstacles_first(const struct obstacles *o, char *out, size_t cap)
{
    struct obstacle first;

    out[0] = '\0';
    if (!first_here(o, &first))
        return;
    vi_text_add(out, cap, "%s", first.what);
    if (first.remedy[0] && strlen(first.what) + strlen("; ") + strlen(first.remedy) < cap)
        vi_text_add(out, cap, "; %s", first.remedy);
}

void hv_guest_judge(struct hv_guest *g)
{
    g->movable = !obstacles_any(&g->obstacles);
    obstacles_first(&g->obstacles, g->why_not, sizeof g->why_not);
}

bool hv_guest_stays(const struct hv_guest *g)
{
    return !g->movable && !obstacles_transient(&g->obstacles);
}
