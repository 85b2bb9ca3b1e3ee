/* Played scenarios as one page: where every environment ran, how long each took. No scripts,
 * nothing from elsewhere. See policy_report.h. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "tests/sim/engine/plot.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/experiments/policy_report.h"

#define LANE  11.0
#define GAP   3.0
#define APART 8.0 /* two domains, or two environments */
#define LANES 16  /* guests side by side on a host; more are drawn over the last */
#define BAR   13.0

static const char *const colours[] = {"#0072b2", "#e69f00", "#009e73", "#cc79a7",
                                      "#56b4e9", "#d55e00", "#8a7d00", "#7f7f7f"};
static const char *const shades[PW_SYSTEMS] = {"#9a9a9a", "#c9a227", "#2a7f62",
                                               "#3d6fb6", "#8a5aa8", "#1b5e9e",
                                               "#b5651d", "#d9822b", "#a33b20"};
static const char *const headings[PW_SYSTEMS] = {
    "without adaptation",
    "reference (central, sees everything at once)",
    "violin, a guest that moves stalls 20 s",
    "violin, stall modelled (size, dirty rate, 1 Gb/s)",
    "planner (central, of whole jobs)",
    "violin, jobs take turns",
    "a batch queue for each domain",
    "one batch queue",
    "one batch queue, shortest first"};

static const char *colour_of(unsigned env)
{
    return colours[env % ARRAY_SIZE(colours)];
}

static vi_time length_of(const struct pr_case *c)
{
    vi_time last = VI_SEC;

    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
        if (c->n[sys] && c->run[sys][0]->w->now > last)
            last = c->run[sys][0]->w->now;
    return last;
}

/* ---- where every environment ran ------------------------------------------------------------- */

/* Gives each stay a lane of its host, and returns how many that host needs. */
static unsigned find_lanes(const struct pw_world *w, unsigned host, unsigned *lane_of)
{
    vi_time busy[LANES] = {0};
    unsigned n = 1;

    for (unsigned k = 0; k < w->n_stays; k++) {
        unsigned lane = 0;

        if (w->stay[k].host != host)
            continue;
        while (lane + 1 < LANES && busy[lane] > w->stay[k].from)
            lane++;
        busy[lane] = w->stay[k].to;
        lane_of[k] = lane;
        n = lane < n ? n : lane + 1;
    }
    return n;
}

static void one_stay(const struct plot *p, const struct pw_world *w, const struct pw_stay *s,
                     double y)
{
    vi_time to = sooner(s->to, w->now);
    const struct pw_guest *g = &w->guest[s->guest];
    const struct pw_env_state *e = &w->env[g->env];
    const char *name = w->s->env[g->env].name;
    double a = plot_x(p, s->from), b = plot_x(p, to);
    char host[PW_HOST_NAME], title[200];

    snprintf(title, sizeof title, "%s.%u, host %s, %.1f–%.1f s%s", name, g->index,
             pw_host_name(w, s->host, host), in_seconds(s->from), in_seconds(to),
             s->stalled ? ", stalled by its move" : "");
    plot_box(p, a, b, y, LANE - 1, colour_of(g->env), s->stalled ? .35 : 1, title);
    if (e->state == PW_DIED && to > e->ended) {
        plot_box(p, plot_x(p, e->ended), b, y, LANE - 1, "#ffffff", .75, "");
        plot_text(p, plot_x(p, e->ended) + 3, y + LANE - 3, " font-size=\"9\"", "%s",
                  g->index ? "" : "dead: out of memory");
    }
    if (b - a > 26 && !s->stalled)
        plot_text(p, a + 3, y + LANE - 3, " font-size=\"9\" fill=\"#fff\"", "%s", name);
}

