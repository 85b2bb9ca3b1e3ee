/* Before a guest with shared disks is started: does another guest write to one of them?
 *
 * From the question until its domain is there, the guest itself counts as having its disks. So of
 * two guests that are started at once, at least one hears of the other. */
#include "peer/daemon/shared/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

#define ANSWER_GOOD (2 * VI_SEC)  /* a starter that comes later must ask anew */
#define START_MOST  (30 * VI_SEC) /* until the hypervisor lists its domain */

bool shared_start_counts(const struct shared_start *s)
{
    return s->asking || (s->answer != WRITERS_OTHER && daemon_now() - s->answered < START_MOST);
}

static struct shared_start *find(const struct daemon *d, const struct vi_id *guest)
{
    struct shared_start *s = d->shared ? LIST_FIRST(&d->shared->starts) : NULL;
    while (s && !vi_id_equal(&s->disks.guest, guest))
        s = LIST_NEXT(s, link);
    return s;
}

void shared_start_ended(struct daemon *d, const struct vi_id *guest)
{
    struct shared_start *s = find(d, guest);
    if (!s || s->asking)
        return;

    LIST_REMOVE(s, link);
    free(s);
}

static void on_answers(void *arg, const char *rival, const char *silent)
{
    struct shared_start *s = arg;

    s->asking = false;
    s->answered = daemon_now();
    s->answer = rival ? WRITERS_OTHER : silent ? WRITERS_SILENT : WRITERS_NONE;
    s->told = s->done != NULL;
    if (rival)
        snprintf(s->why, sizeof s->why, "%s: shut that guest down first", rival);
    else if (silent)
        snprintf(s->why, sizeof s->why,
                 "%s doesn't answer, and may use its shared disk. If you know that it doesn't, "
                 "use `violin guest start %s --yes`, or revoke it",
                 silent, s->name);
    if (s->done)
        s->done(s->arg, s->answer, s->why);
}

int shared_start_ask(struct daemon *d, const struct hv_description *guest, const struct vi_id *dead,
                     shared_start_done *done, void *arg)
{
    struct shared_start *s;

    shared_start_ended(d, &guest->uuid);
    if (find(d, &guest->uuid) || !shared_open(d) || !(s = calloc(1, sizeof *s)))
        return VI_EAGAIN;

    *s = (struct shared_start){.asking = true, .done = done, .arg = arg};
    memcpy(s->name, guest->name, sizeof s->name);
    shared_disks_of(&s->disks, &guest->uuid, guest->disks, guest->n_disks);
    if (shared_inquire(d, guest, dead, on_answers, s)) {
        free(s);
        return VI_EAGAIN;
    }
    LIST_INSERT_HEAD(&d->shared->starts, s, link);
    return 0;
}

enum run_writers shared_start_poll(struct daemon *d, const struct hv_description *guest, char *why,
                                   size_t cap)
{
    struct shared_start *s = find(d, &guest->uuid);

    if (!storage_count(guest->disks, guest->n_disks))
        return WRITERS_NONE;
    if (!s || s->asking || s->told || daemon_now() - s->answered > ANSWER_GOOD) {
        (void)shared_start_ask(d, guest, NULL, NULL, NULL);
        return WRITERS_UNKNOWN;
    }

    s->told = true;
    snprintf(why, cap, "%s", s->why);
    /* A guest that only reads destroys nothing. */
    return s->answer == WRITERS_SILENT && !storage_any_writable(guest->disks, guest->n_disks)
               ? WRITERS_NONE
               : s->answer;
}
