/* See errors.h. A message reads "FILE.c:LINE:FUNCTION: Domain N:TEXT", or has only some of that. */
#include "xen/libxl/errors.h"

#include <stdio.h>
#include <string.h>

static const char *after_source(const char *message)
{
    const char *file = strstr(message, ".c:"), *end = file ? strstr(file, ": ") : NULL;

    return end ? end + 2 : message;
}

void backend_errors_add(struct backend_errors *e, const char *message, int number)
{
    const char *text = after_source(message);
    char buffer[80];
    unsigned domid = 0;
    int len = 0;

    if (sscanf(text, "Domain %9u:%n", &domid, &len) != 1 || !len)
        domid = 0;
    text += len;

    pthread_mutex_lock(&e->lock);
    e->kept[e->n % ERRORS_KEPT].domid = domid;
    snprintf(e->kept[e->n++ % ERRORS_KEPT].text, ERROR_TEXT, "%.*s%s%s", (int)strcspn(text, "\n"),
             text, number > 0 ? ": " : "",
             number > 0 ? strerror_r(number, buffer, sizeof buffer) : "");
    pthread_mutex_unlock(&e->lock);
}

uint64_t backend_errors_mark(struct backend_errors *e)
{
    pthread_mutex_lock(&e->lock);
    uint64_t n = e->n;
    pthread_mutex_unlock(&e->lock);
    return n;
}

const char *backend_errors_first(struct backend_errors *e, uint64_t mark, uint32_t domid, int rc,
                                 char out[ERROR_TEXT])
{
    snprintf(out, ERROR_TEXT, "error %d", rc);

    pthread_mutex_lock(&e->lock);
    for (uint64_t i = e->n - mark > ERRORS_KEPT ? e->n - ERRORS_KEPT : mark; i < e->n; i++)
        if (!e->kept[i % ERRORS_KEPT].domid || e->kept[i % ERRORS_KEPT].domid == domid) {
            memcpy(out, e->kept[i % ERRORS_KEPT].text, ERROR_TEXT);
            break;
        }
    pthread_mutex_unlock(&e->lock);
    return out;
}
