/* Watches the host's requests to freeze in xenstore, and answers them. Unlike store.c, it waits
 * for each reply. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "deploy/guest/agent/freeze.h"

#include <xen/io/xs_wire.h>

#define TOKEN "freeze"

struct message {
    struct xsd_sockmsg head;
    char body[XENSTORE_PAYLOAD_MAX];
};

static struct store store;
static bool has_changed; /* since the request was last read */

static _Noreturn void fail(const char *why)
{
    agent_log("%s", why);
    exit(1);
}

static bool is_readable(int ms)
{
    return poll(&(struct pollfd){.fd = store.fd, .events = POLLIN}, 1, ms) > 0;
}

static void read_all(void *into, size_t len)
{
    for (size_t have = 0; have < len;) {
        ssize_t n = is_readable(-1) ? read(store.fd, (char *)into + have, len - have) : -1;

        if (n > 0)
            have += (size_t)n;
        else if (!n || (errno != EAGAIN && errno != EINTR))
            fail("xenstore no longer answers");
    }
}

static void receive(struct message *m)
{
    read_all(&m->head, sizeof m->head);
    if (m->head.len > sizeof m->body)
        fail("xenstore's answer is too long");
    read_all(m->body, m->head.len);
    has_changed |= m->head.type == XS_WATCH_EVENT;
}

/* Leaves the reply in *m. False: that is an error. */
static bool call(struct message *m, uint32_t type, const char *node, const char *value, size_t len)
{
    size_t at = strlen(node) + 1;

    m->head = (struct xsd_sockmsg){.type = type, .len = (uint32_t)(at + len)};
    memcpy(m->body, node, at);
    memcpy(m->body + at, value, len);
    if (write(store.fd, m, sizeof m->head + m->head.len) < 0)
        fail("xenstore no longer answers");

    do
        receive(m);
    while (m->head.type == XS_WATCH_EVENT);
    return m->head.type == type;
}

void requests_open(void)
{
    struct message m;

    if (!store_open(&store) || !call(&m, XS_WATCH, QUIESCE_REQUEST, TOKEN, sizeof TOKEN))
        fail("/dev/xen/xenbus can't be used: run this as root in a Xen guest");
}

bool requests_await(int64_t until)
{
    struct message m;

    for (int64_t left; (left = until - freeze_now()) > 0;) {
        if (has_changed)
            return true;
        if (is_readable(left < INT_MAX ? (int)left : INT_MAX))
            receive(&m);
    }
    return false;
}

struct quiesce_node requests_read(void)
{
    struct message m;

    has_changed = false;
    bool exists = call(&m, XS_READ, QUIESCE_REQUEST, "", 0);
    return quiesce_parse(m.body, exists ? m.head.len : 0);
}

/* If xenstore refuses it, the host goes on without a freeze. */
static void write_node(const char *node, const char *text)
{
    struct message m;

    (void)call(&m, XS_WRITE, node, text, strlen(text));
}

void requests_answer(enum quiesce_word word, uint32_t number)
{
    char text[QUIESCE_TEXT];

    write_node(QUIESCE_ANSWER, quiesce_format((struct quiesce_node){word, number}, text));
}

void requests_note(const struct quiesce_note *note)
{
    char text[QUIESCE_NOTE_TEXT];

    write_node(QUIESCE_NOTE, quiesce_note_format(note, text));
}

void requests_withdraw(void)
{
    if (!store_open(&store))
        return;
    write_node(QUIESCE_NOTE, "");
    requests_answer(QUIESCE_NOTHING, 0);
}
