/* `violin guest backup`: writes the archive, from the stream that the guest's agent sends. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/guest/config.h"
#include "peer/common/keeper/doubt.h"
#include "xen/quiesce.h"

#define MIGRATION_S 3600 /* a guest that migrates is waited for so long */
#define SEARCHES    5    /* for one that has just left its host */
#define SILENCE_S   600
#define TAR_BLOCK   512

struct saving {
    struct cli_client *c, line;
    const struct args *a;
    struct output out;
    struct archive *archive;
    bool failed; /* nothing more is written: an archive's proper end would hide that */
    uint64_t written;

    char host[80], text[MANIFEST_MAX + 1];
    struct manifest m, again;
    time_t taken_at;
    bool is_point;
    struct named_point point;
    enum consistency consistency;
    char not_frozen[CLI_TEXT_MAX];              /* why, if the guest has offered it */
    char image_path[MANIFEST_IMAGES][PATH_MAX]; /* "": the image is lost */
    bool lacks_image;

    /* The disk that is coming. */
    unsigned disk;
    struct archive_entry *entry; /* NULL once its header is written */
    bool has_extent;
    uint64_t at;
    struct checksum sum;
    struct cli_bar bar;
    json_t *disks; /* for MEMBER_END */

    uint8_t *data, *zeros; /* BACKUP_DATA_MAX bytes each */
};

/* ---- the archive ---- */

static la_ssize_t write_out(struct archive *archive, void *arg, const void *data, size_t len)
{
    struct saving *s = arg;
    (void)archive;
    if (!s->failed && !file_write_all(s->out.fd, data, len))
        s->failed = cli_fail("%s: %s", s->out.path, strerror(errno));
    s->written += len;
    return s->failed ? -1 : (la_ssize_t)len;
}

static int tar_fails(const struct saving *s)
{
    return s->failed ? CLI_FAILED
                     : cli_fail("the archive can't be written: %s", tar.error_string(s->archive));
}

static int open_archive(struct saving *s)
{
    if (!(s->archive = tar.write_new()))
        return cli_fail("out of memory");
    return tar.write_set_format_pax_restricted(s->archive) ||
                   tar.write_set_bytes_per_block(s->archive, BACKUP_DATA_MAX) ||
                   tar.write_set_bytes_in_last_block(s->archive, TAR_BLOCK) ||
                   tar.write_open(s->archive, s, NULL, write_out, NULL)
               ? tar_fails(s)
               : 0;
}

static int new_entry(struct saving *s, const char *name, const char *rest, uint64_t size)
{
    if (!(s->entry = tar.entry_new()))
        return cli_fail("out of memory");

    tar.entry_set_pathname(s->entry, PATH_OF("%s/%s%s", s->m.guest.name, name, rest));
    tar.entry_set_mode(s->entry, S_IFREG | 0600);
    tar.entry_set_size(s->entry, (la_int64_t)size);
    tar.entry_set_mtime(s->entry, s->taken_at ? s->taken_at : time(NULL), 0);
    return 0;
}

static int put_header(struct saving *s)
{
    int err = tar.write_header(s->archive, s->entry) ? tar_fails(s) : 0;
    tar.entry_free(s->entry);
    s->entry = NULL;
    return err;
}

static int put_data(struct saving *s, const void *data, size_t len)
{
    return tar.write_data(s->archive, data, len) == (la_ssize_t)len ? 0 : tar_fails(s);
}

static int put_file(struct saving *s, const char *name, const char *text, size_t len)
{
    int err = new_entry(s, name, "", len);
    if (!err)
        err = put_header(s);
    return err ? err : put_data(s, text, len);
}

/* ---- asking the guest's host ---- */

static enum consistency consistency_of(const msgpack_object *answer)
{
    for (enum consistency c = CONSISTENCY_FROZEN; c <= CONSISTENCY_OFF; c++)
        if (cli_text_is(answer, "consistency", consistency_name(c)))
            return c;
    return CONSISTENCY_CRASH;
}

