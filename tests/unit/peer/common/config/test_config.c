/* The configuration: what is printed parses again, what is wrong is said, the example is true. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/common/config/config.h"
#include "tests/unit/unit.h"

static struct config c, d;
static char why[600];

static int parse(const char *text)
{
    return config_parse(&c, text, strlen(text), "test.conf", why, sizeof why);
}

static void test_values(void **unused)
{
    (void)unused;
    assert_int_equal(
        parse(
            "port = 9\nmode = \"auto\"\nrange-high = 0.8\nseeds = {\"a@b:1\", \"c@d:2\"}\n# hm\n"),
        0);
    assert_int_equal(c.port, 9);
    assert_string_equal(c.mode, "auto");
    assert_true(c.range_high > 0.79 && c.range_high < 0.81);
    assert_int_equal(c.n_seeds, 2);
    assert_string_equal(c.seeds[1], "c@d:2");
    assert_int_equal(c.evaluation_period, 5);
    assert_int_equal(parse(""), 0);
}

/* Each setting is the same in two equal configurations, differs after a change, and can be copied.
 */
static void test_changes(void **unused)
{
    struct config_setting s;
    unsigned live = 0, i = 0;
    (void)unused;
    assert_int_equal(parse("port = 9\nmode = auto\nrange-high = 0.8\npinned = {\"a\", \"b\"}\n"),
                     0);
    config_defaults(&d);
    for (; config_setting(i, &s); i++) {
        bool changed = !strcmp(s.name, "port") || !strcmp(s.name, "mode") ||
                       !strcmp(s.name, "range-high") || !strcmp(s.name, "pinned");
        live += config_is_live(s.name);
        assert_int_equal(config_is_same(&c, &d, s.name), !changed);
        config_copy(&d, &c, s.name);
        assert_true(config_is_same(&c, &d, s.name));
    }
    assert_true(i < CONFIG_SETTINGS && live > 20 && live < i);
    assert_int_equal(d.n_pinned, 2);
    snprintf(d.pinned[1], sizeof d.pinned[1], "c");
    assert_false(config_is_same(&c, &d, "pinned"));
}

static void wrong(const char *text, const char *word)
{
    assert_int_equal(parse(text), VI_EINVAL);
    if (!strstr(why, word))
        fail_msg("`%s` doesn't say `%s`", why, word);
    assert_int_equal(c.port, 7411); /* the defaults, not a half */
}

static void test_wrong(void **unused)
{
    char *big = malloc(CONFIG_FILE_MAX + 2);
    (void)unused;
    wrong("port = 99999999\n", "port");
    wrong("port = 0\n", "1 to 65535");
    wrong("mode = \"auto\"\n# a comment\nport = 70000\n",
          "test.conf:3: `70000` is not allowed for `port`: use 1 to 65535");
    wrong("\n\nrange-low = 7\n",
          "test.conf:3: `7` is not allowed for `range-low`: use 0.05 to 0.9");
    wrong("cooldown = -1\n", "0 to 86400 s");
    wrong("cooldown = soon\n", "0 to 86400 s");
    wrong("cooldown = 99999999999999999999999\n", "0 to 86400 s");
    wrong("range-low = nan\n", "range-low");
    wrong("range-low = inf\n", "range-low");
    wrong("seeds = {\"a@b:1\", \"\"}\n", "test.conf:1: `` is not allowed for `seeds`");
    wrong("prot = 1\n", "did you mean `port`");
    wrong("\nxyzzy = 1\n",
          "test.conf:2: `xyzzy` is not a setting: `violin config print` lists them");
    wrong("state-dir = '${HOME}'\n", "state-dir"); /* would be printed as something else */
    wrong("mode = \"sometimes\"\n",
          "`sometimes` is not allowed for `mode`: use `observe` or `auto`");
    wrong("port = \n", "test.conf");
    wrong("port = \"x\n", "test.conf");
    wrong("range-low = 0.8\nrange-high = 0.5\n", "range-low");
    wrong("overlay-path-mtu = 575\n", "at least 576");
    wrong("overlay-gso = \"on\"\n", "`auto` or `off`");
    wrong("evaluations-needed = 6\n", "evaluations-needed");
    wrong("socket = \"a\\tb\"\n", "socket");
    memset(big, '#', CONFIG_FILE_MAX + 1);
    big[CONFIG_FILE_MAX + 1] = 0;
    wrong(big, "1 MiB");
    free(big);
    assert_int_equal(config_load(&c, "/nonexistent", why, sizeof why), VI_EIO);
}

