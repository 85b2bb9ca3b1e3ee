/* The machines of a week, and their disks. See machine.h. */
#include "tests/sim/weeks/machine.h"

#include <glob.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <fcntl.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc.h"

#define RESTART_AFTER   (2 * VI_SEC) /* of a daemon that has ended by itself */
#define COMMAND_LONGEST (2 * VI_MIN)
#define COMMAND_TEXT    300
#define COMMAND_WORDS   16
#define FILE_PATH       (2 * MACHINE_PATH)

struct machine machines[MACHINES];

static struct machine *machine_here(void)
{
    return &machines[process_here()->host->n];
}

/* ---- the daemon and the hypervisor, as the test sees them ---- */

STAND_IN(int, daemon_rpc_open, struct daemon *d, const struct rpc_entry *methods, char *why,
         size_t cap)
{
    machine_here()->d = d;
    return __real_daemon_rpc_open(d, methods, why, cap);
}

STAND_IN(void, daemon_rpc_close, struct daemon *d)
{
    machine_here()->d = NULL;
    __real_daemon_rpc_close(d);
}

bool machine_is_up(const struct machine *m)
{
    return m && m->host->daemon && m->d;
}

STAND_IN(struct sim_model *, sim_model_new, const struct sim_host_config *cfg, vi_time now)
{
    return machine_here()->guests = __real_sim_model_new(cfg, now);
}

STAND_IN(int, sim_model_build, struct sim_model *model, const struct hv_description *d,
         const char *outside, const char *netns_prefix, bool create, uint32_t *domid,
         const char **why)
{
    int err = __real_sim_model_build(model, d, outside, netns_prefix, create, domid, why);

    if (create && !err)
        machine_starts_guest(machine_here(), d);
    return err;
}

const struct sim_guest *machine_guest(const struct machine *m, const struct vi_id *uuid)
{
    return m->guests ? sim_model_by_uuid(m->guests, uuid) : NULL;
}

/* ---- disks ---- */

/* Makes the store's writes fail while the machine's disk is full. */
static struct store *on_disk(struct store *s)
{
    store_fail_after(s, machine_here()->host->is_disk_full);
    return s;
}

STAND_IN(int, store_put, struct store *s, enum store_kind kind, const struct vi_id *key,
         const void *value, size_t len)
{
    return __real_store_put(on_disk(s), kind, key, value, len);
}

STAND_IN(int, store_delete, struct store *s, enum store_kind kind, const struct vi_id *key)
{
    return __real_store_delete(on_disk(s), kind, key);
}

STAND_IN(int, store_set_number, struct store *s, const char *name, int64_t value)
{
    return __real_store_set_number(on_disk(s), name, value);
}

STAND_IN(int, store_history_add, struct store *s, vi_time wall, const void *record, size_t len)
{
    return __real_store_history_add(on_disk(s), wall, record, len);
}

STAND_IN(int, store_begin, struct store *s)
{
    return __real_store_begin(on_disk(s));
}

STAND_IN(int, store_journal_put, struct store *s, const struct vi_id *handover, const void *record,
         size_t len)
{
    return __real_store_journal_put(on_disk(s), handover, record, len);
}

STAND_IN(int, store_journal_forget, struct store *s, const struct vi_id *handover)
{
    return __real_store_journal_forget(on_disk(s), handover);
}

static void copy_file(const char *from, const char *to_dir)
{
    char to[FILE_PATH];

    snprintf(to, sizeof to, "%s%s", to_dir, strrchr(from, '/'));
    int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (sendfile(out, in, NULL, INT32_MAX) < 0)
        abort();
    close(in);
    close(out);
}

/* Copies the files of `dir` that match the pattern into `to_dir`, or deletes them if that is NULL.
 */
static void each_file(const char *dir, const char *pattern, const char *to_dir)
{
    char path[FILE_PATH];
    struct stat st;
    glob_t found;

    snprintf(path, sizeof path, "%s/%s", dir, pattern);
    if (glob(path, 0, NULL, &found))
        return;
    for (char **file = found.gl_pathv; *file; file++) {
        if (stat(*file, &st) || !S_ISREG(st.st_mode))
            continue;
        if (to_dir)
            copy_file(*file, to_dir);
        else
            unlink(*file);
    }
    globfree(&found);
}

void machine_wipe_disk(const char *dir)
{
    (void)mkdir(dir, 0700);
    each_file(dir, "*", NULL);
}

void machine_copy_disk(const char *from, const char *to)
{
    machine_wipe_disk(to);
    each_file(from, "*", to);
}

