/* `violin guest restore`: reads the archive, and sends its
 * disks to the agent that makes them. They come into being only if every checksum is right. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/backup/reseed.h"

#define ALIVE_S 5 /* between signs of life while only zeros are read */

struct restoring {
    struct cli_client *c, line;
    const struct args *a;
    struct input in;
    bool is_point; /* in the place of `in` */
    struct named_point point;
    struct cli_client of_point; /* leads to the host that has the point */
    bool sends_point; /* the guest that it replaces is on another host, so its disks are sent */

    char text[MANIFEST_MAX + 1], end[MANIFEST_MAX + 1], file[HV_FILE_MAX + 1]; /* members */
    struct manifest m;
    bool has_image[MANIFEST_IMAGES];
    char sum[BACKUP_DISKS_MAX][CHECKSUM_TEXT]; /* "": the disk hasn't come yet */

    char stream[VI_ID_TEXT], host_id[VI_ID_TEXT];
    double offered_at, sent_at;
    struct reseed copy; /* zero unless it becomes a new guest */
    bool reseeded;
};

/* ---- the host that gets the guest ---- */

static int ask(struct restoring *s, const char *method, msgpack_object *r)
{
    const struct args *a = s->a;
    bool plans = !strcmp(method, "guest.restore");

    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("stream", s->stream), P_TEXT_IF(plans, "name", a->name),
                   P_TEXT_IF(plans, "env", a->env), P_TEXT_IF(plans, "storage", a->storage),
                   P_TEXT_IF(plans, "without", a->without), P_FLAG("replace", plans && a->replace),
                   P_TEXT_IF(plans && s->is_point && !s->sends_point, "point", s->point.point));
    return cli_call(s->c, method, p, r);
}

int restore_send_text(struct cli_client *c, const char *stream, const char *text, bool is_file)
{
    msgpack_object r;
    int err = 0;

    while (*text && !err) {
        char piece[MANIFEST_PIECE + 1];
        text += snprintf(piece, sizeof piece, "%.*s", MANIFEST_PIECE, text);
        err = cli_call(
            c, "guest.restore.part",
            CLI_PARAMS(P_TEXT("stream", stream), P_TEXT("text", piece), P_FLAG("file", is_file)),
            &r);
    }
    return err;
}

void restore_read_copy(struct reseed *copy, const msgpack_object *r)
{
    unsigned n = 0;

    (void)cli_get_text(r, "uuid", copy->uuid, sizeof copy->uuid);
    (void)cli_get_text(r, "name", copy->name, sizeof copy->name);
    copy->dhcp = cli_is_true(r, "shares_network");
    for (const msgpack_object *i = NULL; n < HV_VIFS_MAX && cli_each(cli_get(r, "interfaces"), &i);)
        (void)cli_get_text(i, "mac", copy->mac[n++], sizeof copy->mac[0]);
}

static int offer(struct restoring *s)
{
    msgpack_object r;

    backup_new_stream(s->stream);
    int err = restore_send_text(s->c, s->stream, s->text, false);
    if (err || (err = ask(s, "guest.restore", &r)))
        return err;

    s->offered_at = cli_seconds_now();
    (void)cli_get_text(&r, "host_id", s->host_id, sizeof s->host_id);
    if (cli_is_true(&r, "new"))
        restore_read_copy(&s->copy, &r);
    return 0;
}

/* The host forgets an offer after a minute, and images may take longer. */
static int need_stream(struct restoring *s)
{
    char own[VI_ID_TEXT];
    if (s->a->check || s->line.fd >= 0)
        return 0;

    int err = cli_seconds_now() - s->offered_at > ALIVE_S ? offer(s) : 0;
    return err ? err : backup_open_stream(s->c, &s->line, s->stream, s->host_id, own);
}

/* If the host has ended the stream, it knows why. */
static int send_record(struct restoring *s, struct backup_record record, const void *bytes)
{
    uint8_t head[BACKUP_HEAD];
    msgpack_object r;

    backup_record_encode(head, &record);
    s->sent_at = cli_seconds_now();
    if (s->a->check || (file_send_all(s->line.fd, head, sizeof head) &&
                        file_send_all(s->line.fd, bytes, backup_record_bytes(&record))))
        return 0;
    cli_disconnect(&s->line);
    return ask(s, "guest.restore.end", &r) ? CLI_FAILED : cli_fail("the restore has broken off");
}

/* ---- images ---- */

