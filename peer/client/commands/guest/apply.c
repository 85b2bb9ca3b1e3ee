/* `violin guest apply`: each file becomes a `guest.create` or a `guest.edit`. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/guest/apply.h"
#include "xen/libxl/cfg/cfg.h"

struct wanted {
    struct cli_guest_config config;
    char name[HV_NAME_MAX], uuid[VI_UUID_TEXT]; /* the UUID is "" unless the file has one */
};

/* What has become of one file. */
struct outcome {
    char uuid[VI_UUID_TEXT], host[HV_NAME_MAX];
    bool is_created, is_changed, waits_for_start;
    const msgpack_object *differences;
};

static int refuse(enum vi_reason reason, int code, const struct wanted *w, const char *why)
{
    char text[2 * CLI_TEXT_MAX];
    bool has_line = !strncmp(why, "line ", strlen("line "));

    snprintf(text, sizeof text, "%s%s %s", w->config.source, has_line ? "," : ":", why);
    return cli_fail_for(reason, code, text);
}

/* ---- the files ---- */

static int read_file(struct wanted *w, const char *path)
{
    struct objections found = {.n = 0};
    struct cfg_guest g;
    int err = cli_config_read(&w->config, path);
    if (err)
        return err;
    if (!cfg_read(&g, w->config.text, CLI_ANY_CPUS, &found))
        return refuse(VI_BY_CODE, VI_EINVAL, w, found.refusal);

    strcpy(w->name, g.is.name);
    if (g.uuid_line)
        vi_uuid_format(&g.is.uuid, w->uuid);
    return 0;
}

static int check_is_new(const struct wanted *all, const struct wanted *w)
{
    char why[CLI_TEXT_MAX];

    for (const struct wanted *other = all; other < w; other++)
        if (!strcmp(other->name, w->name) || (w->uuid[0] && !strcmp(other->uuid, w->uuid))) {
            snprintf(why, sizeof why, "%.1000s describes the same guest: give only one of them",
                     other->config.source);
            return refuse(VI_BY_CODE, VI_EINVAL, w, why);
        }
    return 0;
}

/* It goes on after a mistake, so that all are named. */
static int read_files(struct wanted *all, const struct args *a)
{
    int err = 0;

    for (unsigned i = 0; i < a->n; i++)
        if (read_file(&all[i], a->words[i]) || check_is_new(all, &all[i]))
            err = CLI_FAILED;
    return err;
}

/* ---- where the guest is ---- */

/* Violin only remembers such a guest, and `guest.create` takes it over. */
static bool is_left_to_xl(const msgpack_object *row)
{
    return cli_text_is(row, "status.state", "off") &&
           cli_text_is(row, "status.reason", "left-to-xl");
}

/* uuid: "" if the guest is to be created. */
static int find_guest(struct cli_client *c, const struct wanted *w, char uuid[VI_UUID_TEXT])
{
    const msgpack_object *silent = NULL;
    char why[CLI_TEXT_MAX];
    msgpack_object r;
    int err = cli_call(c, "locate", CLI_PARAM("guest", w->uuid[0] ? w->uuid : w->name), &r);
    if (err)
        return err;

    for (const msgpack_object *row = NULL; cli_each(cli_get(&r, "found"), &row);) {
        if (is_left_to_xl(row))
            continue;
        if (uuid[0] && !cli_text_is(row, "uuid", uuid))
            return refuse(VI_SEVERAL_HOSTS, VI_EEXIST, w,
                          "several guests have its name: rename one, or add the `uuid`");
        (void)cli_get_text(row, "uuid", uuid, VI_UUID_TEXT);
    }
    if (uuid[0] || !cli_each(cli_get(&r, "missing"), &silent))
        return 0;

    snprintf(why, sizeof why,
             "%s isn't created, since it may be on %.100s, which %.200s. If it is new, use "
             "`violin guest create --file`",
             w->name, cli_text(silent, "host"), cli_text(silent, "why"));
    return refuse(VI_HOST_SILENT, VI_ENOTFOUND, w, why);
}

/* ---- a new guest ---- */

static int start(const struct cli_client *at, const struct args *a, const char *name)
{
    struct cli_client line;
    msgpack_object r;

    cli_client_beside(&line, at, at->other);
    line.quiet = true;
    int err =
        cli_start_guest(&line, a, name, at->other[0] ? CLI_START_HERE : CLI_START_ANYWHERE, &r);
    if (err)
        cli_fail("%s is created, but doesn't run yet: %s", name, line.error);
    else if (!a->json)
        printf("%s runs\n", name);
    cli_disconnect(&line);
    return err;
}

