/* See node_list.h. */
#include "peer/common/config/node_list.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"

#define DIGITS      "0123456789"
#define DIGITS_MOST 6

struct names {
    char (*at)[NODE_LIST_NAME];
    unsigned n, most;
    int err;
};

/* Returns the length of the number that begins here; 0: none does. */
static int digits_at(const char *text)
{
    size_t n = strspn(text, DIGITS);

    return n <= DIGITS_MOST ? (int)n : 0;
}

static void add(struct names *all, const char *stem, int len, const char *number)
{
    if (all->n == all->most)
        all->err = VI_EFULL;
    else if (snprintf(all->at[all->n++], NODE_LIST_NAME, "%.*s%s", len, stem, number) >=
             NODE_LIST_NAME)
        all->err = VI_EINVAL;
}

/* Reads "7" or "1-4", and returns what follows. Leading zeros stay, as in "08-10". */
static const char *add_range(struct names *all, const char *stem, int len, const char *range)
{
    int width = digits_at(range);
    const char *last = width && range[width] == '-' ? range + width + 1 : range;
    char number[24];

    if (!width || !digits_at(last) || atol(range) > atol(last))
        all->err = VI_EINVAL;
    for (long i = all->err ? 0 : atol(range); !all->err && i <= atol(last); i++) {
        snprintf(number, sizeof number, "%0*ld", width, i);
        add(all, stem, len, number);
    }
    return last + digits_at(last);
}

static bool is_bare_range(const char *text, int len)
{
    int first = digits_at(text);

    return first && text[first] == '-' && first + 1 + digits_at(text + first + 1) == len;
}

static const char *add_item(struct names *all, const char *text)
{
    int len = (int)strcspn(text, ",[] ");
    const char *at = text + len;

    if (*at != '[' && is_bare_range(text, len))
        return add_range(all, "", 0, text);
    if (*at != '[') {
        add(all, text, len, "");
        return at;
    }

    do
        at = add_range(all, text, len, at + 1);
    while (!all->err && *at == ',');
    if (*at == ']')
        return at + 1;
    all->err = all->err ? all->err : VI_EINVAL;
    return at;
}

int node_list_expand(const char *text, char out[][NODE_LIST_NAME], unsigned most)
{
    struct names all = {out, .most = most};

    if (strnlen(text, NODE_LIST_TEXT) == NODE_LIST_TEXT)
        return VI_EFULL;
    while (!all.err && *(text += strspn(text, ", "))) {
        text = add_item(&all, text);
        if (!all.err && !strchr(", ", *text))
            return VI_EINVAL;
    }
    return all.err ? all.err : (int)all.n;
}

int node_list_number(const char *env, const char *name)
{
    size_t len = strlen(env);

    if (!strncmp(name, env, len) && name[len] == '-')
        name += len + 1;
    if (!strcmp(name, "head"))
        return 0;
    return name[0] != '0' && digits_at(name) && !name[digits_at(name)] ? atoi(name) : -1;
}

const char *node_list_ranges(uint64_t numbers, char out[NODE_LIST_RANGES])
{
    out[0] = '\0';
    for (unsigned last = 1; numbers; last++, numbers >>= 1) {
        const unsigned first = last;
        if (!(numbers & 1))
            continue;

        for (; numbers & 2; numbers >>= 1)
            last++;
        (void)vi_text_item(out, NODE_LIST_RANGES, ",", "%u", first);
        if (last > first)
            (void)vi_text_add(out, NODE_LIST_RANGES, "-%u", last);
    }
    return out;
}
