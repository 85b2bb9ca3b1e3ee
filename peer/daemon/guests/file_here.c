/* See file_here.h. */
#include "peer/daemon/guests/file_here.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/base/text.h"

#define ADD(out, ...) (void)vi_text_add(out, HERE_SIZE, __VA_ARGS__)
#define PIECE(p)      (int)(p).len, (p).at
#define SPECS_MAX     (HV_DISKS_MAX > HV_VIFS_MAX ? HV_DISKS_MAX : HV_VIFS_MAX)

/* The strings of `disk` or `vif`, with their quotation marks. */
struct specs {
    unsigned n;
    struct xl_piece spec[SPECS_MAX];
};

/* ---- what the file says ---- */

static struct specs specs_of(const char *text, const char *key)
{
    struct specs all = {0};
    struct xl_statement s;

    while (xl_file_next(&text, &s)) {
        if (!xl_piece_is(s.key, key))
            continue;
        if (!s.adds)
            all.n = 0;
        while (all.n < SPECS_MAX && xl_file_string(&s.value, &all.spec[all.n]))
            all.n++;
    }
    return all;
}

static struct xl_piece unquoted(struct xl_piece spec)
{
    return (struct xl_piece){spec.at + 1, spec.len - 2};
}

/* Takes what stands before one of these characters off *rest, without blanks around it. */
static bool next_word(struct xl_piece *rest, const char *between, struct xl_piece *word)
{
    size_t n = 0;
    if (!rest->len)
        return false;

    while (n < rest->len && !strchr(between, rest->at[n]))
        n++;
    *word = (struct xl_piece){rest->at, n};
    n += n < rest->len;
    *rest = (struct xl_piece){rest->at + n, rest->len - n};

    while (word->len && word->at[0] == ' ')
        word->at++, word->len--;
    while (word->len && word->at[word->len - 1] == ' ')
        word->len--;
    return true;
}

/* As in `xvda`, `vdev=xvda` and `ioemu:xvda:cdrom`. */
static bool names(struct xl_piece spec, const char *wanted)
{
    struct xl_piece rest = unquoted(spec), word;
    while (next_word(&rest, ",:=", &word))
        if (xl_piece_is(word, wanted))
            return true;
    return false;
}

static const struct xl_piece *spec_of_disk(const struct specs *all, const char *vdev)
{
    for (unsigned i = 0; i < all->n; i++)
        if (names(all->spec[i], vdev))
            return &all->spec[i];
    return NULL;
}

/* ---- what holds here ---- */

static void add_path(char *out, const char *path)
{
    for (; *path; path++)
        ADD(out, "%s%c", *path == '\'' || *path == '\\' ? "\\" : "", *path);
}

static void add_disk(char *out, const struct hv_disk *k, const char *path, bool qcow2,
                     const struct xl_piece *spec)
{
    if (path[0]) {
        ADD(out, "    'format=%s, vdev=%s, access=%s, %starget=", qcow2 ? "qcow2" : "raw", k->vdev,
            k->readonly ? "ro" : "rw", spec && names(*spec, "cdrom") ? "devtype=cdrom, " : "");
        add_path(out, path);
        ADD(out, "',\n");
    } else if (hv_drive_is_empty(k)) {
        ADD(out, "    'vdev=%s, devtype=cdrom, target=',\n", k->vdev);
    } else if (k->kind == HV_DISK_SHARED && spec) {
        ADD(out, "    %.*s,\n", PIECE(*spec));
    } else { /* the old path may be that of another guest's disk here */
        ADD(out, "    # %s is missing: Violin doesn't know where it is on this host\n", k->vdev);
    }
}

/* The card's other settings stay. */
static void add_vif(char *out, const uint8_t mac[6], const char *bridge,
                    const struct xl_piece *spec)
{
    struct xl_piece rest = spec ? unquoted(*spec) : (struct xl_piece){"", 0}, word, key;
    char quote = spec ? spec->at[0] : '\'';

    ADD(out, "    %cmac=%s", quote, MAC_TEXT_OF(mac));
    if (bridge[0])
        ADD(out, ",bridge=%s", bridge);
    while (next_word(&rest, ",", &word)) {
        struct xl_piece pair = word;
        if (next_word(&pair, "=", &key) && !xl_piece_is(key, "mac") &&
            !(bridge[0] && xl_piece_is(key, "bridge")))
            ADD(out, ",%.*s", PIECE(word));
    }
    ADD(out, "%c,\n", quote);
}

static void add_file(char *out, const char *key, const char *path)
{
    if (!path[0])
        return;

    ADD(out, "%s = '", key);
    add_path(out, path);
    ADD(out, "'\n");
}

static void add_present(char *out, const char *text, const struct hv_description *d,
                        const struct here_places *at)
{
    struct specs disks = specs_of(text, "disk"), vifs = specs_of(text, "vif");

    ADD(out, "\n# As Violin has the guest on this host:\nname = '%s'\nuuid = '%s'\n", d->name,
        UUID_TEXT_OF(&d->uuid));
    add_file(out, "kernel", at->kernel);
    add_file(out, "ramdisk", at->ramdisk);

    ADD(out, "disk = [\n");
    for (unsigned i = 0; i < d->n_disks; i++)
        add_disk(out, &d->disks[i], at->disk[i], at->qcow2[i],
                 spec_of_disk(&disks, d->disks[i].vdev));
    ADD(out, "]\nvif = [\n");
    for (unsigned i = 0; i < d->n_vifs; i++)
        add_vif(out, d->vifs[i].mac, at->bridge[i], i < vifs.n ? &vifs.spec[i] : NULL);
    ADD(out, "]\n");
}

/* ---- the whole ---- */

static bool is_replaced(struct xl_piece key, const struct here_places *at)
{
    return xl_piece_is(key, "name") || xl_piece_is(key, "uuid") || xl_piece_is(key, "disk") ||
           xl_piece_is(key, "vif") || (at->kernel[0] && xl_piece_is(key, "kernel")) ||
           (at->ramdisk[0] && xl_piece_is(key, "ramdisk"));
}

/* Each line ends, so that a statement after a semicolon doesn't become part of the comment. */
static void add_as_comment(char *out, struct xl_piece rest)
{
    while (rest.len) {
        const char *end = memchr(rest.at, '\n', rest.len);
        struct xl_piece line = {rest.at, end ? (size_t)(end - rest.at) : rest.len};
        size_t taken = line.len + (end != NULL);

        ADD(out, "#%.*s\n", PIECE(line));
        rest = (struct xl_piece){rest.at + taken, rest.len - taken};
    }
}

void file_for_here(const char *text, const struct hv_description *d, const struct here_places *at,
                   char out[HERE_SIZE])
{
    const char *rest = text;
    struct xl_statement s;

    out[0] = '\0';
    while (xl_file_next(&rest, &s)) {
        if (is_replaced(s.key, at))
            add_as_comment(out, s.all);
        else
            ADD(out, "%.*s", PIECE(s.all));
    }
    add_present(out, text, d, at);
}