/* It waits for a job in its way, and follows a guest that migrates. */
static int order(struct saving *s, const struct cli_param *p, struct manifest *m)
{
    double until = cli_seconds_now() + MIGRATION_S;
    struct cli_client *c = s->c;
    msgpack_object r;
    int err;

    for (unsigned waits = 0, searches = 0;;) {
        c->impatient = !waits;
        err = cli_try(c, s->is_point ? "point.read" : "guest.backup", p, &r);
        c->impatient = false;
        if (s->is_point)
            break;
        if (err && c->code == VI_EAGAIN && cli_seconds_now() < until) {
            if (!waits++)
                fprintf(stderr, "the backup waits, because %s\n", c->error);
        } else if (err && c->code == VI_ENOTFOUND && (waits || s->host[0] || c->found) &&
                   searches++ < SEARCHES) {
            cli_find_again(s->c, s->a->command->finds);
        } else {
            break;
        }
        if (!cli_await_guest(c, s->a->arg[0]))
            break;
    }
    if (err)
        return c->code ? cli_print_error(c) : err;

    const msgpack_object *text = cli_get(&r, "manifest");
    (void)cli_get_text(&r, "host", s->host, sizeof s->host);
    s->consistency = consistency_of(&r);
    if (cli_get(&r, "not_frozen"))
        (void)cli_get_text(&r, "not_frozen", s->not_frozen, sizeof s->not_frozen);
    if (!text || text->type != MSGPACK_OBJECT_STR ||
        manifest_decode(m, text->via.str.ptr, text->via.str.size))
        return cli_fail("the answer of %s can't be read: upgrade Violin here", s->host);
    memcpy(s->text, text->via.str.ptr, text->via.str.size);
    s->text[text->via.str.size] = '\0';
    return 0;
}

static int put_own_file(struct saving *s, const struct cli_param *guest)
{
    if (s->is_point)
        return s->point.file[0] ? put_file(s, MEMBER_FILE, s->point.file, strlen(s->point.file))
                                : 0;

    const msgpack_object *text = cli_get(cli_peek(s->c, "guest.file", guest), "text");
    if (!text || text->type != MSGPACK_OBJECT_STR)
        return 0;
    return put_file(s, MEMBER_FILE, text->via.str.ptr, text->via.str.size);
}

/* ---- images ---- */

static int copy_image(struct saving *s, int fd, uint64_t size, const struct manifest_image *image)
{
    crypto_generichash_state state;
    uint8_t hash[HV_HASH_SIZE];
    int err = put_header(s);

    crypto_generichash_init(&state, NULL, 0, sizeof hash);
    for (size_t n; !err && size; size -= n) {
        n = size < BACKUP_DATA_MAX ? size : BACKUP_DATA_MAX;
        if (!file_read_all(fd, s->data, n))
            break;
        crypto_generichash_update(&state, s->data, n);
        err = put_data(s, s->data, n);
    }
    crypto_generichash_final(&state, hash, sizeof hash);
    if (!err && memcmp(hash, image->hash, sizeof hash) != 0)
        err = cli_fail("the image `%s` can't be read, or has changed", image->name);
    return err;
}

static bool fetch_image(struct saving *s, const struct manifest_image *image, char path[PATH_MAX])
{
    char hash[CHECKSUM_TEXT];
    struct cli_client here;

    sodium_bin2hex(hash, sizeof hash, image->hash, sizeof image->hash);
    cli_client_init(&here, s->c->path);
    bool fetched = backup_fetch_image(&here, s->a, hash, path);
    cli_disconnect(&here);
    if (!fetched) {
        fprintf(stderr, "violin: the backup lacks the image %.8s: %s\n", hash, here.error);
        path[0] = '\0';
    }
    return fetched;
}

static int put_image(struct saving *s, const struct manifest_image *image, const char *path)
{
    char hash[CHECKSUM_TEXT];
    struct stat st;

    sodium_bin2hex(hash, sizeof hash, image->hash, sizeof image->hash);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    int err = fd < 0 || fstat(fd, &st) ? cli_fail("%s: %s", path, strerror(errno))
                                       : new_entry(s, MEMBER_IMAGE, hash, (uint64_t)st.st_size);
    if (!err)
        err = copy_image(s, fd, (uint64_t)st.st_size, image);
    file_close(fd);
    return err;
}

/* ---- disks ---- */

static uint64_t size_of(const struct saving *s)
{
    return s->m.disks.disk[s->disk].sectors * DISK_SECTOR;
}

/* libarchive wants to be given the holes, too, but doesn't look at them. */
static int skip_to(struct saving *s, uint64_t at)
{
    int err = 0;
    for (size_t n; !err && s->at < at; s->at += n) {
        n = at - s->at < BACKUP_DATA_MAX ? at - s->at : BACKUP_DATA_MAX;
        err = put_data(s, s->zeros, n);
    }
    return err;
}

