/* Puts this host to sleep, and wakes others. The commands come from the agent's own configuration:
 * the peer only says when, and gives a host's name, which reaches the shell as a variable. */
#include "peer/root/agent/internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "peer/root/agent/card.h"

#define COMMAND_MS    60000
#define COMMANDS_MOST 24

struct command {
    struct agent_job *job;
    uv_process_t process;
    uv_timer_t limit;
    unsigned handles;
};

static void on_closed(uv_handle_t *h)
{
    struct command *c = h->data;
    if (!--c->handles)
        free(c);
}

static void finish(struct command *c, int err, const char *why)
{
    c->job->a->commands--;
    agent_answer(c->job, err, why);
    uv_close((uv_handle_t *)&c->process, on_closed);
    uv_close((uv_handle_t *)&c->limit, on_closed);
}

static void on_ended(uv_process_t *p, int64_t status, int signal)
{
    struct command *c = p->data;
    char why[AGENT_WHY] = "";
    /* A shutdown may kill the very command that has begun it. */
    if (signal && c->job->q.method == AGENT_POWER_ON)
        snprintf(why, sizeof why, "the command was killed, or ran for more than %d s",
                 COMMAND_MS / 1000);
    else if (status)
        snprintf(why, sizeof why,
                 "the command ended with status %d; the root process's log has its output",
                 (int)status);
    finish(c, why[0] ? VI_EIO : 0, why);
}

static void on_limit(uv_timer_t *t)
{
    const struct command *c = t->data;
    (void)kill(-c->process.pid, SIGKILL);
}

static void run(struct agent_job *j, const char *line)
{
    char host[sizeof j->q.host + 16];
    char *env[] = {"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                   j->q.host[0] ? host : NULL, NULL};
    char *args[] = {"sh", "-c", (char *)(uintptr_t)line, NULL};
    uv_stdio_container_t log = {.flags = UV_INHERIT_FD, .data.fd = 2};
    uv_stdio_container_t io[] = {{.flags = UV_IGNORE}, log, log};
    uv_process_options_t o = {.exit_cb = on_ended,
                              .file = "/bin/sh",
                              .args = args,
                              .env = env,
                              .cwd = "/",
                              .flags = UV_PROCESS_DETACHED,
                              .stdio_count = 3,
                              .stdio = io};
    struct command *c = j->a->commands < COMMANDS_MOST ? calloc(1, sizeof *c) : NULL;
    int err;
    if (!c) {
        agent_answer(j, VI_EAGAIN,
                     j->a->commands < COMMANDS_MOST ? "out of memory"
                                                    : "too many commands are running already");
        return;
    }
    snprintf(host, sizeof host, "VIOLIN_HOST=%s", j->q.host);
    j->a->commands++;
    c->job = j;
    c->handles = 2;
    uv_timer_init(&j->a->loop, &c->limit);
    err = uv_spawn(&j->a->loop, &c->process, &o);
    c->process.data = c->limit.data = c;
    if (err) {
        finish(c, VI_EIO, uv_strerror(err));
        return;
    }
    uv_timer_start(&c->limit, on_limit, COMMAND_MS, 0);
    /* The command may itself be waiting for the agent's end. */
    uv_unref((uv_handle_t *)&c->process);
    uv_unref((uv_handle_t *)&c->limit);
}

/* Somebody may have started a guest with `xl` since the peer has looked. */
static void on_listed(void *arg, int err, const struct hv_guest *guests, unsigned n)
{
    struct agent_job *j = arg;
    (void)guests;
    if (err)
        agent_answer(j, err, "the hypervisor does not tell whether this host has guests");
    else if (n)
        agent_answer(j, VI_ESTATE, "this host has guests");
    else
        run(j, j->a->options->power_off);
}

static void power_off(struct agent_job *j)
{
    struct hypervisor *h = j->a->hv;
    if (!j->a->options->power_off)
        agent_answer(j, VI_EREFUSED,
                     "the root process was started with `sleep` off: restart the service");
    else if (!h || h->ops->list(h, on_listed, j))
        on_listed(j, VI_EAGAIN, NULL, 0);
}

static void arm_card(struct agent_job *j)
{
    uint8_t mac[6];
    if (!j->a->options->arms_card ||
        !agent_card_find("/sys/class/net", j->q.iface, agent_card_ethtool, mac)) {
        agent_answer(j, VI_EUNSUPPORTED, "no network interface there can listen for Wake-on-LAN");
        return;
    }
    agent_result(j, &link_card, mac, -1);
}

void agent_power(struct agent_job *j)
{
    if (j->q.method == AGENT_POWER_OFF)
        power_off(j);
    else if (j->q.method == AGENT_POWER_CARD)
        arm_card(j);
    else if (j->a->options->power_on)
        run(j, j->a->options->power_on);
    else
        agent_answer(j, VI_EREFUSED,
                     "the root process was started without `power-on`: restart the service");
}
