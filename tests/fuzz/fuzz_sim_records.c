/* The reader of a simulated guest's records stays within its memory. The input follows good
 * headers, and is fed in pieces of a size that its last byte chooses. */
#include <stddef.h>
#include <stdint.h>

#include "xen/simulated/records.h"

#define PAGES 4

static uint8_t memory[PAGES * SIM_PAGE];
static struct sim_writer writer;
static struct sim_reader reader;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t piece = size ? 1U + data[size - 1] : 1;

    sim_reader_init(&reader, memory, PAGES);
    enum stream_check_status status =
        sim_reader_take(&reader, writer.bytes, sim_writer_begin(&writer, memory));

    for (size_t at = 0; at < size && status == STREAM_MORE; at += piece)
        status = sim_reader_take(&reader, data + at, size - at < piece ? size - at : piece);

    if (reader.top > PAGES || reader.context_len > SIM_CONTEXT_MAX)
        __builtin_trap();
    return 0;
}
