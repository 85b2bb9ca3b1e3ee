/* See failure.h. */
#include "peer/common/methods/failure.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"

static const char *const reason_names[] = {[VI_BY_CODE] = "",
                                           [VI_GUEST_NOT_HERE] = "guest_not_here",
                                           [VI_DISK_NOT_HERE] = "disk_not_here",
                                           [VI_IN_TRANSIT] = "in_transit",
                                           [VI_SEVERAL_HOSTS] = "several_hosts",
                                           [VI_HOST_SILENT] = "host_silent",
                                           [VI_IN_DOUBT] = "in_doubt",
                                           [VI_NONE_ABROAD] = "none_abroad",
                                           [VI_RESTORE_LOST] = "restore_lost",
                                           [VI_BUSY] = "busy"};

const char *vi_reason_name(enum vi_reason reason)
{
    return reason_names[reason];
}

enum vi_reason vi_reason_named(const char *name)
{
    for (enum vi_reason reason = 0; reason < ARRAY_SIZE(reason_names); reason++)
        if (!strcmp(name, reason_names[reason]))
            return reason;
    return VI_BY_CODE;
}

/* ---- on its way ---- */

size_t vi_failure_pack(const struct vi_failure *f, char out[VI_FAILURE_PACKED])
{
    char *name = stpcpy(out, f->sentence) + 1;

    return (size_t)(stpcpy(name, vi_reason_name(f->reason)) - out);
}

void vi_failure_unpack(struct vi_failure *f, int code, const void *bytes, size_t len)
{
    const char *text = len ? bytes : "";
    size_t words = strnlen(text, len);
    char name[VI_REASON_TEXT] = "";

    f->code = code;
    snprintf(f->sentence, sizeof f->sentence, "%.*s", (int)words, text);
    if (words < len)
        snprintf(name, sizeof name, "%.*s", (int)(len - words - 1), text + words + 1);
    f->reason = vi_reason_named(name);
}

/* ---- for a client ---- */

static const char *error_name(int code)
{
    static const char *const names[] = {[-VI_ENOMEM] = "out_of_memory",
                                        [-VI_EINVAL] = "invalid",
                                        [-VI_EFULL] = "full",
                                        [-VI_ENOTFOUND] = "not_found",
                                        [-VI_EEXIST] = "exists",
                                        [-VI_EAUTH] = "not_allowed",
                                        [-VI_EEXPIRED] = "expired",
                                        [-VI_EREPLAY] = "replayed",
                                        [-VI_EPROTO] = "malformed",
                                        [-VI_EVERSION] = "version",
                                        [-VI_EIO] = "io",
                                        [-VI_ETIMEDOUT] = "timeout",
                                        [-VI_EREFUSED] = "refused",
                                        [-VI_ECANCELED] = "cancelled",
                                        [-VI_ESTATE] = "state",
                                        [-VI_EUNSUPPORTED] = "unsupported",
                                        [-VI_EAGAIN] = "try_again"};
    return code < 0 && code >= VI_EAGAIN ? names[-code] : "unknown";
}

void vi_write_error(struct vi_writer *w, int code, enum vi_reason reason, const char *message)
{
    vi_write_map(w, 4);
    vi_write_str(w, "code");
    vi_write_int(w, code);
    put_text(w, "name", error_name(code));
    put_text(w, "reason", reason ? vi_reason_name(reason) : error_name(code));
    put_text(w, "message", message);
}
