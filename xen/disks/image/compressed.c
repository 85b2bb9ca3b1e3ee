/* See compressed.h. */
#include "xen/disks/image/compressed.h"

#include <string.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#define PIECE        32768
#define CLUSTER_MOST (4 << 20)           /* bytes that are read */
#define OUTPUT_MOST  (UINT64_C(2) << 30) /* beyond this, a file isn't checked */
#define RAW_DEFLATE  (-MAX_WBITS)
#define GZIP         (MAX_WBITS + 16)

struct reader {
    int fd;
    uint64_t at, end;
    ZSTD_DStream *zstd; /* NULL: zlib */
    z_stream z;         /* its counters serve both */
    bool over, cut;
    uint8_t in[PIECE];
};

static void begin(struct reader *r, int zlib_format)
{
    if (pread(r->fd, r->in, 4, (off_t)r->at) != 4)
        r->over = true;
    else if (!memcmp(r->in, "\x28\xb5\x2f\xfd", 4))
        r->over = !(r->zstd = ZSTD_createDStream());
    else
        r->over = inflateInit2(&r->z, zlib_format) != Z_OK;
}

static void end(struct reader *r)
{
    ZSTD_freeDStream(r->zstd);
    (void)inflateEnd(&r->z);
}

/* False: the stream has ended, or is damaged. */
static bool step(struct reader *r)
{
    if (!r->zstd) {
        int result = inflate(&r->z, Z_NO_FLUSH);
        return result == Z_OK || result == Z_BUF_ERROR;
    }

    ZSTD_inBuffer in = {r->z.next_in, r->z.avail_in, 0};
    ZSTD_outBuffer out = {r->z.next_out, r->z.avail_out, 0};
    size_t wanted = ZSTD_decompressStream(r->zstd, &out, &in);

    r->z.next_in += in.pos;
    r->z.avail_in -= (unsigned)in.pos;
    r->z.next_out += out.pos;
    r->z.avail_out -= (unsigned)out.pos;
    return wanted && !ZSTD_isError(wanted);
}

/* False: there are fewer bytes. */
static bool next(struct reader *r, uint8_t *out, unsigned n)
{
    r->z.next_out = out;
    r->z.avail_out = n;
    while (!r->over && r->z.avail_out && r->at < r->end) {
        ssize_t got = r->z.avail_in;

        if (!got) {
            if ((got = pread(r->fd, r->in, PIECE, (off_t)r->at)) < 0)
                return false;
            r->z.next_in = r->in;
            r->z.avail_in = (unsigned)got;
            r->at += (uint64_t)got;
        }
        r->over = !step(r);
        if (!r->over && !got && r->z.avail_out)
            r->over = r->cut = true;
    }
    return !r->z.avail_out;
}

bool compressed_cluster(int fd, uint64_t at, uint8_t *out, unsigned n)
{
    struct reader r = {.fd = fd, .at = at, .end = at + CLUSTER_MOST};

    begin(&r, RAW_DEFLATE);
    bool whole = next(&r, out, n);
    end(&r);
    return whole;
}

bool compressed_is_cut(int fd)
{
    struct reader r = {.fd = fd, .end = UINT64_MAX};
    uint8_t out[PIECE];

    begin(&r, GZIP);
    for (uint64_t n = 0; n < OUTPUT_MOST && next(&r, out, PIECE);)
        n += PIECE;
    end(&r);
    return r.cut;
}