static int begin_disk(struct saving *s)
{
    const char *vdev = manifest_vdev(&s->m, s->disk);
    s->at = 0;
    s->has_extent = false;
    s->bar = cli_bar_new(s->a, "searching");
    checksum_begin(&s->sum);
    return s->disk < s->m.disks.n ? new_entry(s, vdev, MEMBER_DISK, size_of(s)) : 0;
}

/* Without any extent, libarchive would store all zeros. */
static int begin_data(struct saving *s, unsigned sector_size)
{
    const char *vdev = manifest_vdev(&s->m, s->disk);
    if (!s->has_extent)
        tar.entry_sparse_add_entry(s->entry, 0, DISK_SECTOR);
    cli_bar_end(&s->bar);
    s->bar = cli_bar_new(s->a, vdev);
    json_array_append_new(s->disks,
                          json_pack("{ss si}", "vdev", vdev, "sector_size", (int)sector_size));
    return put_header(s);
}

static int end_disk(struct saving *s)
{
    char sum[CHECKSUM_TEXT];
    int err = skip_to(s, size_of(s));

    cli_bar_show(&s->bar, (double)s->at, (double)s->at);
    cli_bar_end(&s->bar);
    checksum_end(&s->sum, sum);
    json_object_set_new(json_array_get(s->disks, s->disk++), "checksum", json_string(sum));
    return err ? err : begin_disk(s);
}

static int out_of_order(const struct saving *s)
{
    return cli_fail("%s has sent something that isn't valid", s->host);
}

static int take_record(struct saving *s, const struct backup_record *r)
{
    unsigned disk = r->kind == BACKUP_DONE ? s->m.disks.n : r->disk;
    int err = disk == s->disk + 1 && !s->entry ? end_disk(s) : 0;
    if (err || disk != s->disk || r->kind == BACKUP_DONE)
        return err || disk == s->disk ? err : out_of_order(s);
    if ((r->kind == BACKUP_DATA) == (s->entry != NULL) || r->offset < s->at)
        return out_of_order(s);

    if (r->kind == BACKUP_DISK)
        return begin_data(s, r->length);
    if (r->kind == BACKUP_EXTENT) {
        tar.entry_sparse_add_entry(s->entry, (la_int64_t)r->offset, r->length);
        s->has_extent = true;
        return 0;
    }
    cli_bar_show(&s->bar, (double)r->offset, (double)size_of(s));
    if (r->kind != BACKUP_DATA || (err = skip_to(s, r->offset)))
        return err;

    attached_progress(&s->m.disks, s->disk, r->offset);
    checksum_add(&s->sum, r->offset, s->data, r->length);
    s->at += r->length;
    return put_data(s, s->data, r->length);
}

static int receive_disks(struct saving *s)
{
    uint64_t sectors[BACKUP_DISKS_MAX];
    uint8_t head[BACKUP_HEAD];
    struct backup_record r = {.kind = BACKUP_SEARCHED};
    int err = begin_disk(s);

    for (unsigned i = 0; i < s->m.disks.n; i++)
        sectors[i] = s->m.disks.disk[i].sectors;
    while (!err && r.kind != BACKUP_DONE) {
        bool has_head = file_read_all(s->line.fd, head, sizeof head);
        if (has_head && backup_record_decode(&r, head, sectors, s->m.disks.n))
            return out_of_order(s);
        if (!has_head || !file_read_all(s->line.fd, s->data, backup_record_bytes(&r))) {
            cli_bar_end(&s->bar);
            return cli_fail("the backup of %s has broken off, because Violin was restarted or the "
                            "link has failed: see `violin -H %s history %s`",
                            s->m.guest.name, s->host, s->m.guest.name);
        }
        if (r.kind == BACKUP_FAILED) {
            const msgpack_object why = {MSGPACK_OBJECT_STR, .via.str = {r.length, (char *)s->data}};
            cli_bar_end(&s->bar);
            return cli_fail("the backup of %s has failed: %s", s->m.guest.name, cli_text_of(&why));
        }
        err = take_record(s, &r);
    }
    return err;
}

static bool has_same_disks(const struct manifest *a, const struct manifest *b)
{
    for (unsigned i = 0; i < a->disks.n; i++)
        if (!vi_id_equal(&a->disks.disk[i].id, &b->disks.disk[i].id) ||
            a->disks.disk[i].sectors != b->disks.disk[i].sectors)
            return false;
    return a->disks.n == b->disks.n && vi_id_equal(&a->guest.uuid, &b->guest.uuid);
}

