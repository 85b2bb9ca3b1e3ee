/* The keys of an environment's file that aren't about nodes. */
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/base/text.h"
#include "peer/client/commands/env/file.h"
#include "tests/unit/unit.h"

static struct envfile f;
static char why[400];

static int parse(const char *text)
{
    return envfile_parse(&f, text, strlen(text), "a.env", why, sizeof why);
}

static void only_what_is_said_counts(void **state)
{
    char text[ENVFILE_CHOICE_TEXT];
    (void)state;

    assert_int_equal(parse("name = a\n"), 0);
    assert_true(f.leaves_nodes && !f.of_guests.says_rules && !envfile_has_only_replicas(&f));
    assert_false(envfile_value(&f, "lock", text) || envfile_value(&f, "replicate", text));

    assert_int_equal(parse("name = a\nrule = {}\n"), 0);
    assert_true(f.of_guests.says_rules && !f.of_guests.n_rules);

    assert_int_equal(parse("name = a\nrule = Spread b a\nrule = \"spread a, b\"\n"), 0);
    assert_int_equal(f.of_guests.n_rules, 1);
    assert_string_equal(envfile_rule_text(&f.of_guests.rule[0], text), "spread a b");

    assert_int_equal(parse("name = a\nreplica-every = 1h 30m\nreplica-keep = 4, 7d\n"), 0);
    assert_true(f.replicate == 1 && envfile_has_only_replicas(&f));
    assert_true(envfile_value(&f, "replica-every", text));
    assert_string_equal(text, "90m");
    assert_string_equal(f.replica_keep, "4,7d");

    const struct envfile_choice *chosen = &f.of_guests.choice[ENVFILE_REPLICAS];
    assert_false(chosen->is_said);
    assert_int_equal(parse("name = a\nreplica-only = c, b\nreplica-only = {a, c}\n"), 0);
    assert_true(chosen->kind == CHOICE_ONLY && f.replicate == 1 && envfile_has_only_replicas(&f));
    assert_string_equal(envfile_choice_text(chosen, text), "a,b,c");
}

static void mistakes_name_their_line(void **state)
{
    static const struct {
        const char *line, *says;
    } bad[] = {
        {"rule = apart a b", "a.env:2: `apart a b` is not a rule: begin it with spread"},
        {"rule = spread a a", "a.env:2: `spread a a` is not a rule: name 2 to 16"},
        {"rule = spread a b c d e f g h i j k l m n o p q", "name 2 to 16"},
        {"rule = pin a h1 h2", "a.env:2: `pin a h1 h2` is not a rule: name one guest"},
        {"rules = pin a h", "did you mean `rule`?"},
        {"start-order = 1", "a.env:2: `1` is not allowed for `start-order`: use a guest"},
        {"start-order = a 1000", "0 to 999"},
        {"start-delay = a 11m", "at most 10 minutes"},
        {"autostart = a maybe", "yes, no or default"},
        {"guest-lock = a yes\nguest-lock = a no", "a.env:3: `guest-lock` of a is in line 2"},
        {"replica-every = 1s", "a.env:2: `1s` is not allowed for `replica-every`"},
        {"allow = b\ndeny = {c, b}", "`deny` names a domain that the file also allows"},
        {"protect-only = a", "set `protect`, too"},
        {"protect-only = {}", "a.env:2: `protect-only` names no guest"},
        {"replica-only = a\nreplica-without = b", "a.env:3: `replica-without` contradicts"},
        {"replica-only = a b c d e f g h i j k l m n o p q r s t u", "a.env:2: at most 20 guests"},
        {"memory = 64", "the guests have no kernel"}};
    char text[200];
    (void)state;

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        snprintf(text, sizeof text, "name = a\n%s\n", bad[i].line);
        assert_int_equal(parse(text), VI_EINVAL);
        if (!strstr(why, bad[i].says))
            fail_msg("`%s` says: %s", bad[i].line, why);
    }
}

static struct envfile_rule any_rule(struct vi_rng *rng)
{
    struct envfile_rule r = {.kind = POLICY_RULE_SPREAD + vi_rng_below(rng, 4)};
    bool has_host = r.kind >= POLICY_RULE_PIN;

    r.n = has_host ? 1 : 2 + vi_rng_below(rng, POLICY_RULE_GUESTS - 1);
    for (unsigned i = 0; i < r.n; i++)
        snprintf(r.guest[i], ENVFILE_NAME, "g%u.%u", vi_rng_below(rng, 1000), i);
    strcpy(r.host, has_host ? "host" : "");
    return r;
}

static void what_is_written_is_read_again(void **state)
{
    static const uint32_t most[ENVFILE_GUEST_KEYS] = {999, 600, 2, 1};
    char text[4000], rule[ENVFILE_RULE_TEXT], read[ENVFILE_RULE_TEXT], value[ENVFILE_ALLOW];
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 74);
    for (unsigned round = 0; round < 500; round++) {
        const struct envfile_rule r = any_rule(&rng);
        const enum envfile_guest_key key = vi_rng_below(&rng, ENVFILE_GUEST_KEYS);
        const uint32_t n = vi_rng_below(&rng, most[key] + 1);
        const uint64_t every_s = f.replica_every_s = 5 * (1 + vi_rng_below(&rng, 7 * 17280));
        const uint64_t pause_ms = f.max_pause_ms = vi_rng_below(&rng, 5000);

        snprintf(text, sizeof text, "name = a\nrule = \"%s\"\n%s = \"g %s\"\n",
                 envfile_rule_text(&r, rule), envfile_guest_keys[key],
                 envfile_guest_value(key, n, value));
        assert_true(envfile_value(&f, "replica-every", value));
        vi_text_add(text, sizeof text, "replica-every = %s\n", value);
        assert_true(envfile_value(&f, "max-pause", value));
        vi_text_add(text, sizeof text, "max-pause = %s\n", value);

        assert_int_equal(parse(text), 0);
        assert_string_equal(envfile_rule_text(&f.of_guests.rule[0], read), rule);
        assert_true(f.of_guests.setting[0].key == key && f.of_guests.setting[0].value == n);
        assert_true(f.replica_every_s == every_s && f.max_pause_ms == pause_ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_what_is_said_counts),
                                       cmocka_unit_test(mistakes_name_their_line),
                                       cmocka_unit_test(what_is_written_is_read_again)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
