/* Pictures in plain SVG, with time to the right. Places are in pixels, from the top left. */
#ifndef TESTS_SIM_PLOT_H
#define TESTS_SIM_PLOT_H

#include <stdio.h>

#include "peer/base/clock.h"

#define PLOT_LEFT  70.0 /* room for the rows' names */
#define PLOT_WIDTH 960.0
#define PLOT_END   " text-anchor=\"end\""

struct plot {
    FILE *out;
    const char *attributes; /* of the whole picture, each after a blank */
    vi_time length;         /* of the time that the width shows */
};

/* For HTML, too. */
void plot_escaped(FILE *out, const char *text);

void plot_begin(const struct plot *p, double height);
void plot_end(const struct plot *p);
double plot_x(const struct plot *p, vi_time t);
/* `style` is further attributes, each after a blank. */
void plot_text(const struct plot *p, double x, double y, const char *style, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* `title` is shown under the mouse, or is "". */
void plot_box(const struct plot *p, double left, double right, double y, double height,
              const char *colour, double opacity, const char *title);
/* Lines at round times, and their labels below. */
void plot_axis(const struct plot *p, double top, double bottom);

#endif
