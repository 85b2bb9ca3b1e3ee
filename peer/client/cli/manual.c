/* Writes the manual pages violin(8) and violin.conf(5): what the tables of commands and settings
 * say, between the sections of manual_text.c. The format is man(7). */
#include <ctype.h>
#include <string.h>

#include "peer/base/event_kinds.h"
#include "peer/base/version.h"
#include "peer/client/cli/command.h"
#include "peer/client/cli/manual_text.h"

#define LINE 78 /* where a line of the source is broken */

/* Writes text for troff, in one line. What is between backquotes becomes bold. */
static void print_line(FILE *out, const char *p, const char *end, bool *bold)
{
    if (p < end && (*p == '.' || *p == '\''))
        fprintf(out, "\\&"); /* it is no request of troff */
    for (; p < end; p++) {
        if (*p == '`') {
            *bold = !*bold;
            fprintf(out, *bold ? "\\fB" : "\\fR");
        } else if (*p == '\\')
            fprintf(out, "\\e");
        else if (*p == '-')
            fprintf(out, "\\-");
        else
            fputc(*p, out);
    }
}

static void print_roff(FILE *out, const char *p, const char *end)
{
    bool bold = false;
    print_line(out, p, end, &bold);
}

/* Running text, with a new line for each sentence and where a line would be too long. */
static void print_prose(FILE *out, const char *p, const char *end)
{
    bool bold = false;
    while (p < end) {
        const char *stop = p, *q = p;
        int width = 0;
        for (; q < end; q++) {
            width += *q == '`' ? 3 : *q == '-' ? 2 : 1;
            if (*q == ' ' && width < LINE)
                stop = q;
            if (*q == ' ' && q > p && strchr(".?", q[-1]) && q + 1 < end &&
                !islower((unsigned char)q[1]))
                break;
            if (width >= LINE && stop > p)
                break;
        }
        if (q == end && width < LINE)
            stop = end;
        else if (stop == p)
            stop = q;
        print_line(out, p, stop, &bold);
        fprintf(out, "\n");
        p = stop + (stop < end);
    }
}

/* Paragraphs; with a term before its tab, one is an entry of a list. first: the macro that begins
 * the first one, or NULL if a heading stands before it. */
static void print_paragraphs(FILE *out, const char *text, const char *first)
{
    for (const char *macro = first; *text; macro = ".PP") {
        const char *end = text + strcspn(text, "\n"),
                   *tab = memchr(text, '\t', (size_t)(end - text));
        if (tab) {
            fprintf(out, ".TP\n");
            if (!memchr(text, '`', (size_t)(tab - text)))
                fprintf(out, ".B ");
            print_roff(out, text, tab);
            fprintf(out, "\n");
            text = tab + 1;
        } else if (macro)
            fprintf(out, "%s\n", macro);
        print_prose(out, text, end);
        text = end + (*end == '\n');
    }
}

static void print_section(FILE *out, const char *heading)
{
    fprintf(out, ".SH ");
    for (const char *c = heading; *c; c++)
        fputc(toupper((unsigned char)*c), out);
    fprintf(out, "\n");
}

static void print_sections(FILE *out, const struct manual_section *s)
{
    for (; s->heading; s++) {
        print_section(out, s->heading);
        print_paragraphs(out, s->text, NULL);
    }
}

static void print_title(FILE *out, const char *name, const char *part, const char *what)
{
    fprintf(out,
            "."
            "\\\" `violin manual` writes this page from the tables of the program.\n"
            ".TH %s %s %s \"violin %s\"\n.SH NAME\nviolin%s \\- %s\n",
            name, part, MANUAL_DATE, VIOLIN_VERSION, part[0] == '5' ? ".conf" : "", what);
}

static void print_command(FILE *out, const struct cli_command *c)
{
    const struct cli_option *o;
    fprintf(out, ".SS \"");
    print_roff(out, c->name, strchr(c->name, '\0'));
    if (c->args[0]) {
        fprintf(out, " \\fI");
        print_roff(out, c->args, strchr(c->args, '\0'));
        fprintf(out, "\\fP");
    }
    fprintf(out, "\"\n");
    print_paragraphs(out, c->what, NULL);
    if (c->text)
        print_paragraphs(out, c->text, ".PP");
    for (unsigned i = 0; c->options && c->options[i].name; i++) {
        o = &c->options[i];
        fprintf(out, ".TP\n\\fB");
        if (o->letter)
            fprintf(out, "\\-%c\\fR, \\fB", o->letter);
        fprintf(out, "\\-\\-");
        print_roff(out, o->name, strchr(o->name, '\0'));
        fprintf(out, "\\fR");
        if (o->value) {
            fprintf(out, o->value[0] == '[' ? "[=\\fI" : " \\fI");
            print_roff(out, o->value + (o->value[0] == '['), strchr(o->value, '\0'));
            fprintf(out, "\\fR");
        }
        fprintf(out, "\n");
        print_prose(out, o->what, strchr(o->what, '\0'));
    }
    if (c->fails) {
        char text[300];
        snprintf(text, sizeof text, "The exit status is 1 if %s.", c->fails);
        print_paragraphs(out, text, ".PP");
    }
}

static void print_events(FILE *out)
{
#define DESCRIBED(constant, name, subject, when) {name, "About " subject ". " when},
    static const char *const kinds[][2] = {ALL_EVENTS(DESCRIBED)};
    print_section(out, "Events");
    for (unsigned i = 0; i < EVENT_KINDS; i++) {
        fprintf(out, ".TP\n.B %s\n", kinds[i][0]);
        print_prose(out, kinds[i][1], strchr(kinds[i][1], '\0'));
    }
}

void cli_manual(FILE *out)
{
    print_title(out, "VIOLIN", "8", "runs private clusters of virtual machines across Xen hosts");
    print_sections(out, manual_before);
    for (const struct cli_topic *t = cli_topics; t->commands; t++) {
        if (t->heading)
            print_section(out, t->heading);
        for (const struct cli_command *c = t->commands; c->name; c++)
            if (!c->hidden)
                print_command(out, c);
    }
    print_events(out);
    print_sections(out, manual_after);
}

void cli_manual_of_config(FILE *out)
{
    struct config_setting s;
    print_title(out, "VIOLIN.CONF", "5", "configuration of violin");
    print_sections(out, manual_config_before);
    for (unsigned i = 0; config_setting(i, &s); i++) {
        if (s.part)
            print_section(out, s.part);
        fprintf(out, ".TP\n.B ");
        print_roff(out, s.name, strchr(s.name, '\0'));
        fprintf(out, "\n");
        print_prose(out, s.what, strchr(s.what, '\0'));
        fprintf(out, ".br\n");
        if (s.allowed[0]) {
            fprintf(out, "Allowed: ");
            print_roff(out, s.allowed, strchr(s.allowed, '\0'));
            fprintf(out, ". ");
        }
        fprintf(out, "Default: ");
        print_roff(out, s.standard, strchr(s.standard, '\0'));
        fprintf(out, config_is_live(s.name) ? ". A reload applies it.\n" : ".\n");
    }
    print_sections(out, manual_config_after);
}
