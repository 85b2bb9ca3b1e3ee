/* Passes a request to freeze or thaw to a guest's agent, and reads its answer: xen/quiesce.h. */
#include "xen/quiesce.h"

#include <stdlib.h>
#include <string.h>

#include "xen/libxl/internal.h"

#define NODE "/local/domain/%u/%s"

static struct quiesce_node read_node(const struct backend_op *op, const char *name)
{
    char *text = backend_xs_read(op->lx, NODE, op->domid, name);
    const struct quiesce_node node = quiesce_parse(text, text ? strlen(text) : 0);

    free(text);
    return node;
}

/* The peer repeats its request until the guest has answered, and each write wakes the guest. */
static bool write_once(const struct backend_op *op, struct quiesce_node request)
{
    const struct quiesce_node present = read_node(op, QUIESCE_REQUEST);
    char text[QUIESCE_TEXT];

    if (present.word == request.word && present.number == request.number)
        return true;
    return backend_xs_write(op->lx, quiesce_format(request, text), NODE, op->domid,
                            QUIESCE_REQUEST);
}

void backend_quiesce(struct backend_op *op)
{
    const struct quiesce_node request = {
        op->setting == HV_SET_FREEZE ? QUIESCE_FREEZE : QUIESCE_THAW, (uint32_t)op->value};
    int err = quiesce_judge(request, read_node(op, QUIESCE_ANSWER));

    if (err != VI_EUNSUPPORTED && !write_once(op, request))
        backend_finish(op, VI_EIO, "it can't be stored in xenstore");
    else
        backend_finish(op, err, "%s", "");
}
