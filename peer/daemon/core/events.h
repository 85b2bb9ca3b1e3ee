/* The latest events of this host, for `violin events`. Each has a sentence for people, and the
 * numbers and words behind it. A full ring drops its oldest event; the events' sequence numbers
 * have no gaps, so a reader can tell that it missed some. */
#ifndef PEER_EVENTS_H
#define PEER_EVENTS_H

#include <stddef.h>

#include "peer/base/clock.h"
#include "peer/base/wire.h"

#define EVENT_KIND      16
#define EVENT_SUBJECT   64
#define EVENT_TEXT      300
#define EVENT_NUMBERS   12
#define EVENT_NUMBER    28
#define EVENT_WORDS     400  /* bytes for all words, with their names and NULs */
#define EVENT_BYTES_MAX 2048 /* of an encoded event */

struct event_number {
    char name[EVENT_NUMBER];
    double value;
};

struct event {
    uint64_t seq;
    vi_time wall; /* µs since 1970 */
    char kind[EVENT_KIND], subject[EVENT_SUBJECT], text[EVENT_TEXT];
    unsigned n_numbers;
    struct event_number numbers[EVENT_NUMBERS];
    unsigned words_len;
    char words[EVENT_WORDS]; /* name, NUL, value, NUL, and so on */
};

struct events;
/* keep: how many events the ring holds. */
struct events *events_new(unsigned keep);
void events_free(struct events *e);
/* Adds an event. wall: µs since 1970. The caller may add numbers and words to the returned event
 * until the next call. */
struct event *events_add(struct events *e, vi_time wall, const char *kind, const char *subject,
                         const char *fmt, ...) __attribute__((format(printf, 5, 6)));
/* Adds a number, unless the event has EVENT_NUMBERS already. */
void event_number(struct event *ev, const char *name, double value);
/* Adds a named text, such as who accused a member. Nothing is added if value is NULL or there is no
 * room. Use each name once. */
void event_word(struct event *ev, const char *name, const char *value);
/* The value of a word, or NULL. */
const char *event_word_of(const struct event *ev, const char *name);
/* The oldest event with seq > after, or NULL. */
const struct event *events_after(const struct events *e, uint64_t after);
uint64_t events_last(const struct events *e); /* the latest seq; 0: there is no event yet */
/* Writes a map with seq, at, kind, subject, text, numbers and words. An empty subject and empty
 * words are left out. */
void event_write(struct vi_writer *w, const struct event *ev);
/* Reads what event_write() wrote. Skips fields that a later version added. Returns 0 or
 * VI_EPROTO. */
int event_read(struct event *ev, const void *data, size_t len);

#endif