/* A comment's lines count once, and what looks like a comment inside quotes isn't one. */
static void test_comments(void **unused)
{
    (void)unused;
    wrong("# a\n# b\n// c\n/* d\n e */ /**/\nport = 0 # f\n", "test.conf:6: `0`");
    wrong("port = 9 // a\n/* b */\nport = 0\n", "test.conf:3: `0`");
    wrong("port = 9\n/* never ends\nmode = auto\n/", "test.conf:2: this comment has no end");
    wrong("# a\n/* b\n */\nport = 9 /*", "test.conf:4: this comment has no end");
    if (parse("socket = \"/a#b\" # c\nuser = '//x' run-dir = /a/b\nport = 9 /* d */"))
        fail_msg("%s", why);
    assert_string_equal(c.socket, "/a#b");
    assert_string_equal(c.user, "//x");
    assert_string_equal(c.run_dir, "/a/b");
    assert_int_equal(parse("#"), 0);
    assert_int_equal(parse("/"), VI_EINVAL);
}

/* The form of libconfuse: quotes, escapes, variables, lists, hexadecimal numbers. */
static void test_form(void **unused)
{
    (void)unused;
    if (parse("seeds = {a, 'b',}\nseeds += {\"c\"} seeds += d port=0x20 cooldown = \"010\"\r\n"
              "socket = \"/a\\x62\\143/\\\n${NOPE:-d}\" user = 'a b' run-dir = a//b"))
        fail_msg("%s", why);
    assert_int_equal(c.n_seeds, 4);
    assert_string_equal(c.seeds[1], "b");
    assert_string_equal(c.seeds[3], "d");
    assert_int_equal(c.port, 32);
    assert_int_equal(c.cooldown, 10);
    assert_string_equal(c.socket, "/abc/d");
    assert_string_equal(c.user, "a b");
    assert_string_equal(c.run_dir, "a//b");
    assert_int_equal(parse("seeds = {a}\nseeds = {}\n"), 0);
    assert_int_equal(c.n_seeds, 0);
    wrong("port = {9}\n", "test.conf:1: `port` is not a list: use port = value");
    wrong("port += 9\n", "`port` is not a list");
    wrong("seeds = {a b}\n", "`a b` has blanks: put it between double quotes");
    wrong("seeds = {\"a\" \"b\"}\n", "`b` can't stand here: a list is like key = {");
    wrong("port 9\n", "test.conf:1: `port` isn't followed by `=`: a setting should be like");
    wrong("\nsocket = \"/a\n", "test.conf:2: this value has no end: close its quotes");
}

static void test_bounds(void **unused)
{
    char text[CONFIG_LIST * 8 + CONFIG_TEXT + 64] = "seeds = {";
    size_t n;
    (void)unused;
    for (int i = 0; i < CONFIG_LIST; i++)
        strcat(text, i ? ", \"s\"" : "\"s\"");
    n = strlen(text);
    strcat(text, "}\n");
    assert_int_equal(parse(text), 0);
    assert_int_equal(c.n_seeds, CONFIG_LIST);
    strcpy(text + n, ", \"s\"}\n");
    wrong(text, "at most 32");
    n = (size_t)sprintf(text, "socket = \"");
    memset(text + n, 'a', CONFIG_TEXT - 1);
    strcpy(text + n + CONFIG_TEXT - 1, "\"\n");
    assert_int_equal(parse(text), 0);
    assert_int_equal(strlen(c.socket), CONFIG_TEXT - 1);
    strcpy(text + n + CONFIG_TEXT - 1, "a\"\n");
    wrong(text, "at most 255");
}

