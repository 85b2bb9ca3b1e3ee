/* The question for a page of a guest's own file, and its answer (CALL_GUEST_FILE). Pure. Both come
 * from other hosts and may be hostile. */
#ifndef PEER_GUESTS_FILE_WIRE_H
#define PEER_GUESTS_FILE_WIRE_H

#include "peer/base/codec.h"
#include "xen/xl_file.h"

#define FILE_PAGE     900
#define FILE_QUESTION 32

struct file_question {
    struct vi_id guest;
    size_t offset;
};

/* A file of which some pages have come. It begins as zeros. */
struct file_pages {
    size_t len;
    char text[XL_FILE_SIZE];
};

extern const struct codec file_question_codec;

size_t file_question_encode(const struct file_question *q, uint8_t out[FILE_QUESTION]);

/* Returns the length of the answer, or a vi_err. */
int file_page_encode(const char *text, size_t offset, uint8_t *out, size_t cap);
/* Adds the answer for the offset p->len. Returns 0: the text is whole, and clean. VI_EAGAIN: ask
 * for the next page. After another error p is empty again. */
int file_page_take(struct file_pages *p, const uint8_t *data, size_t len);

#endif
