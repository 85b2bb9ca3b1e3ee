/* A saved guest's file. The input has its seal, its head and its chunks, each after a length of two
 * bytes. They get right checksums here, or the fuzzer would never get past those. */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "peer/base/file.h"
#include "peer/root/saved/file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns where the record ends. */
static uint64_t put_record(int file, uint64_t at, uint64_t *checksum, const uint8_t *bytes,
                           size_t len)
{
    uint8_t head[SAVED_RECORD_HEAD];

    saved_record_begin(head, checksum, bytes, len);
    if (!file_write_all_at(file, head, sizeof head, at) ||
        !file_write_all_at(file, bytes, len, at + sizeof head))
        abort();
    return at + sizeof head + len;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct saved_head head;
    struct saved_seal seal = {.file_bytes = SAVED_CHUNKS_AT, .stream_bytes = INT64_MAX};
    char why[SAVED_WHY];
    int file = memfd_create("saved", MFD_CLOEXEC);

    if (file < 0 || ftruncate(file, SAVED_CHUNKS_AT))
        abort();
    for (size_t at = 0, n = 0, len; at + 2 <= size; at += 2 + len, n++) {
        len = get_le16(data + at) < size - at - 2 ? get_le16(data + at) : size - at - 2;
        if (n < 2)
            put_record(file, n * SAVED_SEAL, &(uint64_t){0}, data + at + 2, len);
        else
            seal.file_bytes =
                put_record(file, seal.file_bytes, &seal.last_checksum, data + at + 2, len);
    }

    if (!saved_file_open(file, &(struct saved_seal){0}, &head, why) &&
        hv_description_fault(&head.description))
        __builtin_trap();
    /* Without a stream, reading ends at the first byte that a chunk gives. */
    if (!saved_file_read(file, &seal, -1, why))
        __builtin_trap();
    close(file);
    return 0;
}
