/* A played scenario as a picture: a row a peer, time to the right; the share of the others that
 * suspect it or believe it dead as colour, below it what really was. Plain SVG, no scripts. See
 * scenario_run.h. */
#include "tests/sim/membership/scenario_run.h"

#include <inttypes.h>

#include "peer/base/array.h"
#include "tests/sim/engine/plot.h"

#define TOP      76.0
#define ROW      14.0
#define BELIEF   8.0 /* of a row; below it the truth */
#define TRUTH    3.0
#define LABELS   10 /* of events above the rows, in three heights */
#define ALL_ROWS 64 /* so many peers all have a row, of more only those ever suspected */
#define ROWS_MAX 400

struct key {
    const char *name, *colour;
};

enum { ALIVE, SUSPECTED, DEAD };
static const struct key beliefs[] = {[ALIVE] = {"alive for all", "#dfeedd"},
                                     [SUSPECTED] = {"suspected (darker: by more)", "#f0a30a"},
                                     [DEAD] = {"dead or left (darker: for more)", "#c0152f"}};

static const struct key truths[SC_NET + 1] = {
    [SC_CRASH] = {"down", "#333333"},       [SC_PAUSE] = {"paused", "#1f6fd6"},
    [SC_BLOCK] = {"blocked", "#17a2b8"},    [SC_MUTE] = {"mute", "#7a5195"},
    [SC_PARTITION] = {"parted", "#b07aa1"}, [SC_CUT] = {"cut one way", "#d45087"},
    [SC_LOSS] = {"lossy", "#8c6d31"},
};

static void box(const struct plot *p, vi_time from, vi_time to, double y, double height,
                const struct key *key, double opacity)
{
    plot_box(p, plot_x(p, from), plot_x(p, to), y, height, key->colour, opacity, "");
}

static void believed(const struct plot *p, const struct sr_peer *of, double y)
{
    box(p, 0, p->length, y, BELIEF, &beliefs[ALIVE], 1);
    for (unsigned k = 0; k < of->n_samples; k++) {
        const struct sr_sample *s = &of->sample[k];
        vi_time to = k + 1 < of->n_samples ? s[1].at : p->length;

        if (s->observers && s->suspecting)
            box(p, s->at, to, y, BELIEF, &beliefs[SUSPECTED],
                .15 + .85 * s->suspecting / s->observers);
        if (s->observers && s->dead)
            box(p, s->at, to, y, BELIEF, &beliefs[DEAD], .15 + .85 * s->dead / s->observers);
    }
}

static void truth(const struct plot *p, const struct scenario_run *r, unsigned who, double y)
{
    for (unsigned k = 0; k < r->s->nevents; k++) {
        const struct sr_outcome *o = &r->outcome[k];
        enum sc_verb verb = r->s->event[k].verb;

        if (verb >= SC_PAUSE && truths[verb].name && o->begun && o->has[who])
            box(p, o->at, o->end, y, TRUTH, &truths[verb], 1);
    }
    for (unsigned k = 0; k < r->ndown; k++)
        if (r->down[k].who == who)
            box(p, r->down[k].from, r->down[k].to, y, TRUTH, &truths[SC_CRASH], 1);
}

static void one_row(const struct plot *p, const struct scenario_run *r, unsigned who, double y)
{
    fprintf(p->out, "<g><title>peer %u</title>\n", who);
    plot_text(p, PLOT_LEFT - 6, y + BELIEF, PLOT_END, "%u", who);
    believed(p, &r->peer[who], y);
    truth(p, r, who, y + BELIEF + 1);
    fprintf(p->out, "</g>\n");
}

static void marks(const struct plot *p, const struct scenario *s, double bottom)
{
    unsigned labels = 0;

    for (const struct sc_event *e = s->event; e < s->event + s->nevents; e++) {
        double x = plot_x(p, e->at), y = labels < LABELS ? TOP - 6 - 12 * (labels % 3) : TOP;
        bool at_right = x > PLOT_LEFT + PLOT_WIDTH * .75;
        char title[SC_TEXT + 20];

        if (e->verb == SC_START)
            continue;
        snprintf(title, sizeof title, "%.1f s: %s", in_seconds(e->at), e->text);
        plot_box(p, x, x + 1, y, bottom - y, "#000000", .35, title);
        if (labels++ < LABELS)
            plot_text(p, at_right ? x - 3 : x + 3, y, at_right ? PLOT_END : "", "%s", e->text);
    }
}

static void legend(const struct plot *p, const struct key *keys, size_t n, double y, double height,
                   double gap)
{
    double x = PLOT_LEFT;

    for (size_t k = 0; k < n; k++)
        if (keys[k].name) {
            plot_box(p, x, x + 14, y - height, height, keys[k].colour, 1, "");
            plot_text(p, x + 18, y, "", "%s", keys[k].name);
            x += gap;
        }
}

int scenario_svg(const struct scenario_run *r, const char *name, FILE *out)
{
    struct plot p = {out, " xmlns=\"http://www.w3.org/2000/svg\"", r->s->length};
    unsigned row[ROWS_MAX], rows = 0;
    double bottom;

    for (unsigned who = 0; who < r->n && rows < ROWS_MAX; who++)
        if (r->n <= ALL_ROWS || r->peer[who].doubted)
            row[rows++] = who;
    bottom = TOP + rows * ROW;

    fprintf(out,
            "<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?>\n"); /* any bytes are a text in it */
    plot_begin(&p, bottom + 64);
    plot_text(&p, PLOT_LEFT, 20, " font-size=\"15\"", "%s: who believed whom dead when", name);
    plot_text(&p, PLOT_LEFT, 35, "",
              "%u peers, %s, seed %" PRIu64 ", trace %016" PRIx64
              "; healthy ones declared dead: %" PRIu64,
              r->n, r->s->swim ? "swim" : "violin", r->seed, r->hash, r->wrong);

    for (unsigned k = 0; k < rows; k++)
        one_row(&p, r, row[k], TOP + k * ROW);
    plot_axis(&p, TOP, bottom + 4);
    marks(&p, r->s, bottom);
    legend(&p, beliefs, ARRAY_SIZE(beliefs), bottom + 36, BELIEF, 200);
    legend(&p, truths, ARRAY_SIZE(truths), bottom + 54, TRUTH, 110);
    plot_end(&p);
    return ferror(out) ? -1 : 0;
}
