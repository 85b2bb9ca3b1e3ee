/* See guest_side.h. */
#include "xen/simulated/guest_side.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/base/text.h"

#define LINE_MOST 200
#define WIDTH     640
#define HEIGHT    480
#define GREY      0x55
#define BE16(n)   (n) >> 8, (n)&0xff

/* ---- the console ---- */

__attribute__((format(printf, 2, 3))) static bool print(int fd, const char *fmt, ...)
{
    char text[2 * LINE_MOST];

    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    return file_send_all(fd, text, strlen(text));
}

/* False: the console has ended. */
static bool read_line(int fd, char line[LINE_MOST])
{
    size_t len = 0;
    char key;

    while (file_read_all(fd, &key, 1)) {
        if (key == '\r' || key == '\n') {
            line[len] = '\0';
            return print(fd, "\r\n");
        }
        if (len < LINE_MOST - 1)
            line[len++] = key;
        if (!file_send_all(fd, &key, 1))
            break;
    }
    return false;
}

void sim_serve_console(int fd, const char *name, uint32_t domid)
{
    char line[LINE_MOST];
    bool open = print(fd, "%s is simulated as domain %u\r\n", name, domid);

    while (open && print(fd, "%s# ", name) && read_line(fd, line)) {
        unsigned long last = strncmp(line, "seq ", 4) ? 0 : strtoul(line + 4, NULL, 10);
        for (unsigned long n = 1; open && n <= last; n++)
            open = print(fd, "%lu\r\n", n);
        if (!last && line[0])
            open = print(fd, "%s has read: %s\r\n", name, line);
    }
}

/* ---- the screen ---- */

enum { SET_FORMAT = 0, SET_ENCODINGS = 2, WANT_UPDATE = 3, KEY = 4, POINTER = 5, CUT_TEXT = 6 };

static bool skip(int fd, uint32_t bytes)
{
    uint8_t byte;
    while (bytes && file_read_all(fd, &byte, 1))
        bytes--;
    return !bytes;
}

static bool greet(int fd, const char *name)
{
    static const char version[] = "RFB 003.003\n";
    static const uint8_t no_password[] = {0, 0, 0, 1};
    /* The size; 32 bits a pixel, of which red, green and blue have 8 each; the title's length. */
    const uint8_t screen[] = {BE16(WIDTH),
                              BE16(HEIGHT),
                              32,
                              24,
                              0,
                              1,
                              BE16(255),
                              BE16(255),
                              BE16(255),
                              16,
                              8,
                              0,
                              0,
                              0,
                              0,
                              0,
                              0,
                              0,
                              (uint8_t)strlen(name)};

    return print(fd, "%s", version) && skip(fd, sizeof version - 1) &&
           file_send_all(fd, no_password, sizeof no_password) && skip(fd, 1) &&
           file_send_all(fd, screen, sizeof screen) && print(fd, "%s", name);
}

static bool send_picture(int fd, unsigned bits_per_pixel)
{
    /* An update of one rectangle, which is the whole screen, in the encoding Raw. */
    static const uint8_t head[] = {0, 0, BE16(1), 0, 0, 0, 0, BE16(WIDTH), BE16(HEIGHT),
                                   0, 0, 0,       0};
    uint8_t row[WIDTH * sizeof(uint32_t)];
    bool open = bits_per_pixel <= 32 && file_send_all(fd, head, sizeof head);

    memset(row, GREY, sizeof row);
    for (unsigned y = 0; open && y < HEIGHT; y++)
        open = file_send_all(fd, row, (size_t)WIDTH * (bits_per_pixel / 8));
    return open;
}

void sim_serve_screen(int fd, const char *name)
{
    /* Bytes that follow a message's type, without its list or text. */
    static const uint8_t sizes[] = {[SET_FORMAT] = 19, [SET_ENCODINGS] = 3, [WANT_UPDATE] = 9,
                                    [KEY] = 7,         [POINTER] = 5,       [CUT_TEXT] = 7};
    unsigned bits_per_pixel = 32;
    uint8_t type, m[UINT8_MAX];
    bool open = greet(fd, name);

    while (open && file_read_all(fd, &type, 1) && type < sizeof sizes && sizes[type] &&
           file_read_all(fd, m, sizes[type])) {
        if (type == SET_FORMAT)
            bits_per_pixel = m[3];
        else if (type == SET_ENCODINGS)
            open = skip(fd, (uint32_t)(m[1] << 8 | m[2]) * 4);
        else if (type == CUT_TEXT)
            open = skip(fd, (uint32_t)m[3] << 24 | (uint32_t)(m[4] << 16 | m[5] << 8 | m[6]));
        else if (type == WANT_UPDATE && !m[0]) /* else it wants only what has changed */
            open = send_picture(fd, bits_per_pixel);
    }
}
