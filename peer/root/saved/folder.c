/* The folder of saved guests' files, and the table of them that lists are made from. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/system/folder.h"
#include "peer/root/saved/internal.h"

#define WHOLE(uuid)   PATH_OF("%s", ID_TEXT_OF(uuid))
#define PARTIAL(uuid) PATH_OF("%s" FILE_UNFINISHED, ID_TEXT_OF(uuid))
#define RATES(s)      PATH_OF("%s.rates", (s)->path)

#define GUESSED_KB_S (200 * 1024)
/* No guest's file is smaller, so with less space nobody is suspended in vain. */
#define LEAST_ROOM (1 << 20)

/* ---- the table ---- */

struct saved_entry *saved_entry_of(const struct saved_guests *s, const struct vi_id *uuid)
{
    struct saved_entry *e = s->entries;

    while (e && !vi_id_equal(&e->listed.uuid, uuid))
        e = e->next;
    return e;
}

static unsigned count_entries(const struct saved_guests *s)
{
    unsigned n = 0;

    for (const struct saved_entry *e = s->entries; e; e = e->next)
        n++;
    return n;
}

/* Adds the entry of a partial file. Returns NULL if there are too many. */
static struct saved_entry *add_entry(struct saved_guests *s, const struct vi_id *uuid)
{
    struct saved_entry *e = count_entries(s) < HV_GUESTS_MAX ? malloc(sizeof *e) : NULL;

    if (e) {
        *e = (struct saved_entry){
            s->entries, {*uuid, .incoming = false}, true, .since = vi_clock_boottime()};
        s->entries = e;
    }
    return e;
}

static void fill_entry(struct saved_entry *e, const struct saved_seal *seal,
                       const struct saved_head *head)
{
    const struct hv_description *d = &head->description;

    e->is_partial = false;
    e->listed = (struct hv_saved){.uuid = e->listed.uuid,
                                  .incoming = seal->incoming,
                                  .file_bytes = seal->file_bytes,
                                  .stream_bytes = seal->stream_bytes,
                                  .memory_kb = head->memory_kb,
                                  .extra_kb = head->extra_kb,
                                  .cpu = head->cpu,
                                  .tsc_khz = head->tsc_khz};
    e->stamp = seal->disks;
    e->n_disks = 0;
    for (unsigned i = 0; i < d->n_disks && !vi_id_is_zero(&seal->disks.hash); i++)
        if (d->disks[i].kind == HV_DISK_MOVABLE)
            e->disks[e->n_disks++] = d->disks[i].id;
}

void saved_entry_complete(const struct saved_task *t)
{
    struct saved_entry *e = saved_entry_of(t->s, &t->uuid);

    if (e)
        fill_entry(e, &t->seal, &t->head);
}

void saved_entry_drop(struct saved_guests *s, const struct vi_id *uuid)
{
    struct saved_entry *e = saved_entry_of(s, uuid), **place = &s->entries;

    if (!e)
        return;
    while (*place != e)
        place = &(*place)->next;
    *place = e->next;
    free(e);
}

/* ---- files ---- */

static uint64_t free_bytes(const struct saved_guests *s)
{
    uint64_t bytes = saved_free_bytes(s->folder), used = 0;

    if (!s->space_file || access(s->space_file, F_OK))
        return bytes;

    const uint64_t all = file_read_number(s->space_file) << 20;
    for (const struct saved_entry *e = s->entries; e; e = e->next)
        used += e->listed.file_bytes;
    return used >= all ? 0 : all - used < bytes ? all - used : bytes;
}

static int folder_failed(struct saved_task *t)
{
    return vi_fail(errno == ENOSPC ? VI_EFULL : VI_EIO, t->why, sizeof t->why, "%.150s: %s",
                   t->s->path, strerror(errno));
}

