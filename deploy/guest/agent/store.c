/* Talks to xenstore through the kernel's xenbus device, which takes one request for each write.
 * The kernel sends it later, from a buffer that the next write would overwrite. So each request
 * waits for the answer to the one before. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"

#include <xen/io/xs_wire.h>

#define REPORT_NODE "data/violin"
#define LIMIT_NODE  "data/violin-limit"
#define FLAGS       (O_RDWR | O_NONBLOCK | O_CLOEXEC)

bool store_open(struct store *s)
{
    s->fd = open("/dev/xen/xenbus", FLAGS);
    if (s->fd < 0)
        s->fd = open("/proc/xen/xenbus", FLAGS);
    if (s->fd < 0 && !mount("xenfs", "/proc/xen", "xenfs", 0, NULL))
        s->fd = open("/proc/xen/xenbus", FLAGS);
    return s->fd >= 0;
}

/* Its type serves as its id, which the answer repeats even if it is an error. */
static bool request(struct store *s, uint32_t type, const char *node, const struct hv_report *r)
{
    struct {
        struct xsd_sockmsg head;
        char body[sizeof LIMIT_NODE + HV_REPORT_MAX];
    } m = {.head = {.type = type, .req_id = type, .len = (uint32_t)strlen(node) + 1}};

    memcpy(m.body, node, m.head.len);
    if (r)
        m.head.len += (uint32_t)hv_report_format(r, m.body + m.head.len);
    s->waits = write(s->fd, &m, sizeof m.head + m.head.len) > 0;
    return s->waits;
}

bool store_report(struct store *s, const struct hv_report *r)
{
    return !s->waits && request(s, XS_WRITE, REPORT_NODE, r);
}

bool store_listen(struct store *s)
{
    struct xsd_sockmsg head;
    ssize_t n = read(s->fd, s->answers + s->len, sizeof s->answers - s->len);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR);

    for (s->len += (size_t)n; s->len >= sizeof head;) {
        memcpy(&head, s->answers, sizeof head);
        if (head.len > s->len - sizeof head)
            break;

        s->waits = false;
        if (head.req_id == XS_WRITE) {
            (void)request(s, XS_READ, LIMIT_NODE, NULL);
        } else if (head.type == XS_READ) {
            s->offer = memory_offer_parse(s->answers + sizeof head, head.len);
        } else { /* there is none after a migration, until the new host has made one */
            s->offer = (struct memory_offer){.expires = true};
        }
        s->len -= sizeof head + head.len;
        memmove(s->answers, s->answers + sizeof head + head.len, s->len);
    }
    return true;
}
