/* Applies a changed configuration while the peer runs. The supervisor opens the file, because this
 * process may not be allowed to read it. Settings that only count when a process starts are named,
 * and stay as they are. */
#include "peer/daemon/service/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/daemon/images/images.h"

struct changes {
    unsigned n_applied, n_waiting, n_web;
    const char *applied[CONFIG_SETTINGS], *waiting[CONFIG_SETTINGS];
    const char *web[CONFIG_SETTINGS]; /* `violin web` reads them when it starts */
};

static void take_over(struct daemon *d, const struct config *now, struct changes *c)
{
    struct config_setting s;
    for (unsigned i = 0; i < CONFIG_SETTINGS && config_setting(i, &s); i++) {
        if (config_is_same(&d->service->loaded, now, s.name))
            continue;
        if (!strncmp(s.name, "web-", 4)) {
            config_copy(&d->service->loaded, now, s.name); /* to name it only once */
            c->web[c->n_web++] = s.name;
            continue;
        }
        if (!config_is_live(s.name)) {
            c->waiting[c->n_waiting++] = s.name;
            continue;
        }
        config_copy(&d->service->loaded, now, s.name);
        config_copy(&d->cfg, now, s.name);
        c->applied[c->n_applied++] = s.name;
    }
    if (!c->n_applied)
        return;
    (void)vi_log_level(d->cfg.log_level);
    (void)service_tell(d, "log-level", d->cfg.log_level);
    host_mode_configured(d, now->mode);
    authority_configure(d);
    policy_reconfigure(d);
    envmove_configure(d);
    images_look_again(d);
    host_look_again(d); /* the agent has read the file, too, and judges the guests anew */
}

/* "`mode`, `pinned` and `placement`" */
static const char *list(const char *const *names, unsigned n, char *out, size_t cap)
{
    out[0] = '\0';
    for (unsigned i = 0; i < n; i++)
        vi_text_add(out, cap, "%s`%s`", !i ? "" : i + 1 < n ? ", " : " and ", names[i]);
    return out;
}

static void say(struct daemon *d, const struct changes *c)
{
    char names[200];
    if (c->n_applied)
        daemon_record(d, EVENT_OF_CONFIG, d->me.name,
                      "the configuration was read again, and is in force for %s",
                      list(c->applied, c->n_applied, names, sizeof names));
    else
        daemon_tell(d, EVENT_OF_CONFIG, d->me.name,
                    "the configuration was read again: nothing that can "
                    "change while the peer runs has changed");
    if (c->n_waiting)
        daemon_warn(d, WARN_RESTART,
                    "the configuration has new values that count from the next restart "
                    "(`systemctl restart violin`): %s",
                    list(c->waiting, c->n_waiting, names, sizeof names));
    else
        daemon_warn(d, WARN_RESTART, NULL);
}

static void put_names(struct vi_writer *w, const char *key, const char *const *names, unsigned n)
{
    vi_write_str(w, key);
    vi_write_array(w, n);
    for (unsigned i = 0; i < n; i++)
        vi_write_str(w, names[i]);
}

static void answer(struct rpc_call *call, const struct changes *c)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_names(w, "applied", c->applied, c->n_applied);
    put_names(w, "needs_restart", c->waiting, c->n_waiting);
    put_names(w, "needs_web_restart", c->web, c->n_web);
    put_bool(w, "changed", c->n_applied > 0);
    rpc_end(call);
}

void service_reload(struct daemon *d, const char *path, int fd)
{
    struct service *s = d->service;
    struct changes c = {.n_applied = 0};
    struct config now;
    char why[600];
    /* Without a descriptor, this finds out why there is none, or that the file may be missing. */
    int err = config_load_opened(&now, path, fd, why, sizeof why);
    if (!err) {
        take_over(d, &now, &c);
        say(d, &c);
        daemon_warn_of_doubts(d, now.doubts);
    } else
        vi_log(VI_LOG_ERROR, "config", "nothing was changed: %s", why);
    for (unsigned i = 0; i < s->n_waiting; i++)
        if (err)
            rpc_error(s->waiting[i], err, "nothing was changed: %s", why);
        else
            answer(s->waiting[i], &c);
    s->n_waiting = 0;
}

void service_do_reload(struct daemon *d, struct rpc_call *call)
{
    struct service *s = d->service;
    if (s->n_waiting == SERVICE_CALLS)
        rpc_error(call, VI_EFULL, "the configuration is being read already: try again");
    else if (service_tell(d, "reload", NULL))
        rpc_error(call, VI_EIO, "the supervisor can't be reached: restart the service");
    else
        s->waiting[s->n_waiting++] = call;
}