static int create(struct cli_client *line, const struct args *a, struct wanted *w,
                  struct outcome *out, msgpack_object *r)
{
    w->config.method = "guest.create";
    w->config.guest = (struct cli_param)P_TEXT("name", NULL);
    int err = cli_config_submit(line, a, &w->config, r);
    if (err)
        return err;

    out->is_created = out->is_changed = true;
    (void)cli_get_text(r, "host", out->host, sizeof out->host);
    if (!a->check)
        (void)cli_get_text(r, "uuid", out->uuid, sizeof out->uuid);

    cli_print_doubts(r);
    if (!a->json) {
        printf("%s %s created on %s\n", w->name, a->check ? "would be" : "is", out->host);
        cli_print_stays(r);
    }
    fflush(stdout);
    return a->off || a->check ? CLI_OK : start(line, a, w->name);
}

/* ---- a guest that exists ---- */

static void print_differences(const struct args *a, const char *name, const msgpack_object *r)
{
    for (const msgpack_object *d = NULL; cli_each(cli_get(r, "differences"), &d);)
        cli_print_difference(name, cli_text(d, "setting"),
                             cli_get(d, "old") ? cli_text(d, "old") : "",
                             cli_get(d, "new") ? cli_text(d, "new") : "", !a->check);

    for (const msgpack_object *k = NULL; cli_each(cli_get(r, "detached"), &k);)
        printf("%s: the disk %s stays on its host with its data\n", name, cli_text(k, "name"));
}

static void print_edit(const struct args *a, const char *name, const struct outcome *is,
                       const msgpack_object *r)
{
    print_differences(a, name, r);
    if (is->is_changed)
        cli_print_stays(r);
    else
        printf("%s is as its file says\n", name);

    if (is->waits_for_start && is->is_changed && a->check)
        printf("%s: the changes would wait for its next start\n", name);
    else if (is->waits_for_start)
        printf(
            "%s: changes wait for its next start: use `violin guest stop %s`, then `violin guest "
            "start %s`\n",
            name, name, name);
}

static int attach_disks(const struct cli_client *at, const struct args *a, const msgpack_object *r)
{
    struct cli_client line;
    msgpack_object attached;
    int err = 0;

    cli_client_beside(&line, at, at->other);
    for (const msgpack_object *k = NULL; !err && cli_each(cli_get(r, "to_attach"), &k);) {
        err = cli_begin(&line, "disk.attach",
                        CLI_PARAMS(P_TEXT("disk", cli_text(k, "name")),
                                   P_TEXT("guest", cli_text(r, "uuid")),
                                   P_TEXT("vdev", cli_text(k, "vdev"))),
                        &attached);
        if (!err && !a->json)
            cli_print_attached(&attached);
    }
    cli_disconnect(&line);
    return err;
}

static int edit(struct cli_client *line, const struct args *a, struct wanted *w,
                struct outcome *out, msgpack_object *r)
{
    w->config.method = "guest.edit";
    w->config.guest = (struct cli_param)P_TEXT("guest", out->uuid);

    /* This leads the connection to the guest's host, where the text must go in pieces. */
    int err = cli_call(line, "guest.details", CLI_PARAM("guest", out->uuid), r);
    if (err || (err = cli_apply_edit(line, a, &w->config, r)))
        return err;

    out->is_changed = cli_is_true(r, "changed");
    out->waits_for_start = cli_is_true(r, "waits_for_start");
    out->differences = cli_get(r, "differences");
    (void)cli_get_text(r, "host", out->host, sizeof out->host);

    cli_print_doubts(r);
    if (!a->json)
        print_edit(a, w->name, out, r);
    return a->check ? CLI_OK : attach_disks(line, a, r);
}

/* ---- the question ---- */

/* Whatever fails here is said when the file is applied. */
static void note_dropped_disks(const struct cli_client *c, struct wanted *w,
                               char list[CLI_LOSS_MAX])
{
    const char *guest = w->uuid[0] ? w->uuid : w->name;
    struct cli_client line;
    msgpack_object r;

    w->config.method = "guest.edit";
    w->config.guest = (struct cli_param)P_TEXT("guest", guest);
    cli_client_to_guest(&line, c, guest);
    line.silent = true;

    if (!cli_call(&line, "guest.details", CLI_PARAM("guest", guest), &r) &&
        !cli_config_check(&line, &w->config, &r))
        w->config.may_drop_disks = cli_list_dropped_disks(&r, list);
    cli_disconnect(&line);
}

/* A file doesn't know of `guest add-disk`. After a no, none of the files has been applied. */
static int confirm_all(const struct cli_client *c, const struct args *a, struct wanted *all)
{
    char list[CLI_LOSS_MAX] = "";
    if (a->yes || a->check)
        return CLI_OK;

    for (unsigned i = 0; i < a->n && !cli_is_overdue(c); i++)
        note_dropped_disks(c, &all[i], list);
    return cli_confirm_dropped_disks(a, list);
}

