/* Two hosts make long calls, while the input loses, repeats, delays and changes their datagrams. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/net/call.h"

#define QUEUE      256
#define DATAGRAM   1100
#define SIZE_UNIT  97
#define STEPS_MOST 400

enum step { ASK, DELIVER, DELIVER_ALL, REPEAT, LOSE, CHANGE, WAIT, STEPS };

struct datagram {
    unsigned to;
    size_t len;
    uint8_t bytes[DATAGRAM];
};

static const struct vi_id id[2] = {{{0}}, {{1}}};
static struct datagram queue[QUEUE];
static unsigned queued, open_calls;

static void send_datagram(void *arg, const struct vi_id *to, const uint8_t *data, size_t len)
{
    (void)arg;
    if (len > DATAGRAM)
        abort();
    if (queued == QUEUE)
        return;

    queue[queued].to = to->b[0];
    queue[queued].len = len;
    memcpy(queue[queued++].bytes, data, len);
}

static int echo(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                size_t len, uint8_t *out)
{
    (void)arg, (void)from;
    if (len > call_size_max(method))
        abort();
    if (len)
        memcpy(out, body, len);
    return (int)len;
}

static void done(void *arg, int err, const uint8_t *body, size_t len)
{
    static uint8_t copy[CALL_LONG_MAX];

    if (!open_calls-- || len > call_size_max((unsigned)(uintptr_t)arg) || (err && len))
        abort();
    if (len)
        memcpy(copy, body, len);
}

static void deliver(struct calls *host[2], vi_time now, unsigned at, bool stays)
{
    struct datagram d = queue[at];

    if (!stays)
        queue[at] = queue[--queued];
    calls_message(host[d.to], now, &id[!d.to], d.bytes, d.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t body[256 * SIZE_UNIT];
    const struct call_hooks hooks = {.send = send_datagram, .answer = echo};
    struct vi_rng rng;
    vi_time now = 0;

    vi_rng_seed(&rng, 1);
    struct calls *host[2] = {calls_new(&hooks, &rng), calls_new(&hooks, &rng)};
    queued = open_calls = 0;
    calls_message(host[0], now, &id[1], data, size);

    for (const uint8_t *s = data; size >= 4 && s - data < 4 * STEPS_MOST; s += 4, size -= 4) {
        enum step step = s[0] % STEPS;
        unsigned at = queued ? s[1] % queued : 0, side = s[1] & 1;
        uintptr_t method = s[3] & 1 ? CALL_LOAD : CALL_REMOTE;

        if (step == ASK)
            open_calls += !calls_ask(host[side], now, &id[!side], (unsigned)method, body,
                                     s[2] * (size_t)SIZE_UNIT, done, (void *)method);
        for (unsigned n = queued; step == DELIVER_ALL && n--;)
            deliver(host, now, n, false);
        if ((step == DELIVER || step == REPEAT) && queued)
            deliver(host, now, at, step == REPEAT);
        if (step == LOSE && queued)
            queue[at] = queue[--queued];
        if (step == CHANGE && queued) /* the fields are at both ends */
            queue[at].bytes[(queue[at].len + s[2] % 32U - 16) % queue[at].len % DATAGRAM] = s[3];
        if (step == WAIT)
            calls_tick(host[side], now += s[2] * 20 * VI_MSEC);
    }

    /* All calls end, and nothing is held. */
    for (unsigned i = 0; i < 2 * (CALL_TRIES + 1); i++)
        calls_tick(host[i & 1], now += CALL_LONGEST);
    if (open_calls || calls_deadline(host[0]) != VI_NEVER || calls_deadline(host[1]) != VI_NEVER)
        abort();
    calls_free(host[0]);
    calls_free(host[1]);
    return 0;
}
