/* What a simulated daemon leaves behind and what it answers: the journal's thread, the control
 * socket, and the store. Nothing that a dead process still does reaches its disk. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "peer/base/err.h"
#include "peer/base/stall.h"
#include "peer/base/wire.h"
#include "peer/daemon/core/journal.h"
#include "tests/sim/machines/machine.h"

/* Makes its writes fail while the machine's disk is full. */
static struct store *on_disk(struct store *s)
{
    store_fail_after(s, process_here()->m->disk_full);
    return s;
}

/* ---- the journal: a record is on the disk after some milliseconds ---- */

#define WRITE_TAKES (8 * VI_MSEC)

struct journal {
    struct store *store;
    journal_done *done;
    void *arg;
};

struct entry {
    struct journal *j;
    uint64_t handle;
    struct vi_id handover;
    bool forget;
    size_t len;
    uint8_t record[];
};

STAND_IN(struct journal *, journal_open, uv_loop_t *loop, const char *dir, journal_done *done,
         void *arg, char *why, size_t cap)
{
    struct journal *j = zeroed(1, sizeof *j);
    (void)loop;
    *j = (struct journal){store_open(dir, why, cap), done, arg};
    if (j->store)
        return j;
    free(j);
    return NULL;
}

STAND_IN(void, journal_close, struct journal *j)
{
    if (!j)
        return;
    process_drop(process_here(), j);
    store_close(j->store);
    free(j);
}

static void written(void *arg, bool gone)
{
    struct entry *e = arg;
    struct journal *j = e->j;
    int err = 0;
    if (!gone)
        err = e->forget ? store_journal_forget(on_disk(j->store), &e->handover)
                        : store_journal_put(on_disk(j->store), &e->handover, e->record, e->len);
    if (!gone && !e->forget)
        j->done(j->arg, e->handle, err, err ? store_error(j->store) : "");
    free(e);
}

static int put(struct journal *j, uint64_t handle, const struct vi_id *handover, const void *record,
               size_t len, bool forget)
{
    struct entry *e = zeroed(1, sizeof *e + len);
    e->j = j;
    e->handle = handle;
    e->handover = *handover;
    e->forget = forget;
    e->len = len;
    if (len)
        memcpy(e->record, record, len);
    process_later(WRITE_TAKES, written, e, j);
    return 0;
}

STAND_IN(int, journal_put, struct journal *j, uint64_t handle, const struct vi_id *handover,
         const void *record, size_t len)
{
    return len > STORE_RECORD_MAX ? VI_EINVAL : put(j, handle, handover, record, len, false);
}

STAND_IN(void, journal_forget, struct journal *j, const struct vi_id *handover)
{
    (void)put(j, 0, handover, NULL, 0, true);
}

/* ---- the store ---- */

STAND_IN(int, store_put, struct store *s, enum store_kind kind, const struct vi_id *key,
         const void *value, size_t len)
{
    return process_here()->dead ? 0 : __real_store_put(on_disk(s), kind, key, value, len);
}

STAND_IN(int, store_delete, struct store *s, enum store_kind kind, const struct vi_id *key)
{
    return process_here()->dead ? 0 : __real_store_delete(on_disk(s), kind, key);
}

STAND_IN(int, store_set_number, struct store *s, const char *name, int64_t value)
{
    return process_here()->dead ? 0 : __real_store_set_number(on_disk(s), name, value);
}

STAND_IN(int, store_history_add, struct store *s, vi_time wall, const void *record, size_t len)
{
    return process_here()->dead ? 0 : __real_store_history_add(on_disk(s), wall, record, len);
}

STAND_IN(int, store_begin, struct store *s)
{
    return __real_store_begin(on_disk(s));
}

STAND_IN(int, statvfs, const char *path, struct statvfs *v)
{
    (void)path;
    *v = (struct statvfs){.f_frsize = 4096, .f_bavail = process_here()->m->disk_full ? 0 : 1 << 24};
    return 0;
}

/* These disks never stall. */
STAND_IN(struct stall *, stall_open, const char *dir)
{
    (void)dir;
    return NULL;
}

/* ---- the control socket ---- */

STAND_IN(struct rpc *, rpc_open, uv_loop_t *loop, const char *path, const char *group,
         const struct rpc_entry *table, struct daemon *d, char *why, size_t why_cap)
{
    (void)loop, (void)path, (void)group, (void)why, (void)why_cap;
    process_here()->methods = table;
    process_here()->methods_arg = d;
    return (struct rpc *)process_here();
}

STAND_IN(struct rpc *, rpc_open_guarded, uv_loop_t *loop, const char *path,
         const struct rpc_guard *guard, const struct rpc_entry *table, struct daemon *d, char *why,
         size_t why_cap)
{
    (void)loop, (void)path, (void)guard, (void)table, (void)d, (void)why, (void)why_cap;
    return (struct rpc *)process_here();
}

STAND_IN(void, rpc_close, struct rpc *r)
{
    (void)r;
    process_here()->methods = NULL;
}

STAND_IN(bool, rpc_has_followers, const struct rpc *r)
{
    (void)r;
    return false;
}

static void answered(void *arg, int err, const void *bytes, size_t len)
{
    struct rpc_answer *a = arg;
    a->there = true;
    a->code = err;
    if (err) {
        snprintf(a->text, sizeof a->text, "%.*s", (int)len, (const char *)bytes);
        return;
    }

    a->len = len;
    a->result = must_have(malloc(len));
    memcpy(a->result, bytes, len);
}

static size_t encode(uint8_t *out, size_t cap, va_list ap)
{
    const char *word[16];
    struct vi_writer w;
    unsigned n = 0;
    while (n < 16 && (word[n] = va_arg(ap, const char *)))
        n++;
    vi_writer_init(&w, out, cap);
    vi_write_map(&w, n / 2);
    for (unsigned i = 0; i < n; i++)
        vi_write_str(&w, word[i]);
    return w.len;
}

void machine_command(struct machine *m, struct rpc_answer *a, const char *method, ...)
{
    struct machine *here = m->all->here;
    uint8_t params[1024];
    size_t len;
    va_list ap;
    memset(a, 0, sizeof *a);
    va_start(ap, method);
    len = encode(params, sizeof params, ap);
    va_end(ap);
    if (!machine_is_up(m)) {
        a->there = true;
        a->code = VI_EIO;
        snprintf(a->text, sizeof a->text, "the peer doesn't run");
        return;
    }
    m->all->here = m;
    rpc_run(rpc_find(m->p->methods, method), m->p->methods_arg, params, len, answered, a);
    m->all->here = here;
    machine_wake(m);
}

void rpc_answer_free(struct rpc_answer *a)
{
    free(a->result);
    a->result = NULL;
}