static bool is_needed(const struct restoring *s, const uint8_t hash[HV_HASH_SIZE])
{
    uint32_t unwanted = 0;

    if (s->a->without)
        (void)manifest_find_disks(&s->m, s->a->without, &unwanted);
    for (unsigned i = 0; i < s->m.guest.n_disks; i++)
        if (unwanted >> i & 1 && !memcmp(s->m.guest.disks[i].hash, hash, HV_HASH_SIZE))
            return false;
    return true;
}

/* Disks without a kernel are worth more than nothing, but less than the original. */
static int fetch_image(struct restoring *s, unsigned i)
{
    char hash[CHECKSUM_TEXT], path[PATH_MAX];

    sodium_bin2hex(hash, sizeof hash, s->m.image[i].hash, HV_HASH_SIZE);
    if (s->a->check || !is_needed(s, s->m.image[i].hash) ||
        backup_fetch_image(s->c, s->a, hash, path))
        return 0;

    /* A host without `operate` gets a private image only from the host that orders it to. */
    struct cli_client here;
    cli_client_init(&here, s->c->path);
    bool is_passed_on = s->c->other[0] && backup_fetch_image(&here, s->a, hash, path) &&
                        backup_fetch_image(s->c, s->a, hash, path);
    cli_disconnect(&here);
    if (is_passed_on)
        return 0;
    if (s->a->replace)
        return cli_fail("nothing is replaced: the guest can't start without the image %.8s: %s",
                        hash, s->c->error);

    cli_falls_short("the guest can't start without the image %.8s: %s", hash, s->c->error);
    return 0;
}

static int take_image(struct restoring *s, unsigned i)
{
    int err = restore_image(s->c, s->in.archive, &s->m.image[i], s->a->check);

    s->has_image[i] = true;
    return err ? err : fetch_image(s, i);
}

/* ---- disks ---- */

static int send_data(struct restoring *s, unsigned disk, uint64_t at, const uint8_t *data,
                     size_t len)
{
    int err = 0;
    for (size_t n; !err && len; at += n, data += n, len -= n) {
        n = len < BACKUP_DATA_MAX ? len : BACKUP_DATA_MAX;
        if (!vi_all_zeros(data, n))
            err = send_record(s, (struct backup_record){BACKUP_DATA, disk, (uint32_t)n, at}, data);
        else if (cli_seconds_now() - s->sent_at > ALIVE_S)
            err = send_record(s, (struct backup_record){BACKUP_SEARCHED, disk, 0, at}, NULL);
    }
    return err;
}

/* Its bytes go to `held`, or to the host if that is NULL. */
static int read_disk(struct restoring *s, unsigned i, uint8_t *held)
{
    const char *vdev = manifest_vdev(&s->m, i);
    uint64_t size = s->m.disks.disk[i].sectors * DISK_SECTOR, end = 0;
    struct cli_bar bar = cli_bar_new(s->a, vdev);
    struct checksum sum;
    const void *data;
    la_int64_t at;
    size_t len;
    int err = 0, result = ARCHIVE_OK;

    if (tar.entry_size(s->in.entry) != (la_int64_t)size)
        return input_damaged(&s->in, NULL);

    checksum_begin(&sum);
    while (!err && (result = tar.read_data_block(s->in.archive, &data, &len, &at)) == ARCHIVE_OK &&
           (uint64_t)at >= end && (uint64_t)at <= size && len <= size - (uint64_t)at) {
        end = (uint64_t)at + len;
        checksum_add(&sum, (uint64_t)at, data, len);
        if (held && len)
            memcpy(held + at, data, len);
        else
            err = send_data(s, i, (uint64_t)at, data, len);
        attached_progress(&s->m.disks, i, end);
        cli_bar_show(&bar, (double)end, (double)size);
    }
    checksum_end(&sum, s->sum[i]);
    cli_bar_end(&bar);
    return err || result == ARCHIVE_EOF ? err : input_damaged(&s->in, NULL);
}

static bool may_need_new_seed(const struct restoring *s, unsigned i)
{
    return s->copy.mac[0][0] && s->m.disks.disk[i].sectors == FAT_SECTORS;
}

static int take_disk(struct restoring *s, unsigned i)
{
    int err = s->sum[i][0] ? cli_fail("%s has %s twice", s->in.path, s->in.member) : need_stream(s);
    if (err || !may_need_new_seed(s, i))
        return err ? err : read_disk(s, i, NULL);

    uint8_t *seed = calloc(1, FAT_BYTES);
    if (!seed)
        return cli_fail("out of memory");
    if (!(err = read_disk(s, i, seed))) {
        s->reseeded |= reseed(seed, &s->copy);
        err = send_data(s, i, 0, seed, FAT_BYTES);
    }
    free(seed);
    return err;
}

