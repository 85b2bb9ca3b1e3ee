/* Runs the programs of Open vSwitch. See ovs.h. */
#include "peer/root/agent/bridges/ovs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define VLAN_MAX    4094
#define QUEUED_MOST 512
#define WORDS_MOST  12
#define WORD        40
#define TIMEOUT     "--timeout=10" /* seconds */

struct program {
    STAILQ_ENTRY(program) link;
    uv_process_t process;
    uv_loop_t *loop;
    char words[WORDS_MOST][WORD]; /* the first empty one ends them */
    int out;                      /* for its standard output; -1: none */
    agent_ovs_done *done;
    void *arg;
};

/* One runs at a time, so that a port isn't removed after it has been added again. */
static STAILQ_HEAD(, program) queue = STAILQ_HEAD_INITIALIZER(queue);
static unsigned queued;

bool agent_ovs_bridge_read(struct agent_ovs_bridge *b, const char *text)
{
    size_t n = strcspn(text, ".");
    const char *digits = text + n + (text[n] != '\0');
    unsigned long vlan = strtoul(digits, NULL, 10);

    snprintf(b->name, sizeof b->name, "%.*s", (int)n, text);
    b->vlan = vlan <= VLAN_MAX ? (unsigned)vlan : 0;
    return !text[n] || (b->vlan && !digits[strspn(digits, "0123456789")]);
}

static void run_first(void);

static void on_closed(uv_handle_t *h)
{
    STAILQ_REMOVE_HEAD(&queue, link);
    free(h->data);
    if (--queued)
        run_first();
}

static void on_ended(uv_process_t *process, int64_t status, int signal)
{
    const struct program *p = process->data;
    if (p->done)
        p->done(p->arg, !status && !signal);
    uv_close((uv_handle_t *)process, on_closed);
}

static void run_first(void)
{
    struct program *p = STAILQ_FIRST(&queue);
    char *args[WORDS_MOST] = {NULL};
    uv_stdio_container_t io[] = {
        {.flags = UV_IGNORE},
        {.flags = p->out < 0 ? UV_IGNORE : UV_INHERIT_FD, .data.fd = p->out},
        {.flags = UV_INHERIT_FD, .data.fd = 2}};
    uv_process_options_t o = {.exit_cb = on_ended,
                              .file = p->words[0],
                              .args = args,
                              .cwd = "/",
                              .stdio_count = 3,
                              .stdio = io};
    int err;

    for (unsigned i = 0; p->words[i][0]; i++)
        args[i] = p->words[i];
    err = uv_spawn(p->loop, &p->process, &o);
    p->process.data = p;
    if (err)
        on_ended(&p->process, err, 0);
}

/* Is the same to be run last already, and not yet begun? */
static bool is_last(const struct program *p)
{
    const struct program *q, *last = NULL;

    STAILQ_FOREACH (q, &queue, link)
        last = q;
    return queued > 1 && !memcmp(last->words, p->words, sizeof p->words);
}

static void run(uv_loop_t *loop, const char **args, int out, agent_ovs_done *done, void *arg)
{
    struct program *p = queued < QUEUED_MOST ? calloc(1, sizeof *p) : NULL;
    if (!p) {
        if (done)
            done(arg, false);
        return;
    }

    *p = (struct program){.loop = loop, .out = out, .done = done, .arg = arg};
    for (unsigned i = 0; args[i]; i++)
        snprintf(p->words[i], WORD, "%s", args[i]);
    if (!done && is_last(p)) {
        free(p);
        return;
    }

    STAILQ_INSERT_TAIL(&queue, p, link);
    if (!queued++)
        run_first();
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
    run(loop, args, -1, done, arg);
}

void agent_ovs_forget(uv_loop_t *loop, const struct agent_ovs_bridge *b)
{
    const char *args[] = {"ovs-appctl", TIMEOUT, "fdb/flush", b->name, NULL};
    run(loop, args, -1, NULL, NULL);
}

/* A migration may wait for this, so its timeout is short. */
void agent_ovs_list_ports(uv_loop_t *loop, int out, agent_ovs_done *done, void *arg)
{
    const char *args[] = {"ovs-vsctl",   "--timeout=2",   "--format=csv",
                          "--data=bare", "--no-headings", "--columns=name,tag,trunks,vlan_mode",
                          "list",        "Port",          NULL};
    run(loop, args, out, done, arg);
}
