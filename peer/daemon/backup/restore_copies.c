/* A guest's disks are lost and get restored, but other hosts may still have copies of them.
 * Those may be newer than the backup, so the restored disks must never supersede them. */
#include "peer/daemon/backup/internal.h"

#include <stdlib.h>

#include "peer/daemon/disks/disks.h"

#define REPEATS  8
#define PATIENCE (8 * VI_SEC) /* for the copies of a guest that was just removed to go */

/* A question's number stands for a host and a disk. */
struct search {
    struct backup_job *j;
    bool restored, undecided;
    unsigned repeats;
    void (*then)(struct backup_job *j);
    struct vi_id *hosts;
};

static int ask(void *state, unsigned n, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    const struct search *s = state;
    const struct disk_set *set = &s->j->m.disks;
    const struct diskcopy_question q = {set->disk[n % set->n].id, s->restored};

    if (!(s->j->lost & 1U << n % set->n))
        return GATHER_SKIP;
    *to = s->hosts[n / set->n];
    return codec_encode(&diskcopy_question_codec, &q, out, CALL_BODY_MAX);
}

static bool take(void *state, unsigned n, int err, const uint8_t *body, size_t len)
{
    struct search *s = state;
    struct backup_job *j = s->j;
    const struct vi_id *id = &s->hosts[n / j->m.disks.n];
    const char *host = net_member_name(j->d, id);
    struct diskcopy c;
    bool patient = !j->err && !j->recovers && daemon_now() - j->used_at < PATIENCE;
    bool unheard = err == VI_EAGAIN || err == VI_ETIMEDOUT;

    if (s->restored)
        return unheard && s->repeats++ < REPEATS;
    s->undecided |= unheard && patient;
    if (err || decode_as(diskcopy, &c, body, len) || !c.here)
        return false;

    if (c.kind != DISK_OLD && j->recovers) /* it stays, whichever copy of the guest yields */
        return false;
    /* The original's standby copy becomes an old one when its protection ends. */
    if (c.kind == DISK_STANDBY && j->has_original && !j->claimed_at)
        return false;
    if (c.kind != DISK_OLD && patient) {
        s->undecided = true;
    } else if (c.kind == DISK_TRUE) {
        restore_obstacle(j, VI_EEXIST,
                         "%s still has the guest's disks: restore it there with `--replace`, which "
                         "sets them aside",
                         host);
    } else if (c.kind != DISK_OLD) {
        restore_obstacle(j, VI_EEXIST, BACKUP_NEWER_COPIES, host, disk_kind_word(c.kind));
    } else if (c.since >= j->stale_since) {
        j->stale_host = *id;
        j->stale_since = c.since;
    }
    return false;
}

static void done(void *state)
{
    const struct search *s = state;

    if (s->undecided)
        s->j->asks_again = daemon_now() + RESTORE_ASK_AGAIN;
    else
        s->then(s->j);
}

static void release(void *state)
{
    const struct search *s = state;
    free(s->hosts);
}

static const struct gather_kind searching = {.method = CALL_DISK_COPY,
                                             .at_once = 16,
                                             .size = sizeof(struct search),
                                             .question = ask,
                                             .answer = take,
                                             .done = done,
                                             .release = release};

static unsigned living_others(const struct daemon *d, struct vi_id *out)
{
    struct gossip_member m;
    unsigned n = 0;

    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);) {
        if (m.self || !net_is_alive(d, &m.id))
            continue;
        if (out)
            out[n] = m.id;
        n++;
    }
    return n;
}

static bool begin(struct search plan)
{
    struct daemon *d = plan.j->d;
    struct search *s;

    plan.hosts = calloc(living_others(d, NULL) + 1, sizeof *plan.hosts);
    if (!plan.hosts || !(s = gather_new(d->gathers, &searching))) {
        free(plan.hosts);
        return false;
    }
    *s = plan;
    gather_begin(s, living_others(d, s->hosts) * s->j->m.disks.n);
    return true;
}

/* Such a host wouldn't set its copy aside, and the next migration would overwrite that. */
static void judge_absent(struct backup_job *j, const struct roster *r, const char *vdev)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (!h->domain[0] && h->reply != ROSTER_ANSWERS && h->reply != ROSTER_UNKNOWN)
            restore_obstacle(
                j, VI_ESTATE,
                "%s %s, and may have the last copy of the lost disk %s: bring it back, "
                "use `violin revoke %.8s` if it is off for good, or restore the "
                "backup as a new guest with `--name`",
                net_member_name(j->d, &h->id), roster_reply_text(h->reply), vdev,
                ID_TEXT_OF(&h->id));
}

void restore_judge_copies(struct backup_job *j, const struct roster *r,
                          void (*then)(struct backup_job *j))
{
    const char *gone = NULL;

    j->lost = 0;
    for (unsigned i = 0; i < j->m.disks.n && !j->is_new; i++) {
        const struct disk_info *k = host_disk(j->d, &j->m.disks.disk[i].id);
        if (!j->has_original || (!j->err && (!k || k->missing || k->replaced)))
            j->lost |= 1U << i;
        if (j->lost & 1U << i && backup_uses_disk(&j->original, &j->m.disks.disk[i].id))
            gone = manifest_vdev(&j->m, i);
    }
    if (gone && j->has_original)
        judge_absent(j, r, gone);

    if (!begin((struct search){.j = j, .then = then})) {
        restore_obstacle(j, VI_ENOMEM, "%s is out of memory", j->d->me.name);
        then(j);
    }
}

void restore_orphan_copies(struct backup_job *j, void (*then)(struct backup_job *j))
{
    if (j->err || vi_id_is_zero(&j->stale_host) ||
        !begin((struct search){.j = j, .restored = true, .then = then}))
        then(j);
}
