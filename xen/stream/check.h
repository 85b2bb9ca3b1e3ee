/* Checks a migration stream before libxl reads it (libxl's format version 2 around libxc's version
 * 3). See docs/specs/libxl-migration-stream.pandoc and libxc-migration-stream.pandoc in Xen's
 * source.
 *
 * libxl's restore helper parses what another host sends as root. This checker runs without
 * privileges, and is fuzzed. It lets a stream pass only if it looks like a plain live migration:
 * known records in the right order, lengths within their bounds, page counts that agree with the
 * lengths, and frame numbers below a limit. It doesn't look into pages, CPU state and parameters,
 * which the hypervisor checks, nor into the state of a device model, which the new one reads.
 *
 * Pure: no allocation, no I/O. */
#ifndef XEN_STREAM_CHECK_H
#define XEN_STREAM_CHECK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STREAM_CHECK_PFN_MAX ((uint64_t)1 << 34) /* 64 TiB of guest frames */

enum stream_check_status {
    STREAM_MORE, /* the whole chunk is good; more must follow */
    STREAM_DONE, /* the stream ends in this chunk, after *used bytes */
    STREAM_BAD,  /* the first *used bytes are good, but not the next; see reason */
};

enum stream_check_reason {
    STREAM_FINE,
    STREAM_NOT_LIBXL,  /* wrong ident, version or options in the outer header */
    STREAM_RECORD,     /* an outer record that doesn't occur in a plain migration */
    STREAM_NOT_LIBXC,  /* wrong marker, id, version or options in the image header */
    STREAM_DOMAIN,     /* wrong type, page size or reserved bits in the domain header */
    STREAM_TYPE,       /* an inner record that is unknown or doesn't belong here */
    STREAM_LENGTH,     /* a record is too short or too long for its type */
    STREAM_TWICE,      /* a record that may occur only once occurs again */
    STREAM_ORDER,      /* memory comes before the static data, or the end too early */
    STREAM_PAGES,      /* a page record's count, types and length don't agree */
    STREAM_FRAME,      /* a frame number is too high */
    STREAM_PARAMETERS, /* the parameters' count and length don't agree */
    STREAM_REASONS
};

struct stream_check {
    int state;
    enum stream_check_reason reason;
    uint8_t field[24]; /* the fixed-size field being collected */
    unsigned have, need;
    uint64_t pass; /* bytes left in a record whose contents aren't checked */
    uint64_t pfn_max;
    bool hvm;      /* not a PV guest */
    bool emulator; /* the state of a device model has come */
    uint32_t seen; /* one bit per record type that has occurred */
    uint32_t left; /* in a page record: frame numbers that are still to come */
    /* data: bytes of pages that a page record announced. body: bytes of the record after its frame
     * numbers. */
    uint64_t data, body;
    uint64_t records, pages; /* for display */
};

/* pfn_max: every frame number must be below it. 0 means STREAM_CHECK_PFN_MAX. */
void stream_check_init(struct stream_check *s, uint64_t pfn_max);
/* Checks the next bytes. After STREAM_DONE or STREAM_BAD it checks nothing more. */
enum stream_check_status stream_check_feed(struct stream_check *s, const uint8_t *data, size_t len,
                                           size_t *used);
/* A phrase for people, never NULL. */
const char *stream_check_reason_name(enum stream_check_reason r);

/* The child process `violin stream-check` (check_main.c). It first gives up whatever it can: root's
 * rights, new privileges, files, processes and memory, and on x86-64 all system calls but read and
 * write. Only root can trace it. Then it copies the stream from `in` to `out`, but only bytes that
 * were checked.
 *
 * It ends the process or returns its exit status: 0 after a complete good stream, STREAM_CHECK_EXIT
 * + reason after a bad one, STREAM_CHECK_CUT if the stream ended early, and 1 after an error of its
 * own.
 *
 * With `hold`, the stream's last byte waits until the input ends. Only then does libxl open the
 * guest's disks, so a source can flush them before.
 *
 * Unless `gate_at` is 0, it waits after so many bytes until STREAM_CHECK_GATE has ended. If they
 * take longer than STREAM_CHECK_GATE_S, it waits that long after each read, so that the stream
 * needs little CPU but doesn't time out. */
#define STREAM_CHECK_GATE_S 2
#define STREAM_CHECK_GATE   3           /* a descriptor */
#define STREAM_CHECK_HOLD   "hold"      /* the argument for `hold` */
#define STREAM_CHECK_CHUNK  (256 << 10) /* bytes that it reads and writes at once, at most */
#define STREAM_CHECK_EXIT   64
#define STREAM_CHECK_CUT    2
int stream_check_main(int in, int out, bool hold, uint64_t gate_at);
/* The same for the words `stream-check [hold|- [GATE_AT]]`. */
int stream_check_command(int argc, char **argv);

#endif
