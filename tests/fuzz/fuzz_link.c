/* Fuzz target: what an unprivileged peer may write to the agent and to the supervisor, and the
 * agent to the peer. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/common/link/request.h"
#include "peer/common/link/wire.h"
#include "peer/root/supervisor/notify.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct link_message m;
    struct agent_request q;
    struct hv_guest g;
    struct hv_host h;
    struct hv_event e;
    struct disk_info d;
    struct link_lost lost;
    if (link_decode(&m, data, size))
        return 0;
    if (!agent_request_decode(&q, &m) && agent_request_on_disk(&q) && q.method != AGENT_DISK_LIST &&
        (vi_id_is_zero(&q.disk) || q.path[0] == '.' || strstr(q.path, "..") ||
         q.sectors > DISK_SECTORS_MAX))
        abort();
    char text[NOTIFY_TEXT];
    if (notify_read(&m, text) != NOTIFY_NOTHING && strpbrk(text, "\n\r"))
        abort(); /* a second line would be an assignment of its own for systemd */
    struct vi_reader r = m.body;
    codec_read(&r, &link_guest, &g);
    r = m.body;
    codec_read(&r, &link_host, &h);
    r = m.body;
    codec_read(&r, &link_event, &e);
    r = m.body;
    codec_read(&r, &link_disk, &d);
    r = m.body;
    codec_read(&r, &link_lost, &lost);
    return 0;
}
