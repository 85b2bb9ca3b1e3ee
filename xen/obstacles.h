/* All that keeps a guest on its host, each with its remedy. Whoever judges a part of a guest adds
 * what it finds and goes on, so that the operator learns everything at once. Pure. */
#ifndef XEN_OBSTACLES_H
#define XEN_OBSTACLES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define OBSTACLES_TEXT 2048
#define OBSTACLE_PART  256

/* Zeroed, it is empty. Most guests have none and a few have many, so the obstacles share one text:
 * a line for each, with tabs between the members of struct obstacle. */
struct obstacles {
    char text[OBSTACLES_TEXT];
    uint32_t left_out; /* so many had no room */
};

struct obstacle {
    char what[OBSTACLE_PART];
    char remedy[OBSTACLE_PART]; /* "": there is none */
    /* If root can remove it: the list in violin.conf, and the value to add. Otherwise "". */
    char setting[32], value[OBSTACLE_PART];
    bool elsewhere; /* only the destination needs that value, so the guest counts as movable */
    bool transient; /* it goes away by itself */
};

/* The format says what keeps the guest. remedy may be NULL. An obstacle is listed only once. */
void obstacles_add(struct obstacles *o, const char *remedy, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for one that goes away by itself. */
void obstacles_add_transient(struct obstacles *o, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for one that goes when root adds the value to the setting (xen/allowed.h). */
void obstacles_allow(struct obstacles *o, const char *setting, const char *value, const char *fmt,
                     ...) __attribute__((format(printf, 4, 5)));

/* The same for a value that only the destination must have. */
void obstacles_allow_elsewhere(struct obstacles *o, const char *setting, const char *value,
                               const char *what);

/* Does one of them keep the guest on its host? */
bool obstacles_any(const struct obstacles *o);
/* Do some keep it, and will all of those go away by themselves? */
bool obstacles_transient(const struct obstacles *o);
/* False behind the last one. */
bool obstacles_at(const struct obstacles *o, unsigned i, struct obstacle *out);
/* The first such one as a sentence, with its remedy if that fits; "" if there is none. */
void obstacles_first(const struct obstacles *o, char *out, size_t cap);

#endif
