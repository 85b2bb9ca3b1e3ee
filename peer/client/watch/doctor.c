/* `violin doctor`: brings together what the files of this host, the running peer and other members
 * say, and prints what is wrong with it. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/base/version.h"
#include "peer/base/fields.h"
#include "peer/common/doctor/doctor.h"
#include "peer/client/watch/seeds.h"
#include "peer/client/watch/watch.h"

#define INDENT     4
#define PATIENCE_S 15 /* for an answer of the running peer, which asks others within 3 s */

/* ---- the running peer ---- */

static void read_status(struct doctor_facts *f, const msgpack_object *s)
{
    const msgpack_object *found = cli_get(s, "findings");
    cli_get_text(s, "version", f->running, sizeof f->running);
    for (uint32_t i = 0; i < cli_length(found) && f->n_warnings < DOCTOR_LINES; i++) {
        const msgpack_object *o = &found->via.array.ptr[i];
        struct finding *x = &f->warning[f->n_warnings++];
        cli_get_text(o, "check", x->check, sizeof x->check);
        cli_get_text(o, "what", x->what, sizeof x->what);
        cli_get_text(o, "effect", x->effect, sizeof x->effect);
        cli_get_text(o, "remedy", x->remedy, sizeof x->remedy);
        x->critical = cli_is_true(o, "critical");
    }
    f->root_qemus = (unsigned)cli_get_number(s, "root_qemu.guests", 0);
    f->owned_root_qemus = (unsigned)cli_get_number(s, "root_qemu.owned", 0);
}

static enum answer answer_of(const msgpack_object *map, const char *key)
{
    return !cli_get(map, key) ? ANSWER_UNKNOWN : cli_is_true(map, key) ? ANSWER_YES : ANSWER_NO;
}

static void read_member(struct doctor_member *m, const msgpack_object *o)
{
    cli_get_text(o, "host", m->name, sizeof m->name);
    cli_get_text(o, "version", m->version, sizeof m->version);
    m->answers = cli_text_is(o, "state", "answers");
    m->clock_s = cli_get_number(o, "clock_ahead_s", 0);
    m->mtu = (unsigned)cli_get_number(o, "overlay_mtu", 0);
    m->whole = (unsigned)cli_get_number(o, "packet_bytes", 0);
    m->udp = answer_of(o, "udp_open");
    m->tcp = answer_of(o, "tcp_open");
}

static void read_members(struct doctor_facts *f, const msgpack_object *r)
{
    const msgpack_object *members = cli_get(r, "members");
    char address[80] = "";
    f->behind_nat = cli_is_true(r, "behind_nat");
    f->unasked = (unsigned)cli_get_number(r, "unasked", 0);
    for (uint32_t i = 0; i < cli_length(members) && f->n_members < DOCTOR_MEMBERS; i++)
        read_member(&f->member[f->n_members++], &members->via.array.ptr[i]);
    cli_get_text(r, "address", address, sizeof address);
    doctor_read_interface(f, address);
}

/* The peer only warns of its own guests. An environment needs all of its hosts. */
static void read_protection(struct doctor_facts *f, const msgpack_object *r)
{
    const msgpack_object *envs = cli_get(r, "environments");
    for (uint32_t i = 0; i < cli_length(envs) && f->n_warnings < DOCTOR_LINES; i++) {
        const msgpack_object *e = &envs->via.array.ptr[i], *missing = cli_get(e, "missing");
        struct finding *x = &f->warning[f->n_warnings];
        char name[64], text[400];
        if (cli_is_true(e, "holds"))
            continue;
        f->n_warnings++;
        *x = (struct finding){.check = "environment",
                              .effect =
                                  "Its guests may not be restarted elsewhere if their host dies."};
        cli_get_text(e, "name", name, sizeof name);
        cli_get_text(e, "summary", text, sizeof text);
        snprintf(x->what, sizeof x->what, "%s %s", name, text);
        for (uint32_t k = 0; k < cli_length(missing); k++)
            vi_text_add(x->what, sizeof x->what, "; %s",
                        cli_format_value(&missing->via.array.ptr[k], CLI_TEXT, text, sizeof text));
        snprintf(x->remedy, sizeof x->remedy,
                 "`violin env protection %s` says what each guest lacks.", name);
    }
}

