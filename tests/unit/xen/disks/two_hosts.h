/* Two hosts with plain files in one process, and how a test asks them. */
#ifndef TESTS_UNIT_TWO_HOSTS_H
#define TESTS_UNIT_TWO_HOSTS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "tests/unit/folder.h"
#include "xen/disks/host/host.h"

#define SECTORS 4096 /* 2 MiB: 64 regions */
#define WAIT_MS 20000

struct result {
    unsigned done, told;
    int err;
    char why[256];
    unsigned n;
    struct disk_info disks[8];
    uint64_t room, in_sync, to_copy;
};

static uv_loop_t loop;
static char base[64], images_dir[96], adopt_dir[96];
static struct disks *hosts[2];
static const struct vi_id disk = {.b = {0xd1}}, other = {.b = {0xd2}}, out = {.b = {0x71}},
                          back = {.b = {0x72}};

static void on_done(void *arg, int err, const char *detail)
{
    struct result *r = arg;
    r->done++;
    r->err = err;
    snprintf(r->why, sizeof r->why, "%s", detail);
}

static inline void on_list(void *arg, int err, const char *detail, const struct disk_info *d,
                           unsigned n, const struct disk_space *space)
{
    struct result *r = arg;
    on_done(arg, err, detail);
    r->n = n;
    r->room = space->room;
    for (unsigned i = 0; i < n && i < 8; i++)
        r->disks[i] = d[i];
}

static inline void on_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    struct result *r = arg;
    assert_int_equal(r->done, 0);
    assert_true(in_sync <= sectors && to_copy <= sectors);
    r->told++;
    r->in_sync = in_sync;
    r->to_copy = to_copy;
}

static void on_late(uv_timer_t *t)
{
    *(bool *)t->data = true;
}

static void run_until(const struct result *r, unsigned ms)
{
    bool late = false;
    uv_timer_t t;
    uv_timer_init(&loop, &t);
    t.data = &late;
    uv_timer_start(&t, on_late, ms, 0);
    while (!r->done && !late)
        uv_run(&loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&t, NULL);
    uv_run(&loop, UV_RUN_NOWAIT);
}

static void until(const struct result *r)
{
    run_until(r, WAIT_MS);
    assert_int_equal(r->done, 1);
}

/* Asks, waits, and gives the answer. */
#define ASK(r, call) (memset(&(r), 0, sizeof(r)), assert_int_equal((call), 0), until(&(r)), (r).err)

static void open_host(int i)
{
    char folder[96], why[256] = "";
    const char *adopt[] = {adopt_dir}, *images[] = {images_dir};
    struct disk_host_config c = {.folder = folder,
                                 .adopt_folders = adopt,
                                 .n_adopt_folders = 1,
                                 .image_folders = images,
                                 .n_image_folders = 1,
                                 .files = true};
    snprintf(folder, sizeof folder, "%s/host%d", base, i);
    hosts[i] = disk_host_open(&loop, &c, why, sizeof why);
    if (!hosts[i])
        fail_msg("%s", why);
}

static void close_host(int i)
{
    hosts[i]->ops->close(hosts[i]);
    hosts[i] = NULL;
}

static int set_up(void **state)
{
    (void)state;
    assert_true(sodium_init() >= 0);
    strcpy(base, "/tmp/violin-disk-host.XXXXXX");
    assert_non_null(mkdtemp(base));
    snprintf(images_dir, sizeof images_dir, "%s/images", base);
    snprintf(adopt_dir, sizeof adopt_dir, "%s/adopt", base);
    assert_int_equal(mkdir(images_dir, 0700) | mkdir(adopt_dir, 0700), 0);
    uv_loop_init(&loop);
    open_host(0);
    open_host(1);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++)
        if (hosts[i])
            close_host(i);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    folder_remove(base);
    return 0;
}

/* ---- helpers */

static inline void file_of(int host, const struct vi_id *id, char path[160])
{
    char text[VI_ID_TEXT];
    snprintf(path, 160, "%s/host%d/%s.img", base, host, vi_id_format(id, text));
}

static inline void write_at(const char *path, uint64_t at, uint8_t value)
{
    uint8_t data[4096];
    int fd = open(path, O_RDWR | O_CLOEXEC);
    memset(data, value, sizeof data);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, data, sizeof data, (off_t)at), sizeof data);
    close(fd);
}

static inline bool equal(const char *a, const char *b)
{
    static uint8_t x[SECTORS * 512], y[SECTORS * 512];
    int fa = open(a, O_RDONLY | O_CLOEXEC), fb = open(b, O_RDONLY | O_CLOEXEC);
    bool is = read(fa, x, sizeof x) == sizeof x && read(fb, y, sizeof y) == sizeof y &&
              memcmp(x, y, sizeof x) == 0;
    close(fa);
    close(fb);
    return is;
}

static inline void pair(int fds[2])
{
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
}

static inline enum disk_kind kind_at(int host, const struct vi_id *id)
{
    struct result r;
    assert_int_equal(ASK(r, hosts[host]->ops->list(hosts[host], on_list, &r)), 0);
    for (unsigned i = 0; i < r.n; i++)
        if (vi_id_equal(&r.disks[i].record.id, id))
            return r.disks[i].record.kind;
    return (enum disk_kind) - 1;
}

#endif
