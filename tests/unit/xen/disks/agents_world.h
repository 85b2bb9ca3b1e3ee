/* Two agents' disks over the device mapper of one kernel, and how a probe asks them. */
#ifndef TESTS_UNIT_AGENTS_WORLD_H
#define TESTS_UNIT_AGENTS_WORLD_H

#include <signal.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <uv.h>

#include "tests/unit/xen/disks/disk_world.h"
#include "xen/disks/host/host.h"
#include "xen/disks/internal.h"

#define LASTING "/dev/lasting"

struct result {
    bool done;
    int err;
    char why[256];
    uint64_t to_copy;
    unsigned n;
    struct disk_info disks[12];
};

static uv_loop_t loop;
static char folder[64];
static struct disks *hosts[2];
static const char *const names[2] = {"host-a",
                                     "host-b"}; /* one kernel: no two devices of one name */
static const struct vi_id disk = {.b = {0xd1}};
static uint64_t sectors;
static double patience = 300; /* seconds that an answer may take */

/* ---- asking */

static inline void on_done(void *arg, int err, const char *detail)
{
    struct result *r = arg;
    r->done = true;
    r->err = err;
    snprintf(r->why, sizeof r->why, "%s", detail);
}

static inline void on_list(void *arg, int err, const char *detail, const struct disk_info *d,
                           unsigned n, const struct disk_space *space)
{
    struct result *r = arg;
    (void)space;
    on_done(arg, err, detail);
    r->n = n;
    for (unsigned i = 0; i < n && i < 12; i++)
        r->disks[i] = d[i];
}

static inline void on_progress(void *arg, uint64_t in_sync, uint64_t of, uint64_t to_copy)
{
    (void)in_sync;
    (void)of;
    ((struct result *)arg)->to_copy = to_copy;
}

static inline void on_timer(uv_timer_t *t)
{
    *(bool *)t->data = true;
}

/* Until it is done, or so many seconds. */
static inline bool wait_for(const struct result *r, double s)
{
    bool late = false;
    uv_timer_t t;
    uv_timer_init(&loop, &t);
    t.data = &late;
    uv_timer_start(&t, on_timer, (uint64_t)(s * 1000), 0);
    while (!(r && r->done) && !late)
        uv_run(&loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&t, NULL);
    uv_run(&loop, UV_RUN_NOWAIT);
    return r && r->done;
}

static inline int answer(int err, struct result *r)
{
    if (!err && !wait_for(r, patience))
        err = VI_ETIMEDOUT;
    return err ? err : r->err;
}

#define ASK(r, call) (memset(&(r), 0, sizeof(r)), answer((call), &(r)))

static inline void host_open(int i)
{
    char path[128], why[256] = "";
    const char *adopt[] = {"/dev", "/tmp/raw"};
    struct disk_host_config c = {.folder = path, .adopt_folders = adopt, .n_adopt_folders = 2};
    snprintf(path, sizeof path, "%s/%s", folder, names[i]);
    hosts[i] = disk_host_open(&loop, &c, why, sizeof why);
    must(hosts[i] ? 0 : VI_EIO, "host", why);
}

static inline void note_handle(uv_handle_t *handle, void *is_open)
{
    for (int i = 0; i < 2; i++)
        ((bool *)is_open)[i] |= handle->data == hosts[i];
}

static inline bool has_handles(int i)
{
    bool is_open[2] = {false};
    uv_walk(&loop, note_handle, is_open);
    return is_open[i];
}

/* Waits for the agent's end: until then its threads still change the devices. */
static inline void host_close(int i)
{
    hosts[i]->ops->close(hosts[i]);
    while (has_handles(i))
        wait_for(NULL, 0.005);
    hosts[i] = NULL;
}

static inline void device(int i, bool arriving, char path[DISK_PATH])
{
    char why[256] = "";
    must(disk_host_device(hosts[i], &disk, arriving, path, why, sizeof why), "device", why);
}

static inline void said(const char *scenario, bool good, const char *why)
{
    printf("{\"scenario\": \"%s\", \"good\": %s, \"why\": \"%s\"}\n", scenario,
           good ? "true" : "false", why);
    fflush(stdout);
}

/* ---- standby copies */

static inline int step(int host, const struct vi_id *copy, const struct vi_id *id,
                       enum disk_step which)
{
    struct result r;
    return ASK(r, hosts[host]->ops->standby_step(hosts[host], copy, id, which, on_done, &r));
}

/* Makes a whole standby copy on the other host. data[0] and signs[0] are the source's ends. Returns
 * how many sectors had to be copied. */
static inline uint64_t make_whole(int from, const struct vi_id *copy, const struct vi_id *id,
                                  uint64_t size, const int data[2], const int signs[2],
                                  struct result *served)
{
    struct disks *a = hosts[from], *b = hosts[1 - from];
    struct result r;
    *served = (struct result){0};
    must(ASK(r, b->ops->standby_place(b, copy, id, names[1 - from], size, 1, "", on_done, &r)),
         "make", r.why);
    must(b->ops->standby_serve(b, copy, id, data[1], signs[1], on_done, served), "serve", "");
    must(ASK(r, a->ops->standby_mirror(a, copy, id, data[0], signs[0], on_progress, on_done, &r)),
         "mirror", r.why);
    must(step(from, copy, id, DISK_STEP_HOLD), "hold", "");
    return r.to_copy;
}

/* Takes the words FOLDER MIB. */
static inline void begin_world(int argc, char **argv)
{
    signal(SIGPIPE, SIG_IGN);
    if (argc < 3 || atoi(argv[2]) < 1)
        exit(2);
    snprintf(folder, sizeof folder, "%s", argv[1]);
    sectors = (uint64_t)atoi(argv[2]) * 2048;
    writer.blocks = (unsigned)(sectors / 8);
    writer.table = calloc(writer.blocks, sizeof *writer.table);
}

static inline void open_hosts(void)
{
    uv_loop_init(&loop);
    host_open(0);
    host_open(1);
}

/* Has both agents do this in a process of their own, which then waits to be killed. Call it before
 * there are threads. */
static inline pid_t agents_apart(void (*work)(void))
{
    int ready[2];
    char byte;
    pid_t pid;
    if (pipe(ready) || (pid = fork()) < 0)
        exit(1);
    if (pid == 0) {
        open_hosts();
        work();
        if (write(ready[1], "x", 1) == 1)
            pause();
        _exit(1);
    }
    close(ready[1]);
    must(read(ready[0], &byte, 1) == 1 ? 0 : VI_EIO, "the agents' process ended", "");
    close(ready[0]);
    return pid;
}

static inline void kill_agents(pid_t pid)
{
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
}

static inline void remove_both(const struct vi_id *id)
{
    struct result r;
    for (int i = 0; i < 2; i++)
        must(ASK(r, hosts[i]->ops->remove(hosts[i], id, on_done, &r)), "remove", r.why);
}

static inline int end_world(void)
{
    host_close(0);
    host_close(1);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop) ? 1 : 0;
}

#endif
