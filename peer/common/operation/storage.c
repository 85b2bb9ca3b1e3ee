/* Operations that fetch or add an image, and make a disk. */
#include "peer/common/operation/internal.h"

#include <stdio.h>
#include <string.h>

#define LOOK_EVERY (200 * VI_MSEC)

static void on_fetching(struct operation *o, const struct operation_answer *a)
{
    if (!op_shows(o, a))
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
    if (!op_shows(o, a))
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
