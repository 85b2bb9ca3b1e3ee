/* The names of homes, and a wish as text: "KIND USED PATH", with %XX for bytes that aren't
 * printable ASCII. See home.h. Pure. */
#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "xen/disks/store/home.h"

#define DEV          "/dev/"
#define MAPPER       "/dev/mapper/"
#define ZVOL         "/dev/zvol/"
#define ASIDE_ADDS   sizeof "violin.123456..copy"
#define VOLUME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+_.-/"

static const char *const kinds[] = {
    [HOME_NONE] = "",     [HOME_FILE] = "file", [HOME_QCOW2] = "qcow2",  [HOME_LVM] = "lvm",
    [HOME_THIN] = "thin", [HOME_ZVOL] = "zvol", [HOME_DEVICE] = "device"};

const char *home_kind_name(enum home_kind kind)
{
    return kinds[kind];
}

const char *home_leaf(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* Returns how many names the path has, or 0 if it isn't valid. */
static unsigned depth_of(const char *path)
{
    unsigned depth = 0;

    for (const char *p = path; *p; p++)
        if (iscntrl((unsigned char)*p))
            return 0;

    for (; *path == '/'; depth++) {
        size_t n = strcspn(++path, "/");
        if (n == strspn(path, ".") && n <= strlen(".."))
            return 0;
        path += n;
    }
    return depth;
}

/* LVM and ZFS get its names as arguments, so none may look like an option. */
static bool is_volume_name(const char *path)
{
    return !path[strspn(path, VOLUME_CHARS)] && !strstr(path, "/-");
}

bool home_ok(const struct disk_home *h)
{
    enum { LVM_DEPTH = 3 };
    unsigned depth = depth_of(h->path);

    if (!depth || (size_t)(home_leaf(h->path) - h->path) + ASIDE_ADDS >= DISK_PATH)
        return false;
    switch (h->kind) {
    case HOME_FILE:
    case HOME_QCOW2: return !vi_text_begins(h->path, DEV);
    case HOME_LVM:
    case HOME_THIN:
        return vi_text_begins(h->path, DEV) && !vi_text_begins(h->path, MAPPER) &&
               depth == LVM_DEPTH && is_volume_name(h->path);
    case HOME_ZVOL:
        return vi_text_begins(h->path, ZVOL) && depth > LVM_DEPTH && is_volume_name(h->path);
    case HOME_DEVICE: return true;
    default: return false;
    }
}

/* Returns what follows the kind and its blank, or NULL. */
static const char *read_kind(const char *text, enum home_kind *kind)
{
    for (size_t i = HOME_FILE; i < ARRAY_SIZE(kinds); i++)
        if (vi_text_begins(text, kinds[i]) && text[strlen(kinds[i])] == ' ') {
            *kind = (enum home_kind)i;
            return text + strlen(kinds[i]) + 1;
        }
    return NULL;
}

bool home_decode(struct disk_home *h, const char *text)
{
    const char *path = read_kind(text, &h->kind);
    return path && (size_t)snprintf(h->path, sizeof h->path, "%s", path) < sizeof h->path &&
           home_ok(h);
}

/* ---- wishes */

void home_wish_encode(const struct home_wish *w, char out[HOME_WISH])
{
    bool good = home_ok(&w->home) && w->home.kind != HOME_DEVICE;

    out[0] = '\0';
    good = good && vi_text_add(out, HOME_WISH, "%s %" PRIu64 " ", kinds[w->home.kind], w->used);
    for (const unsigned char *p = (const unsigned char *)w->home.path; good && *p; p++)
        good = *p > '~' || *p == '%' ? vi_text_add(out, HOME_WISH, "%%%02x", *p)
                                     : vi_text_add(out, HOME_WISH, "%c", *p);
    if (!good)
        out[0] = '\0';
    disk_demand_write(out, HOME_WISH, w->demand);
}

static bool read_path(const char *text, char out[DISK_PATH])
{
    size_t n = 0;

    for (; *text && n < DISK_PATH - 1; n++) {
        out[n] = *text++;
        if (out[n] != '%')
            continue;
        if (!isxdigit((unsigned char)text[0]) || !isxdigit((unsigned char)text[1]))
            return false;
        out[n] = (char)strtoul((char[]){text[0], text[1], '\0'}, NULL, 16);
        text += 2;
    }
    out[n] = '\0';
    return !*text && strlen(out) == n;
}

bool home_wish_decode(struct home_wish *w, const char *text)
{
    char *end = NULL;

    memset(w, 0, sizeof *w);
    text = read_kind(disk_demand_read(text, &w->demand), &w->home.kind);
    if (text && isdigit((unsigned char)*text))
        w->used = strtoull(text, &end, 10);
    if (end && *end == ' ' && w->used <= DISK_SECTORS_MAX && read_path(end + 1, w->home.path) &&
        home_ok(&w->home) && w->home.kind != HOME_DEVICE)
        return true;

    *w = (struct home_wish){.demand = w->demand};
    return false;
}

/* ---- paths */

bool home_is_delicate(const char *path)
{
    static const char *const patterns[] = {
        "*/.*",    "*/bin/*", "*/sbin/*",     "*.d/*",  "/etc/*",  "/usr/*",
        "/lib*/*", "/boot/*", "/var/spool/*", "/run/*", "/proc/*", "/sys/*",
        "*.cfg",   "*.conf",  "*.sh",         "*.py",   "*.so"};

    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++)
        if (!fnmatch(patterns[i], path, 0))
            return true;
    return false;
}

