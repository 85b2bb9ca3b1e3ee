/* Finds the command by which a person can do what the policy has only suggested. */
#include "peer/daemon/policy/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

double policy_figure(const struct policy_decision *dec, const char *name, double otherwise)
{
    for (unsigned i = 0; i < dec->n; i++)
        if (!strcmp(dec->numbers[i].name, name))
            return dec->numbers[i].value;
    return otherwise;
}

/* Can the name be pasted into a shell as it is? For any other name there is no command. */
static bool plain(const char *name)
{
    return name[0] && name[0] != '-' &&
           strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.+-") ==
               strlen(name);
}

const char *policy_command(struct daemon *d, const struct policy_decision *dec, char *out,
                           size_t cap)
{
    const char *to;
    out[0] = 0;
    if (!plain(dec->name))
        return out;

    const char *name = GUEST_TYPED(d, &dec->guest, dec->name);
    switch (dec->kind) {
    case POLICY_GROW:
    case POLICY_SHRINK:
        snprintf(out, cap, "xl mem-set %s %.0fm", name, policy_figure(dec, "after_mib", 0));
        break;
    case POLICY_WEIGHT: /* a weight that is set with `xl` would count as the guest's own */
        snprintf(out, cap, "%s",
                 strcmp(d->cfg.mode, "auto") ? "violin mode auto" : "violin resume");
        break;
    case POLICY_MOVE:
        to = vi_id_is_zero(&dec->peer) ? "" : net_member_name(d, &dec->peer);
        snprintf(out, cap, "violin migrate %s%s%s", name, plain(to) ? " " : "",
                 plain(to) ? to : "");
        break;
    default: break;
    }
    return out;
}
