/* A restore point in the place of a guest or of an archive: GUEST@POINT. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/client/commands/backup/internal.h"

#define UNREADABLE "can't be read, perhaps because the point is gone: see `violin guest points %s`"

bool point_is_named(struct named_point *p, const char *text)
{
    const char *at = strrchr(text, '@');

    if (!at || strchr(text, '/'))
        return false;
    snprintf(p->guest, sizeof p->guest, "%.*s", (int)(at - text), text);
    snprintf(p->point, sizeof p->point, "%s", at + 1);
    return true;
}

static void copy_text(const msgpack_object *r, const char *key, char *out, size_t cap)
{
    const msgpack_object *text = cli_get(r, key);

    if (text && text->type == MSGPACK_OBJECT_STR)
        snprintf(out, cap, "%.*s", (int)text->via.str.size, text->via.str.ptr);
}

int point_look_up(struct cli_client *c, struct named_point *p, char manifest[MANIFEST_MAX + 1],
                  struct manifest *m)
{
    msgpack_object r;

    c->finds = NULL; /* the point isn't where its guest is */
    int err = cli_call(c, "point.read",
                       CLI_PARAMS(P_TEXT("guest", p->guest), P_TEXT("point", p->point)), &r);
    if (err)
        return err;

    if (cli_text_is(&r, "state", "suspect"))
        fprintf(stderr,
                "warning: a later round has found damage in the replica, which %s may have, too\n",
                cli_text(&r, "name"));
    if (cli_text_is(&r, "state", "doubtful"))
        fprintf(stderr, "warning: a disk in %s was known to differ from its other copy\n",
                cli_text(&r, "name"));
    (void)cli_get_text(&r, "id", p->point, sizeof p->point);
    p->taken_at = (time_t)cli_get_number(&r, "at", 0);
    copy_text(&r, "text", p->file, sizeof p->file);
    copy_text(&r, "manifest", manifest, MANIFEST_MAX + 1);
    if (manifest_decode(m, manifest, strlen(manifest)))
        return cli_fail("the point's description can't be read: upgrade Violin here");
    return 0;
}

static int pass_records(int fd, const struct manifest *m, uint8_t *data, point_sink *sink,
                        void *arg)
{
    uint64_t sectors[BACKUP_DISKS_MAX] = {0};
    uint8_t head[BACKUP_HEAD];
    struct backup_record r;
    int err = 0;

    for (unsigned i = 0; i < m->disks.n; i++)
        sectors[i] = m->disks.disk[i].sectors;
    while (!err) {
        if (!file_read_all(fd, head, sizeof head) ||
            backup_record_decode(&r, head, sectors, m->disks.n) ||
            !file_read_all(fd, data, backup_record_bytes(&r)) || r.kind == BACKUP_FAILED)
            return cli_fail("the point's disks " UNREADABLE, m->guest.name);
        if (r.kind == BACKUP_DONE)
            break;
        err = sink(arg, r, data);
    }
    return err;
}

int point_send(struct cli_client *c, const struct named_point *p, const struct manifest *m,
               point_sink *sink, void *arg)
{
    char stream[VI_ID_TEXT], own[VI_ID_TEXT] = "";
    uint8_t *data = malloc(BACKUP_DATA_MAX);
    struct cli_client line;
    msgpack_object r;

    if (!data)
        return cli_fail("out of memory");

    backup_new_stream(stream);
    int err = backup_open_stream(c, &line, stream, NULL, own);
    if (!err)
        err = cli_call(c, "point.read",
                       CLI_PARAMS(P_TEXT("guest", p->guest), P_TEXT("point", p->point),
                                  P_TEXT("stream", stream), P_TEXT("to", own)),
                       &r);
    if (!err)
        err = fcntl(line.fd, F_SETFL, 0) ? cli_fail("the stream can't be used")
                                         : pass_records(line.fd, m, data, sink, arg);
    cli_disconnect(&line);
    free(data);
    return err;
}

static bool read_stream(int fd, uint64_t sectors, uint8_t *disk)
{
    uint8_t head[BACKUP_HEAD];
    struct backup_record r;

    while (file_read_all(fd, head, sizeof head) && !backup_record_decode(&r, head, &sectors, 1)) {
        if (r.kind == BACKUP_DONE || r.kind == BACKUP_FAILED)
            return r.kind == BACKUP_DONE;
        if (r.kind == BACKUP_DATA && !file_read_all(fd, disk + r.offset, r.length))
            break;
    }
    return false;
}

int point_read_disk(struct cli_client *c, const struct named_point *p, const struct manifest *m,
                    unsigned i, uint8_t *disk)
{
    char stream[VI_ID_TEXT], own[VI_ID_TEXT] = "";
    struct cli_client line;
    msgpack_object r;

    backup_new_stream(stream);
    int err = backup_open_stream(c, &line, stream, NULL, own);
    if (!err)
        err =
            cli_call(c, "point.read",
                     CLI_PARAMS(P_TEXT("guest", p->guest), P_TEXT("point", p->point),
                                P_TEXT("stream", stream), P_TEXT("to", own), P_NUMBER("place", i)),
                     &r);
    if (!err &&
        (fcntl(line.fd, F_SETFL, 0) || !read_stream(line.fd, m->disks.disk[i].sectors, disk)))
        err = cli_fail("the point's disk %s " UNREADABLE, manifest_vdev(m, i), m->guest.name);
    cli_disconnect(&line);
    return err;
}
