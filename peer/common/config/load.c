/* Reads the configuration: checks each value by the table of settings. See config.h. */
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"
#include "peer/common/config/internal.h"

static bool is_command(const char *name)
{
    return !strcmp(name, "power-on") || !strcmp(name, "power-off");
}

/* Between double quotes, config_print() can write no other text so that it is read again. Only a
 * command has a use for a variable that stays. */
static bool printable(const struct key *k, const char *s)
{
    size_t n = 0;
    for (; *s; s++, n++)
        if ((unsigned char)*s < 32 || *s == 127 || *s == '"' || *s == '\\' ||
            (*s == '$' && s[1] == '{' && !is_command(k->name)))
            return false;
    return n < CONFIG_TEXT;
}

static bool is_speed(const struct key *k)
{
    return k->unit && !strcmp(k->unit, "MiB/s");
}

static int refuse(const struct key *k, const char *text, char *why, size_t cap)
{
    char range[200];
    config_allowed(k, range, sizeof range);
    if (!range[0])
        snprintf(range, sizeof range, "%sat most %d printable characters without %s",
                 k->kind == LIST ? "at least one and " : "", CONFIG_TEXT - 1,
                 is_command(k->name) ? "\" and \\" : "\" \\ and ${");
    if (is_speed(k))
        vi_text_add(range, sizeof range, ", or a speed like 500 Mbit/s");
    return vi_fail(VI_EINVAL, why, cap, "`%.60s` is not allowed for `%s`: use %s", text, k->name,
                   range);
}

static int unknown_key(const char *name, char *why, size_t cap)
{
    struct nearest n = nearest_to(name);
    for (unsigned i = 0; config_key_at(i); i++)
        if (config_key_at(i)->kind != PART)
            nearest_try(&n, config_key_at(i)->name);
    if (n.best)
        snprintf(why, cap, "`%.60s` is not a setting: did you mean `%s`?", name, n.best);
    else
        snprintf(why, cap, "`%.60s` is not a setting: `violin config print` lists them", name);
    return VI_EINVAL;
}

struct reading {
    struct config *c;
    const char *name;
    unsigned line[CONFIG_SETTINGS]; /* where each setting stood last; 0: nowhere yet */
    FILE *out;                      /* of config_load_rest() */
    unsigned errors;
};

static void note(void *arg, const char *sentence)
{
    struct reading *r = arg;
    if (strlen(r->c->doubts) + strlen(sentence) + 2 <= sizeof r->c->doubts)
        vi_text_add(r->c->doubts, sizeof r->c->doubts, "%s\n", sentence);
}

static void wrong(void *arg, const char *sentence)
{
    struct reading *r = arg;
    r->errors++;
    fprintf(r->out, "violin: %s\n", sentence);
}

__attribute__((format(printf, 3, 4))) static void
doubt(struct reading *r, const struct config_value *v, const char *fmt, ...)
{
    char what[600], sentence[sizeof what] = "";
    VI_FORMAT_ARGUMENTS(what, sizeof what, fmt);
    vi_text_add(sentence, sizeof sentence, "%.200s:%u: %s", r->name, v->line, what);
    note(r, sentence);
}

/* Network cards are named by their bits, so the 10G of an uplink are bits. Where else a letter
 * without its B may well mean bits, it stays bytes, with a doubt. */
static void take_bare_letter(struct reading *r, const struct key *k, const struct config_value *v,
                             double *number)
{
    size_t n = strlen(v->text);
    int letter = toupper((unsigned char)v->text[n - 1]);
    bool uplink = !strcmp(k->name, "uplink-speed"), bits = uplink && letter == 'G';
    char in_bits[CONFIG_VALUE + sizeof "bit/s"];
    if (!strcmp(k->name, "disk-speed") || (letter != 'G' && (letter != 'M' || !uplink)))
        return;

    snprintf(in_bits, sizeof in_bits, "%sbit/s", v->text);
    if (bits)
        (void)config_number(in_bits, k->unit, NULL, number);
    doubt(r, v, "`%.30s` for `%s` is read as %s, %.0f MiB/s: write `%.40s` or `%.30siB/s`", v->text,
          k->name, bits ? "bits" : "bytes", *number, in_bits, v->text);
}

