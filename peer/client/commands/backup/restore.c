/* `violin guest restore`: reads the archive once, from its beginning to its end, and sends its
 * disks to the agent that makes them. They come into being only if every checksum is right. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/internal.h"

#define ALIVE_S 5 /* between signs of life while only zeros are read */

struct restoring {
    struct cli_client *c, line;
    const struct args *a;
    struct archive *archive;
    struct archive_entry *entry;
    const char *member; /* the name of `entry`, without its folder; "": the archive has ended */

    char text[MANIFEST_MAX + 1], stream[VI_ID_TEXT], host_id[VI_ID_TEXT];
    struct manifest m;
    char sum[BACKUP_DISKS_MAX][CHECKSUM_TEXT];
    double sent_at;
};

/* ---- the archive ---- */

static int damaged(const struct restoring *s)
{
    const char *why = tar.error_string(s->archive);
    return cli_fail("%s is no whole backup of a guest: %s", s->a->arg[0],
                    why ? why : "a part of it is missing or damaged");
}

static int next_member(struct restoring *s)
{
    int result = tar.read_next_header(s->archive, &s->entry);
    const char *path = result == ARCHIVE_OK ? tar.entry_pathname(s->entry) : NULL;
    const char *slash = path ? strrchr(path, '/') : NULL;

    s->member = slash ? slash + 1 : path ? path : "";
    return path ? 0 : damaged(s);
}

/* Into s->text. */
static int read_text(struct restoring *s, const char *name)
{
    la_ssize_t n = strcmp(s->member, name) ? -1 : tar.read_data(s->archive, s->text, MANIFEST_MAX);
    if (n < 0 || n != tar.entry_size(s->entry))
        return damaged(s);
    s->text[n] = '\0';
    return 0;
}

static int read_manifest(struct restoring *s, int fd)
{
    if (!(s->archive = tar.read_new()))
        return cli_fail("out of memory");
    (void)tar.read_support_format_tar(s->archive);
    (void)tar.read_support_filter_gzip(s->archive);
    (void)tar.read_support_filter_xz(s->archive);
    (void)tar.read_support_filter_zstd(s->archive);

    int err = tar.read_open_fd(s->archive, fd, BACKUP_DATA_MAX) ? damaged(s) : next_member(s);
    if (!err)
        err = read_text(s, MEMBER_MANIFEST);
    if (err)
        return err;

    err = manifest_decode(&s->m, s->text, strlen(s->text));
    if (err == VI_EVERSION)
        return cli_fail("a later release has made %s: upgrade Violin", s->a->arg[0]);
    return err ? damaged(s) : next_member(s);
}

/* ---- the host that gets the guest ---- */

static int ask(struct restoring *s, const char *method, msgpack_object *r)
{
    bool plans = !strcmp(method, "guest.restore");

    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("stream", s->stream), P_TEXT_IF(plans, "name", s->a->name),
                   P_TEXT_IF(plans, "env", s->a->env));
    return cli_call(s->c, method, p, r);
}

