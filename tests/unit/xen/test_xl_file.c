/* Which file is a guest's own, and what is taken out of it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/xl_file.h"

#define UUID "ab000000-0000-0000-0000-000000000000"

static const struct vi_id uuid = {{0xab}};
static char folder[] = "/tmp/violin-xl-XXXXXX", path[200];

static void whose_it_is(void **unused)
{
    static const char *const its[] = {"name='web'", "memory = 1; name = \"web\" # it\n",
                                      "name='db'\nname='web'\n", "name='web'\nuuid='" UUID "'",
                                      "extra='a;name=\"db\"'\n  name\t='web'\n#name='db'"};
    static const char *const not_its[] = {"",
                                          "#name='web'\n",
                                          "name='web2'",
                                          "name='web'\nname+='2'",
                                          "hostname='web'",
                                          "name='web",
                                          "name='web'\nname='db'",
                                          "disk=[\nname='web'\n]",
                                          "name='web'\nuuid='" UUID "0'"};
    (void)unused;
    for (size_t i = 0; i < sizeof its / sizeof *its; i++)
        assert_true(xl_file_is_of(its[i], "web", &uuid));
    for (size_t i = 0; i < sizeof not_its / sizeof *not_its; i++)
        assert_false(xl_file_is_of(not_its[i], "web", &uuid));
}

static void secrets_go_with_their_consoles(void **unused)
{
    char open[] = "vnc=1\nvnclisten='::1'\n";
    char text[] = "name='a'; vncpasswd='x;y'\nvnclisten='0.0.0.0'\n#old Password: z\n"
                  "vfb=[\n'vnc=1'\n]\nmemory=1\n";
    (void)unused;
    assert_false(xl_file_drop_secrets(open));
    assert_string_equal(open, "vnc=1\nvnclisten='::1'\n");
    assert_true(xl_file_drop_secrets(text));
    assert_string_equal(text, "name='a';memory=1\n");
}

static void nothing_for_a_terminal(void **unused)
{
    char text[] = "a\033[2J\0\xc2\x9b\xe4 \xc3\xa4\t\r\n";
    (void)unused;
    xl_file_clean(text, sizeof text - 1);
    assert_string_equal(text, "a?[2J???? \xc3\xa4\t \n");
}

static void any_text_is_its_statements(void **unused)
{
    static const char letters[] = "ab =+;[],'\"\\#\n";
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 28);
    for (unsigned round = 0; round < 20000; round++) {
        char text[32] = "";
        const char *rest = text, *next = text;
        struct xl_statement s;
        struct xl_piece quoted;
        for (unsigned i = vi_rng_below(&rng, sizeof text); i-- > 0;)
            text[i] = letters[vi_rng_below(&rng, sizeof letters - 1)];

        while (xl_file_next(&rest, &s)) {
            assert_ptr_equal(s.all.at, next);
            next += s.all.len;
            while (xl_file_string(&s.value, &quoted))
                assert_true(quoted.at > s.all.at && quoted.at + quoted.len <= next);
        }
        assert_ptr_equal(next, text + strlen(text));
    }
}

static const char *at(const char *name)
{
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return path;
}

static void put(const char *name, const char *text, mode_t mode)
{
    assert_int_equal(file_replace(at(name), text, strlen(text), 0), 0);
    assert_int_equal(chmod(path, mode), 0);
}

/* NULL: none is found. */
static void finds(const char *expected)
{
    char text[XL_FILE_SIZE], why[200];
    assert_int_equal(xl_file_find(folder, "web", &uuid, text, why, sizeof why),
                     expected ? 0 : VI_ENOTFOUND);
    assert_string_equal(text, expected ? expected : "");
}

static void where_it_is_looked_for(void **unused)
{
    static const char *const all[] = {"auto/1", "web.cfg", "web.cfg~", "a.cfg",
                                      "b.cfg",  "web",     "p.cfg"};
    char large[HV_FILE_MAX + 2];
    (void)unused;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(mkfifo(at("p.cfg"), 0600), 0);
    snprintf(large, sizeof large, "%-*s", HV_FILE_MAX + 1, "name='web'");
    put("web", large, 0644);
    put("web.cfg", "name='db'", 0644);
    put("web.cfg~", "name='web' #old", 0644);
    put("a.cfg", "name='web' #a", 0666);
    finds(NULL);

    put("a.cfg", "name='web' #a", 0600);
    put("b.cfg", "name='web' #a", 0644);
    finds("name='web' #a");
    put("b.cfg", "name='web' #b", 0644);
    finds(NULL);
    put("web.cfg", "name='web'", 0644);
    finds("name='web'");

    assert_int_equal(mkdir(at("auto"), 0755), 0);
    assert_int_equal(symlink("../b.cfg", at("auto/1")), 0);
    finds("name='web' #b");

    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        assert_int_equal(unlink(at(all[i])), 0);
    assert_int_equal(rmdir(at("auto")) || rmdir(folder), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whose_it_is), cmocka_unit_test(secrets_go_with_their_consoles),
        cmocka_unit_test(nothing_for_a_terminal), cmocka_unit_test(any_text_is_its_statements),
        cmocka_unit_test(where_it_is_looked_for)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
