/* Talks to a guest's QEMU. Its socket takes one client at a time, and libxl needs it, too. So a
 * talk is kept short. */
#ifndef XEN_DISK_QMP_H
#define XEN_DISK_QMP_H

#include <jansson.h>

struct qmp;

/* Returns NULL with a sentence in why if QEMU doesn't answer. */
struct qmp *qmp_open(const char *socket_path, char *why, size_t cap);
void qmp_close(struct qmp *q);
/* Runs a command, and frees its arguments, which may be NULL. fd is passed along unless it is -1.
 * Returns the result, which the caller frees, or NULL with QEMU's complaint in why. */
json_t *qmp_ask(struct qmp *q, const char *command, json_t *arguments, int fd, char *why,
                size_t cap);

#endif
