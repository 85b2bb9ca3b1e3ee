/* Holds what other hosts send against the table of senders.h. */
#include "peer/daemon/net/internal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/daemon/net/senders.h"

static bool passes(struct daemon *d, const struct vi_id *from, unsigned who, const char *what,
                   unsigned number)
{
    struct mesh_peer_info p;
    bool known = mesh_peer_find(mesh_io_core(d->mesh), from, &p) && p.has_cert, may;

    if (known && net_ours(d, p.cert))
        may = who & SENDER_MEMBER;
    else
        may = known && d->net->hooks->foreign.sender(d, from, p.cert, who) & who;

#ifdef VIOLIN_FAULTS
    if (getenv("VIOLIN_SENDS"))
        vi_log(VI_LOG_INFO, "gate", "%s %u of %s %s", what, number, ID_TEXT_OF(from),
               may ? "passes" : "is refused");
#else
    (void)what, (void)number;
#endif
    return may;
}

bool net_gate_channel(struct daemon *d, const struct vi_id *from, unsigned channel)
{
    return passes(d, from, senders_of_channel(channel), "channel", channel);
}

/* For tests/net/test_refusals.py: the file that VIOLIN_CALLS_FAIL names says what all calls get. */
static int injected_error(void)
{
#ifdef VIOLIN_FAULTS
    const char *path = getenv("VIOLIN_CALLS_FAIL");
    char word[16];

    if (path && file_read_text(path, word, sizeof word))
        return strcmp(word, "unknown") ? VI_EREFUSED : VI_EUNSUPPORTED;
#endif
    return 0;
}

/* Only a member is told that this host doesn't know a call: see call_failure_text(). */
int net_gate_call(struct daemon *d, const struct vi_id *from, unsigned method)
{
    unsigned who = senders_of_call(method);

    if (passes(d, from, who, "call", method))
        return injected_error();
    return !who && net_is_member(d, from) ? VI_EUNSUPPORTED : VI_EREFUSED;
}

/* For tests/net/test_senders.py: sends one of every kind to the host that the file VIOLIN_SENDS
 * names, whenever that file appears. */
void net_gate_turn(struct daemon *d)
{
#ifdef VIOLIN_FAULTS
    enum { CHANNELS = 10, CALLS = 64 };
    const char *path = getenv("VIOLIN_SENDS");
    char text[VI_ID_TEXT] = "";
    struct vi_id to;

    if (!path || !file_read_text(path, text, sizeof text))
        return;
    bool named = !vi_id_parse(&to, text);
    unlink(path);

    for (unsigned i = 0; named && i < CALLS; i++)
        calls_tell(d->calls, &to, i, (const uint8_t *)"", 1);
    for (unsigned i = CHANNELS; named && i-- > 0;)
        (void)net_send(d, &to, i, "", 1);
#else
    (void)d;
#endif
}
