/* See wire.h. */
#include "peer/daemon/replicas/wire.h"

#include "peer/base/store.h"
#include "peer/base/text.h"
#include "peer/daemon/net/net.h"
#include "peer/daemon/replicas/schedule.h"

#define CODE_MOST    255
#define EVERY_MOST_S (SCHEDULE_MOST_DAYS * 24 * 3600)

/* clang-format off */
static const struct codec guest_codec = CODEC(replica_guest, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(replica_guest, uuid),
    F_BYTES(replica_guest, likeness),
    F_NAME(replica_guest, name, vi_text_is_printable),
    F_ANY(replica_guest, epoch),
    F_BOOL(replica_guest, runs),
    F_LATER));

const struct codec replica_question_codec = CODEC(replica_question, CALL_BODY_MAX, F_TUPLE(
    F_UINT(replica_question, verb, REPLICA_FORGET),
    F_BYTES(replica_question, env),
    F_BYTES(replica_question, guest),
    F_BYTES(replica_question, round),
    F_UINT(replica_question, offset, POINT_DESCRIPTION_MAX),
    F_ANY(replica_question, bandwidth),
    F_LATER));

const struct codec replica_answer_codec = CODEC(replica_answer, CALL_BODY_MAX, F_TUPLE(
    F_UINT(replica_answer, code, CODE_MOST),
    F_NAME(replica_answer, why, vi_text_is_printable),
    F_LIST(replica_answer, guest, n_guests, F_STRUCT(replica_answer, guest[0], guest_codec)),
    F_BOOL(replica_answer, is_from_home),
    F_ANY(replica_answer, n_hosts),
    F_UINT(replica_answer, total, POINT_DESCRIPTION_MAX),
    F_BIN(replica_answer, piece, n),
    F_BOOL(replica_answer, is_taken),
    F_UINT(replica_answer, consistency, CONSISTENCY_OFF),
    F_LATER));

const struct codec point_description_codec =
    CODEC(point_description, POINT_DESCRIPTION_MAX, F_TUPLE(
        F_STRUCT(point_description, guest, guest_codec),
        F_TEXT(point_description, manifest),
        F_TEXT(point_description, file),
        F_LATER));

const struct codec point_row_codec = CODEC(point_row, STORE_RECORD_MAX, F_TUPLE(
    F_VERSION(1),
    F_TEXT(point_row, label.name),
    F_STRUCT(point_row, label.guest, guest_codec),
    F_UINT(point_row, label.consistency, CONSISTENCY_OFF),
    F_BYTES(point_row, label.source),
    F_TEXT(point_row, label.source_name),
    F_STRUCT(point_row, description, point_description_codec),
    F_LATER));

const struct codec replication_record_codec =
    CODEC(replication_record, REPLICATION_RECORD_MAX, F_TUPLE(
        F_VERSION(1),
        F_BYTES(replication_record, env),
        F_TEXT(replication_record, name),
        F_TEXT(replication_record, home),
        F_RANGE(replication_record, every_s, SCHEDULE_LEAST_S, EVERY_MOST_S),
        F_TUPLE(F_EACH(replication_record, keep.count,
            F_UINT(replication_record, keep.count[0], RETENTION_MOST))),
        F_UINT(replication_record, quota, INT64_MAX / DISK_SECTOR),
        F_BOOL(replication_record, is_stopped),
        F_BOOL(replication_record, is_removed),
        F_BIN(replication_record, definition, definition_len),
        F_LIST(replication_record, gone, n_gone, F_TUPLE(
            F_BYTES(replication_record, gone[0].replica),
            F_RANGE(replication_record, gone[0].since, 1, INT64_MAX))),
        F_LATER));
/* clang-format on */
