/* What must hold for any input of the replicas' parsers. The fuzz target shares it. */
#ifndef TESTS_REPLICAS_PARSERS_H
#define TESTS_REPLICAS_PARSERS_H

#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "peer/common/keeper/doubt.h"
#include "peer/daemon/replicas/wire.h"
#include "xen/disks/host/points/wire.h"
#include "xen/disks/store/points/catalog_slot.h"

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
    struct reader_record reader;

    (void)decode_as(point_row, &row, data, size);
    (void)decode_as(point_description, &row.description, data, size);
    (void)decode_as(replication_record, &schedule, data, size);
    (void)decode_as(replica_question, &question, data, size);
    (void)decode_as(replica_answer, &answer, data, size);
    (void)decode_as(disk_point, &point, data, size);
    (void)decode_as(reader_record, &reader, data, size);
    return answer.total <= POINT_DESCRIPTION_MAX && answer.n <= REPLICA_PIECE &&
           answer.n_guests <= REPLICA_PAGE && point.n <= BACKUP_DISKS_MAX && point.way < POINT_WAYS;
}

/* The input becomes the entry of a slot whose head is right, so that it gets past the hash. */
static inline bool slot_is_sound(const uint8_t *data, size_t size)
{
    uint8_t slot[CATALOG_SLOT];
    struct catalog_entry e;
    const uint32_t len = htole32((uint32_t)size);
    struct vi_id hash;

    (void)catalog_slot_decode(&e, data, size);
    if (size > CATALOG_SLOT - CATALOG_HEAD)
        return true;

    vi_id_hash(&hash, "violin catalog", data, size, NULL, 0);
    memcpy(mempcpy(mempcpy(slot, "violin#1", 8), &len, sizeof len), hash.b, VI_ID_SIZE);
    memcpy(slot + CATALOG_HEAD, data, size);
    if (catalog_slot_decode(&e, slot, CATALOG_HEAD + size))
        return true;

    for (unsigned i = 0; i < e.n_volumes; i++)
        if (strchr(e.volume[i].name, '/') || strncmp(e.volume[i].name, "violin.point-", 13) != 0)
            return false;
    return e.point.is_whole && e.note.len <= POINT_NOTE_MAX && e.n_volumes <= e.point.n;
}

/* A point's name goes into file names and onto terminals. */
static inline bool note_is_sound(const uint8_t *data, size_t size)
{
    struct noted_point n;

    if (noted_point_decode(&n, &(struct vi_id){{1}}, data, size))
        return true;
    return !strchr(n.row.label.name, '/') && !n.of.is_removed && n.of.env.b[0] == 1 &&
           n.of.keep.count[KEEP_NEWEST] > 0;
}

static inline bool doubts_are_sound(const uint8_t *data, size_t size)
{
    char options[HV_OPTIONS_MAX] = "";
    struct guest_doubt read, again;

    memcpy(options, data, MIN(size, sizeof options - 1));
    for (size_t pos = 0; guest_doubt_next(options, &pos, &read);) {
        char line[HV_OPTIONS_MAX] = "";

        if (!guest_doubt_add(line, &read) || !guest_doubt_next(line, &(size_t){0}, &again) ||
            again.n != read.n || memcmp(again.at, read.at, sizeof read.at) != 0)
            return false;
    }
    return true;
}

static inline bool replica_parsers_are_sound(const uint8_t *data, size_t size)
{
    return retention_is_sound(data, size) && record_is_sound(data, size) &&
           messages_are_sound(data, size) && slot_is_sound(data, size) &&
           note_is_sound(data, size) && doubts_are_sound(data, size);
}

#endif
