/* Guests' text consoles, for both hypervisors: reads a guest's terminal, keeps its last output, and
 * shares it among viewers. Each viewer has a socket, and all of them may type.
 *
 * Two readers of a terminal would each get a part of its output. So a terminal is only read while
 * it has viewers or is recorded, and never while `xl console` holds its lock. */
#ifndef XEN_CONSOLES_H
#define XEN_CONSOLES_H

#include <stdint.h>
#include <uv.h>

#define CONSOLE_KEPT        16384 /* bytes of a guest's last output */
#define CONSOLE_VIEWERS_MAX 64    /* of all guests of a host */
#define CONSOLE_STALL_S     5     /* a viewer that holds the output up for so long is dropped */

struct consoles;

/* Returns a descriptor of the domain's terminal, or a vi_err with a sentence in why. */
typedef int console_opener(void *arg, uint32_t domid, char *why, size_t cap);

/* `xl console` locks the file whose path is lock_prefix and the domain's id. NULL: no memory. */
struct consoles *consoles_new(uv_loop_t *loop, const char *lock_prefix, console_opener *open_tty,
                              void *arg);
/* Run the loop afterwards, until all handles are closed. */
void consoles_free(struct consoles *all);

/* Returns a new viewer's socket, or a vi_err with a sentence in why: VI_EEXIST if `xl console` has
 * the terminal. A position counts the bytes of one domain's output, from a random number on. The
 * viewer begins at *position if that is still kept, and else at the oldest byte that is. */
int consoles_view(struct consoles *all, uint32_t domid, uint64_t *position, char *why, size_t cap);
/* Reads the terminal also without viewers, for one that keeps no output itself. */
void consoles_record(struct consoles *all, uint32_t domid);
/* Gives the viewers the output so far, and ends their sockets. */
void consoles_dismiss(struct consoles *all, uint32_t domid);
/* The same for a domain that is gone, whose output is forgotten. */
void consoles_forget(struct consoles *all, uint32_t domid);

#endif
