/* A disk's record as text: one line per key, always in this order. Only `sector-size`, `home` and
 * `made` may be missing. See
 * store.h. Pure. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "xen/disks/store/record.h"

#define HEAD "violin disk 1"

static const char *const kinds[] = {"true", "arriving", "old", "standby"};

const char *disk_kind_name(enum disk_kind kind)
{
    return kinds[kind];
}

const char *disk_kind_word(enum disk_kind kind)
{
    return kind == DISK_TRUE ? "primary" : kind == DISK_OLD ? "stale" : kinds[kind];
}

bool disk_kind_has_device(enum disk_kind kind)
{
    return kind == DISK_TRUE || kind == DISK_ARRIVING;
}

bool disk_name_ok(const char *name)
{
    size_t n = strlen(name);
    if (n == 0 || n >= DISK_NAME - 16)
        return false;
    for (size_t i = 0; i < n; i++) {
        char c = name[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (!plain && (i == 0 || !strchr("_.-", c)))
            return false;
    }
    return true;
}

void disk_device_name(const char *name, char out[DISK_NAME])
{
    snprintf(out, DISK_NAME, "violin-%.*s", DISK_NAME - 8, name);
}

static bool path_ok(const char *path)
{
    if (path[0] && path[0] != '/')
        return false;
    for (const char *p = path; *p; p++)
        if (*p <= ' ' || *p > '~')
            return false;
    return !strstr(path, "..");
}

static bool place_ok(const struct disk_record *r)
{
    struct disk_home at = {.kind = HOME_DEVICE};

    if (r->home.kind == HOME_NONE)
        return path_ok(r->below) && !r->made;
    memcpy(at.path, r->below, sizeof at.path);
    return home_ok(&r->home) && (r->below[0] ? home_ok(&at) : !r->made);
}

static bool sensible(const struct disk_record *r)
{
    return disk_name_ok(r->name) && !vi_id_is_zero(&r->id) && (unsigned)r->kind <= DISK_STANDBY &&
           r->sectors > 0 && r->sectors <= DISK_SECTORS_MAX && r->generation > 0 && place_ok(r) &&
           (!r->sector_size || disk_sector_size_ok(r->sector_size, r->sectors)) &&
           (r->kind == DISK_TRUE || !vi_id_is_zero(&r->by));
}

int disk_record_encode(const struct disk_record *r, char *out, size_t cap)
{
    char more[DISK_PATH * 2] = "";
    int n;
    if (!sensible(r))
        return VI_EINVAL;
    if (r->sector_size)
        vi_text_add(more, sizeof more, "sector-size %u\n", r->sector_size);
    if (r->home.kind != HOME_NONE)
        vi_text_add(more, sizeof more, "home %s %s\n%s", home_kind_name(r->home.kind), r->home.path,
                    r->made ? "made yes\n" : "");
    n = snprintf(out, cap,
                 HEAD "\nid %s\nname %s\nkind %s\nsectors %" PRIu64 "\ngeneration %" PRIu64
                      "\nby %s\nbelow %s\n%s",
                 ID_TEXT_OF(&r->id), r->name, kinds[r->kind], r->sectors, r->generation,
                 ID_TEXT_OF(&r->by), r->below, more);
    return n < 0 || (size_t)n >= cap ? VI_EFULL : n;
}

/* Returns the value of the next line, or NULL if that line has another key. */
static char *value(char **text, const char *key)
{
    char *line = strsep(text, "\n");
    size_t n = strlen(key);
    return line && *text && strncmp(line, key, n) == 0 && line[n] == ' ' ? line + n + 1 : NULL;
}

static bool number(const char *text, uint64_t *out)
{
    int used = 0;
    return text && text[0] >= '0' && text[0] <= '9' && strlen(text) < 19 &&
           sscanf(text, "%" SCNu64 "%n", out, &used) == 1 && text[used] == '\0';
}

static bool word(const char *text, char *out, size_t cap)
{
    return text && (size_t)snprintf(out, cap, "%s", text) < cap;
}

static bool kind(const char *text, enum disk_kind *out)
{
    for (unsigned i = 0; text && i < ARRAY_SIZE(kinds); i++)
        if (strcmp(text, kinds[i]) == 0) {
            *out = (enum disk_kind)i;
            return true;
        }
    return false;
}

static bool id_of(const char *text, struct vi_id *out)
{
    return text && strlen(text) == VI_ID_TEXT - 1 && vi_id_parse(out, text) == 0;
}

static bool home(char **text, struct disk_record *r)
{
    if (!vi_text_begins(*text, "home "))
        return true;

    const char *is = value(text, "home");
    if (!is || !home_decode(&r->home, is))
        return false;
    r->made = vi_text_begins(*text, "made yes\n") && value(text, "made");
    return true;
}

static bool sector_size(char **text, unsigned *out)
{
    uint64_t size = 0;
    bool well =
        !vi_text_begins(*text, "sector-size ") || (number(value(text, "sector-size"), &size) &&
                                                   size > DISK_SECTOR && size <= DISK_SECTOR_MAX);
    *out = (unsigned)size;
    return well;
}

int disk_record_decode(struct disk_record *r, const char *text, size_t len)
{
    char copy[DISK_RECORD_MAX], *at = copy, *head;
    memset(r, 0, sizeof *r);
    if (len >= sizeof copy || memchr(text, 0, len))
        return VI_EPROTO;
    memcpy(copy, text, len);
    copy[len] = '\0';
    head = strsep(&at, "\n");
    if (strcmp(head, HEAD) != 0 || !at)
        return VI_EPROTO;
    if (!id_of(value(&at, "id"), &r->id) || !word(value(&at, "name"), r->name, sizeof r->name) ||
        !kind(value(&at, "kind"), &r->kind) || !number(value(&at, "sectors"), &r->sectors) ||
        !number(value(&at, "generation"), &r->generation) || !id_of(value(&at, "by"), &r->by) ||
        !word(value(&at, "below"), r->below, sizeof r->below) ||
        !sector_size(&at, &r->sector_size) || !home(&at, r) || at[0] != '\0' || !sensible(r)) {
        memset(r, 0, sizeof *r);
        return VI_EPROTO;
    }
    return 0;
}