/* 010 is ten, but its writer may have meant an octal number. */
static int take_number(struct reading *r, const struct key *k, const struct config_value *v,
                       char *why, size_t cap)
{
    const char *digits = v->text + strspn(v->text, " \t+-");
    enum config_number kind = CONFIG_NUMBER;
    char *end, *octal;
    double number;
    errno = 0;
    number = k->kind == REAL ? strtod(v->text, &end) : (double)strtol(v->text, &end, 0);
    if (k->kind == WHOLE && digits[0] == '0' && digits[1] >= '0' && digits[1] <= '9') {
        double was = number;
        number = (double)strtol(v->text, &octal, 10);
        if (!*end && was != number)
            doubt(r, v, "`%s` is read as %.0f, and not as an octal number: remove the zeros",
                  v->text, number);
        end = octal;
    }
    if (!v->text[0])
        doubt(r, v, "`%s` has no number, and is read as 0", k->name);
    if (*end)
        kind = config_number(v->text, k->unit, NULL, &number);
    if (*end && kind == CONFIG_NUMBER && is_speed(k))
        take_bare_letter(r, k, v, &number);
    if (kind == CONFIG_AMBIGUOUS)
        return vi_fail(VI_EINVAL, why, cap, "`%.60s` for `%s` is ambiguous: " CONFIG_THOUSANDS,
                       v->text, k->name);
    if (errno || kind == CONFIG_NO_NUMBER || !(number >= k->least && number <= k->most) ||
        (k->kind == WHOLE && number != (double)(long)number))
        return refuse(k, v->text, why, cap);
    config_set_number(r->c, k, number);
    return 0;
}

/* * and + behind a value without quotes don't count. */
static size_t without_signs(const struct config_value *v, const char *from, size_t n)
{
    while (v->plain && n > 1 && strchr("*+", from[n - 1]))
        n--;
    return n;
}

/* Copies a text without the blanks around it. */
static int take_text(struct reading *r, const struct key *k, const struct config_value *v,
                     char out[CONFIG_TEXT], char *why, size_t cap)
{
    const char *from = v->text + strspn(v->text, " ");
    size_t n = strlen(from), all;
    while (n && from[n - 1] == ' ')
        n--;
    if (v->plain && memchr(from, ' ', n))
        return vi_fail(VI_EINVAL, why, cap, "`%.60s` has blanks: put it between double quotes",
                       v->text);
    all = n;
    n = without_signs(v, from, n);
    if (!printable(k, v->text) || (k->kind == LIST && !n))
        return refuse(k, v->text, why, cap);
    snprintf(out, CONFIG_TEXT, "%.*s", (int)n, from);
    if (n < all)
        doubt(r, v, "`%.60s` is read as `%.60s`: if all of it counts, put it between double quotes",
              v->text, out);
    else if (!vi_text_is_utf8(v->text))
        doubt(r, v,
              "`%s` has letters that are not in UTF-8: if they aren't meant so, save the file "
              "in UTF-8",
              k->name);
    else if (v->plain && n && from[n - 1] == ';')
        doubt(r, v, "the semicolon behind `%.60s` is read as a part of it: remove it", out);
    else if (n < strlen(v->text))
        doubt(r, v, "the blanks around `%.60s` don't count: remove them", out);
    return 0;
}

/* Has an entry of a list what people put between entries? A path may have blanks of its own. */
static bool looks_like_several(const char *entry)
{
    if (entry[0] != '/')
        return strpbrk(entry, ",; ");
    for (const char *slash = entry; (slash = strchr(slash + 1, '/'));)
        if (strchr(",;: ", slash[-1]))
            return true;
    return false;
}

