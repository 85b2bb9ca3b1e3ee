/* `violin guest clone`: passes a backup of the guest on to a restore under the new name, both on
 * the guest's host. Disks that this clones in its pool are left out of the backup. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/backup/internal.h"
#include "peer/client/commands/backup/reseed.h"
#include "peer/client/commands/guest/config.h"

#define SILENCE_S 300

struct cloning {
    struct cli_client *c, from, to;
    const struct args *a;
    char stream[VI_ID_TEXT], host_id[VI_ID_TEXT];
    char text[MANIFEST_MAX + 1];
    struct manifest all, sent; /* the second has the disks whose bytes pass through here */
    char unsent[HV_DISKS_MAX * 16];
    unsigned place[BACKUP_DISKS_MAX]; /* in `all`, of each disk that is sent */

    struct reseed copy;
    bool reseeded, holds_seed;
    unsigned seed_disk;
    uint8_t seed[FAT_BYTES], data[BACKUP_DATA_MAX + 1];
};

/* ---- calls ---- */

static int order_backup(struct cloning *s, const struct cli_param *p, struct manifest *m)
{
    msgpack_object r;
    int err = cli_call(s->c, "guest.backup", p, &r);
    if (err)
        return err;

    const msgpack_object *text = cli_get(&r, "manifest");
    if (!text || text->type != MSGPACK_OBJECT_STR ||
        manifest_decode(m, text->via.str.ptr, text->via.str.size))
        return cli_fail("the answer of the guest's host can't be read: upgrade Violin here");

    snprintf(s->text, sizeof s->text, "%.*s", (int)text->via.str.size, text->via.str.ptr);
    return 0;
}

static int order_restore(struct cloning *s, msgpack_object *r)
{
    const struct args *a = s->a;

    return cli_call(s->c, "guest.restore",
                    CLI_PARAMS(P_TEXT("stream", s->stream), P_TEXT("name", a->arg[1]),
                               P_TEXT("env", a->env), P_TEXT("storage", a->storage),
                               P_FLAG("clone", true)),
                    r);
}

static int await_end(struct cloning *s, msgpack_object *r)
{
    cli_disconnect(&s->from);
    cli_disconnect(&s->to);
    return cli_call(s->c, "guest.restore.end", CLI_PARAM("stream", s->stream), r);
}

static int plan(struct cloning *s)
{
    const struct args *a = s->a;
    msgpack_object r;

    backup_new_stream(s->stream);
    int err = order_backup(s,
                           CLI_PARAMS(P_TEXT("guest", a->arg[0]), P_TEXT("without", a->without),
                                      P_FLAG("clone", true)),
                           &s->all);
    if (err || (err = restore_send_text(s->c, s->stream, s->text, false)) ||
        (err = order_restore(s, &r)))
        return err;

    restore_read_copy(&s->copy, &r);
    (void)cli_get_text(&r, "host_id", s->host_id, sizeof s->host_id);
    if (a->without)
        vi_text_add(s->unsent, sizeof s->unsent, "%s", a->without);
    if (cli_get(&r, "cloned_in_pool"))
        vi_text_item(s->unsent, sizeof s->unsent, ",", "%s", cli_text(&r, "cloned_in_pool"));
    return 0;
}

/* Fills in `place`, and returns how many disks are to be sent. */
static unsigned list_sent(struct cloning *s)
{
    uint32_t unsent;
    unsigned n = 0;

    (void)manifest_find_disks(&s->all, s->unsent, &unsent);
    for (unsigned i = 0; i < s->all.disks.n; i++)
        if (!(unsent >> manifest_place(&s->all, i) & 1))
            s->place[n++] = i;
    return n;
}

static bool has_planned_disks(const struct cloning *s, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        const struct disk_of_set *k = &s->sent.disks.disk[i],
                                 *planned = &s->all.disks.disk[s->place[i]];
        if (!vi_id_equal(&k->id, &planned->id) || k->sectors != planned->sectors)
            return false;
    }
    return s->sent.disks.n == n;
}