static char *printed(const struct config *from)
{
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    assert_non_null(f);
    config_print(from, f);
    fclose(f);
    return text;
}

/* Reads the file in another form and wants the same settings as from the plain one. doubt: what is
 * said about it; NULL: nothing. */
static void same(const char *plain, const char *typed, const char *doubt)
{
    char *want, *got;
    if (parse(plain) || c.doubts[0])
        fail_msg("`%s`: %s%s", plain, why, c.doubts);
    want = printed(&c);
    if (parse(typed))
        fail_msg("`%s`: %s", typed, why);
    got = printed(&c);
    if (strcmp(want, got) != 0)
        fail_msg("`%s` isn't read as `%s`", typed, plain);
    if (doubt ? !strstr(c.doubts, doubt) : c.doubts[0])
        fail_msg("`%s` says `%s`", typed, c.doubts);
    free(want);
    free(got);
}

/* Files as editors, other systems and people write them. */
static void test_typed(void **unused)
{
    static const struct {
        const char *plain, *typed;
    } cases[] = {
        {"port = 9\nuser = x\n", "\ufeffport = 9\nuser = x\n"},
        {"port = 9\nuser = x\n", "# a\r\nport = 9\r\nuser = x\r\n"},
        {"port = 9\nuser = x\n", "# a\rport = 9\ruser = x\r"},
        {"seeds = {\"a\", \"b\"}\n", "seeds = [\"a\", \"b\"]\n"},
        {"seeds = {\"a\", \"b\"}\n", "seeds = [\n  a,\n  b\n]\n"},
        {"seeds = {\"a\", \"b\"}\n", "seeds = a, b\n"},
        {"seeds = {\"k@[::1]:9\"}\n", "seeds = [\"k@[::1]:9\"]\n"},
        {"start-guests = \"no\"\n", "start-guests = false\n"},
        {"overlay-learn = \"on\"\n", "overlay-learn = True\n"},
        {"overlay-gso = \"off\"\n", "overlay-gso = no\n"},
        {"mode = \"auto\"\n", "mode = Auto\n"},
        {"port = 900\n", "port = 0900\n"},
        {"peer-nice = -7\n", "peer-nice = \u22127\n"},
        {"range-low = 0.35\n", "range-low = 0,35\n"},
        {"range-low = 0.35\n", "range-low = 35 %\n"},
        {"memory-reserve = 512\n", "memory-reserve = 512 MiB\n"},
        {"memory-reserve = 512\n", "memory-reserve = \"512MB\" # MiB\n"},
        {"memory-reserve = 512\n", "memory-reserve = 0,5 G\n"},
        {"memory-reserve = 512\nport = 9\n", "memory-reserve = 512 M port = 9\n"},
        {"relay-bandwidth = 30\n", "relay-bandwidth = 30 MB/s\n"},
        {"uplink-speed = 1192\n", "uplink-speed = 10 Gbit/s\n"},
        {"uplink-speed = 298\n", "uplink-speed = 2.5Gbps\n"},
        {"migration-bandwidth = 60\n", "migration-bandwidth = 500 MBit\n"},
        {"migration-bandwidth = 100\n", "migration-bandwidth = 100M\n"},
        {"disk-speed = 2048\n", "disk-speed = 2G\n"},
        {"user = x\n", "user = \"x${NOPE:-}\"\n"},
        {"power-on = 'on ${NOPE%.*}-bmc'\n", "power-on = \"on ${NOPE%.*}-bmc\"\n"},
        {"pinned = {'a b'}\n", "pinned = [\"a b\"]\n"},
        {"overlay-mtu = 8192\n", "overlay-mtu = 8 KiB\n"},
        {"cooldown = 5400\n", "cooldown = 1.5 h\n"},
        {"cooldown = 900\n", "cooldown = 15 minutes\n"},
        {"cooldown = 5400\n", "cooldown = 1h 30m\n"},
        {"probe-interval = 2000\n", "probe-interval = 2s\n"},
        {"dom0-cpu = 50\n", "dom0-cpu = 50 %\n"},
        {"image-dirs = {\"/srv/B\u00fcro 1\"}\n", "image-dirs = \"/srv/B\u00fcro 1\"\n"},
    };
    (void)unused;
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++)
        same(cases[i].plain, cases[i].typed, NULL);
}

