/* Host names are looked up in other threads: nobody waits, and a failure is tried again. */
#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/daemon/net/names.h"
#include "tests/unit/unit.h"

static sem_t silence; /* the lookup of `silent:1` waits for it */
static atomic_uint asked, known;

/* `two:1` has two addresses, `late:1` has one once `known` is set. */
static int lookup(struct mesh_addr *out, unsigned most, const char *text, char *why, size_t cap)
{
    atomic_fetch_add(&asked, 1);
    if (!strcmp(text, "silent:1"))
        sem_wait(&silence);
    if (!strcmp(text, "two:1") || (!strcmp(text, "late:1") && atomic_load(&known))) {
        unsigned n = text[0] == 't' ? 2 : 1;
        assert_true(most >= n);
        for (unsigned i = 0; i < n; i++)
            out[i] = (struct mesh_addr){.family = 4, .port = 1, .ip = {10, 0, 0, (uint8_t)(i + 1)}};
        return (int)n;
    }
    snprintf(why, cap, "`%s`: unknown", text);
    return VI_ENOTFOUND;
}

static void wait_for(int wake)
{
    struct pollfd p = {.fd = wake, .events = POLLIN};
    uint64_t n;
    assert_int_equal(poll(&p, 1, 10000), 1);
    assert_int_equal(read(wake, &n, sizeof n), sizeof n);
}

static void test_names(void **unused)
{
    int wake = eventfd(0, EFD_CLOEXEC);
    struct names *n = names_new(lookup, wake);
    struct mesh_addr a[NAMES_ADDRESSES];
    const char *why = "";
    (void)unused;
    assert_int_equal(names_find(n, 0, "192.0.2.1:7411", a, &why), 1);
    assert_int_equal(a[0].ip[0], 192);
    assert_int_equal(atomic_load(&asked), 0);

    assert_int_equal(names_find(n, 0, "two:1", a, &why), 0);
    assert_null(why); /* nothing is wrong yet */
    wait_for(wake);
    assert_int_equal(names_find(n, 1, "two:1", a, &why), 2);
    assert_int_equal(a[1].ip[3], 2);

    assert_int_equal(names_find(n, 0, "late:1", a, &why), 0);
    wait_for(wake);
    assert_int_equal(names_find(n, 1, "late:1", a, &why), 0);
    assert_string_equal(why, "`late:1`: unknown");
    atomic_store(&known, 1);
    assert_int_equal(names_find(n, VI_SEC / 2, "late:1", a, &why), 0);
    assert_int_equal(atomic_load(&asked), 2); /* not again so soon */
    assert_int_equal(names_find(n, 2 * VI_SEC, "late:1", a, &why), 0);
    wait_for(wake);
    assert_int_equal(names_find(n, 2 * VI_SEC, "late:1", a, &why), 1);
    assert_null(why);

    atomic_store(&known, 0); /* old addresses are better than none */
    assert_int_equal(names_find(n, VI_MIN, "late:1", a, &why), 1);
    wait_for(wake);
    assert_int_equal(names_find(n, VI_MIN, "late:1", a, &why), 1);
    names_free(n);
    close(wake);
}

static void test_silence(void **unused)
{
    int wake = eventfd(0, EFD_CLOEXEC);
    struct names *n = names_new(lookup, wake);
    struct mesh_addr a[NAMES_ADDRESSES];
    const char *why;
    (void)unused;
    sem_init(&silence, 0, 0);
    assert_int_equal(names_find(n, 0, "silent:1", a, &why), 0);
    assert_int_equal(names_find(n, 0, "two:1", a, &why), 0);
    wait_for(wake);
    assert_int_equal(names_find(n, 1, "two:1", a, &why), 2);
    assert_int_equal(names_find(n, VI_MIN, "silent:1", a, &why), 0);
    assert_null(why);
    names_free(n); /* the thread still waits, and ends after this */
    sem_post(&silence);
    wait_for(wake);
    close(wake);
}

/* More names than there is room for: the one that nobody asks for any more goes. */
static void test_many(void **unused)
{
    int wake = eventfd(0, EFD_CLOEXEC);
    struct names *n = names_new(lookup, wake);
    struct mesh_addr a[NAMES_ADDRESSES];
    char text[300];
    const char *why;
    (void)unused;
    for (vi_time now = 1; now < 400; now++) {
        snprintf(text, sizeof text, "host%d:1", (int)now);
        assert_int_equal(names_find(n, now, text, a, &why), 0);
    }
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = 0;
    assert_int_equal(names_find(n, 400, text, a, &why), 0);
    assert_non_null(why);
    names_free(n);
    close(wake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_silence),
        cmocka_unit_test(test_many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
