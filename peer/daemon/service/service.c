/* Tells systemd or the supervisor how this process is; peer/root/supervisor/notify.h has the words.
 */
#include "peer/daemon/service/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/systemd.h"

#define STATUS_EVERY VI_SEC

int service_tell(struct daemon *d, const char *method, const char *text)
{
    return d->service ? link_notify(d->service->supervisor, method, NULL, text, -1) : VI_EIO;
}

static void on_message(void *arg, const struct link_message *m, int *fd)
{
    struct daemon *d = arg;
    struct vi_reader r = m->body;
    char path[512];
    if (m->kind != LINK_NOTIFICATION || strcmp(m->method, "configuration"))
        return;
    vi_read_cstr(&r, path, sizeof path);
    if (!r.err) {
        service_reload(d, path, *fd);
        *fd = -1;
    }
}

/* systemd only listens to the main process of a unit: the supervisor, or this one if it has a unit
 * of its own. */
static int say(struct daemon *d, const char *word, const char *name, const char *value)
{
    if (!d->service->is_main)
        return service_tell(d, word, !strcmp(word, "status") ? value : NULL);
    systemd_tell(name, value);
    return 0;
}

/* The link to the agent ends at the same time, which ends this process. */
static void on_lost(void *arg, const char *why)
{
    struct daemon *d = arg;
    (void)why;
    link_close(d->service->supervisor);
    d->service->supervisor = NULL;
}

int service_open(struct daemon *d, int fd, const struct config *cfg)
{
    const char *main_process = getenv("SYSTEMD_EXEC_PID");
    struct service *s = d->service = calloc(1, sizeof *s);
    if (!s)
        return VI_ENOMEM;
    s->supervisor = link_open(&d->loop, fd, on_message, on_lost, d);
    s->loaded = *cfg;
    s->is_main = main_process && strtol(main_process, NULL, 10) == getpid();
    s->alive_every = systemd_alive_ms() * VI_MSEC;
    return 0;
}

void service_close(struct daemon *d)
{
    if (!d->service)
        return;
    link_close(d->service->supervisor);
    d->service->supervisor = NULL;
    for (unsigned i = 0; i < d->service->n_waiting; i++)
        rpc_error(d->service->waiting[i], VI_EIO, "the peer ends");
    d->service->n_waiting = 0;
}

void service_free(struct daemon *d)
{
    free(d->service);
    d->service = NULL;
}

void service_ask_reload(struct daemon *d)
{
    (void)service_tell(d, "reload", NULL);
}

void service_ready(struct daemon *d)
{
    (void)say(d, "ready", "READY", "1");
}

void service_failed(struct daemon *d, const char *why)
{
    char text[SERVICE_STATUS];
    snprintf(text, sizeof text, "%s", why);
    (void)say(d, "status", "STATUS", text);
}

/* One line: the first warning, or else what runs here. */
static void describe(struct daemon *d, char out[SERVICE_STATUS])
{
    const char *first = NULL;
    unsigned n = 0, hosts = gossip_alive(d->gossip), guests = host_env_guests(d);
    for (unsigned i = 0; i < WARNINGS; i++)
        if (daemon_warning(d, i)[0]) {
            first = first ? first : daemon_warning(d, i);
            n++;
        }
    if (n > 1)
        snprintf(out, SERVICE_STATUS, "%u warnings, see `violin status`. The first: %s", n, first);
    else if (n)
        snprintf(out, SERVICE_STATUS, "Warning: %s", first);
    else
        snprintf(out, SERVICE_STATUS, "%s of %s: mode %.8s, %u host%s alive, %u guest%s here",
                 d->me.name, d->me.cert.domain, d->cfg.mode, hosts, hosts == 1 ? "" : "s", guests,
                 guests == 1 ? "" : "s");
}

void service_turn(struct daemon *d, vi_time now)
{
    struct service *s = d->service;
    char text[SERVICE_STATUS];
    if (s->alive_every && now >= s->next_alive) {
        (void)say(d, "alive", "WATCHDOG", "1");
        s->next_alive = now + s->alive_every;
    }
    if (!systemd_listens() || now < s->next_status)
        return;
    s->next_status = now + STATUS_EVERY;
    describe(d, text);
    if (strcmp(text, s->status) != 0 && !say(d, "status", "STATUS", text))
        memcpy(s->status, text, sizeof text);
}
