/* Puts the files of page/ into the program. The Makefile builds this file again when one of them
 * changes. */
#include "peer/web/files.h"

/* The assembler looks for the file from the folder in which the build runs, the repository's. */
#define INCLUDE(name, file)                                                                        \
    __asm__(".section .rodata\n"                                                                   \
            ".global web_begin_" #name ", web_end_" #name "\n"                                     \
            "web_begin_" #name ": .incbin \"peer/web/page/" file "\"\n"                            \
            "web_end_" #name ": .byte 0\n"                                                         \
            ".previous\n");                                                                        \
    extern const char web_begin_##name[], web_end_##name[]

INCLUDE(html, "index.html");
INCLUDE(css, "page.css");
INCLUDE(js, "page.js");
INCLUDE(model, "model.js");
INCLUDE(view, "view.js");
INCLUDE(timeline, "timeline.js");
INCLUDE(elements, "elements.js");
INCLUDE(guest, "guest.js");
INCLUDE(guests, "guests.js");
INCLUDE(choices, "choices.js");
INCLUDE(load, "load.js");
INCLUDE(jobs, "jobs.js");
INCLUDE(turns, "turns.js");
INCLUDE(icon, "icon.svg");

const struct web_file web_files[] = {
    {"/", "text/html; charset=utf-8", web_begin_html, web_end_html},
    {"/page.css", "text/css; charset=utf-8", web_begin_css, web_end_css},
    {"/page.js", "text/javascript; charset=utf-8", web_begin_js, web_end_js},
    {"/model.js", "text/javascript; charset=utf-8", web_begin_model, web_end_model},
    {"/view.js", "text/javascript; charset=utf-8", web_begin_view, web_end_view},
    {"/timeline.js", "text/javascript; charset=utf-8", web_begin_timeline, web_end_timeline},
    {"/elements.js", "text/javascript; charset=utf-8", web_begin_elements, web_end_elements},
    {"/guest.js", "text/javascript; charset=utf-8", web_begin_guest, web_end_guest},
    {"/guests.js", "text/javascript; charset=utf-8", web_begin_guests, web_end_guests},
    {"/choices.js", "text/javascript; charset=utf-8", web_begin_choices, web_end_choices},
    {"/load.js", "text/javascript; charset=utf-8", web_begin_load, web_end_load},
    {"/jobs.js", "text/javascript; charset=utf-8", web_begin_jobs, web_end_jobs},
    {"/turns.js", "text/javascript; charset=utf-8", web_begin_turns, web_end_turns},
    {"/icon.svg", "image/svg+xml", web_begin_icon, web_end_icon},
    {NULL, NULL, NULL, NULL}};
