/* What an operator has ordered for the whole host: its mode, a pause, and a drain. A pause outlasts
 * a restart. */
#include "peer/daemon/host/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/host/mode.h"

void host_mode_open(struct daemon *d)
{
    d->host->paused_until = store_number(d->store, "paused-until", 0);
    host_mode_configured(d, d->cfg.mode);
}

/* ---- mode ---- */

const char *host_mode_of_domain(const struct daemon *d)
{
    return d->host->domain_mode;
}

void host_domain_mode(struct daemon *d, const char *mode)
{
    d->host->domain_mode = mode;
    snprintf(d->cfg.mode, sizeof d->cfg.mode, "%s", mode ? mode : d->host->own_mode);
    d->host->hooks->mode_changed(d);
}

void host_mode_configured(struct daemon *d, const char *mode)
{
    if (d->host->domain_mode && strcmp(mode, d->host->own_mode) != 0)
        snprintf(d->cfg.mode, sizeof d->cfg.mode, "%s", d->host->domain_mode);
    snprintf(d->host->own_mode, sizeof d->host->own_mode, "%.15s", mode);
}

void host_do_mode_get(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "mode", d->cfg.mode);
    if (d->host->domain_mode)
        put_text(w, "domain_mode", d->host->domain_mode);
    rpc_end(call);
}

void host_do_mode_set(struct daemon *d, struct rpc_call *call)
{
    const char *mode = rpc_text(call, "mode");
    if (strcmp(mode, "auto") != 0 && strcmp(mode, "observe") != 0) {
        rpc_error(call, VI_EINVAL, "`%s` is not a mode: use `observe` or `auto`", mode);
        return;
    }
    if (strcmp(mode, d->cfg.mode) != 0) {
        snprintf(d->cfg.mode, sizeof d->cfg.mode, "%s", mode);
        d->host->hooks->mode_changed(d);
        daemon_record(d, EVENT_OF_MODE, d->me.name, "mode is now %s (until the peer is restarted)",
                      mode);
    }
    host_do_mode_get(d, call);
}

/* ---- pause ---- */

static void set_pause(struct daemon *d, vi_time until)
{
    d->host->paused_until = until;
    daemon_keep_number(d, "paused-until", until);
    d->host->hooks->mode_changed(d);
}

bool host_paused(const struct daemon *d)
{
    return d->host->paused_until > vi_clock_wall();
}

double host_paused_for_s(const struct daemon *d)
{
    return (double)(d->host->paused_until - vi_clock_wall()) / 1e6;
}

void host_mode_turn(struct daemon *d)
{
    if (!d->host->paused_until || host_paused(d))
        return;
    set_pause(d, 0);
    daemon_record(d, EVENT_OF_MODE, d->me.name, "the pause is over: mode %s", d->cfg.mode);
}

static void answer_mode(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "mode", d->cfg.mode);
    if (host_paused(d))
        put_number(w, "paused_for_s", host_paused_for_s(d));
    rpc_end(call);
}

void host_do_pause(struct daemon *d, struct rpc_call *call)
{
    uint64_t s = rpc_number_or(call, "for_s", 3600);
    set_pause(d, vi_clock_wall() + (vi_time)s * VI_SEC);
    daemon_record(d, EVENT_OF_MODE, d->me.name,
                  "paused for %llu s: the policy changes and migrates nothing",
                  (unsigned long long)s);
    answer_mode(d, call);
}

void host_do_resume(struct daemon *d, struct rpc_call *call)
{
    if (d->host->paused_until) {
        set_pause(d, 0);
        daemon_record(d, EVENT_OF_MODE, d->me.name, "an operator has ended the pause: mode %s",
                      d->cfg.mode);
    }
    answer_mode(d, call);
}

/* ---- draining: policy/ carries it out, and all folders may ask whether it is on ---- */

void host_set_draining(struct daemon *d, bool on)
{
    d->host->draining = on;
}

bool host_draining(const struct daemon *d)
{
    return d->host->draining;
}

void host_set_env_guests(struct daemon *d, unsigned n)
{
    d->host->env_guests = n;
}

unsigned host_env_guests(const struct daemon *d)
{
    return d->host->env_guests;
}

/* An operator who reads "drained" switches the host off. So an empty list of guests isn't enough:
 * the hypervisor must have told it, migrations from before a restart must be known, and no room may
 * be promised to guests that are still to come. */
bool host_drained(const struct daemon *d)
{
    uint64_t kb;
    double pct;
    return d->host->draining && d->host->hv_there && d->host->guests.known && d->host->recovered &&
           !d->host->env_guests && !host_promised(d, HOST_BY_ANY, &kb, &pct) && !kb &&
           !d->host->hooks->clears_up(d) && !host_relieved_next(d, &(unsigned){0});
}

const char *host_relieved_next(const struct daemon *d, unsigned *pos)
{
    return d->host->draining ? d->host->hooks->relieved_next(d, pos) : NULL;
}
