/* Adds `changed` to the answers of methods that set something.
 *
 * What a method sets is described before it runs and when it answers, and the two are compared. So
 * a method needs no code for that. A change that arrives from another host meanwhile counts, too.
 */
#ifndef PEER_RPC_CHANGED_H
#define PEER_RPC_CHANGED_H

#include "peer/daemon/core/rpc.h"

#define RPC_SUBJECT 128

/* Without either function, each success is a change, since a repetition fails. */
struct rpc_setter {
    const char *method;
    const char *subject; /* the parameter that names what is set; NULL: this host */
    void (*describe)(struct daemon *d, const char *subject, struct vi_writer *w);
    /* For a method that answers before its work is done. */
    bool (*is_done_already)(struct daemon *d, const char *subject);
};

/* One table for the whole process. It ends with a NULL method. */
void rpc_setters_use(const struct rpc_setter *table);

/* ---- for the server ---- */

struct rpc_before {
    const struct rpc_setter *setter; /* NULL: the answer gets no `changed` */
    struct daemon *d;
    char subject[RPC_SUBJECT];
    struct vi_id state;
    bool was_done;
};

void rpc_note_before(struct rpc_before *out, struct daemon *d, const char *method,
                     struct vi_reader params);
/* w: the answer, whose outermost map is still open. */
void rpc_write_changed(const struct rpc_before *before, struct vi_writer *w);

#endif
