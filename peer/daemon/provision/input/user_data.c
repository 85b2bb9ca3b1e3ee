/* Finds out by its first line what cloud-init will take user data for. This follows
 * cloudinit/user_data.py and cloudinit/handlers/. A MIME message is left to cloud-init, since only
 * Python's parser can tell which parts that finds in it. */
#include "peer/daemon/provision/input/input.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"

#define SPACE     " \t\r\n"
#define MIME_MARK "MIME-Version:"
#define MIME_SEEN 4096 /* bytes in which cloud-init looks for that */

enum format { UNKNOWN, CONFIG, ARCHIVE, SCRIPT, JINJA, UNCHECKED };

/* A longer name stands before the one that it begins with. */
static const struct {
    const char *first_line;
    enum format format;
} formats[] = {{"#cloud-config-archive", ARCHIVE},
               {"#cloud-config-jsonp", UNCHECKED},
               {"#cloud-config", CONFIG},
               {"#cloud-boothook", UNCHECKED},
               {"#include", UNCHECKED},
               {"#part-handler", UNCHECKED},
               {"#!", SCRIPT},
               {"## template: jinja", JINJA}};

static bool begins(const char *text, const char *start)
{
    return !strncasecmp(text, start, strlen(start));
}

static enum format format_of(const char *text)
{
    text += strspn(text, SPACE);
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (begins(text, formats[i].first_line))
            return formats[i].format;
    return UNKNOWN;
}

static char *next_line(char *at)
{
    at += strcspn(at, "\n");
    return at + (*at != '\0');
}

static void ignored(const struct user_data *u, const char *advice)
{
    objections_refuse(u->objections, "cloud-init would ignore %s: %s", u->where, advice);
}

static void check_text(const struct user_data *u, char *text, enum format format);

/* Only the guest knows the values, so a word stands for each, and nothing is certain. */
static void check_with_variables(struct user_data u, char *text, enum format format)
{
    struct objections found = {.n = 0}, *all = u.objections;

    for (char *at = text, *end; (at = strstr(at, "{{")) && (end = strstr(at, "}}")); at = end + 2)
        memset(at, 'x', (size_t)(end + 2 - at));
    u.objections = &found;
    check_text(&u, text, format);
    if (found.refusal[0])
        objections_warn(all, "%s", found.refusal);
}

static void check_template(struct user_data u, char *text)
{
    if (format_of(text) == JINJA && text[0] != '#') {
        ignored(&u, "remove the blanks and empty lines before `## template: jinja`");
        return;
    }

    u.lines_above = begins(text, "##");
    char *body = u.lines_above ? next_line(text) : text;
    enum format format = format_of(body);
    if (body[strspn(body, SPACE)] == '{')
        return;
    if (format == UNKNOWN || format == JINJA)
        ignored(&u,
                "the line after `## template: jinja` must be `#cloud-config` or begin with `#!`");
    else if (format == SCRIPT ||
             (!strstr(body, "{{") && !strstr(body, "{%") && !strstr(body, "{#")))
        check_text(&u, body, format);
    else if (!strstr(body, "{%") && !strstr(body, "{#"))
        check_with_variables(u, body, format);
}

/* NULL: no program is known to read it from a seed. */
static const char *other_reader(const char *text)
{
    if (begins(text, "#ps1") || begins(text, "rem cmd") || begins(text, "<powershell>") ||
        begins(text, "<script>"))
        return "Cloudbase-Init";
    if (text[0] == '{' && strstr(text, "\"ignition\""))
        return "Ignition";
    return strstr(text, "version: v1alpha1") ? "Talos" : NULL;
}

static void check_text(const struct user_data *u, char *text, enum format format)
{
    if (format == UNKNOWN && other_reader(text))
        objections_warn(u->objections, "%s is for %s: cloud-init would ignore it", u->where,
                        other_reader(text));
    else if (format == UNKNOWN)
        ignored(u, "its first line must be `#cloud-config`, or begin with `#!`");
    else if (format == JINJA)
        check_template(*u, text);
    else if (format == CONFIG || format == ARCHIVE)
        cloud_config_check(u, text, format == ARCHIVE);
    else if (format == SCRIPT && !begins(text, "#!"))
        ignored(u,
                "a script runs only if `#!` comes first, without blanks or empty lines before it");
    else if (format == SCRIPT && strchr(text, '\r') && !strchr(text, '\n'))
        ignored(u, "its lines end with carriage returns only; save it with Unix line ends");
}

static bool is_header(const char *line)
{
    return line[strcspn(line, ":" SPACE)] == ':' || !strncmp(line, "From ", strlen("From "));
}

void user_data_check(const char *text, bool has_keys, struct objections *f)
{
    const struct user_data u = {f, has_keys, "`user-data`", 0};
    const char *mark = strcasestr(text, MIME_MARK), *start = text + strspn(text, SPACE);
    bool has_mark = mark && (size_t)(mark - text) + strlen(MIME_MARK) <= MIME_SEEN;
    bool is_mime = has_mark && is_header(text) && format_of(text) == UNKNOWN;
    char *copy = strdup(text);

    if (!copy)
        objections_refuse(f, "out of memory");
    else if (!vi_text_is_utf8(text))
        ignored(&u, "save it in UTF-8");
    else if (has_mark && start != text && is_header(start))
        ignored(&u, "remove the blanks and empty lines before its MIME headers");
    else if (!has_mark && begins(start, "Content-Type:"))
        ignored(&u, "add the header `" MIME_MARK " 1.0`");
    else if (!is_mime)
        check_text(&u, copy, format_of(text));
    free(copy);
}
