/* libxl returns only a number, and logs its reason. This keeps its latest error messages, so that
 * a failure can say why. Any thread may call these functions. */
#ifndef XEN_LIBXL_ERRORS_H
#define XEN_LIBXL_ERRORS_H

#include <pthread.h>
#include <stdint.h>

#define ERRORS_KEPT 64
#define ERROR_TEXT  200

/* All zeros is an empty one. */
struct backend_errors {
    pthread_mutex_t lock;
    uint64_t n;
    struct {
        uint32_t domid; /* 0: the message names none */
        char text[ERROR_TEXT];
    } kept[ERRORS_KEPT];
};

/* number: an errno, or negative. */
void backend_errors_add(struct backend_errors *e, const char *message, int number);
/* Take it before the call that may fail. */
uint64_t backend_errors_mark(struct backend_errors *e);
/* The first message since that mark which isn't about another domain. Later ones only tell of its
 * consequences. Without one, out has the error code `rc`. Returns out. */
const char *backend_errors_first(struct backend_errors *e, uint64_t mark, uint32_t domid, int rc,
                                 char out[ERROR_TEXT]);

#endif
