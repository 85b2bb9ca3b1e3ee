/* Whole buffers and whole files. Signals interrupt none of this. After a failure errno says why. */
#ifndef PEER_BASE_FILE_H
#define PEER_BASE_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* A path from a format, which lasts until the end of its block. If it is cut, it is still too long
 * for the kernel, and so never names another file. */
#define PATH_OF(...) file_path((char[PATH_MAX + 1]){""}, __VA_ARGS__)
char *file_path(char out[PATH_MAX + 1], const char *fmt, ...) __attribute__((format(printf, 2, 3)));
#define PATH_OF_FD(fd) PATH_OF("/proc/self/fd/%d", fd)

/* These close a descriptor, unless it is negative, and keep errno. The second one then sets it to
 * -1. */
void file_close(int fd);
void file_close_once(int *fd);
/* Hands a descriptor on, and sets it to -1. */
int file_take(int *fd);

/* Reads until len bytes have come, the input ends (errno is then EIO) or a read fails. Returns how
 * many have come. */
size_t file_read(int fd, void *data, size_t len);

/* These read or write all len bytes, or return false. */
bool file_read_all(int fd, void *data, size_t len);
bool file_read_all_at(int fd, void *data, size_t len, uint64_t at);
bool file_write_all(int fd, const void *data, size_t len);
bool file_write_all_at(int fd, const void *data, size_t len, uint64_t at);
/* To a socket, without SIGPIPE if its other end is closed. */
bool file_send_all(int fd, const void *data, size_t len);

/* Reads the beginning of a small file as a text. False, and "": it can't be opened. */
bool file_read_text(const char *path, char *out, size_t cap);
/* The same for its first line, without the line's end. False: it has none. */
bool file_read_line(const char *path, char *out, size_t cap);
/* The decimal number with which a small file begins, or 0. */
uint64_t file_read_number(const char *path);
/* Writes to a file that exists, such as a setting in /sys. */
bool file_write_text(const char *path, const char *text);
/* Copies the first line that has the word, which must lie within its first cap - 1 bytes. */
bool file_find_line(const char *path, const char *word, char *line, size_t cap);
#define file_has(path, word) file_find_line(path, word, (char[2048]){""}, 2048)
/* Reads the beginning of a file that a user has named; "-" is standard input. Returns how many
 * bytes have come, or -1. */
ssize_t file_read_input(const char *path, void *out, size_t cap);
/* A whole file with a NUL behind it, which the caller frees. NULL with EFBIG: it has more than
 * `most` bytes. */
void *file_load(const char *path, size_t most, size_t *len);
/* How many names in a folder fit the shell's pattern. `first` gets one of them, unless cap is 0. */
unsigned file_count(const char *folder, const char *pattern, char *first, size_t cap);

#define FILE_UNFINISHED ".new" /* ends the name of a file while it is written */

enum file_flags {
    FILE_DURABLE = 1,      /* the new file outlasts a power cut; else only the process's end */
    FILE_PUBLIC = 2,       /* everybody may read it; else only its owner */
    FILE_FOLDERS_OWNER = 4 /* if root writes it, it belongs to the owner of its folder */
};

/* Makes or replaces the file at path: a reader finds the old bytes or all of the new ones. No link
 * that somebody has put into the folder is written through. Returns 0 or VI_EIO. */
int file_replace(const char *path, const void *data, size_t len, unsigned flags);
/* The same for a name in an open folder. */
int file_replace_at(int folder, const char *name, const void *data, size_t len, unsigned flags);

/* Gives the file so many bytes beyond its end, which no other program can take. Without that room,
 * or without the file, nothing happens. */
void file_keep_room(const char *path, size_t bytes);

#endif