/* LVM joins group and volume by a dash, and doubles the dashes within them. */
static bool unmangle(const char *name, char out[DISK_PATH])
{
    size_t n = (size_t)snprintf(out, DISK_PATH, DEV);
    unsigned joints = 0;

    for (; *name && n < DISK_PATH - 1; name++) {
        bool joint = name[0] == '-' && name[1] != '-';
        out[n++] = joint ? '/' : *name;
        joints += joint;
        name += name[0] == '-' && !joint;
    }
    out[n] = '\0';
    return !*name && joints == 1;
}

bool home_of_spelling(struct disk_home *h, const char *path, bool qcow2)
{
    h->kind = HOME_LVM;
    if (!qcow2 && vi_text_begins(path, MAPPER) && unmangle(path + strlen(MAPPER), h->path) &&
        home_ok(h))
        return true;
    if ((size_t)snprintf(h->path, sizeof h->path, "%s", path) >= sizeof h->path)
        return false;

    if (qcow2 || !vi_text_begins(path, DEV)) {
        h->kind = qcow2 ? HOME_QCOW2 : HOME_FILE;
        return home_ok(h);
    }
    if (vi_text_begins(path, ZVOL))
        h->kind = strstr(home_leaf(path), "-part") ? HOME_DEVICE : HOME_ZVOL;
    if (!home_ok(h) || vi_text_begins(path, "/dev/md/"))
        h->kind = HOME_DEVICE;
    return home_ok(h);
}

void home_entry(const struct disk_home *h, char out[DISK_PATH])
{
    int folder = (int)(home_leaf(h->path) - h->path) - 1;
    snprintf(out, DISK_PATH, "%.*s", h->kind == HOME_DEVICE || folder <= 0 ? DISK_PATH - 1 : folder,
             h->path);
}

/* Both ends differ from the home's, since a backup job may look for either. */
void home_aside(const struct disk_home *h, const struct vi_id *by, char out[DISK_PATH])
{
    const char *leaf = home_leaf(h->path);
    int folder = (int)(leaf - h->path);

    snprintf(out, DISK_PATH, "%.*sviolin.%02x%02x%02x.%.*s.copy", folder, h->path, by->b[0],
             by->b[1], by->b[2], DISK_PATH - folder - (int)ASIDE_ADDS, leaf);
}