/* The instant is only now, so that images don't make the snapshots last longer. */
static int put_disks(struct saving *s, uint64_t room)
{
    const struct timeval patience = {.tv_sec = SILENCE_S};
    char stream[VI_ID_TEXT], own[VI_ID_TEXT] = "";

    backup_new_stream(stream);
    int err = backup_open_stream(s->c, &s->line, stream, NULL, own);
    if (err)
        return err;
    if (fcntl(s->line.fd, F_SETFL, 0) ||
        setsockopt(s->line.fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience))
        return cli_fail("the stream can't be used: %s", strerror(errno));

    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("guest", s->a->arg[0]), P_TEXT("stream", stream), P_TEXT("to", own),
                   P_NUMBER("room", room), P_TEXT("without", s->a->without));
    const struct cli_param *of_point =
        CLI_PARAMS(P_TEXT("guest", s->point.guest), P_TEXT("point", s->point.point),
                   P_TEXT("stream", stream), P_TEXT("to", own));
    if ((err = order(s, s->is_point ? of_point : p, &s->again)))
        return err;
    if (!has_same_disks(&s->m, &s->again))
        return cli_fail("the disks of %s have just changed: try again", s->m.guest.name);
    s->taken_at = s->is_point ? s->point.taken_at : time(NULL);
    attached_progress(&s->m.disks, 0, 0);
    return receive_disks(s);
}

static int put_end(struct saving *s)
{
    json_t *end = json_pack("{sI ss ss sO}", "taken_at", (json_int_t)s->taken_at, "host", s->host,
                            "consistency", consistency_name(s->consistency), "disks", s->disks);
    size_t len = end ? json_dumpb(end, (char *)s->data, BACKUP_DATA_MAX, JSON_INDENT(2)) : 0;

    json_decref(end);
    s->data[len] = '\n';
    int err = len ? put_file(s, MEMBER_END, (char *)s->data, len + 1) : cli_fail("out of memory");
    return err || !tar.write_close(s->archive) ? err : tar_fails(s);
}

/* ---- the command ---- */

/* Disks without a kernel, or with doubts, are worth more than no backup. But they must not replace
 * one that has neither flaw. */
static int look_for_flaws(struct saving *s)
{
    for (unsigned i = 0; i < s->m.n_images; i++)
        s->lacks_image |= !fetch_image(s, &s->m.image[i], s->image_path[i]);

    bool is_doubtful = guest_has_doubt(s->m.guest.options);
    if (is_doubtful)
        fprintf(stderr,
                "violin: warning: a disk of %s may be wrong, because it has differed from its "
                "standby copy: see `violin status` on %s\n",
                s->m.guest.name, s->host);
    if (!s->lacks_image && !is_doubtful)
        return 0;
    return output_spare_former(&s->out, s->lacks_image ? ".incomplete" : ".doubtful");
}

static int save(struct saving *s, uint64_t room)
{
    const struct cli_param *p = CLI_PARAM("guest", s->a->arg[0]);
    int err = s->is_point ? point_look_up(s->c, &s->point, s->text, &s->m)
                          : order(s, CLI_PARAMS(*p, P_TEXT("without", s->a->without)), &s->m);

    if (!err)
        err = look_for_flaws(s);
    if (!err)
        err = open_archive(s);
    if (!err)
        err = put_file(s, MEMBER_MANIFEST, s->text, strlen(s->text));
    if (!err)
        err = put_own_file(s, p);
    for (unsigned i = 0; !err && i < s->m.n_images; i++)
        if (s->image_path[i][0])
            err = put_image(s, &s->m.image[i], s->image_path[i]);
    if (!err)
        err = put_disks(s, room);
    if (!err)
        attached_commit();
    return err ? err : put_end(s);
}

static void report(const struct saving *s)
{
    const msgpack_object bytes = {MSGPACK_OBJECT_POSITIVE_INTEGER, .via.u64 = s->written};
    char size[32];
    json_t *all = json_pack("{ss ss ss sI sI sO ss}", "name", s->m.guest.name, "uuid",
                            UUID_TEXT_OF(&s->m.guest.uuid), "host", s->host, "taken_at",
                            (json_int_t)s->taken_at, "size", (json_int_t)s->written, "disks",
                            s->disks, "consistency", consistency_name(s->consistency));

    if (s->a->json && !json_dumpf(all, stdout, JSON_COMPACT))
        putchar('\n');
    else
        fprintf(s->out.unfinished[0] ? stdout : stderr, "%s is backed up to %s: %u disk(s), %s%s\n",
                s->m.guest.name, s->out.path, s->m.disks.n,
                cli_format_value(&bytes, CLI_BYTES, size, sizeof size),
                s->consistency == CONSISTENCY_FROZEN ? ", with frozen file systems" : "");
    json_decref(all);
    if (s->not_frozen[0])
        cli_falls_short("%s", s->not_frozen);
}

