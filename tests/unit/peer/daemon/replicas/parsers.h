/* What must hold for any input of the replicas' parsers. The fuzz target shares it. */
#ifndef TESTS_REPLICAS_PARSERS_H
#define TESTS_REPLICAS_PARSERS_H

#include <string.h>
#include <sys/param.h>

#include "peer/daemon/replicas/wire.h"
#include "xen/disks/host/points/wire.h"

#define SOME_SECTORS ((uint64_t)4097)

static inline bool retention_is_sound(const uint8_t *data, size_t size)
{
    char text[RETENTION_TEXT] = "";
    struct retention read, again;

    memcpy(text, data, MIN(size, sizeof text - 1));
    if (!retention_parse(&read, text))
        return true;
    return retention_parse(&again, retention_format(&read, text)) &&
           !memcmp(&read, &again, sizeof read);
}

static inline bool record_is_sound(const uint8_t *data, size_t size)
{
    const uint64_t end = SOME_SECTORS * DISK_SECTOR;
    uint8_t again[ROUND_HEAD];
    struct round_record r;

    if (size < ROUND_HEAD || round_record_decode(&r, data, SOME_SECTORS))
        return true;

    bool is_piece = r.kind == ROUND_HASHES || r.kind == ROUND_BLANK || r.kind == ROUND_ANSWER;
    bool is_inside = r.length <= ROUND_PIECE && r.offset <= end - r.length;
    round_record_encode(again, &r);
    return !memcmp(again, data, ROUND_HEAD) && round_record_brings(&r) <= ROUND_BRINGS &&
           (!is_piece || is_inside);
}

static inline bool messages_are_sound(const uint8_t *data, size_t size)
{
    struct point_row row;
    struct replication_record schedule;
    struct replica_question question;
    struct replica_answer answer;
    struct disk_point point;

    (void)decode_as(point_row, &row, data, size);
    (void)decode_as(point_description, &row.description, data, size);
    (void)decode_as(replication_record, &schedule, data, size);
    (void)decode_as(replica_question, &question, data, size);
    (void)decode_as(replica_answer, &answer, data, size);
    (void)decode_as(disk_point, &point, data, size);
    return answer.total <= POINT_DESCRIPTION_MAX && answer.n <= REPLICA_PIECE &&
           answer.n_guests <= REPLICA_PAGE && point.n <= BACKUP_DISKS_MAX && point.way < POINT_WAYS;
}

static inline bool replica_parsers_are_sound(const uint8_t *data, size_t size)
{
    return retention_is_sound(data, size) && record_is_sound(data, size) &&
           messages_are_sound(data, size);
}

#endif
