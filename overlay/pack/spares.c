#include "overlay/pack/spares.h"

#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>

#define LARGE  (128U << 10) /* the daemon's M_MMAP_THRESHOLD */
#define SPARES 64

static struct {
    pthread_mutex_t mutex;
    unsigned streams, n;
    void *buffer[SPARES]; /* the latest last */
} spares = {.mutex = PTHREAD_MUTEX_INITIALIZER};

void spares_open(void)
{
    pthread_mutex_lock(&spares.mutex);
    spares.streams++;
    pthread_mutex_unlock(&spares.mutex);
}

void spares_close(void)
{
    pthread_mutex_lock(&spares.mutex);
    spares.streams--;
    while (spares.n)
        free(spares.buffer[--spares.n]);
    pthread_mutex_unlock(&spares.mutex);
}

/* With the mutex. */
static void *remove_at(unsigned i)
{
    void *buffer = spares.buffer[i];

    for (spares.n--; i < spares.n; i++)
        spares.buffer[i] = spares.buffer[i + 1];
    return buffer;
}

void *spares_take(size_t bytes)
{
    void *buffer = NULL;
    if (bytes < LARGE)
        return malloc(bytes);

    pthread_mutex_lock(&spares.mutex);
    for (unsigned i = spares.n; i > 0 && !buffer; i--) {
        size_t has = malloc_usable_size(spares.buffer[i - 1]);
        if (has >= bytes && has / 2 <= bytes)
            buffer = remove_at(i - 1);
    }
    pthread_mutex_unlock(&spares.mutex);
    return buffer ? buffer : malloc(bytes);
}

void spares_give(void *buffer)
{
    if (malloc_usable_size(buffer) >= LARGE) {
        pthread_mutex_lock(&spares.mutex);
        if (spares.streams) {
            void *oldest = spares.n == SPARES ? remove_at(0) : NULL;
            spares.buffer[spares.n++] = buffer;
            buffer = oldest;
        }
        pthread_mutex_unlock(&spares.mutex);
    }
    free(buffer);
}