static int check_disks(struct restoring *s)
{
    json_t *end = json_loads(s->end, 0, NULL);
    int err = end ? need_stream(s) : input_damaged(&s->in, "a valid " MEMBER_END);

    for (unsigned i = 0; !err && i < s->m.disks.n; i++) {
        const json_t *disk = json_array_get(json_object_get(end, "disks"), i);
        const char *sum = json_string_value(json_object_get(disk, "checksum"));
        uint64_t size = (uint64_t)json_integer_value(json_object_get(disk, "sector_size"));
        uint64_t sectors = s->m.disks.disk[i].sectors;

        if (!s->sum[i][0])
            err = input_damaged(&s->in, manifest_vdev(&s->m, i));
        else if (!sum || strcmp(sum, s->sum[i]) != 0 || !disk_sector_size_ok(size, sectors))
            err = cli_fail("%s is damaged: its disk %s isn't as it was backed up", s->a->arg[0],
                           manifest_vdev(&s->m, i));
        else
            err = send_record(
                s, (struct backup_record){BACKUP_DISK, i, (uint32_t)size, sectors * DISK_SECTOR},
                NULL);
    }
    json_decref(end);
    return err;
}

/* ---- the archive ---- */

/* Files that somebody has added are passed over. */
static int take_member(struct restoring *s)
{
    char name[MEMBER_NAME] = MEMBER_IMAGE;
    const char *member = s->in.member;

    for (unsigned i = 0; i < s->m.n_images; i++) {
        sodium_bin2hex(name + strlen(MEMBER_IMAGE), CHECKSUM_TEXT, s->m.image[i].hash,
                       HV_HASH_SIZE);
        if (!strcmp(name, member))
            return take_image(s, i);
    }
    for (unsigned i = 0; i < s->m.disks.n; i++) {
        snprintf(name, sizeof name, "%s" MEMBER_DISK, manifest_vdev(&s->m, i));
        if (!strcmp(name, member))
            return take_disk(s, i);
    }
    if (!strcmp(member, MEMBER_FILE) && tar.entry_size(s->in.entry) <= HV_FILE_MAX)
        return input_text(&s->in, s->file, sizeof s->file);
    return strcmp(member, MEMBER_END) ? 0 : input_text(&s->in, s->end, sizeof s->end);
}

static int take_members(struct restoring *s)
{
    int err = 0;

    while (!err && !(err = input_next(&s->in)) && s->in.member)
        err = take_member(s);
    if (!err)
        err = check_disks(s);
    for (unsigned i = 0; !err && i < s->m.n_images; i++)
        err = s->has_image[i] ? 0 : fetch_image(s, i);
    return err;
}

static int read_manifest(struct restoring *s)
{
    int err = input_open(&s->in, s->a->arg[0], s->text);
    if (err)
        return err;

    err = manifest_decode(&s->m, s->text, strlen(s->text));
    if (err == VI_EVERSION)
        return cli_fail("a later release has made %s: upgrade Violin", s->a->arg[0]);
    return err ? input_damaged(&s->in, "a valid " MEMBER_MANIFEST) : 0;
}

/* ---- a point ---- */

static int reseed_clone(struct restoring *s, unsigned i)
{
    _Static_assert(FAT_BYTES <= BACKUP_DATA_MAX, "one record overwrites a seed");
    uint8_t *seed = calloc(1, FAT_BYTES);
    int err = seed ? point_read_disk(s->c, &s->point, &s->m, i, seed) : cli_fail("out of memory");

    if (!err && reseed(seed, &s->copy)) {
        s->reseeded = true;
        err = send_record(s, (struct backup_record){BACKUP_DATA, i, FAT_BYTES, 0}, seed);
    }
    free(seed);
    return err;
}

static int pass_on(void *restoring, struct backup_record record, const void *bytes)
{
    struct restoring *s = restoring;

    if (record.kind == BACKUP_DATA)
        attached_progress(&s->m.disks, record.disk, record.offset);
    return send_record(s, record, bytes);
}