static int begin_backup(struct cloning *s, unsigned n)
{
    const struct timeval patience = {.tv_sec = SILENCE_S};
    char stream[VI_ID_TEXT], own[VI_ID_TEXT] = "";

    backup_new_stream(stream);
    int err = backup_open_stream(s->c, &s->from, stream, NULL, own);
    if (err)
        return err;
    if (fcntl(s->from.fd, F_SETFL, 0) ||
        setsockopt(s->from.fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience))
        return cli_fail("the stream can't be used");

    err = order_backup(s,
                       CLI_PARAMS(P_TEXT("guest", s->a->arg[0]), P_TEXT("stream", stream),
                                  P_TEXT("to", own), P_FLAG("clone", true),
                                  P_TEXT_IF(s->unsent[0], "without", s->unsent)),
                       &s->sent);
    if (!err && !has_planned_disks(s, n))
        return cli_fail("the disks of %s have just changed: try again", s->a->arg[0]);
    return err;
}

/* ---- the stream ---- */

/* If the host has ended the stream, it knows why. */
static int send_record(struct cloning *s, struct backup_record record, const void *bytes)
{
    uint8_t head[BACKUP_HEAD];
    msgpack_object r;

    backup_record_encode(head, &record);
    if (file_send_all(s->to.fd, head, sizeof head) &&
        file_send_all(s->to.fd, bytes, backup_record_bytes(&record)))
        return 0;
    return await_end(s, &r) ? CLI_FAILED : cli_fail("the copy has broken off");
}

static int read_record(struct cloning *s, struct backup_record *r)
{
    uint64_t sectors[BACKUP_DISKS_MAX] = {0};
    uint8_t head[BACKUP_HEAD];

    for (unsigned i = 0; i < s->sent.disks.n; i++)
        sectors[i] = s->sent.disks.disk[i].sectors;
    if (!file_read_all(s->from.fd, head, sizeof head) ||
        backup_record_decode(r, head, sectors, s->sent.disks.n) ||
        !file_read_all(s->from.fd, s->data, backup_record_bytes(r)))
        return cli_fail("the copy of %s has broken off", s->a->arg[0]);
    if (r->kind != BACKUP_FAILED)
        return 0;

    xl_file_clean((char *)s->data, r->length);
    return cli_fail("%s can't be copied: %s", s->a->arg[0], (char *)s->data);
}

static int release_seed(struct cloning *s)
{
    _Static_assert(FAT_BYTES <= BACKUP_DATA_MAX, "a seed fits into one record");
    if (!s->holds_seed)
        return 0;

    s->holds_seed = false;
    s->reseeded |= reseed(s->seed, &s->copy);
    return send_record(s, (struct backup_record){BACKUP_DATA, s->seed_disk, FAT_BYTES, 0}, s->seed);
}

/* A disk of a seed's size is held back until it is whole. */
static int pass_on(struct cloning *s, struct backup_record r)
{
    r.disk = s->place[r.disk];
    int err = r.disk == s->seed_disk ? 0 : release_seed(s);
    if (err || r.kind != BACKUP_DATA || s->all.disks.disk[r.disk].sectors != FAT_SECTORS)
        return err ? err : send_record(s, r, s->data);

    if (!s->holds_seed)
        memset(s->seed, 0, sizeof s->seed);
    s->holds_seed = true;
    s->seed_disk = r.disk;
    memcpy(s->seed + r.offset, s->data, r.length);
    return 0;
}

static int copy_disks(struct cloning *s)
{
    struct cli_bar bar = cli_bar_new(s->a, "copying");
    struct backup_record r = {0};
    int err;

    while (!(err = read_record(s, &r)) && r.kind != BACKUP_DONE && !(err = pass_on(s, r))) {
        if (r.kind != BACKUP_DATA)
            continue;
        attached_progress(&s->sent.disks, r.disk, r.offset);
        cli_bar_show(&bar, (double)r.offset,
                     (double)s->sent.disks.disk[r.disk].sectors * DISK_SECTOR);
    }
    cli_bar_end(&bar);
    return err ? err : release_seed(s);
}

