/* Writes and reads a saved guest's file (format.h). These functions block. They return 0, or a
 * vi_err with a sentence in why, which has SAVED_WHY bytes. Descriptors stay the caller's. */
#ifndef PEER_SAVED_FILE_H
#define PEER_SAVED_FILE_H

#include "peer/root/saved/format.h"

#define SAVED_WHY 256

/* Returns how many bytes saved guests may still take of the file system on which fd is. */
uint64_t saved_free_bytes(int fd);

struct saved_source {
    int stream;
    uint64_t exactly; /* bytes of the stream; 0: it is read to its end */
    uint64_t room;    /* the most bytes that the file may have */
};

/* Packs the stream into the file's chunks, and sets the seal's sizes and checksum. VI_EFULL: the
 * space lacks. VI_ECANCELED: the stream has broken off. */
int saved_file_write(int file, const struct saved_source *from, struct saved_seal *seal, char *why);
/* Completes the file and syncs it. With a head of NULL, only replaces the seal. */
int saved_file_seal(int file, const struct saved_seal *seal, const struct saved_head *head,
                    char *why);

/* These two return VI_EPROTO if the file is damaged. */
int saved_file_open(int file, struct saved_seal *seal, struct saved_head *head, char *why);
/* Unpacks the chunks into the stream, which gets no byte of a damaged one. VI_ECANCELED: the
 * stream's reader has gone. */
int saved_file_read(int file, const struct saved_seal *seal, int stream, char *why);

#endif