/* Its host clones the disks. The stream carries only a copy's new seed. */
static int take_point(struct restoring *s)
{
    int err = 0;

    memcpy(s->file, s->point.file, sizeof s->file);
    for (unsigned i = 0; !err && i < s->m.n_images; i++)
        err = fetch_image(s, i);
    if (!err)
        err = need_stream(s);
    if (!err && s->sends_point)
        return s->m.disks.n ? point_send(&s->of_point, &s->point, &s->m, pass_on, s) : 0;
    for (unsigned i = 0; !err && i < s->m.disks.n; i++)
        err = may_need_new_seed(s, i) ? reseed_clone(s, i) : 0;
    return err;
}

/* ---- the command ---- */

static int only_check(struct restoring *s)
{
    int err = take_members(s);
    return err ? err : restore_report_check(s->a, &s->m, s->has_image);
}

static void go_to_original(struct restoring *s)
{
    const msgpack_object *there = NULL;
    const msgpack_object *r =
        cli_peek(s->c, "locate", CLI_PARAM("guest", UUID_TEXT_OF(&s->m.guest.uuid)));

    if (cli_each(cli_get(r, "found"), &there) && !cli_is_true(there, "here"))
        (void)cli_get_text(there, "host_id", s->c->other, sizeof s->c->other);
}

static void reach_host(struct restoring *s, const char *host)
{
    cli_disconnect(&s->of_point);
    cli_client_init(&s->of_point, s->c->path);
    s->of_point.host = s->c->host;
    snprintf(s->of_point.other, sizeof s->of_point.other, "%s", host);
}

/* With `--replace`, the host that is named may be the point's or the guest's. */
static int find_point(struct restoring *s)
{
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("guest", s->point.guest), P_TEXT("point", s->point.point));
    msgpack_object r;

    reach_host(s, s->c->other);
    if (s->a->replace && s->c->other[0] && cli_try(&s->of_point, "point.read", p, &r) &&
        s->of_point.code == VI_ENOTFOUND)
        reach_host(s, "");
    return point_look_up(&s->of_point, &s->point, s->text, &s->m);
}

/* Another domain's host takes no restore, so only this domain's guests are followed. */
static void follow_guest_of_point(struct restoring *s)
{
    const msgpack_object *r =
        cli_peek(&s->of_point, "locate", CLI_PARAM("guest", UUID_TEXT_OF(&s->m.guest.uuid)));
    const msgpack_object *there = NULL;

    if (cli_length(cli_get(r, "found")) == 1 && cli_each(cli_get(r, "found"), &there) &&
        !cli_is_true(there, "here") && !cli_get(there, "domain"))
        (void)cli_get_text(there, "host_id", s->c->other, sizeof s->c->other);
    s->sends_point = strcmp(s->c->other, s->of_point.other) != 0;
}

int restore_doubt_end(const struct cli_client *c, int err)
{
    if (c->code == VI_EAGAIN || c->reason == VI_RESTORE_LOST)
        fprintf(stderr,
                "violin: the host may have finished first, so it isn't known how this has ended: "
                "see `violin guests --all` and `violin disk list`\n");
    return err;
}

static int restore(struct restoring *s)
{
    msgpack_object r;

    attached_begin(s->c, s->a, "guest.restore", s->a->name ? s->a->name : s->m.guest.name,
                   s->c->other);
    if (s->a->replace && s->is_point)
        follow_guest_of_point(s);
    else if (s->a->replace && !s->c->other[0])
        go_to_original(s);
    int err = offer(s);
    if (!err)
        err = s->is_point ? take_point(s) : take_members(s);
    if (!err)
        err = restore_send_text(s->c, s->stream, s->file, true);
    if (!err)
        attached_commit();
    if (!err)
        err = ask(s, "guest.restore", &r);
    if (!err)
        err = send_record(s, (struct backup_record){.kind = BACKUP_DONE}, NULL);

    bool streamed = s->line.fd >= 0;
    cli_disconnect(&s->line);
    if (err && streamed) { /* waits until the host has cleared up */
        s->c->silent = true;
        (void)ask(s, "guest.restore.end", &r);
    }
    if (err)
        return err;
    if ((err = ask(s, "guest.restore.end", &r)))
        return restore_doubt_end(s->c, err);

    if (s->a->json)
        cli_json(&r, true);
    else
        restore_report(&r, &s->m, s->reseeded);
    return 0;
}

