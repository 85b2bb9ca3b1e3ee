/* Operations that fetch or add an image, and make, move, verify, attach or detach a disk. */
#include "peer/common/operation/internal.h"

#include <stdio.h>
#include <string.h>

#define LOOK_EVERY (200 * VI_MSEC)

static void on_fetching(struct operation *o, const struct operation_answer *a)
{
    if (op_is_forgotten(o, a) || !op_shows(o, a))
        return;

    op_counts(o, vi_field_number(a->is, "here_pct"), 100);
    if (vi_has_field(a->is, "path"))
        op_done(o);
    else if (vi_field_is(a->is, "state", "failed"))
        op_fail(o, VI_EIO, "the image can't be fetched: %s", op_text(a->is, "why"));
    else
        op_again(o, LOOK_EVERY);
}

void op_image_fetch(struct operation *o, const struct operation_answer *a)
{
    vi_field_text(a->is, "hash", o->work, sizeof o->work);
    op_cancels_by(o, "image.cancel", "image", o->work);
    op_ask(o, on_fetching, "image.show", "image", o->work);
}

/* The reason may name the disk, too. */
static void not_made(struct operation *o, const char *why)
{
    char named[OPERATION_TEXT];
    size_t len = (size_t)snprintf(named, sizeof named, "disk %s: ", o->subject);

    op_fail(o, VI_EIO, "disk %s was not made: %s", o->subject,
            strncmp(why, named, len) ? why : why + len);
}

static void on_copying(struct operation *o, const struct operation_answer *a)
{
    const char *why = op_text(a->is, "why");
    if (op_is_forgotten(o, a) || !op_shows(o, a))
        return;

    op_counts(o, vi_field_number(a->is, "done_bytes"), vi_field_number(a->is, "of_bytes"));
    if (!vi_field_flag(a->is, "over"))
        op_again(o, LOOK_EVERY);
    else if (why[0] && o->kind->accepted == op_disk_create)
        not_made(o, why);
    else if (why[0])
        op_fail(o, VI_EIO, "%s", why);
    else
        op_done(o);
}

void op_image_add(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_copying, "image.adding", "", "");
}

void op_disk_create(struct operation *o, const struct operation_answer *a)
{
    op_ask(o, on_copying, "disk.making", "id", op_text(a->is, "id"));
}

void op_disk_move(struct operation *o, const struct operation_answer *a)
{
    op_cancels_by(o, "disk.cancel", "id", op_text(a->is, "id"));
    op_ask(o, on_copying, "disk.making", "id", op_text(a->is, "id"));
}

void op_disk_verify(struct operation *o, const struct operation_answer *a)
{
    op_cancels_by(o, "disk.verify.cancel", "id", op_text(a->is, "id"));
    op_ask(o, on_copying, "disk.verify.show", "id", op_text(a->is, "id"));
}

/* ---- after a restart ---- */

/* The two copies may have changed their roles since the operator named the wrong one. */
void op_recover_verify(struct operation *o, const struct operation_answer *a)
{
    if (op_param(o, "repair")[0])
        op_abandon(o, a);
    else
        op_repeat(o, a);
}

static bool find_primary(struct vi_reader list, const char *name_or_id, struct vi_reader *disk)
{
    for (struct vi_items k = vi_field_items(list, "disks"); vi_items_next(&k);) {
        bool is_meant =
            vi_field_is(k.item, "name", name_or_id) || vi_field_is(k.item, "id", name_or_id);

        if (is_meant && vi_field_is(k.item, "kind", "true")) {
            *disk = k.item;
            return true;
        }
    }
    return false;
}

/* Without the order's answer, only its age tells the new disk from an older one of that name. */
static bool find_created(const struct operation *o, struct vi_reader list, struct vi_reader *disk)
{
    if (o->accepted.bytes)
        return find_primary(list, op_text(op_read(&o->accepted), "id"), disk);
    return find_primary(list, o->subject, disk) && o->since > 0 &&
           vi_field_number(*disk, "since") >= o->since - OP_SKEW_S;
}

static void on_listed_for_creation(struct operation *o, const struct operation_answer *a)
{
    struct vi_reader disk;
    if (!op_sees(o, a))
        return;

    if (!find_created(o, a->is, &disk))
        op_repeat(o, a);
    else if (op_reconstruct(o, "disk.list", disk))
        op_done(o);
}

void op_recover_disk_create(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_listed_for_creation, "disk.list", "", "");
}

/* The name of a guest that is off is followed by its state. */
static bool has_user(struct vi_reader disk, const char *guest)
{
    const char *user = op_text(disk, "guest");
    size_t n = strlen(guest);

    return !strncmp(user, guest, n) && (!user[n] || !strncmp(user + n, " (", 2));
}

/* `work` is the guest that should have the disk, or "". */
static void on_listed_for_plugging(struct operation *o, const struct operation_answer *a)
{
    const char *caveat = "Violin was restarted meanwhile: if the guest is protected, `violin env "
                         "protection` shows whether its standby has the change";
    struct vi_reader disk;
    if (!op_sees(o, a))
        return;

    bool has_effect = find_primary(a->is, o->subject, &disk) && has_user(disk, o->work);
    if (!has_effect && o->kind->recover == op_recover_detach)
        op_abandon(o, a); /* it may have been attached again */
    else if (!has_effect)
        op_repeat(o, a);
    else if (op_reconstruct_from(
                 o, o->kind->method,
                 PARAMS(P_TEXT("disk", op_text(disk, "name")), P_TEXT("guest", o->work),
                        P_TEXT("vdev", op_param(o, "vdev")), P_TEXT("why", caveat))))
        op_done(o);
}

void op_recover_attach(struct operation *o, const struct operation_answer *a)
{
    /* It may have taken the disk along, and its next host would refuse to attach that again. */
    if (op_guest_has_left(a)) {
        op_abandon(o, a);
        return;
    }
    if (!op_sees(o, a))
        return;

    vi_field_text(a->is, "name", o->work, sizeof o->work);
    op_ask(o, on_listed_for_plugging, "disk.list", "", "");
}

void op_recover_detach(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_listed_for_plugging, "disk.list", "", "");
}
