/* Which forms of parameters a request may have, and what becomes of names that a method lacks. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/core/rpc_params.h"
#include "peer/daemon/core/rpc_takes.h"
#include "tests/unit/unit.h"

static char why[RPC_PARAMS_WHY];
static struct vi_reader at;

static enum rpc_params_found find(const char *bytes, size_t len)
{
    why[0] = 0;
    vi_reader_init(&at, bytes, len);
    return rpc_params_find(
        &at, &(struct rpc_entry){"drain", .takes = TAKES(NAME("host"), FLAG("within"))}, why);
}

#define FIND(bytes) find(bytes, sizeof(bytes) - 1)

static void holds(const char *host)
{
    char text[16];
    assert_int_equal(vi_read_map(&at, 8), host ? 1 : 0);
    if (!host)
        return;
    assert_true(vi_read_key(&at, "host"));
    vi_read_cstr(&at, text, sizeof text);
    assert_string_equal(text, host);
}

static void test_forms(void **unused)
{
    (void)unused;
    assert_int_equal(FIND("\xc0"), RPC_PARAMS_GOOD); /* nil */
    holds(NULL);
    assert_int_equal(FIND("\x80"), RPC_PARAMS_GOOD); /* {} */
    holds(NULL);
    assert_int_equal(FIND("\x90"), RPC_PARAMS_GOOD); /* [] */
    holds(NULL);
    assert_int_equal(FIND("\x91\x80"), RPC_PARAMS_GOOD); /* [{}] */
    holds(NULL);
    assert_int_equal(FIND("\x81\xa4host\xa2h2"), RPC_PARAMS_GOOD);
    holds("h2");
    assert_int_equal(FIND("\x91\x81\xa4host\xa2h2"), RPC_PARAMS_GOOD);
    holds("h2");
}

static void test_other_forms_are_refused(void **unused)
{
    (void)unused;
    assert_int_equal(FIND("\xa2h2"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\x07"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\xc2"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\x91\xa2h2"), RPC_PARAMS_REFUSED);         /* ["h2"] */
    assert_int_equal(FIND("\x91\xc0"), RPC_PARAMS_REFUSED);           /* [nil] */
    assert_int_equal(FIND("\x91\x91\x80"), RPC_PARAMS_REFUSED);       /* [[{}]] */
    assert_int_equal(FIND("\x92\x80\x80"), RPC_PARAMS_REFUSED);       /* [{}, {}] */
    assert_int_equal(FIND("\x92\xa4host\xa2h2"), RPC_PARAMS_REFUSED); /* ["host", "h2"] */
    assert_non_null(strstr(why, "`drain`"));
}

static void test_unknown_names(void **unused)
{
    (void)unused;
    assert_int_equal(FIND("\x91\x81\xa4hots\xa2h2"), RPC_PARAMS_REFUSED);
    assert_string_equal(why, "`drain` has no parameter `hots`: it takes `host`, `within`");
    assert_int_equal(FIND("\x81\xa4hots\xa2h2"), RPC_PARAMS_IGNORED);
    assert_non_null(strstr(why, "`hots`"));
    assert_int_equal(vi_read_map(&at, 8), 1);
    /* the beginning of a name, two names, no name, and what isn't a text */
    assert_int_equal(FIND("\x91\x81\xa3hos\x01"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\x91\x81\xabhost within\x01"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\x91\x81\xa0\x01"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\x91\x81\x05\x01"), RPC_PARAMS_REFUSED);
    assert_int_equal(FIND("\x91\x82\xa4host\x01\xa4host\x02"), RPC_PARAMS_REFUSED);
    assert_string_equal(why, "`host` is given twice");
    /* what a client sends as a name must neither break the log's lines nor the answer's text */
    assert_int_equal(FIND("\x91\x81\xa4\n\xff`x\x01"), RPC_PARAMS_REFUSED);
    assert_non_null(strstr(why, "`???x`"));
}

static void test_method_without_parameters(void **unused)
{
    static const char bytes[] = "\x91\x81\xa4host\xa2h2";
    (void)unused;
    vi_reader_init(&at, bytes, sizeof bytes - 1);
    assert_int_equal(rpc_params_find(&at, &(struct rpc_entry){.name = "status"}, why),
                     RPC_PARAMS_REFUSED);
    assert_string_equal(why, "`status` has no parameter `host`: it takes none");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_other_forms_are_refused),
        cmocka_unit_test(test_unknown_names),
        cmocka_unit_test(test_method_without_parameters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
