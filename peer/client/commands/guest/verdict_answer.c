/* Adds the verdict (verdict.h) to an answer about a guest, and prints it. */
#include <string.h>

#include "peer/client/commands/guest/verdict.h"
#include "peer/client/commands/internal.h"

#define READ_TEXT(out, map, key) read_text(map, key, out, sizeof(out))

/* ---- the facts ---- */

static void read_text(const msgpack_object *map, const char *key, char *out, size_t cap)
{
    if (cli_get(map, key))
        cli_format_value(cli_get(map, key), CLI_TEXT, out, cap);
}

static double number(const msgpack_object *map, const char *key)
{
    return cli_get_number(map, key, 0);
}

static bool is_safe_in_a_shell(const char *name)
{
    size_t plain =
        strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.+-");
    return name[0] != '-' && !name[plain];
}

/* `r` is an answer of `explain` or of `guest.show`. */
static void read_guest(struct verdict_facts *f, const msgpack_object *r)
{
    READ_TEXT(f->guest, r, cli_get(r, "guest") ? "guest" : "name");
    f->by_uuid = !is_safe_in_a_shell(f->guest);
    if (f->by_uuid)
        READ_TEXT(f->guest, r, "uuid");
    READ_TEXT(f->environment, r, "environment");
    READ_TEXT(f->state, r, cli_get(r, "status") ? "status.state" : "state");
    READ_TEXT(f->reason, r, cli_get(r, "why_off") ? "why_off" : "status.reason");
}

static void read_numbers(struct verdict_facts *f, const msgpack_object *n)
{
    struct verdict_memory *m = &f->memory;

    m->reported = cli_get(n, "memory_used_mib") != NULL;
    m->has_agent = cli_get(n, "memory_pressure_pct") != NULL;
    m->mib = number(n, "memory_mib");
    m->used_mib = number(n, "memory_used_mib");
    m->max_mib = number(n, "memory_maximum_mib");
    m->stall_pct = number(n, "memory_pressure_pct");
    m->reread_kib_s = number(n, "refault_kib_s") + number(n, "swap_in_kib_s");
    m->capped_kib_s = number(n, "capped_kib_s");
    m->held_pct = number(n, "held_pct");
    m->hold_age_s = number(n, "hold_age_s");

    f->measured = cli_get(n, "cpu_demand_pct") != NULL;
    f->cpu.vcpus = number(n, "vcpus");
    f->cpu.used_pct = number(n, "cpu_used_pct");
    f->cpu.wait_pct = number(n, "cpu_wait_pct");

    f->disk.mib_s = number(n, "disk_mib_s");
    f->disk.wait_pct = number(n, "disk_wait_pct");
    f->network.sent_mib_s = number(n, "network_sent_mib_s");
    f->network.received_mib_s = number(n, "network_received_mib_s");
}

static void read_row(struct verdict_facts *f, const msgpack_object *row)
{
    f->can_migrate = cli_is_true(row, "movable");
    f->cpu.cap_pct = number(row, "cap");
    READ_TEXT(f->memory.why_no_balloon, row, "why_no_balloon");
    READ_TEXT(f->memory.why_no_growth, row, "why_no_growth");
}

static void read_load(struct verdict_facts *f, const msgpack_object *load)
{
    f->cpu.host_pct = number(load, "cpu_capacity_pct");
    f->network.watched = cli_get(load, "uplink_used_pct") != NULL;
    for (const msgpack_object *device = NULL; cli_each(cli_get(load, "saturated"), &device);) {
        f->disk.saturated |= !strcmp(cli_text_of(device), "disk");
        f->network.saturated |= !strcmp(cli_text_of(device), "uplink");
    }
}

static void read_conditions(struct verdict_facts *f, const msgpack_object *is)
{
    read_row(f, cli_get(is, "guest"));
    read_load(f, cli_get(is, "load"));
    f->can_migrate &= !cli_is_true(is, "alone");

    READ_TEXT(f->cpu.wait_cause, is, "cpu_wait_cause");
    READ_TEXT(f->cpu.wait_remedy, is, "cpu_wait_remedy");
    READ_TEXT(f->lending.home, is, "guest.home_domain");
    READ_TEXT(f->lending.lender, is, "lender");
    f->lending.limit_pct = number(is, "lender_limit_pct");
    READ_TEXT(f->lending.visitors, is, "visitors");
    f->lending.visitors_pct = number(is, "visitors_pct");

    f->memory.host_is_short = cli_is_true(is, "short_of_memory");
    f->memory.thrashes = cli_is_true(is, "thrashes");
    f->memory.kill_age_s = number(is, "kill_age_s");
    READ_TEXT(f->memory.hold_scope, is, "hold_scope");

    f->network.environment_mib_s = number(is, "environment_sent_mib_s");
    f->network.environment_limit_mib_s = number(is, "environment_limit_mib_s");
    f->network.host_limit_mib_s = number(is, "host_limit_mib_s");
    READ_TEXT(f->network.datapath, is, "datapath");
    READ_TEXT(f->network.datapath_remedy, is, "datapath_remedy");
}

