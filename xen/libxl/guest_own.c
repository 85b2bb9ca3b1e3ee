/* See guest_own.h. */
#include "xen/libxl/guest_own.h"

#include <inttypes.h>
#include <stdio.h>

#include "xen/hypervisor.h"
#include "xen/libxl/guest_memory.h"

static bool is_about(uint64_t present, uint64_t set, uint64_t slack)
{
    return present <= set && set - present <= slack;
}

static bool explains(const struct own_value *v, uint64_t present, uint64_t slack)
{
    return is_about(present, v->had, slack) || is_about(present, v->gets, slack);
}

bool own_value_inherit(struct own_value *v, const struct own_value *brought, uint64_t present,
                       uint64_t slack)
{
    if (explains(v, present, slack) || !explains(brought, present, slack))
        return false;

    *v = *brought;
    return true;
}

bool own_value_seen(struct own_value *v, uint64_t present, uint64_t slack)
{
    if (present == v->had && present == v->gets)
        return false;

    if (!explains(v, present, slack))
        v->own = present;
    v->had = v->gets = present;
    return true;
}

void guest_own_format(const struct guest_own *o, char out[GUEST_OWN_TEXT])
{
    snprintf(out, GUEST_OWN_TEXT,
             "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, o->kb.own,
             o->kb.had, o->kb.gets, o->weight.own, o->weight.had, o->weight.gets);
}

bool guest_own_parse(struct guest_own *o, const char *text)
{
    uint64_t v[6];
    bool good = guest_numbers_parse(text, v, 6) && v[3] >= 1 && v[3] <= HV_WEIGHT_MAX;

    *o = good ? (struct guest_own){{v[0], v[1], v[2]}, {v[3], v[4], v[5]}} : (struct guest_own){0};
    return good;
}
