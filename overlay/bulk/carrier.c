/* The life of an open stream's thread. See carrier.h. */
#include "overlay/bulk/carrier_internal.h"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "overlay/bulk/connection.h"
#include "peer/base/err.h"
#include "peer/base/thread.h"

#define REMIND_MS 500
/* A plain receiver first waits in recv(), which it leaves sooner than poll() when bytes come. */
#define PATIENCE_S 5

static void wait_for_connection(struct carrier *c)
{
    if (vi_clock_boottime() > c->gives_up) {
        c->done = true;
        return;
    }
    (void)eventfd_write(c->over, 1);
    (void)carrier_wait(c, 0, 0, REMIND_MS);
}

static void *run(void *arg)
{
    struct carrier *c = arg;

    vi_thread_background("violin-stream");
    while (!c->done && !atomic_load(&c->stop))
        if (c->broken)
            wait_for_connection(c);
        else if (c->packed)
            (c->sending ? packed_send_step : packed_receive_step)(c);
        else
            (c->sending ? plain_send_step : plain_receive_step)(c);
    if (c->done)
        (void)eventfd_write(c->over, 1);
    return NULL;
}

static int start_thread(struct carrier *c)
{
    atomic_store(&c->stop, false);
    c->runs = !vi_thread_start(&c->thread, run, c);
    return c->runs ? 0 : VI_ENOMEM;
}

static void wake(struct carrier *c)
{
    uint64_t one = 1;
    (void)!write(c->wake, &one, sizeof one);
}

static void stop_thread(struct carrier *c)
{
    if (!c->runs)
        return;
    atomic_store(&c->stop, true);
    wake(c);
    if (c->patient)
        shutdown(c->tcp, SHUT_RD);
    pthread_join(c->thread, NULL);
    c->runs = false;
}

int carrier_start(struct carrier *c)
{
    c->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (c->wake < 0)
        return VI_EIO;
    c->moved = c->filled = vi_clock_boottime();

    if (c->silence)
        connection_keep_alive(c->tcp);

    bool plain = stream_form(c->stream) == STREAM_PLAIN;
    c->patient = plain && !c->sending && connection_let_block(c->tcp, PATIENCE_S);
    if ((plain || !packed_open(c)) && !start_thread(c))
        return 0;
    carrier_end(c);
    return VI_ENOMEM;
}

bool carrier_resume(struct carrier *c, struct stream *stream, int tcp)
{
    struct stream *old = c->stream;

    stop_thread(c);
    if (c->done)
        return false;

    close(c->tcp);
    c->tcp = tcp;
    c->stream = stream;
    c->broken = false;
    packed_resume(c, old);
    if (start_thread(c)) {
        carrier_finish(c, VI_ENOMEM, "no thread can be started for the stream");
        (void)eventfd_write(c->over, 1);
    }
    return true;
}

void carrier_end(struct carrier *c)
{
    stop_thread(c);
    packed_close(c);
    close(c->wake);
}

void carrier_limit(struct carrier *c, uint64_t bandwidth)
{
    if (atomic_exchange_explicit(&c->bandwidth, bandwidth, memory_order_relaxed) != bandwidth)
        wake(c);
}

void carrier_figures(const struct carrier *c, bool connected, struct bulk_figures *f)
{
    f->delivered = c->delivered;
    f->sent = c->sent;
    f->bytes = c->bytes;
    f->round_trip = connected ? connection_round_trip(c->tcp) : 0;
    if (!c->stream || stream_form(c->stream) != STREAM_PLAIN)
        return;

    uint64_t waiting = connected ? connection_waiting(c->tcp) : 0;
    f->sent = f->bytes;
    f->delivered = waiting < f->bytes ? f->bytes - waiting : 0;
}
