/* A call of the control socket that one member has another carry out (CALL_REMOTE). Pure.
 *
 * Questions are repeated, and an order must be carried out once. So the asker names each call by an
 * id, and the other host by the `run` of its process, which remembers the ids. The first question
 * only learns that run. The next one carries the call, and its answer has the result, or the first
 * piece of a result that is still larger. */
#ifndef PEER_REMOTE_WIRE_H
#define PEER_REMOTE_WIRE_H

#include "peer/base/codec.h"

#define REMOTE_METHOD     32
#define REMOTE_PARAMS_MAX (128U << 10)
#define REMOTE_PIECE      (256U << 10) /* so that it comes within CALL_LONGEST over a slow link */
#define REMOTE_RESULT_MAX (7U << 20)

struct remote_question {
    struct vi_id id, run;
    uint32_t offset;
    char method[REMOTE_METHOD]; /* "": the call has begun already */
    const uint8_t *params;
    size_t n_params;
    char user[96], address[48]; /* as in struct rpc_caller */
    bool takes_long;            /* always true, since a host may send short pieces otherwise */
};

enum remote_state {
    REMOTE_OTHER_RUN, /* nothing was done for this question */
    REMOTE_WORKS,
    REMOTE_DONE,   /* the pieces are the result, in msgpack */
    REMOTE_FAILED, /* they are those of vi_failure_pack() */
    REMOTE_FORGOTTEN
};

struct remote_answer {
    enum remote_state state;
    struct vi_id run;
    unsigned code; /* FAILED: minus its vi_err */
    uint32_t total;
    const uint8_t *piece;
    size_t n;
    bool audits, takes_long; /* always true, since an asker may leave out its user or long
                                parameters otherwise */
};

extern const struct codec remote_question_codec, remote_answer_codec;

/* Returns 0, VI_EPROTO or VI_EVERSION. */
int remote_answer_decode(struct remote_answer *a, const uint8_t *data, size_t len);

#endif