static void where(const struct plot *p, const struct pw_world *w)
{
    unsigned hosts = w->s->n_hosts, *lane_of = zeroed(w->n_stays, sizeof *lane_of);
    double *top = zeroed(hosts, sizeof *top), *height = zeroed(hosts, sizeof *height), y = 6;
    char name[PW_HOST_NAME];

    for (unsigned h = 0; h < hosts; h++) {
        top[h] = y + (h && w->host[h].domain != w->host[h - 1].domain ? APART : 0);
        height[h] = LANE * find_lanes(w, h, lane_of);
        y = top[h] + height[h] + GAP;
    }

    plot_begin(p, y + 22);
    plot_axis(p, 2, y);
    for (unsigned h = 0; h < hosts; h++) {
        plot_text(p, PLOT_LEFT - 6, top[h] + height[h] / 2 + 3, PLOT_END, "%s",
                  pw_host_name(w, h, name));
        plot_box(p, PLOT_LEFT, PLOT_LEFT + PLOT_WIDTH, top[h] - 1, height[h] + 1, "#f3f3f3", 1, "");
    }
    for (unsigned k = 0; k < w->n_stays; k++)
        one_stay(p, w, &w->stay[k], top[w->stay[k].host] + LANE * lane_of[k]);
    plot_end(p);

    free(lane_of);
    free(top);
    free(height);
}

static void legend(FILE *out, const struct pr_case *c)
{
    fprintf(out, "<p class=\"legend\">");
    for (unsigned e = 0; e < c->s.n_envs; e++) {
        fprintf(out, "<span><i style=\"background:%s\"></i>", colour_of(e));
        plot_escaped(out, c->s.env[e].name);
        fprintf(out, " (%u guests)</span> ", c->s.env[e].guests);
    }
    fprintf(out, "<span>pale: stalled by a move</span></p>\n");
}

/* ---- how long each took ---------------------------------------------------------------------- */

static bool execution(const struct pr_case *c, enum pw_system sys, unsigned env,
                      struct pr_metric *m)
{
    char name[64];

    snprintf(name, sizeof name, "%s_execution_s", c->s.env[env].name);
    for (unsigned k = 0; pr_metric(c, sys, k, m); k++)
        if (!strcmp(m->name, name))
            return true;
    return false;
}

static void one_bar(const struct plot *p, const struct pr_metric *m, enum pw_system sys, double y,
                    double most)
{
    double per = (PLOT_WIDTH - 80) / most, right = PLOT_LEFT + m->max * per;

    plot_box(p, PLOT_LEFT, PLOT_LEFT + m->mean * per, y, BAR - 2, shades[sys], 1, "");
    if (m->max - m->min > .5)
        plot_box(p, PLOT_LEFT + m->min * per, right, y + BAR / 2 - 1.5, 1, "#000000", 1, "");
    plot_text(p, right + 5, y + BAR - 4, "", "%.0f s", m->mean);
}

static void bars(const struct plot *p, const struct pr_case *c)
{
    FILE *out = p->out;
    struct pr_metric m;
    double most = 1, y = 4;
    unsigned systems = 0;

    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++) {
        systems += c->n[sys] > 0;
        for (unsigned e = 0; e < c->s.n_envs; e++)
            if (execution(c, sys, e, &m) && m.max > most)
                most = m.max;
    }
    if (!execution(c, PW_STATIC, 0, &m))
        return;
    fprintf(out, "<h4>execution time of each environment</h4>\n<p class=\"legend\">");
    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
        if (c->n[sys])
            fprintf(out, "<span><i style=\"background:%s\"></i>%s</span> ", shades[sys],
                    headings[sys]);
    fprintf(out, "</p>\n");

    plot_begin(p, y + c->s.n_envs * (systems * BAR + APART));
    for (unsigned e = 0; e < c->s.n_envs; e++) {
        plot_text(p, PLOT_LEFT - 6, y + systems * BAR / 2 + 4, PLOT_END " font-size=\"12\"", "%s",
                  c->s.env[e].name);
        for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
            if (execution(c, sys, e, &m)) {
                one_bar(p, &m, sys, y, most);
                y += BAR;
            }
        y += APART;
    }
    plot_end(p);
}

