/* Passes a request to freeze or thaw to a guest's agent, and reads its answer: xen/quiesce.h. */
#include "xen/quiesce.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "xen/libxl/internal.h"

#define NODE "/local/domain/%u/%s"

static struct quiesce_node read_node(struct backend *lx, uint32_t domid, const char *name)
{
    char *text = backend_xs_read(lx, NODE, domid, name);
    const struct quiesce_node node = quiesce_parse(text, text ? strlen(text) : 0);

    free(text);
    return node;
}

static bool read_note(struct backend *lx, uint32_t domid, struct quiesce_note *note)
{
    char *text = backend_xs_read(lx, NODE, domid, QUIESCE_NOTE);
    bool has_note = quiesce_note_parse(note, text, text ? strlen(text) : 0);

    free(text);
    return has_note;
}

/* The peer repeats its request until the guest has answered, and each write wakes the guest. */
static bool write_once(struct backend *lx, uint32_t domid, struct quiesce_node request)
{
    const struct quiesce_node present = read_node(lx, domid, QUIESCE_REQUEST);
    char text[QUIESCE_TEXT];

    if (present.word == request.word && present.number == request.number)
        return true;
    return backend_xs_write(lx, quiesce_format(request, text), NODE, domid, QUIESCE_REQUEST);
}

/* The guest writes its note before its answer. */
int backend_quiesce_ask(struct backend *lx, uint32_t domid, const struct quiesce_node *request,
                        char *why, size_t cap)
{
    int err = quiesce_judge(*request, read_node(lx, domid, QUIESCE_ANSWER));
    struct quiesce_note note;

    why[0] = '\0';
    if (err == VI_EUNSUPPORTED)
        return err;
    if (!write_once(lx, domid, *request))
        return vi_fail(VI_EIO, why, cap, "the request can't be stored in xenstore");
    if (err != VI_EIO)
        return err;
    if (read_note(lx, domid, &note) && note.number == request->number)
        return vi_fail(err, why, cap, "its agent says \"%s\"", note.why);
    return vi_fail(err, why, cap, "see `journalctl -u violin-freeze` in the guest");
}

void backend_quiesce(struct backend_op *op)
{
    struct quiesce_node request = {QUIESCE_THAW, (uint32_t)op->value};
    char why[QUIESCE_DETAIL];

    if (op->setting == HV_SET_FREEZE)
        request.word = op->value & QUIESCE_ONLY_PREPARES ? QUIESCE_PREPARE : QUIESCE_FREEZE;

    int err = backend_quiesce_ask(op->lx, op->domid, &request, why, sizeof why);
    backend_finish(op, err, "%s", why);
}
