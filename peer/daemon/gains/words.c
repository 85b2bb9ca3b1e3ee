/* See words.h. */
#include "peer/daemon/gains/words.h"

#include <math.h>

#include "peer/base/text.h"

static const struct {
    const char *name; /* part of the interface */
    const char *why;  /* nothing was measured; it follows the host's name, if there is one */
} states[] = {
    [GAIN_MEASURING] = {"measuring", NULL},
    [GAIN_MEASURED] = {"measured", NULL},
    [GAIN_IDLE] = {"idle", "its guests were idle"},
    [GAIN_ENDED] = {"ended", "its guests had ended"},
    [GAIN_SILENT] = {"silent", "did not answer"},
    [GAIN_REFUSED] = {"silent", "did not answer"},
    [GAIN_UNSETTLED] = {"unsettled", "its guests migrated or restarted again"},
    [GAIN_RESTARTED] = {"restarted", "Violin was restarted on the host that measured"},
};

static bool names_host(const struct gain *g)
{
    return g->state == GAIN_SILENT || g->state == GAIN_REFUSED;
}

static void add_result(const struct gain *g, char out[GAIN_TEXT])
{
    if (g->state == GAIN_MEASURING)
        vi_text_add(out, GAIN_TEXT, "the result is still being measured");
    else if (g->state != GAIN_MEASURED)
        vi_text_add(out, GAIN_TEXT, "nothing was measured afterwards, because %s%s%s",
                    names_host(g) ? g->who : "", names_host(g) ? " " : "", states[g->state].why);
    else if (g->before <= 0)
        vi_text_add(out, GAIN_TEXT,
                    "afterwards its slowest guest got %.0f %% of the CPU time that it wanted",
                    100 * g->measured);
    else
        vi_text_add(out, GAIN_TEXT, "%.0f %% %s", 100 * g->measured,
                    g->expected > 0 ? "measured" : "were measured afterwards");
}

const char *gain_text(const struct gain *g, const char *env, char out[GAIN_TEXT])
{
    out[0] = '\0';
    if (g->domain[0])
        vi_text_add(out, GAIN_TEXT, "%s moved to %s: ", env, g->domain);
    else
        vi_text_add(out, GAIN_TEXT, "guests of %s migrated: ", env);

    if (g->before > 0)
        vi_text_add(out, GAIN_TEXT,
                    "before that, its slowest guest got %.0f %% of the CPU time that it wanted; ",
                    100 * g->before);
    if (g->expected > 0)
        vi_text_add(out, GAIN_TEXT, "%.0f %% were expected, and ", 100 * g->expected);
    add_result(g, out);
    return out;
}

static void add_word(struct gain_fields *f, const char *name, const char *value)
{
    if (!value[0])
        return;

    f->word[f->n_words].name = name;
    f->word[f->n_words++].value = value;
}

static void add_number(struct gain_fields *f, const char *name, double value)
{
    if (value <= 0)
        return;

    f->number[f->n_numbers].name = name;
    f->number[f->n_numbers++].value = round(10 * value) / 10;
}

struct gain_fields gain_fields(const struct gain *g)
{
    struct gain_fields f = {0};

    add_word(&f, "state", states[g->state].name);
    add_word(&f, "domain", g->domain);
    add_word(&f, names_host(g) ? "host" : "guest", g->who);
    add_number(&f, "before_pct", 100 * g->before);
    add_number(&f, "expected_pct", 100 * g->expected);
    add_number(&f, "measured_pct", 100 * g->measured);
    add_number(&f, "span_s", g->span_s);
    return f;
}
