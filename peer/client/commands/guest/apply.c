/* `violin guest apply`: each file becomes a `guest.create` or a `guest.edit`. The files take each
 * step together: their guests are found, then created or changed, and the new ones are started. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/client/commands/guest/apply.h"
#include "peer/common/keeper/order.h"
#include "xen/libxl/cfg/cfg.h"

#define AT_ONCE 32 /* as many as a peer creates at a time */

/* One file, and what has become of it. */
struct wanted {
    struct cli_guest_config config;
    char name[HV_NAME_MAX], uuid[VI_UUID_TEXT]; /* the UUID is "" unless the file has one */
    struct cli_client line;                     /* of its present step */

    int status;
    char failure[CLI_TEXT_MAX];
    char guest[VI_UUID_TEXT]; /* "" while it has none */
    char host[HV_NAME_MAX];
    bool is_begun, is_created, is_changed, waits_for_start;
    bool is_to_start;
    unsigned priority; /* of a new guest's environment */
    char *differences; /* JSON, or NULL */
};

struct applying {
    struct cli_client *c;
    const struct args *a;
    struct wanted *all, *end;
    unsigned priority;         /* of the guests that are being started */
    bool is_given_up;          /* the peer doesn't answer */
    char images[XL_FILE_SIZE]; /* as cli_guest_config.known_images */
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

static int find_guest(struct applying *ap, struct wanted *w)
{
    const msgpack_object *silent = NULL;
    char why[CLI_TEXT_MAX], *uuid = w->guest;
    msgpack_object r;
    int err = cli_call(&w->line, "locate", CLI_PARAM("guest", w->uuid[0] ? w->uuid : w->name), &r);
    (void)ap;
    if (err)
        return err;

    uuid[0] = '\0';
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

static int create(struct applying *ap, struct wanted *w)
{
    const struct args *a = ap->a;
    msgpack_object r;

    w->config.method = "guest.create";
    w->config.known_images = ap->images;
    w->config.guest = (struct cli_param)P_TEXT("name", NULL);
    int err = cli_config_submit(&w->line, a, &w->config, &r);
    if (err)
        return err;

    w->is_created = w->is_changed = true;
    w->is_to_start = !a->off && !a->check;
    w->priority = (unsigned)cli_get_number(&r, "priority", 0);
    (void)cli_get_text(&r, "host", w->host, sizeof w->host);
    if (!a->check)
        (void)cli_get_text(&r, "uuid", w->guest, sizeof w->guest);

    cli_print_doubts(&r);
    if (!a->json) {
        printf("%s %s created on %s\n", w->name, a->check ? "would be" : "is", w->host);
        cli_print_stays(&r);
    }
    return CLI_OK;
}

static int start(struct applying *ap, struct wanted *w)
{
    enum cli_start where = ap->c->other[0] ? CLI_START_HERE : CLI_START_ANYWHERE;
    msgpack_object r;
    if (!w->is_to_start || w->priority != ap->priority)
        return CLI_OK;

    w->line.quiet = true;
    int err = cli_start_guest(&w->line, ap->a, w->name, where, &r);
    w->is_to_start = err == CLI_SENT;
    if (err > 0)
        cli_fail("%s is created, but doesn't run yet: %s", w->name, w->line.error);
    else if (!err && !ap->a->json)
        printf("%s runs\n", w->name);
    return err;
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

static void print_edit(const struct args *a, const char *name, const struct wanted *is,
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

static void keep_differences(struct wanted *w, const msgpack_object *differences)
{
    size_t len;
    FILE *text = differences ? open_memstream(&w->differences, &len) : NULL;
    if (!text)
        return;

    cli_json_write(text, differences);
    fclose(text);
}

static int edit(struct applying *ap, struct wanted *w)
{
    const struct args *a = ap->a;
    msgpack_object r;

    w->config.method = "guest.edit";
    w->config.guest = (struct cli_param)P_TEXT("guest", w->guest);
    cli_disconnect(&w->line);
    cli_client_to_guest(&w->line, ap->c, w->guest);

    /* This leads the connection to the guest's host, where the text must go in pieces. */
    int err = cli_call(&w->line, "guest.details", CLI_PARAM("guest", w->guest), &r);
    if (err || (err = cli_apply_edit(&w->line, a, &w->config, &r)))
        return err;

    w->is_changed = cli_is_true(&r, "changed");
    w->waits_for_start = cli_is_true(&r, "waits_for_start");
    keep_differences(w, cli_get(&r, "differences"));
    (void)cli_get_text(&r, "host", w->host, sizeof w->host);

    cli_print_doubts(&r);
    if (!a->json)
        print_edit(a, w->name, w, &r);
    return a->check ? CLI_OK : attach_disks(&w->line, a, &r);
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
static int confirm_all(const struct applying *ap)
{
    char list[CLI_LOSS_MAX] = "";
    if (ap->a->yes || ap->a->check)
        return CLI_OK;

    for (struct wanted *w = ap->all; w < ap->end && !cli_is_overdue(ap->c); w++)
        if (w->guest[0] && !w->status)
            note_dropped_disks(ap->c, w, list);
    return cli_confirm_dropped_disks(ap->a, list);
}

/* ---- the command ---- */

static void print_text_field(const char *key, const char *text)
{
    if (!text[0])
        return;

    printf(",\"%s\":", key);
    cli_json_text(text);
}

static void print_as_json(const struct applying *ap)
{
    const char *comma = "";

    fputs("{\"guests\":[", stdout);
    for (const struct wanted *w = ap->all; w < ap->end; w++) {
        if (!w->is_begun && !w->status)
            continue;

        printf("%s{\"changed\":%s,\"created\":%s,\"waits_for_start\":%s", comma,
               w->is_changed ? "true" : "false", w->is_created ? "true" : "false",
               w->waits_for_start ? "true" : "false");
        print_text_field("file", w->config.source);
        print_text_field("name", w->name);
        print_text_field("uuid", w->guest);
        print_text_field("host", w->host);
        print_text_field("failure", w->failure);
        printf(",\"differences\":%s}", w->differences ? w->differences : "[]");
        comma = ",";
    }
    printf("]%s}\n", cli_changed_field(ap->c));
}

static int create_or_edit(struct applying *ap, struct wanted *w)
{
    int err = w->guest[0] ? find_guest(ap, w) : 0; /* an earlier file may have renamed it */

    w->is_begun = true;
    return err ? err : w->guest[0] ? edit(ap, w) : create(ap, w);
}

static void end_step(struct applying *ap, struct wanted *w)
{
    fflush(stdout);
    cli_disconnect(&w->line);
    if (w->status)
        (void)cli_latest_error(w->failure, sizeof w->failure);
    ap->is_given_up |= w->status > CLI_FAILED;

    /* An error of the peer, such as a missing right, doesn't say which of the files it is about. */
    if (w->status == CLI_FAILED && !ap->a->json && !w->is_changed &&
        !strstr(w->failure, w->config.source))
        fprintf(stderr, "violin: warning: %s isn't applied to %s\n", w->config.source, w->name);
}

typedef int apply_step(struct applying *ap, struct wanted *w);

/* Returns whether the step waits for an answer. */
static bool go_on(struct applying *ap, struct wanted *w, apply_step *step)
{
    w->status = step(ap, w);
    if (w->status != CLI_SENT)
        end_step(ap, w);
    return w->status == CLI_SENT;
}

/* Takes a step with each file that hasn't failed. Its calls of `ahead` are open at the same time.
 */
static void take_together(struct applying *ap, apply_step *step, const char *ahead)
{
    for (struct wanted *first = ap->all, *w = first; w < ap->end; first = w) {
        unsigned open = 0;

        for (; w < ap->end && open < AT_ONCE; w++) {
            if (w->status || ap->is_given_up || cli_is_overdue(ap->c))
                continue;

            cli_client_beside(&w->line, ap->c, ap->c->other);
            w->line.ahead = ahead;
            open += go_on(ap, w, step);
        }
        while (open)
            for (struct wanted *sent = first; sent < w; sent++)
                open -= sent->status == CLI_SENT && !go_on(ap, sent, step);
    }
}

/* One guest's failure doesn't keep the others from their files. */
static int apply_all(struct applying *ap)
{
    int status = CLI_OK;

    /* A text for another host takes several calls. */
    take_together(ap, create_or_edit, ap->c->other[0] ? NULL : "guest.create");

    /* A file has no start order, so only its environment's priority counts, as at a boot. */
    for (ap->priority = START_PRIORITY_MAX + 1; ap->priority-- > 0;)
        take_together(ap, start, "operation.id operation.start");

    for (const struct wanted *w = ap->all; w < ap->end; w++) {
        cli_note_change(ap->c, w->is_changed);
        status = w->status > status ? w->status : status;
    }
    if (ap->a->json)
        print_as_json(ap);
    return !status && cli_is_overdue(ap->c) ? cli_time_out(ap->c) : status;
}

static int do_apply(struct cli_client *c, struct args *a)
{
    struct wanted *all = calloc(a->n, sizeof *all);
    if (!all)
        return cli_fail("out of memory");

    struct applying ap = {c, a, all, .end = all + a->n};
    int err = read_files(all, a);
    if (!err) {
        take_together(&ap, find_guest, "locate");
        err = confirm_all(&ap);
    }
    if (!err)
        err = apply_all(&ap);

    for (struct wanted *w = all; w < ap.end; w++)
        free(w->differences);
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
             "New guests start together, those of environments with a higher priority first.\n"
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
