/* The lines of /proc/self/mountinfo. The guests' agent isn't in the library, so it is included. */
#include "tests/unit/unit.h"

#include <stdio.h>

#include "deploy/guest/agent/mountinfo.c" /* NOLINT(bugprone-suspicious-include) */
#include "peer/base/array.h"
#include "peer/base/rng.h"

#define NAME_MOST 20

struct name {
    char plain[NAME_MOST + 1], escaped[4 * NAME_MOST + 1];
};

static void malformed_lines_are_refused(void **state)
{
    static const char *const lines[] = {
        "",
        "29 1 8:1 / / rw",
        "29 1 8:1 / / rw shared:1 ext4 /dev/xvda1 rw",
        "29 1 8:1 / / rw - ext4",
        "29 1 8 / / rw - ext4 /dev/xvda1 rw",
        "29 1 8: / / rw - ext4 /dev/xvda1 rw",
        "29 1 8:1:2 / / rw - ext4 /dev/xvda1 rw",
        "-1 1 8:1 / / rw - ext4 /dev/xvda1 rw",
        "4294967296 1 8:1 / / rw - ext4 /dev/xvda1 rw",
    };
    struct mountinfo entry;
    char line[100];

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        snprintf(line, sizeof line, "%s", lines[i]);
        assert_false(mountinfo_parse(line, &entry));
    }
}

/* It may be empty, and is escaped as the kernel does it. */
static struct name random_name(struct vi_rng *rng)
{
    static const char letters[] = " \t\n\\#-:/0134a\xff";
    struct name name = {0};
    char *end = name.escaped;

    for (uint32_t i = 0, len = vi_rng_below(rng, NAME_MOST + 1); i < len; i++) {
        char letter = letters[vi_rng_below(rng, sizeof letters - 1)];

        name.plain[i] = letter;
        end += sprintf(end, strchr(" \t\n\\#", letter) ? "\\%03o" : "%c", letter);
    }
    return name;
}

static void every_line_of_the_kernel_is_read_exactly(void **state)
{
    static const char *const tags[] = {"", "shared:7 ", "shared:7 master:1 unbindable "};
    struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        struct name root = random_name(&rng), path = random_name(&rng);
        struct name type = random_name(&rng), source = random_name(&rng);
        uint32_t id = (uint32_t)vi_rng_u64(&rng);
        uint32_t major = vi_rng_below(&rng, 1 << 12), minor = vi_rng_below(&rng, 1 << 20);
        struct mountinfo entry;
        char line[500];

        snprintf(line, sizeof line, "%u 1 %u:%u %s %s rw %s- %s %s rw\n", id, major, minor,
                 root.escaped, path.escaped, tags[vi_rng_below(&rng, ARRAY_SIZE(tags))],
                 type.escaped, source.escaped);
        assert_true(mountinfo_parse(line, &entry));
        assert_int_equal(entry.id, id);
        assert_int_equal(entry.major, major);
        assert_int_equal(entry.minor, minor);
        assert_string_equal(entry.path, path.plain);
        assert_string_equal(entry.type, type.plain);
        assert_string_equal(entry.source, source.plain);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(malformed_lines_are_refused),
        cmocka_unit_test(every_line_of_the_kernel_is_read_exactly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
