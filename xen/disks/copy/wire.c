/* The formats of a disk's copy: nbd's requests between the two hosts, and the device mapper's
 * tables and mirror status. See disk.h. Pure.
 *
 * nbd is used in its transmission phase with simple replies:
 * https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md */
#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "xen/disks/disk.h"

#define REQUEST_MAGIC 0x25609513
#define REPLY_MAGIC   0x67446698
#define ANSWER_MAGIC  0x5669416e /* Violin's own: the place of the error has an answer */

#define REGION_BYTES (DISK_REGION * DISK_SECTOR)

static uint32_t be32(const uint8_t *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return be32toh(v);
}

static uint64_t be64(const uint8_t *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return be64toh(v);
}

bool disk_sector_size_ok(uint64_t size, uint64_t sectors)
{
    return size >= DISK_SECTOR && size <= DISK_SECTOR_MAX && (size & (size - 1)) == 0 &&
           sectors % (size / DISK_SECTOR) == 0;
}

int disk_request_decode(struct disk_request *q, const uint8_t *data, uint64_t size)
{
    uint32_t type = be32(data + 4) & 0xffff;
    memset(q, 0, sizeof *q);
    if (be32(data) != REQUEST_MAGIC || (type > DISK_FLUSH && type < DISK_SECTOR_SIZE) ||
        type > DISK_HISTORY)
        return VI_EPROTO;
    q->command = (enum disk_command)type;
    q->flags = (uint16_t)(be32(data + 4) >> 16);
    memcpy(&q->handle, data + 8, sizeof q->handle);
    if (type == DISK_FLUSH || type == DISK_HISTORY)
        q->token = be64(data + 16);
    if (type == DISK_HISTORY) {
        q->length = be32(data + 24);
        return q->length < DISK_SECTOR ? 0 : VI_EPROTO;
    }
    if (type == DISK_DISCONNECT || type == DISK_FLUSH)
        return 0;
    if (type == DISK_SECTOR_SIZE) {
        q->length = be32(data + 24);
        return disk_sector_size_ok(q->length, size / DISK_SECTOR) ? 0 : VI_EPROTO;
    }
    q->offset = be64(data + 16);
    q->length = be32(data + 24);
    if (q->length == 0 || q->length > (type == DISK_ZEROS ? DISK_ZEROS_MAX : DISK_IO_MAX) ||
        q->offset > size || q->length > size - q->offset)
        return VI_EPROTO;
    return type == DISK_COMPARE && q->length != REGION_BYTES ? VI_EPROTO : 0;
}

size_t disk_request_brings(const struct disk_request *q)
{
    if (q->command == DISK_COMPARE)
        return (size_t)DISK_REGION_BLOCKS * DISK_HASH;
    return q->command == DISK_WRITE || q->command == DISK_HISTORY ? q->length : 0;
}

static void put_reply(uint8_t out[DISK_REPLY_SIZE], uint32_t magic, uint64_t handle, uint32_t value)
{
    uint32_t head[2] = {htobe32(magic), htobe32(value)};
    memcpy(out, head, sizeof head);
    memcpy(out + 8, &handle, sizeof handle); /* in the byte order in which it arrived */
}

void disk_reply_encode(uint8_t out[DISK_REPLY_SIZE], uint64_t handle, uint32_t error)
{
    put_reply(out, REPLY_MAGIC, handle, error);
}

void disk_answer_encode(uint8_t out[DISK_REPLY_SIZE], uint64_t handle, uint32_t answer)
{
    put_reply(out, ANSWER_MAGIC, handle, answer);
}

void disk_request_encode(uint8_t out[DISK_REQUEST_SIZE], const struct disk_request *q)
{
    uint32_t head[2] = {htobe32(REQUEST_MAGIC), htobe32((uint32_t)q->flags << 16 | q->command)},
             length = htobe32(q->length);
    uint64_t offset =
        htobe64(q->command == DISK_FLUSH || q->command == DISK_HISTORY ? q->token : q->offset);
    memcpy(out, head, sizeof head);
    memcpy(out + 8, &q->handle, sizeof q->handle);
    memcpy(out + 16, &offset, sizeof offset);
    memcpy(out + 24, &length, sizeof length);
}

int disk_reply_decode(const uint8_t *data, uint64_t *handle)
{
    memcpy(handle, data + 8, sizeof *handle);
    if (be32(data) == ANSWER_MAGIC)
        return 0;
    return be32(data) != REPLY_MAGIC ? VI_EPROTO : be32(data + 4) ? VI_EIO : 0;
}

uint32_t disk_reply_answer(const uint8_t *data)
{
    return be32(data + 4);
}

/* For example "2 254:1 43:0 3072/3072 1 AA 1 core". Each leg has a letter: A if it works, R if only
 * a read has failed. */
int disk_mirror_status_parse(struct disk_mirror_status *s, const char *text)
{
    uint64_t in_sync, regions;
    unsigned legs, marks;
    char state[8] = "";
    memset(s, 0, sizeof *s);
    if (sscanf(text, "%u %*u:%*u %*u:%*u %" SCNu64 "/%" SCNu64 " %u %7s", &legs, &in_sync, &regions,
               &marks, state) != 5 ||
        legs != 2 || marks != 1 || strlen(state) != 2 || in_sync > regions || regions == 0)
        return VI_EPROTO;
    s->own_failed = state[0] != 'A';
    s->own_write_failed = s->own_failed && state[0] != 'R';
    s->other_failed = state[1] != 'A';
    return 0;
}

static const char *after_words(const char *text, unsigned n)
{
    while (n-- > 0 && text)
        if ((text = strchr(text, ' ')) != NULL)
            text++;
    return text;
}

/* A mirror's table begins with its log, which may have a device of its own: the log's kind, how
 * many words follow, and these. Then come the number of legs and the legs, as in
 * "disk 2 7:1 64 2 7:0 0 43:0 0". The other tables begin with the device. */
int disk_table_below(const char *target, const char *table, unsigned *major_is, unsigned *minor_is)
{
    unsigned log_words;
    if (strcmp(target, "mirror") == 0)
        table =
            sscanf(table, "%*s %1u", &log_words) == 1 ? after_words(table, log_words + 3) : NULL;
    else if (strcmp(target, "linear") != 0 && strcmp(target, "delay") != 0)
        return VI_EPROTO;
    return table && sscanf(table, "%9u:%9u", major_is, minor_is) == 2 ? 0 : VI_EPROTO;
}

/* For example "0: 0+2097152 128 violin 1f2e:4096:1". */
int disk_counts_parse(struct disk_counts *c, const char *text)
{
    int got =
        sscanf(text, "%9d: 0+%" SCNu64 " %" SCNu64 " " DISK_COUNTER " %" SCNx64 ":%" SCNu64 ":%1d",
               &c->id, &c->sectors, &c->step, &c->token, &c->sectors_before, &c->confirmed);
    return got == 6 && c->id >= 0 && c->sectors && c->step ? 0 : VI_EPROTO;
}

/* For example "128+64 1 0 8 0 2 0 16 4 0 4 4 0 4". The counts are those of a block device's `stat`,
 * and discards count as writes. */
int disk_area_parse(const char *line, uint64_t *first, uint64_t *written)
{
    char next;
    int got = sscanf(line, "%" SCNu64 "+%*[0-9] %*s %*s %*s %*s %*s %*s %" SCNu64 "%c", first,
                     written, &next);
    return got == 3 && next == ' ' ? 0 : VI_EPROTO;
}

uint64_t disk_regions(uint64_t sectors)
{
    return (sectors + DISK_REGION - 1) / DISK_REGION;
}
