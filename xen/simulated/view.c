/* The operation `view`. A guest's console or screen is a socket, whose other end a thread serves
 * (guest_side.h). The file xenconsole.DOMID in the host's folder stands for the lock of `xl
 * console`. */
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/thread.h"
#include "xen/consoles.h"
#include "xen/simulated/guest_side.h"
#include "xen/simulated/internal.h"

struct sim_port {
    struct sim_port *next;
    uint32_t domid;
    struct vi_id uuid;
    char name[HV_NAME_MAX];
    bool screen;
    int guest_end;
    int host_end; /* of a console, which keeps unread output as a pty does; else -1 */
    pthread_t thread;
    atomic_bool over;
};

static void *serve(void *arg)
{
    struct sim_port *p = arg;

    if (p->screen)
        sim_serve_screen(p->guest_end, p->name);
    else
        sim_serve_console(p->guest_end, p->name, p->domid);
    shutdown(p->guest_end, SHUT_RDWR);
    atomic_store(&p->over, true);
    return NULL;
}

/* Returns the host's end, or an error. */
static int open_port(struct sim *s, const struct sim_guest *g, bool screen)
{
    struct sim_port *p = calloc(1, sizeof *p);
    int pair[2];
    if (!p || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair)) {
        free(p);
        return VI_ENOMEM;
    }

    p->domid = g->domid;
    p->uuid = g->cfg.uuid;
    memcpy(p->name, g->cfg.name, sizeof p->name);
    p->screen = screen;
    p->guest_end = pair[0];
    p->host_end = screen ? -1 : pair[1];
    if (vi_thread_start(&p->thread, serve, p)) {
        close(pair[0]);
        close(pair[1]);
        free(p);
        return VI_ENOMEM;
    }

    p->next = s->ports;
    s->ports = p;
    return pair[1];
}

static void close_port(struct sim *s, struct sim_port **at)
{
    struct sim_port *p = *at;

    if (!p->screen) {
        consoles_forget(s->consoles, p->domid);
        close(p->host_end);
    }
    shutdown(p->guest_end, SHUT_RDWR);
    pthread_join(p->thread, NULL);
    close(p->guest_end);
    *at = p->next;
    free(p);
}

static int open_tty(void *arg, uint32_t domid, char *why, size_t cap)
{
    struct sim *s = arg;
    int fd = VI_ENOTFOUND;

    for (const struct sim_port *p = s->ports; p; p = p->next)
        if (p->domid == domid && !p->screen)
            fd = p->host_end;
    for (unsigned i = 0; fd < 0 && i < sim_model_count(s->model); i++)
        if (sim_model_at(s->model, i)->domid == domid)
            fd = open_port(s, sim_model_at(s->model, i), false);

    snprintf(why, cap, "no socket can be made for it");
    return fd >= 0 && (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0 ? fd : VI_EIO;
}

void sim_ports_look(struct sim *s)
{
    for (struct sim_port **at = &s->ports; *at;) {
        const struct sim_guest *g = sim_model_find(s->model, (*at)->domid, &(*at)->uuid);
        if (g && g->state == HV_SUSPENDED)
            consoles_dismiss(s->consoles, g->domid);
        if (!g || s->closing || atomic_load(&(*at)->over))
            close_port(s, at);
        else
            at = &(*at)->next;
    }

    if (s->closing) {
        consoles_free(s->consoles);
        s->consoles = NULL;
    }
}

/* Returns the socket, or an error with the job's detail. */
static int open_view(struct sim_job *j)
{
    struct sim *s = j->sim;
    const struct sim_guest *g = sim_model_find(s->model, j->domid, &j->uuid);

    if (!g || g->state == HV_SUSPENDED)
        return vi_fail(g ? VI_EAGAIN : VI_ENOTFOUND, j->detail, sizeof j->detail,
                       g ? HV_VIEW_SUSPENDED : "the guest is gone");
    if (j->view.screen && g->cfg.type != HV_HVM)
        return vi_fail(VI_EUNSUPPORTED, j->detail, sizeof j->detail, HV_NO_SCREEN);
    if (j->view.screen)
        return open_port(s, g, true);

    if (!s->consoles &&
        !(s->consoles = consoles_new(s->loop, PATH_OF("%s/xenconsole.", s->dir), open_tty, s)))
        return VI_ENOMEM;
    return consoles_view(s->consoles, g->domid, &j->view.position, j->detail, sizeof j->detail);
}

void sim_view_answer(struct sim_job *j)
{
    int fd = j->err ? j->err : open_view(j);

    if (fd < 0)
        j->cb.view(j->cb.arg, fd, j->detail, -1, 0);
    else
        j->cb.view(j->cb.arg, 0, "", fd, j->view.position);
}

int sim_op_view(struct hypervisor *h, uint32_t domid, const struct vi_id *uuid,
                const struct hv_view *view, hv_view_done *done, void *arg)
{
    struct sim_job *j = sim_job_new(h, HV_REPLY(VIEW, view, done, arg));
    if (!j)
        return VI_ENOMEM;

    j->view = *view;
    j->uuid = *uuid;
    j->domid = domid;
    return sim_job_finish(j, 0, "");
}