/* ---- the command ---- */

static int transfer(struct cloning *s)
{
    unsigned n = list_sent(s);
    char own[VI_ID_TEXT];
    msgpack_object r;

    int err = backup_open_stream(s->c, &s->to, s->stream, s->host_id, own);
    if (err || (n && ((err = begin_backup(s, n)) || (err = copy_disks(s)))))
        return err;

    attached_commit();
    err = order_restore(s, &r);
    return err ? err : send_record(s, (struct backup_record){.kind = BACKUP_DONE}, NULL);
}

static void report(const struct cloning *s, const msgpack_object *r)
{
    const char *name = cli_text(r, "name"), *original = s->all.guest.name;

    printf("%s is a clone of %s on %s, and is off: `violin guest start %s` starts it\n", name,
           original, cli_text(r, "host"), name);
    if (cli_length(cli_get(r, "interfaces")))
        printf("Its environment: %s\n", cli_text(r, "environment"));
    restore_report_owner(r);
    if (cli_get(r, "cloned_in_pool"))
        printf("No data was copied, since its disks are in the pool.\n");
    if (cli_get(r, "without"))
        printf("It lacks these disks: %s\n", cli_text(r, "without"));
    if (cli_is_true(r, "shares_network"))
        printf("It shares a network with %s, and %s.\n", original,
               s->reseeded ? "asks DHCP for its address" : "may take its IP addresses");
}

static int make_clone(struct cloning *s)
{
    msgpack_object r;
    int err = plan(s);

    err = err ? err : transfer(s);
    if (err && s->to.fd >= 0) { /* waits until the host has cleared up */
        s->c->silent = true;
        (void)await_end(s, &r);
    }
    if (err)
        return err;
    if ((err = await_end(s, &r)))
        return restore_doubt_end(s->c, err);

    if (s->a->json)
        cli_json(&r, true);
    else
        report(s, &r);
    return 0;
}

static int do_clone(struct cli_client *c, struct args *a)
{
    struct cloning *s = calloc(1, sizeof *s);
    if (!s)
        return cli_fail("out of memory");

    s->c = c;
    s->a = a;
    cli_client_init(&s->from, NULL);
    cli_client_init(&s->to, NULL);
    attached_begin(c, a, "guest.clone", a->arg[1], c->other);

    int err = attached_end(make_clone(s));
    cli_disconnect(&s->to);
    free(s);
    return err;
}

static const struct cli_option options[] = {
    CLI_VALUE("env", 0, "ENV", env,
              "Put the clone into this environment; the default is one of its own, trial-NAME. A "
              "list like `inside,outside` names one for "
              "each network interface."),
    CLI_VALUE("without", 0, "DISKS", without,
              "Give the clone none of these disks, like `xvdb,xvdc`."),
    CLI_VALUE("storage", 0, "PATH", storage,
              "Copy the disks into this directory or volume group of `disk-adopt`."),
    {0}};

const struct cli_command cli_guest_clone_commands[] = {
    {.name = "guest clone",
     .finds = "guest",
     .args = "GUEST NAME",
     .what = "Make a copy of a guest, also while it runs.",
     .text =
         "The clone is on the guest's host, and is off at first. It has its own UUID, MAC "
         "addresses and disks, and no snapshots. Its disks are of one instant, as after a power "
         "cut. If all are in `disk-pool`, no data is copied.\n"
         "The clone of a cloud guest gets its own host name, machine id and SSH host keys, and "
         "asks DHCP if it shares the network. Any other system still has the original's IP "
         "addresses.\n"
         "A writable disk on shared storage must be left out with `--without`.",
     .options = options,
     .fails = "there is no clone",
     .ask = do_clone},
    {.name = NULL}};
