/* See file_guests.h. */
#include "peer/client/commands/env/file_guests.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/fail.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/common/config/config.h"
#include "peer/common/keeper/order.h"

#define BLANKS " \t"

const char *const envfile_guest_keys[ENVFILE_GUEST_KEYS] = {[ENVFILE_START_ORDER] = "start-order",
                                                            [ENVFILE_START_DELAY] = "start-delay",
                                                            [ENVFILE_AUTOSTART] = "autostart",
                                                            [ENVFILE_GUEST_LOCK] = "guest-lock"};

const char *const envfile_choice_keys[ENVFILE_CHOOSERS][CHOICE_WITHOUT + 1] = {
    [ENVFILE_PROTECTION] = {NULL, "protect-only", "protect-without"},
    [ENVFILE_REPLICAS] = {NULL, "replica-only", "replica-without"}};

/* CHOICE_ALL: it is no such key. */
static enum choice_kind kind_of_key(const char *key, enum envfile_chooser *of)
{
    for (*of = 0; *of < ENVFILE_CHOOSERS; ++*of)
        for (enum choice_kind kind = CHOICE_ONLY; kind <= CHOICE_WITHOUT; kind++)
            if (!strcmp(key, envfile_choice_keys[*of][kind]))
                return kind;
    return CHOICE_ALL;
}

static enum envfile_guest_key key_named(const char *name)
{
    enum envfile_guest_key key = 0;

    while (key < ENVFILE_GUEST_KEYS && strcmp(envfile_guest_keys[key], name) != 0)
        key++;
    return key;
}

bool envfile_names_guests(const char *key)
{
    enum envfile_chooser of;

    return !strcmp(key, "rule") || key_named(key) < ENVFILE_GUEST_KEYS || kind_of_key(key, &of);
}

/* Takes a word off *text. False: there is none, or it is too long. */
static bool take_word(const char **text, char out[ENVFILE_NAME])
{
    *text += strspn(*text, BLANKS ",");
    size_t len = strcspn(*text, BLANKS ",");
    if (!len || len >= ENVFILE_NAME)
        return false;

    snprintf(out, ENVFILE_NAME, "%.*s", (int)len, *text);
    *text += len;
    *text += strspn(*text, BLANKS ",");
    return true;
}

/* ---- rules ---- */

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

const char *envfile_rule_text(const struct envfile_rule *r, char out[ENVFILE_RULE_TEXT])
{
    struct envfile_rule sorted = *r;

    qsort(sorted.guest, sorted.n, sizeof sorted.guest[0], by_name);
    strcpy(out, policy_rule_kind_text(r->kind));
    for (unsigned i = 0; i < sorted.n; i++)
        vi_text_add(out, ENVFILE_RULE_TEXT, " %s", sorted.guest[i]);
    if (r->host[0])
        vi_text_add(out, ENVFILE_RULE_TEXT, " %s", r->host);
    return out;
}

static bool names_a_guest_twice(const struct envfile_rule *r)
{
    for (unsigned i = 1; i < r->n; i++)
        if (vi_row_among(r->guest, i, r->guest[i]))
            return true;
    return false;
}

/* Returns NULL, or advice. */
static const char *read_rule(struct envfile_rule *r, const char *text)
{
    char word[ENVFILE_NAME] = "";

    (void)take_word(&text, word);
    for (enum policy_rule_kind k = POLICY_RULE_SPREAD; k <= POLICY_RULE_NEVER; k++)
        if (!strcasecmp(word, policy_rule_kind_text(k)))
            r->kind = k;
    if (!r->kind)
        return "begin it with spread, together, pin or never";

    if (r->kind == POLICY_RULE_PIN || r->kind == POLICY_RULE_NEVER) {
        bool is_whole = take_word(&text, r->guest[r->n++]) && take_word(&text, r->host) && !*text;
        return is_whole ? NULL : "name one guest, and then a host";
    }

    while (r->n < POLICY_RULE_GUESTS && take_word(&text, r->guest[r->n]))
        r->n++;
    return *text || r->n < 2 || names_a_guest_twice(r) ? "name 2 to 16 different guests" : NULL;
}

static int add_rule(struct envfile_guests *all, const char *value, unsigned line, char *why,
                    size_t cap)
{
    char text[ENVFILE_RULE_TEXT], other[ENVFILE_RULE_TEXT];
    struct envfile_rule r = {.line = line};
    const char *advice = read_rule(&r, value);
    if (advice)
        return vi_fail(VI_EINVAL, why, cap, "`%.60s` is not a rule: %s", value, advice);

    envfile_rule_text(&r, text);
    for (unsigned i = 0; i < all->n_rules; i++)
        if (!strcmp(text, envfile_rule_text(&all->rule[i], other)))
            return 0;
    if (all->n_rules == ENVFILE_RULES)
        return vi_fail(VI_EINVAL, why, cap, "an environment has at most %d rules", ENVFILE_RULES);

    all->rule[all->n_rules++] = r;
    return 0;
}

/* ---- chosen guests ---- */

int envfile_choice_add(struct envfile_choice *c, enum choice_kind kind, const char *list, char *why,
                       size_t cap)
{
    char name[ENVFILE_NAME];

    c->is_said = true;
    c->kind = kind;
    while (take_word(&list, name)) {
        if (vi_row_among(c->guest, c->n, name))
            continue;
        if (c->n == CHOICE_GUESTS)
            return vi_fail(VI_EINVAL, why, cap,
                           "at most %d guests can be chosen: name the others instead, or use two "
                           "environments",
                           CHOICE_GUESTS);
        strcpy(c->guest[c->n++], name);
    }
    return *list ? vi_fail(VI_EINVAL, why, cap, "`%.40s` is too long for a guest's name", list) : 0;
}

