#include "overlay/pack/packer.h"

#include <stdlib.h>
#include <string.h>

#include "overlay/pack/block.h"
#include "overlay/pack/frame.h"
#include "peer/base/err.h"

#define LINGER       (2 * VI_MSEC)   /* a frame waits so long for more, while the line is busy */
#define LINGER_BLOCK (50 * VI_MSEC)  /* and so long for the rest of a block */
#define FRAMES_FREE  3               /* that may wait for answers without the budget */
#define ANSWER_TIME  (100 * VI_MSEC) /* in queues and at the receiver, beside the round trip */
#define SLOW_RATE    1e6             /* bytes a second, while the line's isn't known */
#define WORTH_MAX    1e6
#define LATELY       0.1  /* the weight of one frame in an average */
#define MANY_KNOWN   0.25 /* with such a share, names are worth their time at any level */

struct packer {
    struct pack_options o;
    struct effort *effort;
    int err;
    bool ended;
    /* reading */
    struct frame *open;
    vi_time came;
    void *finder;
    size_t in_block; /* bytes that the last block still lacks */
    /* closed frames, the oldest first */
    struct frame *first, **last;
    unsigned n_frames, n_asking;
    size_t waiting; /* their bytes */
    bool starves;   /* the line would take the first one, which has no answer yet */
    struct pack_message *question, **last_question;
    /* the receiver */
    struct pack_reader reader;
    struct pack_body greeting; /* kind 0: not heard yet */
    /* lately: bytes of the line for a byte of the stream, and the share of names that were known */
    double ratio, known;
    uint64_t brought;
    bool has_slots;
    struct frame_tools tools;
};

struct packer *packer_new(const struct pack_options *o, struct effort *effort)
{
    struct packer *p = calloc(1, sizeof *p);

    if (!p)
        return NULL;
    *p = (struct packer){.o = *o,
                         .effort = effort,
                         .last = &p->first,
                         .last_question = &p->question,
                         .reader.most = PACK_ANSWER_MAX,
                         .ratio = 1};
    if (!o->packs)
        p->o.blocks = NULL;
    if (p->o.blocks && !(p->finder = calloc(1, o->blocks->state_size))) {
        free(p);
        return NULL;
    }
    return p;
}

void packer_free(struct packer *p)
{
    if (!p)
        return;
    for (struct frame *f = p->first, *next; f; f = next) {
        next = f->next;
        frame_free(f);
    }
    for (struct pack_message *m = p->question, *next; m; m = next) {
        next = m->next;
        free(m);
    }
    frame_free(p->open);
    frame_tools_free(&p->tools);
    pack_reader_free(&p->reader);
    free(p->finder);
    free(p);
}

int packer_error(const struct packer *p)
{
    return p->err;
}

static double line_rate(const struct packer *p)
{
    return p->effort->rate > SLOW_RATE ? p->effort->rate : SLOW_RATE;
}

/* ---- closing a frame ---- */

static bool wants_names(const struct packer *p)
{
    unsigned level = p->effort->level;
    return p->o.shares && p->greeting.takes_names && p->n_asking < PACK_ASKS &&
           (level >= EFFORT_STRONG || (level == EFFORT_FAST && p->known > MANY_KNOWN));
}

static void sort_blocks(struct frame *f, bool names)
{
    for (struct frame_mark *m = f->marks; m < f->marks + f->n_marks; m++) {
        if (vi_all_zeros(frame_bytes(f) + m->at, VI_BLOCK))
            m->is = FRAME_ZEROS;
        else if (names && m->is == FRAME_PLAIN)
            m->is = FRAME_ASKED;
        f->n_zeros += m->is == FRAME_ZEROS;
        f->n_asked += m->is == FRAME_ASKED;
    }
}

static void ask(struct packer *p, const struct frame *f)
{
    const double packed_block = VI_BLOCK / 3.0;
    double worth = packed_block / line_rate(p) * VI_SEC;
    struct pack_message *m = frame_question(f, &p->greeting.naming, p->o.blocks->on_disk,
                                            (uint32_t)(worth < WORTH_MAX ? worth : WORTH_MAX));

    if (!m) {
        p->err = VI_ENOMEM;
        return;
    }
    *p->last_question = m;
    p->last_question = &m->next;
    p->n_asking++;
}

static struct frame_mark *begun_block(const struct packer *p)
{
    struct frame *f = p->open;
    struct frame_mark *m = f->n_marks ? &f->marks[f->n_marks - 1] : NULL;
    return m && m->at + VI_BLOCK > f->len ? m : NULL;
}

/* The next frame begins with this block. */
static struct frame *carry_over(struct packer *p, const struct frame_mark *m)
{
    struct frame *f = p->open, *next = frame_new();

    if (!next)
        return NULL;
    next->len = f->len - m->at;
    memcpy(frame_bytes(next), frame_bytes(f) + m->at, next->len);
    next->marks[next->n_marks++] = (struct frame_mark){0, m->is, m->place};
    f->len = m->at;
    return next;
}

/* all: a block that isn't whole goes, too, as mere bytes. */
static void close_frame(struct packer *p, bool all)
{
    struct frame *f = p->open, *next = NULL;
    const struct frame_mark *begun = f ? begun_block(p) : NULL;

    if (!f || !f->len || (begun && !begun->at && !all))
        return;
    if (begun && !all)
        next = carry_over(p, begun);
    f->n_marks -= begun != NULL;
    p->open = next;

    sort_blocks(f, wants_names(p));
    if (f->n_asked)
        ask(p, f);
    *p->last = f;
    p->last = &f->next;
    p->n_frames++;
    p->waiting += f->len;
}

/* ---- reading ---- */

/* Enough frames must be asked for to keep the line busy until their answers come. More would only
 * wait here when the guest is suspended. */
