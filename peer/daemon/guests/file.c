/* A guest's own file goes with it (xen/xl_file.h).
 *
 * When a handover begins, the source's agent reads the file, and the destination fetches it while
 * the guest is copied. A standby fetches it, too. Nothing waits for that: a guest can do without
 * its file. Each host stores it as long as it remembers the guest, so it is still there when the
 * guest comes back from a host that knows nothing of files. */
#include "peer/daemon/guests/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/guests/file_wire.h"
#include "peer/daemon/guests/config.h"

#define JOBS_MAX    (2 * HV_GUESTS_MAX)
#define ASK_AGAIN   (200 * VI_MSEC) /* and twice as long each time */
#define ASK_LATEST  (10 * VI_SEC)
#define ASK_FOR     (5 * VI_MIN)
#define READ_COUNTS (30 * VI_SEC) /* so long a file isn't read again for other hosts' questions */
#define SWEEP_EVERY VI_HOUR
#define SWEPT_MAX   64 /* in one sweep */

/* The file is read by the agent, or fetched. */
struct file_job {
    LIST_ENTRY(file_job) link;
    struct daemon *d;
    struct vi_id guest;
    struct vi_id peer; /* zero: the agent */
    bool asking;
    vi_time next, pause, until; /* at `until` it is freed */
    struct file_pages *pages;   /* while they come */
};

/* ---- the store ---- */

bool guests_file_stored(struct daemon *d, const struct vi_id *guest, char text[XL_FILE_SIZE])
{
    size_t len;
    if (store_get(d->store, STORE_GUEST_FILE, guest, text, HV_FILE_MAX, &len))
        return false;

    xl_file_clean(text, len);
    return true;
}

bool guests_has_file(struct daemon *d, const struct vi_id *guest)
{
    char text[XL_FILE_SIZE];

    return guests_file_stored(d, guest, text);
}

/* What another domain sends lacks the passwords, so it doesn't replace a file that is here. */
static void store(struct daemon *d, const struct vi_id *guest, const char *text, bool replaces)
{
    char before[XL_FILE_SIZE];
    if (!text[0] || (guests_file_stored(d, guest, before) && (!replaces || !strcmp(before, text))))
        return;

    daemon_store_put(d, STORE_GUEST_FILE, guest, text, strlen(text));
}

void guests_file_restored(struct daemon *d, const struct vi_id *guest, const char *text)
{
    store(d, guest, text, true);
}

void guests_file_forget(struct daemon *d, const struct vi_id *guest)
{
    (void)store_delete(d->store, STORE_GUEST_FILE, guest); /* else the sweep does it */
}

static bool is_standby_of(struct daemon *d, const struct vi_id *guest)
{
    uint8_t nothing;
    size_t len;
    return store_get(d->store, STORE_RECIPE, guest, &nothing, 0, &len) != VI_ENOTFOUND;
}

static bool is_unused(struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    bool is_from_xl = g && (g->is.origin == ORIGIN_MIGRATED || g->is.origin == ORIGIN_XL);

    return !is_from_xl && !host_guest(d, guest) && !host_is_moving(d, guest) &&
           !is_standby_of(d, guest);
}

static void sweep(struct daemon *d)
{
    struct vi_id unused[SWEPT_MAX];
    unsigned n = 0;
    for (struct store_rows r = store_rows(d->store, STORE_GUEST_FILE); store_next(&r);)
        if (n < SWEPT_MAX && is_unused(d, &r.key))
            unused[n++] = r.key;

    for (unsigned i = 0; i < n; i++)
        guests_file_forget(d, &unused[i]);
}

/* ---- jobs ---- */

static struct file_job *job_of(struct daemon *d, const struct vi_id *guest,
                               const struct vi_id *peer)
{
    struct file_job *j;
    LIST_FOREACH (j, &d->guests->files.jobs, link)
        if (vi_id_equal(&j->guest, guest) && vi_id_equal(&j->peer, peer))
            break;
    return j;
}

/* NULL: there is no room. */
static struct file_job *job_made(struct daemon *d, const struct vi_id *guest,
                                 const struct vi_id *peer)
{
    struct file_job *j = job_of(d, guest, peer);
    if (j || d->guests->files.n_jobs == JOBS_MAX || !(j = malloc(sizeof *j)))
        return j;

    *j = (struct file_job){.d = d, .guest = *guest, .peer = *peer, .next = VI_NEVER};
    LIST_INSERT_HEAD(&d->guests->files.jobs, j, link);
    d->guests->files.n_jobs++;
    return j;
}

static void job_free(struct file_job *j)
{
    LIST_REMOVE(j, link);
    j->d->guests->files.n_jobs--;
    free(j->pages);
    free(j);
}

/* ---- reading ---- */

static const struct vi_id the_agent;

static void on_read(void *arg, int err, const char *detail, const char *text)
{
    struct file_job *j = arg;
    j->asking = false;
    j->until = daemon_now() + READ_COUNTS;
    if (err)
        vi_log(VI_LOG_DEBUG, "guest", "a guest's own file isn't read: %s", detail);
    else
        store(j->d, &j->guest, text, true);
}

void guests_file_read(struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *g = host_guest(d, guest);
    struct hypervisor *h = host_hypervisor(d);
    struct file_job *j = g ? job_made(d, guest, &the_agent) : NULL;
    if (j && !j->asking)
        j->asking = !h->ops->file(h, g->domid, guest, on_read, j);
}

