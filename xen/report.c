/* A guest's report about itself: one line of KEY=NUMBER words in its own xenstore node data/violin.
 * deploy/guest/README.md lists them.
 *
 * The words may be in any order, each at most once. Unknown words are for later versions, and are
 * ignored. The guest may write whatever it likes, so everything is bounded here. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "xen/hypervisor.h"

#define KB_MAX    ((uint64_t)1 << 36) /* 64 TiB */
#define COUNT_MAX ((uint64_t)1 << 53) /* exact in a JSON number */

struct line {
    uint64_t version, urgent, hotplug;
    struct hv_report r;
};

/* Every report has the first words. It tells the pressure if it also has all up to the second. */
#define REQUIRED 6
#define PRESSURE 17
#define AT(m)    offsetof(struct line, m)

static const struct {
    const char *key;
    uint64_t max;
    size_t at;
} words[] = {
    {"v", 1, AT(version)},
    {"seq", COUNT_MAX, AT(r.sequence)},
    {"total_kb", KB_MAX, AT(r.total_kb)},
    {"available_kb", KB_MAX, AT(r.available_kb)},
    {"swap_used_kb", KB_MAX, AT(r.swap_used_kb)},
    {"steal_ms", COUNT_MAX, AT(r.steal_ms)},
    {"free_kb", KB_MAX, AT(r.pressure.free_kb)},
    {"cache_kb", KB_MAX, AT(r.pressure.cache_kb)},
    {"active_kb", KB_MAX, AT(r.pressure.active_kb)},
    {"rise_kb", KB_MAX, AT(r.pressure.rise_kb)},
    {"limit_kb", KB_MAX, AT(r.pressure.limit_kb)},
    {"read_kb", COUNT_MAX, AT(r.pressure.read_kb)},
    {"refault_kb", COUNT_MAX, AT(r.pressure.refault_kb)},
    {"swap_in_kb", COUNT_MAX, AT(r.pressure.swap_in_kb)},
    {"stall_ms", COUNT_MAX, AT(r.pressure.stall_ms)},
    {"kills", COUNT_MAX, AT(r.pressure.kills)},
    {"hold_scope", UINT8_MAX, AT(r.pressure.hold_scope)},
    {"urgent", 1, AT(urgent)},
    {"hotplug", 1, AT(hotplug)},
    {"holds", UINT32_MAX, AT(r.pressure.holds)},
    {"held_ms", COUNT_MAX, AT(r.pressure.held_ms)},
    {"capped_kb", COUNT_MAX, AT(r.pressure.capped_kb)},
    {"io_stall_ms", COUNT_MAX, AT(r.pressure.io_stall_ms)},
    {"vmcoreinfo", KB_MAX / 4, AT(r.vmcoreinfo)},
};

static uint64_t *value_of(struct line *line, unsigned word)
{
    return (uint64_t *)(void *)((char *)line + words[word].at);
}

static bool has_first(unsigned have, unsigned n)
{
    return !(~have & ((1U << n) - 1));
}

static bool parse_number(const char *s, size_t len, uint64_t max, uint64_t *out)
{
    uint64_t v = 0;
    if (len == 0 || len > 17)
        return false;
    for (size_t i = 0; i < len; i++) {
        if (s[i] < '0' || s[i] > '9')
            return false;
        v = v * 10 + (uint64_t)(s[i] - '0');
    }
    *out = v;
    return v <= max;
}

static int parse_word(const char *s, size_t len, struct line *line, unsigned *have)
{
    const char *eq = memchr(s, '=', len);
    if (!eq)
        return VI_EPROTO;
    size_t k = (size_t)(eq - s);
    for (unsigned w = 0; w < ARRAY_SIZE(words); w++) {
        if (strlen(words[w].key) != k || memcmp(words[w].key, s, k) != 0)
            continue;
        if (*have & 1u << w || !parse_number(eq + 1, len - k - 1, words[w].max, value_of(line, w)))
            return VI_EPROTO;
        *have |= 1u << w;
        return 0;
    }
    return 0;
}

int hv_report_parse(struct hv_report *report, const char *text, size_t len)
{
    struct line line = {0};
    unsigned have = 0;

    memset(report, 0, sizeof *report);
    if (!text || len > HV_REPORT_MAX)
        return VI_EPROTO;
    while (len && (text[len - 1] == '\n' || text[len - 1] == ' ' || text[len - 1] == '\0'))
        len--;
    for (size_t i = 0; i < len;) {
        size_t n = 0;
        while (i + n < len && text[i + n] != ' ')
            n++;
        if (n && parse_word(text + i, n, &line, &have) < 0)
            return VI_EPROTO;
        i += n + 1;
    }
    if (!has_first(have, REQUIRED) || line.version != 1 || line.r.total_kb == 0 ||
        line.r.available_kb > line.r.total_kb)
        return VI_EPROTO;

    *report = line.r;
    report->present = report->pressure.known = true;
    if (!has_first(have, PRESSURE))
        report->pressure = (struct pressure){0};
    report->urgent = line.urgent && report->pressure.known;
    report->hotplug = line.hotplug;
    return 0;
}

size_t hv_report_format(const struct hv_report *report, char out[HV_REPORT_MAX])
{
    struct line line = {1, report->urgent, report->hotplug, *report};
    size_t len = 0;

    for (unsigned w = 0; w < (report->pressure.known ? ARRAY_SIZE(words) : REQUIRED); w++) {
        uint64_t value = *value_of(&line, w);
        len += (size_t)snprintf(out + len, HV_REPORT_MAX - len, "%s%s=%" PRIu64, w ? " " : "",
                                words[w].key, value < words[w].max ? value : words[w].max);
    }
    return len;
}

/* xe-guest-utilities, the Xen Project's guest agent and the tools for Windows all write the KiB
 * that programs could still get, every minute or two. Nothing else of theirs is of use:
 *
 * - data/meminfo_total may be from before the balloon moved, or missing after a migration.
 * - data/updated doesn't say that the memory was looked at, and the guest agent lacks it.
 *
 * A dead tool leaves its last figure. So only another figure counts as another report. */
int hv_report_parse_tools(struct hv_report *report, const char *text, size_t len, uint64_t has_kb)
{
    uint64_t kb;

    memset(report, 0, sizeof *report);
    if (!text || !parse_number(text, len, KB_MAX, &kb))
        return VI_EPROTO;
    *report = (struct hv_report){
        .present = true, .by = HV_BY_TOOLS, .sequence = kb, .total_kb = has_kb, .available_kb = kb};
    return 0;
}