static void test_utf16_is_refused(void **unused)
{
    static const char text[] = "\xff\xfe#\0\n\0p\0o\0r\0t\0=\0"
                               "9\0\n\0";
    (void)unused;

    assert_int_equal(config_parse(&c, text, sizeof text - 1, "a.conf", why, sizeof why), VI_EINVAL);
    assert_non_null(strstr(why, "a.conf:1: this file is not a text in UTF-8"));
}

/* These are probably meant otherwise. They are no errors, so that such a file still starts the
 * peer. */
static void test_doubts(void **unused)
{
    static const struct {
        const char *plain, *typed, *doubt;
    } cases[] = {
        {"port = 10\n", "port = 010\n", "test.conf:1: `010` is read as 10"},
        {"port = 9\n", "port = 8\n\nport = 9\n", "test.conf:3: `port` is in line 1, too"},
        {"seeds = b\n", "seeds = a\nseeds = b\n", "whose entries no longer count: use `+=`"},
        {"user = x\n", "user = \u201cx\u201d\n", "the quotes around `x` are read as plain ones"},
        {"user = x\n", "user = \u2018x\u2019\n", "type ' instead"},
        {"user = x\n", "user =\u00a0x\n", "a blank of another kind"},
        {"user = x\n", "user = \" x \"\n", "the blanks around `x` don't count"},
        {"user = x\n", "user = x\"\n", "the quotation mark behind the value has no partner"},
        {"user = 'x;'\n", "user = x;\n", "the semicolon behind `x;` is read as a part of it"},
        {"image-dirs = '/srv/'\n", "image-dirs = /srv/*\n", "`/srv/*` is read as `/srv/`"},
        {"image-dirs = /srv\n", "image-dirs = [/srv]\n", "[ and ] are read as the ends of a list"},
        {"port = 9\n", "*****\nport = 9\n", "mean nothing here: remove them"},
        {"port = 9\n", "port = 9*\n", "`9*` is read as `9`"},
        {"mode = auto\n", "mode = auto+\n", "`auto+` is read as `auto`"},
        {"peer-nice = 0\n", "peer-nice = \"\"\n", "has no number, and is read as 0"},
        {"user = x\n", "\nuser = \"x${NOPE}\"\n", "test.conf:2: the variable `NOPE` is not set"},
        {"uplink-speed = 1192\n", "uplink-speed = 10G\n", "as bits, 1192 MiB/s: write `10Gbit/s`"},
        {"uplink-speed = 100\n", "uplink-speed = 100M\n", "is read as bytes, 100 MiB/s"},
        {"image-bandwidth = 1024\n", "image-bandwidth = 1G\n", "`1Gbit/s` or `1GiB/s`"},
        {"pinned = {'a b'}\n", "pinned = \"a b\"\n", "`a b` is read as one entry of `pinned`"},
        {"disk-adopt = {'/a:/b'}\n", "disk-adopt = /a:/b\n", "is read as one entry"},
        {"port = 7411\n", "port = {}\n", "`port` is not a list, and has no value here"},
    };
    (void)unused;
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++)
        same(cases[i].plain, cases[i].typed, cases[i].doubt);
    assert_int_equal(parse("user = \xfc\n"), 0);
    assert_non_null(strstr(c.doubts, "`user` has letters that are not in UTF-8"));
    assert_int_equal(parse("disk-adopt = {\"/a, /b\"}\n"), 0);
    assert_non_null(strstr(c.doubts, "`/a, /b` is read as one entry of `disk-adopt`"));
    same("port = 9\n", "port = 9\nport = 9\n", NULL); /* nothing can be misread here */
}