/* ---- figures, events ------------------------------------------------------------------------- */

static void table_row(FILE *out, const struct pr_case *c, unsigned k, struct pr_metric m)
{
    const struct pw_quote *quote = pr_quote(c, m.name);

    fprintf(out, "<tr><th>%s</th><td>", m.name);
    if (quote)
        fprintf(out, "%.0f", quote->value);
    fprintf(out, "</td>");
    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
        if (pr_metric(c, sys, k, &m)) {
            fprintf(out, "<td>%.1f", m.mean);
            if (m.max - m.min > .05)
                fprintf(out, " <small>%.1f…%.1f</small>", m.min, m.max);
            fprintf(out, "</td>");
        }
    fprintf(out, "</tr>\n");
}

static void table(FILE *out, const struct pr_case *c)
{
    struct pr_metric m;

    fprintf(out, "<table><tr><th></th><th>paper</th>");
    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
        if (c->n[sys])
            fprintf(out, "<th>%s%s</th>", pw_system_names[sys],
                    c->n[sys] > 1 ? " (mean, range)" : "");
    fprintf(out, "</tr>\n");
    for (unsigned k = 0; pr_metric(c, PW_STATIC, k, &m); k++)
        table_row(out, c, k, m);
    fprintf(out, "</table>\n");
}

static void one_case(FILE *out, const struct pr_case *c)
{
    struct plot p = {out, "", length_of(c)};

    fprintf(out, "<h2 id=\"%s\">", c->s.name);
    plot_escaped(out, c->s.title);
    fprintf(out, "</h2>\n");
    legend(out, c);
    for (unsigned sys = 0; sys < PW_SYSTEMS; sys++)
        if (c->n[sys]) {
            fprintf(out, "<h4>%s</h4>\n", headings[sys]);
            where(&p, c->run[sys][0]->w);
        }
    bars(&p, c);
    table(out, c);
    for (unsigned sys = PW_REFERENCE; sys < PW_SYSTEMS; sys++)
        if (c->n[sys]) {
            fprintf(out, "<details><summary>order of events: %s, seed %llu</summary><pre>",
                    headings[sys], (unsigned long long)c->run[sys][0]->seed);
            pr_events(c->run[sys][0], out);
            fprintf(out, "</pre></details>\n");
        }
}

int pr_html(const struct pr_case *cases, unsigned n, FILE *out)
{
    fprintf(
        out,
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>violin: "
        "scenarios</title>\n<style>\n"
        "body{font:14px/1.4 sans-serif;color:#222;max-width:1080px;margin:1em auto;padding:0 1em}\n"
        "h2{margin:2em 0 .2em;border-top:1px solid #ccc;padding-top:.6em}h4{margin:1em 0 .2em}\n"
        "svg{display:block;max-width:100%%;height:auto}\n"
        ".legend{margin:.2em 0}.legend span{margin-right:1em;white-space:nowrap}\n"
        ".legend "
        "i{display:inline-block;width:12px;height:12px;margin-right:4px;vertical-align:-1px}\n"
        "table{border-collapse:collapse;margin:.8em 0}th,td{padding:1px 12px 1px "
        "0;text-align:right}\n"
        "th:first-child{text-align:left}th{font-weight:600}small{color:#666}pre{font-size:12px}\n</"
        "style></head><body>\n"
        "<h1>Scenarios</h1>\n<p>Where every environment's guests ran (a lane a guest, time to the "
        "right), how long each "
        "environment took, with and without adaptation. Inputs, systems and words: "
        "tests/sim/README.md.</p>\n<p>");
    for (unsigned i = 0; i < n; i++)
        fprintf(out, "<a href=\"#%s\">%s</a>%s", cases[i].s.name, cases[i].s.name,
                i + 1 < n ? " · " : "</p>\n");
    for (unsigned i = 0; i < n; i++)
        one_case(out, &cases[i]);
    fprintf(out, "</body></html>\n");
    return ferror(out) ? -1 : 0;
}
