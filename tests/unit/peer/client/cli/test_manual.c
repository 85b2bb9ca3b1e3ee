/* The manual pages and the shell's completion have every command, option and setting. */
#include <stdlib.h>
#include <string.h>

#include "peer/client/cli/command.h"
#include "tests/unit/unit.h"

static char *page;

static void write_page(void (*writer)(FILE *))
{
    size_t len;
    FILE *f;
    free(page);
    page = NULL;
    f = open_memstream(&page, &len);
    assert_non_null(f);
    writer(f);
    fclose(f);
}

/* As troff writes it: a hyphen is a minus sign. */
static const char *roff(const char *text)
{
    static char out[80];
    char *to = out;
    for (; *text && to < out + sizeof out - 2; text++) {
        if (*text == '-')
            *to++ = '\\';
        *to++ = *text;
    }
    *to = '\0';
    return out;
}

/* Finds `what` behind `from`, and fails if it isn't there. */
static const char *has(const char *from, const char *what)
{
    const char *at = strstr(from, what);
    if (!at)
        fail_msg("`%s` is not in the page", what);
    return at;
}

static void test_commands(void **unused)
{
    (void)unused;
    write_page(cli_manual);
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        char heading[100];
        const char *at;
        if (c->hidden)
            continue;
        snprintf(heading, sizeof heading, ".SS \"%s%s", roff(c->name), c->args[0] ? " " : "\"");
        at = has(page, heading);
        for (unsigned i = 0; c->options && c->options[i].name; i++) {
            char option[100];
            snprintf(option, sizeof option, "\\-\\-%s\\fR", roff(c->options[i].name));
            at = has(at, option);
        }
    }
}

static void test_settings(void **unused)
{
    struct config_setting s;
    unsigned n = 0;
    (void)unused;
    write_page(cli_manual_of_config);
    for (; config_setting(n, &s); n++) {
        char heading[100];
        const char *at;
        snprintf(heading, sizeof heading, ".TP\n.B %s\n", roff(s.name));
        at = has(page, heading);
        (void)has(at, roff(s.standard));
        assert_true(s.what[strlen(s.what) - 1] == '.' && s.what[0] >= 'A' && s.what[0] <= 'Z');
    }
    assert_int_equal(n, 108);
}

/* Each command has a line, or several, with all of its options behind its name. */
static void completes(void (*writer)(FILE *), const char *command_line, const char *option_form)
{
    const struct cli_option *o;
    write_page(writer);
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        char line[100];
        const char *at;
        snprintf(line, sizeof line, command_line, c->name);
        if (c->hidden) {
            assert_null(strstr(page, line));
            continue;
        }
        if (!cli_option_at(c, 0))
            continue;
        at = has(page, line);
        for (unsigned i = 0; (o = cli_option_at(c, i)); i++) {
            char option[100];
            snprintf(option, sizeof option, option_form, o->name);
            (void)has(at, option);
        }
    }
}

static void test_completion(void **unused)
{
    (void)unused;
    completes(cli_bash_completion, "    '%s') args=", "--%s");
    completes(cli_zsh_completion, "    '%s') specs=(", "'--%s");
    completes(cli_fish_completion, "-n '__violin_is \"%s\"' -l ", "-l %s");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_commands),
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_completion),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    free(page);
    return failed;
}
