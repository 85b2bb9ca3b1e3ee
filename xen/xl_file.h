/* A guest's own file, from which an operator starts it with `xl create` (xl.cfg(5)).
 *
 * To Violin it is only a text for people: nothing is built from it, and libxl never gets it. It may
 * come from another host, so it is hostile. All but xl_file_find() is pure. */
#ifndef XEN_XL_FILE_H
#define XEN_XL_FILE_H

#include "xen/hypervisor.h"

#define XL_FILE_SIZE (HV_FILE_MAX + 1)

/* The settings of `xl` itself, which have the same syntax. */
#define XL_CONF      "/etc/xen/xl.conf"
#define XL_CONF_MOST (64 * 1024)

/* A piece of a text, without a NUL. */
struct xl_piece {
    const char *at;
    size_t len;
};

enum xl_token_kind {
    XL_END,
    XL_LINE_END,
    XL_WORD,        /* a key or a number */
    XL_STRING,      /* with its quotation marks, and escapes as they are */
    XL_OPEN_STRING, /* its line ends before its closing mark */
    XL_SIGN         /* `+=`, or any other byte */
};

struct xl_token {
    enum xl_token_kind kind;
    struct xl_piece text;
};

/* Takes the next token off *text, after blanks and comments. Unlike xl, it accepts the line ends
 * and the byte order mark of Windows. Every reader of such a file goes by these tokens. */
struct xl_token xl_file_token(const char **text);

/* KEY = VALUE up to the end of its line or a semicolon, with its comments. A list may have several
 * lines. */
struct xl_statement {
    struct xl_piece all, key, value; /* key and value are empty if it is no assignment */
    bool adds;                       /* KEY += VALUE */
};

/* Takes the next statement off *text. False: there is none. */
bool xl_file_next(const char **text, struct xl_statement *s);
/* Takes the next string off a value. `quoted` has its quotation marks, and escapes as they are. */
bool xl_file_string(struct xl_piece *value, struct xl_piece *quoted);
bool xl_piece_is(struct xl_piece p, const char *word);
bool xl_pieces_equal(struct xl_piece a, struct xl_piece b);
/* The value of the key's first statement, as it is written. It is empty if there is none. */
struct xl_piece xl_file_written(const char *text, struct xl_piece key);
/* The last assignment counts. `out` is empty if that isn't a plain string. False: there is none. */
bool xl_file_value(const char *text, const char *key, struct xl_piece *out);

/* Does it give this name, and this UUID or none? */
bool xl_file_is_of(const char *text, const char *name, const struct vi_id *uuid);
/* Makes len bytes harmless for a terminal, and puts a NUL after them. */
void xl_file_clean(char *text, size_t len);
/* Removes statements and comments that may have a secret. With them go all that open a console,
 * which would otherwise lack its password. Returns whether there were any. */
bool xl_file_drop_secrets(char *text);

/* In xl_file_find.c. Reads the file in `folder` (/etc/xen) or its `auto` that is plainly this
 * guest's. Returns 0, or VI_ENOTFOUND with why. */
int xl_file_find(const char *folder, const char *name, const struct vi_id *uuid,
                 char text[XL_FILE_SIZE], char *why, size_t cap);

#endif
