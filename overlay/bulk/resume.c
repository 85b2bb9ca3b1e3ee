/* A new connection for a stream whose last one broke. Its purpose is a mark and the token of that
 * stream's first handshake. Once it is open, both ends give it to their old threads. */
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "overlay/bulk/internal.h"
#include "peer/base/err.h"

static const uint8_t MARK[BULK_RESUME_PURPOSE - STREAM_TOKEN] = "resumes";

void bulk_resume_purpose(const struct bulk *old, uint8_t purpose[BULK_RESUME_PURPOSE])
{
    memcpy(purpose, MARK, sizeof MARK);
    memcpy(purpose + sizeof MARK, old->token, STREAM_TOKEN);
}

void bulk_continues(struct bulk *b, struct bulk *old)
{
    b->continues = old;
    stream_wish(b->stream, STREAM_RESUMABLE);
}

void bulk_stays_broken(struct bulk *b)
{
    if (b->carrier.broken)
        bulk_finish(b, 0, NULL);
}

static bool is_resume_purpose(const uint8_t *purpose, size_t len)
{
    return len == BULK_RESUME_PURPOSE && memcmp(purpose, MARK, sizeof MARK) == 0;
}

static struct bulk *find(const struct bulk_server *s, const struct vi_id *peer,
                         const uint8_t *purpose)
{
    struct bulk *b;

    LIST_FOREACH (b, &s->streams, link)
        if (b->carried && !b->finished && stream_form(b->stream) == STREAM_RESUMABLE &&
            vi_id_equal(&b->from, peer) &&
            sodium_memcmp(b->token, purpose + sizeof MARK, STREAM_TOKEN) == 0)
            return b;
    return NULL;
}

bool bulk_server_resumes(const struct bulk_server *s, const struct vi_id *peer,
                         const uint8_t *purpose, size_t len)
{
    return is_resume_purpose(purpose, len) && find(s, peer, purpose);
}

static bool hand_over(struct bulk *b, struct bulk *old)
{
    int tcp;

    if (!old || old->finished || stream_form(b->stream) != STREAM_RESUMABLE ||
        (tcp = bulk_copy_socket(b)) < 0)
        return false;
    if (!carrier_resume(&old->carrier, b->stream, tcp)) {
        close(tcp);
        return false;
    }
    old->stream = b->stream;
    b->stream = NULL;
    bulk_follow_rate(old);
    return true;
}

bool bulk_resumed(struct bulk *b, const struct stream_event *ev)
{
    if (b->sending ? !b->continues : !is_resume_purpose(ev->data, ev->len))
        return false;
    if (hand_over(b, b->sending ? b->continues : find(b->server, &ev->peer, ev->data)))
        bulk_finish(b, 0, "handed over");
    else
        bulk_finish(b, VI_EREFUSED, "the stream can't go on");
    return true;
}
