/* Turns samples of jobs into spans, and encodes those. See job_day.h. */
#include "peer/daemon/answers/details/job_day.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"

struct job_page {
    unsigned n;
    struct job_span span[JOB_PAGE_SPANS];
};

/* clang-format off */
static const struct codec span_codec = CODEC(job_span, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(job_span, job),
    F_UINT(job_span, state, SPAN_STATES - 1),
    F_ANY(job_span, vcpus),
    F_ANY(job_span, shares),
    F_ANY(job_span, from),
    F_ANY(job_span, to),
    F_TEXT(job_span, name),
    F_TEXT(job_span, group),
    F_TEXT(job_span, domain),
    F_LATER));

static const struct codec page_codec = CODEC(job_page, JOB_PAGE_BYTES, F_TUPLE(
    F_VERSION(1),
    F_LIST(job_page, span, n, F_STRUCT(job_page, span[0], span_codec))));
/* clang-format on */

static int by_job_and_state(const void *a, const void *b)
{
    const struct job_span *x = a, *y = b;
    int order = vi_id_compare(&x->job, &y->job);

    if (!order)
        order = (int)x->state - (int)y->state;
    return order ? order : strcmp(x->domain, y->domain);
}

/* Sorts the sample, and joins the entries of one span. Returns how many are left. */
static unsigned join(struct job_span *sample, unsigned n)
{
    unsigned kept = 0;

    if (n)
        qsort(sample, n, sizeof *sample, by_job_and_state);
    for (unsigned i = 0; i < n; i++) {
        if (kept && !by_job_and_state(&sample[kept - 1], &sample[i])) {
            sample[kept - 1].vcpus += sample[i].vcpus;
        } else {
            sample[kept] = sample[i];
            sample[kept++].is_open = false;
        }
    }
    return kept;
}

static unsigned page_bit(const struct job_day *day, const struct job_span *s)
{
    return 1U << (s - day->span) / JOB_PAGE_SPANS;
}

/* Lets an open span last until now, and closes it unless the sample has it. Its entry there is
 * marked as open. */
static void extend(struct job_day *day, struct job_span *s, uint32_t now, struct job_span *sample,
                   unsigned n)
{
    struct job_span *same = n ? bsearch(s, sample, n, sizeof *s, by_job_and_state) : NULL;

    s->to = now;
    s->is_open = same && same->vcpus == s->vcpus && same->shares == s->shares &&
                 !strcmp(same->group, s->group);
    day->grown_pages |= page_bit(day, s);
    if (s->is_open) {
        same->is_open = true;
        /* A host may hear only now of the job's other nodes. */
        memcpy(s->name, same->name, sizeof s->name);
    } else {
        day->changed_pages |= page_bit(day, s);
    }
}

/* Returns a free entry, or that of the span which has ended first. NULL: all are open. */
static struct job_span *entry_for_new(struct job_day *day)
{
    struct job_span *oldest = NULL;

    for (struct job_span *s = day->span; s < day->span + JOB_SPANS; s++) {
        if (!s->to)
            return s;
        if (!s->is_open && (!oldest || s->to < oldest->to))
            oldest = s;
    }
    return oldest;
}

void job_day_add(struct job_day *day, uint32_t now, struct job_span *sample, unsigned n)
{
    bool follows = now >= day->sampled_at && now - day->sampled_at <= JOB_GAP_S;

    n = join(sample, n);
    day->sampled_at = now;
    for (struct job_span *s = day->span; s < day->span + JOB_SPANS; s++) {
        /* A clock that was set back leaves spans in the future. */
        if (s->to && (s->from > now || (s->to < now && now - s->to > JOB_DAY_S))) {
            *s = (struct job_span){0};
            day->grown_pages |= page_bit(day, s);
        } else if (s->is_open && follows) {
            extend(day, s, now, sample, n);
        } else {
            s->is_open = false;
            s->to = s->to < now ? s->to : now;
        }
    }

    for (const struct job_span *s = sample; s < sample + n; s++) {
        struct job_span *entry = s->is_open ? NULL : entry_for_new(day);
        if (!entry)
            continue;

        *entry = *s;
        entry->from = entry->to = now;
        entry->is_open = true;
        day->changed_pages |= page_bit(day, entry);
    }
}

uint32_t job_day_complete_since(const struct job_day *day)
{
    uint32_t first_end = UINT32_MAX;

    for (const struct job_span *s = day->span; s < day->span + JOB_SPANS; s++)
        first_end = s->to < first_end ? s->to : first_end;
    return first_end;
}

size_t job_day_encode(const struct job_day *day, unsigned page, uint8_t out[JOB_PAGE_BYTES])
{
    struct job_page p = {.n = 0};

    VI_ASSERT(page < JOB_PAGES);
    for (unsigned i = page * JOB_PAGE_SPANS; i < (page + 1) * JOB_PAGE_SPANS; i++)
        if (day->span[i].to)
            p.span[p.n++] = day->span[i];
    return codec_encode_fitting(&page_codec, &p, out, JOB_PAGE_BYTES);
}

int job_day_decode(struct job_day *day, unsigned page, const uint8_t *data, size_t len)
{
    struct job_page p;
    int err = codec_decode(&page_codec, &p, data, len);

    VI_ASSERT(page < JOB_PAGES);
    for (unsigned i = 0; i < p.n; i++)
        if (!p.span[i].from || p.span[i].from > p.span[i].to)
            err = codec_refuse(&page_codec, &p, VI_EPROTO);
    memcpy(&day->span[(size_t)page * JOB_PAGE_SPANS], p.span, sizeof p.span);
    return err;
}
