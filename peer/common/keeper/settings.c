/* See settings.h. The line is `~set=MIB,MAX_MIB,VCPUS,ON_CRASH`. The lines `~min_memory=MIB`,
 * `~start=AUTOSTART,ORDER,DELAY` and `~locked=1` may follow it. */
#include "peer/common/keeper/settings.h"

#include "peer/common/keeper/doubt.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/text.h"
#include "peer/common/keeper/paths.h"
#include "peer/common/keeper/record.h"

#define LINE_SIZE  128
#define MIN_MEMORY "~min_memory="
#define START      "~start="
#define LOCKED     "~locked="
#define FIRST_NAME "~first_name="
#define HOSTS_OWN  "~hosts_own="
#define JOB        "~job="
#define RUN_TIME   "~run_time="

/* Reads a number and the character after it. NULL: they aren't there. */
static const char *number(const char *text, uint32_t most, char after, uint32_t *out)
{
    const char *at = text;
    for (*out = 0; *at >= '0' && *at <= '9' && *out <= most; at++)
        *out = *out * 10 + (uint32_t)(*at - '0');
    return at > text && *out <= most && *at == after ? at + 1 : NULL;
}

static struct guest_start read_start(const char *options)
{
    const char *at = hv_option(options, START);
    struct guest_start s = {0};

    at = at ? number(at, AUTOSTART_NO, ',', &s.autostart) : NULL;
    at = at ? number(at, GUEST_ORDER_MAX, ',', &s.order) : NULL;
    at = at ? number(at, GUEST_DELAY_MAX, '\n', &s.delay_s) : NULL;
    return at ? s : (struct guest_start){0};
}

bool guest_settings_read(struct guest_settings *s, const char *options)
{
    static const uint32_t most[] = {GUEST_MIB_MAX, GUEST_MIB_MAX, GUEST_VCPUS_MAX,
                                    HV_ACT_PRESERVE + 1};
    uint32_t *const to[] = {&s->mib, &s->max_mib, &s->vcpus, &s->on_crash};
    const char *at = hv_option(options, "~set=");
    for (unsigned i = 0; at && i < ARRAY_SIZE(to); i++)
        at = number(at, most[i], i + 1 < ARRAY_SIZE(to) ? ',' : '\n', to[i]);
    s->min_mib = (uint32_t)hv_options_number(options, MIN_MEMORY, GUEST_MIB_MAX);
    s->start = read_start(options);
    s->locked = hv_option(options, LOCKED) != NULL;

    if (at && (!s->mib || s->mib >= GUEST_MIB_MIN) && (!s->max_mib || s->max_mib >= GUEST_MIB_MIN))
        return true;
    *s = (struct guest_settings){0};
    return false;
}

bool guest_settings_write(const struct guest_settings *s, char options[HV_OPTIONS_MAX])
{
    char line[LINE_SIZE], changed[HV_OPTIONS_MAX];
    snprintf(line, sizeof line, "~set=%" PRIu32 ",%" PRIu32 ",%" PRIu32 ",%" PRIu32 "\n", s->mib,
             s->max_mib, s->vcpus, s->on_crash);
    if (s->min_mib)
        vi_text_add(line, sizeof line, MIN_MEMORY "%" PRIu32 "\n", s->min_mib);
    if (s->start.autostart || s->start.order || s->start.delay_s)
        vi_text_add(line, sizeof line, START "%" PRIu32 ",%" PRIu32 ",%" PRIu32 "\n",
                    s->start.autostart, s->start.order, s->start.delay_s);
    if (s->locked)
        vi_text_add(line, sizeof line, LOCKED "1\n");

    strcpy(changed, options);
    hv_options_drop(changed, START);
    hv_options_drop(changed, LOCKED);
    hv_options_drop(changed, MIN_MEMORY);
    hv_options_drop(changed, "~set=");
    if (!hv_options_add(changed, line))
        return false;

    strcpy(options, changed);
    return true;
}

void guest_set_hosts_own(char options[HV_OPTIONS_MAX], bool own)
{
    hv_options_drop(options, HOSTS_OWN);
    if (own)
        (void)hv_options_add(options, HOSTS_OWN "1\n");
}

bool guest_is_hosts_own(const char *options)
{
    return hv_option(options, HOSTS_OWN) != NULL;
}

void guest_note_first_name(char options[HV_OPTIONS_MAX], const char *name)
{
    char line[LINE_SIZE];

    snprintf(line, sizeof line, FIRST_NAME "%s\n", name);
    if (!hv_option(options, FIRST_NAME))
        (void)hv_options_add(options, line);
}

bool guest_first_name(const char *options, char out[HV_NAME_MAX])
{
    const char *name = hv_option(options, FIRST_NAME);

    if (name)
        snprintf(out, HV_NAME_MAX, "%.*s", (int)strcspn(name, "\n"), name);
    return name != NULL;
}

void guest_note_vlans(char options[HV_OPTIONS_MAX], const char *vlans)
{
    char line[sizeof GUEST_VLANS + HV_VLANS + 1];

    hv_options_drop(options, GUEST_VLANS);
    snprintf(line, sizeof line, GUEST_VLANS "%s\n", vlans);
    if (vlans[0])
        (void)hv_options_add(options, line);
}

