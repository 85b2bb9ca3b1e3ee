/* Results for people (tables, lists) and for programs (JSON). */
#ifndef PEER_CLI_PRINT_H
#define PEER_CLI_PRINT_H

#include <msgpack.h>
#include <stdbool.h>
#include <stdio.h>

struct vi_writer;

enum cli_format {
    CLI_TEXT,    /* as it is */
    CLI_COUNT,   /* an integer */
    CLI_MIB,     /* mebibytes */
    CLI_PERCENT, /* of one CPU, or of a whole */
    CLI_RATIO,   /* 0…1, shown as percent */
    CLI_SECONDS, /* a duration */
    CLI_TIME,    /* seconds since 1970, shown as local time of day */
    CLI_DATE,    /* the same with its day and its zone */
    CLI_YESNO,
    CLI_REACHED,  /* the state of the hypervisor: "there" or "not there" */
    CLI_SHORT_ID, /* the first eight digits */
    CLI_BYTES,
    CLI_DECIMAL,   /* with two places */
    CLI_STATE,     /* of a disk's copy or a migration, in the manual's words */
    CLI_NAME,      /* of a guest or disk; NAME@DOMAIN if its row has a `home_domain` */
    CLI_SPARE = 64 /* added to one of them: a narrow terminal's table does without the column */
};

struct cli_field {
    const char *key, *heading;
    enum cli_format format;
};

/* A value in a map, or NULL. A dotted key goes into inner maps, and "a|b" is b if there is no a. */
const msgpack_object *cli_get(const msgpack_object *map, const char *key);
bool cli_get_text(const msgpack_object *map, const char *key, char *out, size_t cap);
double cli_get_number(const msgpack_object *map, const char *key, double otherwise);

/* One value as text; "-" if it is not known. Control characters become '?'. Returns out. */
char *cli_format_value(const msgpack_object *v, enum cli_format f, char *out, size_t cap);

/* The same for a value, or for the one in a map, in a buffer that lasts until the end of the block
 * in which this stands. So the text outlasts the next call, but it can't be returned. */
#define CLI_TEXT_MAX       1200
#define cli_text(map, key) cli_shown(map, key, CLI_TEXT)
#define cli_text_of(value) cli_format_value(value, CLI_TEXT, (char[CLI_TEXT_MAX]){""}, CLI_TEXT_MAX)
#define cli_shown(map, key, format)                                                                \
    cli_format_value(cli_get(map, key), format, (char[CLI_TEXT_MAX]){""}, CLI_TEXT_MAX)

/* How many characters a text has; a UTF-8 character may have several bytes. */
int cli_width(const char *s);
/* Cuts a text that is longer than width in place, and puts an ellipsis at its end. */
void cli_cut(char *s, int width);
/* Prints a line. What is too long for the terminal goes on in further lines, after `indent` blanks.
 * A command between backquotes stays whole. */
void cli_line(int indent, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prints an array of maps as a table, or `none` if it is empty. fields ends with a NULL key. In a
 * file or a pipe every line is whole. On a terminal the table fits its width: columns without any
 * value and spare ones are left out, the last text goes on in further lines, and then the longest
 * texts are cut. If that is not enough, each row is printed as a list. */
void cli_table(const msgpack_object *rows, const struct cli_field *fields, const char *none);
/* The same for the list in a map, after an empty line; nothing if it has no rows. */
void cli_table_below(const msgpack_object *map, const char *key, const struct cli_field *fields);
/* Prints a map as lines "heading: value", without the fields that it doesn't have. A heading that
 * begins with blanks belongs to the last one without, which is then printed even if it has no
 * value. */
void cli_list(const msgpack_object *map, const struct cli_field *fields);
/* Prints "warning: " and the text, which may come from other hosts only through cli_format_value().
 */
void cli_warn(const char *text);
/* Writes a value as JSON. Each point in time, which is a number of seconds, has a text beside it:
 * "time" beside "at". */
void cli_json_write(FILE *out, const msgpack_object *v);
/* The same for what a writer holds, as one line. */
void cli_json_written(FILE *out, const struct vi_writer *w);
/* As cli_json_write() on standard output, at once. */
void cli_json(const msgpack_object *v, bool newline);
void cli_json_text(const char *text); /* with its quotes */

/* Prints the `warnings` of an answer about the command's input, on standard error. */
void cli_print_doubts(const msgpack_object *answer);

#endif
