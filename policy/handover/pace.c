/* See pace.h. */
#include "policy/handover/pace.h"

#include <math.h>
#include <string.h>

#include "peer/base/codec.h"

#define MEAN_OF 4 /* migrations between two hosts */

/* clang-format off */
const struct codec pace_sample_codec = CODEC(pace_sample, 4 * PACE_SAMPLE_MAX, F_TUPLE(
    F_BYTES(pace_sample, guest),
    F_BYTES(pace_sample, host),
    F_UNITS(pace_sample, at, VI_SEC, UINT64_C(1) << 40),
    F_FLAGS(255, F_BOOL(pace_sample, foreign), F_BOOL(pace_sample, too_busy)),
    F_ANY(pace_sample, bandwidth),
    F_ANY(pace_sample, memory_kb_s),
    F_ANY(pace_sample, disk_kb_s),
    F_ANY(pace_sample, pause_ms),
    F_ANY(pace_sample, beside_ms),
    F_LATER));

static const struct codec table_codec = CODEC(paces, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(1),
    F_LIST(paces, sample, n, F_STRUCT(paces, sample[0], pace_sample_codec)),
    F_LATER));
/* clang-format on */

static void count_members(struct paces *t)
{
    t->members = 0;
    for (const struct pace_sample *s = t->sample; s < t->sample + t->n; s++) {
        const struct pace_sample *first = t->sample;

        while (!vi_id_equal(&first->host, &s->host))
            first++;
        t->members += first == s && !s->foreign;
    }
}

void paces_learn(struct paces *t, const struct pace_sample *s)
{
    t->n += t->n < PACE_SAMPLES;
    memmove(t->sample + 1, t->sample, (t->n - 1) * sizeof *s);
    t->sample[0] = *s;
    count_members(t);
}

/* Also if the clock was set back, no sample holds for ever. */
static bool is_within(const struct pace_sample *s, vi_time now, vi_time time)
{
    return s->at > now - time && s->at < now + time;
}

static double speed_of(const struct pace_sample *s, bool disks)
{
    return disks ? s->disk_kb_s : s->memory_kb_s;
}

static bool tells_speed(const struct pace_sample *s, const struct pace_question *q, bool disks)
{
    return speed_of(s, disks) > 0 && s->bandwidth == q->bandwidth &&
           is_within(s, q->now, PACE_HOLDS) &&
           (q->host ? vi_id_equal(&s->host, q->host) : s->foreign == q->foreign);
}

/* Guests differ in how well they can be packed, so the guest's own figure comes first. Others are
 * averaged by the time that they take. 0: not known. */
static double speed_to_host(const struct paces *t, const struct pace_question *q, bool disks)
{
    double seconds = 0;
    unsigned n = 0;

    for (const struct pace_sample *s = t->sample; s < t->sample + t->n; s++) {
        if (!tells_speed(s, q, disks))
            continue;
        if (q->guest && vi_id_equal(&s->guest, q->guest))
            return speed_of(s, disks);
        if (n < MEAN_OF) {
            seconds += 1 / speed_of(s, disks);
            n++;
        }
    }
    return n ? n / seconds : 0;
}

static double best_speed(const struct paces *t, const struct pace_question *q, bool disks)
{
    double best = 0;

    for (const struct pace_sample *s = t->sample; s < t->sample + t->n; s++)
        if (tells_speed(s, q, disks))
            best = fmax(best, speed_of(s, disks));
    return best;
}

double paces_best(const struct paces *t, const struct pace_question *q)
{
    return best_speed(t, q, false);
}

static void expect_speeds(const struct paces *t, const struct pace_question *q,
                          struct policy_pace *pace)
{
    double memory = (q->host ? speed_to_host : best_speed)(t, q, false);
    double disks = (q->host ? speed_to_host : best_speed)(t, q, true);

    /* A host that hasn't been measured may be the better one. */
    if (!q->host && !q->foreign && t->members < q->members && memory < pace->memory_kb_s)
        return;
    if (memory > 0) {
        pace->disk_kb_s = fmin(pace->disk_kb_s, memory); /* disks are no faster than the line */
        pace->memory_kb_s = memory;
        pace->speed_measured = true;
    }
    if (disks > 0)
        pace->disk_kb_s = disks;
}

/* Of the guest's pauses, one with that host is the best guide. Without any, others' pauses with
 * that host tell what a pause takes there at least. */
static void expect_pause(const struct paces *t, const struct pace_question *q,
                         struct policy_pace *pace)
{
    const struct pace_sample *best = NULL;

    for (const struct pace_sample *s = t->sample; s < t->sample + t->n; s++) {
        if (q->guest ? !vi_id_equal(&s->guest, q->guest) : s->foreign != q->foreign)
            continue;
        pace->too_busy |= q->guest && s->too_busy && is_within(s, q->now, PACE_RESTS);
        if (!s->pause_ms || !is_within(s, q->now, PACE_HOLDS))
            continue;
        if (!best ||
            (q->host && vi_id_equal(&s->host, q->host) && !vi_id_equal(&best->host, q->host)))
            best = s;
    }

    pace->pause_measured = best != NULL;
    if (best)
        pace->pause_s = best->pause_ms / 1000.0;
    else if (q->host)
        pace->pause_s =
            fmax(pace->pause_s, (double)paces_beside(t, q->now, NULL, q->host) / VI_SEC);
}

void paces_expect(const struct paces *t, const struct pace_question *q, struct policy_pace *pace)
{
    expect_speeds(t, q, pace);
    expect_pause(t, q, pace);
}

/* The least of the latest: one slow journal must not slow all guests that follow. */
vi_time paces_beside(const struct paces *t, vi_time now, const struct vi_id *guest,
                     const struct vi_id *host)
{
    uint32_t least = 0;
    unsigned n = 0;

    for (const struct pace_sample *s = t->sample; s < t->sample + t->n && n < MEAN_OF; s++)
        if (s->beside_ms && (host ? vi_id_equal(&s->host, host) : !s->foreign) &&
            is_within(s, now, PACE_HOLDS) && (!guest || vi_id_equal(&s->guest, guest)) &&
            (n++ == 0 || s->beside_ms < least))
            least = s->beside_ms;
    return (vi_time)least * VI_MSEC;
}

const struct pace_sample *paces_latest(const struct paces *t, const struct vi_id *guest,
                                       const struct vi_id *host)
{
    for (const struct pace_sample *s = t->sample; s < t->sample + t->n; s++)
        if (vi_id_equal(&s->guest, guest) && vi_id_equal(&s->host, host))
            return s;
    return NULL;
}

int paces_encode(const struct paces *t, uint8_t *out, size_t cap)
{
    return codec_encode(&table_codec, t, out, cap);
}

int paces_decode(struct paces *t, const uint8_t *data, size_t len)
{
    int err = codec_decode(&table_codec, t, data, len);

    count_members(t);
    return err;
}
