/* Guests that the agent has suspended or restored, and that don't run again yet.
 *
 * Their bridge may cease to be declared meanwhile. The peer may still let them run or destroy them,
 * and do nothing else: otherwise they would stand still on both hosts for ever. A file tells the
 * next agent. Its folder belongs to the peer's user, so it counts only if an agent has written it.
 */
#include "peer/root/agent/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/codec.h"
#include "peer/base/file.h"
#include "peer/base/log.h"

#define FILE_NAME "agent.unfinished"
#define FILE_MOST (32 * (HV_GUESTS_MAX + 1))
/* A guest that runs may still obey a request to suspend whose sender has ended. */
#define MAY_STILL_STOP (1 * VI_MIN)

/* clang-format off */
static const struct codec codec = CODEC(agent_unfinished, FILE_MOST, F_TUPLE(
    F_VERSION(1),
    F_LIST(agent_unfinished, guest, n, F_TUPLE(
        F_BYTES(agent_unfinished, guest[0].uuid),
        F_ANY(agent_unfinished, guest[0].domid),
        F_BOOL(agent_unfinished, guest[0].restored)))));
/* clang-format on */

/* ---- the file ---- */

static void path_of(const struct agent *a, char *out, size_t cap)
{
    snprintf(out, cap, "%s/" FILE_NAME, a->options->run_dir);
}

static void save(const struct agent *a)
{
    uint8_t b[FILE_MOST];
    char path[512];
    size_t len;

    path_of(a, path, sizeof path);
    if (!a->unfinished.n)
        (void)unlink(path);
    else if (codec_encode_len(&codec, &a->unfinished, b, sizeof b, &len) ||
             file_replace(path, b, len, 0))
        vi_log(VI_LOG_WARN, "agent", "can't write %s: %s; check run-dir", path, strerror(errno));
}

void agent_unfinished_load(struct agent *a)
{
    struct agent_unfinished *all = &a->unfinished;
    uint8_t b[FILE_MOST];
    char path[512];
    struct stat st;
    size_t len = 0;
    int fd;

    path_of(a, path, sizeof path);
    fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return;
    if (!fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_uid == geteuid())
        len = file_read(fd, b, sizeof b);
    close(fd);

    if (codec_decode(&codec, all, b, len)) {
        all->n = 0;
        vi_log(VI_LOG_WARN, "agent",
               "%s is ignored: it is damaged, or no root process has written it", path);
    }
    for (unsigned i = 0; i < all->n; i++)
        all->guest[i].since = vi_clock_boottime();
}

/* ---- jobs ---- */

void agent_unfinished_begin(const struct agent_job *j)
{
    struct agent_unfinished *all = &j->a->unfinished;
    bool restored = j->q.method == AGENT_RESTORE;
    if (all->n == HV_GUESTS_MAX)
        return;

    all->guest[all->n++] =
        (struct unfinished_guest){.uuid = restored ? j->q.description.uuid : j->q.uuid,
                                  .domid = restored ? 0 : j->q.domid,
                                  .restored = restored,
                                  .job = j};
    save(j->a);
}

static struct unfinished_guest *of_job(const struct agent_job *j)
{
    struct agent_unfinished *all = &j->a->unfinished;
    for (struct unfinished_guest *u = all->guest; u < all->guest + all->n; u++)
        if (u->job == j)
            return u;
    return NULL;
}

void agent_unfinished_restored(const struct agent_job *j, uint32_t domid)
{
    struct unfinished_guest *u = of_job(j);
    if (!u)
        return;

    u->domid = domid;
    save(j->a);
}

void agent_unfinished_job_ends(const struct agent_job *j)
{
    struct agent_unfinished *all = &j->a->unfinished;
    struct unfinished_guest *u = of_job(j);
    if (!u)
        return;

    u->job = NULL;
    u->since = vi_clock_boottime();
    if (!u->domid) { /* nothing was restored */
        *u = all->guest[--all->n];
        save(j->a);
    }
}

/* ---- the list ---- */

/* An agent that ends during a restore hasn't learnt the new domain's id. */
static bool is_it(const struct unfinished_guest *u, const struct hv_guest *g)
{
    return vi_id_equal(&u->uuid, &g->uuid) && (u->domid ? u->domid == g->domid : g->incoming);
}

/* False: there is nothing left to finish. */
static bool look(struct unfinished_guest *u, const struct hv_guest *guests, unsigned n)
{
    u->waiting = 0;
    for (const struct hv_guest *g = guests; g < guests + n; g++) {
        if (!is_it(u, g))
            continue;
        if (g->state == HV_RUNNING)
            return !u->restored && vi_clock_boottime() - u->since < MAY_STILL_STOP;
        u->waiting = g->domid;
        return true;
    }
    return false;
}

void agent_unfinished_seen(struct agent *a, const struct hv_guest *guests, unsigned n)
{
    struct agent_unfinished *all = &a->unfinished;
    unsigned had = all->n;

    for (unsigned i = all->n; i-- > 0;)
        if (!look(&all->guest[i], guests, n) && !all->guest[i].job)
            all->guest[i] = all->guest[--all->n];
    if (all->n != had)
        save(a);
}

bool agent_unfinished_allows(const struct agent_job *j)
{
    const struct agent_unfinished *all = &j->a->unfinished;
    const struct agent_request *q = &j->q;
    if (q->method != AGENT_RESUME && q->method != AGENT_UNPAUSE && q->method != AGENT_DESTROY)
        return false;

    for (const struct unfinished_guest *u = all->guest; u < all->guest + all->n; u++)
        if (u->waiting && u->waiting == q->domid && vi_id_equal(&u->uuid, &q->uuid))
            return true;
    return false;
}
