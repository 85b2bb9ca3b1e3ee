/* Pictures in SVG. See plot.h. */
#include "tests/sim/engine/plot.h"

#include <math.h>
#include <stdarg.h>
#include <string.h>

#include "peer/base/array.h"

#define AXIS_LINES 16  /* at most */
#define BOX_LEAST  0.6 /* wide, so that it is seen */

void plot_escaped(FILE *out, const char *text)
{
    for (; *text; text++)
        if (strchr("<>&\"", *text))
            fprintf(out, "&#%d;", *text);
        else
            fputc((unsigned char)*text < ' ' ? '?' : *text, out);
}

void plot_begin(const struct plot *p, double height)
{
    double width = PLOT_LEFT + PLOT_WIDTH + 20;

    fprintf(p->out,
            "<svg%s viewBox=\"0 0 %.0f %.0f\" width=\"%.0f\" height=\"%.0f\" role=\"img\" "
            "font-family=\"sans-serif\" font-size=\"10\" fill=\"#222222\">\n",
            p->attributes, width, height, width, height);
    plot_box(p, 0, width, 0, height, "#ffffff", 1, "");
}

void plot_end(const struct plot *p)
{
    fprintf(p->out, "</svg>\n");
}

double plot_x(const struct plot *p, vi_time t)
{
    return PLOT_LEFT + PLOT_WIDTH * fmin(1, (double)t / (double)p->length);
}

void plot_text(const struct plot *p, double x, double y, const char *style, const char *format, ...)
{
    char text[400];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    fprintf(p->out, "<text x=\"%.1f\" y=\"%.1f\"%s>", x, y, style);
    plot_escaped(p->out, text);
    fprintf(p->out, "</text>\n");
}

void plot_box(const struct plot *p, double left, double right, double y, double height,
              const char *colour, double opacity, const char *title)
{
    fprintf(p->out,
            "<rect x=\"%.2f\" y=\"%.1f\" width=\"%.2f\" height=\"%.1f\" fill=\"%s\" "
            "fill-opacity=\"%.2f\">%s",
            left, y, fmax(BOX_LEAST, right - left), height, colour, opacity,
            *title ? "<title>" : "");
    plot_escaped(p->out, title);
    fprintf(p->out, "%s</rect>\n", *title ? "</title>" : "");
}

void plot_axis(const struct plot *p, double top, double bottom)
{
    static const int steps_s[] = {1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000};
    size_t k = 0;

    while (k + 1 < ARRAY_SIZE(steps_s) && p->length > steps_s[k] * VI_SEC * AXIS_LINES)
        k++;
    for (int t = 0; t * VI_SEC <= p->length; t += steps_s[k]) {
        double x = plot_x(p, t * VI_SEC);

        plot_box(p, x, x + 1, top, bottom - top, "#000000", .15, "");
        plot_text(p, x, bottom + 13, " text-anchor=\"middle\"", "%d s", t);
    }
}