const char *guest_vlans(const char *options, char out[HV_VLANS])
{
    const char *line = hv_option(options, GUEST_VLANS), *vlans = line ? line : "";

    snprintf(out, HV_VLANS, "%.*s", (int)strcspn(vlans, "\n"), vlans);
    return out;
}

void guest_vlans_copy(struct hv_description *edited, const struct hv_description *was)
{
    bool has_its_networks = edited->n_vifs >= was->n_vifs;
    char vlans[HV_VLANS];

    for (unsigned i = 0; i < was->n_vifs; i++)
        has_its_networks &= vi_id_equal(&edited->vifs[i].environment, &was->vifs[i].environment);
    guest_note_vlans(edited->options, has_its_networks ? guest_vlans(was->options, vlans) : "");
}

struct node_job guest_node_job(const char *options)
{
    return (struct node_job){(uint32_t)hv_options_number(options, JOB, UINT32_MAX),
                             (uint32_t)hv_options_number(options, RUN_TIME, UINT32_MAX)};
}

bool guest_note_node_job(char options[HV_OPTIONS_MAX], struct node_job job)
{
    char lines[LINE_SIZE];

    hv_options_drop(options, JOB);
    hv_options_drop(options, RUN_TIME);
    snprintf(lines, sizeof lines, JOB "%" PRIu32 "\n" RUN_TIME "%" PRIu32 "\n", job.serial,
             job.run_time_s);
    return !job.run_time_s || hv_options_add(options, lines);
}

#define SENT_LINE "~" GUEST_SENT_OPTION "%08" PRIx32 "\n"

bool guest_was_sent(const char *options, uint32_t mark)
{
    char line[LINE_SIZE];

    snprintf(line, sizeof line, SENT_LINE, mark);
    return hv_option(options, line) != NULL;
}

bool guest_note_sent(char options[HV_OPTIONS_MAX], uint32_t mark)
{
    char line[LINE_SIZE];

    snprintf(line, sizeof line, SENT_LINE, mark);
    return !hv_option(options, line) && hv_options_add(options, line);
}

static void copy_sent(char to[HV_OPTIONS_MAX], const char *from)
{
    uint32_t mark;

    for (const char *rest = from; (rest = hv_option(rest, "~" GUEST_SENT_OPTION));)
        if (sscanf(rest, "%8" SCNx32, &mark) == 1)
            (void)guest_note_sent(to, mark);
}

void guest_settings_make_new(char options[HV_OPTIONS_MAX])
{
    hv_options_drop(options, LOCKED);
    hv_options_drop(options, FIRST_NAME);
    (void)guest_note_node_job(options, (struct node_job){0});
    hv_options_drop(options, "~" GUEST_SENT_OPTION);
}

void guest_settings_copy(char to[HV_OPTIONS_MAX], const char *from)
{
    struct guest_settings s;
    char name[HV_NAME_MAX], vlans[HV_VLANS];

    if (guest_vlans(from, vlans)[0])
        guest_note_vlans(to, vlans);
    if (guest_first_name(from, name))
        guest_note_first_name(to, name);
    if (guest_is_hosts_own(from))
        guest_set_hosts_own(to, true);
    if (guest_settings_read(&s, from))
        (void)guest_settings_write(&s, to);
    (void)guest_note_node_job(to, guest_node_job(from));
    copy_sent(to, from);
    guest_doubts_copy(to, from);
    guest_paths_copy(to, from);
}

/* A guest whose vCPUs are pinned has a list for each of them, so none of them can go. */
static void apply_vcpus(struct hv_description *d, uint32_t vcpus)
{
    bool pinned = hv_option(d->options, "cpus=") || hv_option(d->options, "cpus_soft=");
    char line[LINE_SIZE];
    hv_options_drop(d->options, "vcpus=");
    snprintf(line, sizeof line, vcpus > 1 ? "vcpus=0-%" PRIu32 "\n" : "vcpus=%" PRIu32 "\n",
             vcpus - 1);
    if (pinned && vcpus < d->vcpus)
        (void)hv_options_add(d->options, line);
    else
        d->vcpus = vcpus;

    if (d->cap > 100 * d->vcpus)
        d->cap = 100 * d->vcpus;
}

void guest_settings_apply(struct hv_description *d)
{
    struct guest_settings s;
    if (!guest_settings_read(&s, d->options))
        return;

    if (s.max_mib)
        d->max_kb = (uint64_t)s.max_mib * 1024;
    if (s.mib)
        d->target_kb = (uint64_t)s.mib * 1024;
    if (d->target_kb > d->max_kb)
        d->target_kb = d->max_kb;
    d->boot_kb = d->wanted_kb = 0;

    if (s.vcpus)
        apply_vcpus(d, s.vcpus);
    if (s.on_crash) {
        d->on_crash = (enum hv_action)(s.on_crash - 1);
        hv_options_drop(d->options, "on_crash=");
        guest_drop_fact(d->options, FACT_CRASH_ENDS);
        if (d->on_crash == HV_ACT_DESTROY)
            (void)guest_add_fact(d->options, FACT_CRASH_ENDS);
    }

    /* The line goes last, so that the result is the same when this is done again. */
    (void)guest_settings_write(&s, d->options);
}