/* Doesn't complain: that nobody answers is a finding. */
static void ask_peer(struct doctor_facts *f, const char *path)
{
    struct cli_client c;
    msgpack_object r;
    cli_client_init(&c, path);
    c.silent = true;
    c.patience_s = PATIENCE_S;
    if (cli_call(&c, "status", NULL, &r))
        f->peer = c.denied ? PEER_DENIED : c.was_late ? PEER_STUCK : PEER_SILENT;
    else {
        f->peer = PEER_RUNS;
        read_status(f, &r);
        if (cli_get_number(&r, "protection.environments", 0) > 0 &&
            !cli_call(&c, "protection", NULL, &r))
            read_protection(f, &r);
        if (cli_call(&c, "doctor", NULL, &r))
            snprintf(f->members_why, sizeof f->members_why, "another doctor is asking them");
        else
            read_members(f, &r);
        watch_read_seeds(f, &c);
    }
    cli_disconnect(&c);
}

/* ---- printing ---- */

static void write_json(const struct findings *found)
{
    size_t cap = sizeof *found + 4096;
    uint8_t *b = malloc(cap);
    struct vi_writer w;
    if (!b)
        return;

    vi_writer_init(&w, b, cap);
    vi_open_map(&w);
    put_array_of(&w, "findings", found->n);
    for (const struct finding *f = found->finding; f < found->finding + found->n; f++)
        params_write(&w, PARAMS(P_TEXT("check", f->check), P_TEXT("what", f->what),
                                P_TEXT("effect", f->effect), P_TEXT("remedy", f->remedy),
                                P_BOOL("critical", f->critical)));
    put_texts(&w, "unchecked", found->unchecked, found->n_unchecked);
    if (found->n_notes)
        put_array_of(&w, "notes", found->n_notes);
    for (unsigned i = 0; i < found->n_notes; i++)
        vi_write_str(&w, found->note[i]);
    vi_close(&w);

    cli_json_written(stdout, &w);
    free(b);
}

static void print(const struct findings *found)
{
    for (unsigned i = 0; i < found->n; i++) {
        const struct finding *f = &found->finding[i];
        cli_line(INDENT, "%s%s: %s", f->critical ? "CRITICAL " : "", f->check, f->what);
        cli_line(INDENT, "%*s%s", INDENT, "", f->effect);
        cli_line(INDENT, "%*sRemedy: %s", INDENT, "", f->remedy);
        putchar('\n');
    }
    for (unsigned i = 0; i < found->n_unchecked; i++)
        cli_line(INDENT, "not checked: %s", found->unchecked[i]);
    for (unsigned i = 0; i < found->n_notes; i++)
        cli_line(INDENT, "note: %s", found->note[i]);
    if (found->n)
        printf("%u thing(s) found\n", found->n);
    else
        printf("nothing found: this host is sound\n");
}

static int do_doctor(const struct cli_context *x, struct args *a)
{
    struct doctor_facts *f = calloc(1, sizeof *f);
    struct findings *found = calloc(1, sizeof *found);
    struct config c, usual;
    int status = CLI_FAILED;
    if (!f || !found)
        fprintf(stderr, "violin: out of memory\n");
    else {
        snprintf(f->installed, sizeof f->installed, "%s", violin_version());
        config_defaults(&usual);
        /* If another file than the usual one names no socket that can be read, the usual one may be
         * another peer's. */
        if (doctor_read_config(f, &c, x->config_file) && !x->socket &&
            strcmp(x->config_file, CONFIG_FILE) != 0 && !strcmp(c.socket, usual.socket))
            f->peer = PEER_UNKNOWN;
        else
            ask_peer(f, x->socket ? x->socket : c.socket);
        doctor_read(f, &c, "");
        doctor_check(f, found);
        if (a->json)
            write_json(found);
        else
            print(found);
        status = cli_answer_with(found->n ? CLI_FAILED : CLI_OK);
    }
    free(found);
    free(f);
    return status;
}

static const struct cli_option options[] = {
    CLI_FLAG("json", 'j', json, "Print the answer as JSON, for programs."), {0}};

const struct cli_command watch_doctor_commands[] = {
    {.name = "doctor",
     .only_here = true,
     .args = "",
     .what = "Check this host for problems, and say what to do.",
     .text = "It looks at the settings, the clock, Xen and dom0's memory, `xendomains`, kernel "
             "modules, free disk, names, MTUs, hooks, cloud guests' seeds and the packet filter, "
             "and has other members "
             "try this host's port and compare clocks and versions.\n"
             "It works without a running peer, too, and then says what it could not check. Run it "
             "as root, since others may not read everything.\n"
             "Each finding says what is wrong, what that does to guests, and what to do.",
     .options = options,
     .fails = "something was found",
     .here = do_doctor},
    {.name = NULL}};