static int offer(struct restoring *s)
{
    msgpack_object r;
    int err = 0;

    backup_new_stream(s->stream);
    for (const char *rest = s->text; *rest && !err;) {
        char piece[MANIFEST_PIECE + 1];
        snprintf(piece, sizeof piece, "%.*s", MANIFEST_PIECE, rest);
        rest += strlen(piece);
        err = cli_call(s->c, "guest.restore.part",
                       CLI_PARAMS(P_TEXT("stream", s->stream), P_TEXT("text", piece)), &r);
    }
    if (!err && !(err = ask(s, "guest.restore", &r)))
        (void)cli_get_text(&r, "host_id", s->host_id, sizeof s->host_id);
    return err;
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

static const struct manifest_image *image_of_member(const struct restoring *s)
{
    char name[MEMBER_NAME] = MEMBER_IMAGE;
    for (unsigned i = 0; i < s->m.n_images; i++) {
        sodium_bin2hex(name + strlen(MEMBER_IMAGE), CHECKSUM_TEXT, s->m.image[i].hash,
                       HV_HASH_SIZE);
        if (!strcmp(name, s->member))
            return &s->m.image[i];
    }
    return NULL;
}

static int take_images(struct restoring *s)
{
    char hash[CHECKSUM_TEXT], path[PATH_MAX];
    const struct manifest_image *image;
    int err = strcmp(s->member, MEMBER_FILE) ? 0 : next_member(s);

    while (!err && (image = image_of_member(s)))
        if (!(err = restore_image(s->c, s->archive, image, s->a->check)))
            err = next_member(s);

    for (unsigned i = 0; !err && !s->a->check && i < s->m.n_images; i++) {
        sodium_bin2hex(hash, sizeof hash, s->m.image[i].hash, HV_HASH_SIZE);
        if (!backup_fetch_image(s->c, s->a, hash, path))
            fprintf(stderr, "violin: warning: the guest can't start without the image %.8s: %s\n",
                    hash, s->c->error);
    }
    return err;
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

static int take_disk(struct restoring *s, unsigned i)
{
    const char *vdev = manifest_vdev(&s->m, i);
    uint64_t size = s->m.disks.disk[i].sectors * DISK_SECTOR, end = 0;
    struct cli_bar bar = cli_bar_new(s->a, vdev);
    char name[MEMBER_NAME];
    struct checksum sum;
    const void *data;
    la_int64_t at;
    size_t len;
    int err = 0, result = ARCHIVE_OK;

    snprintf(name, sizeof name, "%s" MEMBER_DISK, vdev);
    if (strcmp(name, s->member) != 0 || tar.entry_size(s->entry) != (la_int64_t)size)
        return damaged(s);

    checksum_begin(&sum);
    while (!err && (result = tar.read_data_block(s->archive, &data, &len, &at)) == ARCHIVE_OK &&
           (uint64_t)at >= end && (uint64_t)at <= size && len <= size - (uint64_t)at) {
        end = (uint64_t)at + len;
        checksum_add(&sum, (uint64_t)at, data, len);
        err = send_data(s, i, (uint64_t)at, data, len);
        cli_bar_show(&bar, (double)end, (double)size);
    }
    checksum_end(&sum, s->sum[i]);
    cli_bar_end(&bar);
    return err ? err : result == ARCHIVE_EOF ? next_member(s) : damaged(s);
}

static int check_disks(struct restoring *s)
{
    int err = read_text(s, MEMBER_END);
    json_t *end = err ? NULL : json_loads(s->text, 0, NULL);

    for (unsigned i = 0; !err && i < s->m.disks.n; i++) {
        const json_t *disk = json_array_get(json_object_get(end, "disks"), i);
        const char *sum = json_string_value(json_object_get(disk, "checksum"));
        uint64_t size = (uint64_t)json_integer_value(json_object_get(disk, "sector_size"));
        uint64_t sectors = s->m.disks.disk[i].sectors;

        if (!sum || strcmp(sum, s->sum[i]) != 0 || !disk_sector_size_ok(size, sectors))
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

static int take_disks(struct restoring *s)
{
    int err = 0;
    for (unsigned i = 0; !err && i < s->m.disks.n; i++)
        err = take_disk(s, i);
    return err ? err : check_disks(s);
}

/* ---- the command ---- */

static int only_check(struct restoring *s)
{
    int err = take_images(s);
    if (!err)
        err = take_disks(s);
    if (!err && s->a->json) {
        printf("{\"name\":");
        cli_json_text(s->m.guest.name);
        printf(",\"whole\":true}\n");
    } else if (!err) {
        printf("%s is a whole backup of %s\n", s->a->arg[0], s->m.guest.name);
    }
    return err;
}

static void report(const struct restoring *s, const msgpack_object *r)
{
    if (s->a->json) {
        cli_json(r, true);
        return;
    }

    const char *name = cli_text(r, "name");
    printf("%s is restored on %s, and is off: `violin guest start %s` starts it\n", name,
           cli_text(r, "host"), name);
    if (cli_is_true(r, "new"))
        printf("It has a UUID and MAC addresses of its own, but may take the IP addresses of %s.\n",
               s->m.guest.name);
}

/* The host forgets an offer after a minute, and images may take longer. */
static int restore(struct restoring *s)
{
    char own[VI_ID_TEXT];
    msgpack_object r;
    int err = offer(s);
    double offered_at = cli_seconds_now();

    if (!err)
        err = take_images(s);
    if (!err && cli_seconds_now() - offered_at > ALIVE_S)
        err = offer(s);
    if (!err)
        err = backup_open_stream(s->c, &s->line, s->stream, s->host_id, own);
    if (!err)
        err = take_disks(s);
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
    if (!err && !(err = ask(s, "guest.restore.end", &r)))
        report(s, &r);
    return err;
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
    if (!tar_load())
        return CLI_FAILED;
    int fd = standard ? STDIN_FILENO : open(a->arg[0], O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (fd < 0)
        return cli_fail("%s: %s", a->arg[0], strerror(errno));

    if (a->n > 1)
        snprintf(c->other, sizeof c->other, "%s", a->arg[1]);
    cli_client_init(&s.line, NULL);
    int err = read_manifest(&s, fd);
    if (!err)
        err = (a->check ? only_check : restore)(&s);

    if (s.archive)
        tar.read_free(s.archive);
    if (!standard)
        close(fd);
    return err;
}

static const struct cli_option options[] = {
    CLI_VALUE("name", 'N', "NAME", name,
              "Make a new guest of this name, with a UUID and MAC addresses of its own."),
    CLI_VALUE("env", 0, "NAME", env, "Put the guest into this environment instead of its own."),
    CLI_FLAG("check", 0, check, "Only read FILE, and say whether it is whole. This needs no peer."),
    {0}};

const struct cli_command cli_restore_commands[] = {
    {.name = "guest restore",
     .args = "FILE [HOST]",
     .what = "Bring a guest back from a backup, on this host or on HOST.",
     .text = "FILE is on this host, or `-` for standard input, and may be compressed with gzip, xz "
             "or zstd. The guest is off afterwards. A restore that fails leaves no guest and no "
             "disk.\n"
             "It never comes back beside its original: all hosts must answer, and none may have "
             "that, running or not. With `--name` it is another guest, which may exist beside it.",
     .options = options,
     .fails = "the guest isn't restored",
     .ask = do_restore},
    {.name = NULL}};
