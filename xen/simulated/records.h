/* The stream of a simulated guest that has real memory, in the format of Xen (xen/stream/check.h):
 * the headers of an HVM guest, records of pages, and one HVM_CONTEXT record. That record's bytes
 * are opaque to everybody else, so it carries the frames with the simulator's own state (stream.c).
 *
 * No I/O. Pages are never copied: they are sent from the guest's memory, and read into it. */
#ifndef XEN_SIMULATED_RECORDS_H
#define XEN_SIMULATED_RECORDS_H

#include <sys/uio.h>

#include "xen/stream/check.h"

#define SIM_PAGE          4096
#define SIM_RECORD_PAGES  1024 /* as libxc's MAX_BATCH_SIZE */
#define SIM_CONTEXT_MAX   (1u << 20)
#define SIM_RECORDS_MAGIC "LibxlFmt"

/* It holds one piece of the stream at a time. Begin with a zeroed one. */
struct sim_writer {
    const uint8_t *memory;
    uint32_t frames[SIM_RECORD_PAGES], n_frames; /* their pages follow the bytes */
    size_t len, context;
    uint8_t bytes[SIM_CONTEXT_MAX + 64];
};

/* Each of these three makes the next piece, and returns its length. */
size_t sim_writer_begin(struct sim_writer *w, const uint8_t *memory);
size_t sim_writer_pages(struct sim_writer *w, const uint32_t *frames, uint32_t n);
size_t sim_writer_end(struct sim_writer *w);
/* After the last pages, adds bytes to the context. False: they don't fit. */
bool sim_writer_context(struct sim_writer *w, const uint8_t *data, size_t len);
/* Describes the piece from byte `at` on, as far as `cap` parts reach. Returns how many it used. */
int sim_writer_parts(const struct sim_writer *w, size_t at, struct iovec *parts, int cap);

struct sim_reader {
    struct stream_check check;
    uint8_t *memory;
    uint64_t top; /* one more than the highest frame that has come */
    int part;     /* what is being collected: `need` bytes at `to`, or nowhere */
    uint8_t *to;
    size_t need;
    uint32_t n_frames, frame;
    size_t context_len;
    uint8_t head[8], frames[SIM_RECORD_PAGES * 8];
    uint8_t context[SIM_CONTEXT_MAX];
};

/* memory has room for so many pages, at least one. */
void sim_reader_init(struct sim_reader *r, uint8_t *memory, uint64_t pages);
/* Where the next *len bytes belong, if they are pages; else NULL. It saves a copy to read them to
 * that place. */
uint8_t *sim_reader_room(const struct sim_reader *r, size_t *len);
/* Takes the next bytes. After STREAM_DONE the context is complete. */
enum stream_check_status sim_reader_take(struct sim_reader *r, const uint8_t *data, size_t len);

#endif
