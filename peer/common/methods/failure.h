/* Why a call of the control socket has failed: a code, a reason for programs, and a sentence for
 * people. Pure. */
#ifndef PEER_FAILURE_H
#define PEER_FAILURE_H

#include "peer/base/wire.h"

#define VI_SENTENCE       800 /* with its NUL */
#define VI_REASON_TEXT    32
#define VI_FAILURE_PACKED (VI_SENTENCE + VI_REASON_TEXT)

/* Their names are stable, and deploy/reference/api.md lists them. */
enum vi_reason {
    VI_BY_CODE, /* the code says all that a program can use */
    VI_GUEST_NOT_HERE,
    VI_DISK_NOT_HERE,
    VI_IN_TRANSIT,
    VI_SEVERAL_HOSTS,
    VI_HOST_SILENT,
    VI_IN_DOUBT,
    VI_NONE_ABROAD,
    VI_RESTORE_LOST,
    VI_BUSY
};

struct vi_failure {
    int code;
    enum vi_reason reason;
    char sentence[VI_SENTENCE];
};

/* "" for VI_BY_CODE. */
const char *vi_reason_name(enum vi_reason reason);
/* VI_BY_CODE for a name that this release doesn't know. */
enum vi_reason vi_reason_named(const char *name);

/* Between the parts of a peer, and between hosts, a failure travels as its code and these bytes:
 * the sentence, a NUL, and the reason's name. A sentence alone has no reason. */
size_t vi_failure_pack(const struct vi_failure *f, char out[VI_FAILURE_PACKED]);
void vi_failure_unpack(struct vi_failure *f, int code, const void *bytes, size_t len);

/* The error of a call, an operation or a command: a map of `code`, `name`, `reason` and `message`.
 */
void vi_write_error(struct vi_writer *w, int code, enum vi_reason reason, const char *message);

#endif
