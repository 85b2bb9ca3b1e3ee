/* The backup of a host: there and back, and what isn't opened. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/common/keys/archive.h"
#include "tests/unit/unit.h"

static struct archive two_files(void)
{
    struct archive a = {.domain = "lab", .host = "host1", .n = 2};
    strcpy(a.file[0].name, "key");
    a.file[0].data = (const uint8_t *)"secret";
    a.file[0].len = 6;
    strcpy(a.file[1].name, "seeds"); /* an empty file */
    a.file[1].data = (const uint8_t *)"";
    return a;
}

static void there_and_back(void **unused)
{
    struct archive a = two_files(), b;
    uint8_t *out;
    size_t len;
    (void)unused;
    assert_int_equal(archive_make(&a, "short", &out, &len), VI_EINVAL);
    assert_int_equal(archive_make(&a, "long enough", &out, &len), 0);
    assert_int_equal(archive_look(&b, out, len), 0);
    assert_string_equal(b.host, "host1");
    assert_int_equal(archive_open(&b, out, len, "long enougH"), VI_EAUTH);
    assert_int_equal(archive_open(&b, out, len, "long enough"), 0);
    assert_int_equal(b.n, 2);
    assert_string_equal(b.file[0].name, "key");
    assert_int_equal(b.file[0].len, 6);
    assert_memory_equal(b.file[0].data, "secret", 6);
    assert_int_equal(b.file[1].len, 0);
    archive_free(&b);
    for (size_t i = 0; i < len; i++)
        assert_int_equal(archive_look(&b, out, i), VI_EPROTO);
    out[len - 1] ^= 1;
    assert_int_equal(archive_open(&b, out, len, "long enough"), VI_EAUTH);
    free(out);
}

/* Somebody who knows the passphrase can't write outside of the state folder. */
static void names_are_plain(void **unused)
{
    static const char *const bad[] = {"", ".", "../key", "a/b"};
    (void)unused;
    for (unsigned i = 0; i < 4; i++) {
        struct archive a = two_files(), b;
        uint8_t *out;
        size_t len;
        strcpy(a.file[1].name, bad[i]);
        assert_int_equal(archive_make(&a, "long enough", &out, &len), 0);
        assert_int_equal(archive_open(&b, out, len, "long enough"), VI_EAUTH);
        free(out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(there_and_back),
                                       cmocka_unit_test(names_are_plain)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
