/* What both ends of a round do with their stream, and with the ranges of a disk. See points.h. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/disks/host/points/points.h"

#define LOOK_MS       100
#define SILENCE_MOST  (10 * VI_MIN) /* the daemons notice a cut link much sooner */
#define CHUNK_SECTORS (ROUND_CHUNK / DISK_SECTOR)

bool round_is_out_of_order(struct round_line *l)
{
    return disk_job_fail(l->job, VI_EPROTO, "the other host has sent something that isn't valid");
}

static bool may_wait(void *line, vi_time silence)
{
    struct round_line *l = line;
    struct disk_host *h = l->job->host;

    pthread_mutex_lock(&h->lock);
    bool ends = h->end;
    pthread_mutex_unlock(&h->lock);

    if (ends)
        return disk_job_fail(l->job, VI_ECANCELED, "Violin is being stopped");
    if (silence > SILENCE_MOST)
        return disk_job_fail(l->job, VI_ETIMEDOUT, "the other host has stalled");
    return !l->job->err && (!l->may_wait || l->may_wait(l->job));
}

bool round_pass(struct round_line *l, bool sends, void *data, size_t len)
{
    if (disk_socket_pass(l->fd, sends, data, len, LOOK_MS, may_wait, l)) {
        l->is_torn |= sends;
        return disk_job_fail(l->job, VI_ECANCELED, "the round's stream has broken off");
    }
    l->bytes += len;
    return true;
}

bool round_say(struct round_line *l, struct round_record r, const void *brings)
{
    uint8_t bytes[ROUND_HEAD + ROUND_BRINGS];
    size_t len = round_record_brings(&r);

    round_record_encode(bytes, &r);
    if (brings)
        memcpy(bytes + ROUND_HEAD, brings, len);
    return round_pass(l, true, bytes, ROUND_HEAD + len);
}

/* The other host's words go to logs and terminals. */
static bool take_failure(struct round_line *l)
{
    char *text = (char *)l->brought;

    text[l->heard.length] = '\0';
    vi_text_make_printable(text);
    return disk_job_fail(l->job, l->heard.offset ? VI_EAGAIN : VI_EREFUSED, "%s", text);
}

bool round_hear(struct round_line *l)
{
    uint8_t head[ROUND_HEAD];

    if (!may_wait(l, 0) || !round_pass(l, false, head, sizeof head))
        return false;
    if (round_record_decode(&l->heard, head, l->sectors))
        return round_is_out_of_order(l);
    if (!round_pass(l, false, l->brought, round_record_brings(&l->heard)))
        return false;
    return l->heard.kind != ROUND_FAILED || take_failure(l);
}

bool round_expect(struct round_line *l, enum round_kind kind)
{
    return round_hear(l) && (l->heard.kind == kind || round_is_out_of_order(l));
}

bool round_use_key(struct round_line *l, const uint8_t key[DISK_KEY])
{
    return disk_hasher_set_key(&l->hasher, key) ||
           disk_job_fail(l->job, VI_EUNSUPPORTED, "AES-GCM can't be set up");
}

/* ---- ranges */

void round_mark(void *marks, struct disk_range r)
{
    struct marks *m = marks;
    uint64_t first = r.first - r.first % CHUNK_SECTORS;
    uint64_t end = MIN(roundup(r.first + r.sectors, CHUNK_SECTORS), m->regions * DISK_REGION);

    if (first < end)
        marks_add(m, first * DISK_SECTOR, (end - first) * DISK_SECTOR);
}

bool round_mark_changes(struct round_line *l, struct marks *m, const char *base, const char *volume)
{
    const struct disk_host *h = l->job->host;
    const struct delta d = {.base = base,
                            .volume = volume,
                            .folder = h->folder,
                            .socket = l->fd,
                            .visit = round_mark,
                            .arg = m};
    char why[DISK_WHY];

    if (!disk_store_changes(h->store, &d, why, sizeof why))
        return true;

    vi_log(VI_LOG_INFO, "disk", "a round reads all of %s: %s", volume, why);
    round_mark(m, (struct disk_range){0, l->sectors});
    return false;
}

bool round_take_range(const struct round_line *l, struct marks *m, uint32_t most,
                      struct round_record *r)
{
    uint64_t first, regions = marks_take(m, most / DISK_REGION_BYTES, &first);

    r->offset = first * DISK_REGION_BYTES;
    r->length = (uint32_t)MIN(regions * DISK_REGION_BYTES, l->sectors * DISK_SECTOR - r->offset);
    return regions > 0;
}
