/* The queue, backing off, building a text, and the assertion. */
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/queue.h"
#include "peer/base/text.h"
#include "tests/unit/unit.h"

static unsigned lines;
static char last_line[200];

static void on_line(void *arg, enum vi_level level, const char *area, const char *text)
{
    (void)arg;
    (void)level;
    lines++;
    snprintf(last_line, sizeof last_line, "%s: %s", area, text);
}

static void a_queue_keeps_the_order_round_its_end(void **state)
{
    VI_QUEUE(int, 3) q = {0};
    (void)state;
    assert_null(queue_pop(&q));
    assert_null(queue_last(&q));
    for (int i = 0; i < 20; i += 2) {
        *(int *)queue_push(&q, "test") = i;
        *(int *)queue_push(&q, "test") = -1;
        queue_unpush(&q);
        *(int *)queue_push(&q, "test") = i + 1;
        queue_rewind(&q); /* does nothing to one that has items */
        assert_ptr_equal(queue_last(&q), queue_at(&q, 1));
        assert_int_equal(*(int *)queue_pop(&q), i);
        assert_int_equal(*(int *)queue_pop(&q), i + 1);
    }
    queue_rewind(&q);
    assert_ptr_equal(queue_push(&q, "test"), q.slot);
}

static void a_full_queue_says_so_and_keeps_what_it_has(void **state)
{
    VI_QUEUE(int, 2) q = {0};
    (void)state;
    vi_log_sink(on_line, NULL);
    *(int *)queue_push(&q, "core") = 1;
    *(int *)queue_push(&q, "core") = 2;
    assert_int_equal(lines, 0);

    assert_null(queue_push(&q, "core"));
    assert_string_equal(last_line, "core: its queue is full: 1 dropped so far");
    for (int i = 1; i < 1000; i++)
        assert_null(queue_push(&q, "core"));
    assert_int_equal(q.ring.refused, 1000);
    assert_int_equal(lines, 10);

    assert_int_equal(*(int *)queue_pop(&q), 1);
    assert_int_equal(*(int *)queue_pop(&q), 2);
    vi_log_sink(NULL, NULL);
}

static void a_wait_doubles_up_to_its_limit(void **state)
{
    vi_time wait = 0;
    (void)state;
    for (unsigned failures = 0; failures < 100; failures++) {
        wait = vi_backoff_next(wait, VI_SEC, VI_MIN);
        assert_int_equal(wait, failures < 6 ? VI_SEC << failures : VI_MIN);
        assert_int_equal(vi_backoff(failures, VI_SEC, VI_MIN), wait);
    }
    assert_int_equal(vi_backoff(UINT_MAX, 1, VI_NEVER), VI_NEVER);
}

static void a_text_is_cut_between_characters(void **state)
{
    char text[10] = "";
    (void)state;
    assert_true(vi_text_item(text, sizeof text, ", ", "%d", 1));
    assert_true(vi_text_item(text, sizeof text, ", ", "%s", "two"));
    assert_false(vi_text_add(text, sizeof text, "x\u20ac"));
    assert_string_equal(text, "1, twox");
    assert_false(vi_text_add(text, sizeof text, "\u00e4y"));
    assert_string_equal(text, "1, twox\u00e4");
    assert_false(vi_text_item(text, sizeof text, ", ", "more"));
    assert_string_equal(text, "1, twox\u00e4");
}

static void a_false_assertion_ends_the_process_and_says_which(void **state)
{
    char said[300] = "";
    int out[2], status;
    pid_t child;
    (void)state;
    assert_int_equal(pipe(out), 0);
    child = fork();
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        signal(SIGABRT, SIG_DFL);
        dup2(out[1], 2);
        VI_ASSERT(child == 0);
        VI_ASSERT(child > 0);
        _exit(0);
    }

    close(out[1]);
    file_read(out[0], said, sizeof said - 1);
    close(out[0]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    assert_non_null(strstr(said, "`child > 0` is false"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_queue_keeps_the_order_round_its_end),
        cmocka_unit_test(a_full_queue_says_so_and_keeps_what_it_has),
        cmocka_unit_test(a_wait_doubles_up_to_its_limit),
        cmocka_unit_test(a_text_is_cut_between_characters),
        cmocka_unit_test(a_false_assertion_ends_the_process_and_says_which),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
