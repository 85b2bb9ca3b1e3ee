/* Keeps what the status page shows of this host's past: its load, its jobs, and its lost guests. */
#include "peer/daemon/answers/details/details.h"

#include <stdio.h>
#include <stdlib.h>

#include "peer/daemon/answers/details/lost_guests.h"

#define SAMPLE_EVERY VI_SEC

struct past_logs {
    vi_time sample_at; /* 0: there was no sample yet */
    struct job_log *jobs;
    bool has_seen_guests;
    struct lost_guests watched;
};

static const struct vi_id only_key;

static struct past_logs *open_logs(struct daemon *d)
{
    struct past_logs *logs = calloc(1, sizeof *logs);
    uint8_t b[LOST_BYTES];
    size_t len;

    if (logs && !store_get(d->store, STORE_LOST, &only_key, b, sizeof b, &len))
        (void)decode_as(lost_guests, &logs->watched, b, len); /* a damaged one begins anew */
    return logs;
}

/* Violin starts a guest that it keeps, so such a one isn't lost. */
static void watch_guests(struct daemon *d, struct past_logs *logs)
{
    struct lost_guests running = {.n = 0};
    struct found_guest g;
    uint8_t b[LOST_BYTES];

    for (unsigned pos = 0; running.n < LOST_MOST && host_find_next(d, &pos, &g);)
        if (g.listed && !g.kept && !g.listed->incoming && g.listed->state != HV_SHUTDOWN)
            snprintf(running.guest[running.n++].name, LOST_NAME, "%s", g.name);

    if (lost_guests_update(&logs->watched, &running, !logs->has_seen_guests,
                           (uint32_t)(vi_clock_wall() / VI_SEC)))
        (void)store_put(d->store, STORE_LOST, &only_key, b,
                        codec_encode_fitting(&lost_guests_codec, &logs->watched, b, sizeof b));
    logs->has_seen_guests = true;
}

/* A write to the store would lengthen the downtime of a migrating guest. */
void answers_logs_turn(struct daemon *d, vi_time now)
{
    struct past_logs *logs = d->past_logs ? d->past_logs : (d->past_logs = open_logs(d));

    load_log_turn(d, now);
    if (!logs || now < logs->sample_at || !host_recovered(d) || host_polls_wait(d))
        return;

    job_log_turn(d, &logs->jobs, now, !logs->sample_at);
    logs->sample_at = now + SAMPLE_EVERY;
    if (!host_guests_unknown(d))
        watch_guests(d, logs);
}

void answers_logs_close(struct daemon *d)
{
    if (d->past_logs) {
        job_log_store(d, d->past_logs->jobs);
        free(d->past_logs->jobs);
    }
    free(d->past_logs);
    d->past_logs = NULL;
}

void answers_write_logs(struct daemon *d, struct vi_writer *w, vi_time since)
{
    const struct past_logs *logs = d->past_logs;
    if (!logs)
        return;

    job_log_write(d, logs->jobs, w, since);
    put_array(w, "lost");
    for (unsigned i = 0; i < logs->watched.n; i++) {
        const char *name = logs->watched.guest[i].name;

        if (logs->watched.guest[i].lost_at && !host_guest_named(d, name))
            vi_write_str(w, name);
    }
    vi_close(w);
}
