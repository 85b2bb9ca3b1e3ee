/* Real memory for a simulated guest that was made with `dumps=NAME`.
 *
 * The folder dumps/NAME/ has dumps of equal size, called 0, 1 and so on. The guest's memory is the
 * file guests/UUID.memory, and begins as a copy of dump 0. The guest writes only to pages that
 * differ between the dumps, to one after the other, and only while it is sent. A write gives the
 * page the bytes of the next dump that has other ones, and after the last dump comes the first.
 *
 * The file is deleted with the guest. Link to it first to compare it with the destination's. */
#ifndef XEN_SIMULATED_MEMORY_H
#define XEN_SIMULATED_MEMORY_H

#include <sys/types.h>

#include "xen/simulated/internal.h"
#include "xen/simulated/records.h"

/* Gives a new guest its memory, if it has dumps. Returns 0, or an error with a sentence in why. */
int sim_memory_create(struct sim *s, const struct sim_guest *g, char *why, size_t why_size);
/* Allocates the memory of a guest that will arrive, so that its migration doesn't wait for that. */
int sim_memory_reserve(struct sim *s, const struct vi_id *guest, uint64_t kb);
void sim_memory_drop(struct sim *s, const struct vi_id *guest);
void sim_memory_close_all(struct sim *s); /* keeps the files */

/* ---- one guest's way into a stream, or out of it ---- */

struct sim_transfer {
    struct sim_memory *memory;
    uint64_t bytes,
        changing;         /* sending: all of the memory, and the part that the guest writes to */
    uint32_t first_round; /* sending: pages of the first round that were sent */
    union {
        struct sim_writer writer;
        struct sim_reader reader;
    };
};

/* Both return NULL if the memory's file can't be used. *len is the length of the first piece. */
struct sim_transfer *sim_transfer_out(struct sim *s, const struct sim_guest *g, size_t *len);
struct sim_transfer *sim_transfer_in(struct sim *s, const struct hv_description *d);
/* Makes the next record of a round that has `left` bytes to go: first all pages, and then those
 * that the guest writes to. Returns the bytes of its pages, and sets *len to its length. */
uint64_t sim_transfer_pages(struct sim_transfer *x, uint64_t left, size_t *len);
/* Writes the present piece from byte `at` on, and returns what writev() does. */
ssize_t sim_transfer_write(const struct sim_transfer *x, int fd, size_t at);
/* The guest is complete, and its memory ends with the last page that came. */
int sim_transfer_arrived(struct sim_transfer *x);
/* x may be NULL. Memory whose guest isn't here is dropped. */
void sim_transfer_free(struct sim *s, struct sim_transfer *x);

#endif
