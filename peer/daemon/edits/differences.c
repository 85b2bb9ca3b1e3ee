/* The old and new values of an edit, as `violin guest edit --print` would show them. Disks and
 * interfaces are compared one by one. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#define NOTHING ((struct xl_piece){"", 0})
#define HIDDEN  "(with a password)" /* answers end up in the logs of automation */

struct listing {
    struct vi_writer *w;
    const struct draft *t;
    const struct hv_description *next;
    unsigned n;
};

static bool contains(struct xl_piece p, const char *word)
{
    return memmem(p.at, p.len, word, strlen(word)) != NULL;
}

static struct xl_piece bare(struct xl_piece p)
{
    while (p.len && p.at[0] == ' ')
        p = (struct xl_piece){p.at + 1, p.len - 1};
    while (p.len && p.at[p.len - 1] == '\n')
        p.len--;
    return p.len >= 2 && p.at[0] == '"' ? (struct xl_piece){p.at + 1, p.len - 2} : p;
}

/* ---- files that are no images or disks yet ---- */

static uint8_t *hash_of_need(const struct draft *t, const struct draft_need *n,
                             struct hv_description *g)
{
    if (n->place == &t->next.kernel)
        return g->kernel;
    return n->place == &t->next.ramdisk ? g->ramdisk : g->disks[n->place - t->next.disk].hash;
}

/* Each gets a hash that no image has, so that a text shows that, and not a name. */
static void mark_needs(const struct draft *t, struct hv_description *g)
{
    for (unsigned i = 0; i < t->n_needs; i++)
        if (t->need[i].is_image)
            memset(hash_of_need(t, &t->need[i], g), (int)i + 1, HV_HASH_SIZE);
}

/* A value ends with what it names. */
static void name_by_path(char *value, size_t cap, const char *mark, const char *path)
{
    char *at = strstr(value, mark);

    if (at)
        snprintf(at, cap - (size_t)(at - value), "%s", path);
}

static void put_value(const struct listing *l, const char *key, struct xl_piece value)
{
    char mark[IMAGE_HASH_TEXT], text[XL_FILE_SIZE + CFG_PLACE];
    struct hv_description g = *l->next;

    snprintf(text, sizeof text, "%.*s", (int)value.len, value.at);
    for (const struct draft_need *n = l->t->need; n < l->t->need + l->t->n_needs; n++) {
        if (n->is_image)
            image_hash_format(hash_of_need(l->t, n, &g), mark);
        else
            vi_id_format(&g.disks[n->place - l->t->next.disk].id, mark);
        name_by_path(text, sizeof text, mark, n->place->text);
    }

    /* A check adds no image, so this host knows only its hash. */
    for (const struct draft_path *p = l->t->paths.given; p < l->t->paths.given + GUEST_PATHS_MAX;
         p++) {
        uint8_t hash[HV_HASH_SIZE];
        if (!p->text[0] || !draft_find_import(l->t, p->text, hash) || image_here(l->t->d, hash))
            continue;

        image_hash_format(hash, mark);
        name_by_path(text, sizeof text, mark, p->text);
    }
    put_text_if_any(l->w, key, text);
}

/* ---- comparing ---- */

static void compare(struct listing *l, struct xl_piece key, struct xl_piece old,
                    struct xl_piece new)
{
    const struct xl_piece hidden = {HIDDEN, strlen(HIDDEN)};
    bool is_secret =
        contains(key, "passwd") || contains(old, "passwd=") || contains(new, "passwd=");
    if (xl_pieces_equal(old, new))
        return;

    l->n++;
    vi_open_map(l->w);
    vi_write_str(l->w, "setting");
    vi_write_strn(l->w, key.at, key.len);
    put_value(l, "old", is_secret && old.len ? hidden : bare(old));
    put_value(l, "new", is_secret && new.len ? hidden : bare(new));
    vi_close(l->w);
}

/* A disk begins with its `vdev`. */
static struct xl_piece same_drive(struct xl_piece list, struct xl_piece disk)
{
    size_t len = strcspn(disk.at, ",") + 1;

    for (struct xl_piece other; xl_file_string(&list, &other);)
        if (other.len >= len && !memcmp(other.at, disk.at, len))
            return other;
    return NOTHING;
}

static void compare_disks(struct listing *l, struct xl_piece key, struct xl_piece old,
                          struct xl_piece new)
{
    struct xl_piece disk;

    for (struct xl_piece rest = new; xl_file_string(&rest, &disk);)
        compare(l, key, same_drive(old, disk), disk);
    for (struct xl_piece rest = old; xl_file_string(&rest, &disk);)
        if (!same_drive(new, disk).len)
            compare(l, key, disk, NOTHING);
}

static struct xl_piece next_item(struct xl_piece *list)
{
    struct xl_piece item;

    return xl_file_string(list, &item) ? item : NOTHING;
}

static void compare_setting(struct listing *l, struct xl_piece key, struct xl_piece old,
                            struct xl_piece new)
{
    if (xl_piece_is(key, "disk")) {
        compare_disks(l, key, old, new);
    } else if (xl_piece_is(key, "vif") || xl_piece_is(key, "vfb")) {
        for (struct xl_piece a, b; a = next_item(&old), b = next_item(&new), a.len || b.len;)
            compare(l, key, a, b);
    } else {
        compare(l, key, old, new);
    }
}

/* An edit takes a guest from `xl`, even if it changes no setting. */
static void write_change_of_keeper(struct vi_writer *w)
{
    vi_open_map(w);
    put_text(w, "setting", "kept_by");
    put_text(w, "old", "xl");
    put_text(w, "new", "violin");
    vi_close(w);
}

void draft_write_differences(const struct draft *t, struct vi_writer *w)
{
    char before[XL_FILE_SIZE], after[XL_FILE_SIZE];
    struct hv_description next = t->next.is;
    struct listing l = {w, t, .next = &next};
    struct xl_statement s;

    mark_needs(t, &next);
    if (t->is_new || !guests_config(t->d, &t->was, CONFIG_WITH_NAMES, before) ||
        !guests_config(t->d, &next, CONFIG_WITH_NAMES, after))
        return;

    put_array(w, "differences");
    for (const char *text = after; xl_file_next(&text, &s);)
        compare_setting(&l, s.key, xl_file_written(before, s.key), s.value);
    for (const char *text = before; xl_file_next(&text, &s);)
        if (!xl_file_written(after, s.key).len)
            compare_setting(&l, s.key, s.value, NOTHING);
    if (t->is_of_xl)
        write_change_of_keeper(w);
    vi_close(w);

    const struct kept_guest *record = keeper_find(t->d->keeper, &t->was.uuid);
    bool is_pending = record && guest_edit_is_pending(&record->is);
    put_bool(w, "changed", l.n > 0 || t->is_of_xl);
    put_bool(w, "waits_for_start", host_guest(t->d, &t->was.uuid) && (l.n > 0 || is_pending));
    draft_write_paths(t, w);
}