/* The guest may have been renamed since its backup. */
static const char *present_name(const struct restoring *s, char out[HV_FULL_NAME_MAX])
{
    const msgpack_object *there = NULL;
    const msgpack_object *r =
        cli_peek(s->c, "locate", CLI_PARAM("guest", UUID_TEXT_OF(&s->m.guest.uuid)));

    if (!cli_each(cli_get(r, "found"), &there) || !cli_get_text(there, "name", out, HV_NAME_MAX))
        return s->m.guest.name;
    if (cli_get(there, "home_domain"))
        vi_text_add(out, HV_FULL_NAME_MAX, "@%s", cli_text(there, "home_domain"));
    return out;
}

static int confirm_replacing(const struct restoring *s)
{
    char name[HV_FULL_NAME_MAX], disks[CLI_TEXT_MAX] = "";

    if (!s->a->replace || s->a->check || s->a->yes)
        return CLI_OK;

    for (unsigned i = 0; i < s->m.disks.n; i++)
        vi_text_add(disks, sizeof disks, ", its disk %s", manifest_vdev(&s->m, i));
    return cli_confirm(s->a, "this replaces parts of %s with those of %s (its configuration%s)%s",
                       present_name(s, name), s->a->arg[0], disks,
                       disks[0] ? ". Its present disks stay as stale copies" : "");
}

static int do_restore(struct cli_client *c, struct args *a)
{
    struct restoring s = {.c = c, .a = a};
    bool standard = !strcmp(a->arg[0], "-");

    if (a->n > 1 && c->other[0])
        return cli_usage("name the host once: as HOST, or with `--host`");
    if (a->n > 1 && !a->arg[1][0])
        return cli_usage("the host's name is empty");
    if (standard && isatty(STDIN_FILENO))
        return cli_usage("a backup isn't read from a terminal: name a file");
    s.is_point = access(a->arg[0], F_OK) != 0 && point_is_named(&s.point, a->arg[0]);
    if (s.is_point && a->check)
        return cli_usage(
            "`--check` reads a file: `violin guest points` shows the state of a point");
    if (!s.is_point && !tar_load())
        return CLI_FAILED;

    if (a->n > 1)
        snprintf(c->other, sizeof c->other, "%s", a->arg[1]);
    cli_client_init(&s.line, NULL);
    cli_client_init(&s.of_point, NULL);
    int err = s.is_point ? find_point(&s) : read_manifest(&s);
    if (!err)
        err = confirm_replacing(&s);
    if (!err)
        err = a->check ? only_check(&s) : attached_end(restore(&s));
    input_close(&s.in);
    cli_disconnect(&s.of_point);
    return err;
}

static const struct cli_option options[] = {
    CLI_VALUE("name", 'N', "NAME", name,
              "Make a new guest of this name, with a UUID and MAC addresses of its own."),
    CLI_VALUE("env", 0, "NAME", env,
              "Put the guest into this environment instead of its own; a new guest with all of its "
              "network interfaces. Without it, a new guest gets the environment trial-NAME. A list "
              "like `inside,outside` names one for each interface."),
    CLI_FLAG(
        "replace", 0, replace,
        "Replace the original, which must be off, on its host. Its disks stay as stale copies."),
    CLI_VALUE("storage", 0, "PATH", storage,
              "Put the disks into this directory or volume group of `disk-adopt`, or into "
              "`disk-folder` if that is PATH."),
    CLI_VALUE("without", 0, "DISKS", without,
              "Take these shared or read-only disks from the guest, like `xvdb,xvdc`."),
    CLI_FLAG("check", 0, check,
             "Only read FILE, and say whether it has all that the guest needs to start. This needs "
             "no peer."),
    CLI_FLAG("yes", 'y', yes, "Don't ask before the original is replaced."),
    {0}};

const struct cli_command cli_restore_commands[] = {
    {.name = "guest restore",
     .args = "FILE [HOST]",
     .what = "Bring a guest back from a backup, on this host or on HOST.",
     .text = "FILE is on this host, or `-` for standard input, and may be compressed. The guest is "
             "off afterwards. A restore deletes no copy of its disks, and one that fails leaves "
             "the original as it was.\n"
             "The guest never comes back beside its original. Either it replaces that, or all "
             "hosts must answer that they don't have it. For a trial, use `--name` and `--env`.\n"
             "FILE may be GUEST@POINT, a restore point on that host. Its disks are cloned, so no "
             "data is copied. With `--replace`, they are sent to the guest's host instead.",
     .options = options,
     .fails = "the guest isn't restored",
     .ask = do_restore},
    {.name = NULL}};