/* A variable that isn't set is the shell's, also after the file was printed and read again. */
static void test_variables_in_commands(void **unused)
{
    char *text;
    (void)unused;
    assert_int_equal(setenv("TOOL", "ipmitool", 1), 0);
    assert_int_equal(parse("power-on = \"${TOOL} -H ${VIOLIN_HOST}-bmc\"\n"), 0);
    assert_string_equal(c.power_on, "ipmitool -H ${VIOLIN_HOST}-bmc");

    text = printed(&c);
    assert_int_equal(setenv("VIOLIN_HOST", "another", 1), 0);
    assert_int_equal(parse(text), 0);
    assert_string_equal(c.power_on, "ipmitool -H ${VIOLIN_HOST}-bmc");
    assert_string_equal(c.doubts, "");
    free(text);
}

/* What could mean several things is refused, with the line, the value and what to do. */
static void test_refused(void **unused)
{
    (void)unused;
    wrong("\nimage-cache-size = 20,480\n",
          "test.conf:2: `20,480` for `image-cache-size` is ambiguous: write the number without");
    wrong("image-cache-size = 2.000 GB\n", "is ambiguous");
    wrong("relay-bandwidth = 30 Mb/s\n", "`30 Mb/s` is not allowed for `relay-bandwidth`");
    wrong("image-bandwidth = 1 Mbit/s\n", "is not allowed"); /* 0 would be no limit */
    wrong("cooldown = 1 M\n", "`1 M` is not allowed for `cooldown`: use 0 to 86400 s");
    wrong("cooldown = 1h 30\n", "`1h 30` is not allowed for `cooldown`");
    wrong("cooldown = 1h -5m\n", "`1h -5m` is not allowed for `cooldown`");
    wrong("cooldown = 0.5\n", "`0.5` is not allowed for `cooldown`");
    wrong("outside-bridge =\nport = 9\n",
          "test.conf:1: `outside-bridge` has no value: write \"\" for none, or remove the line");
    wrong("port =", "`port` has no value");
    wrong("user = a=b\n", "the value of `user` has a `=`: put the whole value between double");
    wrong("image-dirs = /srv/my images\n",
          "`/srv/my images` has blanks: put it between double quotes");
    wrong("user = \"a\" b\n", "`b` can't stand here: put a value with blanks between double");
    wrong("port = 9,\n", "this comma is one too many: remove it");
    wrong("; port = 9\n", "`;` can't stand here: a comment begins with #");
    wrong("PROT = 1\n", "did you mean `port`");
    wrong("user = \"a\nport = 9\nsocket = \"b\"\n",
          "test.conf:1: this value has no end: close its quotes in the same line");
}

/* All errors at once; the rest is read. */
static void test_rest(void **unused)
{
    char path[] = "/tmp/violin-test-conf-XXXXXX", *said = NULL;
    int fd = mkstemp(path);
    size_t len;
    FILE *f = fdopen(fd, "w"), *out = open_memstream(&said, &len);
    (void)unused;
    assert_non_null(f);
    assert_non_null(out);
    fprintf(f, "mode = atuo\nnonsense\nseeds = {a, \"\"}\nuser = \"x\nport = 010\nsocket = /s\n");
    fclose(f);
    assert_int_equal(config_load_rest(&c, path, out), 4);
    fclose(out);
    unlink(path);
    assert_string_equal(c.socket, "/s");
    assert_string_equal(c.mode, "observe");
    assert_int_equal(c.port, 10);
    for (unsigned i = 1; i <= 5; i++) {
        char line[64];
        snprintf(line, sizeof line, "%s%s:%u: ", i == 5 ? "warning: " : "", path, i);
        assert_non_null(strstr(said, line));
    }
    free(said);
}

static void print(const struct config *from, char **text, size_t *len)
{
    FILE *f = open_memstream(text, len);
    config_print(from, f);
    fclose(f);
}

