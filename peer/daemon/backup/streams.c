/* Connects a command with an agent. The command gives up a connection to the control socket for
 * that. On one host the agent gets that very socket, and between two hosts a bulk stream carries
 * its bytes. The daemons read none of them.
 *
 * A stream's id is random, and only hosts that the command has told it know it. */
#include "peer/daemon/backup/internal.h"

#include <string.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "peer/daemon/federation/abroad.h"

#define LABEL   "violin backup"
#define PURPOSE (sizeof LABEL + VI_ID_SIZE)

static void on_stream_end(void *arg, int err, const char *why, uint64_t bytes)
{
    (void)arg, (void)bytes;
    if (err)
        vi_log(VI_LOG_INFO, "backup", "a stream has ended early: %s", why);
}

/* ---- sending ---- */

static void on_sent(void *arg, int err, const char *why, uint64_t bytes)
{
    on_stream_end(NULL, err, why, bytes);
    backup_job_free(arg);
}

/* Takes fd in every case. If the stream can't begin, the other end of fd sees it end. */
static void dial(struct backup_job *j, const struct vi_id *host, int fd)
{
    uint8_t purpose[PURPOSE] = LABEL;
    char why[160] = "";

    memcpy(purpose + sizeof LABEL, j->stream.b, VI_ID_SIZE);
    j->awaits++;
    j->to = *host;
    j->dial = net_dial(j->d, host, purpose, sizeof purpose, fd, 0, on_sent, j, why, sizeof why);
    if (j->dial)
        net_dial_allow_silence(j->dial, BULK_SILENCE_MAX);
    else
        on_sent(j, VI_EIO, why, 0);
}

/* NULL: the call has its error. */
static struct backup_job *sender(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                                 const struct vi_id *stream)
{
    struct cert home;
    if (!vi_id_equal(host, &d->me.id) && (net_is_member(d, host) || net_foreign(d, host, &home)))
        return backup_job_new(d, call, JOB_SENDS, stream);
    rpc_error(call, VI_EINVAL, "%s doesn't wait for this stream, or is no member",
              net_member_name(d, host));
    return NULL;
}

static int take_receiver(struct backup_job *j)
{
    int fd = j->fd;
    j->fd = -1;
    backup_job_free(j);
    return fd;
}

int backup_stream_to(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                     const struct vi_id *stream)
{
    struct backup_job *j = backup_job_find(d, JOB_RECEIVES, stream);
    int pair[2];

    if (j)
        return take_receiver(j);
    if (!(j = sender(d, call, host, stream)))
        return -1;
    if (bulk_pair(pair)) {
        rpc_error(call, VI_EIO, "%s can't open another stream", d->me.name);
        backup_job_free(j);
        return -1;
    }
    dial(j, host, pair[1]);
    return pair[0];
}

/* ---- receiving ---- */

static struct backup_job *planned(struct daemon *d, const struct vi_id *stream)
{
    struct backup_job *j = backup_job_find(d, JOB_RESTORES, stream);
    return j && j->phase == RESTORE_PLANNED ? j : NULL;
}

static struct backup_job *expecting(struct daemon *d, const uint8_t *purpose)
{
    struct vi_id stream;
    memcpy(stream.b, purpose + sizeof LABEL, VI_ID_SIZE);
    struct backup_job *j = backup_job_find(d, JOB_RECEIVES, &stream);
    return j ? j : planned(d, &stream);
}

bool backup_expects(struct daemon *d, const struct vi_id *from, const uint8_t *purpose, size_t len)
{
    const struct backup_job *j =
        len == PURPOSE && !memcmp(purpose, LABEL, sizeof LABEL) ? expecting(d, purpose) : NULL;
    return j &&
           (net_is_member(d, from) || (j->role == JOB_RECEIVES && abroad_has_host(d, NULL, from)));
}

int backup_stream(struct daemon *d, const uint8_t *purpose, bulk_done **done, void **done_arg)
{
    struct backup_job *j = expecting(d, purpose);
    int pair[2];

    *done = on_stream_end;
    *done_arg = d->backups;
    bulk_server_allow_silence(net_bulk(d), d->backups, BULK_SILENCE_MAX);
    if (j->role == JOB_RECEIVES)
        return take_receiver(j);
    if (bulk_pair(pair))
        return -1;
    backup_restore_from(j, pair[1]);
    return pair[0];
}

/* ---- the method ---- */

void backup_do_stream(struct daemon *d, struct rpc_call *call)
{
    struct backup_job *j = NULL;
    struct vi_id stream, to;
    if (!backup_param_id(call, "stream", true, &stream) || !backup_param_id(call, "to", false, &to))
        return;

    if (vi_id_is_zero(&to))
        j = backup_job_new(d, call, JOB_RECEIVES, &stream);
    else if (!vi_id_equal(&to, &d->me.id) || !(j = planned(d, &stream)))
        j = sender(d, call, &to, &stream);
    if (!j)
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_id(w, "host_id", &d->me.id);
    int fd = rpc_end_and_take(call);
    if (fd < 0)
        return;
    if (j->role == JOB_RECEIVES)
        j->fd = fd;
    else if (j->role == JOB_SENDS)
        dial(j, &to, fd);
    else
        backup_restore_from(j, fd);
}
