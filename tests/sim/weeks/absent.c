/* The warning of a host that is absent with guests. The operator knows which machines are off and
 * will be back; any other host he revokes, as the warning says. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/net/net.h"
#include "tests/sim/weeks/week.h"

#define ADVICE   "`violin revoke "
#define SHORT_ID 8

static const char *missed_by(const struct machine *m)
{
    const char *advice = machine_is_up(m) ? strstr(daemon_warning(m->d, WARN_AWAY), ADVICE) : NULL;
    return advice ? advice + strlen(ADVICE) : NULL;
}

static bool was(const struct week *w, unsigned machine, const char *short_id)
{
    char id[VI_ID_TEXT];
    return !strncmp(vi_id_format(&w->host[machine].id, id), short_id, SHORT_ID);
}

bool week_misses_rightly(const struct week *w, const struct machine *m)
{
    bool off = false;
    for (unsigned i = 0; i < MACHINES && missed_by(m); i++)
        off |= was(w, i, missed_by(m)) && !machines[i].host->has_power && w->host[i].back_at;
    return off;
}

static bool is_gone_for_good(const struct week *w, const char *short_id)
{
    for (unsigned i = 0; i < MACHINES; i++)
        if (was(w, i, short_id) && (machines[i].host->has_power || w->host[i].back_at))
            return false;
    return true;
}

void week_follow_absence(struct week *w, struct machine *m)
{
    char id[SHORT_ID + 1], why[MACHINE_OUTPUT];
    if (machine_is_up(m))
        w->host[m->n].id = m->d->me.id;
    if (!missed_by(m) || !week_is_settled(w, m) || net_is_copy(m->d) || m->host->is_disk_full ||
        !is_gone_for_good(w, missed_by(m)) || w->awake < w->revoked + VI_MIN)
        return;

    snprintf(id, sizeof id, "%s", missed_by(m));
    week_say(w, "the operator revokes %s on %s, and throws the backups away", id, m->name);
    w->revoked = w->awake;
    for (unsigned i = 0; i < MACHINES; i++)
        w->host[i].kept = false;
    if (identity_write_file(m->dir, "authority", w->authority, sizeof w->authority, why,
                            sizeof why))
        week_fail(w, "%s", why);
    if (!machine_violin(m, why, "revoke %s --yes", id))
        week_fail(w, "an absent host can't be revoked: %s", why);
}