static int take_entry(struct reading *r, const struct key *k, const struct config_value *v,
                      char *why, size_t cap)
{
    char *count = (char *)r->c + k->count_at;
    unsigned n = 0;
    int err;
    if (v->further)
        memcpy(&n, count, sizeof n);
    if (n == CONFIG_LIST && !v->empty)
        return vi_fail(VI_EINVAL, why, cap, "`%s` has too many entries: use at most %d", k->name,
                       CONFIG_LIST);
    if (!v->empty) {
        err = take_text(r, k, v, config_text_of(r->c, k) + (size_t)n * CONFIG_TEXT, why, cap);
        if (err)
            return err;
        if (looks_like_several(config_text_of(r->c, k) + (size_t)n * CONFIG_TEXT) &&
            (!v->list || strchr(v->text, ',')))
            doubt(r, v, "`%.60s` is read as one entry of `%s`: write several as {\"one\", \"two\"}",
                  v->text, k->name);
        n++;
    }
    memcpy(count, &n, sizeof n);
    return 0;
}

static int take_one(struct reading *r, const struct key *k, const struct config_value *v, char *why,
                    size_t cap)
{
    char word[CONFIG_TEXT], bare[CONFIG_VALUE];
    struct config_value plain = *v;
    size_t n = without_signs(v, v->text, strlen(v->text));
    if (v->empty && !v->further) {
        doubt(r, v, "`%s` is not a list, and has no value here: remove the line", k->name);
        return 0;
    }
    if (v->list || v->further)
        return vi_fail(VI_EINVAL, why, cap, "`%s` is not a list: use %s = value", k->name, k->name);
    if (k->kind == TEXT)
        return take_text(r, k, v, config_text_of(r->c, k), why, cap);
    if (v->text[n]) {
        snprintf(bare, sizeof bare, "%.*s", (int)n, v->text);
        plain.text = bare;
        doubt(r, v, "`%.60s` is read as `%.60s`: remove the rest", v->text, bare);
    }
    if (k->kind == WHOLE || k->kind == REAL)
        return take_number(r, k, &plain, why, cap);
    if (!config_word(k->words, plain.text, word, sizeof word))
        return refuse(k, v->text, why, cap);
    snprintf(config_text_of(r->c, k), CONFIG_TEXT, "%s", word);
    return 0;
}

/* If a setting stands in the file twice, its last line counts. */
static int take_value(void *arg, const struct config_value *v, char *why, size_t cap)
{
    struct reading *r = arg;
    const struct key *k = config_key(v->key);
    unsigned before, i = 0;
    char was[CONFIG_TEXT];
    size_t size;
    int err;
    if (!k)
        return unknown_key(v->key, why, cap);
    while (config_key_at(i) != k)
        i++;
    before = v->further ? 0 : r->line[i];
    r->line[i] = v->line;
    if (k->kind == LIST) {
        if (before)
            doubt(r, v, "`%s` is in line %u, too, whose entries no longer count: use `+=` to add",
                  k->name, before);
        return take_entry(r, k, v, why, cap);
    }
    size = k->kind == TEXT || k->kind == WORD ? CONFIG_TEXT : sizeof(double);
    memcpy(was, config_text_of(r->c, k), size);
    err = take_one(r, k, v, why, cap);
    if (!err && before && memcmp(was, config_text_of(r->c, k), size))
        doubt(r, v, "`%s` is in line %u, too, which no longer counts: remove one of them", k->name,
              before);
    return err;
}

static bool is_list(const char *name)
{
    const struct key *k = config_key(name);
    return k && k->kind == LIST;
}

