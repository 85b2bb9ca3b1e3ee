/* Runs the programs of Open vSwitch. See ovs.h. */
#include "peer/agent/ovs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VLAN_MAX     4094
#define RUNNING_MOST 16
#define TIMEOUT      "--timeout=10" /* seconds */

struct program {
    uv_process_t process;
    agent_ovs_done *done;
    void *arg;
};

static unsigned running;

bool agent_ovs_bridge_read(struct agent_ovs_bridge *b, const char *text)
{
    size_t n = strcspn(text, ".");
    const char *digits = text + n + (text[n] != '\0');
    unsigned long vlan = strtoul(digits, NULL, 10);

    snprintf(b->name, sizeof b->name, "%.*s", (int)n, text);
    b->vlan = vlan <= VLAN_MAX ? (unsigned)vlan : 0;
    return !text[n] || (b->vlan && !digits[strspn(digits, "0123456789")]);
}

static void on_closed(uv_handle_t *h)
{
    running--;
    free(h->data);
}

static void on_ended(uv_process_t *process, int64_t status, int signal)
{
    const struct program *p = process->data;
    if (p->done)
        p->done(p->arg, !status && !signal);
    uv_close((uv_handle_t *)process, on_closed);
}

static void run(uv_loop_t *loop, const char **args, agent_ovs_done *done, void *arg)
{
    uv_stdio_container_t io[] = {
        {.flags = UV_IGNORE}, {.flags = UV_IGNORE}, {.flags = UV_INHERIT_FD, .data.fd = 2}};
    uv_process_options_t o = {.exit_cb = on_ended,
                              .file = args[0],
                              .args = (char **)(uintptr_t)args,
                              .cwd = "/",
                              .stdio_count = 3,
                              .stdio = io};
    struct program *p = running < RUNNING_MOST ? calloc(1, sizeof *p) : NULL;
    int err;
    if (!p) {
        if (done)
            done(arg, false);
        return;
    }

    running++;
    p->done = done;
    p->arg = arg;
    err = uv_spawn(loop, &p->process, &o);
    p->process.data = p;
    if (err)
        on_ended(&p->process, err, 0);
}

void agent_ovs_port(uv_loop_t *loop, const char *port, const struct agent_ovs_bridge *b,
                    agent_ovs_done *done, void *arg)
{
    char tag[16];
    const char *args[] = {"ovs-vsctl",
                          TIMEOUT,
                          "--",
                          "--if-exists",
                          "del-port",
                          port,
                          b ? "--" : NULL,
                          "add-port",
                          b ? b->name : NULL,
                          port,
                          b && b->vlan ? tag : NULL,
                          NULL};
    snprintf(tag, sizeof tag, "tag=%u", b ? b->vlan : 0);
    run(loop, args, done, arg);
}

void agent_ovs_forget(uv_loop_t *loop, const struct agent_ovs_bridge *b)
{
    const char *args[] = {"ovs-appctl", TIMEOUT, "fdb/flush", b->name, NULL};
    run(loop, args, NULL, NULL);
}
