/* See roster_wire.h. */
#include "peer/daemon/remote/roster/roster_wire.h"

#include <string.h>

#include "peer/base/err.h"

#define VERSION 1

/* clang-format off */
const struct codec roster_question_codec = CODEC(roster_question, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_BOOL(roster_question, disks),
    F_TEXT(roster_question, name),
    F_BYTES(roster_question, after),
    F_OPTIONAL(F_BYTES(roster_question, env),
               F_OPTIONAL(F_BOOL(roster_question, remembered),
                          F_OPTIONAL(F_BOOL(roster_question, trails))))));

#define CPU_FIELDS \
    F_OPTIONAL(F_ANY(roster_entry, wants_pct), F_ANY(roster_entry, gets_pct), \
               F_BOOL(roster_entry, is_parked), F_BOOL(roster_entry, is_capped), \
               F_NIL_IF_ZERO(roster_entry, rival, F_BYTES(roster_entry, rival)))
#define LATEST_FIELDS \
    F_OPTIONAL(F_BOOL(roster_entry, needs_release), \
               F_OPTIONAL(F_ANY(roster_entry, exposure), CPU_FIELDS))

static const struct codec entry_codec = CODEC(roster_entry, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(roster_entry, id),
    F_BYTES(roster_entry, env),
    F_TEXT(roster_entry, name),
    F_TEXT(roster_entry, state),
    F_ANY(roster_entry, vcpus),
    F_ANY(roster_entry, memory_mib),
    F_LIST(roster_entry, ip, n_ips, F_BYTES(roster_entry, ip[0])),
    F_OPTIONAL(F_ANY(roster_entry, status), F_ANY(roster_entry, reason),
               F_ANY(roster_entry, age_ms), F_ANY(roster_entry, max_mib),
               F_ANY(roster_entry, max_vcpus), F_ANY(roster_entry, max_disk_mib),
               F_OPTIONAL(F_ANY(roster_entry, boot_vcpus), F_ANY(roster_entry, boot_mib),
                          F_OPTIONAL(F_TEXT(roster_entry, job), F_TEXT(roster_entry, operation),
                                     F_OPTIONAL(F_ANY(roster_entry, epoch),
                                                F_ANY(roster_entry, node),
                                                F_BOOL(roster_entry, moves_with_env),
                                                F_OPTIONAL(F_BYTES(roster_entry, gone_to),
                                                    F_OPTIONAL(
                                                        F_BOOL(roster_entry, is_hosts_own),
                                                        LATEST_FIELDS)))))),
    F_LATER));

static const struct codec page_codec = CODEC(roster_page, CODEC_UNBOUNDED, F_TUPLE(
    F_VERSION(VERSION),
    F_BOOL(roster_page, unknown),
    F_BOOL(roster_page, more),
    F_LIST(roster_page, entry, n, F_STRUCT(roster_page, entry[0], entry_codec)),
    F_OPTIONAL(F_BOOL(roster_page, takes_part), F_ANY(roster_page, hosting),
               F_OPTIONAL(F_ANY(roster_page, exposure))),
    F_LATER));
/* clang-format on */

void roster_page_add(struct roster_page *p, const struct vi_id *after, const struct roster_entry *e)
{
    unsigned at = 0;
    if (vi_id_compare(&e->id, after) <= 0)
        return;
    while (at < p->n && vi_id_compare(&p->entry[at].id, &e->id) < 0)
        at++;
    if (at < p->n && vi_id_equal(&p->entry[at].id, &e->id))
        return;

    if (p->n == ROSTER_PAGE)
        p->more = true;
    else
        p->n++;
    if (at == ROSTER_PAGE)
        return;

    memmove(&p->entry[at + 1], &p->entry[at], (p->n - 1 - at) * sizeof *e);
    p->entry[at] = *e;
}

int roster_page_encode(const struct roster_page *p, uint8_t *out, size_t cap)
{
    struct roster_page fits = *p;
    int len;
    while ((len = codec_encode(&page_codec, &fits, out, cap)) < 0 && fits.n > 1) {
        fits.n--;
        fits.more = true;
    }
    return len;
}

int roster_page_decode(struct roster_page *p, const struct vi_id *after, const uint8_t *data,
                       size_t len)
{
    int err = codec_decode(&page_codec, p, data, len);
    for (unsigned i = 0; i < p->n; i++) {
        if (vi_id_compare(&p->entry[i].id, after) <= 0)
            return codec_refuse(&page_codec, p, VI_EPROTO);
        after = &p->entry[i].id;
    }
    return p->more && !p->n ? codec_refuse(&page_codec, p, VI_EPROTO) : err;
}
