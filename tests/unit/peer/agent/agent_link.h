/* Does what the supervisor does for an agent: gives it one end of a link to a peer. */
#ifndef TESTS_AGENT_LINK_H
#define TESTS_AGENT_LINK_H

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/link/link.h"
#include "tests/unit/unit.h"

/* control is the supervisor's end of the agent's control channel. Returns the peer's end of the new
 * link, which belongs to the caller. */
static inline int agent_link_handed(int control)
{
    int fds[2];
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof(int))];
    } c;
    uint8_t bytes[32];
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    link_write_notification(&w, "peer");
    vi_write_nil(&w);
    struct iovec iov = {bytes, w.len};
    struct msghdr m = {
        .msg_iov = &iov, .msg_iovlen = 1, .msg_control = &c, .msg_controllen = sizeof c.space};
    assert_int_equal(link_pair(fds), 0);
    memset(&c, 0, sizeof c);
    c.head.cmsg_level = SOL_SOCKET;
    c.head.cmsg_type = SCM_RIGHTS;
    c.head.cmsg_len = CMSG_LEN(sizeof(int));
    memcpy(CMSG_DATA(&c.head), &fds[0], sizeof(int));
    assert_true(sendmsg(control, &m, 0) > 0);
    close(fds[0]);
    return fds[1];
}

#endif
