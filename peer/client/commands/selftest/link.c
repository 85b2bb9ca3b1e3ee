/* Listens to the self-test's guest. Every wait of the command is here, and so notices a broken
 * connection, a signal and the peer's end. */
#include <math.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/client/commands/selftest/internal.h"

#define ANSWER_S 300
#define LOOK_MS  200

void selftest_hang_up(struct selftest *t)
{
    file_close_once(&t->link.fd);
}

static bool broken(struct selftest *t)
{
    selftest_hang_up(t);
    return selftest_fail(t, "the guest's connection has broken");
}

static bool receive(struct selftest *t)
{
    struct selftest_link *l = &t->link;
    ssize_t n = read(l->fd, (char *)&l->coming + l->have, sizeof l->coming - l->have);
    if (n <= 0)
        return broken(t);

    l->have += (size_t)n;
    if (l->have < sizeof l->coming)
        return true;

    double now = cli_seconds_now();
    l->longest_silence = fmax(l->longest_silence, now - l->heard);
    l->heard = now;
    l->report = l->coming;
    l->have = 0;
    return true;
}

bool selftest_wait(struct selftest *t, struct pollfd *other, int ms)
{
    enum { GUEST, LISTENER, LEASE, OTHER };
    struct selftest_link *l = &t->link;
    struct pollfd p[] = {[GUEST] = {.fd = l->fd, .events = POLLIN},
                         [LISTENER] = {.fd = l->listener, .events = POLLIN},
                         [LEASE] = {.fd = t->lease.fd, .events = POLLIN},
                         [OTHER] = {.fd = other ? other->fd : -1, .events = POLLIN}};

    (void)poll(p, ARRAY_SIZE(p), ms);
    if (other)
        other->revents = p[OTHER].revents;
    if (selftest_signal)
        return selftest_fail(t, "it was interrupted");
    if (p[LEASE].revents)
        return selftest_fail(t, "Violin was stopped or restarted on this host: repeat the command");

    if (p[LISTENER].revents && l->fd >= 0)
        return selftest_fail(t, "the guest has booted again");
    if (p[LISTENER].revents)
        l->fd = accept4(l->listener, NULL, NULL, SOCK_CLOEXEC);
    return !p[GUEST].revents || receive(t);
}

bool selftest_rest(struct selftest *t, double seconds)
{
    for (double until = cli_seconds_now() + seconds; cli_seconds_now() < until;)
        if (!selftest_wait(t, NULL, LOOK_MS))
            return false;
    return true;
}

/* Waits until a count in the guest's report has grown. */
static bool await_more(struct selftest *t, const uint64_t *count)
{
    double until = cli_seconds_now() + ANSWER_S;

    for (uint64_t before = *count; *count == before;) {
        if (!selftest_wait(t, NULL, LOOK_MS))
            return false;
        if (cli_seconds_now() > until)
            return selftest_fail(t, "the guest hasn't answered for %d minutes: see `violin doctor`",
                                 ANSWER_S / 60);
    }
    return true;
}

bool selftest_hear(struct selftest *t)
{
    return t->simulated || await_more(t, &t->link.report.page_writes);
}

bool selftest_check(struct selftest *t)
{
    const struct workload_report *r = &t->link.report;
    if (t->simulated)
        return true;

    if (!file_send_all(t->link.fd, "?", 1))
        return broken(t);
    if (!await_more(t, &r->checks))
        return false;
    if (!r->wrong_pages && !r->wrong_blocks && !r->disk_errors)
        return true;
    return selftest_fail(
        t, "the guest has found %llu wrong page(s), %llu wrong block(s) and %llu disk error(s)",
        (unsigned long long)r->wrong_pages, (unsigned long long)r->wrong_blocks,
        (unsigned long long)r->disk_errors);
}