/* ---- answering ---- */

static bool is_destination_or_owner(struct daemon *d, const struct vi_id *peer,
                                    const struct vi_id *guest)
{
    const struct guest_owner *o = host_owner_find(d, guest);
    struct handover_view v;
    unsigned pos = 0;

    while (handover_next(d->handovers, &pos, &v))
        if (!v.over && v.role == HANDOVER_SOURCE && vi_id_equal(&v.peer, peer) &&
            vi_id_equal(&v.guest->uuid, guest))
            return true;
    return o && vi_id_equal(&o->host, peer);
}

int guests_file_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                       uint8_t *out)
{
    bool foreign = !net_is_member(d, from);
    const struct file_job *j;
    char text[XL_FILE_SIZE];
    struct file_question q;
    if (decode_as(file_question, &q, body, len))
        return VI_EPROTO;
    if (foreign && !is_destination_or_owner(d, from, &q.guest))
        return VI_EREFUSED;

    if (!job_of(d, &q.guest, &the_agent))
        guests_file_read(d, &q.guest);
    if ((j = job_of(d, &q.guest, &the_agent)) && j->asking)
        return VI_EAGAIN;
    if (!guests_file_stored(d, &q.guest, text))
        return VI_ENOTFOUND;

    if (foreign)
        (void)xl_file_drop_secrets(text);
    return file_page_encode(text, q.offset, out, CALL_BODY_MAX);
}

/* ---- fetching ---- */

static void ask(struct file_job *j);

/* A source refuses the question until gossip tells it that this host takes part. */
static void fetch_ended(struct file_job *j, int err)
{
    bool final = !err || err == VI_ENOTFOUND || err == VI_EUNSUPPORTED ||
                 (err == VI_EREFUSED && !host_is_moving(j->d, &j->guest));
    free(j->pages);
    j->pages = NULL;
    j->asking = false;
    j->pause = vi_backoff_next(j->pause, ASK_AGAIN, ASK_LATEST);
    j->next = daemon_now() + j->pause;
    if (final)
        j->until = 0;
}

static void on_page(void *arg, int err, const uint8_t *body, size_t len)
{
    struct file_job *j = arg;
    int taken = err ? err : file_page_take(j->pages, body, len);
    if (!err && taken == VI_EAGAIN) {
        ask(j);
        return;
    }

    if (!taken)
        store(j->d, &j->guest, j->pages->text, net_is_member(j->d, &j->peer));
    fetch_ended(j, taken);
}

static void ask(struct file_job *j)
{
    struct file_question q = {.guest = j->guest};
    uint8_t b[FILE_QUESTION];
    int err = VI_ENOMEM;

    j->asking = true;
    if (j->pages || (j->pages = calloc(1, sizeof *j->pages))) {
        q.offset = j->pages->len;
        err = calls_ask(j->d->calls, daemon_now(), &j->peer, CALL_GUEST_FILE, b,
                        file_question_encode(&q, b), on_page, j);
    }
    if (err)
        fetch_ended(j, err);
}

void guests_file_fetch(struct daemon *d, const struct vi_id *guest, const struct vi_id *from)
{
    struct file_job *j = job_made(d, guest, from);
    if (!j)
        return;

    j->next = daemon_now();
    j->pause = 0;
    j->until = j->next + ASK_FOR;
}

/* ---- the daemon's life ---- */

/* Nothing is fetched for a guest that this host hasn't let in. */
static void follow_handovers(struct daemon *d)
{
    struct handover_view v;
    unsigned pos = 0;

    while (handover_next(d->handovers, &pos, &v)) {
        struct vi_id *seen = &d->guests->files.handover[pos - 1];
        bool source = v.role == HANDOVER_SOURCE;
        if (v.over || vi_id_equal(seen, &v.id) || v.state == HANDOVER_DEST_ADMITTING ||
            v.state == HANDOVER_DEST_ABORTED)
            continue;

        *seen = v.id;
        if (source)
            guests_file_read(d, &v.guest->uuid);
        else
            guests_file_fetch(d, &v.guest->uuid, &v.peer);
    }
}

void guests_file_turn(struct daemon *d, vi_time now)
{
    struct guests_files *f = &d->guests->files;
    struct file_job *j, *next;

    follow_handovers(d);
    for (j = LIST_FIRST(&f->jobs); j; j = next) {
        next = LIST_NEXT(j, link);
        if (!j->asking && now >= j->until)
            job_free(j);
        else if (!j->asking && now >= j->next)
            ask(j);
    }

    if (now >= f->next_sweep && host_guests(d)->known) {
        f->next_sweep = now + SWEEP_EVERY;
        sweep(d);
    }
}

vi_time guests_file_deadline(const struct daemon *d)
{
    const struct file_job *j;
    vi_time t = VI_NEVER;
    LIST_FOREACH (j, &d->guests->files.jobs, link)
        if (!j->asking && j->next < t)
            t = j->next;
    return t;
}

void guests_file_free(struct daemon *d)
{
    struct file_job *j, *next;
    for (j = LIST_FIRST(&d->guests->files.jobs); j; j = next) {
        next = LIST_NEXT(j, link);
        job_free(j);
    }
}