const char *envfile_choice_text(const struct envfile_choice *c, char out[ENVFILE_CHOICE_TEXT])
{
    struct envfile_choice sorted = *c;

    qsort(sorted.guest, sorted.n, sizeof sorted.guest[0], by_name);
    out[0] = '\0';
    for (unsigned i = 0; i < sorted.n; i++)
        vi_text_item(out, ENVFILE_CHOICE_TEXT, ",", "%s", sorted.guest[i]);
    return out;
}

static int add_chosen(struct envfile_guests *all, const char *key, const char *value, unsigned line,
                      char *why, size_t cap)
{
    enum envfile_chooser of;
    const enum choice_kind kind = kind_of_key(key, &of);
    struct envfile_choice *c = &all->choice[of];

    if (c->is_said && c->kind != kind)
        return vi_fail(VI_EINVAL, why, cap, "`%s` contradicts `%s` in line %u: remove one of them",
                       key, envfile_choice_keys[of][c->kind], c->line);

    c->line = c->line ? c->line : line;
    int err = envfile_choice_add(c, kind, value, why, cap);
    if (!err && !c->n && kind == CHOICE_ONLY)
        return vi_fail(VI_EINVAL, why, cap, "`%s` names no guest: for all guests, use `%s = {}`",
                       key, envfile_choice_keys[of][CHOICE_WITHOUT]);
    return err;
}

/* ---- a guest's settings ---- */

static bool read_number(const char *text, const char *unit, uint32_t most, uint32_t *out)
{
    double n;
    if (config_number(text, unit, NULL, &n) != CONFIG_NUMBER || n < 0 || n > most || n != floor(n))
        return false;

    *out = (uint32_t)n;
    return true;
}

static bool read_value(enum envfile_guest_key key, const char *text, uint32_t *out)
{
    int yes = config_yes(text);

    switch (key) {
    case ENVFILE_START_ORDER: return read_number(text, "", GUEST_ORDER_MAX, out);
    case ENVFILE_START_DELAY: return read_number(text, "s", GUEST_DELAY_MAX, out);
    case ENVFILE_AUTOSTART:
        *out = yes < 0 ? AUTOSTART_DEFAULT : yes ? AUTOSTART_YES : AUTOSTART_NO;
        return yes >= 0 || !strcasecmp(text, guest_autostart_name(AUTOSTART_DEFAULT));
    default: *out = yes == 1; return yes >= 0;
    }
}

const char *envfile_guest_value(enum envfile_guest_key key, uint32_t value, char out[ENVFILE_NAME])
{
    if (key == ENVFILE_AUTOSTART)
        return strcpy(out, guest_autostart_name(value));
    if (key == ENVFILE_GUEST_LOCK)
        return strcpy(out, value ? "yes" : "no");

    snprintf(out, ENVFILE_NAME, "%u%s", value, key == ENVFILE_START_DELAY ? "s" : "");
    return out;
}

static int add_setting(struct envfile_guests *all, struct envfile_of_guest s, const char *value,
                       char *why, size_t cap)
{
    static const char *const allowed[ENVFILE_GUEST_KEYS] = {
        [ENVFILE_START_ORDER] = "0 to 999, like \"db 1\"",
        [ENVFILE_START_DELAY] = "at most 10 minutes, like \"db 30s\"",
        [ENVFILE_AUTOSTART] = "yes, no or default, like \"db no\"",
        [ENVFILE_GUEST_LOCK] = "yes or no, like \"db yes\""};
    const char *key = envfile_guest_keys[s.key], *rest = value;

    if (!take_word(&rest, s.guest) || !read_value(s.key, rest, &s.value))
        return vi_fail(VI_EINVAL, why, cap, "`%.60s` is not allowed for `%s`: use a guest and %s",
                       value, key, allowed[s.key]);

    for (const struct envfile_of_guest *o = all->setting; o < all->setting + all->n_settings; o++) {
        if (o->key != s.key || strcmp(o->guest, s.guest) != 0)
            continue;
        if (o->value == s.value)
            return 0;
        return vi_fail(VI_EINVAL, why, cap,
                       "`%s` of %s is in line %u, too, with another value: remove one of them", key,
                       s.guest, o->line);
    }
    if (all->n_settings == ENVFILE_OF_GUESTS)
        return vi_fail(VI_EINVAL, why, cap, "a file has at most %d settings of guests: split it",
                       ENVFILE_OF_GUESTS);

    all->setting[all->n_settings++] = s;
    return 0;
}

int envfile_guests_add(struct envfile_guests *all, const char *key, const char *value,
                       unsigned line, char *why, size_t cap)
{
    bool is_rule = !strcmp(key, "rule");

    if (!is_rule && key_named(key) == ENVFILE_GUEST_KEYS)
        return add_chosen(all, key, value, line, why, cap);

    all->says_rules |= is_rule;
    if (!value[0])
        return 0;
    if (is_rule)
        return add_rule(all, value, line, why, cap);
    return add_setting(all, (struct envfile_of_guest){key_named(key), .line = line}, value, why,
                       cap);
}