/* What one setting alone can't tell. */
static int check_together(const struct config *c, const char *name, char *why, size_t cap)
{
    const char *wrong = NULL;
    unsigned char mac[6];
    if (c->evaluations_needed > c->evaluations_of)
        wrong = "`evaluations-needed` must not be more than `evaluations-of`";
    else if (c->overlay_path_mtu && c->overlay_path_mtu < 576)
        wrong = "`overlay-path-mtu` must be 0, or at least 576, which every host accepts";
    else if (c->range_low >= c->range_high)
        wrong = "`range-low` must be less than `range-high`";
    else if (strcmp(c->wake_on_lan, "auto") != 0 && config_yes(c->wake_on_lan) != 0 &&
             !config_wake_mac(c, mac))
        wrong = "`wake-on-lan` must be `auto`, `off` or a MAC address such as 3c:ec:ef:01:02:03";
    if (wrong)
        snprintf(why, cap, "%s: %s", name, wrong);
    return wrong ? VI_EINVAL : 0;
}

/* Reads the text over the defaults. r->out NULL: the first error ends it. */
static int parse(struct reading *r, const char *text, size_t len, char *why, size_t cap)
{
    struct config_form form = {.name = r->name,
                               .arg = r,
                               .is_list = is_list,
                               .is_command = is_command,
                               .take = take_value,
                               .note = note,
                               .wrong = r->out ? wrong : NULL};
    int err;
    config_defaults(r->c);
    if (cap)
        why[0] = 0;
    if (len > CONFIG_FILE_MAX) {
        err = vi_fail(VI_EINVAL, why, cap,
                      "%s: this is not a configuration: it is larger than 1 MiB", r->name);
    } else {
        err = config_read(&form, text, len, why, cap);
        if (!r->errors && !err)
            err = check_together(r->c, r->name, why, cap);
    }
    if (err && !r->errors && r->out)
        wrong(r, why);
    return err;
}

int config_parse(struct config *c, const char *text, size_t len, const char *name, char *why,
                 size_t cap)
{
    struct reading r = {.c = c, .name = name};
    int err = parse(&r, text, len, why, cap);
    if (err)
        config_defaults(c);
    return err;
}

/* fd: the opened file; -1: it is opened here. *text is NULL if there is no file and none is needed.
 * The caller frees it. */
static int read_file(const char *path, int fd, char **text, size_t *len, char *why, size_t cap)
{
    FILE *f = fd < 0 ? fopen(path, "re") : fdopen(fd, "r");
    int err = 0;
    *text = NULL;
    *len = 0;
    if (!f && errno == ENOENT && !strcmp(path, CONFIG_FILE))
        return 0;
    *text = f ? malloc(CONFIG_FILE_MAX + 1) : NULL;
    if (*text)
        *len = fread(*text, 1, CONFIG_FILE_MAX + 1, f);
    if (!*text || ferror(f)) {
        snprintf(why, cap, "%s: %s", path, strerror(errno));
        free(*text);
        *text = NULL;
        err = VI_EIO;
    }
    if (f)
        fclose(f);
    return err;
}

int config_load_opened(struct config *c, const char *path, int fd, char *why, size_t cap)
{
    char *text;
    size_t len;
    int err = read_file(path, fd, &text, &len, why, cap);
    config_defaults(c);
    if (text)
        err = config_parse(c, text, len, path, why, cap);
    free(text);
    return err;
}

void config_print_doubts(const struct config *c, FILE *out)
{
    for (const char *p = c->doubts; *p; p += strcspn(p, "\n") + 1)
        fprintf(out, "violin: warning: %.*s\n", (int)strcspn(p, "\n"), p);
}

int config_load(struct config *c, const char *path, char *why, size_t cap)
{
    return config_load_opened(c, path, -1, why, cap);
}

unsigned config_load_rest(struct config *c, const char *path, FILE *out)
{
    struct reading r = {.c = c, .name = path, .out = out};
    char why[700], *text;
    size_t len;
    config_defaults(c);
    if (read_file(path, -1, &text, &len, why, sizeof why))
        wrong(&r, why);
    else if (text)
        (void)parse(&r, text, len, why, sizeof why);
    free(text);
    config_print_doubts(c, out);
    return r.errors;
}