static void test_prints_what_parses(void **unused)
{
    char *text;
    size_t len;
    (void)unused;
    assert_int_equal(parse("port = 9\nseeds = {\"a@b:1\"}\nrange-low = 0.333\nlisten = \"::\"\n"),
                     0);
    print(&c, &text, &len);
    assert_int_equal(config_parse(&d, text, len, "printed", why, sizeof why), 0);
    assert_memory_equal(&c, &d, sizeof c);
    free(text);
}

static void test_example(void **unused)
{
    char *text, *file = NULL;
    size_t len, n, cap = 0;
    FILE *f = fopen("deploy/violin.conf.example", "r");
    (void)unused;
    assert_non_null(f);
    n = (size_t)getdelim(&file, &cap, 0, f);
    fclose(f);
    config_defaults(&c);
    print(&c, &text, &len);
    assert_int_equal(n, len); /* `violin -c /dev/null config print` writes it */
    assert_memory_equal(file, text, len);
    free(text);
    free(file);
}

static unsigned fits(const char *text, const char *word)
{
    char *said = NULL;
    size_t len = 0;
    FILE *f = open_memstream(&said, &len);
    unsigned wrong;
    assert_non_null(f);
    assert_int_equal(parse(text), 0);
    wrong = config_check_host(&c, f);
    fclose(f);
    if (!strstr(said, word))
        fail_msg("`%s` says `%s`, not `%s`", text, said, word);
    free(said);
    return wrong;
}

static void test_surroundings(void **unused)
{
#define HERE "user = nobody\ngroup = root\n"
    (void)unused;
    assert_int_equal(fits(HERE, ""), 0);
    assert_int_equal(fits(HERE "listen = \"host\"\n", "listen: `host`"), 1);
    assert_int_equal(fits(HERE "listen = \"::1\"\nadvertise = \"127.0.0.1:7411\"\n", ""), 0);
    assert_int_equal(fits(HERE "advertise = \"127.0.0.1\"\n", "advertise"), 1);
    assert_int_equal(fits(HERE "advertise = \"127.0.1.1:7411\"\n", "loopback"), 1);
    assert_int_equal(fits(HERE "advertise = \"192.0.2.1:7411\"\n", ""), 0);
    assert_int_equal(fits(HERE "seeds = {\"a@b:1\", \"c\"}\n", "seeds: `c`"), 2);
    assert_int_equal(
        fits(HERE "image-dirs = {\"/nowhere/at/all\", \"/\"}\n", "/nowhere/at/all: No such file"),
        1);
    assert_int_equal(fits(HERE "image-dirs = {\"/dev/null\"}\n", "is not a folder"), 1);
    assert_int_equal(fits(HERE "outside-bridge = lo\n", "there is no bridge `lo`"), 1);
    assert_int_equal(fits(HERE "run-dir = /tmp\n", "is shared by all users"), 1);
    assert_int_equal(fits(HERE "run-dir = /proc/self\n", "is a symbolic link"), 1);
    assert_int_equal(fits(HERE "run-dir = /nowhere/at/all\n", "can't be made"), 1);
    assert_int_equal(fits(HERE "disk-folder = /tmp\n", "only root may write"), 1);
    assert_int_equal(fits(HERE "socket = ''\n", "1 to 107 bytes"), 1);
    assert_int_equal(fits("user = root\ngroup = root\n", "must not be root"), 1);
    assert_int_equal(fits(HERE "state-dir = \"here\"\n", "whole path"), 1);
    assert_int_equal(
        fits("user = nobody-at-all\ngroup = none-at-all\n", "useradd --system nobody-at-all"), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),
        cmocka_unit_test(test_wrong),
        cmocka_unit_test(test_comments),
        cmocka_unit_test(test_form),
        cmocka_unit_test(test_bounds),
        cmocka_unit_test(test_prints_what_parses),
        cmocka_unit_test(test_typed),
        cmocka_unit_test(test_doubts),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_rest),
        cmocka_unit_test(test_example),
        cmocka_unit_test(test_surroundings),
        cmocka_unit_test(test_changes),
        cmocka_unit_test(test_utf16_is_refused),
        cmocka_unit_test(test_variables_in_commands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