/* ---- power ---- */

void machine_start(struct machine *m)
{
    if (m->host->daemon)
        return;

    m->d = NULL;
    m->started++;
    host_start(m->host);
}

void machine_power_off(struct machine *m)
{
    host_power_off(m->host);
    m->guests = NULL;
    each_file(m->host->dir, "sim/guests/*", NULL);
    each_file(m->host->dir, "sim/boot*", NULL);
}

static void *restart(void *machine)
{
    struct machine *m = machine;

    task_sleep(RESTART_AFTER);
    if (m->host->has_power)
        machine_start(m);
    return NULL;
}

void lab_tell_end(const struct host *h, const char *role, int status)
{
    if (!h->agent) {
        fprintf(stderr, "the %s of %s has ended with %d\n", role, h->name, status);
        abort();
    }
    machines[h->n].ended_with = status;
    (void)task_begin(&lab.self, restart, &machines[h->n]);
}

/* ---- commands ---- */

bool machine_violin(struct machine *m, char output[MACHINE_OUTPUT], const char *format, ...)
{
    char line[COMMAND_TEXT], *rest = line, *words[COMMAND_WORDS + 1] = {0}, *said;
    va_list list;

    va_start(list, format);
    vsnprintf(line, sizeof line, format, list);
    va_end(list);
    for (unsigned n = 0; rest && n < COMMAND_WORDS; n++)
        words[n] = strsep(&rest, " ");

    int status = command_run(m->host, words, NULL, COMMAND_LONGEST, &said);
    if (output)
        snprintf(output, MACHINE_OUTPUT, "%s", said);
    if (status)
        vi_log(VI_LOG_INFO, "week", "`violin %s` fails on %s: %s", words[0], m->name, said);
    free(said);
    return status == 0;
}

bool machine_xl(struct machine *m, const char *format, ...)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    char line[COMMAND_TEXT];
    va_list list;

    va_start(list, format);
    vsnprintf(line, sizeof line, format, list);
    va_end(list);
    snprintf(a.sun_path, sizeof a.sun_path, "%.90s/sim/sim.sock", m->host->dir);

    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool has_answered = !connect(fd, (struct sockaddr *)&a, sizeof a) &&
                        file_send_all(fd, line, strlen(line)) && file_send_all(fd, "\n", 1) &&
                        recv(fd, line, sizeof line, 0) > 0;
    close(fd);
    return has_answered && line[0] == 'o'; /* `ok` or `error` */
}

/* ---- all of them ---- */

static FILE *create_in(const char *dir, const char *name)
{
    char path[FILE_PATH];

    snprintf(path, sizeof path, "%s/%s", dir, name);
    return must_have(fopen(path, "w"));
}

static void install(const char *dir)
{
    static const char *const folders[][2] = {{"state-dir", "state"},
                                             {"agent-dir", "agent"},
                                             {"run-dir", "run"},
                                             {"simulated-dir", "sim"}};
    char path[FILE_PATH];

    (void)mkdir(dir, 0700);
    FILE *f = create_in(dir, "violin.conf");
    for (unsigned i = 0; i < ARRAY_SIZE(folders); i++) {
        snprintf(path, sizeof path, "%s/%s", dir, folders[i][1]);
        (void)mkdir(path, 0700);
        fprintf(f, "%s = \"%s\"\n", folders[i][0], path);
    }
    fprintf(f,
            "socket = \"%s/run/violin.sock\"\nuser = \"root\"\ngroup = \"root\"\n"
            "hypervisor = \"simulated\"\nmode = \"auto\"\n"
            "probe-interval = 10000\noverlay-threads = 1\nevents-kept = 50\n",
            dir);
    fclose(f);

    f = create_in(dir, "sim/host.conf");
    fputs("cpus=4 memory=16384 dom0=1024\n", f);
    fclose(f);
}

void machines_open(const char *dir)
{
    char name[8], own[HOST_PATH];

    for (unsigned n = 0; n < MACHINES; n++) {
        snprintf(name, sizeof name, "h%u", n + 1);
        snprintf(own, sizeof own, "%s/%s", dir, name);
        install(own);

        struct host *h = host_add(name, own);
        machines[n] = (struct machine){.host = h, .n = n, .name = h->name};
        snprintf(machines[n].dir, sizeof machines[n].dir, "%s/state", own);
    }
}

bool machines_close(void)
{
    bool have_stopped = true;

    for (struct machine *m = machines; m < machines + MACHINES; m++)
        have_stopped &= host_stop(m->host);
    return have_stopped;
}