/* ---- the command ---- */

static void print_text_field(const char *key, const char *text)
{
    if (!text[0])
        return;

    printf(",\"%s\":", key);
    cli_json_text(text);
}

static void print_as_json(const struct wanted *w, const struct outcome *is, int err)
{
    char why[CLI_TEXT_MAX] = "";

    printf("{\"changed\":%s,\"created\":%s,\"waits_for_start\":%s",
           is->is_changed ? "true" : "false", is->is_created ? "true" : "false",
           is->waits_for_start ? "true" : "false");
    if (err)
        (void)cli_latest_error(why, sizeof why);
    print_text_field("file", w->config.source);
    print_text_field("name", w->name);
    print_text_field("uuid", is->uuid);
    print_text_field("host", is->host);
    print_text_field("failure", why);

    printf(",\"differences\":");
    cli_json(is->differences ? is->differences : &(msgpack_object){.type = MSGPACK_OBJECT_ARRAY},
             false);
    putchar('}');
}

/* An error of the peer, such as a missing right, doesn't say which of the files it is about. */
static void name_failed_file(const struct wanted *w)
{
    char why[CLI_TEXT_MAX] = "";

    (void)cli_latest_error(why, sizeof why);
    if (!strstr(why, w->config.source))
        fprintf(stderr, "violin: warning: %s isn't applied to %s\n", w->config.source, w->name);
}

static int apply_one(struct cli_client *c, const struct args *a, struct wanted *w)
{
    struct outcome is = {.uuid = ""};
    struct cli_client line;
    msgpack_object r;
    int err = find_guest(c, w, is.uuid);

    if (is.uuid[0])
        cli_client_to_guest(&line, c, is.uuid);
    else
        cli_client_beside(&line, c, c->other);
    if (!err)
        err = (is.uuid[0] ? edit : create)(&line, a, w, &is, &r);

    if (err == CLI_FAILED && !a->json && !is.is_changed)
        name_failed_file(w);
    cli_note_change(c, is.is_changed);
    if (a->json)
        print_as_json(w, &is, err);
    else
        fflush(stdout);
    cli_disconnect(&line);
    return err;
}

/* One guest's failure doesn't keep the others from their files. */
static int apply_all(struct cli_client *c, const struct args *a, struct wanted *all)
{
    int status = CLI_OK;

    fputs(a->json ? "{\"guests\":[" : "", stdout);
    for (unsigned i = 0; i < a->n && status <= CLI_FAILED && !cli_is_overdue(c); i++) {
        fputs(a->json && i ? "," : "", stdout);
        int err = apply_one(c, a, &all[i]);
        status = err ? err : status;
    }
    if (a->json)
        printf("]%s}\n", cli_changed_field(c));
    return !status && cli_is_overdue(c) ? cli_time_out(c) : status;
}

static int do_apply(struct cli_client *c, struct args *a)
{
    struct wanted *all = calloc(a->n, sizeof *all);
    int err = all ? read_files(all, a) : cli_fail("out of memory");

    if (!err)
        err = confirm_all(c, a, all);
    if (!err)
        err = apply_all(c, a, all);
    free(all);
    return err;
}

static const struct cli_option options[] = {
    CLI_FLAG("check", 0, check, "Only say what would change, with old and new values."),
    CLI_FLAG("off", 0, off, "Don't start the guests that are created."),
    CLI_FLAG("yes", 'y', yes,
             "Don't ask before a guest loses a writable disk that its file lacks."),
    {0}};

const struct cli_command cli_guest_apply_commands[] = {
    {.name = "guest apply",
     .waits = true,
     .takes_many = true,
     .args = "FILE...",
     .what = "Create guests from their files of xl, or bring them in line with those.",
     .text = "A file means the guest with its `uuid`, or else with its `name`, on whichever host "
             "that is. If there is none, it is created and started as by `violin guest create "
             "--file`, but not while a host doesn't answer. Otherwise the file is its whole new "
             "configuration, as with `violin guest edit`.\n"
             "A path keeps meaning the same disk or image after the guest has migrated. An "
             "interface without `mac` keeps the address that the guest has on that network.\n"
             "No disk is deleted, and no guest is restarted or removed. The command says which "
             "guests have changes that wait for a start.\n"
             "If a file lacks one of its guest's writable disks, the command first asks at a "
             "terminal, and needs `--yes` elsewhere.\n"
             "If one file has a mistake in its syntax, nothing changes. Any other refusal concerns "
             "only that guest. `-` is the standard input.",
     .options = options,
     .fails = "a file is refused, or a new guest doesn't run in the end",
     .ask = do_apply},
    {.name = NULL}};