int saved_begin_file(struct saved_task *t)
{
    struct saved_guests *s = t->s;

    VI_ASSERT(!saved_entry_of(s, &t->uuid));
    if (free_bytes(s) < LEAST_ROOM)
        return vi_fail(VI_EFULL, t->why, sizeof t->why,
                       "the host has too little space for its memory: free some in agent-dir");
    if (!add_entry(s, &t->uuid))
        return vi_fail(VI_EFULL, t->why, sizeof t->why, "the host can't have more saved guests");

    t->source.room = s->space_file ? free_bytes(s) : UINT64_MAX;
    t->file = openat(s->folder, PARTIAL(&t->uuid), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (t->file >= 0)
        return 0;

    int err = folder_failed(t);
    saved_entry_drop(s, &t->uuid);
    return err;
}

int saved_open_file(struct saved_task *t)
{
    t->file = openat(t->s->folder, WHOLE(&t->uuid), O_RDWR | O_CLOEXEC);
    if (t->file < 0 && errno == ENOENT)
        return vi_fail(VI_ENOTFOUND, t->why, sizeof t->why,
                       "this host has no file with its memory");
    if (t->file < 0)
        return folder_failed(t);

    int err = saved_file_open(t->file, &t->seal, &t->head, t->why);
    if (!err && !vi_id_equal(&t->head.description.uuid, &t->uuid))
        return vi_fail(VI_EPROTO, t->why, sizeof t->why, "its file has another guest's memory");
    return err;
}

int saved_commit_file(struct saved_task *t)
{
    const int folder = t->s->folder;
    int err = saved_file_seal(t->file, &t->seal, &t->head, t->why);

    if (!err && (renameat(folder, PARTIAL(&t->uuid), folder, WHOLE(&t->uuid)) || fsync(folder)))
        return folder_failed(t);
    return err;
}

static bool remove_files(const struct saved_guests *s, const struct vi_id *uuid)
{
    return (!unlinkat(s->folder, WHOLE(uuid), 0) || errno == ENOENT) &&
           (!unlinkat(s->folder, PARTIAL(uuid), 0) || errno == ENOENT) && !fsync(s->folder);
}

int saved_remove_file(struct saved_task *t)
{
    return remove_files(t->s, &t->uuid) ? 0 : folder_failed(t);
}

int saved_will_run(struct saved_guests *s, const struct vi_id *uuid, const char **why)
{
    if (s && saved_task_of(s, uuid)) {
        *why = "its memory is being saved, restored or sent; try again";
        return VI_EAGAIN;
    }
    if (!s || !saved_entry_of(s, uuid))
        return 0;
    if (!remove_files(s, uuid)) {
        *why = "the file with its former memory can't be removed: check agent-dir";
        return VI_EIO;
    }

    saved_entry_drop(s, uuid);
    return 0;
}

/* ---- the list ---- */

static uint64_t kb_per_second(const struct saved_rate *rate)
{
    return rate->kb && rate->us ? (uint64_t)((double)rate->kb * VI_SEC / (double)rate->us) + 1
                                : GUESSED_KB_S;
}

void saved_rates_store(const struct saved_guests *s)
{
    const struct saved_rate rates[] = {s->saving, s->restoring};

    (void)file_replace(RATES(s), rates, sizeof rates, 0);
}

static void load_rates(struct saved_guests *s)
{
    struct saved_rate rates[2];
    int fd = open(RATES(s), O_RDONLY | O_CLOEXEC);

    if (fd >= 0 && file_read_all(fd, rates, sizeof rates)) {
        s->saving = rates[0];
        s->restoring = rates[1];
    }
    file_close(fd);
}

/* An operator may have removed the file, to get its space. */
static bool is_listed(const struct saved_guests *s, const struct saved_entry *e)
{
    return !e->is_partial &&
           (saved_task_of(s, &e->listed.uuid) ||
            !faccessat(s->folder, WHOLE(&e->listed.uuid), F_OK, 0) || errno != ENOENT);
}

void saved_list(struct saved_guests *s, hv_saved_done *done, void *arg)
{
    const struct hv_saving host = {free_bytes(s), kb_per_second(&s->saving),
                                   kb_per_second(&s->restoring)};
    struct hv_saved *list = calloc(count_entries(s) + 1, sizeof *list);
    unsigned n = 0;

    for (const struct saved_entry *e = s->entries; list && e; e = e->next)
        if (is_listed(s, e))
            list[n++] = e->listed;
    done(arg, list ? 0 : VI_ENOMEM, list, n, &host);
    free(list);
}

/* ---- opening and closing ---- */

/* A damaged file is listed, too, so that its guest learns why it stays off. */
static void load_whole(struct saved_guests *s, struct saved_entry *e)
{
    struct saved_seal seal;
    struct saved_head head;
    struct stat st;
    char why[SAVED_WHY];
    int fd = openat(s->folder, WHOLE(&e->listed.uuid), O_RDONLY | O_CLOEXEC);

    e->is_partial = false;
    if (fd >= 0 && !saved_file_open(fd, &seal, &head, why))
        fill_entry(e, &seal, &head);
    else if (fd >= 0 && !fstat(fd, &st))
        e->listed.file_bytes = (uint64_t)st.st_size;
    file_close(fd);
}

static void load_entry(struct saved_guests *s, const char *name)
{
    char text[VI_ID_TEXT];
    struct vi_id uuid;

    snprintf(text, sizeof text, "%s", name);
    if (vi_id_parse(&uuid, text) || (strcmp(name, WHOLE(&uuid)) && strcmp(name, PARTIAL(&uuid))))
        return;

    struct saved_entry *e = saved_entry_of(s, &uuid);
    if (!e && !(e = add_entry(s, &uuid)))
        vi_log(VI_LOG_WARN, "saved", "%s/%s is ignored: there are too many", s->path, name);
    else if (!strcmp(name, WHOLE(&uuid)))
        load_whole(s, e);
}

void saved_release(struct saved_guests *s)
{
    if (--s->references)
        return;
    while (s->entries)
        saved_entry_drop(s, &s->entries->listed.uuid);
    file_close(s->folder);
    free(s->path);
    free(s->space_file);
    free(s);
}

static void on_first_list(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct saved_guests *s = arg;

    if (!err)
        saved_seen(s, s->opened_at, guests, n);
    saved_release(s);
}

/* A new folder's own name must outlast a power cut, too. */
static int open_folder(const char *path)
{
    const bool is_new = !mkdir(path, 0700);
    int parent = is_new ? open(PATH_OF("%s/..", path), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

    if (parent >= 0)
        (void)fsync(parent);
    file_close(parent);
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

struct saved_guests *saved_open(uv_loop_t *loop, const struct saved_config *config)
{
    struct saved_guests *s = malloc(sizeof *s);

    if (!s)
        return NULL;
    *s = (struct saved_guests){.loop = loop,
                               .hv = config->hypervisor,
                               .disks = config->disks,
                               .path = strdup(config->folder),
                               .space_file = config->space_file ? strdup(config->space_file) : NULL,
                               .folder = open_folder(config->folder),
                               .references = 1};
    if (!s->path || s->folder < 0) {
        saved_release(s);
        return NULL;
    }

    load_rates(s);
    EACH_NAME (f, s->path)
        load_entry(s, f.name);
    s->opened_at = vi_clock_boottime();
    if (s->entries && !s->hv->ops->list(s->hv, on_first_list, s))
        s->references++;
    return s;
}

void saved_close(struct saved_guests *s)
{
    if (!s)
        return;
    s->is_closing = true;
    saved_tasks_cancel(s);
    saved_release(s);
}
