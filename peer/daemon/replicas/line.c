/* The calls and the streams between the two ends of a round. The streams are those of a disk's
 * migration, and no daemon reads them. */
#include <stdio.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/daemon/replicas/internal.h"

#define LABEL    "replica"
#define WAY_AT   VI_ID_SIZE
#define LABEL_AT (WAY_AT + 1)

/* ---- calls ---- */

static const char *words_for(int err)
{
    switch (err) {
    case VI_ETIMEDOUT:
    case VI_EUNSUPPORTED: return call_failure_text(err);
    case VI_EREFUSED: return "refuses this host";
    default: return "gives an answer that can't be read";
    }
}

void replica_read_answer(struct daemon *d, const struct vi_id *from, int err, const uint8_t *body,
                         size_t len, struct replica_answer *a)
{
    if (!err)
        err = decode_as(replica_answer, a, body, len);
    if (!err && a->code && !a->why[0])
        err = VI_EPROTO;
    if (!err)
        return;

    *a = (struct replica_answer){.code = (unsigned)-err};
    snprintf(a->why, sizeof a->why, "%s %s", net_member_name(d, from), words_for(err));
}

int replica_ask(struct daemon *d, const struct vi_id *host, const struct replica_question *q,
                call_done *done, void *arg)
{
    uint8_t body[CALL_BODY_MAX], answer[CALL_BODY_MAX];
    size_t len = codec_encode_fitting(&replica_question_codec, q, body, sizeof body);

    if (!vi_id_equal(host, &d->me.id))
        return calls_ask(d->calls, daemon_now(), host, CALL_REPLICA, body, len, done, arg);

    int n = replicas_answer(d, host, body, len, answer);
    if (done)
        done(arg, n < 0 ? n : 0, answer, (size_t)n);
    return 0;
}

/* ---- streams ---- */

static void on_ended(void *line, enum disk_way way, int err, const char *why)
{
    struct disk_line *l = line;
    (void)way;

    if (err && err != VI_ECANCELED)
        vi_log(VI_LOG_INFO, "replica", "a stream has ended early: %s", why);
    --*l->refs;
}

/* It isn't compressed, for a standby's reason: see struct disk_line. */
void replica_line_init(struct disk_line *l, struct daemon *d, const struct vi_id *peer,
                       const struct vi_id *round, unsigned *refs)
{
    *l = (struct disk_line){.d = d, .peer = *peer, .resumes = true, .ended = on_ended, .arg = l};
    l->refs = refs;
    disk_line_init(l, round, LABEL, sizeof LABEL);
}

/* An agent may be busy for minutes. The receiver's questions show that the link works. */
int replica_line_dial(struct disk_line *l, char *why, size_t cap)
{
    int err = disk_line_dial(l, why, cap);

    for (unsigned i = 0; i < DISK_WAYS; i++)
        if (l->stream[i].dial)
            net_dial_allow_silence(l->stream[i].dial, BULK_SILENCE_MAX);
    return err;
}

static struct disk_line *awaiting(struct daemon *d, const struct vi_id *from,
                                  const uint8_t *purpose)
{
    struct vi_id round;

    memcpy(round.b, purpose, VI_ID_SIZE);
    if (purpose[WAY_AT] == DISK_DATA)
        return round_awaiting(d, from, &round);
    return purpose[WAY_AT] == DISK_REPLIES ? offer_awaiting(d, from, &round) : NULL;
}

bool replicas_expect(struct daemon *d, const struct vi_id *from, const uint8_t *purpose, size_t len)
{
    return len == LABEL_AT + sizeof LABEL && !memcmp(purpose + LABEL_AT, LABEL, sizeof LABEL) &&
           awaiting(d, from, purpose);
}

/* Each end gives the line to its agent in its next turn. */
int replicas_stream(struct daemon *d, const struct vi_id *from, const uint8_t *purpose,
                    bulk_done **done, void **done_arg)
{
    struct disk_line *l = awaiting(d, from, purpose);
    char why[REPLICA_WHY];

    if (!l->source && replica_line_dial(l, why, sizeof why))
        return -1;

    int fd = disk_line_let_in(l, (enum disk_way)purpose[WAY_AT], done, done_arg);
    if (fd >= 0)
        bulk_server_allow_silence(net_bulk(d), *done_arg, BULK_SILENCE_MAX);
    return fd;
}