static bool may_read_ahead(struct packer *p)
{
    double ahead = 2 * line_rate(p) * (double)(p->effort->round_trip + ANSWER_TIME) / VI_SEC;

    if (p->o.shares && p->o.blocks && !p->greeting.kind && p->brought &&
        p->effort->level >= EFFORT_STRONG)
        return false; /* a slow line has enough to do with the first frame, until names can be made
                       */
    if (!p->n_frames)
        return true;
    if (!p->n_asking || p->n_frames >= PACK_ASKS)
        return false;
    return p->n_frames < FRAMES_FREE || p->starves || (double)p->waiting * p->ratio < ahead;
}

uint8_t *packer_room(struct packer *p, size_t *len)
{
    if (p->err || p->ended || !may_read_ahead(p))
        return NULL;
    if (!p->open && !(p->open = frame_new())) {
        p->err = VI_ENOMEM;
        return NULL;
    }
    if (p->n_frames >= FRAMES_FREE && !p->open->budgeted &&
        !(p->open->budgeted = pack_budget_take(PACK_FRAME)))
        return NULL;

    *len = PACK_FRAME - p->open->len;
    return frame_bytes(p->open) + p->open->len;
}

static void find_blocks(struct packer *p, struct frame *f, size_t at)
{
    while (at < f->len) {
        struct block_found next;
        size_t n = p->in_block < f->len - at ? p->in_block : f->len - at;

        p->in_block -= n;
        at += n;
        if (at == f->len)
            return;

        at += p->o.blocks->find(p->finder, frame_bytes(f) + at, f->len - at, &next);
        if (!next.found)
            continue;
        f->marks[f->n_marks++] =
            (struct frame_mark){(uint32_t)at, next.again ? FRAME_AGAIN : FRAME_PLAIN, next.place};
        p->in_block = VI_BLOCK;
    }
}

void packer_came(struct packer *p, vi_time now, size_t len)
{
    struct frame *f = p->open;

    p->came = now;
    p->ended = len == 0;
    f->len += len;
    if (p->o.blocks)
        find_blocks(p, f, f->len - len);
    if (p->ended || f->len == PACK_FRAME)
        close_frame(p, p->ended);
}

vi_time packer_idle(struct packer *p, vi_time now, bool hungry)
{
    if ((hungry && !p->n_frames) || now >= p->came + LINGER)
        close_frame(p, now >= p->came + LINGER_BLOCK);
    if (!p->open || !p->open->len)
        return VI_NEVER;
    return p->came + (now < p->came + LINGER ? LINGER : LINGER_BLOCK);
}

/* ---- what the receiver says ---- */

static int answered(struct packer *p, const struct pack_body *b)
{
    struct frame *f = p->first;
    unsigned known = 0;

    while (f && (!f->n_asked || f->answered))
        f = f->next;
    if (!f)
        return VI_EPROTO;

    f->answered = true;
    memcpy(f->has, b->has, sizeof f->has);
    for (unsigned i = 0; i < f->n_asked; i++)
        known += pack_has(f->has, i);
    p->known += LATELY * ((double)known / f->n_asked - p->known);
    return 0;
}

void packer_hear(struct packer *p, const uint8_t *data, size_t len)
{
    for (size_t at = 0, used; at < len && !p->err; at += used) {
        struct pack_body b;

        p->err = pack_read(&p->reader, data + at, len - at, &used, &b);
        if (p->err || !b.kind)
            continue;
        if (b.kind == PACK_GREETING && !p->greeting.kind)
            p->greeting = b;
        else
            p->err = b.kind == PACK_ANSWER ? answered(p, &b) : VI_EPROTO;
    }
}

/* ---- messages ---- */

static struct pack_message *pack(struct packer *p, struct frame *f)
{
    int strength;
    enum pack_method method = effort_method(p->effort, &strength);
    bool mostly_zeros = (size_t)f->n_zeros * VI_BLOCK > f->len / 4;

    if (!p->o.packs || (method == PACK_STORED && !f->n_asked && !mostly_zeros) ||
        f->len < PACK_PADDING)
        return frame_raw(f);

    for (unsigned i = 0; i < f->n_marks && !p->has_slots && p->greeting.kind; i++)
        if ((p->has_slots = f->marks[i].is == FRAME_AGAIN))
            slots_open(&p->tools.slots, p->greeting.slots, true);
    return frame_packed(f, &p->tools, method, strength);
}

static struct pack_message *next_frame(struct packer *p, vi_time now)
{
    struct frame *f = p->first;
    struct pack_message *m = pack(p, f);

    if (!m) {
        p->err = VI_ENOMEM;
        return NULL;
    }
    p->brought += f->len;
    p->ratio += LATELY * (double)f->len / PACK_FRAME * ((double)m->len / (double)f->len - p->ratio);
    effort_packed(p->effort, now, f->len);

    p->first = f->next;
    if (!p->first)
        p->last = &p->first;
    p->n_frames--;
    p->n_asking -= f->n_asked > 0;
    p->waiting -= f->len;
    frame_free(f);
    return m;
}

struct pack_message *packer_next(struct packer *p, vi_time now, bool hungry)
{
    struct pack_message *m = p->question;

    if (p->err)
        return NULL;
    p->starves = hungry && p->first && p->first->n_asked && !p->first->answered;
    if (m) {
        p->question = m->next;
        if (!p->question)
            p->last_question = &p->question;
    } else if (hungry && p->first && !p->starves) {
        m = next_frame(p, now);
    }

    if (m) {
        m->next = NULL;
        m->brings = p->brought;
    }
    return m;
}

bool packer_is_done(const struct packer *p)
{
    return p->ended && !p->first && !p->question;
}
