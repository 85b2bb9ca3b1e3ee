/* Finds out what cloud-init will take user data for: by its first line, or by its MIME headers
 * (RFC 2046). This follows cloudinit/user_data.py and cloudinit/handlers/. */
#include "peer/daemon/provision/input/input.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"

#define SPACE      " \t\r\n"
#define MIME_MARK  "MIME-Version:"
#define MIME_SEEN  4096 /* bytes in which cloud-init looks for that */
#define MIME_DEPTH 4    /* deeper parts aren't checked */
#define HEADER     256

enum format { UNKNOWN, CONFIG, ARCHIVE, SCRIPT, JINJA, UNCHECKED };

/* A longer name stands before the one that it begins with. */
static const struct {
    const char *first_line, *mime_type;
    enum format format;
} formats[] = {{"#cloud-config-archive", "text/cloud-config-archive", ARCHIVE},
               {"#cloud-config-jsonp", "text/cloud-config-jsonp", UNCHECKED},
               {"#cloud-config", "text/cloud-config", CONFIG},
               {"#cloud-boothook", "text/cloud-boothook", UNCHECKED},
               {"#include", "text/x-include", UNCHECKED},
               {"#part-handler", "text/part-handler", UNCHECKED},
               {"#!", "text/x-shellscript", SCRIPT},
               {"## template: jinja", "text/jinja2", JINJA}};

static bool begins(const char *text, const char *start)
{
    return !strncasecmp(text, start, strlen(start));
}

static enum format format_of(const char *text, bool is_mime_type)
{
    text += strspn(text, SPACE);
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (begins(text, is_mime_type ? formats[i].mime_type : formats[i].first_line))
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
    if (format_of(text, false) == JINJA && text[0] != '#') {
        ignored(&u, "remove the blanks and empty lines before `## template: jinja`");
        return;
    }

    u.lines_above = begins(text, "##");
    char *body = u.lines_above ? next_line(text) : text;
    enum format format = format_of(body, false);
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

/* ---- MIME ---- */

struct headers {
    char type[HEADER], encoding[HEADER];
};

static bool is_header(const char *line)
{
    return line[strcspn(line, ":" SPACE)] == ':' || !strncmp(line, "From ", strlen("From "));
}

/* Returns the body. */
static char *read_headers(char *at, struct headers *h)
{
    *h = (struct headers){.type = "text/plain"};
    while (is_header(at)) {
        char *to = begins(at, "Content-Type:")                ? h->type
                   : begins(at, "Content-Transfer-Encoding:") ? h->encoding
                                                              : NULL;
        const char *value = to ? strchr(at, ':') + 1 : at;
        do
            at = next_line(at);
        while (*at == ' ' || *at == '\t');

        value += strspn(value, SPACE);
        if (to && value < at)
            snprintf(to, HEADER, "%.*s", (int)(at - value), value);
    }
    return *at == '\r' || *at == '\n' ? next_line(at) : at;
}

/* Returns the next line that separates two parts or ends the last, or the text's end. */
static char *find_boundary(char *at, const char *boundary, bool *last)
{
    for (; *at; at = next_line(at)) {
        if (!begins(at, "--") || strncmp(at + 2, boundary, strlen(boundary)) != 0)
            continue;
        const char *rest = at + 2 + strlen(boundary);
        *last = begins(rest, "--");
        if (*last || strchr(SPACE, *rest))
            return at;
    }
    *last = true;
    return at;
}

static void check_message(const struct user_data *u, char *text, unsigned depth);

static void check_parts(const struct user_data *u, char *type, char *body, unsigned depth)
{
    char *boundary = strcasestr(type, "boundary"), where[96];
    struct user_data part = {u->objections, u->has_keys, where, 0};
    bool last = true;

    if (boundary) {
        boundary += strlen("boundary");
        boundary += strspn(boundary, " =\"");
        boundary[strcspn(boundary, boundary[-1] == '"' ? "\"" : ";" SPACE)] = '\0';
        body = next_line(find_boundary(body, boundary, &last));
    }
    if (last)
        ignored(u, "no part begins with the `boundary` of its `Content-Type`");

    for (unsigned n = 1; !last && *body; n++) {
        char *end = find_boundary(body, boundary, &last), *next = next_line(end);
        *end = '\0';
        snprintf(where, sizeof where, "part %u of %s", n, u->where);
        if (body[strspn(body, SPACE)])
            check_message(&part, body, depth + 1);
        body = next;
    }
}

static bool decode_base64(char *text)
{
    size_t len = strlen(text);
    uint8_t *plain = calloc(1, len + 1);
    bool good = plain && !sodium_base642bin(plain, len, text, len, SPACE, &len, NULL,
                                            sodium_base64_VARIANT_ORIGINAL);
    if (good)
        memcpy(text, plain, len + 1);
    free(plain);
    return good;
}

static void check_message(const struct user_data *u, char *text, unsigned depth)
{
    struct headers h;
    char *body = read_headers(text, &h);

    if (depth > MIME_DEPTH || begins(h.type, "application/") || begins(h.encoding, "quoted"))
        return;
    if (begins(h.type, "multipart/")) {
        check_parts(u, h.type, body, depth);
        return;
    }
    if (begins(h.encoding, "base64") && !decode_base64(body)) {
        objections_warn(u->objections, "the base64 of %s is damaged", u->where);
        return;
    }

    enum format format = format_of(h.type, true);
    bool by_first_line =
        format == SCRIPT || begins(h.type, "text/plain") || begins(h.type, "text/x-not-multipart");
    if (by_first_line && format_of(body, false) != UNKNOWN)
        format = format_of(body, false);
    if (format == UNKNOWN && depth > 0)
        objections_warn(u->objections,
                        "cloud-init ignores %s, unless a part handler takes its type `%.*s`",
                        u->where, (int)strcspn(h.type, ";" SPACE), h.type);
    else
        check_text(u, body, format);
}

void user_data_check(const char *text, bool has_keys, struct objections *f)
{
    const struct user_data u = {f, has_keys, "`user-data`", 0};
    const char *mark = strcasestr(text, MIME_MARK), *start = text + strspn(text, SPACE);
    bool mime = mark && (size_t)(mark - text) + strlen(MIME_MARK) <= MIME_SEEN;
    char *copy = strdup(text);

    if (!copy)
        objections_refuse(f, "out of memory");
    else if (!vi_text_is_utf8(text))
        ignored(&u, "save it in UTF-8");
    else if (mime && start != text && is_header(start))
        ignored(&u, "remove the blanks and empty lines before its MIME headers");
    else if (mime)
        check_message(&u, copy, 0);
    else if (begins(start, "Content-Type:"))
        ignored(&u, "add the header `" MIME_MARK " 1.0`");
    else
        check_text(&u, copy, format_of(text, false));
    free(copy);
}