/* ---- the answer ---- */

static void pack_text(msgpack_packer *p, const char *text)
{
    msgpack_pack_str_with_body(p, text, strlen(text));
}

static void pack_field_if_any(msgpack_packer *p, const char *key, const char *text)
{
    if (!text[0])
        return;
    pack_text(p, key);
    pack_text(p, text);
}

/* Begins a map, to which the caller adds `more` fields. */
static void pack_finding(msgpack_packer *p, const struct verdict_finding *x, unsigned more)
{
    msgpack_pack_map(p, 2 + more + (x->remedy[0] != '\0') + (x->command[0] != '\0'));
    pack_field_if_any(p, "cause", verdict_cause_name(x->cause));
    pack_field_if_any(p, "text", x->text);
    pack_field_if_any(p, "remedy", x->remedy);
    pack_field_if_any(p, "command", x->command);
}

static void pack_verdict(msgpack_packer *p, const struct guest_verdict *v)
{
    pack_text(p, "verdict");
    pack_finding(p, &v->findings[0], 2);

    pack_text(p, "also");
    msgpack_pack_array(p, v->n_findings - 1);
    for (unsigned i = 1; i < v->n_findings; i++)
        pack_finding(p, &v->findings[i], 0);

    pack_text(p, "notes");
    msgpack_pack_array(p, v->n_notes);
    for (unsigned i = 0; i < v->n_notes; i++)
        pack_text(p, v->notes[i]);
}

const msgpack_object *cli_judge_guest(struct cli_client *c, const msgpack_object *r,
                                      struct cli_judged *out)
{
    const msgpack_object_map *fields = &r->via.map;
    struct verdict_facts facts = {.state = "unknown"};
    struct guest_verdict verdict;
    msgpack_packer p;

    msgpack_sbuffer_init(&out->bytes);
    msgpack_unpacked_init(&out->answer);
    msgpack_packer_init(&p, &out->bytes, msgpack_sbuffer_write);
    msgpack_pack_map(&p, fields->size + 1);
    for (uint32_t i = 0; i < fields->size; i++) {
        msgpack_pack_object(&p, fields->ptr[i].key);
        msgpack_pack_object(&p, fields->ptr[i].val);
    }

    /* Without it, a command could hit another guest of the same name. */
    if (c->other[0] && !c->found)
        snprintf(facts.host_option, sizeof facts.host_option, "--host %s ", c->other);
    read_guest(&facts, r);
    read_numbers(&facts, cli_get(r, "numbers"));
    if (cli_get(r, "conditions"))
        read_conditions(&facts, cli_get(r, "conditions"));
    verdict_judge(&facts, &verdict);
    pack_verdict(&p, &verdict);

    if (msgpack_unpack_next(&out->answer, out->bytes.data, out->bytes.size, NULL) !=
        MSGPACK_UNPACK_SUCCESS)
        return NULL;
    return &out->answer.data;
}

void cli_judged_free(struct cli_judged *j)
{
    msgpack_unpacked_destroy(&j->answer);
    msgpack_sbuffer_destroy(&j->bytes);
}

static void print_finding(const msgpack_object *x)
{
    cli_line(2, "%s", cli_text(x, "text"));
    if (cli_get(x, "remedy"))
        cli_line(2, "  %s", cli_text(x, "remedy"));
    if (cli_get(x, "command"))
        printf("    %s\n", cli_text(x, "command"));
}

void cli_print_verdict(const msgpack_object *verdict)
{
    print_finding(verdict);
    for (const msgpack_object *x = NULL; cli_each(cli_get(verdict, "also"), &x);)
        print_finding(x);
    for (const msgpack_object *note = NULL; cli_each(cli_get(verdict, "notes"), &note);)
        cli_line(2, "Note: %s", cli_text_of(note));
}
