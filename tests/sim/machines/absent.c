/* The warning of a host that is absent with guests. The operator knows which machines are off and
 * will be back; any other host he revokes, as the warning says. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/net/net.h"
#include "tests/sim/machines/week.h"

#define ADVICE   "`violin revoke "
#define SHORT_ID 8

static const char *missed_by(const struct machine *m)
{
    const char *advice =
        machine_is_up(m) ? strstr(daemon_warning(m->p->d, WARN_AWAY), ADVICE) : NULL;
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
    for (unsigned i = 0; i < w->all->n && missed_by(m); i++)
        off |= was(w, i, missed_by(m)) && !w->all->m[i].powered && w->host[i].back_at;
    return off;
}

static bool is_gone_for_good(const struct week *w, const char *short_id)
{
    for (unsigned i = 0; i < w->all->n; i++)
        if (was(w, i, short_id) && (w->all->m[i].powered || w->host[i].back_at))
            return false;
    return true;
}

void week_follow_absence(struct week *w, struct machine *m)
{
    char id[SHORT_ID + 1], why[300];
    if (machine_is_up(m))
        w->host[m->n].id = m->p->d->me.id;
    if (w->revoking.code)
        week_fail(w, "an absent host can't be revoked: %s", w->revoking.text);
    if (!missed_by(m) || !week_is_settled(w, m) || net_is_copy(m->p->d) || m->disk_full ||
        !is_gone_for_good(w, missed_by(m)) || w->awake < w->revoked + VI_MIN)
        return;

    snprintf(id, sizeof id, "%s", missed_by(m));
    week_say(w, "the operator revokes %s on %s, and throws the backups away", id, m->name);
    w->revoked = w->awake;
    for (unsigned i = 0; i < w->all->n; i++)
        w->host[i].kept = false;
    if (identity_write_file(m->dir, "authority", w->authority, sizeof w->authority, why,
                            sizeof why))
        week_fail(w, "%s", why);
    rpc_answer_free(&w->revoking);
    machine_command(m, &w->revoking, "revoke", "host", id, NULL);
}