static int fail_if_flawed(const struct saving *s)
{
    if (s->out.beside[0])
        return cli_fail("%s stays as it is, and the new backup is %s", s->a->arg[1], s->out.path);
    return s->lacks_image
               ? cli_fail("the backup in %s isn't whole: add the lost image with `violin "
                          "image add`, and repeat it",
                          s->out.path)
               : 0;
}

static int write_backup(struct saving *s, uint64_t room)
{
    int err = output_open(&s->out, s->c, s->a->arg[1], s->a->force);
    if (err)
        return err;

    s->disks = json_array();
    cli_client_init(&s->line, NULL);
    attached_begin(s->c, s->a, "guest.backup", s->a->arg[0], s->host);
    err = save(s, room);
    s->failed = err;
    cli_disconnect(&s->line);
    if (s->entry)
        tar.entry_free(s->entry);
    if (s->archive)
        tar.write_free(s->archive);

    err = output_close(&s->out, err);
    if (!(err = attached_end(err ? err : fail_if_flawed(s))))
        report(s);
    json_decref(s->disks);
    return err;
}

/* GUEST@POINT looks like NAME@DOMAIN. */
static bool is_a_domain(const struct cli_client *c, const char *name)
{
    struct cli_client line;
    bool is_home = false;

    cli_client_beside(&line, c, "");
    const msgpack_object *all = cli_peek(&line, "env.list", NULL);
    for (const msgpack_object *env = NULL; cli_each(all, &env);)
        is_home |= cli_text_is(env, "home", name);
    cli_disconnect(&line);
    return is_home;
}

static int do_backup(struct cli_client *c, struct args *a)
{
    uint64_t room_mib = 0;
    if (!cli_amount("--room", a->room, "MiB", 1, DISK_SECTORS_MAX * DISK_SECTOR >> 20, &room_mib))
        return CLI_USAGE;
    if (a->json && !strcmp(a->arg[1], "-"))
        return cli_usage("`--json` needs standard output: write the backup to a file");
    if (!tar_load())
        return CLI_FAILED;

    struct saving s = {.c = c, .a = a};
    s.is_point = point_is_named(&s.point, a->arg[0]) && !is_a_domain(c, s.point.point);
    if (s.is_point && (a->room || a->without))
        return cli_usage("a point is backed up as it is: leave out `--room` and `--without`");
    if (!(s.data = calloc(2, BACKUP_DATA_MAX)))
        return cli_fail("out of memory");
    s.zeros = s.data + BACKUP_DATA_MAX;
    int err = write_backup(&s, room_mib << 20);
    free(s.data);
    return err;
}

static const struct cli_option options[] = {
    CLI_FLAG(
        "force", 'F', force,
        "Replace FILE once the new backup is whole. One that lacks an image becomes "
        "FILE.incomplete instead, and one of a disk that may be wrong FILE.doubtful. A disk of "
        "Violin's, and a device or file that is in use, are refused."),
    CLI_VALUE(
        "room", 0, "SIZE", room,
        "Reserve this much space in `disk-folder` for each disk, for what the guest overwrites "
        "meanwhile. The default is a fifth of the disk and at least 1G, if that leaves half of the "
        "directory's space free. Memory stands in for a directory that is full."),
    CLI_VALUE("without", 0, "DISKS", without, "Leave out these disks, like `xvdb,xvdc`."),
    {0}};

const struct cli_command cli_backup_commands[] = {
    {.name = "guest backup",
     .finds = "guest",
     .args = "GUEST FILE",
     .what = "Write a guest with all of its disks to a file.",
     .text =
         "The guest runs on, and all disks are of one instant, as after a power cut unless it "
         "runs `violin-freeze`. If that fails, the backup is written, and the command ends with 4. "
         "FILE is "
         "on this host, or `-` for standard output. It is a tar archive with the guest's "
         "description, its kernel and images, and each disk as a raw file without its zeros.\n"
         "The guest doesn't migrate meanwhile. A backup that fails doesn't harm it.\n"
         "GUEST@POINT writes one of this host's restore points instead, without the guest's host. "
         "Another domain's guest is GUEST@DOMAIN, and its point GUEST@DOMAIN@POINT.",
     .options = options,
     .fails = "the backup isn't whole, or hasn't replaced FILE",
     .ask = do_backup},
    {.name = NULL}};
