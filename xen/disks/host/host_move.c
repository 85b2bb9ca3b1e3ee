/* The thread that moves a disk into the pool. It is a migration's mirror whose other end is on this
 * host, and which ends with disk_store_switch(). See disks.h. */
#include <string.h>
#include <sys/socket.h>

#include "peer/base/fail.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/internal.h"

#define WHY (DISK_WHY - DISK_NAME - 8)

struct server {
    int fd, err;
    struct disk_place volume;
    uint64_t sectors;
    char why[WHY];
};

/* The draft has the disk's sector size already. */
static int take_any_size(void *arg, unsigned size, char *why, size_t cap)
{
    (void)arg, (void)size, (void)why, (void)cap;
    return 0;
}

static void *serve(void *arg)
{
    struct server *s = arg;
    const struct disk_target to = {.path = s->volume.path,
                                   .sectors = s->sectors,
                                   .thin = true,
                                   .pooled = s->volume.path,
                                   .sized = take_any_size};

    s->err = disk_serve(s->fd, &to, s->why, sizeof s->why);
    shutdown(s->fd, SHUT_RDWR);
    disk_drop_cache(s->volume.path);
    return NULL;
}

/* Has store_lock when it is called and when it returns: a suspended guest must not wait for it. */
int disk_way_copy_and_switch(struct disk_way *w, struct pool_move *m, char *why, size_t cap)
{
    struct disk_host *h = w->host;
    struct server s = {w->hashes, .volume = disk_store_outside(h->store, &m->draft),
                       .sectors = w->sectors};
    enum disk_copy_state state = DISK_COPY_BUSY;
    pthread_t thread;

    if (disk_thread(&thread, serve, &s))
        return vi_fail(VI_ENOMEM, why, cap, "the root process has no thread left");

    disk_turn_end(h);
    int err = disk_copy_begin(w->copy, -1, why, cap);
    while (!err && state != DISK_COPY_WHOLE)
        err = disk_copy_step(w->copy, &state, why, cap);
    disk_drop_cache(s.volume.path); /* writes most of it out before the guest has to wait */
    disk_turn_begin_for(h, &w->id);

    if (err || (err = disk_copy_finish(w->copy, why, cap)))
        shutdown(w->fd, SHUT_RDWR);
    pthread_join(thread, NULL);

    if (s.err == VI_EFULL)
        err = vi_fail(VI_EFULL, why, cap, "`disk-pool` is nearly full");
    else if (s.err && !err)
        err = vi_fail(s.err, why, cap, "%s", s.why);
    if (!err)
        err = disk_store_switch(h->store, m, why, cap);
    disk_copy_end(w->copy);
    disk_way_note_failure(w);
    return err;
}

void *disk_way_run_move(void *way)
{
    struct disk_way *w = way;
    struct disk_host *h = w->host;
    char why[WHY] = "", named[DISK_WHY];
    struct home_entries entries;
    struct pool_move m;

    disk_host_entries(h, &entries);
    disk_turn_begin_for(h, &w->id);
    int err = disk_store_begin_move(
        h->store, &m, &w->id, w->forced ? DISK_PROPERTIES : entries.declared, named, sizeof named);
    if (!err) {
        err = h->devices->move(w, &m, why, sizeof why);
        snprintf(named, sizeof named, "disk %s: %s", w->name, why);
        disk_store_end_move(h->store, &m);
        disk_host_look(h);
    }
    disk_turn_end(h);

    disk_way_tell_end(w, err, err ? named : "");
    return NULL;
}
